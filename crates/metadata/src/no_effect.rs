//! The policy keys and queue arguments that are accepted but have no effect, with the reasons for warnings.

use crate::{
    Queue,
    effective::{deduplication, groups},
    stream,
};

const EXACT_FILTERS: &str = "stream filters are exact";
const NOT_REPLICATED: &str = "the queue is not replicated";
const LOCATOR: &str = "x-queue-leader-locator";

/// Prefixes of the policy keys that have no effect, each group with its reason.
pub const POLICY_KEYS_WITHOUT_EFFECT: [(&[&str], &str); 5] = [
    (&["ha-"], "durable queues are always replicated"),
    (&["stream-filter-size-bytes"], EXACT_FILTERS),
    (&["shards-per-node", "routing-key"], "sharded exchanges are not supported"),
    (&["queue-mode", "queue-version", "max-in-memory-"], "messages of durable queues are always on disk"),
    (&["queue-master-locator"], "use 'queue-leader-locator'"),
];

const OF_STREAMS: [(&str, &str); 4] = [
    ("x-stream-filter-size-bytes", EXACT_FILTERS),
    ("x-consumer-timeout", "consumers of a stream do not time out"),
    ("x-delayed-retry-min", "a stream does not requeue messages"),
    ("x-delayed-retry-max", "a stream does not requeue messages"),
];

const IN_MEMORY: [(&str, &str); 5] = [
    ("x-quorum-initial-group-size", NOT_REPLICATED),
    ("x-quorum-target-group-size", NOT_REPLICATED),
    ("x-initial-cluster-size", NOT_REPLICATED),
    ("x-consumer-disconnected-timeout", "the queue is not replicated, so cluster.peer_grace_ms applies"),
    (LOCATOR, "the queue is not replicated, so it lives on the node that declared it"),
];

/// The arguments of Qpid, Artemis and Tanzu RabbitMQ. Released versions accept them, so they are not refused.
const OF_OTHER_BROKERS: [(&[&str], &str); 9] = [
    (
        &["qpid.last_value_queue", "qpid.last_value_queue_key", "lvqKey", "last-value", "last-value-key"],
        "last-value queues are not supported",
    ),
    (&["qpid.queue_sort_key", "sortKey"], "sorted queues are not supported"),
    (&["qpid.ensure_nondestructive_consumers", "qpid.browse-only", "non-destructive"], "use a stream or a browser"),
    (
        &[
            "qpid.group_header_key",
            "qpid.shared_msg_group",
            "qpid.default-message-group",
            "messageGroupType",
            "group-buckets",
            "group-rebalance",
            "group-first-key",
        ],
        "use x-message-groups and x-group-key",
    ),
    (&["qpid.priorities", "x-qpid-priorities"], "use x-max-priority"),
    (
        &["qpid.max_count", "qpid.max_size", "qpid.policy_type", "x-qpid-capacity", "ring-size"],
        "use x-max-length, x-max-length-bytes and x-overflow",
    ),
    (&["x-qpid-maximum-delivery-count", "x-qpid-dlq-enabled"], "use x-delivery-limit and x-dead-letter-exchange"),
    (&["qpid.filter", "qpid.default_filters", "filter-string"], "give the selector to the consumers"),
    (&["x-selector-fields"], "selectors can use all fields without it"),
];

impl Queue {
    /// Returns the known arguments that this queue has but cannot use, each with the reason. The replica counts of
    /// a replicated queue are not included: the broker compares them with the queue's group.
    pub fn arguments_without_effect(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        let of_streams = OF_STREAMS.into_iter().filter(move |_| self.is_stream());
        let of_queues = stream::ARGUMENTS.into_iter().filter(move |_| !self.is_stream());
        let of_queues = of_queues.map(|name| (name, "the queue is not a stream"));
        let in_memory = IN_MEMORY.into_iter().filter(move |_| self.is_local());
        let of_deduplication = deduplication::SETTINGS.into_iter().filter_map(move |setting| {
            if self.is_stream() {
                return Some((setting.name, "a stream deduplicates by publishing ids"));
            }
            let is_invalid = !(setting.is_valid)(self.arguments.get(setting.name)?);
            is_invalid.then_some((setting.name, setting.problem))
        });
        let of_groups = groups::SETTINGS.into_iter().filter_map(move |setting| {
            if self.is_stream() {
                return Some((setting.name, "each consumer of a stream reads all messages in order"));
            }
            let is_invalid = !(setting.is_valid)(self.arguments.get(setting.name)?);
            is_invalid.then_some((setting.name, setting.problem))
        });
        let foreign =
            OF_OTHER_BROKERS.into_iter().flat_map(|(names, reason)| names.iter().map(move |name| (*name, reason)));
        of_streams.chain(of_queues).chain(in_memory).chain(of_deduplication).chain(of_groups).chain(foreign).filter(
            move |(name, _)| {
                self.arguments.get(name).is_some_and(|value| *name != LOCATOR || value.as_str() != Some("client-local"))
            },
        )
    }
}
