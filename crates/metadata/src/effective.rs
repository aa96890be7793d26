//! The settings that are in force for a queue or an exchange: its declared arguments, its policy and its operator
//! policy, merged key by key.
//!
//! Of numeric limits the smallest is in force. Where a policy and an argument have different values for another
//! setting, RabbitMQ's rules decide: the argument wins, except where a policy must be able to change a declared queue.

pub(crate) mod deduplication;
pub(crate) mod groups;
mod queue;
mod sources;

use types::{FieldValue, ShortStr};

use crate::{AppliedPolicies, Exchange, QueueType, exchange::ALTERNATE};

pub use deduplication::{Deduplication, KeySource};
pub use groups::{GroupKey, MessageGroups};
pub(crate) use queue::settings as queue_settings;

/// The policy key by which a classic queue has no implicit priorities and adds no `x-delivery-count`, as in RabbitMQ.
pub const RABBITMQ_CLASSIC: &str = "rabbitmq-classic";

/// The settings that are in force for a queue.
#[derive(Clone, Debug, PartialEq)]
pub struct QueueSettings {
    /// Time to live of a message. Unit: milliseconds.
    pub message_ttl_ms: Option<u64>,
    /// How long the queue lives unused. Unit: milliseconds.
    pub expires_ms: Option<u64>,
    /// Most ready messages.
    pub max_length: Option<u64>,
    /// Most bytes in the bodies of ready messages.
    pub max_length_bytes: Option<u64>,
    /// What happens when a message exceeds `max_length` or `max_length_bytes`.
    pub overflow: Overflow,
    /// The exchange that gets the queue's dead messages; the empty name is the default exchange.
    pub dead_letter_exchange: Option<ShortStr>,
    /// The routing key that dead messages get; `None`: they keep their own.
    pub dead_letter_routing_key: Option<ShortStr>,
    /// How dead messages are forwarded. At-least-once only where there is a dead letter exchange and `overflow` rejects
    /// new messages.
    pub dead_letter_strategy: DeadLetterStrategy,
    /// Set if at-least-once is requested, but there is no dead letter exchange.
    pub lacks_dead_letter_exchange: bool,
    /// The highest priority of a message, where an argument or a policy sets it.
    pub max_priority: Option<u8>,
    /// Set if `max_priority` comes from a policy, and so may change while messages wait.
    pub is_priority_by_policy: bool,
    /// Set for a classic queue with the policy key [`RABBITMQ_CLASSIC`].
    pub is_rabbitmq_classic: bool,
    /// Whether only one consumer at a time gets messages.
    pub single_active_consumer: bool,
    /// Most deliveries of a message that may fail. `None`: no limit. Queues that were declared `quorum` have 20 unless
    /// something else is set.
    pub delivery_limit: Option<u32>,
    /// Set if that limit is the default, which no argument or policy has chosen.
    pub is_default_delivery_limit: bool,
    /// How long returned messages wait before they are delivered again; `None`: not at all.
    pub delayed_retry: Option<DelayedRetry>,
    /// How duplicates are recognised.
    pub deduplication: Option<Deduplication>,
    /// Its message groups.
    pub groups: Option<MessageGroups>,
    /// Set if an MQTT session drops messages at QoS 0 while it is offline.
    pub drops_qos0_offline: bool,
    /// How long a consumer may hold a message. Unit: milliseconds. `None`: this queue sets no limit (0 is taken as
    /// `None`).
    pub consumer_timeout_ms: Option<u64>,
    /// How long a consumer keeps its messages while its node is unreachable. Unit: milliseconds. `None`: the cluster's
    /// grace period.
    pub consumer_disconnected_timeout_ms: Option<u64>,
    /// Whether the queue is deleted when its last consumer ends.
    pub auto_delete: bool,
    /// Where the queue's leader is placed when the queue is created.
    pub leader_locator: LeaderLocator,
    /// Number of replicas that the queue asks to start with. A queue has those of its group; the broker warns about a
    /// difference.
    pub initial_group_size: Option<u32>,
    /// Number of replicas that the queue asks to grow to. It is treated like `initial_group_size`.
    pub target_group_size: Option<u32>,
    /// Name of the policy that applies, for listings.
    pub policy: Option<ShortStr>,
    /// Name of the operator policy that applies, for listings.
    pub operator_policy: Option<ShortStr>,
}

/// What happens when a queue is full.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Overflow {
    /// The queue drops its oldest messages. They become dead letters if the queue has a dead letter exchange.
    #[default]
    DropHead,
    /// The queue rejects new messages.
    RejectPublish,
    /// The queue rejects new messages, and they become dead letters.
    RejectPublishDlx,
}

/// How surely dead messages reach the queues that they are forwarded to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DeadLetterStrategy {
    /// A dead message that cannot be delivered is parked in its queue. Before data format 6 it is dropped.
    #[default]
    Park,
    /// A dead message that cannot be delivered is dropped.
    AtMostOnce,
    /// A dead message stays in its queue until the target queues have confirmed it.
    AtLeastOnce,
}

/// How long returned messages wait: `min_ms` times the number of deliveries that failed (at least once), at most
/// `max_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DelayedRetry {
    /// Which of the returned messages wait.
    pub kind: DelayedRetryKind,
    /// The shortest wait; not zero. Unit: milliseconds.
    pub min_ms: u64,
    /// The longest wait. Unit: milliseconds. `None`: no bound.
    pub max_ms: Option<u64>,
}

/// Which returned messages wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DelayedRetryKind {
    /// All returned messages wait.
    All,
    /// Messages wait whose delivery failed.
    Failed,
    /// Messages wait that were returned without a failure.
    Returned,
}

/// Where the leader of a new queue is to be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LeaderLocator {
    /// On the node of the client that declares it.
    #[default]
    ClientLocal,
    /// On any node, so that queues are spread evenly.
    Balanced,
}

/// The settings that are in force for an exchange.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExchangeSettings {
    /// The alternate exchange, which gets the messages that this one cannot route.
    pub alternate: Option<ShortStr>,
    /// Name of the policy that applies, for listings.
    pub policy: Option<ShortStr>,
    /// Name of the operator policy that applies, for listings.
    pub operator_policy: Option<ShortStr>,
}

impl QueueSettings {
    /// Returns whether a queue of this type adds no `x-delivery-count`, like RabbitMQ's classic queues. Some clients refuse a
    /// header that is a number.
    pub fn hides_delivery_count(&self, declared: QueueType) -> bool {
        let counts_deliveries = self.delivery_limit.is_some() || self.delayed_retry.is_some();
        self.is_rabbitmq_classic || (declared == QueueType::Classic && !counts_deliveries)
    }

    /// Returns the replica count that a new queue asks for, if any.
    pub fn replicas(&self) -> Option<crate::Replicas> {
        self.target_group_size.or(self.initial_group_size).filter(|count| *count > 0).map(crate::Replicas::at_least)
    }

    /// Returns whether a queue works the same under both settings, and gets the same warnings. The names of the policies do not matter.
    pub fn has_same_effect(&self, other: &QueueSettings) -> bool {
        let named = QueueSettings {
            policy: self.policy.clone(),
            operator_policy: self.operator_policy.clone(),
            ..other.clone()
        };
        *self == named
    }
}

pub(crate) fn exchange_settings(exchange: &Exchange, applied: Option<&AppliedPolicies>) -> ExchangeSettings {
    let by_policy = || match applied?.value(ALTERNATE)? {
        FieldValue::LongStr(name) => ShortStr::from_bytes(name.clone()).ok(),
        _ => None,
    };
    ExchangeSettings {
        alternate: exchange.alternate().or_else(by_policy),
        policy: applied.and_then(|applied| applied.policy_name().cloned()),
        operator_policy: applied.and_then(|applied| applied.operator_name().cloned()),
    }
}
