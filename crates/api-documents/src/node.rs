//! An item of `/api/nodes`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A member of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Node {
    /// The node's name.
    pub name: String,
    /// Its number in the cluster.
    pub id: u64,
    /// Always `disc`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its address for other nodes.
    pub address: String,
    /// Its availability zone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its state as a member, such as `up` or `draining`.
    pub state: String,
    /// Whether the node that answers can reach it.
    pub running: bool,
    /// Whether it is in maintenance.
    pub being_drained: bool,
    /// What it reports of itself, if it is running.
    #[serde(flatten)]
    pub report: Option<NodeReport>,
}

/// What a node reports of itself. Sizes are in bytes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeReport {
    /// The id of its process.
    pub os_pid: String,
    /// Milliseconds since it started.
    pub uptime: Option<u64>,
    /// The format of its stored data.
    pub data_format: u32,
    /// Its data directory.
    pub data_dir: String,
    /// Its resident memory.
    pub mem_used: Option<u64>,
    /// The memory above which publishers are blocked.
    pub mem_limit: Option<u64>,
    /// Whether the memory alarm is raised.
    pub mem_alarm: bool,
    /// The free space of its disk.
    pub disk_free: Option<u64>,
    /// The free space below which publishers are blocked.
    pub disk_free_limit: Option<u64>,
    /// Whether the disk alarm is raised.
    pub disk_free_alarm: bool,
    /// The members that it cannot reach.
    pub unreachable_nodes: Vec<String>,
    /// The version that it announces to clients.
    pub product_version: String,
    /// The version of its binary.
    pub quorate_version: String,
    /// The commit from which that was built.
    pub quorate_commit: Option<String>,
    /// Its listening sockets.
    pub listeners: Vec<Listener>,
}

/// A listening socket.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Listener {
    /// The node's name.
    pub node: String,
    /// The protocol by RabbitMQ's name, such as `amqp/ssl`.
    pub protocol: String,
    /// Further protocols on the same port.
    pub other_protocols: Vec<String>,
    /// The address to which it is bound.
    pub ip_address: String,
    /// The TCP port.
    pub port: u16,
    /// Whether it requires TLS.
    pub tls: bool,
    /// Always empty.
    pub socket_opts: Value,
}
