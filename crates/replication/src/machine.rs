//! The interface of a replicated state machine. A group replicates one: the queue machine of a shard, or the metadata
//! machine.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::Notify;
use types::NodeId;

use crate::raft_types::Batch;

/// Where an entry stands in the log, and whether this node's leadership proposed it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EntryAt {
    /// Log index.
    pub index: u64,
    /// Whether this node leads in the entry's term and had applied everything before that term. Only then are the
    /// entry's effects acted on.
    pub leading: bool,
}

/// A deterministic machine, together with the code that acts on its effects while this node leads.
pub(crate) trait Machine: Send + 'static {
    /// Applies one batch.
    fn apply(&mut self, at: EntryAt, batch: &Batch);

    /// Called when this node begins to lead: everything of earlier terms is applied.
    fn lead(&mut self, term: u64);

    /// Called when another node's entry was applied: this node no longer leads.
    fn follow(&mut self);

    /// Returns the whole state, in pieces with unique keys.
    fn snapshot(&self) -> Vec<(u64, Bytes)>;

    /// Replaces the state.
    ///
    /// # Errors
    /// When the pieces are not a snapshot of this machine.
    fn restore(&mut self, segments: Vec<(u64, Bytes)>) -> Result<(), proto::DecodeError>;

    /// Returns a hash of the whole state, by which replicas are compared.
    fn digest(&self) -> u64;

    /// Returns the indexes of the log entries whose blobs are still needed, ascending.
    fn live(&self) -> Vec<u64>;

    /// Returns `None` when all effects were acted on, else a notification after which to ask again. A checkpoint is
    /// taken only when all were.
    fn unsettled(&self) -> Option<Arc<Notify>> {
        None
    }

    /// Returns whether the entries since this last returned true have cost so much that other tasks should get the thread.
    fn is_time_to_yield(&mut self) -> bool {
        false
    }

    /// Returns `None` when more entries may be applied. When too many effects wait, returns a notification after which
    /// to ask again.
    fn congested(&self) -> Option<Arc<Notify>> {
        None
    }
}

/// Returns the node that proposed an entry.
pub(crate) fn leader_of(log_id: &crate::raft_types::LogId) -> NodeId {
    NodeId(log_id.leader_id.node_id)
}
