//! Items of `/api/exchanges` and `/api/bindings`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::Counters;

/// An exchange.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Exchange {
    /// The name; empty for the default exchange.
    pub name: String,
    /// The virtual host.
    pub vhost: String,
    /// The type, such as `topic`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Whether it was declared as durable.
    pub durable: bool,
    /// Whether it is deleted with its last binding.
    pub auto_delete: bool,
    /// Whether only other exchanges may publish to it.
    pub internal: bool,
    /// The arguments of its declaration.
    pub arguments: Value,
    /// The policy that applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<String>,
    /// The messages that an `x-delayed-message` exchange holds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_delayed: Option<u64>,
    /// The messages that it has received and routed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_stats: Option<Counters>,
}

/// A binding.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Binding {
    /// The virtual host.
    pub vhost: String,
    /// The exchange that routes by it.
    pub source: String,
    /// The queue or exchange that receives the messages.
    pub destination: String,
    /// `queue` or `exchange`.
    pub destination_type: String,
    /// The key or pattern.
    pub routing_key: String,
    /// Its arguments.
    pub arguments: Value,
    /// Identifies it in a path, among the bindings between the same two ends.
    pub properties_key: String,
}
