//! Converts properties between MQTT and AMQP 0-9-1. The body stays as it is.

use std::collections::BTreeSet;

use amqp_codec::{BasicProperties, properties::PERSISTENT};
use bytes::Bytes;
use mqtt_codec::{
    Property, Qos,
    properties::{Value, is_text},
};
use origin::Sender;
use types::{FieldTable, FieldValue, RecordError, ShortStr, Timestamp};

use crate::{
    expiration,
    mqtt::{self, Head},
};

const REPLY_TOPIC: &str = "x-reply-to-topic";
const CORRELATION_ID: &str = "x-correlation-id";
/// User properties of these names do not become headers: the broker would refuse to forward a message with them as text.
const ROUTING_HEADERS: [&str; 2] = ["CC", "BCC"];
/// The longest expiration that AMQP 0-9-1 takes: ten years. Unit: milliseconds.
const EXPIRATION_MS_MAX: u64 = 315_360_000_000;

/// Returns the properties in AMQP 0-9-1; `None` if they are damaged.
pub(crate) fn from_mqtt(head: &Bytes) -> Option<BasicProperties> {
    let head = Head::decode(head)?;
    let mut p = BasicProperties {
        delivery_mode: Some(if head.qos == Qos::AtMostOnce { 1 } else { PERSISTENT }),
        expiration: head.ttl_ms().map(|ms| ShortStr::truncated(&ms.min(EXPIRATION_MS_MAX).to_string())),
        ..BasicProperties::default()
    };
    let mut headers: Vec<(Bytes, Bytes)> = Vec::new();
    for property in head.properties.iter() {
        match property {
            (Property::ContentType, Value::Bytes(text)) => p.content_type = ShortStr::from_bytes(text).ok(),
            (Property::ResponseTopic, Value::Bytes(topic)) => {
                headers.insert(0, (REPLY_TOPIC.into(), mqtt::translate(&topic, b'/').into()))
            }
            (Property::CorrelationData, Value::Bytes(id)) => match ShortStr::from_bytes(id.clone()) {
                Ok(short) if is_text(&id) => p.correlation_id = Some(short),
                Ok(_) | Err(_) => headers.insert(0, (CORRELATION_ID.into(), id)),
            },
            (_, Value::Pair(name, value)) => headers.push((name, value)),
            _ => {}
        }
    }
    let mut seen = BTreeSet::from(ROUTING_HEADERS.map(Bytes::from));
    headers.retain(|(name, _)| seen.insert(name.clone()));
    let headers = headers
        .into_iter()
        .filter_map(|(name, value)| Some((ShortStr::from_bytes(name).ok()?, FieldValue::LongStr(value))));
    p.headers = Some(FieldTable(headers.collect())).filter(|table| !table.0.is_empty());
    Some(p)
}

/// Returns the properties in MQTT of a message with that stamp.
pub(crate) fn to_mqtt(properties: Bytes, stamp: &[u8]) -> Result<Head, RecordError> {
    let p = BasicProperties::decode(properties).map_err(|_| RecordError)?;
    let (mut correlation, mut reply_topic, mut pairs) = (p.correlation_id.map(|id| id.bytes()), None, Vec::new());
    for (name, value) in p.headers.unwrap_or_default().0 {
        let Some(value) = text_of(value).filter(|text| u16::try_from(text.len()).is_ok()) else { continue };
        if name == REPLY_TOPIC {
            reply_topic = Some(mqtt::topic(&value));
        } else if name == CORRELATION_ID {
            correlation.get_or_insert(value);
        } else if is_text(name.as_bytes()) && is_text(&value) {
            pairs.push((Property::User, Value::Pair(name.bytes(), value)));
        }
    }
    let ttl_ms = p.expiration.and_then(|text| expiration::parse(text.as_bytes()).ok());
    let fields = [
        (Property::MessageExpiry, ttl_ms.map(|ms| Value::Number(ms.div_ceil(1000).try_into().unwrap_or(u32::MAX)))),
        (Property::ContentType, p.content_type.map(|text| text.bytes()).filter(|text| is_text(text)).map(Value::Bytes)),
        (Property::ResponseTopic, reply_topic.map(Value::Bytes)),
        (Property::CorrelationData, correlation.map(Value::Bytes)),
    ];
    let sender = Sender::of(stamp);
    let [low, high, ..] = sender.connection.wrapping_add(sender.sequence).to_le_bytes();
    Ok(Head {
        qos: if p.delivery_mode == Some(PERSISTENT) { Qos::AtLeastOnce } else { Qos::AtMostOnce },
        serial: u16::from_le_bytes([low, high]),
        received_at: ttl_ms.map(|_| Timestamp(u64::from(sender.time_s) * 1000)),
        properties: fields.into_iter().filter_map(|(name, value)| Some((name, value?))).chain(pairs).collect(),
        ..Head::default()
    })
}

/// Returns a header's value for a protocol that has only text; `None` for tables, arrays, decimals and void.
pub(crate) fn text_of(value: FieldValue) -> Option<Bytes> {
    Some(Bytes::from(match value {
        FieldValue::LongStr(text) => return Some(text),
        FieldValue::Bool(flag) => flag.to_string(),
        FieldValue::F32(number) => number.to_string(),
        FieldValue::F64(number) => number.to_string(),
        FieldValue::Timestamp(seconds) => seconds.to_string(),
        other => other.as_i64()?.to_string(),
    }))
}
