//! ZeroMQ's messages of several frames, as messages of AMQP 0-9-1 (`docs/reference/zeromq.md`).
//!
//! The body is all frames joined, and a header has their sizes. A message of one frame needs no header.

use std::sync::LazyLock;

use amqp_codec::{BasicProperties, properties::PERSISTENT};
use bytes::Bytes;
use routing::Properties;
use types::{FieldTable, FieldValue, MessageRecord, ShortStr, limits::NAME_BYTES_MAX};

use crate::View;

/// The most frames of a message. Their sizes fit the smallest `frame_max` of AMQP, beside a signature.
pub const FRAMES_MAX: usize = 256;

const SIZES_HEADER: &str = "x-zmq-frames";
const TOPIC_IN_BODY_HEADER: &str = "x-zmq-topic-in-body";

/// Returns the properties of a message whose body is these frames.
pub fn properties(frames: &[Bytes]) -> Bytes {
    static SINGLE: LazyLock<Bytes> = LazyLock::new(|| encode(&[], FieldTable::default()));
    if frames.len() > 1 { encode(frames, FieldTable::default()) } else { SINGLE.clone() }
}

/// Returns the routing key and the properties of a PUB socket's message, and leaves its body in `frames`.
pub fn take_topic(frames: &mut Vec<Bytes>) -> (ShortStr, Bytes) {
    if let [first, _, ..] = frames.as_slice()
        && let Some(key) = ShortStr::from_bytes(first.clone()).ok().filter(|key| key.as_str().is_some())
    {
        frames.remove(0);
        return (key, properties(frames));
    }
    let headers = FieldTable(vec![(ShortStr::from_static(TOPIC_IN_BODY_HEADER), FieldValue::Bool(true))]);
    (ShortStr::truncated(first_word(frames)), encode(frames, headers))
}

/// Returns the frames of a message: at least one. Sizes that do not fit the body are ignored.
pub fn frames(message: &MessageRecord) -> Vec<Bytes> {
    split(message).unwrap_or_else(|| vec![message.body.clone()])
}

/// Returns the frames for a SUB socket. The first always starts with the routing key, to which permissions apply.
pub fn frames_with_topic(message: &MessageRecord) -> Vec<Bytes> {
    let mut frames = frames(message);
    let is_marked =
        View::amqp091(&message.properties).header(TOPIC_IN_BODY_HEADER.as_bytes()) == Some(FieldValue::Bool(true));
    if !is_marked || first_word(&frames).as_bytes() != message.routing_key.as_bytes() {
        frames.insert(0, message.routing_key.bytes());
    }
    frames
}

fn encode(frames: &[Bytes], mut headers: FieldTable) -> Bytes {
    if frames.len() > 1 {
        let sizes = frames.iter().map(|frame| FieldValue::I32(frame.len().try_into().unwrap_or(i32::MAX)));
        headers.push(ShortStr::from_static(SIZES_HEADER), FieldValue::Array(sizes.collect()));
    }
    let headers = (!headers.is_empty()).then_some(headers);
    BasicProperties { headers, delivery_mode: Some(PERSISTENT), ..BasicProperties::default() }.to_bytes()
}

fn split(message: &MessageRecord) -> Option<Vec<Bytes>> {
    let sizes = match View::amqp091(&message.properties).header(SIZES_HEADER.as_bytes())? {
        FieldValue::Array(sizes) if (1..=FRAMES_MAX).contains(&sizes.len()) => sizes,
        _ => return None,
    };
    let mut rest = message.body.clone();
    let take = |size: &FieldValue| {
        let size = usize::try_from(size.as_i64()?).ok()?;
        (size <= rest.len()).then(|| rest.split_to(size))
    };
    let frames = sizes.iter().map(take).collect::<Option<_>>()?;
    rest.is_empty().then_some(frames)
}

/// Returns the text before the first space, as far as it fits a routing key.
fn first_word(frames: &[Bytes]) -> &str {
    let start = frames.first().and_then(|first| first[..first.len().min(NAME_BYTES_MAX)].utf8_chunks().next());
    start.and_then(|chunk| chunk.valid().split(' ').next()).unwrap_or_default()
}
