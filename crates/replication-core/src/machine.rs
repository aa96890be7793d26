//! The interface of a replicated state machine. A group replicates one: the queue machine of a shard, or the metadata
//! machine.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{Notify, watch};
use types::{NodeId, QueueId, Timestamp};

use crate::{bodies::BodyStore, raft_types::Batch};

/// Where an entry stands in the log, and whether this node's leadership proposed it.
#[derive(Clone, Copy, Debug)]
pub struct EntryAt {
    /// Log index.
    pub(crate) index: u64,
    /// Whether this node leads in the entry's term and had applied everything before that term. Only then are the
    /// entry's effects acted on.
    pub(crate) leading: bool,
}

/// A machine's state as it goes into a checkpoint.
pub struct Encoded {
    /// The state, as [`Machine::snapshot`] returns it.
    pub(crate) segments: Vec<(u64, Bytes)>,
    /// What only this replica needs after a restart. It is not part of a snapshot.
    pub(crate) notes: Bytes,
}

/// A state that no later entry changes. Calling it encodes the state, which may take long.
pub(crate) type Frozen = Box<dyn FnOnce() -> Encoded + Send + Sync>;

/// The index of the last entry that all followers should get and apply within milliseconds. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Urgency(watch::Sender<u64>);

impl Urgency {
    /// Makes the entries up to this index urgent.
    pub(crate) fn raise_to(&self, index: u64) {
        self.0.send_if_modified(|last| {
            let is_later = index > *last;
            *last = index.max(*last);
            is_later
        });
    }

    /// Returns a receiver of the index.
    pub(crate) fn subscribe(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }
}

/// A deterministic machine, together with the code that acts on its effects while this node leads.
pub trait Machine: Send + 'static {
    /// Applies one batch, or begins to.
    fn apply(&mut self, at: EntryAt, batch: &Batch);

    /// Returns whether the last batch is unfinished.
    fn has_steps(&self) -> bool {
        false
    }

    /// Continues the unfinished batch.
    fn step(&mut self) {}

    /// Names the work of the last call of [`Machine::apply`] or [`Machine::step`], for the log.
    fn describe_work(&self, _batch: &Batch) -> String {
        "an entry".to_owned()
    }

    /// Called when this node begins to lead: everything of earlier terms is applied.
    fn lead(&mut self, term: u64);

    /// Called when this node stops leading: the next entry is another node's, or this node is deposed.
    fn follow(&mut self);

    /// Returns the whole state, in pieces with unique keys.
    fn snapshot(&self) -> Vec<(u64, Bytes)>;

    /// Replaces the state.
    ///
    /// # Errors
    /// When the pieces are not a snapshot of this machine.
    fn restore(&mut self, segments: Vec<(u64, Bytes)>) -> Result<(), proto::DecodeError>;

    /// Returns the state for a checkpoint. A machine whose state can be large leaves the encoding to the caller, so that
    /// it does not hold up the entries that follow.
    fn freeze(&self) -> Frozen {
        let segments = self.snapshot();
        Box::new(move || Encoded { segments, notes: Bytes::new() })
    }

    /// Returns a notification if the frozen state is the machine's own, which must not change until it is encoded.
    fn being_encoded(&self) -> Option<Arc<Notify>> {
        None
    }

    /// Called after [`Machine::restore`] with the [`Encoded::notes`] of the checkpoint. They are empty for a snapshot of
    /// another replica, and for a checkpoint of a version without notes.
    fn restore_notes(&mut self, _notes: &[u8]) {}

    /// Returns a hash of the whole state, by which replicas are compared.
    fn digest(&self) -> u64;

    /// Returns the indexes of the log entries whose blobs are still needed, ascending.
    fn live(&self) -> Vec<u64>;

    /// Returns whether the blob of a log entry is still needed; `None` when the entry is not applied yet.
    fn is_referenced(&self, _index: u64) -> Option<bool> {
        Some(false)
    }

    /// Returns whether acks for a queue may wait until that time of the group: it has no ready messages, and no deadline comes first.
    fn may_defer(&self, _queue: QueueId, _until: Timestamp) -> bool {
        false
    }

    /// Returns how it marks urgent entries; `None` if all followers need every entry at once.
    fn urgency(&self) -> Option<Urgency> {
        None
    }

    /// Returns the message bodies, if the machine has any.
    fn bodies(&self) -> Option<Arc<BodyStore>> {
        None
    }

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
