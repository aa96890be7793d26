//! An item of `/api/queues`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Counters, MessageCounts};

/// A queue or stream.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Queue {
    /// The name, with invalid UTF-8 replaced.
    pub name: String,
    /// The virtual host.
    pub vhost: String,
    /// `classic`, `quorum` or `stream`.
    #[serde(rename = "type")]
    pub kind: String,
    /// `mqtt-state` for the queue that holds MQTT's sessions, wills and retained messages.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Whether it survives a restart.
    pub durable: bool,
    /// Whether it is deleted after its last consumer.
    pub auto_delete: bool,
    /// Whether it belongs to one connection.
    pub exclusive: bool,
    /// That connection, if it is on the node that answers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner_pid_details: Option<Value>,
    /// Always false: the broker's own queues are not listed.
    pub internal: bool,
    /// Always false, for the same reason.
    pub internal_owner: bool,
    /// The arguments of its declaration.
    pub arguments: Value,
    /// The policy that applies.
    pub policy: Option<String>,
    /// The operator policy that applies.
    pub operator_policy: Option<String>,
    /// The keys of both policies, merged.
    pub effective_policy_definition: Value,
    /// How often a message may be redelivered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delivery_limit: Option<DeliveryLimit>,
    /// `running`, `minority` or `down`.
    pub state: String,
    /// The node that leads its group.
    pub leader: Option<String>,
    /// The same as `leader`.
    pub node: Option<String>,
    /// The nodes that have a replica.
    pub members: Vec<String>,
    /// The members that are running.
    pub online: Vec<String>,
    /// The Raft group of a replicated queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<u32>,
    /// The replica count of that group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group_size: Option<usize>,
    /// Set while an operator has paused its deliveries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// A move to another group that is in progress.
    #[serde(rename = "move")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub moving: Option<Value>,
    /// Its messages.
    #[serde(flatten)]
    pub counts: MessageCounts,
    /// The number of consumers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consumers: Option<u32>,
    /// What clients have done with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_stats: Option<Counters>,
    /// Sizes and other statistics, if they are requested and known.
    #[serde(flatten)]
    pub statistics: Option<QueueStatistics>,
    /// The offsets of a stream.
    #[serde(flatten)]
    pub offsets: Option<StreamOffsets>,
    /// The segments of a stream.
    #[serde(flatten)]
    pub storage: Option<StreamStorage>,
    /// The fields that lists do not have.
    #[serde(flatten)]
    pub details: Option<QueueDetails>,
}

/// The limit on redeliveries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum DeliveryLimit {
    /// A quorum queue has no limit.
    Unlimited,
    /// The most redeliveries of one message.
    #[serde(untagged)]
    Count(u32),
}

/// Accounts for every message since a queue was declared: `published` is the sum of `consumed`, `held` and `discarded`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fates {
    /// The messages that the queue has accepted, including the dead letters of other queues.
    pub published: u64,
    /// Those that were acknowledged.
    pub consumed: u64,
    /// Those that are ready, unacknowledged or delayed.
    pub held: u64,
    /// The others.
    pub discarded: Discarded,
    /// Those of the discarded ones that the queue still keeps, since they have nowhere to go.
    #[serde(default)]
    pub parked: u64,
}

/// The messages that have left a queue unconsumed, by reason. The first four become dead letters if it has an exchange for them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Discarded {
    /// A consumer has rejected them.
    pub rejected: u64,
    /// Their time to live was over.
    pub expired: u64,
    /// The queue was full.
    pub maxlen: u64,
    /// Too many of their deliveries have failed.
    pub delivery_limit: u64,
    /// They were purged, or dropped as lost.
    pub purged: u64,
    /// The queue remembered their keys.
    pub duplicate: u64,
    /// Their MQTT session was offline.
    pub offline: u64,
}

impl Discarded {
    /// Returns each count with the name of its reason.
    pub fn by_reason(&self) -> [(&'static str, u64); 7] {
        [
            ("rejected", self.rejected),
            ("expired", self.expired),
            ("maxlen", self.maxlen),
            ("delivery_limit", self.delivery_limit),
            ("purged", self.purged),
            ("duplicate", self.duplicate),
            ("offline", self.offline),
        ]
    }
}

/// The statistics of a queue. Sizes are those of bodies, in bytes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct QueueStatistics {
    /// The messages that wait; a stream's retained messages do not.
    pub backlog: MessageCounts,
    /// The size of all messages.
    pub message_bytes: u64,
    /// The size of ready messages.
    pub message_bytes_ready: u64,
    /// The size of unacknowledged messages.
    pub message_bytes_unacknowledged: u64,
    /// The messages of a replicated queue.
    pub messages_persistent: u64,
    /// Their size.
    pub message_bytes_persistent: u64,
    /// The messages of an in-memory queue.
    pub messages_ram: u64,
    /// Their size.
    pub message_bytes_ram: u64,
    /// Those of them that are ready.
    pub messages_ready_ram: u64,
    /// Those of them that are unacknowledged.
    pub messages_unacknowledged_ram: u64,
    /// Messages that wait for their delay or their next attempt, or whose bodies are lost.
    #[serde(default)]
    pub messages_delayed: u64,
    /// Their size.
    #[serde(default)]
    pub message_bytes_delayed: u64,
    /// Dead letters that have not reached their targets.
    pub messages_dlx: u64,
    /// Their size.
    pub message_bytes_dlx: u64,
    /// Those of them that have nowhere to go.
    #[serde(default)]
    pub messages_parked: u64,
    /// The fate of all its messages; `None` for a stream, and while only an older version reports on the queue.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message_fates: Option<Fates>,
    /// The memory of one replica, in bytes.
    pub memory: u64,
    /// The share of the last minute in which no message waited for a consumer.
    pub consumer_utilisation: f64,
    /// The same as `consumer_utilisation`.
    pub consumer_capacity: f64,
    /// The `timestamp` property of the oldest message.
    pub head_message_timestamp: Option<u64>,
    /// The time since the oldest message became ready, in seconds.
    pub head_message_age: Option<u64>,
    /// The time of the last activity of an idle queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub idle_since: Option<String>,
    /// The exclusive consumer; lists do not report it.
    pub exclusive_consumer_tag: Option<String>,
    /// The single active consumer; lists do not report it.
    pub single_active_consumer_tag: Option<String>,
}

/// The offsets that a stream retains.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StreamOffsets {
    /// The oldest message.
    pub first_offset: u64,
    /// The last message that was written.
    pub committed_offset: Option<u64>,
    /// The next message to be written.
    pub next_offset: u64,
}

/// The stored data of a stream. Times are milliseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StreamStorage {
    /// The number of segments.
    pub segments: u64,
    /// When the oldest message arrived.
    pub first_timestamp: Option<u64>,
    /// When the newest message arrived.
    pub last_timestamp: Option<u64>,
}

/// The fields that only the request for a single queue returns.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct QueueDetails {
    /// The consumers, unless statistics are disabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consumer_details: Option<Vec<Value>>,
    /// Always empty: publishes are not counted by exchange.
    pub incoming: Vec<Value>,
    /// Always empty: deliveries are not counted by channel.
    pub deliveries: Vec<Value>,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn counts_that_are_missing_stay_missing() {
        let queue: Queue = serde_json::from_value(json!({"name": "q", "messages_ready": 2, "later": 1})).unwrap();
        let written = json!(queue);
        assert_eq!(written["messages_ready"], 2);
        for field in ["messages", "consumers", "message_bytes", "first_offset"] {
            assert_eq!(written.get(field), None, "{field}");
        }
    }

    #[test]
    fn a_delivery_limit_is_a_number_or_a_word() {
        let limits = [DeliveryLimit::Count(20), DeliveryLimit::Unlimited];
        assert_eq!(json!(limits), json!([20, "unlimited"]));
        assert_eq!(serde_json::from_value::<Vec<DeliveryLimit>>(json!(limits)).unwrap(), limits);
    }
}
