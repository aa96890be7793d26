//! The requests of a client whose session outlives its connection under a client id (ADR 0062).

use bytes::Bytes;
pub use queue::{DISCARDED_NOTE, Earlier, INHERITED_NOTE, Quota};
use types::{FieldTable, MessageRecord, ShortStr};

use super::{Binding, Publish};
use crate::failure::Failure;

/// The most retained messages in one [`StateCall::Update`]. A login back end may be asked about each.
pub const RETAINED_PER_UPDATE_MAX: usize = 60;

/// A call that concerns a client id or retained messages. All others follow a `Claim`. Each has one
/// [`StateResponse`], which is `Done` unless said otherwise.
#[derive(Clone, Debug)]
pub enum StateCall {
    /// Makes the session the only owner of a client id in its virtual host. Response: `Claimed`.
    Claim(Claim),
    /// Changes what happens when the session ends.
    Release {
        /// Replaces [`Claim::expiry_ms`].
        expiry_ms: u64,
        /// Set if the will is still to be published.
        keeps_will: bool,
    },
    /// Stores notes and retained messages. Response: `Updated`.
    Update {
        /// Names and values that the next owner of the client id gets. An empty value removes the note.
        notes: Vec<(ShortStr, Bytes)>,
        /// Each replaces the last one of its routing key, or removes that if its body is empty. They are not routed.
        retained: Vec<Publish>,
        /// The positions of the notes that belong to a message, ascending. They are stored only if the client may publish it.
        conditions: Vec<(usize, Publish)>,
    },
    /// Has the login back end asked about the right to subscribe to an exchange with a key. Fails without that right.
    Authorize {
        /// The exchange.
        exchange: ShortStr,
        /// The key.
        key: ShortStr,
    },
    /// Reads a page of retained messages. Response: `Retained`.
    Scan(Scan),
    /// Looks for queues in the newest metadata, whoever owns them. Response: `Surveyed`.
    Survey {
        /// Their names.
        queues: Vec<ShortStr>,
        /// The exchange whose bindings are wanted.
        exchange: ShortStr,
    },
    /// Deletes a queue, even if it is exclusive to another connection whose node does not answer.
    DropQueue(ShortStr),
    /// Replaces the [`Lease`] of a consumer.
    Lease {
        /// The consumer's name.
        consumer_tag: ShortStr,
        /// Unit: milliseconds.
        ms: u64,
    },
    /// Ends the lease that the client id has left in a queue.
    RevokeLease {
        /// The queue's name.
        queue: ShortStr,
        /// See [`Lease::holder`].
        holder: u64,
    },
    /// Replaces the arguments of one of the client id's own queues.
    SetArguments(types::QueueId, FieldTable),
    /// Changes many bindings in one commit. Response: `Rebound`. If it fails, some may have been changed.
    Rebind(Vec<Rebinding>),
}

/// A binding that is added, removed or replaced.
#[derive(Clone, Debug, Default)]
pub struct Rebinding {
    /// Added first, so that no message is missed.
    pub new: Option<Binding>,
    /// Removed then.
    pub old: Option<Binding>,
}

/// See [`StateCall::Claim`].
#[derive(Clone, Debug)]
pub struct Claim {
    /// The client id.
    pub id: ShortStr,
    /// Set to discard the state that the id has.
    pub is_clean: bool,
    /// The queues that the id may have. For those that exist, a clean start needs the right to configure, and any other to read.
    pub queues: Vec<ShortStr>,
    /// The exchange of its subscriptions. Another user resumes the session only with the rights to all of them.
    pub exchange: ShortStr,
    /// The time for which that state outlives the session. Unit: milliseconds.
    pub expiry_ms: u64,
    /// The message that the cluster publishes when the session has ended.
    pub will: Option<Will>,
    /// The limits of the virtual host's retained messages.
    pub quota: Quota,
}

/// See [`Claim::will`].
#[derive(Clone, Debug)]
pub struct Will {
    /// The message.
    pub publish: Publish,
    /// The time in which the next owner can cancel it. Unit: milliseconds.
    pub delay_ms: u64,
    /// Set if it is retained too.
    pub is_retained: bool,
}

/// See [`StateCall::Scan`].
#[derive(Clone, Debug)]
pub struct Scan {
    /// The exchange, for which the client needs the same rights as for a binding.
    pub exchange: ShortStr,
    /// The binding key, with `#` only as its last word.
    pub pattern: ShortStr,
    /// The queue whose policies about senders apply.
    pub queue: ShortStr,
    /// The key that the last page has named; empty for the first page.
    pub from: ShortStr,
    /// Further binding keys, which are read as far as the page has room.
    pub more: Vec<ShortStr>,
}

/// Has a queue deleted when it has no consumer, and the leases of those that have ended are over.
#[derive(Clone, Copy, Debug)]
pub struct Lease {
    /// Counts from the consumer's end. Unit: milliseconds.
    pub ms: u64,
    /// Set to end the consumers of all other sessions, and to take back their messages.
    pub evicts: bool,
    /// Lets a later connection replace or revoke it; see [`hash_client_id`](crate::hash_client_id).
    pub holder: Option<u64>,
}

/// The response to a [`StateCall`].
#[derive(Clone, Debug, PartialEq)]
pub enum StateResponse {
    /// The call has no result.
    Done,
    /// The session owns the client id.
    Claimed {
        /// The state that the id had.
        earlier: Earlier,
        /// Its notes.
        notes: Vec<(ShortStr, Bytes)>,
    },
    /// All is stored but the retained messages with these indexes.
    Updated(Vec<(usize, Failure)>),
    /// A page of retained messages, which may be empty.
    Retained {
        /// The last pages of the first binding keys, if the scan has gone on to those in [`Scan::more`]. The other fields are then for
        /// the key after them.
        finished: Vec<Vec<MessageRecord>>,
        /// In the format of the protocol.
        messages: Vec<MessageRecord>,
        /// The start of the next page, if there is one.
        next: Option<ShortStr>,
    },
    /// A retained message of the page is being repaired. The session takes other requests meanwhile.
    Repairing {
        /// The pause after which to repeat the scan.
        retry_after: std::time::Duration,
    },
    /// The queues that exist.
    Surveyed(Vec<SurveyedQueue>),
    /// For each change, whether it was made. The others need calls of their own, which have the reason.
    Rebound(Vec<bool>),
}

/// A queue that a survey has found.
#[derive(Clone, Debug, PartialEq)]
pub struct SurveyedQueue {
    /// Its id, which an earlier queue of its name did not have.
    pub id: types::QueueId,
    /// Its name.
    pub name: ShortStr,
    /// Set if it outlives connections and restarts.
    pub is_durable: bool,
    /// The keys and arguments of its bindings.
    pub bindings: Vec<(ShortStr, FieldTable)>,
    /// Its own arguments.
    pub arguments: FieldTable,
}
