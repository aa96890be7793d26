//! Declares the bank's queues, and reads them for an audit.

use std::{net::SocketAddr, time::Instant};

use anyhow::{Result, bail};
use bytes::Bytes;
use test_streams::bank::{Argument, Kind, QUEUES, Queue};
use types::{FieldTable, FieldValue, ShortStr};

use crate::amqp::{ANSWER_TIME_MAX, Client, Incoming, table};

pub(super) fn declare_all(node: SocketAddr) -> Result<()> {
    let mut client = Client::open(node, "bank declarer")?;
    for queue in QUEUES {
        client.declare(queue.name, arguments(queue), false)?;
    }
    client.close()
}

/// Returns the queue and the body of every message. None is acknowledged.
pub(super) fn read_all(node: SocketAddr) -> Result<Vec<(String, Bytes)>> {
    let mut contents = Vec::new();
    for queue in QUEUES {
        let mut client = Client::open(node, "bank auditor")?;
        let count = client.declare(queue.name, FieldTable::default(), true)?.message_count;
        let is_stream = queue.kind == Kind::Stream;
        let arguments = if is_stream { table("x-stream-offset", FieldValue::I64(0)) } else { FieldTable::default() };
        client.consume(queue.name, u16::MAX, arguments)?;
        for read in 0..count {
            match client.next(Instant::now() + ANSWER_TIME_MAX)? {
                Some(Incoming::Content { body, .. }) => contents.push((queue.name.to_owned(), body)),
                other => bail!("after {read} of the {count} messages of {}: {other:?}", queue.name),
            }
        }
    }
    Ok(contents)
}

fn arguments(queue: Queue) -> FieldTable {
    let value = |argument| match argument {
        Argument::True => FieldValue::Bool(true),
        Argument::Number(number) => FieldValue::I64(number),
        Argument::Text(text) => FieldValue::LongStr(text.into()),
    };
    let fields = queue.arguments().into_iter().map(|(name, argument)| (ShortStr::from_static(name), value(argument)));
    FieldTable(fields.collect())
}
