//! `/api/overview`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Counters, Listener, MessageCounts};

/// The cluster, as one node sees it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Overview {
    /// The node that answers.
    pub node: String,
    /// The global parameter of this name, which can be any JSON, or else the configured name.
    pub cluster_name: Value,
    /// The global parameter of this name.
    pub cluster_tags: Value,
    /// The product that the node announces to clients.
    pub product_name: String,
    /// The version that it announces.
    pub product_version: String,
    /// The version of its binary.
    pub quorate_version: Option<String>,
    /// The commit from which that was built.
    pub quorate_commit: Option<String>,
    /// The version of RabbitMQ whose API it serves.
    pub rabbitmq_version: String,
    /// The same as `rabbitmq_version`.
    pub management_version: String,
    /// The type of queues in virtual hosts that have no default.
    pub default_queue_type: String,
    /// A description of each active alarm.
    pub alarms: Vec<String>,
    /// The listening sockets that the caller may see.
    pub listeners: Vec<Listener>,
    /// Those for HTTP, in the form of RabbitMQ's web contexts.
    pub contexts: Vec<Value>,
    /// The numbers of objects.
    pub object_totals: ObjectTotals,
    /// The messages in all queues and streams.
    pub queue_totals: MessageCounts,
    /// The same without those that streams retain; older nodes do not report it.
    pub backlog: Option<MessageCounts>,
    /// What clients have done with messages.
    pub message_stats: Counters,
    /// How many connections, channels and queues were created and removed.
    pub churn_rates: Counters,
}

/// The numbers of objects in the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ObjectTotals {
    /// Client connections.
    pub connections: u64,
    /// Their channels.
    pub channels: u64,
    /// Their consumers.
    pub consumers: u64,
    /// Queues and streams.
    pub queues: usize,
    /// Exchanges, without the default ones.
    pub exchanges: usize,
}
