//! The policy keys and queue arguments that are accepted but have no effect, with the reasons for warnings.

use crate::{Queue, effective::deduplication, stream};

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
        of_streams.chain(of_queues).chain(in_memory).chain(of_deduplication).filter(move |(name, _)| {
            self.arguments.get(name).is_some_and(|value| *name != LOCATOR || value.as_str() != Some("client-local"))
        })
    }
}
