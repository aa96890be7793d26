//! The stream's clients of AMQP 0-9-1.

use std::{net::SocketAddr, sync::atomic::Ordering, thread, time::Instant};

use amqp_codec::{BasicProperties, Method, methods::basic};
use anyhow::{Result, bail, ensure};
use test_streams::Oracle;
use types::FieldValue;

use super::{PAUSE, STREAM, Shared, TIMEOUT, until_done};
use crate::amqp::{Client, Incoming, table};

/// Declares the stream, and returns the number of its messages.
pub(super) fn declare(node: SocketAddr) -> Result<u64> {
    let arguments = table("x-queue-type", FieldValue::LongStr("stream".into()));
    Ok(Client::open(node, STREAM)?.declare(STREAM, arguments, false)?.message_count.into())
}

/// Publishes each message once. Order only holds within a connection, so each counts as a publisher of its own.
pub(super) fn publish(shared: &Shared, node: usize, connection: usize) -> Result<()> {
    let (name, node) = (format!("amqp {node}.{connection}"), &shared.nodes[&node]);
    let mut client = Client::open(node.amqp, &name)?;
    client.confirm_select()?;
    while shared.goes_on() {
        let number = shared.oracle.next_number(&name);
        client.publish(STREAM, false, None, Oracle::body(&name, number).as_bytes())?;
        client.wait_for_confirm()?;
        shared.oracle.confirmed(&name, number);
        node.amqp_confirms.fetch_add(1, Ordering::Relaxed);
        thread::sleep(PAUSE);
    }
    Ok(())
}

/// Reads on from the reader's position.
pub(super) fn read(shared: &Shared, node: usize, reader: &str, goes_on: &dyn Fn() -> bool) -> Result<()> {
    let mut client = Client::open(shared.nodes[&node].amqp, reader)?;
    let position = i64::try_from(shared.oracle.position(reader))?;
    client.consume(STREAM, 100, table("x-stream-offset", FieldValue::I64(position)))?;
    while goes_on() {
        let (deliver, properties, body) = match client.next(Instant::now() + PAUSE)? {
            None => continue,
            Some(Incoming::Content { method: Method::BasicDeliver(deliver), properties, body }) => {
                (deliver, BasicProperties::decode(properties)?, body)
            }
            Some(other) => bail!("a reader of the stream gets {other:?}"),
        };
        let offset = properties.headers.as_ref().and_then(|headers| headers.get("x-stream-offset")?.as_i64());
        match offset.and_then(|offset| u64::try_from(offset).ok()) {
            Some(offset) => shared.oracle.read(reader, offset, &String::from_utf8_lossy(&body)),
            None => shared.add_finding("a delivery has no offset", format!("{reader}: {properties:?}")),
        }
        if let Some(verifier) = &shared.signed
            && let Err(error) = verifier.verify(STREAM, &deliver, &properties, &body)
        {
            shared.add_finding("a signature does not verify", format!("{reader} at {offset:?}: {error:#}"));
        }
        client.push(&basic::Ack { delivery_tag: deliver.delivery_tag, multiple: false });
    }
    Ok(())
}

/// Reads the whole stream through each node.
pub(super) fn audit(shared: &Shared) -> Result<()> {
    for (number, node) in &shared.nodes {
        let (reader, deadline) = (format!("AMQP auditor {number}"), Instant::now() + TIMEOUT);
        let known = shared.oracle.end();
        // A node that has just come back may still learn that the groups have ended its sessions.
        let end = until_done(|| declare(node.amqp))?;
        let is_behind = || shared.oracle.position(&reader) < end;
        read(shared, *number, &reader, &|| is_behind() && Instant::now() < deadline)?;
        ensure!(!is_behind(), "node{number} does not deliver all {end} messages of the stream");
        shared.oracle.check_complete(known, end);
    }
    Ok(())
}
