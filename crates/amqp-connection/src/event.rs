//! The events with which a connection tells the broker what its client does.

use std::fmt;

use amqp_codec::methods::Method;
use bytes::Bytes;
use types::{FieldTable, QueueId, SeqRange, ShortStr};

use crate::{Body, Origin};

/// A request of the client, or the end of a channel or of the connection.
///
/// Names and texts are slices of the receive buffer: what outlives the handling of the event should be
/// [compacted](ShortStr::compact).
#[derive(Clone, PartialEq)]
pub enum Event {
    /// The client wants to log in. The broker answers with `login_ok`, `challenge` or `login_refused`. No input is read
    /// until then.
    Login {
        /// The SASL mechanism, one of those that were offered.
        mechanism: ShortStr,
        /// The mechanism's initial response.
        response: Bytes,
        /// What the client says of itself (`product`, `version`, `connection_name`, ...).
        client_properties: FieldTable,
    },
    /// The client answers a challenge of the SASL mechanism. The broker answers as it does to [`Event::Login`].
    LoginResponse {
        /// The mechanism's next response.
        response: Bytes,
    },
    /// The client opens a virtual host. The broker answers with `open_ok` or `hard_error`. No input is read until then.
    Open {
        /// The name of the virtual host.
        vhost: ShortStr,
    },
    /// The client's credentials have changed (an OAuth token, as a rule). The broker answers with `update_secret_ok` or
    /// `update_secret_refused`. No input is read until then.
    UpdateSecret {
        /// The new secret, which takes the place of the password.
        new_secret: Bytes,
        /// Why the client changes it, for the log.
        reason: ShortStr,
    },
    /// The client has opened a channel, and its session begins. The connection has answered the client.
    ChannelOpened {
        /// The channel's number.
        channel: u16,
    },
    /// A channel is closed, for whatever reason, and its session is over. Comes exactly once for each
    /// [`Event::ChannelOpened`]. No more events come from the session, and nothing that is sent to it reaches the
    /// client.
    ChannelClosed {
        /// The channel's number, which another session may have from now on.
        channel: u16,
    },
    /// The client sends a method that the broker carries out: `exchange.*`, `queue.*`, `basic.qos`, `basic.consume`,
    /// `basic.cancel`, `basic.get`, `tx.commit` or `tx.rollback`. The broker answers with `send`, `get_ok`,
    /// `soft_error` or `hard_error`, unless the method says no-wait. After
    /// [`Connection::drain_before_closing`](crate::Connection::drain_before_closing) it also gets `channel.close`.
    ///
    /// `tx.select` is answered by the connection. From then on publishes and settlements say that they are
    /// transactional. The broker gathers them, carries them out at `tx.commit` (until then the client still holds the
    /// messages that it has settled, and they count as such) and drops them at `tx.rollback`, after which the client
    /// may settle the same deliveries again. Until the broker has sent `tx.commit-ok`, or failed the channel, the
    /// client may send nothing else on it.
    Method {
        /// The channel.
        channel: u16,
        /// The method with its arguments.
        method: Method,
    },
    /// The client publishes a message, which the broker routes.
    Publish {
        /// The channel.
        channel: u16,
        /// The message.
        publish: Publish,
    },
    /// The client settles deliveries: it acks, nacks or rejects them. Consecutive settlements of a channel with the
    /// same verb may come as one event.
    Settle {
        /// The channel.
        channel: u16,
        /// What becomes of the messages.
        verb: Verb,
        /// The deliveries that the client settles.
        deliveries: SettledList,
        /// Whether the settlement takes effect only when the channel's transaction is committed.
        transactional: bool,
    },
    /// The client sends `basic.recover`: all deliveries that it holds on the channel go back to their queues, and it
    /// does not hold them any more.
    Recover {
        /// The channel.
        channel: u16,
        /// The deliveries that the client held.
        deliveries: SettledList,
        /// Whether the client waits for `basic.recover-ok`, which the broker sends.
        has_reply: bool,
    },
    /// The connection is over. This is the last event; before it comes an [`Event::ChannelClosed`] for each session.
    /// The broker calls [`Connection::release`](crate::Connection::release) when what belonged to the connection
    /// (exclusive queues) is gone.
    Closed,
}

/// A published message, checked for size and for the layout of its properties.
#[derive(Clone, PartialEq)]
pub struct Publish {
    /// Name of the exchange; empty for the default exchange.
    pub exchange: ShortStr,
    /// The routing key.
    pub routing_key: ShortStr,
    /// Whether the client wants the message back when no queue takes it.
    pub mandatory: bool,
    /// The content header's property flags and property list, as received.
    pub properties: Bytes,
    /// The message's body.
    pub body: Body,
    /// In confirm mode, the number of the publish (from 1, without gap), by which
    /// [`Connection::confirm`](crate::Connection::confirm) answers it.
    pub confirm_seq: Option<u64>,
    /// Whether the message is routed only when the channel's transaction is committed. If it is returned, that happens
    /// then too.
    pub transactional: bool,
}

/// What becomes of messages that a client settles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Verb {
    /// The client has dealt with the messages (`basic.ack`).
    Ack,
    /// The client refuses the messages for good (`basic.reject`, `basic.nack` with requeue=false).
    Discard,
    /// The messages go back to their queue (`basic.reject`, `basic.nack` with requeue=true).
    Requeue {
        /// Whether the delivery counts as failed: yes for `basic.reject`, no for `basic.nack`.
        failed: bool,
    },
}

/// A range of settled deliveries of one consumer from one queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Settled {
    /// The consumer's number within the session; zero for `basic.get`.
    pub consumer: u32,
    /// The queue that the deliveries came from.
    pub queue: QueueId,
    /// The delivery numbers of the deliveries.
    pub range: SeqRange,
}

/// Settled deliveries as a list of ranges, in the order of their first delivery tags. Neighbouring deliveries of one
/// consumer and queue share a range. The usual list of one range needs no memory of its own.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettledList {
    list: List,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum List {
    #[default]
    Empty,
    One(Settled),
    Many(Vec<Settled>),
}

/// How many of the last entries are tried before a delivery starts an entry of its own: enough for the deliveries of a
/// few consumers in turn, without making a long list quadratic.
const MERGE_WINDOW: usize = 8;

impl SettledList {
    /// The ranges of the list. Those of one consumer and queue need not be adjacent.
    pub fn as_slice(&self) -> &[Settled] {
        match &self.list {
            List::Empty => &[],
            List::One(one) => std::slice::from_ref(one),
            List::Many(many) => many,
        }
    }

    /// Iterates over the ranges of the list.
    pub fn iter(&self) -> std::slice::Iter<'_, Settled> {
        self.as_slice().iter()
    }

    /// Whether the list has no deliveries.
    pub fn is_empty(&self) -> bool {
        self.as_slice().is_empty()
    }

    /// How many deliveries all ranges have together.
    pub fn delivery_count(&self) -> u64 {
        self.iter().map(|settled| settled.range.count()).sum()
    }

    /// Adds one delivery.
    pub(crate) fn push(&mut self, origin: Origin) {
        self.push_range(Settled { consumer: origin.consumer, queue: origin.queue, range: SeqRange::one(origin.seq) });
    }

    /// Adds all deliveries of another list.
    pub(crate) fn append(&mut self, other: &SettledList) {
        for settled in other {
            self.push_range(*settled);
        }
    }

    fn push_range(&mut self, new: Settled) {
        let entries: &mut [Settled] = match &mut self.list {
            List::Empty => &mut [],
            List::One(one) => std::slice::from_mut(one),
            List::Many(many) => many,
        };
        let same = |entry: &&mut Settled| entry.consumer == new.consumer && entry.queue == new.queue;
        if let Some(entry) = entries.iter_mut().rev().take(MERGE_WINDOW).find(same)
            && entry.range.last.checked_add(1) == Some(new.range.first)
        {
            entry.range.last = new.range.last;
            return;
        }
        match &mut self.list {
            List::Empty => self.list = List::One(new),
            List::One(one) => self.list = List::Many(vec![*one, new]),
            List::Many(many) => many.push(new),
        }
    }
}

impl fmt::Debug for Event {
    /// Leaves out the secrets with which a client logs in.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Login { mechanism, client_properties, .. } => f
                .debug_struct("Login")
                .field("mechanism", mechanism)
                .field("client_properties", client_properties)
                .finish_non_exhaustive(),
            Event::LoginResponse { .. } => f.debug_struct("LoginResponse").finish_non_exhaustive(),
            Event::Open { vhost } => f.debug_tuple("Open").field(vhost).finish(),
            Event::UpdateSecret { reason, .. } => {
                f.debug_struct("UpdateSecret").field("reason", reason).finish_non_exhaustive()
            }
            Event::ChannelOpened { channel } => f.debug_tuple("ChannelOpened").field(channel).finish(),
            Event::ChannelClosed { channel } => f.debug_tuple("ChannelClosed").field(channel).finish(),
            Event::Method { channel, method } => f.debug_tuple("Method").field(channel).field(method).finish(),
            Event::Publish { channel, publish } => f.debug_tuple("Publish").field(channel).field(publish).finish(),
            Event::Settle { channel, verb, deliveries, transactional } => {
                let deliveries = deliveries.as_slice();
                f.debug_tuple("Settle").field(channel).field(verb).field(&deliveries).field(transactional).finish()
            }
            Event::Recover { channel, deliveries, has_reply } => {
                f.debug_tuple("Recover").field(channel).field(&deliveries.as_slice()).field(has_reply).finish()
            }
            Event::Closed => f.write_str("Closed"),
        }
    }
}

impl fmt::Debug for Publish {
    /// Shows only the sizes of properties and body.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Publish")
            .field("exchange", &self.exchange)
            .field("routing_key", &self.routing_key)
            .field("mandatory", &self.mandatory)
            .field("properties_bytes", &self.properties.len())
            .field("body_bytes", &self.body.len())
            .field("confirm_seq", &self.confirm_seq)
            .field("transactional", &self.transactional)
            .finish()
    }
}

impl<'a> IntoIterator for &'a SettledList {
    type Item = &'a Settled;
    type IntoIter = std::slice::Iter<'a, Settled>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}
