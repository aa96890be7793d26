//! RabbitMQ's destinations.

use bytes::Bytes;
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use types::{MessageRecord, ShortStr};

use crate::error::Error;

pub(crate) const TEMP_QUEUE: &str = "/temp-queue/";
const QUEUE: &str = "/queue/";
const AMQ_QUEUE: &str = "/amq/queue/";
const REPLY_QUEUE: &str = "/reply-queue/";
const TOPIC: &str = "/topic/";
const EXCHANGE: &str = "/exchange/";
const PREFIXES: [&str; 5] = [QUEUE, TOPIC, EXCHANGE, AMQ_QUEUE, REPLY_QUEUE];

const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');
const ESCAPED_WITH_SLASH: &AsciiSet = &ESCAPED.add(b'/');

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A queue that is declared by its use.
    Queue,
    ExistingQueue,
    ReplyQueue,
    Topic,
    Exchange,
}

#[derive(Debug)]
pub(crate) struct Destination {
    pub(crate) kind: Kind,
    pub(crate) exchange: ShortStr,
    /// The routing key, or the name of the queue.
    pub(crate) key: ShortStr,
    /// Set if the client has written a slash in the key as it is, and not as `%2F`.
    pub(crate) has_plain_slash: bool,
}

impl Destination {
    pub(crate) fn parse(text: &[u8], topic_exchange: &ShortStr) -> Result<Self, Error> {
        let error = |title: &'static str, rule: &str| {
            let shown = ShortStr::truncated(&String::from_utf8_lossy(text));
            Error::new(title, format!("'{shown}' is not a valid destination: {rule}"))
        };
        let invalid = |rule| error("Invalid destination", rule);
        let name = |bytes: Vec<u8>| {
            ShortStr::from_bytes(bytes.into()).map_err(|_| invalid("a name or key has at most 255 bytes"))
        };
        let split = PREFIXES.into_iter().find_map(|prefix| Some((prefix, text.strip_prefix(prefix.as_bytes())?)));
        let (kind, exchange, key) = match split {
            Some((_, [])) => return Err(invalid("the name is missing")),
            Some((QUEUE, rest)) => (Kind::Queue, ShortStr::EMPTY, rest),
            Some((AMQ_QUEUE, rest)) => (Kind::ExistingQueue, ShortStr::EMPTY, rest),
            Some((REPLY_QUEUE, rest)) => (Kind::ReplyQueue, ShortStr::EMPTY, rest),
            Some((TOPIC, rest)) => (Kind::Topic, topic_exchange.clone(), rest),
            Some((_, rest)) => {
                let mut parts = rest.splitn(2, |byte| *byte == b'/');
                (Kind::Exchange, name(unescape(parts.next().unwrap_or_default()))?, parts.next().unwrap_or_default())
            }
            None if text.starts_with(TEMP_QUEUE.as_bytes()) => return Err(invalid("use it only in reply-to")),
            None if !text.is_empty() && !text.starts_with(b"/") => (Kind::Queue, ShortStr::EMPTY, text),
            None => {
                return Err(error(
                    "Unknown destination",
                    &format!("it must begin with one of {}", PREFIXES.join(", ")),
                ));
            }
        };
        if exchange.is_empty() && key.iter().any(|byte| matches!(byte, b'\r' | b'\n')) {
            return Err(invalid("the name of a queue has no line breaks"));
        }
        let plain = if kind == Kind::ReplyQueue { key.to_vec() } else { unescape(key) };
        Ok(Destination { kind, exchange, key: name(plain)?, has_plain_slash: key.contains(&b'/') })
    }
}

/// Returns the destination to which a message was sent.
pub(crate) fn of_message(message: &MessageRecord, topic_exchange: &ShortStr, has_plain_slash: bool) -> String {
    let exchange = percent_encode(message.exchange.as_bytes(), ESCAPED_WITH_SLASH);
    let key =
        percent_encode(message.routing_key.as_bytes(), if has_plain_slash { ESCAPED } else { ESCAPED_WITH_SLASH });
    if message.exchange.is_empty() {
        format!("{QUEUE}{key}")
    } else if message.exchange == *topic_exchange {
        format!("{TOPIC}{key}")
    } else if message.routing_key.is_empty() {
        format!("{EXCHANGE}{exchange}")
    } else {
        format!("{EXCHANGE}{exchange}/{key}")
    }
}

/// Returns the destination for the property `reply-to`, which is a destination already or the name of a queue.
pub(crate) fn of_reply_to(reply_to: Bytes) -> Bytes {
    let is_destination = PREFIXES.iter().any(|prefix| reply_to.starts_with(prefix.as_bytes()));
    if is_destination { reply_to } else { [REPLY_QUEUE.as_bytes(), &reply_to].concat().into() }
}

/// As in RabbitMQ, `%2F` is the only escape.
fn unescape(mut text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(text.len());
    while let [first, rest @ ..] = text {
        let (byte, rest) = text.strip_prefix(b"%2F").map_or((*first, rest), |rest| (b'/', rest));
        plain.push(byte);
        text = rest;
    }
    plain
}
