//! The node's state as the HTTP server sees it, and the traits by which it is read. `Node` implements them.

mod listeners;
pub(crate) mod question;
mod traits;

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    net::SocketAddr,
    pin::Pin,
};

use metadata::Machine;
use serde::{Deserialize, Serialize};
use types::{GroupId, ShortStr};

pub use self::traits::{Control, Health, LocalProcess, LocalReplicas, NodeAccess, Peers, Topology};

/// A boxed future, so that [`NodeAccess`] can be used as a trait object.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// What a node asks the others to tell of their clients and queues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct StatisticsQuestion {
    /// The nodes that need to tell only what is new.
    pub known: BTreeSet<u64>,
    /// The groups of which the node that asks has no replica.
    pub groups: BTreeSet<u32>,
}

/// What a node asks the others to tell of what has happened there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct EventsQuestion {
    /// For each node the moment after which it is to tell: microseconds since 1970.
    pub since: BTreeMap<u64, u64>,
    /// The same for nodes that are not named.
    pub since_of_others: u64,
    /// Most lines that a node is to tell.
    pub count_max: usize,
}

/// Asks a node for the hashes of a group's entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredQuestion {
    pub(crate) group: u32,
    pub(crate) from: u64,
    /// Asks for the messages of the entry `from` instead.
    pub(crate) messages: bool,
}

/// What a node is asked about its logins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LoginsOf {
    /// How many there were with each protocol.
    Protocols,
    /// How many there were from each address and user.
    Sources,
    /// Nothing: it is to count from zero again.
    Nobody,
}

/// An order of an operator to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterOrder {
    /// Moves a node's replicas to other nodes, then removes the node from the cluster.
    Decommission {
        /// Name of the node.
        node: String,
        /// Whether to do so even if groups will then have fewer replicas than they should.
        force: bool,
    },
    /// Removes a node that is down and will not come back.
    Forget {
        /// Name of the node.
        node: String,
    },
    /// Makes a node hand over the groups that it leads, and its clients.
    Drain {
        /// Name of the node.
        node: String,
    },
    /// Lets a drained node lead groups and take clients again.
    Undrain {
        /// Name of the node.
        node: String,
    },
    /// Spreads the leaders of the groups evenly over the nodes.
    Rebalance,
    /// Makes a node the leader of a group.
    TransferLeader {
        /// The group.
        group: GroupId,
        /// Name of the node.
        node: String,
    },
}

/// The reason why an order was not carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OrderError {
    /// There is no such node.
    NoSuchNode,
    /// The order cannot be carried out, for this reason.
    Refused(String),
    /// The order cannot be carried out at the moment, for this reason.
    Unavailable(String),
}

/// A node that is low on something.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlarmView {
    /// Name of the node.
    pub node: String,
    /// What it is low on: `memory` or `disk`.
    pub resource: &'static str,
}

/// Which things of clients to list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClientsOf {
    /// Connections.
    Connections,
    /// Channels.
    Channels,
    /// Consumers.
    Consumers,
    /// Connections that use the stream protocol.
    StreamConnections,
    /// Publishers of the stream protocol.
    StreamPublishers,
    /// Subscriptions of the stream protocol.
    StreamConsumers,
}

/// The names and the version that the node shows to clients.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProductView {
    /// Name of the product.
    pub name: String,
    /// Version of the product.
    pub version: String,
    /// Name of the cluster, as configured.
    pub cluster: String,
    /// Version of the binary. Unlike `version`, no setting changes it.
    pub build_version: &'static str,
    /// The commit that the binary was built from, if that is known.
    pub build_commit: Option<&'static str>,
}

/// Figures of the process of the node that answers. `None` means that the value is not known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProcessView {
    /// Process id.
    pub pid: u32,
    /// How long the process has been running. Unit: milliseconds.
    pub uptime_ms: u64,
    /// Path of the data directory.
    pub data_dir: String,
    /// Resident memory. Unit: bytes.
    pub memory_used: Option<u64>,
    /// Above this use of memory, publishers are blocked. Unit: bytes.
    pub memory_limit: Option<u64>,
    /// Free space on the disk of the data directory. Unit: bytes.
    pub disk_free: Option<u64>,
    /// The free space that is to be left beside what the store needs. Unit: bytes.
    pub disk_free_limit: u64,
    /// Below this free space, publishers are blocked. Unit: bytes.
    pub disk_alarm_below: u64,
    /// The protocols that the node listens for now (`amqp`, `http`, `clustering`), and at which addresses.
    pub listeners: Vec<(&'static str, SocketAddr)>,
    /// The protocols that the AMQP listeners serve besides AMQP 0-9-1: `amqp10` and `websocket`.
    pub other_amqp_protocols: Vec<&'static str>,
    /// Set if the listeners of other protocols than AMQP also serve WebSocket, where the protocol has it.
    pub has_websocket: bool,
    /// Set if the `clustering` listener accepts only TLS.
    pub requires_peer_tls: bool,
    /// What is wrong with how it authenticates itself and other nodes.
    pub troubles: Vec<Trouble>,
}

/// A fault in how a node authenticates itself and other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// Why its certificate files are not in use, or would be rejected.
    Certificate(String),
    /// Why it cannot read its cluster secret again.
    SecretFile(String),
    /// The handshake with a member fails.
    Handshake {
        /// The member's name.
        node: String,
        /// What is wrong.
        reason: String,
    },
    /// It accepts nodes without the secret until its upgrade is finished.
    Open,
    /// Another cluster dials it as a member.
    Claimed(replication::Claim),
}

/// Where a queue lives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct QueueView {
    /// Name of the queue.
    pub name: String,
    /// Name of the virtual host.
    pub vhost: String,
    /// Id of the Raft group that holds the queue.
    pub group: u32,
    /// Name of the node that leads the group, while one does.
    pub leader: Option<String>,
    /// Names of the nodes that have a replica.
    pub members: Vec<String>,
}

/// All nodes and groups, as the node that answers knows them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ClusterView {
    /// Name of the node that answers.
    pub node: String,
    /// All members of the cluster.
    pub nodes: Vec<NodeView>,
    /// All Raft groups; the first is the metadata group.
    pub groups: Vec<GroupView>,
    /// What the cluster waits for, in words: changes that are under way or cannot go on, and nodes that are away.
    pub waiting: Option<String>,
}

/// The groups that can decide nothing, as the node that answers sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LostMajorityView {
    /// Ids of the groups.
    pub groups: Vec<u32>,
    /// Names of the nodes without which the groups have no majority.
    pub missing: Vec<String>,
    /// What is refused until these nodes are back, in words.
    pub refused: String,
}

impl LostMajorityView {
    /// Returns the virtual hosts that have a queue without a majority, or all if the metadata has none.
    pub(crate) fn vhosts<'a>(&self, machine: &'a Machine) -> BTreeSet<&'a ShortStr> {
        if self.groups.contains(&GroupId::META.0) {
            return machine.vhosts().map(|vhost| &vhost.name).collect();
        }
        machine.queues().filter(|queue| self.groups.contains(&queue.group.0)).map(|queue| &queue.vhost).collect()
    }
}

/// One member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeView {
    /// Id of the node, which is never given to another node.
    pub id: u64,
    /// Name of the node.
    pub name: String,
    /// The address at which other nodes reach it, as `host:port`.
    pub address: String,
    /// Whether the node that answers has heard from this node lately.
    pub live: bool,
    /// State of the node: `joining`, `up`, `draining` or `leaving`.
    pub state: &'static str,
    /// Number of groups of which the node has a replica.
    pub replicas: usize,
    /// Ids of the groups that the node leads.
    pub leads: Vec<u32>,
}

/// One Raft group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupView {
    /// Id of the group; zero is the metadata group.
    pub id: u32,
    /// Name of the node that leads the group, while one does.
    pub leader: Option<String>,
    /// Names of the group's voters.
    pub members: Vec<String>,
    /// Names of the nodes that are to be its voters.
    pub wanted: Vec<String>,
}

/// The state of one replica of a Raft group, as a hash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaView {
    /// Id of the group; zero is the metadata group.
    pub group: u32,
    /// Index of the last log entry that the replica has applied.
    pub applied: u64,
    /// Hash of the replica's state, in hexadecimal digits. Replicas that have applied the same entries have the same
    /// hash.
    pub digest: String,
}
