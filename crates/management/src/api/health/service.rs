//! Checks whether the node serves clients, and whether the cluster is complete.

use std::collections::BTreeSet;

use axum::{extract::State, response::Response};
use serde_json::{Value, json};

use super::{failed, passed};
use crate::{app::App, view::NodeView};

/// Answers 200 while clients can be sent to the node.
pub(super) async fn is_in_service(State(app): State<App>) -> Response {
    match app.view.readiness() {
        Ok(()) => passed(json!({})),
        Err(reasons) => failed(&out_of_service(&reasons), json!({})),
    }
}

/// Answers 200 while the node takes more connections.
pub(super) async fn has_room(State(app): State<App>) -> Response {
    let (connections, limit) = connections(&app);
    let figures = json!({"connections": connections, "limit": limit.map_or_else(|| json!("infinity"), Value::from)});
    if is_below(connections, limit) { passed(figures) } else { failed(FULL, figures) }
}

/// Answers 200 while clients that are sent to the node are served.
pub(super) async fn is_ready(State(app): State<App>) -> Response {
    if let Err(reasons) = app.view.readiness() {
        return failed(&out_of_service(&reasons), json!({}));
    }
    if !app.view.process().listeners.iter().any(|(protocol, _)| protocol.starts_with("amqp")) {
        return failed("no active listeners for AMQP/AMQPS", json!({}));
    }
    let (connections, limit) = connections(&app);
    if is_below(connections, limit) { passed(json!({})) } else { failed(FULL, json!({"connections": connections})) }
}

const FULL: &str = "node connection limit is reached";

/// The node's AMQP connections, and the most that it may have; `None` without a limit.
fn connections(app: &App) -> (usize, Option<u64>) {
    (app.broker.connection_count(), app.connections_max())
}

impl App {
    /// Returns how many client connections the node may have; `None` without a limit.
    pub(crate) fn connections_max(&self) -> Option<u64> {
        lower(self.clients_max, self.broker.config().connections_max)
    }
}

/// Returns the lower of the two limits: beyond one the listeners close connections at once, beyond the other clients get
/// an error.
fn lower(accepted: Option<usize>, opened: Option<u64>) -> Option<u64> {
    let accepted = accepted.and_then(|limit| u64::try_from(limit).ok());
    [accepted, opened].into_iter().flatten().min()
}

fn is_below(connections: usize, limit: Option<u64>) -> bool {
    limit.is_none_or(|limit| u64::try_from(connections).unwrap_or(u64::MAX) < limit)
}

fn out_of_service(reasons: &[String]) -> String {
    format!("this node is not currently available to serve: {}", reasons.join("; "))
}

/// Answers 200 while all members of the cluster are up.
pub(super) async fn is_complete(State(app): State<App>) -> Response {
    let cluster = app.view.cluster();
    let (online, target) = sizes(&cluster.nodes);
    let figures = json!({"online": online, "target": target});
    if online >= target {
        return passed(figures);
    }
    failed(&format!("target cluster size not reached: {online} of {target} nodes are online"), figures)
}

/// How many members are up and have joined, and how many there are to be.
fn sizes(nodes: &[NodeView]) -> (usize, usize) {
    // Two members with one name: one is about to replace the other.
    let names = |is_counted: fn(&&NodeView) -> bool| {
        nodes.iter().filter(is_counted).map(|node| &*node.name).collect::<BTreeSet<&str>>().len()
    };
    (names(|node| node.live && !matches!(node.state, "joining" | "leaving")), names(|node| node.state != "leaving"))
}

/// Answers 200 once the node has a copy of the metadata.
pub(super) async fn has_metadata(State(app): State<App>) -> Response {
    if app.broker.read_metadata().is_bootstrapped() {
        return passed(json!({}));
    }
    failed("Metadata store has not yet reported as initialized", json!({}))
}

/// Answers 200 once the node has a copy of the metadata, and a virtual host is in it.
pub(super) async fn has_vhosts(State(app): State<App>) -> Response {
    let machine = app.broker.read_metadata();
    if machine.is_bootstrapped() && machine.counts().vhosts > 0 {
        return passed(json!({}));
    }
    failed("Metadata store has not yet been initialized: it reports to have no virtual hosts", json!({}))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, live: bool, state: &'static str) -> NodeView {
        NodeView { id: 1, name: name.into(), address: String::new(), live, state, replicas: 0, leads: Vec::new() }
    }

    #[test]
    fn a_cluster_is_complete_when_all_that_stay_are_up() {
        let mut nodes = vec![node("a", true, "up"), node("b", true, "draining"), node("c", false, "up")];
        assert_eq!(sizes(&nodes), (2, 3));
        // It comes back with an empty disk, and takes the old one's place.
        nodes.push(node("c", true, "joining"));
        assert_eq!(sizes(&nodes), (2, 3));
        nodes.push(node("c", true, "up"));
        nodes.push(node("d", true, "leaving"));
        assert_eq!(sizes(&nodes), (3, 3));
    }

    #[test]
    fn the_limit_that_is_reached_first_counts() {
        assert_eq!([lower(None, None), lower(Some(3), None), lower(None, Some(4))], [None, Some(3), Some(4)]);
        assert_eq!([lower(Some(3), Some(4)), lower(Some(5), Some(4))], [Some(3), Some(4)]);
    }

    #[test]
    fn a_node_without_a_limit_always_has_room() {
        assert!(is_below(9, None) && is_below(9, Some(10)) && !is_below(10, Some(10)));
    }
}
