//! Chooses which node should lead each group, so that every node has its share. All nodes compute the same result.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use types::{GroupId, NodeId};

use super::{Cluster, MemberState};

impl Cluster {
    /// Returns the preferred leader of each group that has one.
    pub fn leaders(&self) -> BTreeMap<GroupId, NodeId> {
        let order: Vec<NodeId> = self.members.keys().copied().collect();
        let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
        let mut leaders = BTreeMap::new();
        let pinned = |group: &GroupId| self.placements[group].leader.filter(|leader| self.may_lead(*group, *leader));
        for group in self.placements.keys() {
            if let Some(leader) = pinned(group) {
                leaders.insert(*group, leader);
                *led.entry(leader).or_default() += 1;
            }
        }
        for group in self.placements.keys().filter(|group| pinned(group).is_none()) {
            // Each group starts at another node, and is led by the node that leads the fewest so far.
            let start = usize::try_from(group.0).unwrap_or(0);
            let round = (0..order.len()).map(|step| order[(start + step) % order.len()]);
            let candidates = round.filter(|node| self.may_lead(*group, *node));
            if let Some(leader) = candidates.min_by_key(|node| led.get(node).copied().unwrap_or(0)) {
                leaders.insert(*group, leader);
                *led.entry(leader).or_default() += 1;
            }
        }
        // Older versions stop here. A cluster has added groups only after all its members were upgraded.
        for replicas in self.added.values().collect::<BTreeSet<_>>() {
            let candidates = |group: GroupId| {
                let voters = self.placements[&group].voters.iter().copied();
                (group, voters.filter(|node| pinned(&group).is_none() && self.may_lead(group, *node)).collect())
            };
            let candidates = self.groups_of(*replicas).map(candidates).collect();
            while shift_leaders(&candidates, &mut leaders) {}
        }
        leaders
    }

    /// Returns whether a node is fit to lead a group: it is a voter of it, is up, and is not being replaced.
    pub fn may_lead(&self, group: GroupId, node: NodeId) -> bool {
        let votes = self.placements.get(&group).is_some_and(|p| p.wanted.contains(&node) && p.voters.contains(&node));
        let is_up = self.members.get(&node).is_some_and(|member| member.state == MemberState::Up);
        votes && is_up && self.successor(node).is_none()
    }
}

/// Looks for a chain of leader changes among these groups from one node to another that leads at least two fewer of them, by a
/// breadth-first search. Returns whether it has found and applied one. Without one, no choice of leaders is more even.
fn shift_leaders(candidates: &BTreeMap<GroupId, Vec<NodeId>>, leaders: &mut BTreeMap<GroupId, NodeId>) -> bool {
    let mut led = BTreeMap::<NodeId, Vec<GroupId>>::new();
    for (group, leader) in leaders.iter().filter(|(group, _)| candidates.contains_key(group)) {
        led.entry(*leader).or_default().push(*group);
    }
    let led_by = |node| led.get(&node).map_or(&[][..], Vec::as_slice);
    let mut starts: Vec<NodeId> = led.keys().copied().collect();
    starts.sort_by_key(|node| std::cmp::Reverse(led_by(*node).len()));
    // Each node that was reached, with the group that it would take over.
    let mut reached = BTreeMap::<NodeId, Option<GroupId>>::new();
    for start in starts {
        let mut open = VecDeque::from([(start, None)]);
        while let Some((mut node, through)) = open.pop_front() {
            if reached.contains_key(&node) {
                continue;
            }
            reached.insert(node, through);
            if led_by(node).len() + 2 <= led_by(start).len() {
                while let Some(before) = reached[&node].and_then(|group| leaders.insert(group, node)) {
                    node = before;
                }
                return true;
            }
            open.extend(
                led_by(node).iter().flat_map(|group| candidates[group].iter().map(|next| (*next, Some(*group)))),
            );
        }
    }
    false
}
