//! The state of this node's replicas as one hash each, so that replicas on different nodes can be compared.

use types::GroupId;

use super::Replication;

/// How far a replica has applied its log, and a hash of the resulting state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    /// The group of the replica.
    pub group: GroupId,
    /// Index of the last log entry that was applied, or of one just before it while entries are being applied.
    pub applied: u64,
    /// A hash of the whole state: equal on replicas of one program version that have applied the same entries.
    pub digest: u64,
}

impl Replication {
    /// Returns the state of all replicas of this node. Hashing takes time in proportion to their size. It works on
    /// copies, so the groups go on meanwhile. Not to be called on the runtime's threads.
    pub fn replicas(&self) -> Vec<ReplicaState> {
        let inner = &self.0;
        let meta = inner.host.meta_group.get().map(|group| ReplicaState {
            group: group.id,
            applied: group.applied(),
            digest: inner.host.meta.read().digest(),
        });
        let shards = inner.host.shards.read().values().cloned().collect::<Vec<_>>();
        let shards = shards.into_iter().map(|group| {
            let applied = group.applied();
            let queues = group.machine.lock().queues().clone();
            ReplicaState { group: group.id, applied, digest: queues.digest() }
        });
        meta.into_iter().chain(shards).collect()
    }
}
