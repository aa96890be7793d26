//! Describes a recovery for operators.

use std::collections::BTreeSet;

use metadata::{GroupRestart, Replicas};
use types::{GroupId, NodeId, Timestamp};

use super::Recoverer;
use crate::cluster::survey::Survey;

/// The effects of a forced recovery.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryPlan {
    /// The names of the members that are down, and are given up.
    pub lost: Vec<String>,
    /// The groups without a majority.
    pub groups: Vec<GroupRecovery>,
    /// Set if there are such groups, or an earlier recovery was interrupted. Otherwise a recovery does nothing.
    pub is_needed: bool,
    /// Set if an earlier recovery has shut nodes out and has not finished.
    pub is_interrupted: bool,
    /// The entries of a metadata group without a majority that this node has not applied. The plan lacks their queues and groups.
    pub metadata_behind: u64,
}

/// The restart of one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRecovery {
    /// The group.
    pub group: GroupId,
    /// The node with the best surviving replica; `None` if there is none, and the group's queues start empty.
    pub survivor: Option<String>,
    /// The messages in the state that this replica has applied. Its log may have more.
    pub messages: u64,
    /// The entries in its log after that state.
    pub entries_unapplied: u64,
    /// The time of that state; `None` for the metadata, and for a group that was never used.
    pub time: Option<Timestamp>,
    /// The committed log entries that it is known to lack. Nodes report once a second, so it may lack more.
    pub entries_behind: u64,
    /// The log entries whose message bodies it is known to lack.
    pub entries_without_bodies: u64,
}

impl Recoverer {
    pub(super) fn describe(&self, lost: &BTreeSet<NodeId>, survey: &Survey) -> RecoveryPlan {
        let mut restarts = survey.restarts(self.host.meta.read().zones());
        let mut shut_out = survey.replies.values().flat_map(|reply| &reply.shut_out);
        let is_interrupted = shut_out.any(|node| !survey.cluster.lost.contains(&NodeId(*node)));
        // `forget` replaces these, and nothing is lost by that.
        let is_spare =
            |group| survey.cluster.size_of(group) == Replicas::ONE && self.host.meta.read().is_retired(group);
        restarts.retain(|restart| !is_spare(restart.group));
        let lost_metadata = restarts.first().filter(|restart| restart.group == GroupId::META);
        let latest = lost_metadata.and_then(|_| survey.replicas(GroupId::META).first()?.1.last);
        RecoveryPlan {
            lost: lost.iter().map(|node| self.host.members.name(*node)).collect(),
            groups: restarts.iter().map(|restart| self.describe_group(restart, survey)).collect(),
            is_needed: is_interrupted || !restarts.is_empty(),
            is_interrupted,
            metadata_behind: latest.map_or(0, |last| last.index).saturating_sub(self.host.meta_applied().unwrap_or(0)),
        }
    }

    fn describe_group(&self, restart: &GroupRestart, survey: &Survey) -> GroupRecovery {
        let best = survey.replicas(restart.group).first().map(|(_, best)| (*best).clone()).unwrap_or_default();
        let heard = self.host.peers.history().highest_committed(restart.group).map_or(0, |id| id.index);
        GroupRecovery {
            group: restart.group,
            survivor: (!restart.is_empty).then(|| self.host.members.name(restart.node)),
            messages: best.messages,
            entries_unapplied: best.last.map_or(0, |last| last.index).saturating_sub(best.applied),
            time: (best.time > 0).then_some(Timestamp(best.time)),
            entries_behind: best.committed.max(heard).saturating_sub(best.last.map_or(0, |last| last.index)),
            entries_without_bodies: best.lacking,
        }
    }
}
