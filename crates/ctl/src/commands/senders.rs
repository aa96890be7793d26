//! Commands about the senders of messages: their signing keys, and a look into a queue.

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;

use crate::{
    client::{Client, part},
    output::{self, Format, columns, items},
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
