//! The description of a link that the engine runs, whether a shovel or an upstream has defined it.

use std::{sync::Arc, time::Duration};

use message::BasicProperties;
use types::{FieldTable, ShortStr};

use crate::uri::Uri;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Spec {
    pub(crate) from: Endpoint,
    pub(crate) source: Source,
    pub(crate) consumer_tag: ShortStr,
    pub(crate) consumer_arguments: FieldTable,
    pub(crate) prefetch: u16,
    /// Set if it takes messages only while consumers wait at its destination queue. A remote one is `kept_alive`.
    pub(crate) is_on_demand: bool,
    /// The time after which its source queue expires if it is not used, which the link prevents.
    pub(crate) source_expiry: Option<Duration>,
    /// A queue at the destination that it declares passively each second, so that it does not expire.
    pub(crate) kept_alive: Option<ShortStr>,
    /// The limit of that queue, which it must not exceed.
    pub(crate) length_limit: Option<LengthLimit>,
    pub(crate) to: Endpoint,
    pub(crate) target: Target,
    /// Unset if messages that no queue takes are dropped.
    pub(crate) is_mandatory: bool,
    /// `None` if it stops at the first failure.
    pub(crate) reconnect_delay: Option<Duration>,
    /// Set if its remote AMQP 0-9-1 ends are channels of connections that other links use too.
    pub(crate) shares_connection: bool,
    pub(crate) limit: Limit,
    pub(crate) edits: Edits,
}

/// One of the two ends of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Source,
    Destination,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LengthLimit {
    pub(crate) messages: Option<u64>,
    pub(crate) bytes: Option<u64>,
}

/// The nodes of one cluster, at least one, of which the link uses any.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Endpoint {
    pub(crate) uris: Arc<[Uri]>,
    pub(crate) protocol: Protocol,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Amqp091,
    Amqp10,
    Local,
    /// RabbitMQ's stream protocol.
    Stream,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Source {
    Queue(Queue),
    /// The link binds a durable queue of its own.
    Exchange {
        name: ShortStr,
        key: ShortStr,
    },
    Federated(Federated),
    Address(String),
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Target {
    /// With `keeps_routing`, messages keep their exchange and routing key.
    Queue {
        queue: Queue,
        keeps_routing: bool,
    },
    /// A part that is not given is the message's own.
    Exchange {
        name: Option<ShortStr>,
        key: Option<ShortStr>,
    },
    Address(String),
}

/// A queue, and how it is declared if it is missing.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Queue {
    pub(crate) name: ShortStr,
    /// Set if the link waits for it instead.
    pub(crate) is_predeclared: bool,
    pub(crate) is_transient: bool,
    pub(crate) auto_delete: bool,
    pub(crate) arguments: FieldTable,
}

/// The upstream of a federated exchange.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Federated {
    /// The name of the upstream exchange.
    pub(crate) name: ShortStr,
    pub(crate) downstream: metadata::Exchange,
    pub(crate) hops_max: i16,
    pub(crate) queue_arguments: FieldTable,
    /// Set if the link's queue stays when the link is removed.
    pub(crate) keeps_queue: bool,
}

/// The number of messages after which a shovel deletes itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    Never,
    Count(u64),
    QueueLength,
}

/// The changes to each message.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Edits {
    pub(crate) adds_forward_headers: bool,
    pub(crate) adds_timestamp: bool,
    pub(crate) clears_user_id: bool,
    pub(crate) properties: Option<Box<BasicProperties>>,
    /// The value for `x-shovel-mark`.
    pub(crate) mark: Option<ShortStr>,
    /// Messages of a stream that have this mark are not copied.
    pub(crate) skipped_mark: Option<ShortStr>,
}

impl Endpoint {
    pub(crate) fn local(vhost: &ShortStr) -> Self {
        Endpoint { uris: [Uri::local(vhost)].into(), protocol: Protocol::Local }
    }

    /// Returns the virtual host, if the endpoint is in this cluster.
    pub(crate) fn local_vhost(&self) -> Option<&ShortStr> {
        self.uris.first().filter(|uri| uri.is_local()).map(|uri| &uri.vhost)
    }
}

impl Protocol {
    pub(crate) const ALL: [(&str, Protocol); 4] = [
        ("amqp091", Protocol::Amqp091),
        ("amqp10", Protocol::Amqp10),
        ("local", Protocol::Local),
        ("stream", Protocol::Stream),
    ];

    pub(crate) fn name(self) -> &'static str {
        Self::ALL.iter().find(|(_, protocol)| *protocol == self).expect("each protocol has a name").0
    }
}

impl Spec {
    pub(crate) fn endpoint(&self, role: Role) -> &Endpoint {
        match role {
            Role::Source => &self.from,
            Role::Destination => &self.to,
        }
    }

    /// Returns the setting, if any, with which only an administrator may run the link.
    pub(crate) fn privileged_setting(&self) -> Option<&'static str> {
        if self.from.uris.iter().chain(&*self.to.uris).any(Uri::names_files) {
            return Some("cacertfile, certfile or keyfile");
        }
        // It reads the local stream and changes its offsets without a client.
        if [self.from.protocol, self.to.protocol].contains(&Protocol::Stream) {
            return Some("the protocol stream");
        }
        matches!(self.target, Target::Queue { keeps_routing: true, .. }).then_some("dest-keep-routing")
    }
}
