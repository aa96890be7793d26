//! Counts of messages, and their rates.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Counters by name. `NAME_details` has the rate of the counter `NAME`, and its samples if they were requested.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Counters(pub Map<String, Value>);

/// The messages in a queue, a virtual host or the cluster.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MessageCounts {
    /// The messages in all states, including delayed ones and dead letters that have not reached their targets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    /// Messages that wait for a consumer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_ready: Option<u64>,
    /// Messages that consumers hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_unacknowledged: Option<u64>,
    /// The rate and samples of `messages`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_details: Option<Value>,
    /// The rate and samples of `messages_ready`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_ready_details: Option<Value>,
    /// The rate and samples of `messages_unacknowledged`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages_unacknowledged_details: Option<Value>,
}

impl Counters {
    /// Returns a counter's growth per second.
    pub fn rate(&self, name: &str) -> Option<f64> {
        self.0.get(&format!("{name}_details"))?["rate"].as_f64()
    }
}

impl MessageCounts {
    /// Sets the three counts.
    pub fn with(self, ready: u64, unacknowledged: u64) -> Self {
        MessageCounts {
            messages: Some(ready + unacknowledged),
            messages_ready: Some(ready),
            messages_unacknowledged: Some(unacknowledged),
            ..self
        }
    }
}
