//! The traits through which the HTTP server reads the node's state and changes it. None has a default method.
//!
//! The methods are called on the runtime's threads (`refresh_metrics` on its blocking pool). Those that do not return a
//! future must not wait for the network or for a disk.

use std::{collections::BTreeMap, io};

use queue::QueueStats;
use replication::{CriticalGroup, LogFigures, ResourceLimits, StuckReplicas};
use serde_json::Value;
use types::{GroupId, QueueId};

use super::{
    AlarmView, BoxFuture, ClusterOrder, ClusterView, EventsQuestion, LoginsOf, LostMajorityView, OrderError,
    ProcessView, ProductView, QueueView, ReplicaView, StatisticsQuestion, StoredQuestion, question::ClientsQuestion,
};

/// All that the HTTP server needs of the node. It is implemented for each type that has the parts.
pub trait NodeAccess:
    Health + Topology + LocalReplicas + LocalProcess + Peers + Control + Send + Sync + 'static
{
}

impl<T: Health + Topology + LocalReplicas + LocalProcess + Peers + Control + Send + Sync + 'static> NodeAccess for T {}

/// The checks behind probes and alarms.
pub trait Health {
    /// Says why the node serves no client because of the cluster's data format; `None` if it may.
    fn unserved_format(&self) -> Option<String> {
        None
    }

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
    fn startup(&self) -> Result<(), Vec<String>>;

    /// Returns the groups that can decide nothing, since most of their voters are missing; `None` when there are none.
    fn lost_majority(&self) -> Option<LostMajorityView>;

    /// Returns why this node's users and queues may be outdated, while it has not reached its cluster since it started.
    fn outdated(&self) -> Option<String> {
        None
    }

    /// Returns the alarms that are in force in the cluster, in words.
    fn alarms(&self) -> Vec<String>;

    /// Returns the nodes that are low on memory or disk.
    fn standing_alarms(&self) -> Vec<AlarmView>;

    /// Returns the replicas that are behind their groups and make no progress, by node.
    fn stuck_replicas(&self) -> Vec<StuckReplicas>;

    /// Returns the groups that would have no majority if this node stopped now. May wait for the network.
    fn critical_groups(&self) -> BoxFuture<Vec<CriticalGroup>>;
}

/// The members and groups of the cluster, as this node knows them.
pub trait Topology {
    /// Returns the id of the node that answers.
    fn node_id(&self) -> u64;

    /// Returns the id that the cluster got when it was founded.
    fn cluster_id(&self) -> String;

    /// Returns all nodes and groups.
    fn cluster(&self) -> ClusterView;

    /// Returns the zones of the nodes that have one, by the nodes' ids.
    fn zones(&self) -> BTreeMap<u64, String>;

    /// Returns where a queue lives, or `None` when there is no such queue.
    fn queue(&self, vhost: &str, name: &str) -> Option<QueueView>;
}

/// The replicas on this node.
pub trait LocalReplicas {
    /// Returns a hash of the state of each replica on this node. Takes time in the size of the state, on the blocking
    /// pool.
    fn replicas(&self) -> BoxFuture<Vec<ReplicaView>>;

    /// Returns a queue's figures from this node's replica; `None` when the node has no replica of it.
    fn queue_stats(&self, group: GroupId, queue: QueueId) -> Option<QueueStats>;

    /// Returns the memory of this node's replica of a queue; `None` when it has none. Unit: bytes.
    fn queue_memory(&self, group: GroupId, queue: QueueId) -> Option<u64>;

    /// Calls `visit` with the figures of each queue of which this node has a replica. Takes time in their number, on the
    /// blocking pool.
    fn visit_queues(&self, visit: &mut dyn FnMut(GroupId, QueueId, &QueueStats));

    /// Returns how far the logs of this node's replicas are.
    fn log_figures(&self) -> Vec<LogFigures>;
}

/// The node's process.
pub trait LocalProcess {
    /// Returns the names and the version that the node shows to clients.
    fn product(&self) -> ProductView;

    /// Returns figures of the node's process.
    fn process(&self) -> ProcessView;

    /// Returns the node's figures, in the form of `/api/nodes`, for other nodes to show.
    fn document(&self) -> Value;

    /// Brings gauges up to date that nothing else updates. Called before each scrape.
    fn refresh_metrics(&self);
}

/// Requests to the other nodes.
pub trait Peers {
    /// Asks the other nodes what their clients do, and returns the answers that come, each with the node's id. Waits for
    /// the network.
    fn ask_statistics(&self, question: StatisticsQuestion) -> BoxFuture<Vec<(u64, Value)>>;

    /// Asks the other nodes what has happened there lately, and returns the answers that come, each with the node's id. Waits
    /// for the network.
    fn ask_events(&self, question: EventsQuestion) -> BoxFuture<Vec<(u64, Value)>>;

    /// Asks another node for some of its clients (`None`: all others), and returns the answers that come, each with the
    /// node's id. Waits for the network.
    fn ask_clients(&self, node: Option<u64>, question: ClientsQuestion) -> BoxFuture<Vec<(u64, bytes::Bytes)>>;

    /// Returns what another node has counted of its logins; `None` when it does not answer. Waits for the network.
    fn logins(&self, node: u64, what: LoginsOf) -> BoxFuture<Option<Value>>;

    /// Returns the other nodes' hashes of stored messages, by their ids. Waits for the network.
    fn stored(&self, question: StoredQuestion) -> BoxFuture<Vec<(u64, Value)>>;

    /// Returns how far the logs of a group's replicas are, each with its node's id, as far as nodes answer. Waits for the
    /// network.
    fn logs_of(&self, group: GroupId) -> BoxFuture<Vec<(u64, LogFigures)>>;

    /// Lets another node, or all, forget how their figures were in the past. Waits for the network.
    fn forget_past(&self, node: Option<u64>) -> BoxFuture<()>;

    /// Closes the connection of that name, at whichever node it is. Returns whether there was one. May wait for the
    /// network.
    fn close_connection(&self, name: &str, reason: &str) -> BoxFuture<bool>;

    /// Closes a user's connections to the other nodes. May wait for the network.
    fn close_connections_of_user(&self, user: &str, reason: &str) -> BoxFuture<()>;
}

/// Changes to the cluster and to this node.
pub trait Control {
    /// Gives an order to the cluster. Returns, in words, what was done or what the order waits for. May wait for the
    /// network.
    fn order(&self, order: ClusterOrder) -> BoxFuture<Result<String, OrderError>>;

    /// Notes whether a drain of this node, which is ordered next, is to end when the node is started again.
    fn note_drain(&self, until_restart: bool) -> BoxFuture<io::Result<()>>;

    /// Ends a drain of this node that was to last until it is started again. Called once, when the node is up. Waits for
    /// a majority.
    fn end_drain(&self) -> BoxFuture<()>;

    /// Sets at how much memory and free disk this node blocks publishers. The limits hold until the node stops.
    fn set_resource_limits(&self, limits: ResourceLimits);
}
