//! The status of a link, for the HTTP API and the command line.

use serde::{Deserialize, Serialize};
use types::ShortStr;

use crate::{
    spec::{Endpoint, Source, Spec, Target},
    store::{Owner, stable_hash},
};

/// The kinds of links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A shovel.
    Shovel,
    /// A link of a federated exchange.
    Exchange,
    /// A link of a federated queue.
    Queue,
}

/// Identifies a link in the cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LinkId {
    /// The virtual host of its definition.
    pub vhost: String,
    /// Its kind.
    pub kind: Kind,
    /// The name of the shovel, or of the federated exchange or queue.
    pub name: String,
    /// The name of its upstream; empty for a shovel.
    pub upstream: String,
    /// The upstream's exchange or queue, if an upstream set names one. A set may have one upstream several times.
    pub variant: String,
}

/// The states of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// It is connecting for the first time on its node.
    #[default]
    Starting,
    /// It forwards messages, or waits for some.
    Running,
    /// Its destination is full, or has an alarm.
    Blocked,
    /// An end is down, or the destination does not take a message.
    Failed,
    /// It waits for an operator to start it.
    Stopped,
}

/// The part of the status that the link's node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Activity {
    /// The name of the node.
    pub node: String,
    /// The state.
    pub state: State,
    /// The reason why it is blocked, has failed or is stopped.
    pub reason: Option<String>,
    /// The time at which it entered the state. Unit: milliseconds since 1970.
    pub since_ms: u64,
    /// The messages that it has forwarded since it began to run on this node.
    pub forwarded: u64,
    /// The messages that it has received and not yet forwarded.
    pub pending: usize,
    /// The number of messages after which it deletes itself.
    pub remaining: Option<u64>,
    /// The ready messages of its source queue, when it last asked.
    pub backlog: Option<u64>,
    /// The offset up to which it has copied a stream.
    pub next_offset: Option<u64>,
    /// Set if it consumes, holds nothing, and has twice in a row found nothing left in its source.
    pub is_drained: bool,
    /// Identifies the connection to its source, if other links may use that too.
    pub shared_connection: Option<u32>,
}

/// One end of a link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct EndStatus {
    /// Its first URI, without user, password and query.
    pub uri: String,
    /// The name of its protocol.
    pub protocol: &'static str,
    /// Its `queue`, `exchange`, `exchange_key` or `address`.
    pub names: Vec<(&'static str, String)>,
}

/// A link as operators see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// Its identity.
    pub id: LinkId,
    /// The holder of its rights; `None` if it was never started.
    pub owner: Option<Owner>,
    /// Its source and its destination; `None` if its definition is not valid.
    pub ends: Option<[EndStatus; 2]>,
    /// The tag of its consumer.
    pub consumer_tag: String,
    /// The link's state and counters.
    pub activity: Activity,
}

impl Kind {
    /// Returns its name in lower case.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Shovel => "shovel",
            Kind::Exchange => "exchange",
            Kind::Queue => "queue",
        }
    }
}

impl State {
    /// Returns RabbitMQ's word for it, which depends on the kind of the link.
    pub fn rabbitmq_name(self, kind: Kind) -> &'static str {
        match (self, kind) {
            (State::Starting, _) => "starting",
            (State::Running | State::Blocked, _) => "running",
            (State::Failed | State::Stopped, Kind::Shovel) => "terminated",
            (State::Failed, _) => "error",
            (State::Stopped, _) => "shutdown",
        }
    }
}

impl LinkId {
    /// Returns the eight hexadecimal digits by which RabbitMQ's API names a federation link.
    pub fn short(&self) -> String {
        format!("{:08x}", stable_hash(self) >> 32)
    }
}

impl std::fmt::Display for LinkId {
    /// Writes the name of the link's connections.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.kind {
            Kind::Shovel => write!(f, "Shovel {}", self.name),
            kind => write!(f, "Federation link (upstream: {}, {}: {})", self.upstream, kind.name(), self.name),
        }
    }
}

impl Spec {
    pub(crate) fn ends(&self) -> [EndStatus; 2] {
        let exchange = |name: Option<&ShortStr>, key| {
            let names = [("exchange", name), ("exchange_key", key)].into_iter();
            names.filter_map(|(what, name)| Some((what, name?.to_string()))).collect()
        };
        let source = match &self.source {
            Source::Queue(queue) => vec![("queue", queue.name.to_string())],
            Source::Exchange { name, key } => exchange(Some(name), Some(key)),
            Source::Federated(federated) => exchange(Some(&federated.name), None),
            Source::Address(address) => vec![("address", address.clone())],
        };
        let target = match &self.target {
            Target::Queue { queue, .. } => vec![("queue", queue.name.to_string())],
            Target::Exchange { name, key } => exchange(name.as_ref(), key.as_ref()),
            Target::Address(address) => vec![("address", address.clone())],
        };
        let end =
            |end: &Endpoint, names| EndStatus { uri: end.uris[0].to_string(), protocol: end.protocol.name(), names };
        [end(&self.from, source), end(&self.to, target)]
    }
}
