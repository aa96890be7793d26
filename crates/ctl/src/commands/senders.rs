//! Commands about the senders of messages: their signing keys, and a look into a queue.

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;

use super::message_view::Bodies;
use crate::{
    client::{Client, part},
    output::{self, Format, columns, items},
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Keys {
    /// Lists signing keys, newest first
    List,
    /// Creates a new signing key; existing keys remain valid for verification
    Rotate,
    /// Deletes an old key, which makes its signatures unverifiable
    Delete {
        /// The key's id
        id: String,
    },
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
pub(super) fn peek(client: &Client, queue: &str, count: u16, bodies: &Bodies, format: Format) -> Result<String> {
    let seen = client.get(&format!("quorate/{queue}/messages?count={count}&truncate={}", bodies.bytes_max(format)))?;
    let paths = ["sender.user", "sender.backend", "sender.hop", "exchange", "routing_key", "payload_bytes", "payload"];
    let messages = items(&seen["messages"]);
    Ok(bodies.show(&messages[..messages.len().min(count.into())], &paths, format))
}
