//! The events for the broker, and the types of its answers.

use amqp10_codec::{Attach, DeliveryTag, Error, Map, Open, Outcome, Source, Symbol, TargetKind};
use bytes::Bytes;
use types::SeqRange;

/// A link of one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkId {
    pub(crate) session: u64,
    pub(crate) serial: u64,
}

/// Something that the broker has to act on.
#[derive(Clone, PartialEq, Eq)]
pub enum Event {
    /// The client wants to log in. The answer is [`challenge`](crate::Connection::challenge),
    /// [`accept_login`](crate::Connection::accept_login) or [`refuse_login`](crate::Connection::refuse_login).
    Login {
        /// One of the mechanisms that were offered.
        mechanism: Symbol,
        /// Its first message.
        response: Bytes,
    },
    /// The client has responded to a challenge. The answers are those of [`Event::Login`].
    LoginResponse(Bytes),
    /// The client opens the connection. The answer is [`accept_open`](crate::Connection::accept_open) or
    /// [`close`](crate::Connection::close).
    Open(Box<Open>),
    /// The client attaches a link. The answer is [`accept_link`](crate::Connection::accept_link) or
    /// [`detach`](crate::Connection::detach). Exactly one [`Event::Detached`] follows for this link.
    Attach(LinkId, Box<Attach>),
    /// The client has sent a message.
    Message(Message),
    /// The client has set the credit of a link on which it receives; see [`sendable`](crate::Connection::sendable).
    Credit {
        /// The link.
        link: LinkId,
        /// The number of messages that it accepts, which may be lower than before.
        credit: u32,
        /// Set if it wants only the messages that are there. The answer is [`drained`](crate::Connection::drained),
        /// unless they use up the credit.
        drain: bool,
        /// Set if it asks for the link's state. The answer is [`report_flow`](crate::Connection::report_flow).
        echo: bool,
    },
    /// A session whose window has held deliveries back takes more.
    WindowOpened,
    /// The client has given deliveries an outcome.
    Settled(Settlement),
    /// A message or an outcome of the transaction with this id was dropped with its link.
    TransactionBroken(Bytes),
    /// A link has ended. The answer is [`release_link`](crate::Connection::release_link).
    Detached(Detached),
    /// The connection ends, after all its links. This is the last event, and comes even if the client never logged in.
    /// The answer is [`release`](crate::Connection::release).
    Closed,
}

/// A whole message from the client.
#[derive(Clone, PartialEq, Eq)]
pub struct Message {
    /// The link on which it came.
    pub link: LinkId,
    /// The number under which the client waits for [an outcome](crate::Connection::confirm); `None` if it was sent
    /// settled. The numbers of a link count from 1.
    pub seq: Option<u64>,
    /// The client's name for the delivery.
    pub tag: DeliveryTag,
    /// The transaction in which it was sent.
    pub txn_id: Option<Bytes>,
    /// Its sections, not checked. They may be a slice of the receive buffer.
    pub payload: Bytes,
}

/// The outcome of consecutive deliveries of one link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settlement {
    /// The link.
    pub link: LinkId,
    /// The numbers with which they were [delivered](crate::Connection::deliver).
    pub seqs: SeqRange,
    /// Their outcome.
    pub outcome: Outcome,
    /// The transaction with whose commit the outcome takes effect.
    pub txn_id: Option<Bytes>,
    /// Set if the client waits until the outcome has taken effect: in the receiver mode `second`, or in a transaction
    /// without settling. It goes to [`settle`](crate::Connection::settle) or [`reopen`](crate::Connection::reopen).
    pub receipt: Option<Receipt>,
}

/// Deliveries that have an outcome, and that the server has yet to settle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    pub(crate) link: LinkId,
    pub(crate) seqs: SeqRange,
    /// The number of the first in its session.
    pub(crate) delivery: u64,
    pub(crate) outcome: Outcome,
}

/// The end of a link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Detached {
    /// The link.
    pub link: LinkId,
    /// The cause.
    pub cause: DetachCause,
    /// The deliveries that the client has got, at least in part, and has given no outcome.
    pub unsettled: Vec<SeqRange>,
    /// The other deliveries that the client has not got whole, because its session window was closed.
    pub unsent: Vec<u64>,
}

/// The reason why a link has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DetachCause {
    /// The client has detached it.
    Client {
        /// Set if it is closed for good, which ends a durable subscription.
        closed: bool,
    },
    /// The server has detached it, because the broker asked for that or the client broke a rule.
    Server(Error),
    /// The client has ended its session or closed the connection.
    Ended,
    /// The server has ended its session or connection, or the connection is lost.
    Failed,
}

/// The broker's side of a link that it accepts.
#[derive(Clone, Debug, Default)]
pub struct LinkOptions {
    /// The source as it is in force, with only the filters that are applied.
    pub source: Option<Source>,
    /// The target as it is in force.
    pub target: Option<TargetKind>,
    /// The extensions that the link offers.
    pub capabilities: Vec<Symbol>,
    /// The link's properties.
    pub properties: Map,
    /// Set if the client gets credit even [while that is withheld](crate::Connection::withhold_credit), because its
    /// messages are requests that may free resources.
    pub always_has_credit: bool,
}

/// The reason why a message was not taken for delivery. It stays the broker's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotSent {
    /// The link has ended, or is none on which the client receives.
    #[error("the link is not attached")]
    Detached,
    /// The link has no credit.
    #[error("the link has no credit")]
    NoCredit,
    /// The message is larger than the client accepts. The link is detached.
    #[error("the message is larger than the link's max-message-size")]
    TooLarge,
}

impl std::fmt::Debug for Event {
    /// Leaves out the responses of a login.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Event::Login { mechanism, .. } => write!(f, "Login({mechanism})"),
            Event::LoginResponse(_) => f.write_str("LoginResponse"),
            Event::Open(open) => open.fmt(f),
            Event::Attach(link, attach) => f.debug_tuple("Attach").field(link).field(attach).finish(),
            Event::Message(message) => message.fmt(f),
            Event::Credit { link, credit, drain, echo } => {
                write!(f, "Credit({link:?}, {credit}, drain: {drain}, echo: {echo})")
            }
            Event::WindowOpened => f.write_str("WindowOpened"),
            Event::Settled(settlement) => settlement.fmt(f),
            Event::TransactionBroken(txn_id) => write!(f, "TransactionBroken({txn_id:?})"),
            Event::Detached(detached) => detached.fmt(f),
            Event::Closed => f.write_str("Closed"),
        }
    }
}

impl std::fmt::Debug for Message {
    /// Shows only the size of the payload.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Message { link, seq, txn_id, payload, .. } = self;
        write!(f, "Message({link:?}, {seq:?}, {txn_id:?}, {} bytes)", payload.len())
    }
}
