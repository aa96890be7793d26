//! The HTTP routes outside of `/api`, and what all routes have in common. All but `/metrics` answer JSON; here, an
//! error is `{"error": "..."}`, except that a 413 has the same form as under `/api`.

use axum::{
    Router,
    extract::{Path, State, rejection::PathRejection},
    http::StatusCode,
    middleware,
    response::Response,
};
use serde_json::json;

use crate::{
    api,
    app::App,
    outcome::{document, failure},
    prometheus::pages,
    route_table::{
        Access::{Everybody, Monitoring},
        Routes,
    },
    rules, site,
};

/// Returns all routes that a node serves once it is up.
pub(crate) fn all() -> Routes {
    Routes::new("Health and metrics")
        .at("/health/live")
        .get(Everybody, "Returns 200 as long as the process responds", live)
        .at("/health/ready")
        .get(Everybody, "Returns 200 if the node is ready for clients, or 503 with the reasons", ready)
        .at("/healthz/startup")
        .get(
            Everybody,
            "Returns 200 once the node has joined the cluster and opened its data, or 503 with the reasons",
            started,
        )
        .at("/healthz/ready")
        .get(Everybody, "Readiness probe; an alias of `/health/ready`", ready)
        .at("/healthz/live")
        .get(Everybody, "Liveness probe; an alias of `/health/live`", live)
        .at("/metrics")
        .get(Everybody, "Shows the node's metrics in the Prometheus text format; without a login, those that name no tenant", pages::metrics)
        .at("/metrics/per-object")
        .get(Monitoring, "Shows metrics for each queue, exchange, connection and channel", pages::per_object)
        .at("/metrics/detailed")
        .get(
            Monitoring,
            "Shows the metric families given by `family`, filtered by `vhost` (both repeatable) and by the regular expression `queue`",
            pages::detailed,
        )
        .at("/metrics/memory-breakdown")
        .get(Everybody, "Shows the node's memory use by category", pages::memory_breakdown)
        .at("/quorate/v1/cluster")
        .get(Monitoring, "Shows the nodes, the Raft groups, and any pending membership or placement change", cluster)
        .at("/quorate/v1/queues/{vhost}/{name}")
        .get(Monitoring, "Shows a queue's leader and replicas", queue)
        .merge(Routes::new("Senders").at("/.well-known/jwks.json").get(
            Everybody,
            "Shows the public keys for verifying signed deliveries",
            api::senders::key_set,
        ))
        .merge(site::routes(|| all().into_table()))
        .nest("/api", api::routes())
}

pub(crate) fn router(app: App) -> Router {
    all()
        .into_router(&app, api::with_layers)
        .fallback(rules::no_such_path)
        .method_not_allowed_fallback(rules::no_such_method)
        .layer(middleware::from_fn(rules::around))
        .layer(rules::compression())
        .with_state(app)
}

/// Answers 200: that this runs at all shows that the process is alive.
pub(crate) async fn live() -> Response {
    document(StatusCode::OK, &json!({ "status": "ok" }))
}

async fn started(State(app): State<App>) -> Response {
    ok_unless(app.view.startup())
}

async fn ready(State(app): State<App>) -> Response {
    ok_unless(app.view.readiness())
}

fn ok_unless(reasons: Result<(), Vec<String>>) -> Response {
    match reasons {
        Ok(()) => document(StatusCode::OK, &json!({ "status": "ok" })),
        Err(reasons) => {
            document(StatusCode::SERVICE_UNAVAILABLE, &json!({ "status": "unavailable", "reasons": reasons }))
        }
    }
}

async fn queue(State(app): State<App>, path: Result<Path<(String, String)>, PathRejection>) -> Response {
    let Ok(Path((vhost, name))) = path else {
        return failure(StatusCode::BAD_REQUEST, "vhost and queue name must be percent-encoded UTF-8");
    };
    match app.view.queue(&vhost, &name) {
        Some(queue) => document(StatusCode::OK, &queue),
        None => failure(StatusCode::NOT_FOUND, &format!("no queue '{name}' in vhost '{vhost}'")),
    }
}

async fn cluster(State(app): State<App>) -> Response {
    document(StatusCode::OK, &app.cluster())
}
