//! The checks of `rabbitmq-diagnostics` that ask a health check of the node's HTTP API.

use serde_json::{Value, json};

use super::{Context, Failure, Output, Result};
use crate::{
    client::{Error, part},
    compat::failure::{DATA, SOFTWARE, USAGE},
    output::text,
};

/// The units of time that `check_certificate_expiration` takes.
const UNITS: [&str; 4] = ["days", "weeks", "months", "years"];

/// Asks a health check. Returns what it says when it has failed, and `None` when it has passed.
fn failed(context: &Context<'_>, check: &str) -> Result<Option<Value>> {
    let answer = context.client.get(&format!("health/checks/{check}"))?;
    Ok((answer["status"] != "ok").then_some(answer))
}

/// The outcome of a check that has passed: a sentence for people, which begins in the node's name, and `ok` for programs.
fn passed(context: &Context<'_>, sentence: &str) -> Output {
    let text = context.fill(sentence);
    let document = json!({"result": "ok", "node": context.node(), "message": text});
    Output::Document(text, document)
}

/// The texts or numbers in a field of an answer, with commas between.
fn listed(answer: &Value, field: &str) -> String {
    let items = answer[field].as_array().map(Vec::as_slice).unwrap_or_default();
    items.iter().map(text).collect::<Vec<_>>().join(", ")
}

pub(crate) fn port_listener(context: &Context<'_>) -> Result<Output> {
    let port = context.call.argument(0);
    if port.parse::<u16>().is_err() {
        return Err(Failure::new(DATA, "Argument must be a positive integer"));
    }
    let Some(answer) = failed(context, &format!("port-listener/{port}"))? else {
        return Ok(passed(context, "A listener for port {0} is running on node {node}."));
    };
    let none = "No listener for port {0} is active on node {node}. Found listeners that use the following ports: ";
    Err(Failure::unavailable(context.fill(none) + &listed(&answer, "ports")))
}

pub(crate) fn protocol_listener(context: &Context<'_>) -> Result<Output> {
    let Some(answer) = failed(context, &format!("protocol-listener/{}", part(context.call.argument(0))))? else {
        return Ok(passed(context, "A listener for protocol {0} is running on node {node}."));
    };
    let none = "No listener for protocol {0} is active on node {node}. Found listeners for the following protocols: ";
    Err(Failure::unavailable(context.fill(none) + &listed(&answer, "protocols")))
}

pub(crate) fn is_quorum_critical(context: &Context<'_>) -> Result<Output> {
    let Some(answer) = failed(context, "node-is-quorum-critical")? else {
        return Ok(passed(context, "Node {node} reported no quorum queues with minimum quorum"));
    };
    Err(queues(&answer, &context.fill("would lose quorum if node {node} is stopped")))
}

pub(crate) fn has_leaders(context: &Context<'_>) -> Result<Output> {
    let of = "quorum-queues-without-elected-leaders";
    let place = if context.call.flag("across-all-vhosts") {
        "all-vhosts".to_owned()
    } else {
        format!("vhost/{}", part(context.call.vhost()))
    };
    let path = format!("{of}/{place}/pattern/{}", part(context.call.argument(0)));
    // All that can be missing there is the virtual host.
    let answer = failed(context, &path).map_err(|failure| match failure.missing {
        Some(_) => Failure::no_vhost(context.call.vhost()),
        None => failure,
    })?;
    let Some(answer) = answer else {
        return Ok(passed(context, "Node {node} reported all quorum queue as having responsive leader replicas"));
    };
    Err(queues(&answer, "does not have an elected leader replica or the replica was unresponsive"))
}

/// The failure of a check that names queues: a line for each, or the reason when there are none.
fn queues(answer: &Value, what: &str) -> Failure {
    let queues = answer["queues"].as_array().map(Vec::as_slice).unwrap_or_default();
    let lines: Vec<String> = queues.iter().map(|queue| format!("{} {what}", text(&queue["readable_name"]))).collect();
    Failure::unavailable(if lines.is_empty() { text(&answer["reason"]) } else { lines.join("\n") })
}

/// `check_if_node_is_mirror_sync_critical`: there are no mirrors, so any node that is there passes.
pub(crate) fn is_mirror_critical(context: &Context<'_>) -> Result<Output> {
    context.client.health("live")?;
    Ok(passed(context, "Node {node} reported no classic mirrored queues without online synchronised mirrors"))
}

pub(crate) fn has_metadata(context: &Context<'_>) -> Result<Output> {
    metadata(context, "metadata-store/initialized")
}

pub(crate) fn has_metadata_with_data(context: &Context<'_>) -> Result<Output> {
    metadata(context, "metadata-store/initialized/with-data")
}

fn metadata(context: &Context<'_>, check: &str) -> Result<Output> {
    if failed(context, check)?.is_none() {
        return Ok(passed(context, "Metadata store on node {node} has completed its initialization"));
    }
    let not_yet = "Metadata store on node {node} reports to not yet have finished initialization";
    Err(Failure::unavailable(context.fill(not_yet)))
}

/// `check_virtual_hosts`: does not depend on the rest of the cluster, since it serves as liveness probe.
pub(crate) fn virtual_hosts(context: &Context<'_>) -> Result<Output> {
    match failed(context, "virtual-hosts")? {
        None => Ok(passed(context, "Node {node} reported all vhosts as running")),
        Some(answer) => Err(Failure::unavailable(text(&answer["reason"]))),
    }
}

pub(crate) fn has_target_size(context: &Context<'_>) -> Result<Output> {
    let Some(answer) = failed(context, "reached-target-cluster-size")? else {
        return Ok(passed(context, "Target cluster size has been reached on node {node}"));
    };
    let part = |name: &str| text(&answer[name]);
    let not_yet = context.fill("Target cluster size on node {node} has not been reached");
    Err(Failure::unavailable(format!("{not_yet}: {} of {} nodes are online", part("online"), part("target"))))
}

pub(crate) fn certificate_expiration(context: &Context<'_>) -> Result<Output> {
    let (within, unit) =
        (context.call.option("within").unwrap_or_default(), context.call.option("unit").unwrap_or_default());
    if !UNITS.contains(&unit) {
        let units = UNITS.join(", ");
        return Err(Failure::new(USAGE, format!("unit '{unit}' is not supported. Please use one of: {units}")));
    }
    let Some(answer) = failed(context, &format!("certificate-expiration/{}/{unit}", part(within)))? else {
        return Ok(passed(context, "No certificates are expiring within {within} {unit}."));
    };
    let listeners = answer["expired"].as_array().map(Vec::as_slice).unwrap_or_default();
    let line = |one: &Value| {
        let [protocol, port, file] = ["protocol", "port", "certfile"].map(|name| text(&one[name]));
        let (own, authorities) = (listed(one, "certfile_expires_on"), listed(one, "cacertfile_expires_on"));
        let times: Vec<String> = [own, authorities].into_iter().filter(|times| !times.is_empty()).collect();
        format!("{protocol} on port {port}, certificates in {file} or its CA expire: {}", times.join(", "))
    };
    Err(Failure::unavailable(listeners.iter().map(line).collect::<Vec<_>>().join("\n")))
}

pub(crate) fn is_booting(context: &Context<'_>) -> Result<Output> {
    Ok(state(
        context,
        is_started(context)?.is_some(),
        "RabbitMQ on node {node} is booting",
        "RabbitMQ on node {node} is fully booted (check with is_running), stopped or has not started booting yet",
    ))
}

pub(crate) fn is_running(context: &Context<'_>) -> Result<Output> {
    Ok(state(
        context,
        is_started(context)?.is_none(),
        "RabbitMQ on node {node} is fully booted and running",
        "RabbitMQ on node {node} is not running or has not fully booted yet (check with is_booting)",
    ))
}

/// `node_health_check`: passes once the node has started, whatever the state of the cluster, since charts restart a node
/// that fails it.
pub(crate) fn node_health(context: &Context<'_>) -> Result<Output> {
    match is_started(context)? {
        None => Ok(Output::Text("Health check passed".to_owned())),
        Some(why) => Err(Failure::plain(SOFTWARE, format!("Error: healthcheck failed. Message: {why}"))),
    }
}

/// Returns what the node waits for while it starts; `None` when it has started.
fn is_started(context: &Context<'_>) -> Result<Option<String>> {
    match context.client.health("startup") {
        Ok(()) => Ok(None),
        Err(Error::Failed { reason, .. }) => Ok(Some(reason)),
        Err(other) => Err(other.into()),
    }
}

/// Answers a question that has no wrong answer: the exit code is 0 both ways.
fn state(context: &Context<'_>, is_so: bool, yes: &str, no: &str) -> Output {
    let text = context.fill(if is_so { yes } else { no });
    let document = json!({"result": is_so, "message": text});
    Output::Document(text, document)
}
