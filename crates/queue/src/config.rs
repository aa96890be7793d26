//! The settings of a queue that its machine acts on: declared arguments and policies, merged by whoever proposes them.

/// The settings of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct QueueConfig {
    /// Longest time that a message may be ready. Zero: a message is dead unless a consumer takes it at once. Unit:
    /// milliseconds.
    pub message_ttl_ms: Option<u64>,
    /// How long the queue lives without a consumer, a [`Get`](crate::Command::Get) or a
    /// [`Touch`](crate::Command::Touch). Zero marks a [stream of data format 2](QueueConfig::of_stream). Unit:
    /// milliseconds.
    pub expires_ms: Option<u64>,
    /// Most ready messages. Where `dead_letter` is at-least-once and `overflow` rejects, waiting dead letters count
    /// too.
    pub max_length: Option<u64>,
    /// Most bytes in the bodies of the messages that `max_length` counts.
    pub max_length_bytes: Option<u64>,
    /// What happens when a message exceeds `max_length` or `max_length_bytes`.
    pub overflow: Overflow,
    /// How the queue's dead messages are forwarded to its dead letter exchange; `None` drops them.
    pub dead_letter: Option<DeadLetterStrategy>,
    /// The highest priority of a message. `Some(n)`: priorities are 0 to n, and 0 for messages without one. `None`:
    /// priorities are 0 to 31, and 4 for messages without one.
    pub max_priority: Option<u8>,
    /// Set if `max_priority` may come and go. Its priorities then start at 4, so that messages without one keep their order.
    /// From data format 4 on.
    pub is_priority_by_policy: bool,
    /// Whether only one consumer at a time gets messages.
    pub single_active_consumer: bool,
    /// Whether the queue ends with its last consumer, however that consumer ends.
    pub auto_delete: bool,
    /// Most deliveries of a message that may fail; one more, and the message dies. `None`: no limit.
    pub delivery_limit: Option<u32>,
    /// Set if no user has chosen that limit. A message that dies by it is then parked where there is no dead letter exchange.
    /// From data format 6 on.
    pub parks_at_limit: bool,
    /// How long returned messages wait before they are delivered again; `None`: not at all.
    pub delayed_retry: Option<DelayedRetry>,
    /// How long the queue remembers the keys of messages; `None` ignores them. From data format 4 on.
    pub deduplication: Option<Deduplication>,
    /// The messages that it takes while it has no consumer. From data format 4 on.
    pub offline: Offline,
    /// `None` if it has no message groups. From data format 4 on.
    pub grouping: Option<Box<Grouping>>,
    /// Set if neither consumers nor `basic.get` are given messages. From data format 4 on.
    pub is_paused: bool,
    /// Set for the type `quorum`, in which priority 0 is below no priority, and a message that keeps coming back goes to the
    /// tail. From data format 5 on.
    pub is_quorum: bool,
}

/// How long a queue drops further messages with the [key](crate::DeduplicationKey) of one that it has taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Deduplication {
    /// While that message is ready, delayed or unacknowledged.
    WhileQueued,
    /// Until the key is too old, or too many have come since.
    Window {
        /// The most keys.
        keys_max: u64,
        /// The age at which a key is forgotten. Unit: milliseconds.
        ttl_ms: Option<u64>,
    },
}

impl Deduplication {
    /// Returns a window if there is a size for it.
    pub fn new(keys_max: Option<u64>, ttl_ms: Option<u64>) -> Self {
        keys_max.map_or(Deduplication::WhileQueued, |keys_max| Deduplication::Window { keys_max, ttl_ms })
    }
}

/// What happens when a queue is full.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Overflow {
    /// The queue drops its oldest messages, of the lowest priority first. They become dead letters if the queue has a
    /// dead letter exchange.
    #[default]
    DropHead,
    /// The queue rejects new messages.
    RejectPublish,
    /// The queue rejects new messages, and they become dead letters.
    RejectPublishDlx,
}

/// What becomes of a dead letter that cannot be routed, or that a target queue rejects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DeadLetterStrategy {
    /// The dead letter is dropped.
    #[default]
    AtMostOnce,
    /// The dead letter stays in its queue, and is sent again until all target queues have taken it.
    AtLeastOnce,
    /// The dead letter is parked in its queue. From data format 6 on.
    Park,
}

/// How long returned messages wait: `min_ms` times the number of deliveries that failed (at least once), at most
/// `max_ms`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct DelayedRetry {
    /// Which of the returned messages wait.
    pub kind: RetryKind,
    /// The shortest wait. Unit: milliseconds.
    pub min_ms: u64,
    /// The longest wait. Unit: milliseconds. `None`: no bound.
    pub max_ms: Option<u64>,
}

/// Which returned messages wait.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RetryKind {
    /// All returned messages wait.
    #[default]
    All,
    /// Messages wait whose delivery failed (`basic.reject`, a lost session).
    Failed,
    /// Messages wait that were returned without a failure (`basic.nack`).
    Returned,
}

/// The treatment of new messages while a queue has no consumer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Offline {
    /// All are stored.
    #[default]
    Keep,
    /// Those with [`is_qos0`](crate::EnqueueOptions::is_qos0) are dropped.
    DropQos0,
    /// All are dropped.
    DropAll,
}

/// The message groups of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Grouping {
    /// Names the part of a message that is its key. Only the leader interprets it.
    pub key: types::ShortStr,
    /// Set if a group's messages are delivered in order, and are with one consumer at a time.
    pub is_ordered: bool,
    /// Set if groups are served in turn.
    pub is_fair: bool,
}
