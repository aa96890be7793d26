//! `/api/shovels` and `/api/federation-links`: what moves messages between brokers. This one does neither, but tools list them beside
//! everything else, and take an error for a broker that is ill.

use axum::extract::{Path, State};
use serde_json::Value;

use super::outcome::{Failure, Outcome, found};
use crate::{
    route_table::{Access::Monitoring, Routes},
    routes::App,
};

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Shovels and federation")
        .at("/shovels")
        .get(Monitoring, "Returns an empty list: shovels are not supported", none)
        .at("/shovels/{vhost}")
        .get(Monitoring, "Returns an empty list: shovels are not supported", none_of_vhost)
        .at("/federation-links")
        .get(Monitoring, "Returns an empty list: federation is not supported", none)
        .at("/federation-links/{vhost}")
        .get(Monitoring, "Returns an empty list: federation is not supported", none_of_vhost)
}

pub(crate) async fn none() -> Outcome {
    found(&Value::Array(Vec::new()))
}

pub(crate) async fn none_of_vhost(State(app): State<App>, Path(vhost): Path<String>) -> Outcome {
    if app.broker.read_metadata().vhost(vhost.as_bytes()).is_none() {
        return Err(Failure::not_found());
    }
    found(&Value::Array(Vec::new()))
}
