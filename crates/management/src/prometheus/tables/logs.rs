//! Raft's figures: those of the metadata, and those of the queues' groups.

use std::time::Duration;

use replication::LogFigures;

use super::super::{
    family::{Family, counter, gauge},
    text::Figure::{Part, Whole},
};

const GROUP: &[&str] = &["ra_system", "group"];

/// All groups of which the node has a replica: never summed up, since a replica that leaves would make a sum fall.
pub(crate) const LOGS: Family<LogFigures> = Family {
    name: "ra_metrics",
    labels: GROUP,
    columns: &[
        gauge("rabbitmq_raft_term", "Current Raft term, which increases with each election", |log| Whole(log.term)),
        gauge("rabbitmq_raft_last_written_index", "Index of the last log entry", |log| Whole(log.last_index)),
        gauge("rabbitmq_raft_commit_index", "Index of the last committed entry", |log| Whole(log.committed)),
        gauge("rabbitmq_raft_last_applied", "Index of the last entry applied on this node", |log| Whole(log.applied)),
        gauge("rabbitmq_raft_snapshot_index", "Index of the last entry covered by a checkpoint", |log| {
            Whole(log.snapshot)
        }),
        gauge("rabbitmq_raft_commit_latency_seconds", "Time from proposing the last entry to applying it", |log| {
            Part(log.latency.as_secs_f64())
        }),
    ],
};

/// The slowest of the queues' groups.
pub(crate) const SLOWEST: Family<Duration> = Family {
    name: "ra_metrics",
    labels: &["ra_system"],
    columns: &[gauge(
        "rabbitmq_raft_max_commit_latency_seconds",
        "Highest commit latency among the groups of queues",
        |latency| Part(latency.as_secs_f64()),
    )],
};

/// Names that RabbitMQ had before 4.2, and its dashboard of quorum queues still has: of the queues' groups.
pub(crate) const OLD_NAMES: Family<LogFigures> = Family {
    name: "ra_metrics",
    labels: GROUP,
    columns: &[
        counter("rabbitmq_raft_term_total", "Current Raft term, which increases with each election", |log| {
            Whole(log.term)
        }),
        gauge("rabbitmq_raft_log_last_written_index", "Index of the last log entry", |log| Whole(log.last_index)),
        gauge("rabbitmq_raft_log_commit_index", "Index of the last committed entry", |log| Whole(log.committed)),
        gauge("rabbitmq_raft_log_last_applied_index", "Index of the last entry applied on this node", |log| {
            Whole(log.applied)
        }),
        gauge("rabbitmq_raft_log_snapshot_index", "Index of the last entry covered by a checkpoint", |log| {
            Whole(log.snapshot)
        }),
        gauge(
            "rabbitmq_raft_entry_commit_latency_seconds",
            "Time from proposing the last entry to applying it",
            |log| Part(log.latency.as_secs_f64()),
        ),
    ],
};
