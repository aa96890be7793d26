//! Where the replicas of queues are, in the routes that RabbitMQ has for quorum queues.
//!
//! A queue shares its replicas with the other queues of its group, and the cluster places them by itself: these routes say
//! so where something else is asked for.

use axum::extract::State;
use replication::LogFigures;
use serde::Deserialize;
use serde_json::{Value, json};
use types::{GroupId, ShortStr};

use super::{
    body::Body,
    outcome::{Failure, Outcome, found, no_content},
    path::Names,
};
use crate::{
    ClusterView, GroupView,
    route_table::{
        Access::{Administrator, Vhost},
        Routes,
    },
    routes::App,
};

const PLACED: &str =
    "the cluster places the replicas automatically, by Raft group; to remove them from a node, decommission it";

/// The version of the format that queues are stored in.
const MACHINE_VERSION: u64 = 1;

#[derive(Debug, Deserialize)]
pub(crate) struct On {
    node: String,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Exchanges, queues and clients")
        .with_binary_names()
        .at("/queues/quorum/{vhost}/{name}/status")
        .get(Vhost, "Shows the replicas of a queue", status)
        .at("/queues/quorum/{vhost}/{name}/replicas/add")
        .post(
            Administrator,
            "Returns 204 if the node already has a replica of the queue, or 400: placement is automatic",
            add,
        )
        .at("/queues/quorum/{vhost}/{name}/replicas/delete")
        .delete(Administrator, "Returns 204 if the node has no replica of the queue, or 400", delete)
        .at("/queues/quorum/replicas/on/{node}/grow")
        .post(Administrator, "Returns 204 if the node has all replicas assigned to it, or 400", grow)
        .at("/queues/quorum/replicas/on/{node}/shrink")
        .delete(Administrator, "Returns 204 if the node has no replicas, or 400", shrink)
}

async fn status(State(app): State<App>, Names([vhost, name]): Names<2>) -> Outcome {
    let cluster = app.view.cluster();
    let group = group_of(&app, &cluster, &vhost, &name)?;
    let term = |node: &str| {
        let is_live = cluster.nodes.iter().any(|there| there.name == node && there.live);
        match (is_live, group.leader.as_deref() == Some(node)) {
            (true, true) => "leader",
            (true, false) => "follower",
            (false, _) => "noproc",
        }
    };
    let logs =
        if GroupId(group.id).local_node().is_some() { Vec::new() } else { app.view.logs_of(GroupId(group.id)).await };
    let member = |node: &String| {
        let mut member = json!({
            "Node Name": node, "Raft State": term(node),
            "Membership": if group.wanted.contains(node) { "voter" } else { "leaving" },
        });
        let id = cluster.nodes.iter().find(|there| there.name == *node).map(|there| there.id);
        if let Some((_, log)) = logs.iter().find(|(node, _)| Some(*node) == id) {
            add_log(log, &mut member);
        }
        member
    };
    found(&group.members.iter().map(member).collect::<Vec<Value>>())
}

/// Adds how far a replica is. What is in its log is on its disk.
fn add_log(log: &LogFigures, member: &mut Value) {
    for (name, index) in [
        ("Last Log Index", log.last_index),
        ("Last Written", log.last_index),
        ("Last Applied", log.applied),
        ("Commit Index", log.committed),
        ("Snapshot Index", log.snapshot),
        ("Term", log.term),
        ("Machine Version", MACHINE_VERSION),
    ] {
        member[name] = json!(index);
    }
}

async fn add(State(app): State<App>, Names([vhost, name]): Names<2>, Body(On { node }): Body<On>) -> Outcome {
    let cluster = app.view.cluster();
    check_node(&cluster, &node)?;
    done_if(group_of(&app, &cluster, &vhost, &name)?.members.contains(&node))
}

async fn delete(State(app): State<App>, Names([vhost, name]): Names<2>, Body(On { node }): Body<On>) -> Outcome {
    let cluster = app.view.cluster();
    done_if(!group_of(&app, &cluster, &vhost, &name)?.members.contains(&node))
}

async fn grow(State(app): State<App>, Names([node]): Names<1>) -> Outcome {
    let (cluster, node) = (app.view.cluster(), node.to_string());
    check_node(&cluster, &node)?;
    done_if(cluster.groups.iter().all(|group| !group.wanted.contains(&node) || group.members.contains(&node)))
}

async fn shrink(State(app): State<App>, Names([node]): Names<1>) -> Outcome {
    let (cluster, node) = (app.view.cluster(), node.to_string());
    done_if(cluster.groups.iter().all(|group| !group.members.contains(&node)))
}

/// Returns the group of a queue; one for a queue in the memory of a node, too.
fn group_of(app: &App, cluster: &ClusterView, vhost: &ShortStr, name: &ShortStr) -> Result<GroupView, Failure> {
    let group = app.broker.read_metadata().queue(vhost.as_bytes(), name.as_bytes()).map(|queue| queue.group);
    let group = group.ok_or_else(Failure::not_found)?;
    if let Some(home) = group.local_node() {
        let home = cluster.nodes.iter().find(|node| node.id == home.0).map(|node| node.name.clone());
        let members = Vec::from_iter(home.clone());
        return Ok(GroupView { id: group.0, leader: home, wanted: members.clone(), members });
    }
    cluster.groups.iter().find(|there| there.id == group.0).cloned().ok_or_else(Failure::not_found)
}

fn check_node(cluster: &ClusterView, name: &str) -> Result<(), Failure> {
    if cluster.nodes.iter().any(|node| node.name == name) {
        return Ok(());
    }
    Err(Failure::bad_request(format!("node {name} is not a member of the cluster")))
}

/// What is so already needs no doing, and nothing else can be done.
fn done_if(is_so: bool) -> Outcome {
    if is_so { no_content() } else { Err(Failure::bad_request(PLACED)) }
}
