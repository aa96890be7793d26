//! The members of the cluster, and where the replicas of each group are and are wanted.
//!
//! At first the founding record says who the founders are, and nothing is here. Before the first change of members or
//! placements the record is written down here; from then on this is what counts, and the founding record is ignored.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use types::{GroupId, NodeId, ShortStr};

mod apply;
mod balance;
mod change;
mod groups;
mod leaders;
mod plan;
mod recovery;
mod zones;

pub use change::{Admission, ClusterCommand, ClusterRefusal};
pub use groups::{GROUPS_MAX, Replicas};
pub use plan::{Observed, Plan, Step};
pub use recovery::{GroupRestart, Recovery, Restart, term_of_round};
pub use zones::Zones;

use crate::InvariantBroken;

/// Voters of a shard group, when there are as many nodes.
const SHARD_VOTERS: usize = 3;
/// Voters of the metadata group in a cluster of at least as many nodes; in a smaller one it has [`SHARD_VOTERS`].
const META_VOTERS: usize = 5;

/// The state of a member: whether it gets replicas, keeps them or gives them away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberState {
    /// The node was admitted and is copying the metadata; it gets no replicas yet.
    Joining,
    /// The node takes its share of replicas, leaders and clients.
    Up,
    /// The node keeps its replicas, but leads no group and takes no clients.
    Draining,
    /// The node's replicas move to other nodes; then the node is removed.
    Leaving,
}

impl MemberState {
    /// Returns the state's name, such as `joining`.
    pub fn as_str(self) -> &'static str {
        match self {
            MemberState::Joining => "joining",
            MemberState::Up => "up",
            MemberState::Draining => "draining",
            MemberState::Leaving => "leaving",
        }
    }
}

/// One member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Id of the node; never given to another node.
    pub node: NodeId,
    /// Name of the node. Two members have the same name only while one takes the place of the other.
    pub name: ShortStr,
    /// Identifies the node's data directory, and was generated there.
    pub uuid: Bytes,
    /// Address at which other nodes reach the node, as `host:port`.
    pub address: String,
    /// State of the member.
    pub state: MemberState,
    /// The member whose place this one takes: a node of the same name with another data directory.
    pub replaces: Option<NodeId>,
}

/// Where the replicas of a group are, and where they are wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Placement {
    /// The voters that the group is to have. Its leader changes the group's membership accordingly.
    pub wanted: BTreeSet<NodeId>,
    /// The voters that the group has, as its leader reported last.
    pub voters: BTreeSet<NodeId>,
    /// The node that an operator has chosen to lead the group, if any.
    pub leader: Option<NodeId>,
    /// The nodes that may have data of the group: all that were in `wanted` or `voters` since `wanted` was last
    /// achieved. These nodes keep what they have of the group; any other node deletes it.
    pub holders: BTreeSet<NodeId>,
    /// Counts how often `wanted` was set. Commands carry the round that their sender has seen, so that one which rests
    /// on an older `wanted` is recognised.
    pub round: u64,
    /// Index, in the group's log, of the membership that was reported last. Reports with a lower index are ignored.
    pub moved_at: u64,
    /// Whether the voters have yet to create the group: no leader has reported. In a `round` above zero it replaces a lost one.
    pub is_new: bool,
    /// The last forced recovery of the group. While `is_new` is set, its only voter has yet to carry it out.
    pub restart: Option<Restart>,
}

impl Placement {
    /// Returns whether a node has, or is to have, a replica of the group.
    pub fn concerns(&self, node: NodeId) -> bool {
        self.holders.contains(&node)
    }

    /// Returns whether the group has exactly the wanted voters, and no other node has data of it.
    pub fn is_settled(&self) -> bool {
        self.wanted == self.voters && self.wanted == self.holders && !self.is_new
    }

    /// Returns the placement of a group that has had these voters from the beginning.
    pub fn of(voters: BTreeSet<NodeId>) -> Self {
        Placement { wanted: voters.clone(), holders: voters.clone(), voters, ..Placement::default() }
    }
}

/// All members of the cluster, and the placements of all groups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    /// The highest node id that was ever given.
    pub last_node: u64,
    /// The members, by id.
    pub members: BTreeMap<NodeId, Member>,
    /// The placements, by group; the metadata group is one of them.
    pub placements: BTreeMap<GroupId, Placement>,
    /// The sizes of the groups that were added after the founding. A restored cluster has them before it is recorded.
    pub added: BTreeMap<GroupId, Replicas>,
    /// The leaving members whose disks an operator has declared lost.
    pub forgotten: BTreeSet<NodeId>,
    /// The members that a forced recovery has shut out. No node talks to them, and they cannot stay.
    pub lost: BTreeSet<NodeId>,
    /// Counts the forced recoveries, and the restores that lacked a group. A restored cluster keeps it.
    pub generation: u64,
}

impl Cluster {
    /// Returns whether the members are written down here. Before that, the founding record says who they are.
    pub fn is_recorded(&self) -> bool {
        !self.members.is_empty()
    }

    /// Returns the cluster as it was founded: with these members, `shards` shard groups and the metadata group.
    pub fn founded(members: impl IntoIterator<Item = Member>, shards: u32) -> Self {
        let members: BTreeMap<NodeId, Member> = members.into_iter().map(|member| (member.node, member)).collect();
        let nodes: Vec<NodeId> = members.keys().copied().collect();
        let placements =
            (0..=shards).map(|group| (GroupId(group), Placement::of(founding_voters(&nodes, GroupId(group)))));
        let placements = if nodes.is_empty() { BTreeMap::new() } else { placements.collect() };
        Cluster { last_node: nodes.last().map_or(0, |node| node.0), members, placements, ..Cluster::default() }
    }

    /// Returns whether a node was a member and is not one any more.
    pub fn is_gone(&self, node: NodeId) -> bool {
        self.is_recorded() && node.0 <= self.last_node && !self.members.contains_key(&node)
    }

    /// Returns the member of that name; if there are several, the one that is not being replaced.
    pub fn by_name(&self, name: &[u8]) -> Option<&Member> {
        let named = || self.members.values().filter(|member| member.name.as_bytes() == name);
        named().rfind(|member| self.successor(member.node).is_none()).or_else(|| named().next())
    }

    /// Returns the number of shard groups of which the node is to have a replica.
    pub fn replicas(&self, node: NodeId) -> usize {
        let shards = self.placements.iter().filter(|(group, _)| **group != GroupId::META);
        shards.filter(|(_, placement)| placement.wanted.contains(&node)).count()
    }

    /// Returns the member that takes this node's place, if any.
    pub fn successor(&self, node: NodeId) -> Option<&Member> {
        self.members.values().find(|member| member.replaces == Some(node))
    }

    /// Returns the members that stay: those that are neither leaving nor being replaced.
    pub fn staying(&self) -> impl Iterator<Item = &Member> {
        let stays = |member: &&Member| member.state != MemberState::Leaving && self.successor(member.node).is_none();
        self.members.values().filter(stays)
    }

    /// Returns how many voters a group has in a new cluster of that many nodes.
    pub fn voters_wanted(group: GroupId, nodes: usize) -> usize {
        let most = if group == GroupId::META && nodes >= META_VOTERS { META_VOTERS } else { SHARD_VOTERS };
        most.min(nodes)
    }

    pub(crate) fn check(&self) -> Result<(), InvariantBroken> {
        let hold = |is_so: bool, otherwise| if is_so { Ok(()) } else { Err(InvariantBroken(otherwise)) };
        let is_known = |node: &NodeId| self.members.contains_key(node);
        hold(self.members.values().all(|member| is_known(&member.node)), "a member lies under another id")?;
        hold(self.members.keys().all(|node| (1..=self.last_node).contains(&node.0)), "a member's id was not given")?;
        hold(self.is_recorded() || self.placements.is_empty(), "groups are placed in a cluster without members")?;
        for placement in self.placements.values() {
            hold(!placement.wanted.is_empty(), "a group is wanted nowhere")?;
            hold(placement.holders.iter().all(is_known), "a group is at a node that is gone")?;
            let named = || placement.wanted.iter().chain(&placement.voters);
            hold(named().all(|node| placement.holders.contains(node)), "a group is where nobody holds it")?;
        }
        Ok(())
    }
}

/// Returns the voters of a group of a new cluster: all nodes when there are few, otherwise neighbours, so that every
/// node has its share.
fn founding_voters(nodes: &[NodeId], group: GroupId) -> BTreeSet<NodeId> {
    let first = usize::try_from(group.0).unwrap_or(0) % nodes.len().max(1);
    nodes.iter().cycle().skip(first).take(Cluster::voters_wanted(group, nodes.len())).copied().collect()
}

#[cfg(test)]
mod tests;
