//! Commands for the replicas of queues and streams. A queue gains or loses a replica by moving to another group.

use serde_json::{Value, json};

use super::{Context, Failure, Output, Result, streams, upgrade};
use crate::{
    client::part,
    compat::{
        failure::{DATA, TEMPORARY, USAGE},
        member,
        table::key,
    },
    moves,
    output::{items, text},
    terminal::complain,
    tracking::{OFFSETS, PUBLISHING_IDS},
};

/// The last position that `peek` reads: it has to fetch all messages before it.
const POSITION_MAX: usize = 10_000;

const QUORUM_COLUMNS: [&str; 10] = [
    "Node Name",
    "Raft State",
    "Membership",
    "Last Log Index",
    "Last Written",
    "Last Applied",
    "Commit Index",
    "Snapshot Index",
    "Term",
    "Machine Version",
];

/// `quorum_status`: also for a classic queue, which is replicated in the same way if it is durable.
pub(crate) fn quorum_status(context: &Context<'_>) -> Result<Output> {
    context.client.get(&context.call.path("queues/{vhost}/{0}"))?;
    Ok(Output::Rows(QUORUM_COLUMNS.map(key).to_vec(), replicas(context)?))
}

pub(crate) fn stream_status(context: &Context<'_>) -> Result<Output> {
    let stream = context.client.get(&context.call.path("queues/{vhost}/{0}"))?;
    if stream["type"] != "stream" {
        return Err(Failure::unavailable(context.fill("Cannot get stream status of '{0}': it is not a stream")));
    }
    if context.call.flag("tracking") {
        let rows =
            streams::tracked(context, context.call.argument(0), [("offset", OFFSETS), ("sequence", PUBLISHING_IDS)])?;
        let row = |row: &Value| json!({"type": row["type"], "reference": row["name"], "value": row["tracking_value"]});
        return Ok(Output::Rows(["type", "reference", "value"].map(key).to_vec(), rows.iter().map(row).collect()));
    }
    let row = |replica: &Value| {
        let role = match replica["Raft State"].as_str() {
            Some("leader") => "writer",
            Some("follower") => "replica",
            Some(_) | None => "down",
        };
        let mut row = json!({"role": role, "node": replica["Node Name"], "epoch": replica["Term"]});
        // The API reports the stream's state, not that of each replica.
        if role == "writer" {
            for field in ["committed_offset", "first_offset", "segments"] {
                row[field] = stream[field].clone();
            }
        }
        row
    };
    let columns = ["role", "node", "epoch", "committed_offset", "first_offset", "segments"];
    Ok(Output::Rows(columns.map(key).to_vec(), replicas(context)?.iter().map(row).collect()))
}

fn replicas(context: &Context<'_>) -> Result<Vec<Value>> {
    context.items(&context.call.path("queues/quorum/{vhost}/{0}/status"))
}

pub(crate) fn peek(context: &Context<'_>) -> Result<Output> {
    let position = context.call.argument(1).parse::<usize>().ok().filter(|at| (1..=POSITION_MAX).contains(at));
    let mut left =
        position.ok_or_else(|| Failure::new(DATA, format!("position must be a number from 1 to {POSITION_MAX}")))?;
    context.client.get(&context.call.path("queues/{vhost}/{0}"))?;
    let (path, mut from) = (context.call.path("quorate/queues/{vhost}/{0}/messages"), 0);
    loop {
        let page = context.client.get(&format!("{path}?from={from}&count={left}"))?;
        let messages = page["messages"].as_array().map(Vec::as_slice).unwrap_or_default();
        if let Some(message) = messages.get(left - 1) {
            let properties = message["properties"].as_object().into_iter().flatten();
            let mut rows: Vec<Value> = properties.map(|(name, value)| json!({"keys": name, "values": value})).collect();
            for name in ["exchange", "routing_key", "payload_bytes", "payload_encoding", "payload"] {
                rows.push(json!({"keys": name, "values": message[name]}));
            }
            return Ok(Output::Rows(vec![key("keys"), key("values")], rows));
        }
        let Some(next) = page["next"].as_u64().filter(|next| *next > from) else {
            return Err(Failure::unavailable("Target queue does not have a message at that position"));
        };
        (from, left) = (next, left - messages.len());
    }
}

pub(crate) fn rebalance(context: &Context<'_>) -> Result<Output> {
    let call = context.call;
    let is_of_one_type = match call.argument(0) {
        "" | "all" => false,
        "quorum" | "classic" | "stream" => true,
        other => {
            let why = format!("type {other} is not supported. Try one of all, classic, quorum, stream.");
            return Err(Failure::new(USAGE, why));
        }
    };
    if is_of_one_type || call.flag("vhost-pattern") || call.flag("queue-pattern") {
        complain("Warning: queues share their leaders by Raft group, so the leaders of all queues are rebalanced");
    }
    upgrade::rebalance(context)
}

pub(crate) fn add(context: &Context<'_>) -> Result<Output> {
    let node = member::name_of(context.client, context.call.argument(1))?;
    if has_replica(&context.client.get(&context.call.path("queues/{vhost}/{0}"))?, &node) {
        return Ok(Output::Text(format!("Node {node} already has a replica")));
    }
    context.client.post_for(&context.call.path("queues/quorum/{vhost}/{0}/replicas/add"), &json!({"node": node}))?;
    moved(context, |queue| has_replica(queue, &node))
}

pub(crate) fn delete(context: &Context<'_>) -> Result<Output> {
    let node = member::name_of(context.client, context.call.argument(1))?;
    if !has_replica(&context.client.get(&context.call.path("queues/{vhost}/{0}"))?, &node) {
        return Ok(Output::Text(format!("Node {node} has no replica")));
    }
    context
        .client
        .delete_with(&context.call.path("queues/quorum/{vhost}/{0}/replicas/delete"), &json!({"node": node}))?;
    moved(context, |queue| !has_replica(queue, &node))
}

fn has_replica(queue: &Value, node: &str) -> bool {
    items(&queue["members"]).iter().any(|member| member == node)
}

/// Waits for the queue's move, and reports where its replicas are then.
fn moved(context: &Context<'_>, is_as_ordered: impl Fn(&Value) -> bool) -> Result<Output> {
    let queue = moves::wait(context.client, &context.call.path("queues/{vhost}/{0}"), Some(context.call.timeout()?))?;
    let queue =
        queue.ok_or_else(|| Failure::new(TEMPORARY, "the queue is still moving; see 'quorate ctl cluster moves'"))?;
    let members: Vec<String> = items(&queue["members"]).iter().map(text).collect();
    let result = format!("The queue is in group {}, with replicas on {}", queue["group"], members.join(", "));
    if is_as_ordered(&queue) { Ok(Output::Text(result)) } else { Err(Failure::unavailable(result)) }
}

pub(crate) fn grow(context: &Context<'_>) -> Result<Output> {
    if !matches!(context.call.argument(1), "all" | "even") {
        return Err(Failure::new(USAGE, context.fill("strategy '{1}' is not recognised: use all or even")));
    }
    let node = member::name_of(context.client, context.call.argument(0))?;
    context.client.post_for(&format!("queues/quorum/replicas/on/{}/grow", part(&node)), &json!({}))?;
    Ok(Output::Text(format!("Node {node} has all replicas that the cluster assigns to it")))
}

pub(crate) fn shrink(context: &Context<'_>) -> Result<Output> {
    let node = member::name_of(context.client, context.call.argument(0))?;
    context.client.delete(&format!("queues/quorum/replicas/on/{}/shrink", part(&node)), None)?;
    Ok(Output::Text(format!("Node {node} has no replicas")))
}
