//! This crate's metrics.

use metrics::{Unit, counter};
use telemetry::metrics::Metric;

/// Number of answered requests, by `route` (the pattern, not the path) and `status`.
pub const REQUESTS: &str = "quorate_http_requests_total";

/// All metrics of this crate.
pub const METRICS: &[Metric] =
    &[Metric::counter(REQUESTS, Unit::Count, "HTTP requests served").by(&["route", "status"])];

/// Registers names, units and help texts of this crate's metrics with the recorder.
pub fn describe() {
    telemetry::metrics::describe_all(METRICS);
}

pub(crate) fn count_request(route: String, status: u16) {
    counter!(REQUESTS, "route" => route, "status" => status.to_string()).increment(1);
}
