//! The commands for keyed state.

use bytes::Bytes;
use types::{NodeId, ShortStr};

/// The request of a [`Command::Keyed`](crate::Command::Keyed). Each may be repeated. `Release`, `Update` and `Scan` are refused
/// with `NoSuchConsumer` unless the consumer owns a client id. Those after them need data format 4, and no consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyedCommand {
    /// Makes the consumer the owner of a client id, and cancels the last one. Reply: `Claimed`, or a refusal `TooManyNames`.
    Claim(Claim),
    /// Changes what happens when the consumer ends. Reply: `Done`.
    Release {
        /// Replaces [`Claim::expiry_ms`].
        expiry_ms: u64,
        /// Set if the will is still to be published.
        keeps_will: bool,
    },
    /// Changes the client's notes and retained messages. Reply: `Done`, `NotTaken` for messages beyond the quota, or a refusal
    /// `TooManyNames` if there is no room for the notes.
    Update {
        /// Names and values. An empty value removes the note.
        notes: Vec<(ShortStr, Bytes)>,
        /// By ascending slots.
        retained: Vec<NewRetained>,
    },
    /// Finds retained messages in the order of their keys, with bounded work. Reply: `Peeked`, perhaps without messages.
    Scan {
        /// The binding key of a topic exchange, with `#` only as its last word.
        pattern: ShortStr,
        /// The lowest key to look at.
        from: ShortStr,
    },
    /// Does as `Scan` for one pattern after the other, until the page is full. Reply: `Peeked`, with `counts`.
    ScanMany {
        /// The patterns.
        patterns: Vec<ShortStr>,
        /// The lowest key to look at for the first of them.
        from: ShortStr,
    },
    /// Deletes a page of retained messages. Reply: `Peeked` without messages, and with their number in `counts`.
    DeleteRetained {
        /// As for `Scan`.
        pattern: ShortStr,
        /// The lowest key to look at.
        from: ShortStr,
    },
    /// Describes sessions in the order of their client ids, with bounded work. Reply: `Clients`.
    List {
        /// The lowest id to look at.
        from: ShortStr,
        /// A text that the ids must contain.
        part: ShortStr,
        /// The most sessions.
        limit: u32,
    },
    /// Cancels the owner of a client id. Reply: `Done`.
    Disconnect {
        /// The client id.
        id: ShortStr,
        /// Set to end its session too.
        discards: bool,
    },
    /// Lets the session of a client id last for ever, if it has no connection and has not expired. From data format 6 on.
    /// Reply: `Done`.
    Keep {
        /// The client id.
        id: ShortStr,
    },
}

/// See [`KeyedCommand::Claim`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claim {
    /// The client id.
    pub id: ShortStr,
    /// Set to end the session that the id has.
    pub is_clean: bool,
    /// The time for which the session outlives the consumer. Unit: milliseconds.
    pub expiry_ms: u64,
    /// The message that becomes a dead letter after the consumer has ended.
    pub will: Option<NewWill>,
    /// Replaces the queue's limits.
    pub quota: Quota,
    /// The user that the session belongs to from now on. Ignored before data format 4.
    pub user: Option<SessionUser>,
    /// Applies if the session belongs to another user.
    pub handover: Handover,
    /// The nodes whose owners are asked to leave instead of being cancelled. If there are any, the claim is refused with `InUse`
    /// until the last owner has left and its will is routed. Ignored before data format 4.
    pub awaited_nodes: Vec<NodeId>,
    /// How long such an owner may stay after the first claim has asked it to leave. Unit: milliseconds.
    pub wait_ms: u64,
    /// Set if it was refused with `InUse` before. It is then refused with `Superseded` if another claim has come since.
    pub has_waited: bool,
}

/// The name of the note that a session gets when it passes to another user. Its value is 1.
pub const INHERITED_NOTE: ShortStr = ShortStr::from_static("u");

/// The name of the note that a client id has from the moment that another user discards its session, until a connection has
/// deleted that session's queues and removes the note. Its value is that session's expiry in milliseconds, in 8 bytes.
pub const DISCARDED_NOTE: ShortStr = ShortStr::from_static("d");

/// The user that a session belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SessionUser {
    /// Its name.
    pub name: ShortStr,
    /// The routing key of its will, or empty. Another user can cancel that will only by setting one with the same key.
    pub will_key: ShortStr,
}

/// The result of an attempt to resume another user's session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Handover {
    /// The session is resumed.
    #[default]
    Resume,
    /// It ends, as at a clean start.
    Discard,
    /// It is left alone. Reply: a refusal `ExclusiveUse`.
    Refuse,
}

/// The session that a claim has found under its client id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Earlier {
    /// There was none, or it has ended long ago.
    Unknown,
    /// It has just ended, so its queues may still exist.
    Ended,
    /// It goes on.
    Resumed,
}

impl Earlier {
    /// Returns the one with that number.
    pub fn from_number(number: u32) -> Option<Self> {
        [Self::Unknown, Self::Ended, Self::Resumed].into_iter().find(|one| one.number() == number)
    }

    /// Returns its number in snapshots and between nodes.
    pub fn number(self) -> u32 {
        match self {
            Self::Unknown => 0,
            Self::Ended => 1,
            Self::Resumed => 2,
        }
    }
}

/// The limits of a queue's retained messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quota {
    /// Their number.
    pub messages: u64,
    /// The sum of their sizes.
    pub bytes: u64,
}

/// A will in a chunk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewWill {
    /// Its slot in the chunk's blob.
    pub slot: u32,
    /// Unit: bytes.
    pub size: u32,
    /// The time for which it waits for its client to resume the session. Unit: milliseconds.
    pub delay_ms: u64,
    /// Its copy in another slot, if it is retained too.
    pub retained: Option<NewRetained>,
}

/// A message in a chunk that replaces the retained one of its key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewRetained {
    /// Its routing key.
    pub key: ShortStr,
    /// Its slot in the chunk's blob; `None` to only remove the last one.
    pub slot: Option<u32>,
    /// Unit: bytes.
    pub size: u32,
    /// The time for which it is retained. Unit: milliseconds.
    pub ttl_ms: Option<u64>,
}
