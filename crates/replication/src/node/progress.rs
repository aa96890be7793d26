//! Finds replicas on this node that are stuck: behind the rest of their group, and not advancing, whatever the cause.
//!
//! Each node compares its own replicas with what the other nodes report of theirs, and reports those that are stuck. A replica
//! that applies entries or receives a snapshot is not stuck, however far behind it is.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use replication_core::{
    machine::Machine,
    peers::health::{Lag, ROUND, ReplicaReport},
    raft::group::Group,
};
use tokio::time::Instant;
use types::{GroupId, NodeId};

use super::{Inner, Replication};

/// A replica is stuck when it is behind and has not advanced for this long. That is longer than a failover, and than the
/// ten seconds for which a leader's disk may stall.
const STUCK_AFTER: Duration = Duration::from_secs(15);
/// With slow disks it is given this many syncs more: those of an election, and of the first entries after it.
const STUCK_AFTER_SYNCS: u32 = 4;

/// The replicas on one node that make no progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StuckReplicas {
    /// The name of the node.
    pub node: String,
    /// The groups of the replicas.
    pub groups: Vec<GroupId>,
}

impl fmt::Display for StuckReplicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let groups: Vec<String> = self.groups.iter().map(GroupId::to_string).collect();
        write!(
            f,
            "replicas on node {} are behind and make no progress (groups {}): check its log, disk and network, and do not stop another node",
            self.node,
            groups.join(", ")
        )
    }
}

impl Replication {
    /// Returns the replicas that are behind their groups and make no progress, on this node and on those that it hears from.
    pub fn stuck_replicas(&self) -> Vec<StuckReplicas> {
        self.0.stuck_replicas()
    }

    /// Returns the groups that go on without this node's replica, which makes no progress. The node is not ready while there
    /// are any. A group that is stuck on all nodes is not among them, since clients are no better off elsewhere.
    pub fn left_behind_in(&self) -> Vec<GroupId> {
        self.0
            .host
            .health
            .stuck()
            .into_iter()
            .filter(|(_, lag)| *lag == Lag::Committed)
            .map(|(group, _)| group)
            .collect()
    }
}

/// One look at a replica.
#[derive(Clone, Copy, Debug, Default)]
struct Sample {
    report: ReplicaReport,
    snapshot_steps: u64,
    is_left_behind: bool,
}

impl Sample {
    fn of<M: Machine>(group: &Group<M>) -> (GroupId, Sample) {
        let (snapshot_steps, is_left_behind) = (group.snapshot_steps(), group.is_left_behind());
        (group.id, Sample { report: group.report(), snapshot_steps, is_left_behind })
    }

    /// Returns what the replica lacks, compared with the other replicas of its group.
    fn lag(&self, others: &[ReplicaReport]) -> Option<Lag> {
        if self.is_left_behind || others.iter().any(|other| other.applied > self.report.applied) {
            return Some(Lag::Committed);
        }
        others.iter().any(|other| other.leads && other.last > self.report.last).then_some(Lag::Proposed)
    }
}

/// For each replica that is behind: its applied index and snapshot steps, and since when they have not changed.
#[derive(Debug, Default)]
struct Waiting(BTreeMap<GroupId, ((u64, u64), Instant)>);

impl Waiting {
    /// Takes the replicas that are behind now, and returns those that have not advanced for `limit`.
    fn stuck(&mut self, behind: &[(GroupId, Sample, Lag)], now: Instant, limit: Duration) -> BTreeMap<GroupId, Lag> {
        let before = std::mem::take(&mut self.0);
        let mut stuck = BTreeMap::new();
        for (group, sample, lag) in behind {
            let progress = (sample.report.applied, sample.snapshot_steps);
            let since = before.get(group).filter(|(known, _)| *known == progress).map_or(now, |(_, since)| *since);
            self.0.insert(*group, (progress, since));
            if now.duration_since(since) >= limit {
                stuck.insert(*group, *lag);
            }
        }
        stuck
    }
}

impl Inner {
    pub(super) fn stuck_replicas(&self) -> Vec<StuckReplicas> {
        let named = |(node, groups): (NodeId, _)| StuckReplicas { node: self.host.members.name(node), groups };
        self.host.health.stuck_replicas(self.identity.node).into_iter().map(named).collect()
    }

    /// Looks at this node's replicas each second, until the future is dropped.
    pub(super) async fn watch_progress(self: Arc<Self>) {
        let mut waiting = Waiting::default();
        loop {
            self.host.rounds.next(ROUND).await;
            self.note_need_of_peers();
            self.disks.report_faults();
            let meta = self.host.meta_group.get().map(|group| Sample::of(group));
            let shards: Vec<_> = self.host.shards.read().values().cloned().collect();
            let samples: BTreeMap<_, _> = shards.iter().map(|group| Sample::of(group)).chain(meta).collect();
            self.host.health.set_reports(samples.iter().map(|(group, sample)| (*group, sample.report)).collect());
            let shards = (1..=self.host.shard_count()).map(GroupId).filter(|group| self.host.members.concerns(*group));
            let behind = std::iter::once(GroupId::META).chain(shards).filter_map(|group| {
                // A replica that could not be opened has applied nothing.
                let sample = samples.get(&group).copied().unwrap_or_default();
                Some((group, sample, sample.lag(&self.host.health.reports_of(group))?))
            });
            let sync =
                self.host.health.sync_of(self.identity.node, self.identity.node).max(self.host.sync_of_cluster());
            let limit = STUCK_AFTER.max(self.host.config.timers.election_max * 4) + sync * STUCK_AFTER_SYNCS;
            self.set_stuck(waiting.stuck(&behind.collect::<Vec<_>>(), Instant::now(), limit));
        }
    }

    /// Notes whether the metadata group has other voters, without which this node serves nobody.
    pub(super) fn note_need_of_peers(&self) {
        let has_others = |voters: BTreeSet<NodeId>| voters.iter().any(|voter| *voter != self.identity.node);
        // A node that has just joined knows no voters yet.
        if let Some(voters) = self.host.meta_group.get().map(|group| group.voters()).filter(|voters| !voters.is_empty())
        {
            self.host.health.set_needs_peers(has_others(voters));
        }
    }

    fn set_stuck(&self, stuck: BTreeMap<GroupId, Lag>) {
        let before = self.host.health.stuck();
        for group_id in stuck.keys().filter(|group| !before.contains_key(group)) {
            let (disk_hangs, disk_is_full) = (self.host.health.is_stalled(), self.host.store.is_full());
            tracing::error!(
                %group_id,
                disk_hangs,
                disk_is_full,
                "the group's replica on this node is behind and makes no progress, check the disk and the connections to the leader"
            );
        }
        for group_id in before.keys().filter(|group| !stuck.contains_key(group)) {
            tracing::info!(%group_id, "the group's replica on this node is no longer stuck");
        }
        self.host.health.set_stuck(stuck);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use replication_core::log_codec::log_id;

    fn report(applied: u64, last: u64, leads: bool) -> ReplicaReport {
        ReplicaReport { applied, last: Some(log_id(1, 1, last)), leads, ..ReplicaReport::default() }
    }

    fn sample(applied: u64, snapshot_steps: u64) -> Sample {
        Sample { report: report(applied, 10, false), snapshot_steps, is_left_behind: false }
    }

    #[test]
    fn a_replica_is_behind_when_another_has_applied_more_or_the_leader_has_more_entries() {
        let own = sample(9, 0);
        assert_eq!(own.lag(&[]), None);
        assert_eq!(own.lag(&[report(9, 10, true), report(3, 3, false)]), None);
        assert_eq!(own.lag(&[report(9, 12, false)]), None, "without a leader nobody sends these entries");
        assert_eq!(own.lag(&[report(9, 12, true)]), Some(Lag::Proposed));
        assert_eq!(own.lag(&[report(9, 12, true), report(10, 10, false)]), Some(Lag::Committed));
        assert_eq!(Sample { is_left_behind: true, ..own }.lag(&[]), Some(Lag::Committed));
    }

    #[test]
    fn a_replica_is_stuck_only_while_it_is_behind_and_neither_applies_entries_nor_receives_a_snapshot() {
        let (mut waiting, start) = (Waiting::default(), Instant::now());
        let mut is_stuck = |seconds, behind: Option<Sample>| {
            let behind: Vec<_> = behind.into_iter().map(|sample| (GroupId(1), sample, Lag::Committed)).collect();
            !waiting.stuck(&behind, start + Duration::from_secs(seconds), STUCK_AFTER).is_empty()
        };
        assert!(!is_stuck(0, Some(sample(1, 0))) && !is_stuck(14, Some(sample(1, 0))));
        assert!(is_stuck(15, Some(sample(1, 0))));
        assert!(!is_stuck(16, Some(sample(2, 0))) && !is_stuck(100, Some(sample(3, 0))), "it applies entries");
        assert!(!is_stuck(200, Some(sample(3, 1))) && !is_stuck(300, Some(sample(3, 2))), "it receives a snapshot");
        assert!(!is_stuck(400, None) && !is_stuck(500, Some(sample(3, 2))), "its group was idle until now");
        assert!(is_stuck(515, Some(sample(3, 2))));
    }
}
