//! What hooks do before a node stops and after it has come back: the commands of `rabbitmq-upgrade`, and `stop_app`.

use std::{
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::{Context, Failure, Output, Result};
use crate::{client::part, output::text};

/// The pause between two questions to the node.
const ROUND: Duration = Duration::from_secs(1);

/// Waits until the other nodes are enough for every queue. Ends at once when the node itself does not answer: a hook
/// may be given days.
pub(crate) fn await_quorum(context: &Context<'_>) -> Result<Output> {
    let limit = context.call.timeout()?;
    let start = Instant::now();
    loop {
        let answer = context.client.get("health/checks/node-is-quorum-critical")?;
        if answer["status"] == "ok" {
            let is_single = answer["reason"] == "single node cluster" && !context.call.is_quiet();
            let why = "Target node seems to be the only one in a single node cluster, the command does not apply";
            return Ok(if is_single { Output::Text(why.to_owned()) } else { Output::Nothing });
        }
        if start.elapsed() + ROUND > limit {
            return Err(Failure::unavailable(
                "time is up, no quorum + 1 online replicas came online for at least some quorum queues",
            ));
        }
        thread::sleep(ROUND);
    }
}

/// `await_online_synchronized_mirror`: there are no mirrors to wait for.
pub(crate) fn await_mirror(context: &Context<'_>) -> Result<Output> {
    context.client.health("live")?;
    Ok(Output::Nothing)
}

/// Drains the node until it is started again, as RabbitMQ does.
pub(crate) fn drain(context: &Context<'_>) -> Result<Output> {
    order(context, "drain", &json!({"until_restart": true}))
}

pub(crate) fn revive(context: &Context<'_>) -> Result<Output> {
    order(context, "undrain", &json!({}))
}

pub(crate) fn rebalance(context: &Context<'_>) -> Result<Output> {
    let document = context.client.post_for("cluster/rebalance", &json!({}))?;
    Ok(Output::Text(text(&document["answer"])))
}

/// Gives an order to the node that the command is about.
fn order(context: &Context<'_>, order: &str, body: &Value) -> Result<Output> {
    let overview = context.client.get("overview")?;
    let path = format!("cluster/nodes/{}/{order}", part(&text(&context.node_name(&overview))));
    let document = context.client.post_for(&path, body)?;
    Ok(Output::Text(text(&document["answer"])))
}
