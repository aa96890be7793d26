//! `/api/health/checks`: RabbitMQ's health checks. Each answers 200, or 503 with a reason and what it concerns.
//!
//! Load balancers and probes ask some of them without a login.

mod alarms;
mod listeners;
mod majority;
mod quorum;
mod service;

use axum::{http::StatusCode, response::Response};
use serde_json::{Value, json};

use crate::{
    api::certificates,
    json::merge,
    outcome::{Outcome, document, found},
    route_table::{
        Access::{Everybody, User, Vhost, VhostOrMonitoring},
        Routes,
    },
};

/// Returns the routes of all health checks.
pub(super) fn routes() -> Routes {
    node().merge(of_clients()).merge(of_queues()).merge(deprecated())
}

fn node() -> Routes {
    Routes::new("RabbitMQ health checks")
        .at("/health/checks/alarms")
        .get(User, "Returns 200 if no alarm is active in the cluster, or 503 with the alarms", alarms::all)
        .at("/health/checks/local-alarms")
        .get(User, "Returns 200 if no alarm is active on this node, or 503 with the alarms", alarms::local)
        .at("/health/checks/certificate-expiration/{within}/{unit}")
        .get(
            User,
            "Returns 503 with the node's certificates that expire within the given `days`, `weeks`, `months` or `years`, or 200 if none do",
            certificates::expiration,
        )
        .at("/health/checks/metadata-store/initialized")
        .get(User, "Returns 200 once the node has a copy of the metadata", service::has_metadata)
        .at("/health/checks/metadata-store/initialized/with-data")
        .get(User, "Returns 200 once the node's metadata contains a virtual host", service::has_vhosts)
        .at("/health/checks/virtual-hosts")
        .get(User, "Always returns 200: virtual hosts cannot fail individually", passes)
        .at("/health/checks/reached-target-cluster-size")
        .get(Everybody, "Returns 200 if all members are up, or 503 with the number that are", service::is_complete)
}

fn of_clients() -> Routes {
    Routes::new("RabbitMQ health checks")
        .at("/health/checks/is-in-service")
        .get(Everybody, "Returns 200 if the node is ready for clients, or 503 with the reasons", service::is_in_service)
        .at("/health/checks/below-node-connection-limit")
        .get(
            Everybody,
            "Returns 200 if the node is below its connection limit",
            service::has_room,
        )
        .at("/health/checks/ready-to-serve-clients")
        .get(Everybody, "Returns 200 if the node is in service, is below its connection limit, and listens for AMQP", service::is_ready)
        .at("/health/checks/port-listener/{port}")
        .get(User, "Returns 200 if the node listens on the port, or 503 with its ports", listeners::port)
        .at("/health/checks/protocol-listener/{protocols}")
        .get(
            User,
            "Returns 200 if the node listens for all given protocols, such as `amqp,amqp10,https`, or 503 with the missing ones",
            listeners::protocols,
        )
}

fn of_queues() -> Routes {
    let routes = Routes::new("RabbitMQ health checks")
        .at("/health/checks/node-is-quorum-critical")
        .get(
            User,
            "Returns 200 if every queue keeps its quorum without this node, or 503 with the queues that would not",
            quorum::is_critical,
        )
        .at("/health/checks/node-is-mirror-sync-critical")
        .get(User, "Always returns 200: queues are not mirrored", passes);
    let what = "Returns 200 if every queue has a leader, or 503 with the leaderless queues";
    let in_vhost = "Checks for leaderless queues in a virtual host";
    routes
        .at("/health/checks/quorum-queues-without-elected-leaders/all-vhosts")
        .get(User, what, quorum::leaderless)
        .at("/health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/{pattern}")
        .get(User, "Checks for leaderless queues whose names match a regular expression", quorum::leaderless_like)
        .at("/health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}")
        .get(VhostOrMonitoring, in_vhost, quorum::leaderless_in)
        .at("/health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}/pattern/{pattern}")
        .get(
            VhostOrMonitoring,
            "Checks for leaderless queues in a virtual host whose names match a regular expression",
            quorum::leaderless_in_like,
        )
}

/// The checks of RabbitMQ 3, which many monitoring tools still use.
fn deprecated() -> Routes {
    Routes::new("RabbitMQ health checks")
        .at("/aliveness-test/{vhost}")
        .get(
            Vhost,
            "Returns 200 if the metadata and all queues of the virtual host have a majority, or 503",
            majority::of_vhost,
        )
        .at("/healthchecks/node")
        .get(User, "Returns 200 if every Raft group has a majority, or 503", majority::of_all)
        .at("/healthchecks/node/{node}")
        .get(
            User,
            "Returns 200 if the node is reachable and every Raft group has a majority, or 503",
            majority::with_node,
        )
}

/// Answers that a check has passed, with the fields of `more`.
fn passed(more: Value) -> Response {
    document(StatusCode::OK, &with(json!({"status": "ok"}), more))
}

/// Answers that a check has failed, and why, with the fields of `more`.
fn failed(reason: &str, more: Value) -> Response {
    document(StatusCode::SERVICE_UNAVAILABLE, &with(json!({"status": "failed", "reason": reason}), more))
}

fn with(mut document: Value, more: Value) -> Value {
    merge(&mut document, more);
    document
}

async fn passes() -> Outcome {
    found(&json!({"status": "ok"}))
}
