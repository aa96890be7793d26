//! `/api/nodes`: each node with its memory, disk, files and alarms. Nodes tell each other every five seconds.

use axum::extract::{Path, State};
use serde_json::{Value, json};

use super::{
    list::ListQuery,
    outcome::{Failure, Outcome, found},
};
use crate::{
    ClusterView, NodeView,
    route_table::{Access::Monitoring, Routes},
    routes::App,
    statistics::Ranges,
};

/// The parts that RabbitMQ divides a node's memory into. Here the system tells of the process as a whole.
const MEMORY_PARTS: [&str; 25] = [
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
        .get(Monitoring, "Shows how much memory a node uses", memory)
        .at("/nodes/{node}/memory/relative")
        .get(Monitoring, "Shows a node's memory use as a percentage of its limit", memory_share)
        .at("/nodes/{node}/memory/ets")
        .get(Monitoring, "Reports no Erlang ETS tables; exists for compatibility", no_tables)
        .at("/nodes/{node}/memory/ets/{filter}")
        .get(Monitoring, "Reports no Erlang ETS tables; exists for compatibility", no_tables)
        .at("/nodes/{node}/memory/ets/relative")
        .get(Monitoring, "Reports no Erlang ETS tables; exists for compatibility", no_tables)
}

async fn list(State(app): State<App>, query: ListQuery) -> Outcome {
    let cluster = app.view.cluster();
    query.answer_whole(cluster.nodes.iter().map(|node| view(&app, &cluster, node, &query.ranges)).collect())
}

async fn one(State(app): State<App>, Path(name): Path<String>, query: ListQuery) -> Outcome {
    found(&named(&app, &name, &query.ranges)?)
}

async fn memory(State(app): State<App>, Path(name): Path<String>) -> Outcome {
    let node = named(&app, &name, &Ranges::default())?;
    let Some(used) = node["mem_used"].as_u64() else { return found(&json!({"memory": "not_available"})) };
    let mut parts: Value = MEMORY_PARTS.iter().map(|part| ((*part).to_owned(), json!(0))).collect();
    // Nothing is known of its parts.
    parts["other_proc"] = json!(used);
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
    let mut parts: Value = MEMORY_PARTS.iter().map(|part| ((*part).to_owned(), json!(0))).collect();
    parts["other_proc"] = json!(100);
    parts["total"] = json!(used.saturating_mul(100) / limit);
    found(&json!({"memory": parts}))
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
    let mut view = json!({
        "name": node.name, "type": "disc", "running": node.live, "being_drained": node.state == "draining",
        "address": node.address, "id": node.id, "state": node.state,
    });
    if let Some(zone) = app.view.zones().remove(&node.id) {
        view["zone"] = json!(zone);
    }
    let is_own = node.name == cluster.node;
    let told =
        if is_own { Some(app.view.document()) } else { app.statistics.document_of(node.id).filter(|_| node.live) };
    if let (Value::Object(view), Some(Value::Object(told))) = (&mut view, told) {
        view.extend(told);
        app.statistics.add_to_node(node.id, ranges, view);
    }
    view
}
