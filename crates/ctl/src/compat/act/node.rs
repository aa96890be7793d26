//! Commands that wait for nodes, remove one or switch tracing, and those that need no node, such as `help`.

use std::{
    env, thread,
    time::{Duration, Instant},
};

use serde_json::json;

use super::{Context, Failure, Output, Result};
use crate::{
    client::{Client, part},
    compat::{
        failure::{TEMPORARY, USAGE},
        member::{self, Addressed},
        table::{self, MEMBERS, Reach},
    },
    output,
};

/// How long to wait for nodes when `--timeout` is not given.
const WAIT: Duration = Duration::from_secs(300);
/// The pause between two questions to the node.
const ROUND: Duration = Duration::from_millis(500);

pub(crate) fn ping(context: &Context<'_>) -> Result<Output> {
    context.client.health("live")?;
    Ok(Output::Text("Ping succeeded".to_owned()))
}

pub(crate) fn forget_cluster_node(context: &Context<'_>) -> Result<Output> {
    if context.call.flag("offline") {
        return Err(Failure::new(USAGE, "--offline is not supported: run this command against a node that is running"));
    }
    let given = context.call.argument(0);
    let name = if given.contains('@') { member::name_of(context.client, given)? } else { given.to_owned() };
    let path = format!("cluster/nodes/{}/forget", part(&name));
    let document = context.client.post_for(&path, &json!({}))?;
    Ok(Output::Text(output::text(&document["answer"])))
}

/// `join_cluster`: succeeds, as in RabbitMQ, if the two nodes already are in one cluster.
pub(crate) fn join_cluster(context: &Context<'_>) -> Result<Output> {
    if context.call.flag("ram") {
        return Err(Failure::new(USAGE, "--ram is not supported: every node stores its data on disk"));
    }
    let other = member::name_of(context.client, context.call.argument(0))
        .map_err(|failure| Failure::plain(failure.code, format!("{}\nNote: {MEMBERS}", failure.text)))?;
    if context.node_name(&context.client.get("overview")?) == other {
        return Err(Failure::unavailable("cannot cluster a node with itself"));
    }
    Ok(Output::Text("The node is already a member of this cluster".to_owned()))
}

pub(crate) fn await_startup(context: &Context<'_>) -> Result<Output> {
    wait_until(context, Reach::OwnHealth, |client| Ok(client.health("ready").map(|()| true)?))
}

pub(crate) fn await_online_nodes(context: &Context<'_>) -> Result<Output> {
    let text = context.call.argument(0);
    let wanted: usize = text.parse().map_err(|_| Failure::new(USAGE, format!("'{text}' is not a number of nodes")))?;
    wait_until(context, Reach::AnyMember, |client| {
        let nodes = client.get("nodes")?;
        Ok(nodes.as_array().into_iter().flatten().filter(|node| node["running"] == true).count() >= wanted)
    })
}

/// Asks again and again until `is_so` returns true or the time is up. An error does not end the wait, since it may
/// pass.
fn wait_until(context: &Context<'_>, reach: Reach, is_so: impl Fn(&Client) -> Result<bool>) -> Result<Output> {
    let patience = if context.call.option("timeout").is_some() { context.call.timeout()? } else { WAIT };
    let start = Instant::now();
    loop {
        let last = Addressed::of(context.call, context.client, reach).and_then(|node| is_so(&node.client));
        if let Ok(true) = last {
            return Ok(Output::Nothing);
        }
        if start.elapsed() + ROUND > patience {
            let why = last.err().map(|failure| format!(": {}", failure.text)).unwrap_or_default();
            return Err(Failure::new(TEMPORARY, format!("not within {} seconds{why}", patience.as_secs())));
        }
        thread::sleep(ROUND);
    }
}

pub(crate) fn trace_on(context: &Context<'_>) -> Result<Output> {
    trace(context, true)?;
    Ok(Output::Text(format!("Trace enabled for vhost {}", context.call.vhost())))
}

pub(crate) fn trace_off(context: &Context<'_>) -> Result<Output> {
    trace(context, false)?;
    Ok(Output::Text(format!("Trace disabled for vhost {}", context.call.vhost())))
}

fn trace(context: &Context<'_>, is_on: bool) -> Result<()> {
    let path = format!("vhosts/{}", part(context.call.vhost()));
    // A vhost that is put comes into being.
    context.client.get(&path)?;
    Ok(context.client.put(&path, &json!({"tracing": is_on}))?)
}

/// Prints the version that a node with this environment announces. Deployment tools ask an image that runs no node.
pub(crate) fn version(_: &Context<'_>) -> Result<Output> {
    let version = env::var("QUORATE_PRODUCT_VERSION").unwrap_or_else(|_| env!("CARGO_PKG_VERSION").to_owned());
    Ok(Output::Text(version))
}

pub(crate) fn help(context: &Context<'_>) -> Result<Output> {
    let (program, name) = (context.call.program, context.call.argument(0));
    if name.is_empty() {
        return Ok(Output::Text(table::overview(program)));
    }
    match table::find(program, name) {
        Some(command) => Ok(Output::Text(format!("Usage\n\n{}", command.usage(program)))),
        None => Err(Failure::plain(USAGE, format!("\nCommand '{name}' not found.\n"))),
    }
}
