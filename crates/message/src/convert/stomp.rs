//! Converts between the headers of STOMP and the properties of AMQP 0-9-1, in which STOMP's messages are stored.

use std::{collections::BTreeSet, str::FromStr};

use amqp_codec::{BasicProperties, properties::PERSISTENT};
use bytes::Bytes;
use types::{FieldValue, ShortStr};

use super::text_of;

/// The headers that describe a frame, and not its message.
const FRAME_HEADERS: [&str; 8] =
    ["destination", "content-length", "receipt", "transaction", "subscription", "message-id", "ack", "redelivered"];

/// A header of a SEND that AMQP 0-9-1 cannot hold.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the header '{name}' must {rule}")]
pub struct InvalidHeader {
    name: ShortStr,
    rule: &'static str,
}

/// Returns the properties of a SEND with these headers, whose names are distinct.
///
/// # Errors
/// When a name or a property is too long, or a number is invalid.
pub fn to_properties(headers: &[(Bytes, Bytes)]) -> Result<BasicProperties, InvalidHeader> {
    let mut p = BasicProperties::default();
    for (name, value) in headers {
        let invalid = |rule| InvalidHeader { name: ShortStr::truncated(&String::from_utf8_lossy(name)), rule };
        if let Some((_, field)) = texts(&mut p).into_iter().find(|(known, _)| name == known) {
            *field = Some(ShortStr::from_bytes(value.clone()).map_err(|_| invalid("have at most 255 bytes"))?);
        } else if name == "persistent" {
            p.delivery_mode = value.trim_ascii().eq_ignore_ascii_case(b"true").then_some(PERSISTENT);
        } else if name == "priority" {
            p.priority = Some(number(value).ok_or_else(|| invalid("be a number from 0 to 255"))?);
        } else if name == "timestamp" {
            p.timestamp = Some(number(value).ok_or_else(|| invalid("be a number of seconds"))?);
        } else if !FRAME_HEADERS.iter().any(|known| name == known) {
            let name = ShortStr::from_bytes(name.clone()).map_err(|_| invalid("have a name of at most 255 bytes"))?;
            p.headers.get_or_insert_default().push(name, FieldValue::LongStr(value.clone()));
        }
    }
    Ok(p)
}

/// Returns the headers of a MESSAGE with these properties, all in UTF-8.
///
/// No header of the publisher can pass for a property such as `user-id`, or for a header that the broker sets, even with
/// clients that trim names or take the last of repeated headers.
pub fn to_headers(mut p: BasicProperties) -> Vec<(Bytes, Bytes)> {
    let others = [
        ("persistent", (p.delivery_mode == Some(PERSISTENT)).then(|| Bytes::from_static(b"true"))),
        ("priority", p.priority.map(|priority| priority.to_string().into())),
        ("timestamp", p.timestamp.map(|seconds| seconds.to_string().into())),
    ];
    let texts = texts(&mut p).map(|(name, field)| (name, field.as_ref().map(ShortStr::bytes)));
    let known = || texts.iter().chain(&others);
    let mut headers: Vec<_> = known().filter_map(|(name, value)| Some((Bytes::from(*name), value.clone()?))).collect();
    let is_free = |name: &str| {
        name.trim_matches(|c: char| c.is_whitespace() || c.is_control() || c == '\u{feff}') == name
            && !name.is_empty()
            && !FRAME_HEADERS.contains(&name)
            && !known().any(|(known, _)| *known == name)
    };
    let mut seen = BTreeSet::new();
    for (name, value) in p.headers.unwrap_or_default().0 {
        if name.as_str().is_some_and(is_free) && seen.insert(name.clone()) {
            headers.extend(text_of(value).map(|value| (name.bytes(), value)));
        }
    }
    headers.retain(|(_, value)| str::from_utf8(value).is_ok());
    headers
}

fn texts(p: &mut BasicProperties) -> [(&'static str, &mut Option<ShortStr>); 9] {
    [
        ("content-type", &mut p.content_type),
        ("content-encoding", &mut p.content_encoding),
        ("correlation-id", &mut p.correlation_id),
        ("reply-to", &mut p.reply_to),
        ("expiration", &mut p.expiration),
        ("amqp-message-id", &mut p.message_id),
        ("type", &mut p.type_),
        ("user-id", &mut p.user_id),
        ("app-id", &mut p.app_id),
    ]
}

fn number<T: FromStr>(text: &[u8]) -> Option<T> {
    str::from_utf8(text).ok()?.trim().parse().ok()
}
