//! The metrics of this crate: their names and help texts.

use metrics::{Unit, counter};
use telemetry::metrics::Metric;

const CHECKS: &str = "quorate_login_backend_checks_total";

/// All metrics of this crate.
pub const METRICS: &[Metric] = &[Metric::counter(
    CHECKS,
    Unit::Count,
    "Login and permission checks sent to a back end, by outcome: allowed, refused or unavailable",
)
.by(&["backend", "outcome"])];

pub(crate) fn checked(backend: &str, outcome: &'static str) {
    counter!(CHECKS, "backend" => backend.to_owned(), "outcome" => outcome).increment(1);
}
