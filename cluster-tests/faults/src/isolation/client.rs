//! Clients without IO that play the same roles in each protocol. None of them acknowledges a delivery.

mod amqp091;
mod amqp10;
mod mqtt;
mod stomp;
mod stream;
mod zeromq;

use std::net::SocketAddr;

use anyhow::Result;
use bytes::BytesMut;

use super::{KIB, MIB, cell::Protocol};

/// The exchange through which all messages go, except those of the stream protocol.
pub(super) const EXCHANGE: &str = "amq.topic";
/// The tenant's replicated queue or stream.
pub(super) const DURABLE: &str = "durable";
/// The size of a large message. It fits into one frame of each protocol.
pub(super) const LARGE_BYTES: usize = 64 * KIB;

/// The protocol state of one connection.
pub(super) trait Client {
    /// Consumes the input. It continues the handshake, and then sets the role up.
    fn receive(&mut self, input: &mut BytesMut, out: &mut BytesMut, progress: &mut Progress) -> Result<()>;

    /// Publishes a message, in the transaction if there is one. Messages are numbered from zero.
    fn publish(&mut self, number: usize, body: &[u8], out: &mut BytesMut) -> Result<()>;

    /// Adds a subscription or a queue with a new name, and asks for an answer.
    fn declare(&mut self, name: &str, out: &mut BytesMut) -> Result<()>;

    fn heartbeat(&self, out: &mut BytesMut);

    /// Returns whether the protocol's flow control allows another message.
    fn has_credit(&self) -> bool {
        true
    }
}

/// The description of a client.
#[derive(Clone)]
pub(super) struct Spec {
    pub(super) protocol: Protocol,
    pub(super) address: SocketAddr,
    /// The virtual host, the user and the password.
    pub(super) tenant: String,
    pub(super) role: Role,
    /// A publisher's messages reach the subscriber with the same number.
    pub(super) number: usize,
    pub(super) heartbeat_s: u16,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Subscriber(Subscription),
    /// Publishes with at most `window` unanswered messages.
    Publisher {
        body_bytes: usize,
        window: usize,
    },
    /// Publishes large messages in a transaction, and never commits.
    Transaction,
    /// Sends a message without its last byte.
    Unfinished {
        body_bytes: usize,
    },
    Declarer,
}

/// The queue of a subscriber, and its acknowledgement mode. Clients of the stream protocol all read [`DURABLE`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Subscription {
    /// A temporary queue, without acknowledgements.
    AutoAck,
    /// A temporary queue, with acknowledgements.
    ManualAck,
    /// A replicated queue, with acknowledgements.
    Durable,
}

/// The broker's answers to a client.
#[derive(Default)]
pub(super) struct Progress {
    /// True once the broker has accepted the login and the role's subscription, link or transaction.
    pub(super) is_ready: bool,
    pub(super) delivered: usize,
    /// Accepted declarations, and in AMQP 0-9-1 also confirmed messages.
    pub(super) accepted: usize,
    /// Refusals of those that leave the connection open.
    pub(super) refused: usize,
    /// The reason of `connection.blocked`, until `connection.unblocked`.
    pub(super) blocked: Option<String>,
}

impl Progress {
    /// Counts the answer to a declaration. Before the client is ready, it is the answer to the role's subscription.
    fn on_declared(&mut self) {
        self.accepted += usize::from(self.is_ready);
        self.is_ready = true;
    }
}

impl Role {
    /// Returns the role that makes a node hold messages, and the bytes per connection, which are within its limits.
    pub(super) fn holder(protocol: Protocol) -> (Self, usize) {
        let body_bytes = if protocol == Protocol::Stream { MIB - KIB } else { 15 * MIB };
        match protocol {
            Protocol::Amqp091 | Protocol::Amqp10 | Protocol::Stomp => (Role::Transaction, 60 * MIB),
            Protocol::Stream | Protocol::Mqtt | Protocol::ZeroMq => (Role::Unfinished { body_bytes }, body_bytes),
        }
    }
}

impl Spec {
    /// Makes the client, and writes the start of its handshake.
    pub(super) fn start(&self, out: &mut BytesMut) -> Result<Box<dyn Client>> {
        let spec = self.clone();
        Ok(match self.protocol {
            Protocol::Amqp091 => Box::new(amqp091::Amqp091::start(spec, out)?),
            Protocol::Amqp10 => Box::new(amqp10::Amqp10::start(spec, out)?),
            Protocol::Stream => Box::new(stream::Stream::start(spec, out)),
            Protocol::Mqtt => Box::new(mqtt::Mqtt::start(spec, out)),
            Protocol::Stomp => Box::new(stomp::Stomp::start(spec, out)),
            Protocol::ZeroMq => Box::new(zeromq::ZeroMq::start(spec, out)),
        })
    }

    /// Returns the client's routing key or topic.
    pub(super) fn key(&self) -> String {
        format!("k{}", self.number)
    }
}
