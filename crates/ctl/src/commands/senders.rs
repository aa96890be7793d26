//! Commands about the senders of messages: their signing keys, a look into a queue, and the check of what is stored.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use clap::Subcommand;
use serde_json::json;

use crate::{
    client::{Client, part},
    output::{self, Format, columns, items},
    terminal,
};

/// The part of a body that a table shows. Unit: bytes.
const TABLE_BODY: usize = 60;

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Keys {
    /// Lists signing keys, newest first
    List,
    /// Creates a new signing key; existing keys remain valid for verification
    Rotate,
    /// Deletes an old key, which makes its signatures unverifiable
    Delete { id: String },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Audit {
    /// Compares all stored messages between their replicas; fails if one was altered or a node does not answer
    Verify,
}

pub(super) fn keys(client: &Client, command: &Keys, format: Format) -> Result<String> {
    match command {
        Keys::List => {}
        Keys::Rotate => drop(client.post_for("quorate/keys", &json!({}))?),
        Keys::Delete { id } => client.delete(&format!("quorate/keys/{}", part(id)), None)?,
    }
    Ok(output::list(items(&client.get("quorate/keys")?), &columns(&["id", "created", "signs"]), format))
}

/// Lists the first ready messages of the queue at that path.
pub(super) fn peek(client: &Client, queue: &str, count: u16, format: Format) -> Result<String> {
    let truncate = if format == Format::Table { format!("&truncate={TABLE_BODY}") } else { String::new() };
    let seen = client.get(&format!("quorate/{queue}/messages?count={count}{truncate}"))?;
    let paths = ["sender.user", "sender.backend", "sender.hop", "exchange", "routing_key", "payload_bytes", "payload"];
    let messages = items(&seen["messages"]);
    Ok(output::list(&messages[..messages.len().min(count.into())], &columns(&paths), format))
}

pub(super) fn verify(client: &Client, format: Format) -> Result<String> {
    let (mut compared, mut alone, mut altered, mut silent) = (0, 0, Vec::new(), BTreeSet::new());
    let mut next = Some(String::new());
    while let Some(query) = next {
        let page = client.get(&format!("quorate/audit?{query}"))?;
        compared += page["compared"].as_u64().unwrap_or(0);
        alone += page["alone"].as_u64().unwrap_or(0);
        altered.extend_from_slice(items(&page["altered"]));
        silent.extend(items(&page["silent"]).iter().map(output::text));
        next = page["next"].as_str().map(str::to_owned);
    }
    let paths = ["nodes", "group", "entry", "message.exchange", "message.routing_key", "message.sender.user"];
    let findings = output::list(&altered, &columns(&paths), format);
    if !altered.is_empty() {
        terminal::print(&findings);
        bail!(
            "stored messages differ on the nodes above: stop the affected node, and let it rejoin with an empty data directory"
        );
    }
    if !silent.is_empty() {
        bail!("the messages on {} were not compared: no answer was received", Vec::from_iter(silent).join(", "));
    }
    let summary =
        format!("{compared} batches of messages are the same on their replicas; {alone} had no second copy\n");
    Ok(if format == Format::Table { summary } else { findings })
}
