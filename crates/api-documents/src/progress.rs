//! `/api/quorate/queues/{vhost}/{name}/progress`.

use serde::{Deserialize, Serialize};

use crate::MessageCounts;

/// Why a queue's messages wait, and who holds those that were delivered.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct QueueProgress {
    /// The messages at the moment of the examination; `None` for a stream or an unavailable queue, which are not examined.
    pub counts: Option<MessageCounts>,
    /// The reasons that were found. Several can hold at once.
    pub reasons: Vec<WaitReason>,
    /// The oldest unacknowledged messages, the oldest first.
    pub unacknowledged: Vec<HeldMessage>,
    /// Some message groups whose ready messages wait for the consumer that holds an earlier one.
    pub held_groups: Vec<HeldGroup>,
}

/// One reason why messages wait.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct WaitReason {
    /// A fixed name for programs, such as `prefetch_full`.
    pub kind: String,
    /// The reason, in sentences.
    pub cause: String,
    /// What an operator can do.
    pub next_step: String,
}

/// A message that was delivered and is not acknowledged. Its properties are left out for a caller who may not read the queue,
/// and for a large message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HeldMessage {
    /// Who holds it.
    pub holder: Holder,
    /// The size of its body, in bytes.
    pub bytes: u32,
    /// Whether it was delivered before.
    pub redelivered: bool,
    /// The time since it first became ready, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub age: Option<u64>,
    /// The time since its delivery, in seconds. It is only recorded for a consumer with a timeout.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_for: Option<u64>,
    /// Its routing key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub routing_key: Option<String>,
    /// Its `message_id` property.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_id: Option<String>,
    /// The name of its message group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_group: Option<String>,
}

/// A message group that one consumer holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HeldGroup {
    /// The first unacknowledged message of the group, with the group's name and its holder.
    pub message: HeldMessage,
    /// The number of its messages that wait.
    pub waiting: u64,
    /// Set if more wait than were counted.
    pub has_more: bool,
}

/// The consumer that holds a message. Only its id is known if it was cancelled, or if its node does not answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Holder {
    /// The `consumer_id` in the list of consumers; `None` for `basic.get`.
    pub consumer_id: Option<String>,
    /// The node to which its client is connected.
    pub node: String,
    /// Its tag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consumer_tag: Option<String>,
    /// The name of its channel.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub channel: Option<String>,
    /// Its user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}
