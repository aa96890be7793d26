//! The commands of the stream machine as they stand in the Raft log, their replies, and what they need of the host.

use types::{ConsumerKey, QueueId, SessionId, Timestamp};

use crate::{EntryKind, Index, Key, Name, Retention};

/// One command to the stream machine. Each except `Create` is refused with `NoSuchStream` if its stream does not exist.
///
/// Messages without publishing ids, deleting a stream and ending a consumer use the commands of queues, which the host
/// turns into calls of [`Machine`](crate::Machine).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Creates a stream; changes nothing when it exists. Reply: `Done`.
    Create {
        /// The stream's id, given by the metadata machine. Queues and streams share one range of ids.
        stream: QueueId,
        /// The stream's limits.
        retention: Retention,
        /// The offset of its first message. Zero before data format 6.
        first_offset: u64,
    },
    /// Replaces a stream's limits, also for the messages that it has. Reply: `Done`.
    Configure {
        /// The stream.
        stream: QueueId,
        /// The new limits.
        retention: Retention,
    },
    /// Appends the messages of a named publisher, except duplicates. Reply: `Done`, or a refusal `TooManyNames`,
    /// `Malformed`.
    Append(Append),
    /// Stores a consumer's offset, which may be lower than the stored one. Reply: `Done`, or a refusal `TooManyNames`.
    StoreOffset {
        /// The stream.
        stream: QueueId,
        /// The consumer's name.
        name: Name,
        /// Any number; the stream does not interpret it.
        offset: u64,
    },
    /// Deletes a stored offset or a publishing id. Reply: `Done`, or a refusal `NoSuchEntry`.
    DeleteEntry {
        /// The stream.
        stream: QueueId,
        /// The kind of the entry. It is ignored for a hash.
        kind: EntryKind,
        /// The entry.
        key: Key,
    },
    /// Adds a consumer; changes nothing when it is there. Reply: `Subscribed`, or a refusal `ExclusiveUse`.
    Subscribe {
        /// The stream.
        stream: QueueId,
        /// The consumer's number in the session; not zero.
        number: u32,
        /// The consumer demands to be the stream's only one.
        exclusive: bool,
        /// The group that the consumer joins, if any.
        group: Option<Membership>,
    },
    /// Reports that the active member of a group has stopped, so that the next one may start. Changes nothing unless
    /// the member holds this epoch, so it may be repeated. Reply: `Done`.
    Release {
        /// The stream.
        stream: QueueId,
        /// The consumer's number in the session.
        number: u32,
        /// The epoch of the member's [`Role`](crate::Role).
        epoch: u64,
    },
}

/// Messages of a named publisher. Those whose publishing id is not above the stored one are duplicates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Append {
    /// The stream.
    pub stream: QueueId,
    /// The publisher's name.
    pub publisher: Name,
    /// The messages.
    pub messages: Messages,
}

/// Messages with publishing ids, in consecutive slots of a chunk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Messages {
    /// The slot of the first message, in the chunk's blob.
    pub first_slot: u32,
    /// The size of each message's body. Unit: bytes.
    pub sizes: Vec<u32>,
    /// The publishing id of each message. Ids never descend; the messages of one sub-entry have the same.
    pub ids: Vec<u64>,
    /// The most messages in one batch of the stream; not zero.
    pub batch_max: u32,
}

/// Messages in consecutive slots of the entry that is being applied, which become one batch of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The slot of the first message, in the entry's blob.
    pub first_slot: u32,
    /// The number of messages; not zero.
    pub count: u32,
    /// The sum of the bodies. Unit: bytes.
    pub bytes: u64,
}

/// A consumer's request to join a group of which one member at a time is active.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The group's name.
    pub name: Name,
    /// The stream's position in its super stream, or zero. A group keeps the position that its first member gave.
    pub partition: u32,
}

/// The answer to a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The command was carried out.
    Done,
    /// The answer to `Subscribe`.
    Subscribed {
        /// The offset that the stream's next message gets.
        next_offset: u64,
    },
    /// The command was refused and changed nothing.
    Refused(Refusal),
}

/// The reason why a command was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The stream does not exist.
    NoSuchStream,
    /// The stream has an exclusive consumer, or an exclusive one was asked for while the stream has others.
    ExclusiveUse,
    /// The name is new, and the stream has [`ENTRIES_MAX`](crate::ENTRIES_MAX) entries.
    TooManyNames,
    /// The stream has no such entry.
    NoSuchEntry,
    /// The command contradicts itself or its chunk. Only a broken sender makes such a command.
    Malformed,
}

/// The host's counts of the messages that refer to each log entry.
pub trait References {
    /// Adds references to the entry that is being applied. Returns `false`, and adds none, if it cannot count so many.
    fn acquire(&mut self, count: u32) -> bool;

    /// Removes references to an entry.
    fn release(&mut self, index: u64, count: u32);

    /// Removes the references of runs that a stream has dropped. There may be millions, so the host may do that later.
    fn release_runs(&mut self, dropped: Index) {
        dropped.runs().for_each(|run| self.release(run.index, run.count));
    }
}

/// The entry and the chunk that a command is in.
pub struct Context<'a> {
    /// The host's time, which never goes back.
    pub now: Timestamp,
    /// The time that new messages get. It is later than `now` while the host's clocks disagree.
    pub latest: Timestamp,
    /// The index of the log entry.
    pub index: u64,
    /// The session on whose behalf the chunk is.
    pub session: SessionId,
    /// The number of slots in the entry's blob that belong to earlier chunks.
    pub slots_before: u64,
    /// The number of slots that belong to this chunk.
    pub slots: u32,
    /// The host's reference counts.
    pub references: &'a mut dyn References,
}

impl Command {
    /// Returns the stream that the command is for.
    pub fn stream(&self) -> QueueId {
        match self {
            Command::Create { stream, .. }
            | Command::Configure { stream, .. }
            | Command::Append(Append { stream, .. })
            | Command::StoreOffset { stream, .. }
            | Command::DeleteEntry { stream, .. }
            | Command::Subscribe { stream, .. }
            | Command::Release { stream, .. } => *stream,
        }
    }
}

impl Context<'_> {
    pub(crate) fn consumer(&self, number: u32) -> ConsumerKey {
        ConsumerKey { session: self.session, number }
    }

    /// Returns the slot of the first message in the entry's blob; `None` when the messages are malformed.
    pub(crate) fn first_slot_of(&self, messages: &Messages) -> Option<u32> {
        let end = messages.first_slot.checked_add(u32::try_from(messages.ids.len()).ok()?)?;
        let is_sound = messages.sizes.len() == messages.ids.len() && messages.ids.is_sorted() && messages.batch_max > 0;
        let fits = end <= self.slots && u32::try_from(self.slots_before + u64::from(end)).is_ok();
        u32::try_from(self.slots_before + u64::from(messages.first_slot)).ok().filter(|_| is_sound && fits)
    }
}

impl std::fmt::Debug for Context<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Context").field("index", &self.index).field("session", &self.session).finish_non_exhaustive()
    }
}
