//! The checks of `rabbitmq-diagnostics`.

use std::{
    net::{TcpStream, ToSocketAddrs},
    time::Duration,
};

use serde_json::{Value, json};

use super::{Context, Failure, Output, Result};
use crate::{address, client::Error};

/// How long a listener may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn running(context: &Context<'_>) -> Result<Output> {
    match context.client.health("ready") {
        Ok(()) => Ok(Output::Text(context.fill("RabbitMQ on node {node} is fully booted and running"))),
        Err(Error::Failed { reason, .. }) => {
            Err(Failure::unavailable(context.fill("Node {node} is not ready: ") + &reason))
        }
        Err(other) => Err(other.into()),
    }
}

pub(crate) fn local_alarms(context: &Context<'_>) -> Result<Output> {
    let overview = context.client.get("overview")?;
    let own = format!("on node {}", context.node_name(&overview).as_str().unwrap_or_default());
    let mut alarms = standing(&overview);
    alarms.retain(|alarm| alarm.ends_with(&own) || alarm.contains(&format!("{own} ")));
    check(context, &alarms, "Node {node} reported no local alarms")
}

pub(crate) fn alarms(context: &Context<'_>) -> Result<Output> {
    check(context, &standing(&context.client.get("overview")?), "Node {node} reported no alarms, local or clusterwide")
}

pub(crate) fn list_alarms(context: &Context<'_>) -> Result<Output> {
    let alarms = standing(&context.client.get("overview")?);
    let text = match alarms.as_slice() {
        [] => context.fill("Node {node} reported no alarms, local or clusterwide"),
        alarms => alarms.join("\n"),
    };
    Ok(Output::Document(text, json!({"result": "ok", "node": context.node(), "alarms": alarms})))
}

/// The alarms in effect in the whole cluster, each in words.
pub(super) fn standing(overview: &Value) -> Vec<String> {
    let alarms = overview["alarms"].as_array().map(Vec::as_slice).unwrap_or_default();
    alarms.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

fn check(context: &Context<'_>, alarms: &[String], none: &str) -> Result<Output> {
    if alarms.is_empty() {
        return Ok(Output::Text(context.fill(none)));
    }
    Err(Failure::unavailable(context.fill("Node {node} reported alarms:\n") + &alarms.join("\n")))
}

pub(crate) fn port_connectivity(context: &Context<'_>) -> Result<Output> {
    let overview = context.client.get("overview")?;
    let mut ports = Vec::new();
    for listener in context.listeners(&overview)? {
        let port = listener["port"].as_u64().and_then(|port| u16::try_from(port).ok()).unwrap_or(0);
        let bound = listener["ip_address"].as_str().unwrap_or_default();
        let at = match (context.call.option("address"), context.member) {
            (Some(given), _) => given.to_owned(),
            (None, Some(member)) => member.host_of_listener(bound, context.client)?,
            // A listener on all addresses is reached where the node is.
            (None, None) if matches!(bound, "" | "0.0.0.0" | "::") => address::host(context.client.node()).to_owned(),
            (None, None) => bound.to_owned(),
        };
        connect(&at, port)
            .map_err(|why| Failure::unavailable(format!("Connection to port {port} at {at} failed: {why}")))?;
        ports.push(port.to_string());
    }
    Ok(Output::Text(format!("Successfully connected to ports {} on node {}.", ports.join(", "), context.node())))
}

fn connect(host: &str, port: u16) -> std::io::Result<()> {
    let mut last = std::io::Error::new(std::io::ErrorKind::NotFound, "the name has no address");
    for address in (host.trim_matches(['[', ']']), port).to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Ok(_) => return Ok(()),
            Err(why) => last = why,
        }
    }
    Err(last)
}
