//! The HTTP routes outside of `/api`, and what all routes have in common. All but `/metrics` answer JSON; here, an
//! error is `{"error": "..."}`, except that a 413 has the same form as under `/api`.

use std::sync::Arc;

use axum::{
    Router,
    extract::{Path, State, rejection::PathRejection},
    http::{HeaderValue, StatusCode, header},
    middleware,
    response::{IntoResponse, Response},
};
use broker_core::Broker;
use metrics_exporter_prometheus::PrometheusHandle;
use serde::Serialize;
use serde_json::json;

use crate::{
    ClusterView, GroupView, LoginMethods, LostMajorityView, NodeAccess, NodeView, SecureListener, Statistics, api,
    budgets::Budgets,
    prometheus::pages,
    route_table::{Access::Everybody, Routes},
    rules, site,
};

const JSON: HeaderValue = HeaderValue::from_static("application/json");

/// What the handlers have access to.
#[derive(Clone)]
pub(crate) struct App {
    pub(crate) view: Arc<dyn NodeAccess>,
    pub(crate) broker: Arc<Broker>,
    /// `None` for a server whose node runs no links.
    pub(crate) links: Option<Arc<links::Links>>,
    /// The source of backups, which also adds groups and moves queues; `None` for a server without one.
    pub(crate) replication: Option<replication::Replication>,
    /// Bearer token with administrator rights.
    pub(crate) token: Arc<str>,
    pub(crate) login_methods: Arc<LoginMethods>,
    pub(crate) prometheus: PrometheusHandle,
    /// What clients do, over the whole cluster.
    pub(crate) statistics: Arc<Statistics>,
    /// Where the node listens with TLS.
    pub(crate) secure_listeners: Arc<[SecureListener]>,
    /// The settings of the node, without secrets.
    pub(crate) configuration: Arc<str>,
    /// Identifies the cluster; empty: not known.
    pub(crate) cluster_id: Arc<str>,
    /// Most AMQP connections that the node's listeners accept, if that is known.
    pub(crate) clients_max: Option<usize>,
    /// The memory and threads that all requests share.
    pub(crate) budgets: Arc<Budgets>,
}

/// All nodes and groups, and the groups that have lost their majority, if any.
#[derive(Serialize)]
pub(crate) struct ClusterDocument {
    node: String,
    nodes: Vec<NodeDocument>,
    groups: Vec<GroupView>,
    waiting: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lost_majority: Option<LostMajorityView>,
}

/// A node, and its zone if it has one.
#[derive(Serialize)]
struct NodeDocument {
    #[serde(flatten)]
    node: NodeView,
    #[serde(skip_serializing_if = "Option::is_none")]
    zone: Option<String>,
}

impl App {
    pub(crate) fn cluster(&self) -> ClusterDocument {
        let (ClusterView { node, nodes, groups, waiting }, mut zones) = (self.view.cluster(), self.view.zones());
        let nodes = nodes.into_iter().map(|node| NodeDocument { zone: zones.remove(&node.id), node }).collect();
        ClusterDocument { node, nodes, groups, waiting, lost_majority: self.view.lost_majority() }
    }
}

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
        .get(Everybody, "Shows the node's metrics in the Prometheus text format", pages::metrics)
        .at("/metrics/per-object")
        .get(Everybody, "Shows metrics for each queue, exchange, connection and channel", pages::per_object)
        .at("/metrics/detailed")
        .get(
            Everybody,
            "Shows the metric families given by `family`, filtered by `vhost` (both repeatable) and by the regular expression `queue`",
            pages::detailed,
        )
        .at("/metrics/memory-breakdown")
        .get(Everybody, "Shows the node's memory use by category", pages::memory_breakdown)
        .at("/quorate/v1/cluster")
        .get(Everybody, "Shows the nodes, the Raft groups, and any pending membership or placement change", cluster)
        .at("/quorate/v1/queues/{vhost}/{name}")
        .get(Everybody, "Shows a queue's leader and replicas", queue)
        .merge(Routes::new("Senders").at("/.well-known/jwks.json").get(
            Everybody,
            "Shows the public keys for verifying signed deliveries",
            api::senders::key_set,
        ))
        .merge(site::routes())
        .nest("/api", api::routes())
}

pub(crate) fn router(app: App) -> Router {
    all()
        .into_router(&app)
        .fallback(rules::no_such_path)
        .method_not_allowed_fallback(rules::no_such_method)
        .layer(middleware::from_fn(rules::around))
        .layer(rules::compression())
        .with_state(app)
}

/// Answers 200: that this runs at all shows that the process is alive.
pub(crate) async fn live() -> Response {
    answer(StatusCode::OK, &json!({ "status": "ok" }))
}

async fn started(State(app): State<App>) -> Response {
    ok_unless(app.view.startup())
}

async fn ready(State(app): State<App>) -> Response {
    ok_unless(app.view.readiness())
}

fn ok_unless(reasons: Result<(), Vec<String>>) -> Response {
    match reasons {
        Ok(()) => answer(StatusCode::OK, &json!({ "status": "ok" })),
        Err(reasons) => {
            answer(StatusCode::SERVICE_UNAVAILABLE, &json!({ "status": "unavailable", "reasons": reasons }))
        }
    }
}

async fn queue(State(app): State<App>, path: Result<Path<(String, String)>, PathRejection>) -> Response {
    let Ok(Path((vhost, name))) = path else {
        return failure(StatusCode::BAD_REQUEST, "vhost and queue name must be percent-encoded UTF-8");
    };
    match app.view.queue(&vhost, &name) {
        Some(queue) => answer(StatusCode::OK, &queue),
        None => failure(StatusCode::NOT_FOUND, &format!("no queue '{name}' in vhost '{vhost}'")),
    }
}

async fn cluster(State(app): State<App>) -> Response {
    answer(StatusCode::OK, &app.cluster())
}

pub(crate) fn failure(status: StatusCode, text: &str) -> Response {
    answer(status, &json!({ "error": text }))
}

pub(crate) fn answer(status: StatusCode, body: &impl Serialize) -> Response {
    let body = serde_json::to_vec(body).expect("plain structs of text and numbers have a JSON form");
    (status, [(header::CONTENT_TYPE, JSON)], body).into_response()
}
