//! Raft's figures of this node's replicas, for dashboards.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use prost::Message as _;
use proto::{
    generated::peer::{LogPositions, LogReply},
    requests::PeerRequest,
};
use replication_core::{api::PeerAsk, machine::Machine, raft::group::Group};
use types::{GroupId, NodeId, QueueId};

use crate::node::{Inner, Replication};

/// How long another node may take to say how far its log is.
const LIMIT: Duration = Duration::from_secs(2);

/// How far the log of one replica is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogFigures {
    /// The group of the replica; zero is the metadata group.
    pub group: GroupId,
    /// Whether the replica leads the group.
    pub leads: bool,
    /// The replica's term.
    pub term: u64,
    /// Index of the last log entry that the replica has.
    pub last_index: u64,
    /// Index of the last log entry that the replica knows to be on a majority of the disks.
    pub committed: u64,
    /// Index of the last log entry that the replica has applied.
    pub applied: u64,
    /// Index of the last log entry that its last checkpoint or snapshot covers.
    pub snapshot: u64,
    /// How long the last entry that this node proposed took until it was applied.
    pub latency: Duration,
}

impl Replication {
    /// Returns the id that the cluster got when it was founded.
    pub fn cluster_id(&self) -> &[u8] {
        &self.0.identity.cluster_id
    }

    /// Returns the figures of all replicas of this node, that of the metadata group first. Locks nothing that clients
    /// wait for.
    pub fn log_figures(&self) -> Vec<LogFigures> {
        let (meta, shards) = self.groups();
        meta.iter().map(|group| figures(group)).chain(shards.iter().map(|group| figures(group))).collect()
    }

    /// Returns the memory of this node's replica of a queue, with the message bodies if the queue is not replicated;
    /// `None` when this node has no replica of it. Unit: bytes.
    pub fn queue_memory(&self, group: GroupId, queue: QueueId) -> Option<u64> {
        if group == GroupId::local(self.0.identity.node) {
            let machine = self.0.host.local_machine.lock();
            let stats = machine.stats(queue)?;
            let bodies =
                stats.ready_bytes + stats.unacked_bytes + stats.delayed_bytes + stats.dead_letters.waiting_bytes;
            // Which bodies have spilled is not known by queue.
            let resident = u64::try_from(self.0.host.local_bodies.resident_bytes()).unwrap_or(u64::MAX);
            return Some(machine.memory(queue)? + bodies.min(resident));
        }
        let group = self.0.host.shards.read().get(&group).cloned()?;
        let machine = group.machine.lock();
        machine.queues().memory(queue)
    }

    /// Returns how far the replicas of a group are, as far as the nodes answer. Waits for them, for at most two seconds.
    pub async fn logs_of(&self, group: GroupId) -> Vec<(NodeId, LogFigures)> {
        let (inner, own) = (&self.0, self.node());
        let asked = self.nodes().into_iter().map(|node| async move {
            if node == own {
                return Some((node, inner.log_of(group)?));
            }
            let answer = inner.host.asking.request(node, PeerRequest::Log(group.0), LIMIT).await.ok()?;
            let LogPositions { leads, term, last_index, committed, applied, snapshot } =
                LogReply::decode(answer).ok()?.log?;
            let latency = Duration::ZERO;
            Some((node, LogFigures { group, leads, term, last_index, committed, applied, snapshot, latency }))
        });
        futures_util::future::join_all(asked).await.into_iter().flatten().collect()
    }
}

impl Inner {
    fn log_of(&self, group: GroupId) -> Option<LogFigures> {
        let meta = self.host.meta_group.get().filter(|meta| meta.id == group).map(|group| figures(group));
        meta.or_else(|| self.host.shards.read().get(&group).map(|group| figures(group)))
    }

    /// Answers another node's request.
    pub(super) fn log_reply(&self, group: GroupId) -> LogReply {
        let positions = |LogFigures { leads, term, last_index, committed, applied, snapshot, .. }| LogPositions {
            leads,
            term,
            last_index,
            committed,
            applied,
            snapshot,
        };
        LogReply { log: self.log_of(group).map(positions) }
    }
}

fn figures<M: Machine>(group: &Group<M>) -> LogFigures {
    let metrics = group.raft.metrics();
    let now = metrics.borrow_watched();
    LogFigures {
        group: group.id,
        leads: now.state.is_leader(),
        term: now.current_term,
        last_index: now.last_log_index.unwrap_or(0),
        committed: now.local_committed.as_ref().map_or(0, |id| id.index),
        applied: now.last_applied.as_ref().map_or(0, |id| id.index),
        snapshot: now.snapshot.as_ref().map_or(0, |id| id.index),
        latency: group.latency.read(),
    }
}
