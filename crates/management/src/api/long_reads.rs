//! The layer that lets a change of the metadata finish before a request reads all of it.
//!
//! A change gives way to readers. Without this, each of its steps could wait for one more export.

use std::{sync::Arc, time::Duration};

use axum::{
    extract::{Request, State},
    middleware::Next,
    response::Response,
};

use crate::app::App;

/// The routes whose time grows with the metadata, also with a virtual host.
const PATHS: [&str; 4] = ["/api/definitions", "/api/bindings", "/api/exchanges", "/api/queues"];
/// After this, a request reads what there is.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// Returns whether a route needs this layer.
pub(super) fn has(path: &str) -> bool {
    PATHS.contains(&path.strip_suffix("/{vhost}").unwrap_or(path))
}

pub(super) async fn around(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    if let Some(replication) = &app.replication {
        replication.await_metadata_change(WAIT_MAX).await;
    }
    next.run(request).await
}
