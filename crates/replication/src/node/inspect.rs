//! Raft's view of this node's replicas, for tests that compare them.

use openraft::async_runtime::WatchReceiver;
use replication_core::{machine::Machine, raft::group::Group, witness::EntryId};
use types::{GroupId, NodeId};

use crate::node::Replication;

/// The state of one replica, as Raft sees it.
#[derive(Clone, Debug)]
pub struct ReplicaView {
    /// The group of the replica.
    pub group: GroupId,
    /// The replica's current term.
    pub term: u64,
    /// Whether the replica takes itself for the leader of that term.
    pub leads: bool,
    /// The leader that the replica knows of.
    pub leader: Option<NodeId>,
    /// Index of the replica's last log entry.
    pub last_index: Option<u64>,
    /// The last entry that the replica has applied.
    pub applied: Option<EntryId>,
    /// Indexes of the log entries whose blobs the machine refers to, ascending.
    pub live: Vec<u64>,
}

impl Replication {
    /// Returns the state of all replicas of this node. Takes time in proportion to the size of their machines' state.
    pub fn inspect(&self) -> Vec<ReplicaView> {
        let (meta, shards) = self.groups();
        meta.iter().map(|group| view(group)).chain(shards.iter().map(|group| view(group))).collect()
    }

    /// Returns a copy of the state machine of each shard group that has a replica on this node.
    pub fn inspect_queues(&self) -> Vec<(GroupId, queue::Machine)> {
        self.groups().1.iter().map(|group| (group.id, group.machine.lock().queues().clone())).collect()
    }

    /// Limits the entry caches of a node whose resources are not watched, so that its readers reach the store.
    pub fn limit_entry_caches(&self, bytes: usize) {
        self.0.host.caches.set_limit(bytes);
    }
}

fn view<M: Machine>(group: &Group<M>) -> ReplicaView {
    let metrics = group.raft.metrics();
    let now = metrics.borrow_watched().clone();
    ReplicaView {
        group: group.id,
        term: now.current_term,
        leads: now.state.is_leader(),
        leader: now.current_leader.map(NodeId),
        last_index: now.last_log_index,
        applied: now.last_applied.as_ref().map(EntryId::from_raft),
        live: group.machine.lock().live(),
    }
}
