//! `/api/nodes`: each node with its memory, disk, files and alarms. Nodes tell each other every five seconds.

use api_documents::Node;
use axum::extract::{Path, State};
use serde_json::{Value, json};

use crate::{
    app::App,
    list::ListQuery,
    outcome::{Failure, Outcome, found},
    problems,
    route_table::{Access::Monitoring, Routes},
    statistics::{MEMORY_FIELD, Ranges},
    view::{ClusterView, NodeView},
};

/// The parts that RabbitMQ divides a node's memory into. Those that a node does not report are zero.
const MEMORY_PARTS: [&str; 26] = [
    "allocated_unused",
    "atom",
    "binary",
    "code",
    "connection_channels",
    "connection_other",
    "connection_readers",
    "connection_writers",
    "metadata_store",
    "metadata_store_ets",
    "metrics",
    "mgmt_db",
    "mnesia",
    "msg_index",
    "other_ets",
    "other_proc",
    "other_system",
    "plugins",
    "queue_procs",
    "quorum_ets",
    "quorum_queue_dlx_procs",
    "quorum_queue_procs",
    "reserved_unallocated",
    "stream_queue_coordinator_procs",
    "stream_queue_procs",
    "stream_queue_replica_reader_procs",
];

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Nodes")
        .at("/nodes")
        .get(Monitoring, "Lists the nodes with their resource usage and alarms", list)
        .at("/nodes/{node}")
        .get(Monitoring, "Shows a node", one)
        .at("/nodes/{node}/memory")
        .get(Monitoring, "Shows the memory of a node by category", memory)
        .at("/nodes/{node}/memory/relative")
        .get(
            Monitoring,
            "Shows the categories as percentages of the memory in use, and `total` as a percentage of the limit",
            memory_share,
        )
        .at("/nodes/{node}/memory/ets")
        .get(Monitoring, "Reports no Erlang ETS tables; exists for compatibility", no_tables)
        .at("/nodes/{node}/memory/ets/{filter}")
        .get(Monitoring, "Reports no Erlang ETS tables; exists for compatibility", no_tables)
        .at("/nodes/{node}/memory/ets/relative")
        .get(Monitoring, "Reports no Erlang ETS tables; exists for compatibility", no_tables)
}

async fn list(State(app): State<App>, query: ListQuery) -> Outcome {
    let cluster = app.view.cluster();
    query.answer_whole(cluster.nodes.iter().map(|node| shown(view(&app, &cluster, node, &query.ranges))).collect())
}

async fn one(State(app): State<App>, Path(name): Path<String>, query: ListQuery) -> Outcome {
    found(&shown(named(&app, &name, &query.ranges)?))
}

/// Removes the memory by category and the problems, which have routes of their own.
fn shown(mut node: Value) -> Value {
    if let Value::Object(fields) = &mut node {
        fields.retain(|name, _| name != MEMORY_FIELD && name != problems::FIELD);
    }
    node
}

async fn memory(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    let node = named(&app, &name, &Ranges::default())?;
    let Some(used) = node["mem_used"].as_u64() else { return found(&json!({"memory": "not_available"})) };
    let mut parts: Value = memory_parts(&node, used).into_iter().collect();
    parts["strategy"] = json!("rss");
    parts["total"] = json!({"erlang": used, "rss": used, "allocated": used});
    found(&json!({"memory": parts}))
}

async fn memory_share(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    let node = named(&app, &name, &Ranges::default())?;
    let (Some(used), Some(limit)) = (node["mem_used"].as_u64(), node["mem_limit"].as_u64().filter(|limit| *limit > 0))
    else {
        return found(&json!({"memory": "not_available"}));
    };
    let parts = memory_parts(&node, used);
    let sum = parts.iter().map(|(_, bytes)| *bytes).sum::<u64>().max(1);
    let mut shares: Value = parts.into_iter().map(|(part, bytes)| (part, bytes.saturating_mul(100) / sum)).collect();
    shares["total"] = json!(used.saturating_mul(100) / limit);
    found(&json!({"memory": shares}))
}

/// Returns the bytes of each category. The memory of a node that reports no categories is all in `other_system`.
fn memory_parts(node: &Value, used: u64) -> Vec<(&'static str, u64)> {
    let unreported = |part: &str| if part == "other_system" { used } else { 0 };
    let bytes = |part: &str| node[MEMORY_FIELD][part].as_u64().unwrap_or_else(|| unreported(part));
    MEMORY_PARTS.into_iter().map(|part| (part, bytes(part))).collect()
}

async fn no_tables(State(app): State<App>, path: Path<Vec<(String, String)>>) -> Outcome {
    let name = path.0.iter().find(|(key, _)| key == "node").map_or("", |(_, name)| name);
    named(&app, name, &Ranges::default())?;
    found(&json!({"ets_tables": "no_tables"}))
}

fn named(app: &App, name: &str, ranges: &Ranges) -> Result<Value, Failure> {
    let cluster = app.view.cluster();
    let node = cluster.nodes.iter().find(|node| node.name == name).ok_or_else(Failure::not_found)?;
    Ok(view(app, &cluster, node, ranges))
}

/// A node that does not run, or does not tell, has a name and little else, as in RabbitMQ.
fn view(app: &App, cluster: &ClusterView, node: &NodeView, ranges: &Ranges) -> Value {
    let member = Node {
        name: node.name.clone(),
        id: node.id,
        kind: "disc".to_owned(),
        address: node.address.clone(),
        zone: app.view.zones().remove(&node.id),
        state: node.state.to_owned(),
        running: node.live,
        being_drained: node.state == "draining",
        report: None,
    };
    // The report is added as it was sent, since a newer node's may have more fields.
    let mut view = json!(member);
    let is_own = node.name == cluster.node;
    let told = if is_own {
        Some(app.statistics.complete(app.view.document()))
    } else {
        app.statistics.document_of(node.id).filter(|_| node.live)
    };
    if let (Value::Object(view), Some(Value::Object(told))) = (&mut view, told) {
        view.extend(told);
        app.statistics.add_to_node(node.id, ranges, view);
    }
    view
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_divided_as_the_node_reports_it() {
        let used =
            |node: Value| memory_parts(&node, 100).into_iter().filter(|(_, bytes)| *bytes > 0).collect::<Vec<_>>();
        let reported = json!({"memory_parts": {"code": 30, "other_system": 70}});
        assert_eq!(shown(reported.clone()), json!({}));
        assert_eq!(used(reported), [("code", 30), ("other_system", 70)]);
        assert_eq!(used(json!({})), [("other_system", 100)]);
    }
}
