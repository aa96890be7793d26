//! Reads what a message asks of the broker: expiration, priority, delivery time, further routing keys, and the fields that the
//! broker checks.

use amqp_codec::{properties::PropertiesView, table::RawValue};
use bytes::Bytes;
use types::{FieldValue, ShortStr, Timestamp, limits::NAME_BYTES_MAX};

use crate::{
    Format, InvalidExpiration,
    amqp10::{Section, Value},
    convert::{self, CC_ANNOTATION},
    encoded::Encoded,
    expiration,
};

/// The property flags (AMQP 0-9-1 §4.2.6.1) of headers, priority, reply-to and expiration, in the first byte.
const FIRST_FLAGS: u8 = 0x20 | 0x08 | 0x02 | 0x01;
/// The property flag of user-id, in the second byte.
const SECOND_FLAGS: u8 = 0x10;

/// The header or annotation that asks exchanges of the type `x-delayed-message` for a delay.
pub(crate) const DELAY_HEADER: &str = "x-delay";
pub(crate) const DELIVERY_TIME_HEADER: &str = "x-opt-delivery-time";
const HEADERS: [&[u8]; 4] = [b"CC", b"BCC", DELIVERY_TIME_HEADER.as_bytes(), GROUP_HEADER];
pub(crate) const GROUP_HEADER: &[u8] = b"JMSXGroupID";

/// The requests of a message to the broker. Most messages have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Its time to live in a queue. Unit: milliseconds.
    pub ttl_ms: Option<u64>,
    /// Its priority.
    pub priority: Option<u8>,
    /// The time before which no queue is to deliver it.
    pub delivery_time: Option<Timestamp>,
    /// Its routing keys beside the first: those in `CC`, then those in `BCC`.
    pub more_keys: Vec<Bytes>,
    /// It has the header `BCC`, which no consumer may see.
    pub has_bcc: bool,
    /// The user that it names as its publisher. The broker has to check that.
    pub user_id: Option<ShortStr>,
    /// The queue for replies.
    pub reply_to: Option<ShortStr>,
    /// It has a `JMSXGroupID`, and so expects to be delivered in the order of its group.
    pub has_group: bool,
}

/// The reason why a message is refused. The texts are RabbitMQ's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidOptions {
    /// The expiration is invalid.
    #[error(transparent)]
    Expiration(#[from] InvalidExpiration),
    /// `CC` or `BCC` is no array.
    #[error("invalid message: {{unacceptable_type_in_header,\"{header}\",{type_name}}}")]
    RoutingKeys {
        /// The header's name.
        header: &'static str,
        /// RabbitMQ's name of its type.
        type_name: &'static str,
    },
}

impl Options {
    pub(crate) fn of_amqp091(properties: &Bytes) -> Result<Self, InvalidOptions> {
        let Ok(view) = PropertiesView::new(properties) else { return Ok(Options::default()) };
        let [cc, bcc, delivery_time, group] = view.find_headers(&HEADERS).unwrap_or_default();
        let mut options = Options {
            ttl_ms: view.expiration().map(|expiration| expiration::parse(expiration.as_bytes())).transpose()?,
            priority: view.priority(),
            delivery_time: delivery_time.and_then(|time| delivery_time_of(&time.decode())),
            more_keys: Vec::new(),
            has_bcc: bcc.is_some(),
            has_group: group.is_some(),
            user_id: view.user_id(),
            reply_to: view.reply_to(),
        };
        for (header, keys) in [("CC", cc), ("BCC", bcc)] {
            if let Some(keys) = keys {
                options.add_keys(header, keys)?;
            }
        }
        Ok(options)
    }

    /// Returns the number of items in `x-cc`, without reading them.
    pub(crate) fn count_keys_of_amqp10(message: Encoded<'_>) -> Option<usize> {
        let [cc] = Section::items(message.sections().ok()?.annotations).lookup([CC_ANNOTATION]).ok()?;
        Some(cc?.as_sequence()?.stated_count())
    }

    /// Returns `None` for bytes that are no message.
    pub(crate) fn of_amqp10(message: Encoded<'_>) -> Option<Self> {
        let sections = message.sections().ok()?;
        let [_durable, priority, ttl] = Section::items(sections.header).fields().ok()?;
        let [_message_id, user_id, _to, _subject, reply_to, _, _, _, _, _, group_id] =
            Section::items(sections.properties).fields().ok()?;
        let [cc, delivery_time] =
            Section::items(sections.annotations).lookup([CC_ANNOTATION, DELIVERY_TIME_HEADER]).ok()?;
        let keys = cc.and_then(Value::as_sequence).into_iter().flatten();
        Some(Options {
            ttl_ms: ttl.as_integer::<u32>().map(u64::from),
            priority: priority.as_integer().or_else(|| Format::Amqp10.default_priority()),
            delivery_time: delivery_time.and_then(annotated_time),
            more_keys: keys.filter_map(|key| message.short_str(key.ok()?)).map(|key| key.bytes()).collect(),
            has_bcc: false,
            has_group: group_id != Value::Null,
            user_id: message.short_str(user_id).filter(|user| !user.is_empty()),
            reply_to: convert::reply_to(message, reply_to),
        })
    }

    /// Adds the long strings of an array. A key of more than 255 bytes is bound nowhere.
    fn add_keys(&mut self, header: &'static str, keys: RawValue<'_>) -> Result<(), InvalidOptions> {
        let invalid = || InvalidOptions::RoutingKeys { header, type_name: keys.decode().type_name() };
        for item in keys.items().ok_or_else(invalid)? {
            if let FieldValue::LongStr(key) = item.decode()
                && key.len() <= NAME_BYTES_MAX
            {
                self.more_keys.push(key);
            }
        }
        Ok(())
    }
}

#[inline]
pub(crate) fn are_any_in_amqp091(properties: &[u8]) -> bool {
    matches!(properties, [first, second, ..] if first & FIRST_FLAGS != 0 || second & SECOND_FLAGS != 0)
}

pub(crate) fn are_any_in_amqp10(message: Encoded<'_>) -> bool {
    let Ok(sections) = message.sections() else { return false };
    let has_plain_header = matches!(Section::items(sections.header).fields::<3>(), Ok([_, Value::Null, Value::Null]));
    !has_plain_header || sections.annotations.is_some() || sections.properties.is_some()
}

/// Returns the routing keys in the value of `CC` or `BCC`.
pub(crate) fn routing_keys(header: Option<&FieldValue>) -> Vec<ShortStr> {
    let Some(FieldValue::Array(keys)) = header else { return Vec::new() };
    let keys = keys.iter().filter_map(|key| match key {
        FieldValue::LongStr(key) => ShortStr::from_bytes(key.clone()).ok(),
        _ => None,
    });
    keys.collect()
}

/// Returns the delay that `x-delay` asks for, as a number of any type or as text. Unit: milliseconds.
pub(crate) fn delay_ms(delay: &FieldValue) -> Option<u64> {
    let ms: i64 = match delay {
        FieldValue::LongStr(text) => truncated(str::from_utf8(text).ok()?.parse().ok()?),
        FieldValue::F32(number) => truncated(f64::from(*number)),
        FieldValue::F64(number) => truncated(*number),
        other => other.as_i64()?,
    };
    u64::try_from(ms).ok().filter(|ms| *ms > 0)
}

/// Returns an integer of 32 bits if the number fits one, and else one of 64.
pub(crate) fn narrowed(number: i64) -> FieldValue {
    i32::try_from(number).map_or(FieldValue::I64(number), FieldValue::I32)
}

/// Reads a time of AMQP 1.0: a timestamp, or an integer that counts milliseconds.
pub(crate) fn annotated_time(time: Value<'_>) -> Option<Timestamp> {
    match time {
        Value::Timestamp(ms) => u64::try_from(ms).ok().map(Timestamp),
        other => other.as_integer().map(Timestamp),
    }
}

/// An integer counts milliseconds, and a timestamp of AMQP 0-9-1 seconds.
fn delivery_time_of(value: &FieldValue) -> Option<Timestamp> {
    match value {
        FieldValue::Timestamp(seconds) => Some(Timestamp(seconds.saturating_mul(1000))),
        other => u64::try_from(other.as_i64()?).ok().map(Timestamp),
    }
}

#[expect(clippy::as_conversions, clippy::cast_possible_truncation, reason = "the cast saturates")]
fn truncated(number: f64) -> i64 {
    number as i64
}
