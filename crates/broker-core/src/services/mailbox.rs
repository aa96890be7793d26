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
use tokio::{sync::Notify, time::Instant};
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
        /// When they came.
        at: Instant,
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
    /// Memory is short: the sessions drop the messages that their queues can send again.
    DropReadAhead,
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
    state: Mutex<State>,
    wake: Notify,
    sender: OnceLock<Arc<dyn Any + Send + Sync>>,
}

#[derive(Debug, Default)]
struct State {
    mails: Vec<Mail>,
    /// Set if the task was woken for these mails.
    is_announced: bool,
    /// The session and the token of the last chunk, if nobody waits for its success.
    unawaited: Option<(SessionId, u64)>,
    /// Set while the task has a timer at which it takes its mail.
    has_timer: bool,
}

impl State {
    fn may_wait(&self, mail: &Mail) -> bool {
        let Mail::Replied { to, token, replies: ChunkReplies::Applied(_), .. } = mail else { return false };
        self.has_timer && self.unawaited == Some((to.session, *token))
    }
}

impl Mailbox {
    /// Keeps whoever sends the mail alive, as long as the mailbox is. A second call changes nothing.
    pub(crate) fn keep_alive(&self, sender: Arc<dyn Any + Send + Sync>) {
        self.sender.set(sender).ok();
    }

    /// Adds a mail, and wakes the task unless it is woken already or the mail can wait.
    pub(crate) fn push(&self, mail: Mail) {
        let mut state = self.state.lock();
        let wakes = !state.is_announced && !state.may_wait(&mail);
        state.is_announced |= wakes;
        state.mails.push(mail);
        drop(state);
        if wakes {
            self.wake.notify_one();
        }
    }

    /// Notes the chunk that is about to be submitted, if nobody waits for its success; otherwise `None`.
    pub(crate) fn set_unawaited(&self, chunk: Option<(SessionId, u64)>) {
        self.state.lock().unawaited = chunk;
    }

    /// Returns whether there is mail for which the task was not woken.
    pub fn has_quiet_mail(&self) -> bool {
        let state = self.state.lock();
        !state.is_announced && !state.mails.is_empty()
    }

    /// Wakes the connection's task as if mail had come.
    pub fn wake(&self) {
        self.push(Mail::Wake);
    }

    /// Takes everything. `into` must be empty; its memory is used for what comes next.
    pub(crate) fn take(&self, into: &mut Vec<Mail>) {
        debug_assert!(into.is_empty(), "mail that was not read would be lost");
        let mut state = self.state.lock();
        state.is_announced = false;
        std::mem::swap(&mut state.mails, into);
    }

    /// Waits until there may be mail. May return without mail.
    ///
    /// Cancel safety: may be dropped and called again; no wake-up is lost.
    pub async fn arrived(&self) {
        self.arrived_with_timer(false).await;
    }

    /// Does as [`Mailbox::arrived`]. With `has_timer`, the caller will soon take its mail anyway, and is not woken for the
    /// success of acks that nobody waits for.
    pub async fn arrived_with_timer(&self, has_timer: bool) {
        let is_empty = {
            let mut state = self.state.lock();
            state.has_timer = has_timer;
            state.mails.is_empty()
        };
        if is_empty {
            self.wake.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        pin::pin,
        task::{Context, Waker},
    };

    use types::NodeId;

    use super::*;

    const SESSION: SessionId = SessionId { node: NodeId(1), serial: 1 };

    fn replied(token: u64, replies: ChunkReplies) -> Mail {
        Mail::Replied { to: Address { channel: 1, session: SESSION }, token, replies, at: Instant::now() }
    }

    fn success(token: u64) -> Mail {
        replied(token, ChunkReplies::Applied(Vec::new()))
    }

    /// Returns whether these mails wake a task whose chunk 7 is unawaited.
    fn wakes<const N: usize>(has_timer: bool, mails: [Mail; N]) -> bool {
        let mailbox = Mailbox::default();
        mailbox.set_unawaited(Some((SESSION, 7)));
        let mut cx = Context::from_waker(Waker::noop());
        let mut arrived = pin!(mailbox.arrived_with_timer(has_timer));
        assert!(arrived.as_mut().poll(&mut cx).is_pending());
        for mail in mails {
            mailbox.push(mail);
        }
        let is_woken = arrived.poll(&mut cx).is_ready();
        assert!(pin!(mailbox.arrived_with_timer(true)).poll(&mut cx).is_ready(), "the next wait finds the mail");
        is_woken
    }

    #[test]
    fn only_the_success_of_unawaited_acks_waits_for_the_timer() {
        assert!(!wakes(true, [success(7)]));
        assert!(wakes(false, [success(7)]));
        assert!(wakes(true, [success(6)]));
        assert!(wakes(true, [replied(7, ChunkReplies::Unavailable)]));
        assert!(wakes(true, [success(7), Mail::Wake]));
    }
}
