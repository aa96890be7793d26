//! The forced recovery of groups whose majority is lost for good (ADR 0064).

use std::collections::BTreeSet;

use types::{GroupId, NodeId};

use super::{Cluster, ClusterRefusal as Refusal, MemberState, Observed, Placement, Zones, plan::Seen};

/// The node ids that lost metadata may have given out, and that are never used.
const SKIPPED_NODE_IDS: u64 = 100;

/// The decision of a forced recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// The members that are shut out, and leave the cluster.
    pub lost: BTreeSet<NodeId>,
    /// The shard groups that restart.
    pub groups: Vec<GroupRestart>,
}

/// One group in a [`Recovery`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupRestart {
    /// The group.
    pub group: GroupId,
    /// The round of its placement before the replicas were compared. Any other is refused with `Outdated`.
    pub round: u64,
    /// The highest term of its surviving replicas.
    pub term: u64,
    /// The node with the best replica, which becomes the only voter.
    pub node: NodeId,
    /// Set if no replica has survived.
    pub is_empty: bool,
    /// The voters that the group is to have afterwards, `node` among them.
    pub wanted: BTreeSet<NodeId>,
}

/// The numbers with which a group restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restart {
    /// The cluster's [generation](Cluster::generation).
    pub generation: u64,
    /// A term above all that the group has had.
    pub term: u64,
}

/// Returns the term in which a group restarts in that round of its placement. Elections never reach the next such term.
pub fn term_of_round(round: u64) -> u64 {
    round << 32
}

impl Restart {
    /// Returns the first round whose [term](term_of_round) is above this one.
    pub fn round_after(term: u64) -> u64 {
        (term >> 32) + 1
    }
}

impl Placement {
    /// Returns the restart that the group's only voter has not reported as done.
    pub fn pending_restart(&self) -> Option<Restart> {
        self.restart.filter(|_| self.is_new)
    }
}

impl Cluster {
    /// Returns the voters for a group that restarts: the nodes with replicas, in this order, and then other live ones.
    pub fn voters_after_restart(
        &self,
        group: GroupId,
        holders: &[NodeId],
        live: &BTreeSet<NodeId>,
        zones: &Zones,
    ) -> BTreeSet<NodeId> {
        let count = self.voters_for(group, live.len());
        let observed = Observed { live: live.clone(), ..Observed::default() };
        let seen = Seen { observed: &observed, zones };
        let mut voters: BTreeSet<NodeId> = holders.iter().copied().take(count).collect();
        while voters.len() < count
            && let Some(next) = self.substitute(group, &Placement::of(voters.clone()), &voters, &seen)
        {
            voters.insert(next);
        }
        voters
    }

    pub(super) fn recover(&mut self, Recovery { lost, groups }: &Recovery) -> Result<(), Refusal> {
        let mut next = self.clone();
        if self.staying().all(|member| lost.contains(&member.node)) {
            // The survivors that were leaving are all that is left.
            for node in self.members.keys().filter(|node| !lost.contains(node) && !self.lost.contains(node)) {
                next.set_state(*node, MemberState::Up, true)?;
            }
        }
        for node in lost.iter().filter(|node| self.members.contains_key(node)) {
            next.set_state(*node, MemberState::Leaving, true)?;
            next.forgotten.insert(*node);
            next.lost.insert(*node);
        }
        next.generation += u64::from(!groups.is_empty());
        for restart in groups {
            next.restart_group(restart)?;
        }
        *self = next;
        Ok(())
    }

    pub(super) fn metadata_restarted(&mut self, node: NodeId) -> Result<(), Refusal> {
        self.need_members(std::iter::once(&node))?;
        let placement = self.placements.get_mut(&GroupId::META).ok_or(Refusal::NoSuchGroup)?;
        *placement = Placement { round: placement.round + 1, ..Placement::of(BTreeSet::from([node])) };
        self.last_node += SKIPPED_NODE_IDS;
        Ok(())
    }

    fn restart_group(&mut self, restart: &GroupRestart) -> Result<(), Refusal> {
        let GroupRestart { group, node, wanted, .. } = restart;
        self.need_members(wanted.iter())?;
        if !wanted.contains(node) {
            return Err(Refusal::NotAVoter);
        }
        if !wanted.is_disjoint(&self.lost) {
            return Err(Refusal::Lost);
        }
        let placement =
            self.placements.get_mut(group).filter(|_| *group != GroupId::META).ok_or(Refusal::NoSuchGroup)?;
        if placement.round != restart.round {
            return Err(Refusal::Outdated);
        }
        let round = Restart::round_after(restart.term).max(placement.round + 1);
        *placement = Placement {
            voters: BTreeSet::from([*node]),
            round,
            is_new: true,
            restart: Some(Restart { generation: self.generation, term: term_of_round(round) }),
            ..Placement::of(wanted.clone())
        };
        Ok(())
    }
}
