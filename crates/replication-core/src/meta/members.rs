//! The members of the cluster and the placement of its groups, as far as this node has applied the metadata. Links,
//! routes and supervisors follow them.
//!
//! Until members are recorded in the metadata, those of the founding record are used.

use std::collections::{BTreeMap, BTreeSet};

use metadata::{Cluster, Member, MemberState, Placement};
use parking_lot::RwLock;
use tokio::sync::watch;
use types::{GroupId, NodeId};

/// The members and placements that this node knows.
#[derive(Debug)]
pub struct Members {
    node: NodeId,
    table: RwLock<Table>,
    /// The nodes that a forced recovery has shut out. The metadata learns of them later.
    shut_out: RwLock<BTreeSet<NodeId>>,
    version: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct Table {
    cluster: Cluster,
    /// Whether `cluster` comes from the metadata, not from the founding record.
    is_recorded: bool,
    leaders: BTreeMap<GroupId, NodeId>,
}

/// What a node is to its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnState {
    /// The node is a member, in this state.
    Member(MemberState),
    /// The node was a member and is no longer one.
    Gone,
}

impl OwnState {
    /// Returns whether the node accepts clients. One that is draining or leaving does not, so that no client is cut off
    /// when it goes.
    pub fn serves_clients(self) -> bool {
        match self {
            OwnState::Member(MemberState::Joining | MemberState::Up) => true,
            OwnState::Member(MemberState::Draining | MemberState::Leaving) | OwnState::Gone => false,
        }
    }
}

impl Members {
    /// Takes the members from the founding record, before anything is known of the metadata.
    pub fn new(node: NodeId, founded: Cluster) -> Self {
        let leaders = founded.leaders();
        let table = Table { cluster: founded, is_recorded: false, leaders };
        Members { node, table: RwLock::new(table), shut_out: RwLock::default(), version: watch::Sender::new(0) }
    }

    /// Takes the members and placements from the metadata, once they are recorded there.
    pub(crate) fn update(&self, machine: &metadata::Machine) {
        let cluster = machine.cluster();
        if !cluster.is_recorded() {
            return;
        }
        {
            let mut table = self.table.write();
            if table.is_recorded && table.cluster == *cluster {
                return;
            }
            *table = Table { cluster: cluster.clone(), is_recorded: true, leaders: cluster.leaders() };
        }
        self.touch();
    }

    /// Tells the subscribers to look again.
    pub(crate) fn touch(&self) {
        self.version.send_modify(|version| *version += 1);
    }

    /// Returns a receiver that is notified of changes from now on.
    pub fn subscribe(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }

    /// Returns the members and placements that are known now.
    pub fn cluster(&self) -> Cluster {
        self.table.read().cluster.clone()
    }

    /// Returns the members and placements from the metadata; `None` until they are recorded there.
    pub fn recorded(&self) -> Option<Cluster> {
        let table = self.table.read();
        table.is_recorded.then(|| table.cluster.clone())
    }

    /// Returns the command that records the founders in the metadata, if that is still to be done.
    pub fn record_command(&self) -> Option<metadata::ClusterCommand> {
        let table = self.table.read();
        (!table.is_recorded && !table.cluster.placements.is_empty())
            .then(|| metadata::ClusterCommand::Record(table.cluster.clone()))
    }

    /// Returns the number of shard groups whose placements are known.
    pub(crate) fn shard_count(&self) -> u32 {
        self.table.read().cluster.shard_count()
    }

    /// Returns whether the cluster is ready without this group: it is being created, or has only one replica by choice.
    pub fn is_optional(&self, group: GroupId) -> bool {
        let cluster = &self.table.read().cluster;
        cluster.size_of(group) == metadata::Replicas::ONE
            || cluster.placements.get(&group).is_some_and(|placement| placement.is_new)
    }

    /// Returns whether a group has been created, and a majority of its voters is up.
    pub fn has_majority(&self, group: GroupId, is_up: impl Fn(NodeId) -> bool) -> bool {
        self.table.read().cluster.placements.get(&group).is_some_and(|Placement { voters, is_new, .. }| {
            !is_new && 2 * voters.iter().filter(|node| is_up(**node)).count() > voters.len()
        })
    }

    /// All members.
    pub fn nodes(&self) -> Vec<NodeId> {
        self.table.read().cluster.members.keys().copied().collect()
    }

    /// One member.
    pub fn get(&self, node: NodeId) -> Option<Member> {
        self.table.read().cluster.members.get(&node).cloned()
    }

    /// Returns a member's name; the node's id when it is not a member.
    pub fn name(&self, node: NodeId) -> String {
        self.table.read().cluster.members.get(&node).map_or_else(|| node.to_string(), |member| member.name.to_string())
    }

    /// Returns where a group's replicas are; `None` until members are recorded in the metadata.
    pub fn placement(&self, group: GroupId) -> Option<Placement> {
        let table = self.table.read();
        table.cluster.placements.get(&group).filter(|_| table.is_recorded).cloned()
    }

    /// Returns the number of voters that a group is to have.
    pub(crate) fn replica_count(&self, group: GroupId) -> Option<usize> {
        self.table.read().cluster.placements.get(&group).map(|placement| placement.wanted.len())
    }

    /// Returns the node that should lead the group when all nodes are up.
    pub fn preferred(&self, group: GroupId) -> Option<NodeId> {
        self.table.read().leaders.get(&group).copied()
    }

    /// Returns whether an operator has chosen the group's leader.
    pub(crate) fn is_pinned(&self, group: GroupId) -> bool {
        self.table.read().cluster.placements.get(&group).is_some_and(|placement| placement.leader.is_some())
    }

    /// Returns whether a node should lead groups: not while it is joining, draining or leaving.
    pub(crate) fn may_lead(&self, node: NodeId) -> bool {
        self.table.read().cluster.members.get(&node).is_none_or(|member| member.state == MemberState::Up)
    }

    /// Returns whether a member is still catching up with the metadata.
    pub fn is_joining(&self, node: NodeId) -> bool {
        self.table.read().cluster.members.get(&node).is_some_and(|member| member.state == MemberState::Joining)
    }

    /// Returns whether a node was a member and is no longer one.
    pub fn is_gone(&self, node: NodeId) -> bool {
        let table = self.table.read();
        table.is_recorded && table.cluster.is_gone(node)
    }

    /// Returns whether this node must not talk to another one: it is gone, or a forced recovery has shut it out.
    pub fn is_refused(&self, node: NodeId) -> bool {
        self.is_gone(node) || self.table.read().cluster.lost.contains(&node) || self.shut_out.read().contains(&node)
    }

    /// Shuts nodes out. Returns all that this node has shut out.
    pub fn shut_out(&self, nodes: impl IntoIterator<Item = NodeId>) -> BTreeSet<NodeId> {
        let mut all = self.shut_out.write();
        all.extend(nodes);
        all.clone()
    }

    /// Returns what this node is to the cluster.
    pub fn own_state(&self) -> OwnState {
        let table = self.table.read();
        match table.cluster.members.get(&self.node) {
            Some(member) => OwnState::Member(member.state),
            None if table.is_recorded && table.cluster.is_gone(self.node) => OwnState::Gone,
            None => OwnState::Member(MemberState::Joining),
        }
    }

    /// Returns the log index of the membership that the group's leader reported last.
    pub fn moved_at(&self, group: GroupId) -> u64 {
        self.table.read().cluster.placements.get(&group).map_or(0, |placement| placement.moved_at)
    }

    /// Returns whether this node is among a group's voters, or is to be.
    pub fn concerns(&self, group: GroupId) -> bool {
        self.table.read().cluster.placements.get(&group).is_some_and(|placement| placement.concerns(self.node))
    }
}
