//! Exchanges as they were declared.

use types::{FieldTable, FieldValue, QueueId, ShortStr};

/// The type of an exchange: how it chooses the destinations of a message among its bindings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExchangeKind {
    /// All bindings whose routing key equals the message's.
    Direct,
    /// All bindings.
    Fanout,
    /// All bindings whose routing key, a pattern of words, matches the message's.
    Topic,
    /// All bindings whose arguments match the message's headers.
    Headers,
    /// One destination, chosen by a hash; the bindings' routing keys are their weights.
    ConsistentHash,
    /// One destination, chosen at random.
    Random,
    /// One queue of the publisher's node, chosen at random.
    LocalRandom,
    /// One destination, chosen by a hash modulo the number of bindings.
    ModulusHash,
    /// All bindings; a newly bound queue gets the last messages.
    RecentHistory,
    /// As the type that the argument `x-delayed-type` names, after a delay.
    DelayedMessage,
    /// All bindings, unless the message has crossed too many federation links, or has been in the downstream.
    FederationUpstream,
}

/// An exchange, as it was declared.
#[derive(Clone, Debug, PartialEq)]
pub struct Exchange {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the exchange; never empty (the default exchange is not stored).
    pub name: ShortStr,
    /// Type of the exchange.
    pub kind: ExchangeKind,
    /// Whether the exchange was declared durable. It makes no difference: all exchanges are replicated and outlive a
    /// restart of the whole cluster, while RabbitMQ drops transient ones.
    pub durable: bool,
    /// Whether the exchange is deleted when the last binding that starts from it is deleted.
    pub auto_delete: bool,
    /// Whether clients are forbidden to publish to the exchange.
    pub internal: bool,
    /// The exchange's arguments, as declared.
    pub arguments: FieldTable,
    /// The queue in which an `x-recent-history` exchange keeps its last messages.
    pub history: Option<QueueId>,
}

impl ExchangeKind {
    /// The exchange types that applications use: all but [`ExchangeKind::FederationUpstream`].
    pub const ALL: [ExchangeKind; 10] = [
        ExchangeKind::Direct,
        ExchangeKind::Fanout,
        ExchangeKind::Topic,
        ExchangeKind::Headers,
        ExchangeKind::ConsistentHash,
        ExchangeKind::Random,
        ExchangeKind::LocalRandom,
        ExchangeKind::ModulusHash,
        ExchangeKind::RecentHistory,
        ExchangeKind::DelayedMessage,
    ];

    /// Returns the type that has this name in `exchange.declare`.
    pub fn parse(text: &[u8]) -> Option<Self> {
        ExchangeKind::ALL
            .into_iter()
            .chain([ExchangeKind::FederationUpstream])
            .find(|kind| kind.as_str().as_bytes() == text)
    }

    /// Returns the type's name in `exchange.declare`.
    pub fn as_str(self) -> &'static str {
        match self {
            ExchangeKind::Direct => "direct",
            ExchangeKind::Fanout => "fanout",
            ExchangeKind::Topic => "topic",
            ExchangeKind::Headers => "headers",
            ExchangeKind::ConsistentHash => "x-consistent-hash",
            ExchangeKind::Random => "x-random",
            ExchangeKind::LocalRandom => "x-local-random",
            ExchangeKind::ModulusHash => "x-modulus-hash",
            ExchangeKind::RecentHistory => "x-recent-history",
            ExchangeKind::DelayedMessage => "x-delayed-message",
            ExchangeKind::FederationUpstream => "x-federation-upstream",
        }
    }

    /// Returns the type by which an exchange of this type with these arguments chooses destinations: the one that
    /// `x-delayed-type` names, or its own. Never [`ExchangeKind::DelayedMessage`] for an exchange that was declared.
    pub fn routes_as(self, arguments: &FieldTable) -> ExchangeKind {
        match self {
            ExchangeKind::DelayedMessage => delayed_type(arguments).unwrap_or(self),
            ExchangeKind::Direct
            | ExchangeKind::Fanout
            | ExchangeKind::Topic
            | ExchangeKind::Headers
            | ExchangeKind::ConsistentHash
            | ExchangeKind::Random
            | ExchangeKind::LocalRandom
            | ExchangeKind::ModulusHash
            | ExchangeKind::FederationUpstream
            | ExchangeKind::RecentHistory => self,
        }
    }
}

fn delayed_type(arguments: &FieldTable) -> Option<ExchangeKind> {
    match arguments.get(DELAYED_TYPE)? {
        FieldValue::LongStr(name) => ExchangeKind::parse(name),
        _ => None,
    }
}

impl Exchange {
    /// Returns the alternate exchange that the arguments name, which gets the messages that this one cannot route. A
    /// policy may name one too: see [`Machine::effective_exchange`](crate::Machine::effective_exchange).
    pub fn alternate(&self) -> Option<ShortStr> {
        match self.arguments.get(ALTERNATE)? {
            FieldValue::LongStr(name) => ShortStr::from_bytes(name.clone()).ok(),
            _ => None,
        }
    }
}

/// The argument that names the alternate exchange.
pub(crate) const ALTERNATE: &str = "alternate-exchange";

/// The argument that names the type by which an `x-delayed-message` exchange routes.
pub(crate) const DELAYED_TYPE: &str = "x-delayed-type";
