//! How far the node's consumers of streams are behind.

use super::super::{
    family::{Family, gauge},
    text::Figure::Whole,
};

/// The largest lag for each stream. Without labels it is the largest of all.
pub(crate) const LARGEST_LAG: Family<u64> = Family {
    name: "stream_consumer_metrics",
    labels: &["vhost", "queue"],
    columns: &[gauge(
        "rabbitmq_stream_consumer_max_offset_lag",
        "Largest number of messages that a consumer on this node has yet to receive from a stream",
        |lag| Whole(*lag),
    )],
};

/// The lag of each consumer.
pub(crate) const LAG: Family<u64> = Family {
    name: "stream_consumer_lag",
    labels: &["vhost", "queue", "connection", "channel", "consumer", "name"],
    columns: &[gauge(
        "quorate_stream_consumer_offset_lag",
        "Messages that a consumer has yet to receive from its stream; only on /metrics/per-object and /metrics/detailed",
        |lag| Whole(*lag),
    )],
};
