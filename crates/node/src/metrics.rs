//! The metrics of all crates: what `/metrics` says of them, and what the reference lists.

use ::metrics::{Unit, gauge};
use telemetry::metrics::{Metric, describe_all};

use crate::{config::Config, version};

/// The maximum number of client connections.
const CONNECTIONS_MAX: &str = "quorate_connections_max";

/// The version and commit of the binary, as labels.
const BUILD_INFO: &str = "quorate_build_info";

/// The metrics of this crate's limits.
const METRICS: &[Metric] =
    &[Metric::gauge(CONNECTIONS_MAX, Unit::Count, "Maximum number of client connections that the node accepts")];
/// The metrics that describe the binary.
const BUILD: &[Metric] =
    &[Metric::gauge(BUILD_INFO, Unit::Count, "Always 1; the labels give the binary's version and commit")
        .by(&["version", "commit"])];

/// The crates' tables under their headings, in the order of the reference.
pub(crate) const TABLES: [(&str, &[Metric]); 12] = [
    ("Messages and clients", broker_core::metrics::METRICS),
    ("Sockets of clients", amqp_server::metrics::METRICS),
    ("Errors of stream clients", protocol_stream::metrics::METRICS),
    ("Shovels and federation", links::metrics::METRICS),
    ("Replication", replication::metrics::METRICS),
    ("Disk", storage::metrics::METRICS),
    ("HTTP", management::metrics::METRICS),
    ("Login back ends", identity::metrics::METRICS),
    ("Certificates", tls::metrics::METRICS),
    ("The process", telemetry::metrics::METRICS),
    ("Limits", METRICS),
    ("The binary", BUILD),
];

/// Tells the recorder, which has to be installed, what each metric is, and sets those that have a value from the start.
pub(crate) fn describe() {
    TABLES.into_iter().for_each(|(_, metrics)| describe_all(metrics));
    protocol_stream::metrics::register();
    build_info();
}

/// Publishes the version and the commit. To Prometheus, an empty label is the same as none.
fn build_info() {
    gauge!(BUILD_INFO, "version" => version::NUMBER, "commit" => version::COMMIT.unwrap_or_default()).set(1.0);
}

/// Tells how many clients can connect: as many as the node may have open, and no more than it is told to take.
pub(crate) fn connections_max(config: &Config) {
    let open = u64::try_from(config.listen.connections_max).unwrap_or(u64::MAX);
    let limit = Some(config.limits.connections_per_node_max).filter(|limit| *limit > 0);
    let most = u32::try_from(limit.map_or(open, |limit| limit.min(open))).unwrap_or(u32::MAX);
    gauge!(CONNECTIONS_MAX).set(f64::from(most));
}
