//! Decides what the leader of the metadata group does next about members and placements, one step at a time.
//!
//! The order is: admitted nodes that are ready; moves that are under way, which are finished or given up; nodes that
//! take another's place; nodes that leave; nodes that have been gone for long; groups that have too few or too many
//! replicas; new groups; groups whose voters share zones, and nodes that have more replicas than others (`balance.rs`). A group
//! without a live majority is not moved, and does not keep other groups from being moved.

use std::{cmp::Reverse, collections::BTreeSet, ops::Deref};

use types::{GroupId, NodeId};

use super::{Cluster, ClusterCommand, Member, MemberState, Placement, Replicas, Zones};

const RECOVER_HINT: &str = "start them, or run `quorate ctl cluster recover` if they are lost for good";

/// What a node knows of the others at the moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Observed {
    /// Nodes that are reachable.
    pub live: BTreeSet<NodeId>,
    /// Nodes that have not been heard of for some time, so that a node with another data directory may take their name.
    pub silent: BTreeSet<NodeId>,
    /// Nodes that have been gone for so long that their replicas move to other nodes.
    pub lost: BTreeSet<NodeId>,
    /// Nodes that have applied all metadata, or nearly all.
    pub caught_up: BTreeSet<NodeId>,
    /// Nodes that have clients, or may get some.
    pub serving: BTreeSet<NodeId>,
    /// Groups whose move has taken so long that it is given up.
    pub stalled: BTreeSet<GroupId>,
    /// Nodes that did not finish copying a group in time; they get no replicas for some time.
    pub avoided: BTreeSet<NodeId>,
    /// Nodes, each with a group of which a new replica would raise its disk alarm.
    pub lacks_room: BTreeSet<(NodeId, GroupId)>,
    /// Nodes that have no room to go on copying.
    pub full: BTreeSet<NodeId>,
    /// The number of groups of the usual size that the cluster is to have for each node; zero: none are added.
    pub groups_per_node: usize,
}

/// What to do next about members and placements.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Plan {
    /// There is nothing to do, or nothing that can be done.
    Idle,
    /// A change is under way, or cannot go on: what is waited for, in words for operators.
    Wait(String),
    /// This step is to be proposed.
    Do(Step),
}

/// One change of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The command to propose. The proposer fills in the heir of a [`ClusterCommand::Remove`].
    pub command: ClusterCommand,
    /// Whether the step only spreads replicas more evenly, so that there is no hurry.
    pub is_balance: bool,
}

/// What plans rest on: what the node knows of the others, and where these are.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen<'a> {
    pub(super) observed: &'a Observed,
    pub(super) zones: &'a Zones,
}

impl Deref for Seen<'_> {
    type Target = Observed;

    fn deref(&self) -> &Observed {
        self.observed
    }
}

impl Cluster {
    /// Returns what to do next in a cluster whose nodes have no zones: see [`Cluster::plan_in`].
    pub fn plan(&self, observed: &Observed) -> Plan {
        self.plan_in(&Zones::default(), observed)
    }

    /// Returns what to do next, given where the members are and what the node knows of the others.
    pub fn plan_in(&self, zones: &Zones, observed: &Observed) -> Plan {
        let observed = &Seen { observed, zones };
        if let Some(step) = self.newcomer(observed) {
            return step;
        }
        if let Some(plan) = self.under_way(observed) {
            return plan;
        }
        // What one group or node waits for does not keep others from being healed.
        let stages = [
            Self::stuck,
            Self::replacements,
            Self::leavers,
            Self::losses,
            Self::growth,
            Self::more_groups,
            Self::balance,
        ];
        first(stages.into_iter().map(|stage| stage(self, observed)))
    }

    fn newcomer(&self, observed: &Seen<'_>) -> Option<Plan> {
        let joining = || self.members.values().filter(|member| member.state == MemberState::Joining);
        let ready =
            |member: &&Member| observed.live.contains(&member.node) && observed.caught_up.contains(&member.node);
        let member = joining().find(ready)?;
        let state = MemberState::Up;
        Some(act(ClusterCommand::SetState { node: member.node, state, force: false }))
    }

    /// Waits for a move that can go on, and gives up one that cannot.
    fn under_way(&self, observed: &Seen<'_>) -> Option<Plan> {
        let mut moving = self.placements.iter().filter(|(_, placement)| !placement.is_settled());
        moving.find_map(|(group, placement)| {
            let mut newcomers = placement.wanted.difference(&placement.voters);
            let is_stalled = placement.wanted != placement.voters && observed.stalled.contains(group);
            // A wanted voter is gone for good, and without it the group would have no majority after the move.
            let is_doomed = placement.wanted != placement.voters
                && !has_majority(&placement.wanted, observed)
                && placement.wanted.iter().any(|node| self.cannot_take(*node, observed));
            let cannot_go_on = is_stalled || is_doomed || newcomers.any(|node| self.cannot_take(*node, observed));
            if cannot_go_on && !placement.voters.is_empty() {
                return Some(place(*group, placement, placement.voters.clone()));
            }
            has_majority(&placement.voters, observed).then(|| self.moves(*group, placement))
        })
    }

    /// Plans for moves of groups that have lost their majority meanwhile.
    fn stuck(&self, observed: &Seen<'_>) -> Plan {
        let moving = self.placements.iter().filter(|(_, placement)| !placement.is_settled());
        first(moving.map(|(group, placement)| self.moving(*group, placement, placement.wanted.clone(), observed)))
    }

    /// Returns whether a node that is to get a replica will not be able to take it.
    fn cannot_take(&self, node: NodeId, observed: &Seen<'_>) -> bool {
        let is_away = observed.silent.contains(&node) && !observed.live.contains(&node);
        let is_leaving = self.members.get(&node).is_none_or(|member| member.state == MemberState::Leaving);
        is_away || is_leaving || self.successor(node).is_some()
    }

    fn replacements(&self, observed: &Seen<'_>) -> Plan {
        let claims = self.members.values().filter_map(|new| Some((new.replaces?, new)));
        first(claims.map(|(old, new)| self.replacement(old, new, observed)))
    }

    fn replacement(&self, old: NodeId, new: &Member, observed: &Seen<'_>) -> Plan {
        if !self.placements.values().any(|placement| placement.concerns(old)) {
            return remove(old);
        }
        let name = &new.name;
        if new.state == MemberState::Joining {
            return Plan::Wait(format!("node {name} is copying the metadata to its new disk"));
        }
        if !observed.live.contains(&new.node) || observed.avoided.contains(&new.node) {
            return Plan::Wait(format!("node {name} has a new disk, but is down or did not take a replica"));
        }
        if observed.live.contains(&old) || !observed.silent.contains(&old) {
            return Plan::Wait(format!("node {name} has a new disk, but was reachable with its old one a moment ago"));
        }
        if self.has_only_single_replicas(old) {
            return act(ClusterCommand::Abandon { node: old, to: new.node, heir: None });
        }
        self.each_of(old, |group, placement| {
            let mut wanted = placement.wanted.clone();
            wanted.remove(&old);
            wanted.insert(new.node);
            self.moving(group, placement, wanted, observed)
        })
    }

    fn leavers(&self, observed: &Seen<'_>) -> Plan {
        let is_leaving =
            |member: &&Member| member.state == MemberState::Leaving && self.successor(member.node).is_none();
        first(self.members.values().filter(is_leaving).map(|member| self.leaver(member, observed)))
    }

    fn leaver(&self, member: &Member, observed: &Seen<'_>) -> Plan {
        if !self.placements.values().any(|placement| placement.concerns(member.node)) {
            // Messages that its clients hold would be delivered to others before these clients know of it.
            if observed.serving.contains(&member.node) {
                return Plan::Wait(format!("the clients of node {} have to disconnect first", member.name));
            }
            return remove(member.node);
        }
        if let Some(abandon) = self.abandon(member.node, observed) {
            return act(abandon);
        }
        self.each_of(member.node, |group, placement| {
            let mut wanted = placement.wanted.clone();
            wanted.remove(&member.node);
            wanted.extend(self.substitute(group, placement, &wanted, observed));
            // A group gets fewer replicas than now only when there will be too few nodes.
            if wanted.len() < placement.wanted.len().min(self.voters_for(group, self.staying().count())) {
                return Plan::Wait(format!(
                    "no other node can take a replica of {} from node {}",
                    named(group),
                    member.name
                ));
            }
            self.moving(group, placement, wanted, observed)
        })
    }

    /// Plans for each of a node's groups, with `plan` for those that are not on the move.
    fn each_of(&self, node: NodeId, plan: impl Fn(GroupId, &Placement) -> Plan) -> Plan {
        let concerned = self.placements.iter().filter(|(_, placement)| placement.concerns(node));
        first(concerned.map(|(group, placement)| match placement.is_settled() {
            true => plan(*group, placement),
            false => self.moves(*group, placement),
        }))
    }

    pub(super) fn settled(&self) -> impl Iterator<Item = (GroupId, &Placement)> {
        let settled = self.placements.iter().filter(|(_, placement)| placement.is_settled());
        settled.map(|(group, placement)| (*group, placement))
    }

    fn losses(&self, observed: &Seen<'_>) -> Plan {
        first(self.settled().filter_map(|(group, placement)| {
            let lost = placement.voters.iter().find(|node| self.is_lost(**node, observed))?;
            let mut wanted = placement.wanted.clone();
            wanted.remove(lost);
            wanted.insert(self.substitute(group, placement, &wanted, observed)?);
            Some(self.moving(group, placement, wanted, observed))
        }))
    }

    fn growth(&self, observed: &Seen<'_>) -> Plan {
        let there = self.staying().filter(|member| member.state != MemberState::Joining).count();
        let soon = self.staying().count();
        first(self.settled().filter_map(|(group, placement)| {
            let mut wanted = placement.wanted.clone();
            if wanted.len() < self.voters_for(group, there) {
                wanted.insert(self.substitute(group, placement, &wanted, observed)?);
            } else if wanted.len() > self.voters_for(group, soon) {
                // The group has more voters than it needs: one that is not live is removed first, then one of a zone
                // with several.
                let neighbours = |node| observed.zones.neighbours(node, &placement.wanted);
                let least =
                    |node: &&NodeId| (observed.live.contains(node), Reverse(neighbours(**node)), Reverse(**node));
                wanted.remove(&placement.wanted.iter().min_by_key(least).copied()?);
            } else {
                return None;
            }
            Some(self.moving(group, placement, wanted, observed))
        }))
    }

    /// Adds a group while there are too few for the nodes. It waits for nodes that join or leave, or are down.
    fn more_groups(&self, observed: &Seen<'_>) -> Plan {
        let nodes = self.nodes_up().filter(|node| observed.live.contains(node)).count();
        if nodes < self.members.len() || self.groups_of(Replicas::USUAL).count() >= nodes * observed.groups_per_node {
            return Plan::Idle;
        }
        self.next_group(Replicas::USUAL, observed.zones, |_| true).map_or(Plan::Idle, act)
    }

    /// Returns the command that gives up the groups of one replica on a member that an operator has declared lost. `None` when
    /// it still has other replicas, or no live node can take them.
    fn abandon(&self, node: NodeId, observed: &Observed) -> Option<ClusterCommand> {
        let to = self.nodes_up().filter(|node| observed.live.contains(node)).min_by_key(|node| self.replicas(*node))?;
        (self.forgotten.contains(&node) && !observed.live.contains(&node) && self.has_only_single_replicas(node))
            .then_some(ClusterCommand::Abandon { node, to, heir: None })
    }

    /// Returns whether the node's replicas have to move to other nodes because it has been gone for long.
    fn is_lost(&self, node: NodeId, observed: &Seen<'_>) -> bool {
        observed.lost.contains(&node) && !observed.live.contains(&node) && self.successor(node).is_none()
    }

    /// Returns the step that moves the group to these voters, if it has a live majority now and will have one then, and the
    /// new replicas fit.
    pub(super) fn moving(
        &self,
        group: GroupId,
        now: &Placement,
        wanted: BTreeSet<NodeId>,
        observed: &Seen<'_>,
    ) -> Plan {
        if !has_majority(&now.voters, observed) {
            return Plan::Wait(format!(
                "{} has no majority of its voters: {}; {RECOVER_HINT}",
                named(group),
                self.names(&now.voters)
            ));
        }
        if !has_majority(&wanted, observed) {
            let names = self.names(&wanted);
            return Plan::Wait(format!("{} would have no majority of its voters: {names}", named(group)));
        }
        if let Some(node) = wanted.difference(&now.holders).find(|node| observed.lacks_room.contains(&(**node, group)))
        {
            let name = self.names(&BTreeSet::from([*node]));
            let group = named(group);
            return Plan::Wait(format!(
                "node {name} has no room for a replica of {group}: consume messages, or enlarge its disk"
            ));
        }
        if wanted == now.wanted { self.moves(group, now) } else { place(group, now, wanted) }
    }

    /// Returns the plan to wait for a group that moves, with the move in words.
    fn moves(&self, group: GroupId, placement: &Placement) -> Plan {
        if placement.pending_restart().is_some() {
            return Plan::Wait(format!("{} is restarting on {}", named(group), self.names(&placement.voters)));
        }
        if placement.is_new {
            return Plan::Wait(format!("{} is being created on {}", named(group), self.names(&placement.voters)));
        }
        let (from, to) = (self.names(&placement.voters), self.names(&placement.wanted));
        Plan::Wait(format!("{} moves from {from} to {to}", named(group)))
    }

    fn names(&self, nodes: &BTreeSet<NodeId>) -> String {
        let name = |node| self.members.get(node).map_or_else(|| node.to_string(), |member| member.name.to_string());
        nodes.iter().map(name).collect::<Vec<_>>().join(", ")
    }
}

/// Returns the first step that can be done; without one, the first thing that is waited for.
fn first(plans: impl Iterator<Item = Plan>) -> Plan {
    let mut waiting = Plan::Idle;
    for plan in plans {
        match plan {
            Plan::Do(_) => return plan,
            Plan::Wait(_) if waiting == Plan::Idle => waiting = plan,
            Plan::Wait(_) | Plan::Idle => {}
        }
    }
    waiting
}

fn has_majority(voters: &BTreeSet<NodeId>, observed: &Seen<'_>) -> bool {
    2 * voters.intersection(&observed.live).count() > voters.len()
}

fn named(group: GroupId) -> String {
    if group == GroupId::META { "the metadata group".to_owned() } else { format!("group {group}") }
}

fn act(command: ClusterCommand) -> Plan {
    Plan::Do(Step { command, is_balance: false })
}

fn place(group: GroupId, now: &Placement, wanted: BTreeSet<NodeId>) -> Plan {
    act(ClusterCommand::Place { group, wanted, round: now.round })
}

fn remove(node: NodeId) -> Plan {
    act(ClusterCommand::Remove { node, heir: None })
}
