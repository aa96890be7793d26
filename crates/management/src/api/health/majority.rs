//! Checks that fail while Raft groups have no majority.

use axum::{
    extract::{Path, State},
    response::Response,
};
use serde_json::json;

use super::{failed, passed};
use crate::{app::App, outcome::Failure, view::LostMajorityView};

/// Answers 200 while clients of the virtual host can declare queues and use all that it has.
pub(super) async fn of_vhost(State(app): State<App>, Path(vhost): Path<String>) -> Response {
    let is_affected = |lost: &LostMajorityView| {
        let machine = app.broker.read_metadata();
        let affected = lost.vhosts(&machine);
        affected.iter().any(|name| name.as_bytes() == vhost.as_bytes())
    };
    answer(app.view.lost_majority().filter(is_affected))
}

/// Answers 200 while every group has a majority.
pub(super) async fn of_all(State(app): State<App>) -> Response {
    answer(app.view.lost_majority())
}

/// Answers 200 while the named node is reachable, and every group has a majority.
pub(super) async fn with_node(State(app): State<App>, Path(name): Path<String>) -> Result<Response, Failure> {
    let mut nodes = app.view.cluster().nodes;
    nodes.retain(|node| node.name == name);
    if nodes.is_empty() {
        return Err(Failure::not_found());
    }
    if !nodes.iter().any(|node| node.live) {
        return Ok(failed(&format!("node {name} is not reachable"), json!({})));
    }
    Ok(answer(app.view.lost_majority()))
}

fn answer(lost: Option<LostMajorityView>) -> Response {
    let Some(lost) = lost else { return passed(json!({})) };
    let reason = format!("the majority is lost, nodes that do not answer: {}", lost.missing.join(", "));
    failed(&reason, json!({"groups": lost.groups}))
}
