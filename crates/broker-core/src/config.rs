//! Settings of the broker.

use auth::{Algorithm, LoopbackUsers};
use metadata::{Home, QueueType};
use types::{NodeId, ShortStr};

use crate::vhost_templates::VhostTemplates;

/// Settings of the broker; each protocol has its own beside these.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node.
    pub node: NodeId,
    /// Which start of this node it is. Greater than all before.
    pub boot: u64,
    /// The first serial number of sessions and connections. Above all that earlier starts of this node gave out.
    pub serial_base: u64,
    /// Users that may log in from the loopback interface only.
    pub loopback_users: LoopbackUsers,
    /// Whom clients log in as with the mechanism ANONYMOUS.
    pub anonymous_user: Option<ShortStr>,
    /// How new passwords are hashed.
    pub password_hashing: Algorithm,
    /// Whether clients are offered the mechanism SCRAM-SHA-256: then new passwords that are hashed with argon2id get a
    /// verifier for it.
    pub has_scram: bool,
    /// How much a connection may have submitted that is not answered yet, before its socket is not read any more. Large
    /// enough to keep a disk busy over a commit's latency, small enough that many connections fit. Unit: bytes.
    pub in_flight_bytes_max: usize,
    /// How much a channel may have sent behind a method that is not answered yet, before its connection's socket is not
    /// read any more. Unit: bytes.
    pub backlog_bytes_max: usize,
    /// How much a connection's open transactions may hold together, in this node's memory, until they are committed;
    /// the channel is closed with 406 beyond that. Many times the largest message; what all connections hold together
    /// is bounded by closing the largest near the memory limit. Unit: bytes.
    pub transaction_bytes_max: usize,
    /// What the node is called where operators see it.
    pub node_name: ShortStr,
    /// Most connections of this node; `None`: no limit.
    pub connections_max: Option<u64>,
    /// Most channels of this node; `None`: no limit.
    pub channels_max: Option<u64>,
    /// Most consumers of a channel; zero means no limit.
    pub consumers_per_channel_max: usize,
    /// How long a consumer may hold a message where neither it nor its queue says so; `None`: for ever. Unit:
    /// milliseconds.
    pub consumer_timeout_ms: Option<u64>,
    /// The type of queues whose vhost has no default; see [`metadata::Vhost::default_queue_type`].
    pub default_queue_type: Option<QueueType>,
    /// The replica count of new queues that ask for none.
    pub default_replicas: metadata::Replicas,
    /// What new virtual hosts start with.
    pub vhost_templates: VhostTemplates,
}

impl Config {
    /// The default of [`Config::consumers_per_channel_max`]. That many consumers take about 160 MiB of memory.
    pub const CONSUMERS_PER_CHANNEL_MAX_DEFAULT: usize = 100_000;

    /// Makes the usual settings.
    pub fn new(node: NodeId, boot: u64, serial_base: u64) -> Self {
        Config {
            node,
            boot,
            serial_base,
            loopback_users: LoopbackUsers::default(),
            anonymous_user: None,
            password_hashing: Algorithm::Argon2id,
            has_scram: false,
            in_flight_bytes_max: 8 * 1024 * 1024,
            backlog_bytes_max: 1024 * 1024,
            transaction_bytes_max: 512 * 1024 * 1024,
            node_name: ShortStr::truncated(&format!("quorate@{node}")),
            connections_max: None,
            channels_max: None,
            consumers_per_channel_max: Self::CONSUMERS_PER_CHANNEL_MAX_DEFAULT,
            consumer_timeout_ms: None,
            default_queue_type: None,
            default_replicas: metadata::Replicas::USUAL,
            vhost_templates: VhostTemplates::default(),
        }
    }

    /// Returns this start of this node.
    pub fn home(&self) -> Home {
        Home { node: self.node, boot: self.boot }
    }
}
