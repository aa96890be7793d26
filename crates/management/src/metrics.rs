//! This crate's metrics.

use metrics::{Unit, counter};
use telemetry::metrics::Metric;

/// Number of answered requests, by `route` (the pattern, not the path) and `status`.
pub const REQUESTS: &str = "quorate_http_requests_total";

/// The time of the last complete backup. It is missing until there has been one.
pub const LAST_BACKUP: &str = "quorate_backup_last_timestamp_seconds";

/// The time of the last round that a follower has stored; zero without a follower.
pub const LAST_ROUND: &str = "quorate_backup_round_timestamp_seconds";

/// All metrics of this crate.
pub const METRICS: &[Metric] = &[
    Metric::counter(REQUESTS, Unit::Count, "HTTP requests served").by(&["route", "status"]),
    Metric::gauge(
        LAST_BACKUP,
        Unit::Seconds,
        "Time of the last complete backup that the cluster has sent, since the Unix epoch",
    ),
    Metric::gauge(
        LAST_ROUND,
        Unit::Seconds,
        "Time of the last round that a follower has stored, since the Unix epoch; 0 without a follower",
    ),
];

/// Registers names, units and help texts of this crate's metrics with the recorder.
pub fn describe() {
    telemetry::metrics::describe_all(METRICS);
}

pub(crate) fn count_request(route: String, status: u16) {
    counter!(REQUESTS, "route" => route, "status" => status.to_string()).increment(1);
}
