//! The names and declarations of the queues behind destinations.

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use broker_core::{request::DeclareQueue, subscriptions::STOMP_PREFIX};
use md5::{Digest, Md5};
use stomp_codec::Frame;
use types::ShortStr;

use crate::{
    destination::{Destination, Kind},
    error::Error,
    headers::{self, Argument, INTEGER, TEXT},
};

/// The most declarations that a connection remembers.
const REMEMBERED_MAX: usize = 1024;

/// These are RabbitMQ's, and two that declarations do not compare. With any more, a client's declaration could differ from that of its imported queue.
const ARGUMENTS: [Argument; 13] = [
    ("x-message-groups", TEXT),
    ("x-group-key", TEXT),
    ("x-dead-letter-exchange", TEXT),
    ("x-dead-letter-routing-key", TEXT),
    ("x-expires", INTEGER),
    ("x-max-age", TEXT),
    ("x-max-length", INTEGER),
    ("x-max-length-bytes", INTEGER),
    ("x-max-priority", INTEGER),
    ("x-message-ttl", INTEGER),
    ("x-queue-type", TEXT),
    ("x-stream-filter-size-bytes", INTEGER),
    ("x-stream-max-segment-size-bytes", INTEGER),
];

/// The `/queue/` destinations that a connection has used.
#[derive(Debug, Default)]
pub(crate) struct Declared(BTreeMap<ShortStr, Remembered>);

#[derive(Debug)]
struct Remembered {
    declaration: DeclareQueue,
    may_be_deleted: bool,
}

impl Declared {
    /// Returns the queue's declaration, unless it is declared already. The first frame that names a queue defines it.
    pub(crate) fn declare(&mut self, frame: &Frame, queue: &ShortStr) -> Result<Option<DeclareQueue>, Error> {
        if let Some(known) = self.0.get_mut(queue) {
            return Ok(std::mem::take(&mut known.may_be_deleted).then(|| known.declaration.clone()));
        }
        if self.0.len() == REMEMBERED_MAX {
            self.0.pop_first();
        }
        let declaration = declaration(frame, Kind::Queue, queue.clone())?;
        self.0.insert(queue.clone(), Remembered { declaration: declaration.clone(), may_be_deleted: false });
        Ok(Some(declaration))
    }

    /// Has the next use of a queue declare it again.
    pub(crate) fn invalidate(&mut self, queue: &ShortStr) {
        if let Some(known) = self.0.get_mut(queue) {
            known.may_be_deleted = true;
        }
    }
}

pub(crate) fn declaration(frame: &Frame, kind: Kind, queue: ShortStr) -> Result<DeclareQueue, Error> {
    Ok(DeclareQueue {
        queue,
        durable: if kind == Kind::Queue {
            headers::flag(frame, "durable")?.unwrap_or(true)
        } else {
            is_durable(frame)?
        },
        exclusive: headers::flag(frame, "exclusive")?.unwrap_or(kind == Kind::Exchange),
        auto_delete: headers::flag(frame, "auto-delete")?.unwrap_or(kind != Kind::Queue),
        arguments: headers::arguments(frame, &ARGUMENTS)?,
        ..DeclareQueue::default()
    })
}

/// Returns whether a SUBSCRIBE or UNSUBSCRIBE is for a durable subscription.
pub(crate) fn is_durable(frame: &Frame) -> Result<bool, Error> {
    Ok([headers::flag(frame, "durable")?, headers::flag(frame, "persistent")?].contains(&Some(true)))
}

/// Returns the name of the queue for a subscription to a topic or an exchange.
pub(crate) fn of_subscription(frame: &Frame, destination: &Destination) -> Result<ShortStr, Error> {
    if let Some(name) = headers::short(frame, "x-queue-name")? {
        let is_valid = !name.is_empty() && !name.as_bytes().iter().any(|byte| matches!(byte, b'\r' | b'\n'));
        return if is_valid { Ok(name) } else { Err(Error::header("x-queue-name", "be a name without line breaks")) };
    }
    let suffix = if is_durable(frame)? {
        digest([&destination.key, &headers::short(frame, "id")?.ok_or_else(|| headers::missing(frame, "id"))?])
    } else {
        rand::random()
    };
    Ok(ShortStr::truncated(&format!("{STOMP_PREFIX}{}", URL_SAFE_NO_PAD.encode(suffix))))
}

/// Returns the MD5 of a pair of strings in Erlang's external term format, by which RabbitMQ names a durable subscription.
fn digest(pair: [&ShortStr; 2]) -> [u8; 16] {
    const VERSION: u8 = 131;
    const SMALL_TUPLE: u8 = 104;
    const NIL: u8 = 106;
    const STRING: u8 = 107;
    let mut md5 = Md5::new_with_prefix([VERSION, SMALL_TUPLE, 2]);
    for text in pair {
        match u8::try_from(text.len()).expect("it is a short string") {
            0 => md5.update([NIL]),
            length => md5.update([STRING, 0, length]),
        }
        md5.update(text.as_bytes());
    }
    md5.finalize().into()
}
