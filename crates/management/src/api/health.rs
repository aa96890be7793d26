//! `/api/health/checks`: RabbitMQ's health checks. Each answers 200, or 503 with a reason and what it concerns.
//!
//! Load balancers and probes ask some of them without a login.

mod alarms;
mod listeners;
mod quorum;
mod service;

use axum::{
    extract::{Path, State},
    http::StatusCode,
    response::Response,
};
use serde_json::{Value, json};

use super::outcome::{Failure, Outcome, document, found};
use crate::{
    api::certificates,
    json::merge,
    route_table::{
        Access::{Everybody, User, Vhost, VhostOrMonitoring},
        Routes,
    },
    routes::App,
};

/// Returns the routes of all health checks.
pub(super) fn routes() -> Routes {
    node().merge(of_clients()).merge(of_queues()).merge(deprecated())
}

fn node() -> Routes {
    Routes::new("Health checks of RabbitMQ")
        .at("/health/checks/alarms")
        .get(User, "Answers 200 while no alarm stands in the cluster, else 503 and the alarms", alarms::all)
        .at("/health/checks/local-alarms")
        .get(User, "Answers 200 while no alarm stands on the node that is asked, else 503 and its alarms", alarms::local)
        .at("/health/checks/certificate-expiration/{within}/{unit}")
        .get(
            User,
            "Answers 200 unless a certificate of the node expires within so many `days`, `weeks`, `months` or `years`, else 503 and which",
            certificates::expiration,
        )
        .at("/health/checks/metadata-store/initialized")
        .get(User, "Answers 200 once the node has a copy of what is declared", service::has_metadata)
        .at("/health/checks/metadata-store/initialized/with-data")
        .get(User, "Answers 200 once there is a virtual host in it, too", service::has_vhosts)
        .at("/health/checks/virtual-hosts")
        .get(User, "Answers 200: a virtual host has no process that could be down", passes)
        .at("/health/checks/reached-target-cluster-size")
        .get(Everybody, "Answers 200 while all members of the cluster are up, else 503 and how many are", service::is_complete)
}

fn of_clients() -> Routes {
    Routes::new("Health checks of RabbitMQ")
        .at("/health/checks/is-in-service")
        .get(Everybody, "Answers 200 while clients can be sent to the node, else 503 and the reasons", service::is_in_service)
        .at("/health/checks/below-node-connection-limit")
        .get(
            Everybody,
            "Answers 200 while the node has fewer connections than `limits.connections_per_node_max`",
            service::has_room,
        )
        .at("/health/checks/ready-to-serve-clients")
        .get(Everybody, "Answers 200 when both do, and the node listens for AMQP", service::is_ready)
        .at("/health/checks/port-listener/{port}")
        .get(User, "Answers 200 while the node listens on a port, else 503 and its ports", listeners::port)
        .at("/health/checks/protocol-listener/{protocols}")
        .get(
            User,
            "Answers 200 while the node listens for all these protocols, such as `amqp,https`, else 503 and which are missing",
            listeners::protocols,
        )
}

fn of_queues() -> Routes {
    let routes = Routes::new("Health checks of RabbitMQ")
        .at("/health/checks/node-is-quorum-critical")
        .get(
            User,
            "Answers 200 while the other nodes are enough for every queue, so that this one may stop, else 503 and the queues that need it",
            quorum::is_critical,
        )
        .at("/health/checks/node-is-mirror-sync-critical")
        .get(User, "Answers 200: there are no mirrors", passes);
    let what = "Answers 200 while each queue has a leader, else 503 and those that have none";
    let in_vhost = "Answers so for the queues of a virtual host";
    routes
        .at("/health/checks/quorum-queues-without-elected-leaders/all-vhosts")
        .get(User, what, quorum::leaderless)
        .at("/health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/{pattern}")
        .get(User, "Answers so for the queues whose names match a regular expression", quorum::leaderless_like)
        .at("/health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}")
        .get(VhostOrMonitoring, in_vhost, quorum::leaderless_in)
        .at("/health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}/pattern/{pattern}")
        .get(
            VhostOrMonitoring,
            "Answers so for the queues of a virtual host whose names match",
            quorum::leaderless_in_like,
        )
}

/// What RabbitMQ keeps for older monitoring tools, without a check behind it.
fn deprecated() -> Routes {
    Routes::new("Health checks of RabbitMQ")
        .at("/aliveness-test/{vhost}")
        .get(Vhost, "Answers 200, for tools that still ask it", passes)
        .at("/healthchecks/node")
        .get(User, "Answers 200, for tools that still ask it", passes)
        .at("/healthchecks/node/{node}")
        .get(User, "Answers 200 if there is such a node", node_passes)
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

async fn node_passes(State(app): State<App>, Path(node): Path<String>) -> Outcome {
    let is_there = app.view.cluster().nodes.iter().any(|member| member.name == node);
    if is_there { found(&json!({"status": "ok"})) } else { Err(Failure::not_found()) }
}
