//! What operators may know of the connections of this node, their channels and consumers.

mod channel;
mod client;
mod links;
mod past;
mod streams;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use bytes::Bytes;
use message::field_table;
use types::{FieldTable, NodeId, QueueId, ShortStr, Timestamp};

pub(crate) use self::{channel::Held, client::Login, streams::Position};
pub use self::{
    channel::{Activeness, LiveChannel, LiveConsumer},
    client::{Client, Traffic},
    links::{Link, LinkFilter, LinkSession},
    streams::{LivePublisher, LiveSubscription},
};

/// The limits that a client and the broker have agreed on. Zero means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tuning {
    /// The largest frame. Unit: bytes.
    pub frame_max: u32,
    /// The most channels at once.
    pub channel_max: u16,
    /// The heartbeat interval. Unit: seconds.
    pub heartbeat_s: u16,
}

/// A connection whose virtual host is open.
#[derive(Clone, Debug, PartialEq)]
pub struct Connection {
    /// The node that has it.
    pub node: NodeId,
    /// Unique on the node.
    pub serial: u64,
    /// Both addresses, as RabbitMQ writes them: `127.0.0.1:5000 -> 127.0.0.1:5672`.
    pub name: String,
    /// Where the client is.
    pub peer: SocketAddr,
    /// Where it has connected to.
    pub local: SocketAddr,
    /// The user who has logged in.
    pub user: ShortStr,
    /// The virtual host.
    pub vhost: ShortStr,
    /// The name of its protocol, such as `AMQP 0-9-1` or `stream`.
    pub protocol: &'static str,
    /// The SASL mechanism of the login.
    pub auth_mechanism: ShortStr,
    /// What the client says of itself.
    pub client_properties: FieldTable,
    /// When it connected.
    pub connected_at: Timestamp,
    /// What it is doing.
    pub state: ConnectionState,
    /// The largest frame that was agreed on. Unit: bytes.
    pub frame_max: u32,
    /// The most channels that were agreed on.
    pub channel_max: u16,
    /// The heartbeat that was agreed on. Unit: seconds.
    pub heartbeat_s: u16,
    /// What has come from the client. Unit: bytes.
    pub received_bytes: u64,
    /// What was sent to the client. Unit: bytes.
    pub sent_bytes: u64,
    /// Its channels, by number.
    pub channels: Vec<Channel>,
}

/// What a connection is doing, in RabbitMQ's words.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionState {
    /// It works.
    Running,
    /// An alarm stands; when it publishes it will be blocked.
    Blocking,
    /// An alarm stands, and it has published.
    Blocked,
    /// It is not read for the moment, since it has too much under way.
    Flow,
}

/// An open channel.
#[derive(Clone, Debug, PartialEq)]
pub struct Channel {
    /// Its number.
    pub number: u16,
    /// What new consumers may hold; zero: no limit.
    pub prefetch: u16,
    /// What all its consumers may hold together; zero: no limit.
    pub shared_prefetch: u16,
    /// Deliveries that the client has not settled.
    pub unacknowledged: u64,
    /// Publishes in confirm mode that the client has no answer for.
    pub unconfirmed: u64,
    /// Whether it is in confirm mode.
    pub confirm: bool,
    /// Whether it is transactional.
    pub transactional: bool,
    /// Deliveries that the client has settled in a transaction that is not committed.
    pub uncommitted_acks: u64,
    /// Its consumers, in the order in which they came.
    pub consumers: Vec<Consumer>,
}

/// A consumer.
#[derive(Clone, Debug, PartialEq)]
pub struct Consumer {
    /// Its tag.
    pub tag: ShortStr,
    /// The queue's name; empty when the queue is just gone.
    pub queue: ShortStr,
    /// The queue.
    pub queue_id: QueueId,
    /// Whether deliveries are to be settled.
    pub ack_required: bool,
    /// Most messages that it may hold; zero: no limit.
    pub prefetch: u32,
    /// Its priority.
    pub priority: i64,
    /// Whether it gets messages.
    pub active: bool,
    /// Whether it wanted the queue for itself.
    pub exclusive: bool,
    /// As it was declared.
    pub arguments: FieldTable,
}

impl ConnectionState {
    /// Returns RabbitMQ's word for it.
    pub fn as_str(self) -> &'static str {
        match self {
            ConnectionState::Running => "running",
            ConnectionState::Blocking => "blocking",
            ConnectionState::Blocked => "blocked",
            ConnectionState::Flow => "flow",
        }
    }
}

impl Channel {
    /// Returns its name, as RabbitMQ writes it: that of the connection and the number.
    pub fn name(&self, connection: &Connection) -> String {
        format!("{} ({})", connection.name, self.number)
    }
}

/// Stands for both addresses of a connection without a socket.
pub(crate) const NO_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// Returns the name of a connection between these.
pub(crate) fn connection_name(peer: SocketAddr, local: SocketAddr) -> String {
    format!("{peer} -> {local}")
}

/// Returns the ends of the connection with that name.
pub(crate) fn connection_ends(name: &str) -> Option<(SocketAddr, SocketAddr)> {
    let (peer, local) = name.split_once(" -> ")?;
    Some((peer.parse().ok()?, local.parse().ok()?))
}

/// Encodes a table in memory of its own, as it is kept while nobody asks.
pub(crate) fn encoded(fields: &FieldTable) -> Bytes {
    if fields.is_empty() {
        return Bytes::new();
    }
    let mut buf = bytes::BytesMut::new();
    field_table::encode(fields, &mut buf);
    Bytes::copy_from_slice(&buf)
}

/// Decodes a table that was [kept](encoded).
pub(crate) fn decoded(encoded: &Bytes) -> FieldTable {
    if encoded.is_empty() {
        FieldTable::default()
    } else {
        field_table::decode(&mut encoded.clone()).unwrap_or_default()
    }
}
