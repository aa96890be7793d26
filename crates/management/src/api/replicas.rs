//! Where the replicas of queues are, in the routes that RabbitMQ has for quorum queues.
//!
//! A queue shares its replicas with the other queues of its group, so it gains or loses one by moving to another group.

mod choice;

use axum::extract::State;
use metadata::Replicas;
use replication::{LogFigures, MoveTarget};
use serde::Deserialize;
use serde_json::{Value, json};
use types::{GroupId, ShortStr};

use self::choice::Candidate;
use super::{
    audit::with_detail,
    body::Body,
    caller::Caller,
    moves::{self, Position},
    path::Names,
    warnings::with_warnings,
};
use crate::{
    app::App,
    outcome::{Failure, Outcome, found, no_content},
    route_table::{
        Access::{Administrator, Vhost},
        Routes,
    },
    view::{ClusterView, GroupView},
};

const GROW: &str = "the cluster places the replicas automatically, and gives each node its share; for more replicas of queues, set the policy key target-group-size; to spread queues, run 'quorate ctl cluster rebalance'";
const SHRINK: &str = "the cluster places the replicas automatically, by Raft group; to remove them from a node, decommission it; for fewer replicas of queues, set the policy key target-group-size";
const NO_GROUP: &str = "a queue has the replicas of its group, and no group fits: choose one of 'quorate ctl cluster shards', or a replica count, with 'quorate ctl queues move'; to remove all replicas from a node, decommission it";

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
            "Starts to move the queue to a group of the next size with a replica on `node`, unless it has one there",
            add,
        )
        .at("/queues/quorum/{vhost}/{name}/replicas/delete")
        .delete(
            Administrator,
            "Starts to move the queue to a group without a replica on `node`, if it has one there",
            delete,
        )
        .at("/queues/quorum/replicas/on/{node}/grow")
        .post(Administrator, "Returns 204 if the node has all replicas assigned to it, or 400", grow)
        .at("/queues/quorum/replicas/on/{node}/shrink")
        .delete(Administrator, "Returns 204 if the node has no replicas, or 400", shrink)
}

async fn status(State(app): State<App>, caller: Caller, Names([vhost, name]): Names<2>) -> Outcome {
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
    // The log is that of all queues in the group, so its indexes count the work of other tenants.
    let shows_logs = caller.sees_all() && GroupId(group.id).local_node().is_none();
    let logs = if shows_logs { app.view.logs_of(GroupId(group.id)).await } else { Vec::new() };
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

async fn add(State(app): State<App>, Names(names): Names<2>, Body(On { node }): Body<On>) -> Outcome {
    let cluster = app.view.cluster();
    check_node(&cluster, &node)?;
    if group_of(&app, &cluster, &names[0], &names[1])?.members.contains(&node) {
        return no_content();
    }
    relocate(&app, &cluster, &names, &node, |groups, size| choice::with_node(groups, size, cluster.nodes.len())).await
}

async fn delete(State(app): State<App>, Names(names): Names<2>, Body(On { node }): Body<On>) -> Outcome {
    let cluster = app.view.cluster();
    if !group_of(&app, &cluster, &names[0], &names[1])?.members.contains(&node) {
        return no_content();
    }
    relocate(&app, &cluster, &names, &node, choice::without_node).await
}

/// Orders the move that `choose` picks, given the available groups and the queue's present size.
async fn relocate(
    app: &App,
    cluster: &ClusterView,
    names: &[ShortStr; 2],
    node: &str,
    choose: impl FnOnce(&[Candidate], Replicas) -> Option<MoveTarget>,
) -> Outcome {
    let Position { queue, group, destination } = Position::of(app, names)?;
    if destination != group {
        return Err(Failure::bad_request("the queue is moving to another group: wait for that, or cancel it"));
    }
    let target = {
        let machine = app.broker.read_metadata();
        let is_settled = |view: &&GroupView| view.leader.is_some() && view.members == view.wanted;
        let groups = cluster.groups.iter().filter(|view| view.id != GroupId::META.0).filter(is_settled).map(|view| {
            let (group, has_node) = (GroupId(view.id), view.members.iter().any(|member| member == node));
            Candidate {
                group,
                size: machine.cluster().size_of(group),
                queues: machine.queue_count_in_group(group),
                has_node,
            }
        });
        choose(&groups.collect::<Vec<_>>(), machine.cluster().size_of(group))
            .ok_or_else(|| Failure::bad_request(NO_GROUP))?
    };
    moves::replication(app)?.move_queue(queue, target).await?;
    with_detail(no_content(), format!("node={node}"))
}

async fn grow(State(app): State<App>, Names([node]): Names<1>) -> Outcome {
    let (cluster, node) = (app.view.cluster(), node.to_string());
    check_node(&cluster, &node)?;
    let has_share = cluster.groups.iter().all(|group| !group.wanted.contains(&node) || group.members.contains(&node));
    let lacks_some = cluster.groups.iter().any(|group| !group.members.contains(&node));
    with_warnings(done_if(has_share, GROW), lacks_some.then(|| format!("no queue was changed: {GROW}")).as_slice())
}

async fn shrink(State(app): State<App>, Names([node]): Names<1>) -> Outcome {
    let (cluster, node) = (app.view.cluster(), node.to_string());
    done_if(cluster.groups.iter().all(|group| !group.members.contains(&node)), SHRINK)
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
fn done_if(is_so: bool, why_not: &str) -> Outcome {
    if is_so { no_content() } else { Err(Failure::bad_request(why_not)) }
}
