//! Chooses the nodes that get replicas, and the moves that are not urgent: those that bring the voters of a group into more
//! zones, and then those that give every node its share.
//!
//! The first kind makes the number of voters that share a zone smaller. The second kind leaves that number as it is or
//! makes it smaller, and brings the nodes' numbers of replicas closer together. So the moves come to an end.

use std::{cmp::Reverse, collections::BTreeSet};

use types::{GroupId, NodeId};

use super::{
    Cluster, Member, MemberState, Placement, Replicas,
    plan::{Plan, Seen, Step},
};

impl Cluster {
    /// Returns the node that can take another replica of the group: one with room for it, in a zone with as few of the
    /// other voters as possible, and of those the one with the fewest replicas.
    pub(super) fn substitute(
        &self,
        group: GroupId,
        placement: &Placement,
        others: &BTreeSet<NodeId>,
        observed: &Seen<'_>,
    ) -> Option<NodeId> {
        let can = |member: &&Member| {
            member.state == MemberState::Up
                && member.replaces.is_none()
                && observed.live.contains(&member.node)
                && !observed.avoided.contains(&member.node)
                && !placement.concerns(member.node)
        };
        let round = u64::from(group.0);
        let distance = |node: NodeId| (node.0 + self.last_node - round % self.last_node.max(1)) % self.last_node.max(1);
        let order = |node: &NodeId| {
            let lacks_room = observed.lacks_room.contains(&(*node, group));
            (lacks_room, observed.zones.neighbours(*node, others), self.replicas(*node), distance(*node))
        };
        self.staying().filter(can).map(|member| member.node).min_by_key(order)
    }

    /// Plans a move that is not urgent. There is one only while all nodes are well.
    pub(super) fn balance(&self, observed: &Seen<'_>) -> Plan {
        let is_well = |member: &Member| {
            member.state == MemberState::Up
                && observed.live.contains(&member.node)
                && !observed.avoided.contains(&member.node)
        };
        if !self.members.values().all(is_well) {
            return Plan::Idle;
        }
        let swap = self.spreading(observed).or_else(|| self.evening(observed));
        let Some(Swap { group, from, to }) = swap else { return Plan::Idle };
        let placement = &self.placements[&group];
        let mut wanted = placement.wanted.clone();
        wanted.remove(&from);
        wanted.insert(to);
        match self.moving(group, placement, wanted, observed) {
            Plan::Do(step) => Plan::Do(Step { is_balance: true, ..step }),
            Plan::Wait(_) | Plan::Idle => Plan::Idle,
        }
    }

    /// Returns the move that separates most voters from others in their zone. While a node has not told its zone there
    /// is none: what is moved now might have to be moved again.
    fn spreading(&self, observed: &Seen<'_>) -> Option<Swap> {
        if self.members.keys().any(|node| observed.zones.of(*node).is_none()) {
            return None;
        }
        let swaps = self.settled().flat_map(|(group, placement)| {
            let others = self.members.keys().filter(move |node| !placement.wanted.contains(node));
            others.flat_map(move |to| placement.wanted.iter().map(move |from| Swap { group, from: *from, to: *to }))
        });
        let gains = swaps.filter_map(|swap| {
            let (before, after) = self.neighbours(&swap, observed);
            (after < before).then(|| (before - after, swap))
        });
        let order = |(gain, swap): &(usize, Swap)| {
            (Reverse(*gain), self.replicas(swap.to), Reverse(self.replicas(swap.from)), swap.group)
        };
        gains.min_by_key(order).map(|(_, swap)| swap)
    }

    /// Returns a move from a node with many replicas to one that has at least two fewer.
    fn evening(&self, observed: &Seen<'_>) -> Option<Swap> {
        let mut loads: Vec<_> = self.members.keys().map(|node| (self.replicas(*node), *node)).collect();
        loads.sort_unstable();
        let pairs = loads.iter().rev().flat_map(|from| loads.iter().map(move |to| (from, to)));
        let mut uneven = pairs.filter(|((most, _), (fewest, _))| *most >= fewest + 2);
        uneven.find_map(|((_, from), (_, to))| {
            let shards =
                self.settled().filter(|(group, _)| *group != GroupId::META && self.size_of(*group) != Replicas::ONE);
            let movable = shards.filter(|(_, p)| p.wanted.contains(from) && !p.wanted.contains(to));
            let mut swaps = movable.map(|(group, _)| Swap { group, from: *from, to: *to });
            swaps.find(|swap| {
                let (before, after) = self.neighbours(swap, observed);
                after <= before
            })
        })
    }

    /// Returns with how many other voters of the group the old node shares its zone, and with how many the new one would.
    fn neighbours(&self, swap: &Swap, observed: &Seen<'_>) -> (usize, usize) {
        let mut others = self.placements[&swap.group].wanted.clone();
        others.remove(&swap.from);
        (observed.zones.neighbours(swap.from, &others), observed.zones.neighbours(swap.to, &others))
    }
}

/// A replica that moves from one node to another.
#[derive(Clone, Copy, Debug)]
struct Swap {
    group: GroupId,
    from: NodeId,
    to: NodeId,
}
