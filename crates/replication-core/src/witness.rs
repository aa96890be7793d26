//! The interface through which tests follow what replicas apply, to compare them.

use std::{fmt, io};

use bytes::Bytes;
use storage::LogRecord;
use types::{GroupId, NodeId};

use crate::{log_codec, machine::Machine, raft_types::LogId};

/// The identity of a log entry: who proposed it in which term, and its index.
///
/// A term may have several leaders, each greater than the one before it (openraft's "advanced" leader id): term and
/// leader together are what Raft calls a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId {
    /// The term in which the entry was proposed.
    pub term: u64,
    /// The leader that proposed the entry.
    pub leader: NodeId,
    /// The entry's index in the log.
    pub index: u64,
}

impl EntryId {
    /// Reads the id of a stored entry.
    ///
    /// # Errors
    /// When the entry is damaged.
    pub fn of(record: &LogRecord) -> Result<Self, io::Error> {
        log_codec::record_log_id(record).map(|id| EntryId::from_raft(&id)).map_err(io::Error::other)
    }

    /// Converts openraft's log id.
    pub fn from_raft(id: &LogId) -> Self {
        EntryId { term: id.leader_id.term, leader: NodeId(id.leader_id.node_id), index: id.index }
    }
}

/// Hears of everything that this node's replicas apply, while they do. Only tests have one.
pub trait Witness: fmt::Debug + Send + Sync + 'static {
    /// Reports that a replica has applied an entry. `head` is the entry without its message bodies; it is empty for
    /// entries that Raft itself proposes.
    fn applied(&self, group: GroupId, entry: EntryId, head: &Bytes, state: &MachineState<'_>);

    /// Reports that a replica has loaded a checkpoint, or installed a snapshot, that covers the log up to and including
    /// `up_to`.
    fn restored(&self, group: GroupId, up_to: EntryId, state: &MachineState<'_>);

    /// Reports that a replica leads, or did so until just now. It has applied everything before `first`, the first
    /// entry that it proposed as this leader, and is about to apply that one.
    fn leads(&self, group: GroupId, first: EntryId);

    /// Reports that the replica has ended and its data is deleted.
    fn deleted(&self, group: GroupId);
}

/// The state of a replica's machine.
pub struct MachineState<'a>(pub(crate) &'a dyn Machine);

impl MachineState<'_> {
    /// Returns a hash of the whole state. Takes time in proportion to its size.
    pub fn digest(&self) -> u64 {
        self.0.digest()
    }
}

impl fmt::Debug for MachineState<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MachineState")
    }
}
