//! openraft's type parameters, and short names for the types that they make.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use types::Blob;

openraft::declare_raft_types!(
    /// All groups share these types; what a group's commands mean is its machine's business.
    pub C:
        D = Batch,
        R = (),
        NodeId = u64,
        Node = openraft::impls::EmptyNode,
);

/// One log entry's payload: the chunks of commands that one batcher gathered, and the message records that they name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Batch {
    /// `version u8 | proposed_at ms u64 LE | (chunk length u32 LE | chunk)*`.
    pub(crate) head: Bytes,
    /// The records of all chunks, in order.
    pub(crate) blob: Blob,
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "batch of {} bytes and {} messages", self.head.len(), self.blob.slot_count())
    }
}

/// A group's state at one log index, as it is sent to a follower.
#[derive(Clone, Debug, Default)]
pub struct SnapshotData {
    /// The machine's state, in pieces with unique keys.
    pub(crate) segments: Arc<Vec<(u64, Bytes)>>,
    /// Indexes of the log entries whose blobs the state needs, ascending. Filled on the receiving side only; the sender
    /// asks its machine.
    pub(crate) live: Vec<u64>,
}

/// A log entry.
pub type Entry = openraft::type_config::alias::EntryOf<C>;
/// What an entry holds: a batch, a membership or nothing.
pub type Payload = openraft::type_config::alias::PayloadOf<C>;
pub(crate) type LeaderId = openraft::type_config::alias::CommittedLeaderIdOf<C>;
/// The term, leader and index of an entry.
pub type LogId = openraft::type_config::alias::LogIdOf<C>;
/// A replica's vote.
pub type Vote = openraft::type_config::alias::VoteOf<C>;
/// A membership, with the id of its entry.
pub type StoredMembership = openraft::type_config::alias::StoredMembershipOf<C>;
/// The voters and learners of a group.
pub type Membership = openraft::Membership<u64, openraft::impls::EmptyNode>;
/// The last log id and the membership of a snapshot.
pub type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<C>;
