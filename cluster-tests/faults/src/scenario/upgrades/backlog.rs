//! A queue behind a topic exchange that gets messages in every state of an upgrade, and is only consumed at the end.

use std::{net::SocketAddr, time::Instant};

use amqp_codec::{
    BasicProperties, Method,
    methods::{exchange, queue},
    properties::PERSISTENT,
};
use anyhow::{Context, Result, bail, ensure};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    amqp::{ANSWER_TIME_MAX, Client, Incoming, table},
    check::signatures::Verifier,
};

pub(super) const QUEUE: &str = "kept";
const EXCHANGE: &str = "orders";
const ROUTING_KEY: &str = "eu.books";
const HEADER: &str = "number";

/// The number of confirmed messages.
#[derive(Debug)]
pub(super) struct Backlog(u32);

impl Backlog {
    pub(super) fn declare(node: SocketAddr) -> Result<Self> {
        let (mut client, short) = (Client::open(node, QUEUE)?, ShortStr::from_static);
        client.declare(QUEUE, FieldTable::default(), false)?;
        let (exchange, type_) = (short(EXCHANGE), short("topic"));
        client.call(&exchange::Declare { exchange, type_, durable: true, ..exchange::Declare::default() })?;
        let (queue, exchange, routing_key) = (short(QUEUE), short(EXCHANGE), short("eu.#"));
        client.call(&queue::Bind { queue, exchange, routing_key, ..queue::Bind::default() })?;
        client.close()?;
        Ok(Backlog(0))
    }

    pub(super) fn publish(&mut self, node: SocketAddr) -> Result<()> {
        let number = i64::from(self.0);
        let mut client = Client::open(node, QUEUE)?;
        client.confirm_select()?;
        let properties = BasicProperties { headers: Some(table(HEADER, FieldValue::I64(number))), ..properties() };
        client.publish_to((EXCHANGE, ROUTING_KEY), true, &properties, number.to_string().as_bytes())?;
        client.wait_for_confirm().context("a message for the backlog is not routed and confirmed")?;
        self.0 += 1;
        client.close()
    }

    /// Consumes all messages: each must be unchanged, in its place, and signed.
    pub(super) fn check(&self, node: SocketAddr, verifier: &Verifier) -> Result<()> {
        let mut client = Client::open(node, QUEUE)?;
        let count = client.declare(QUEUE, FieldTable::default(), true)?.message_count;
        ensure!(count == self.0, "the backlog has {count} of {} messages", self.0);
        client.consume(QUEUE, 0, table("x-sender-identity", FieldValue::LongStr("signed".into())))?;
        for number in 0..i64::from(self.0) {
            let Some(Incoming::Content { method: Method::BasicDeliver(deliver), properties: encoded, body }) =
                client.next(Instant::now() + ANSWER_TIME_MAX)?
            else {
                bail!("message {number} of the backlog is not delivered");
            };
            let found = BasicProperties::decode(encoded)?;
            let header = found.headers.as_ref().and_then(|headers| headers.get(HEADER)?.as_i64());
            let is_unchanged = (deliver.exchange == EXCHANGE && deliver.routing_key == ROUTING_KEY)
                && (header == Some(number) && body == number.to_string())
                && BasicProperties { headers: None, ..found.clone() } == properties();
            ensure!(is_unchanged, "message {number} of the backlog has become {deliver:?} {found:?} {body:?}");
            let verified = verifier.verify(QUEUE, &deliver, &found, &body);
            verified.with_context(|| format!("message {number} of the backlog does not verify"))?;
        }
        client.close()
    }
}

/// Returns the properties of all messages, without their headers.
fn properties() -> BasicProperties {
    BasicProperties {
        content_type: Some(ShortStr::from_static("text/plain")),
        reply_to: Some(ShortStr::from_static("replies")),
        delivery_mode: Some(PERSISTENT),
        timestamp: Some(1_800_000_000),
        ..BasicProperties::default()
    }
}
