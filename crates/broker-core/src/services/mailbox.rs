//! What replication has for one connection, gathered until the connection's task takes it.
//!
//! Threads of replication push; the connection's task swaps the whole vector out, so a burst costs one wake-up. There
//! is no bound in the mailbox itself, because the protocol bounds what can be in it: an answer for each chunk in flight
//! (the connection's bytes in flight are limited), and for each consumer as many messages as its prefetch or credit
//! allows.

use std::{
    any::Any,
    sync::{Arc, OnceLock},
};

use metadata::Reply;
use parking_lot::Mutex;
use queue::CancelReason;
use replication::{ChunkReplies, MetadataUnavailable, SessionDelivery, StreamPage};
use tokio::sync::Notify;
use types::{GroupId, SessionId};

use super::{external::News, logins::Verdict};

/// How a proposed change of metadata ended.
pub(crate) type Completion = Result<Reply, MetadataUnavailable>;

/// Where mail goes within a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    /// The channel.
    pub(crate) channel: u16,
    /// Its session: another may have taken the channel's number.
    pub(crate) session: SessionId,
}

/// The sessions that a mail to all connections is for.
#[derive(Clone, Debug)]
pub(crate) enum Affected {
    All,
    /// Sorted.
    Only(Arc<[SessionId]>),
}

impl Affected {
    pub(crate) fn includes(&self, session: SessionId) -> bool {
        match self {
            Affected::All => true,
            Affected::Only(sessions) => sessions.binary_search(&session).is_ok(),
        }
    }
}

/// One thing that came in for a connection.
#[derive(Debug)]
pub(crate) enum Mail {
    /// The answers to a chunk.
    Replied {
        /// The channel.
        to: Address,
        /// Which chunk.
        token: u64,
        /// The answers.
        replies: ChunkReplies,
    },
    /// Messages for a consumer.
    Delivery {
        /// The channel.
        to: Address,
        /// The messages.
        delivery: SessionDelivery,
    },
    /// Messages for a consumer of a stream.
    Page {
        /// The channel.
        to: Address,
        /// The consumer's number.
        number: u32,
        /// The messages.
        page: StreamPage,
    },
    /// A consumer is over without its session's asking.
    Cancelled {
        /// The channel.
        to: Address,
        /// The consumer's number.
        number: u32,
        /// Why.
        reason: CancelReason,
    },
    /// The group has ended this node's sessions.
    SessionsLost(GroupId, Affected),
    /// A change of metadata that a channel waits for is done.
    Completed {
        /// The channel.
        to: Address,
        /// The channel's operation.
        operation: u64,
        /// How it ended.
        completion: Completion,
        /// Whether the other nodes have applied it too. If not, [`Mail::AppliedEverywhere`] follows.
        is_applied_everywhere: bool,
    },
    /// The other nodes have applied a change of metadata, too.
    AppliedEverywhere {
        /// The channel.
        to: Address,
        /// The channel's operation.
        operation: u64,
    },
    /// The pause is over after which an operation asks again for a message that was being repaired.
    AskAgain {
        /// The channel.
        to: Address,
        /// The channel's operation.
        operation: u64,
    },
    /// Other tasks have run: the sessions that have used up a time slice continue.
    NextSlice,
    /// A login back end has answered: the channel goes on with what has waited.
    Resume {
        /// The channel.
        to: Address,
    },
    /// The channel settles what it has sent to consumers that need not do so.
    SettleSent {
        /// The channel.
        to: Address,
    },
    /// The channel checks whether a consumer still needs its reserve.
    CheckReserve {
        /// The channel.
        to: Address,
        /// The consumer.
        number: u32,
    },
    /// The connection has work that is kept elsewhere, such as the results of stream operations.
    Wake,
    /// The permissions of the client's user have changed.
    RightsChanged,
    /// A queue that the connection consumes from has new bindings.
    Bound {
        /// The queue.
        queue: types::QueueId,
        /// The bindings.
        bindings: Arc<super::watchers::NewBindings>,
    },
    /// The client's password was checked.
    LoginChecked(Verdict),
    /// A login back end has answered.
    Backend(Box<News>),
    /// The node's alarm was raised or cleared.
    AlarmChanged,
    /// Requests that a quota holds back may be tried again.
    Admit,
    /// What was exclusive to the connection is gone.
    Released,
    /// An operator ends this connection.
    ForceClose(String),
}

impl From<News> for Mail {
    fn from(news: News) -> Self {
        Mail::Backend(Box::new(news))
    }
}

/// The mailbox of one connection.
#[derive(Debug, Default)]
pub struct Mailbox {
    mails: Mutex<Vec<Mail>>,
    wake: Notify,
    sender: OnceLock<Arc<dyn Any + Send + Sync>>,
}

impl Mailbox {
    /// Keeps whoever sends the mail alive, as long as the mailbox is. A second call changes nothing.
    pub(crate) fn keep_alive(&self, sender: Arc<dyn Any + Send + Sync>) {
        self.sender.set(sender).ok();
    }

    /// Adds a mail; wakes the task when the box was empty.
    pub(crate) fn push(&self, mail: Mail) {
        let was_empty = {
            let mut mails = self.mails.lock();
            mails.push(mail);
            mails.len() == 1
        };
        if was_empty {
            self.wake.notify_one();
        }
    }

    /// Wakes the connection's task as if mail had come.
    pub fn wake(&self) {
        self.push(Mail::Wake);
    }

    /// Takes everything. `into` must be empty; its memory is used for what comes next.
    pub(crate) fn take(&self, into: &mut Vec<Mail>) {
        debug_assert!(into.is_empty(), "mail that was not read would be lost");
        std::mem::swap(&mut *self.mails.lock(), into);
    }

    /// Waits until there may be mail. May return without mail.
    ///
    /// Cancel safety: may be dropped and called again; no wake-up is lost.
    pub async fn arrived(&self) {
        if self.mails.lock().is_empty() {
            self.wake.notified().await;
        }
    }
}
