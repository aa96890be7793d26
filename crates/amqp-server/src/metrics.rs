//! The metrics of this crate: their names and help texts.

use std::sync::LazyLock;

use metrics::{Counter, Unit, counter};
use telemetry::metrics::Metric;

/// Name of the counter of bytes that were read from clients.
pub const READ_BYTES: &str = "quorate_amqp_read_bytes_total";
/// Name of the counter of bytes that were written to clients.
pub const WRITTEN_BYTES: &str = "quorate_amqp_written_bytes_total";
/// Name of the counter of clients that were turned away because there were too many.
pub const TURNED_AWAY: &str = "quorate_amqp_connections_turned_away_total";
/// Name of the counter of clients whose TLS handshake failed.
pub const HANDSHAKES_FAILED: &str = "quorate_amqp_tls_handshakes_failed_total";

/// All metrics of this crate.
pub const METRICS: &[Metric] = &[
    Metric::counter(READ_BYTES, Unit::Bytes, "Bytes read from clients of all messaging protocols"),
    Metric::counter(WRITTEN_BYTES, Unit::Bytes, "Bytes written to clients of all messaging protocols"),
    Metric::counter(TURNED_AWAY, Unit::Count, "Client connections rejected because the connection limit was reached"),
    Metric::counter(
        HANDSHAKES_FAILED,
        Unit::Count,
        "Client connections whose TLS handshake failed; the reason is logged",
    ),
];

/// Hands names, units and help of this crate's metrics to the recorder.
pub fn describe() {
    telemetry::metrics::describe_all(METRICS);
}

pub(crate) fn read(bytes: usize) {
    static COUNTER: LazyLock<Counter> = LazyLock::new(|| counter!(READ_BYTES));
    COUNTER.increment(u64::try_from(bytes).unwrap_or(u64::MAX));
}

pub(crate) fn written(bytes: usize) {
    static COUNTER: LazyLock<Counter> = LazyLock::new(|| counter!(WRITTEN_BYTES));
    COUNTER.increment(u64::try_from(bytes).unwrap_or(u64::MAX));
}

pub(crate) fn turned_away() {
    counter!(TURNED_AWAY).increment(1);
}

pub(crate) fn handshake_failed() {
    counter!(HANDSHAKES_FAILED).increment(1);
}
