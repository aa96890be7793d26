//! What the HTTP server can learn about the node and ask of it. [`Node`](crate::Node) implements [`View`].

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    io,
    net::SocketAddr,
    pin::Pin,
};

use metadata::Machine;
use queue::QueueStats;
use replication::{CriticalGroup, LogFigures, ResourceLimits};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use types::{GroupId, QueueId, ShortStr};

use crate::{ClientsAnswer, ClientsQuestion};

/// A boxed future, so that [`View`] can be used as a trait object.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The node, as the HTTP server sees it.
///
/// The methods are called on the runtime's threads (`refresh_metrics` on its blocking pool). Those that do not return a
/// future must not wait for the network or for a disk.
pub trait View: Send + Sync + 'static {
    /// Returns whether clients may be sent to this node.
    ///
    /// # Errors
    /// The reasons why not, one sentence each.
    fn readiness(&self) -> Result<(), Vec<String>>;

    /// Returns whether this node has its place in the cluster. Its data is open. A cluster that lacks its majority does
    /// not matter here, so that nobody restarts the node for the sake of the others.
    ///
    /// # Errors
    /// What it waits for, one sentence each.
    fn startup(&self) -> Result<(), Vec<String>> {
        Ok(())
    }

    /// Returns where a queue lives, or `None` when there is no such queue.
    fn queue(&self, vhost: &str, name: &str) -> Option<QueueView>;

    /// Returns all nodes and groups.
    fn cluster(&self) -> ClusterView;

    /// Returns the groups that can decide nothing, since most of their voters are missing; `None` when there are none.
    fn lost_majority(&self) -> Option<LostMajorityView> {
        None
    }

    /// Returns a hash of the state of each replica on this node. Takes time in the size of the state, on the blocking
    /// pool.
    fn replicas(&self) -> BoxFuture<Vec<ReplicaView>>;

    /// Returns a queue's figures from this node's replica; `None` when the node has no replica of it.
    fn queue_stats(&self, group: GroupId, queue: QueueId) -> Option<QueueStats>;

    /// Returns the memory of this node's replica of a queue; `None` when it has none. Unit: bytes.
    fn queue_memory(&self, _group: GroupId, _queue: QueueId) -> Option<u64> {
        None
    }

    /// Returns the id of the node that answers.
    fn node_id(&self) -> u64 {
        let cluster = self.cluster();
        cluster.nodes.iter().find(|node| node.name == cluster.node).map_or(0, |node| node.id)
    }

    /// Returns the node's figures, in the form of `/api/nodes`, for other nodes to show.
    fn document(&self) -> Value {
        Value::Null
    }

    /// Calls `visit` with the figures of each queue of which this node has a replica. Takes time in their number, on the
    /// blocking pool.
    fn visit_queues(&self, _visit: &mut dyn FnMut(GroupId, QueueId, &QueueStats)) {}

    /// Returns how far the logs of this node's replicas are.
    fn log_figures(&self) -> Vec<LogFigures> {
        Vec::new()
    }

    /// Returns the id that the cluster got when it was founded.
    fn cluster_id(&self) -> String {
        String::new()
    }

    /// Asks the other nodes what their clients do, and returns the answers that come, each with the node's id. Waits for
    /// the network.
    fn ask_statistics(&self, _question: StatisticsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    /// Asks the other nodes what has happened there lately, and returns the answers that come, each with the node's id. Waits
    /// for the network.
    fn ask_events(&self, _question: EventsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    /// Returns what another node has counted of its logins; `None` when it does not answer. Waits for the network.
    fn logins(&self, _node: u64, _what: LoginsOf) -> BoxFuture<Option<Value>> {
        Box::pin(async { None })
    }

    /// Returns the other nodes' hashes of stored messages, by their ids. Waits for the network.
    fn stored(&self, _question: crate::StoredQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        Box::pin(async { Vec::new() })
    }

    /// Lets another node, or all, forget how their figures were in the past. Waits for the network.
    fn forget_past(&self, _node: Option<u64>) -> BoxFuture<()> {
        Box::pin(async {})
    }

    /// Returns the names and the version that the node shows to clients.
    fn product(&self) -> ProductView;

    /// Returns figures of the node's process.
    fn process(&self) -> ProcessView;

    /// Sets at how much memory and free disk this node blocks publishers. The limits hold until the node stops.
    fn set_resource_limits(&self, limits: ResourceLimits);

    /// Returns the alarms that are in force in the cluster, in words.
    fn alarms(&self) -> Vec<String>;

    /// Returns the nodes that are low on memory or disk.
    fn standing_alarms(&self) -> Vec<AlarmView> {
        Vec::new()
    }

    /// Returns the replicas that are behind their groups and make no progress, by node.
    fn stuck_replicas(&self) -> Vec<replication::StuckReplicas> {
        Vec::new()
    }

    /// Returns the groups that would have no majority if this node stopped now. May wait for the network.
    fn critical_groups(&self) -> BoxFuture<Vec<CriticalGroup>> {
        Box::pin(async { Vec::new() })
    }

    /// Returns how far the logs of a group's replicas are, each with its node's id, as far as nodes answer. Waits for the
    /// network.
    fn logs_of(&self, _group: GroupId) -> BoxFuture<Vec<(u64, LogFigures)>> {
        Box::pin(async { Vec::new() })
    }

    /// Returns the connections, channels or consumers of all nodes that answer. May wait for the network.
    fn clients(&self, what: ClientsOf) -> BoxFuture<Vec<Value>>;

    /// Asks another node for some of its clients (`None`: all others), and returns the answers that come, each with the
    /// node's id. Waits for the network.
    fn ask_clients(&self, _node: Option<u64>, _question: ClientsQuestion) -> BoxFuture<Vec<(u64, ClientsAnswer)>> {
        Box::pin(async { Vec::new() })
    }

    /// Gives an order to the cluster. Returns, in words, what was done or what the order waits for. May wait for the
    /// network.
    fn order(&self, order: ClusterOrder) -> BoxFuture<Result<String, OrderError>>;

    /// Returns the zones of the nodes that have one, by the nodes' ids.
    fn zones(&self) -> BTreeMap<u64, String> {
        BTreeMap::new()
    }

    /// Notes whether a drain of this node, which is ordered next, is to end when the node is started again.
    fn note_drain(&self, _until_restart: bool) -> BoxFuture<io::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    /// Ends a drain of this node that was to last until it is started again. Called once, when the node is up. Waits for
    /// a majority.
    fn end_drain(&self) -> BoxFuture<()> {
        Box::pin(async {})
    }

    /// Closes the connection of that name, at whichever node it is. Returns whether there was one. May wait for the
    /// network.
    fn close_connection(&self, name: &str, reason: &str) -> BoxFuture<bool>;

    /// Closes a user's connections to the other nodes. May wait for the network.
    fn close_connections_of_user(&self, _user: &str, _reason: &str) -> BoxFuture<()> {
        Box::pin(async {})
    }

    /// Brings gauges up to date that nothing else updates. Called before each scrape.
    fn refresh_metrics(&self);
}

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
    /// Below this free space, publishers are blocked. Unit: bytes.
    pub disk_free_limit: u64,
    /// The protocols that the node listens for now (`amqp`, `http`, `clustering`), and at which addresses.
    pub listeners: Vec<(&'static str, SocketAddr)>,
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
