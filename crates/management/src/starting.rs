//! Answers requests while the node starts: that it is alive, and what it waits for. Once the node is up, all routes
//! answer.
//!
//! All paths are served at the root, and once more below a prefix if one is configured.

use std::sync::{Arc, OnceLock};

use axum::{
    Router,
    extract::{OriginalUri, Request, State},
    http::{Method, StatusCode, Uri, header::LOCATION},
    middleware,
    response::{IntoResponse, Response},
    routing::get,
};
use metrics_exporter_prometheus::PrometheusHandle;
use parking_lot::Mutex;
use serde_json::json;
use tower::ServiceExt;

use crate::{
    budgets::Threads, listener::local::is_local, login_methods::MetricsPort, outcome, prometheus::pages, routes, rules,
    site,
};

/// The routes of a starting node, and those of a node that is up as soon as it is.
#[derive(Debug)]
pub(crate) struct Entrance {
    starting: Router,
    waits_for: Arc<Mutex<String>>,
    up: OnceLock<Router>,
}

impl Entrance {
    pub(crate) fn new(prometheus: PrometheusHandle) -> Self {
        let waits_for = Arc::new(Mutex::new("the node is starting".to_owned()));
        let threads = Threads::new();
        let starting = Router::new()
            .route("/metrics", get(move || pages::recorded(prometheus.clone(), threads.clone())))
            .route("/health/live", get(routes::live))
            .route("/health/ready", get(not_ready))
            .route("/healthz/live", get(routes::live))
            .route("/healthz/ready", get(not_ready))
            .route("/healthz/startup", get(not_ready))
            .route("/", get(site::index))
            .route("/index.html", get(site::index))
            .route("/icon.svg", get(site::icon))
            .route("/assets/{*file}", get(site::asset))
            .route("/api/health/checks/{*check}", get(fails))
            .route("/api/healthchecks/{*node}", get(fails))
            .route("/api/aliveness-test/{vhost}", get(fails))
            .fallback(not_yet)
            .layer(middleware::from_fn(rules::around))
            .with_state(Arc::clone(&waits_for));
        Entrance { starting, waits_for, up: OnceLock::new() }
    }

    /// Sets what the starting node is said to wait for.
    pub(crate) fn waits_for(&self, what: String) {
        *self.waits_for.lock() = what;
    }

    /// Serves the routes of a node that is up from now on. A second call changes nothing.
    pub(crate) fn open(&self, up: Router) {
        self.up.get_or_init(|| up);
    }
}

/// Returns a router that hands each request to the routes that are served at that moment. `prefix` is empty, or begins
/// with a slash and does not end with one.
pub(crate) fn router(entrance: Arc<Entrance>, prefix: Arc<str>) -> Router {
    Router::new().fallback(enter).with_state((entrance, prefix))
}

/// Returns a router that serves the metrics, and nothing else.
pub(crate) fn metrics_router(entrance: Arc<Entrance>) -> Router {
    Router::new().fallback(enter_metrics).with_state(entrance)
}

async fn enter_metrics(State(entrance): State<Arc<Entrance>>, mut request: Request) -> Response {
    request.extensions_mut().insert(MetricsPort);
    match request.uri().path().strip_prefix("/metrics") {
        Some(rest) if rest.is_empty() || rest.starts_with('/') => enter(State((entrance, "".into())), request).await,
        Some(_) | None => outcome::failure(StatusCode::NOT_FOUND, "this port serves only /metrics"),
    }
}

async fn enter(State((entrance, prefix)): State<(Arc<Entrance>, Arc<str>)>, mut request: Request) -> Response {
    match request.uri().path().strip_prefix(&*prefix).filter(|_| !prefix.is_empty()) {
        // The page names its files relative to its own path, which has to end with a slash for that.
        Some("") if request.method().is_safe() => {
            let last = prefix.rsplit('/').next().unwrap_or_default();
            return (StatusCode::PERMANENT_REDIRECT, [(LOCATION, format!("{last}/"))]).into_response();
        }
        Some(path) if path.starts_with('/') => {
            let path = path.to_owned();
            set_path(&mut request, &path);
        }
        Some(_) | None => {}
    }
    restore_escapes(&mut request);
    drop_slash(&mut request);
    let router = entrance.up.get().unwrap_or(&entrance.starting).clone();
    let is_options = request.method() == Method::OPTIONS;
    match router.oneshot(request).await {
        Ok(response) if is_options => rules::options(response),
        Ok(response) => response,
        Err(never) => match never {},
    }
}

/// Reads each `~` in an API path as `%` if the query has `escape=tilde`. Some proxies decode `%2F`, and then merge
/// slashes and resolve `..`, so that the request names another object. They leave `~2F` alone.
fn restore_escapes(request: &mut Request) {
    let uri = request.uri();
    let is_escaped = uri.query().is_some_and(|query| query.split('&').any(|pair| pair == "escape=tilde"));
    if is_escaped && uri.path().starts_with("/api/") {
        let path = uri.path().replace('~', "%");
        set_path(request, &path);
    }
}

/// Drops the slash at the end of a path that is read, since RabbitMQ knows each path with and without one. Requests that
/// change something stay as they are: a script whose last name is empty must not hit what is one level up.
fn drop_slash(request: &mut Request) {
    let path = request.uri().path().strip_suffix('/').filter(|path| !path.is_empty() && request.method().is_safe());
    if let Some(path) = path.map(str::to_owned) {
        set_path(request, &path);
    }
}

/// Gives a request another path, with the query that it has.
fn set_path(request: &mut Request, path: &str) {
    let uri = request.uri();
    let rest = uri.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = rest.parse().ok();
    if let Ok(uri) = Uri::from_parts(parts) {
        // How an error looks depends on the path that was asked for.
        request.extensions_mut().insert(OriginalUri(uri.clone()));
        *request.uri_mut() = uri;
    }
}

/// Returns what the node waits for. It cannot check a login yet, so other machines do not get the part with addresses.
fn awaited(waits_for: &Mutex<String>, request: &Request) -> String {
    let text = waits_for.lock().clone();
    match text.split_once(": ") {
        Some((summary, _)) if !is_local(request.uri(), request.headers(), request.extensions()) => summary.to_owned(),
        Some(_) | None => text,
    }
}

async fn not_ready(State(waits_for): State<Arc<Mutex<String>>>, request: Request) -> Response {
    let reasons = [awaited(&waits_for, &request)];
    outcome::document(StatusCode::SERVICE_UNAVAILABLE, &json!({ "status": "unavailable", "reasons": reasons }))
}

/// Answers any of RabbitMQ's health checks, in its words.
async fn fails(State(waits_for): State<Arc<Mutex<String>>>, request: Request) -> Response {
    let reason = format!("this node is still starting: {}", awaited(&waits_for, &request));
    outcome::document(StatusCode::SERVICE_UNAVAILABLE, &json!({ "status": "failed", "reason": reason }))
}

async fn not_yet(State(waits_for): State<Arc<Mutex<String>>>, request: Request) -> Response {
    let reason = format!("this node is still starting: {}", awaited(&waits_for, &request));
    outcome::document(StatusCode::SERVICE_UNAVAILABLE, &json!({ "error": "service_unavailable", "reason": reason }))
}

#[cfg(test)]
mod tests {
    use axum::{body::Body, http::header::CONTENT_TYPE};
    use metrics_exporter_prometheus::PrometheusBuilder;

    use super::*;

    #[tokio::test]
    async fn everything_is_served_below_the_prefix_too() {
        let entrance = Arc::new(Entrance::new(PrometheusBuilder::new().build_recorder().handle()));
        for (path, status, found) in [
            ("/", 200, "text/html; charset=utf-8"),
            ("/a/mq/", 200, "text/html; charset=utf-8"),
            ("/a/mq/health/live?x=1", 200, "application/json"),
            ("/a/mq/api/overview", 503, "application/json"),
            ("/a/mq", 308, "mq/"),
            ("/a/mqx", 503, "application/json"),
            ("/mq/", 503, "application/json"),
        ] {
            let request = Request::builder().uri(path).body(Body::empty()).unwrap();
            let response = router(Arc::clone(&entrance), "/a/mq".into()).oneshot(request).await.unwrap();
            let header = if status == 308 { LOCATION } else { CONTENT_TYPE };
            assert_eq!(
                (response.status().as_u16(), response.headers()[header].to_str().unwrap()),
                (status, found),
                "{path}"
            );
        }
    }
}
