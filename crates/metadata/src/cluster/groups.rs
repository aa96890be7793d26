//! The sizes of groups, and the groups that are added to a running cluster (ADR 0002).

use std::collections::BTreeSet;

use types::{GroupId, NodeId};

use super::{Cluster, ClusterCommand, ClusterRefusal as Refusal, Member, MemberState, Placement, Zones};

/// The most shard groups to which a cluster grows.
pub const GROUPS_MAX: u32 = 1024;

/// The number of voters of a shard group, where there are as many nodes: 1, 3, 5 or 7.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Replicas(u8);

impl Replicas {
    /// A single replica, which is lost with its disk.
    pub const ONE: Replicas = Replicas(1);
    /// The size of the groups with which a cluster is founded.
    pub const USUAL: Replicas = Replicas(3);
    /// The largest size.
    pub const MAX: Replicas = Replicas(7);

    /// Returns that size, if groups can have it.
    pub fn new(count: u32) -> Option<Self> {
        Some(Replicas::at_least(count)).filter(|replicas| u32::from(*replicas) == count)
    }

    /// Returns the smallest size with that many replicas, or else the largest.
    pub fn at_least(count: u32) -> Self {
        u8::try_from(count).map_or(Replicas::MAX, |count| Replicas(count | 1).min(Replicas::MAX))
    }

    /// Returns the number.
    pub fn count(self) -> usize {
        self.0.into()
    }
}

impl From<Replicas> for u32 {
    fn from(replicas: Replicas) -> u32 {
        replicas.0.into()
    }
}

impl Cluster {
    /// Returns the size of a shard group.
    pub fn size_of(&self, group: GroupId) -> Replicas {
        self.added.get(&group).copied().unwrap_or(Replicas::USUAL)
    }

    /// Returns the shard groups of a size.
    pub fn groups_of(&self, replicas: Replicas) -> impl Iterator<Item = GroupId> + '_ {
        self.placements.keys().copied().filter(move |group| *group != GroupId::META && self.size_of(*group) == replicas)
    }

    /// Returns the number of shard groups. Their ids count from 1 without gaps.
    pub fn shard_count(&self) -> u32 {
        self.placements.keys().next_back().map_or(0, |group| group.0)
    }

    /// Returns the command that adds a group on nodes that are up and fit: in as many zones as possible, and then on those with
    /// the fewest replicas. `None` when there is no such node, or there are [`GROUPS_MAX`] groups.
    pub fn next_group(
        &self,
        replicas: Replicas,
        zones: &Zones,
        is_fit: impl Fn(NodeId) -> bool,
    ) -> Option<ClusterCommand> {
        let (count, mut voters) = (self.shard_count(), BTreeSet::new());
        let of_size =
            |node| self.groups_of(replicas).filter(|group| self.placements[group].wanted.contains(&node)).count();
        let mut loads: Vec<_> = self
            .nodes_up()
            .filter(|node| is_fit(*node))
            .map(|node| (node, (of_size(node), self.replicas(node))))
            .collect();
        // Among equal nodes, each group begins with another one.
        let first = usize::try_from(count).ok()?.checked_rem(loads.len())?;
        loads.rotate_left(first);
        for _ in 0..replicas.count() {
            let others = loads.iter().filter(|(node, _)| !voters.contains(node));
            let best = others.min_by_key(|(node, load)| (zones.neighbours(*node, &voters), *load));
            voters.extend(best.map(|(node, _)| *node));
        }
        (count < GROUPS_MAX).then(|| ClusterCommand::AddGroup { group: GroupId(count + 1), replicas, voters })
    }

    /// Returns the members that take new replicas.
    pub fn nodes_up(&self) -> impl Iterator<Item = NodeId> + '_ {
        let takes = |member: &&Member| member.state == MemberState::Up && member.replaces.is_none();
        self.staying().filter(takes).map(|member| member.node)
    }

    /// Returns how many voters a group should have with that many nodes. The metadata survives as many losses as any queue.
    pub(super) fn voters_for(&self, group: GroupId, nodes: usize) -> usize {
        match group {
            GroupId::META if nodes >= Replicas::MAX.count() && self.groups_of(Replicas::MAX).next().is_some() => {
                Replicas::MAX.count()
            }
            GroupId::META => Cluster::voters_wanted(group, nodes),
            _ => self.size_of(group).count().min(nodes),
        }
    }

    /// Returns whether all that a node has left are groups of one replica that have no majority without it.
    pub(super) fn has_only_single_replicas(&self, node: NodeId) -> bool {
        let mut concerned = self.placements.iter().filter(|(_, placement)| placement.concerns(node));
        concerned.all(|(group, placement)| self.size_of(*group) == Replicas::ONE && placement.voters.contains(&node))
    }

    pub(super) fn add_group(
        &mut self,
        group: GroupId,
        replicas: Replicas,
        voters: &BTreeSet<NodeId>,
    ) -> Result<(), Refusal> {
        if self.shard_count() >= GROUPS_MAX {
            return Err(Refusal::TooManyGroups);
        }
        if group.0 != self.shard_count() + 1 {
            return Err(Refusal::Outdated);
        }
        if voters.is_empty() {
            return Err(Refusal::NoReplica);
        }
        self.placements.insert(group, Placement { is_new: true, ..Placement::of(voters.clone()) });
        self.added.insert(group, replicas);
        Ok(())
    }

    /// Lets the groups of a lost node begin again on another one.
    pub(super) fn restart_groups(&mut self, lost: NodeId, to: NodeId) -> Result<(), Refusal> {
        if lost == to || self.staying().any(|member| member.node == lost) || !self.has_only_single_replicas(lost) {
            return Err(Refusal::HasReplicas);
        }
        for placement in self.placements.values_mut().filter(|placement| placement.concerns(lost)) {
            *placement = Placement { is_new: true, round: placement.round + 1, ..Placement::of(BTreeSet::from([to])) };
        }
        Ok(())
    }
}
