//! `quorate ctl messages publish`: publishes one message, and waits for its confirm.

use std::io::{self, Read as _};

use anyhow::{Context, Result, ensure};
use api_documents::Published;
use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Map, Value, json};

use super::{arguments::VHOST, bindings::exchange_part};
use crate::{
    client::{Client, part},
    units,
};

/// The API ignores other names.
const PROPERTIES: [&str; 14] = [
    "content_type",
    "content_encoding",
    "headers",
    "delivery_mode",
    "priority",
    "correlation_id",
    "reply_to",
    "expiration",
    "message_id",
    "timestamp",
    "type",
    "user_id",
    "app_id",
    "cluster_id",
];

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Publish {
    /// The routing key; without --exchange, the name of a queue
    routing_key: String,
    /// The body; without it, standard input is read
    body: Option<String>,
    /// The exchange to publish to
    #[arg(long, default_value = "", hide_default_value = true)]
    exchange: String,
    /// A header with a text as its value; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = header)]
    header: Vec<(String, String)>,
    /// A JSON object as `messages search` prints it, such as {"message_id":"m-1","headers":{"attempt":2}}
    #[arg(long, default_value = "{}")]
    properties: String,
    /// The virtual host
    #[arg(long, short = 'p', default_value = VHOST)]
    vhost: String,
}

fn header(text: &str) -> Result<(String, String), &'static str> {
    text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned())).ok_or("it must be NAME=VALUE")
}

pub(super) fn act(client: &Client, message: &Publish) -> Result<String> {
    let Publish { routing_key, exchange, vhost, .. } = message;
    let properties = message.properties()?;
    let mut body = message.body.clone().unwrap_or_default().into_bytes();
    if message.body.is_none() {
        io::stdin().read_to_end(&mut body).context("cannot read the body from standard input")?;
    }
    let request = json!({
        "routing_key": routing_key, "properties": properties, "payload": STANDARD.encode(body), "payload_encoding": "base64",
    });
    let answer =
        client.post_for(&format!("exchanges/{}/{}/publish", part(vhost), exchange_part(exchange)), &request)?;
    let Published { routed } = serde_json::from_value(answer).context("the answer is not the result of a publish")?;
    if !routed && exchange.is_empty() {
        client.get(&format!("queues/{}/{}", part(vhost), part(routing_key)))?;
    }
    ensure!(routed, "no queue took the message: exchange '{exchange}' has no binding for '{routing_key}'");
    Ok(String::new())
}

impl Publish {
    fn properties(&self) -> Result<Map<String, Value>> {
        let mut properties: Map<_, _> =
            serde_json::from_str(&self.properties).context("--properties is not a JSON object")?;
        for name in properties.keys() {
            ensure!(
                PROPERTIES.contains(&name.as_str()),
                "'{name}' is not a property; use --header, or one of {}",
                PROPERTIES.join(", ")
            );
        }
        if let Some(ms) = properties.get("expiration").and_then(Value::as_str).and_then(units::milliseconds) {
            properties["expiration"] = ms.to_string().into();
        }
        properties.entry("delivery_mode").or_insert(2.into());
        for (name, value) in &self.header {
            let headers = properties.entry("headers").or_insert_with(|| json!({}));
            headers
                .as_object_mut()
                .context("headers is not a JSON object")?
                .insert(name.clone(), value.as_str().into());
        }
        Ok(properties)
    }
}
