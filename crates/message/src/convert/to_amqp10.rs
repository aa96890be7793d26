//! Converts a message of AMQP 0-9-1 to AMQP 1.0. The nesting is bounded by the decoder of field tables.

use std::borrow::Cow;

use amqp_codec::{BasicProperties, properties::PERSISTENT};
use bytes::{BufMut, BytesMut};
use types::{FieldTable, FieldValue, MessageRecord, RecordError, ShortStr};

use super::{ANNOTATION_PREFIX, CC_ANNOTATION, ENCODED_BODY_TYPE, TYPE_ANNOTATION, text};
use crate::{
    amqp10::{Section, SectionKind, Value, put, put_list, put_map, put_section},
    death::{DEATHS_ANNOTATION, DEATHS_HEADER, History},
    expiration,
};

/// The entries of a map, with names that are UTF-8.
type Entries<'a> = Vec<(Cow<'a, str>, &'a FieldValue)>;

/// Appends all sections of a message. `is_dead_letter`: the broker has written its `x-death`.
pub(crate) fn put_amqp10(out: &mut BytesMut, message: &MessageRecord, is_dead_letter: bool) -> Result<(), RecordError> {
    let mut p = BasicProperties::decode(message.properties.clone()).map_err(|_| RecordError)?;
    let headers = p.headers.take().unwrap_or_default();
    let ttl = p.expiration.as_ref().and_then(|expiration| expiration::to_ttl(expiration.as_bytes()));
    let header = [
        Value::Bool(p.delivery_mode == Some(PERSISTENT)),
        p.priority.map_or(Value::Null, Value::Ubyte),
        ttl.map_or(Value::Null, Value::Uint),
        // first-acquirer and delivery-count
        Value::Bool(!is_dead_letter),
        Value::Uint(0),
    ];
    put_fields(put_section(out, SectionKind::Header), &header);
    put_annotations(put_section(out, SectionKind::MessageAnnotations), message, &p, &headers, is_dead_letter);
    put_properties(put_section(out, SectionKind::Properties), &p);
    let is_simple = |value: &FieldValue| !matches!(value, FieldValue::Array(_) | FieldValue::Table(_));
    let application =
        unique(entries(&headers).filter(|(name, value)| !name.starts_with(ANNOTATION_PREFIX) && is_simple(value)));
    if !application.is_empty() {
        put_map(put_section(out, SectionKind::ApplicationProperties), application.len(), |out| {
            for (name, value) in &application {
                put(out, Value::String(name.as_bytes()));
                put_value(out, value);
            }
        });
    }
    if p.type_.as_ref().is_some_and(|type_| type_ == ENCODED_BODY_TYPE) && is_encoded_body(&message.body) {
        out.put_slice(&message.body);
    } else {
        put(put_section(out, SectionKind::Data), Value::Binary(&message.body));
    }
    Ok(())
}

/// Returns a string if the bytes are text, and else a binary.
pub(crate) fn text_value(bytes: &[u8]) -> Value<'_> {
    if str::from_utf8(bytes).is_ok() && !bytes.contains(&0) { Value::String(bytes) } else { Value::Binary(bytes) }
}

fn put_annotations(
    out: &mut BytesMut,
    message: &MessageRecord,
    p: &BasicProperties,
    headers: &FieldTable,
    is_dead_letter: bool,
) {
    let long = |text: &ShortStr| FieldValue::LongStr(text.bytes());
    let (exchange, routing_key, type_) =
        (long(&message.exchange), long(&message.routing_key), p.type_.as_ref().map(long));
    let own = [
        ("x-exchange", Some(&exchange)),
        ("x-routing-key", Some(&routing_key)),
        (TYPE_ANNOTATION, type_.as_ref()),
        (CC_ANNOTATION, headers.get("CC").filter(|keys| matches!(keys, FieldValue::Array(_)))),
    ];
    let own = own.into_iter().filter_map(|(name, value)| Some((Cow::Borrowed(name), value?)));
    let history = is_dead_letter.then(|| History::from_amqp091(headers.get(DEATHS_HEADER)));
    let is_replaced = |name: &str| is_dead_letter && matches!(name, DEATHS_HEADER | DEATHS_ANNOTATION);
    let others = entries(headers).filter(|(name, _)| name.starts_with(ANNOTATION_PREFIX) && !is_replaced(name));
    let annotations = unique(own.chain(others));
    put_map(out, annotations.len() + usize::from(is_dead_letter), |out| {
        put_entries(out, &annotations);
        if let Some(history) = history {
            put(out, Value::Symbol(DEATHS_ANNOTATION.as_bytes()));
            history.put_amqp10(out);
        }
    });
}

fn put_properties(out: &mut BytesMut, p: &BasicProperties) {
    let address = p.reply_to.as_ref().map(|queue| text::queue_address(queue.as_bytes()));
    let [content_type, content_encoding, group_id] = [&p.content_type, &p.content_encoding, &p.app_id]
        .map(|text| text.as_ref().map(|text| String::from_utf8_lossy(text.as_bytes())));
    let fields = [
        p.message_id.as_ref().map(id),
        p.user_id.as_ref().map(|user| Value::Binary(user.as_bytes())),
        // to and subject
        None,
        None,
        address.as_deref().map(Value::String),
        p.correlation_id.as_ref().map(id),
        content_type.as_deref().map(|text| Value::Symbol(text.as_bytes())),
        content_encoding.as_deref().map(|text| Value::Symbol(text.as_bytes())),
        // absolute-expiry-time
        None,
        p.timestamp.map(timestamp),
        group_id.as_deref().map(|text| Value::String(text.as_bytes())),
    ];
    put_fields(out, &fields.map(|field| field.unwrap_or(Value::Null)));
}

fn id(id: &ShortStr) -> Value<'_> {
    match text::urn_to_uuid(id.as_bytes()) {
        Some(uuid) => Value::Uuid(uuid),
        None if id.as_str().is_some() => Value::String(id.as_bytes()),
        None => Value::Binary(id.as_bytes()),
    }
}

fn timestamp<'a>(seconds: u64) -> Value<'a> {
    Value::Timestamp(i64::try_from(seconds.saturating_mul(1000)).unwrap_or(i64::MAX))
}

/// Returns whether the bytes are the body of a message, with or without a footer. Any other section would pass for the
/// message's own, such as properties with a user id that the broker has not checked.
fn is_encoded_body(bytes: &[u8]) -> bool {
    let mut last = None;
    let is_valid = Section::all(bytes).all(|section| {
        let Ok(Section { kind, value, .. }) = section else { return false };
        let may_follow = match (last.replace(kind), kind) {
            (None, SectionKind::Data | SectionKind::Sequence | SectionKind::Value) => true,
            (Some(last), SectionKind::Data | SectionKind::Sequence) => last == kind,
            (Some(last), SectionKind::Footer) => last != kind,
            _ => false,
        };
        may_follow && value.validate().is_ok()
    });
    is_valid && !bytes.is_empty()
}

fn entries(table: &FieldTable) -> impl Iterator<Item = (Cow<'_, str>, &FieldValue)> {
    table.0.iter().map(|(name, value)| (String::from_utf8_lossy(name.as_bytes()), value))
}

/// Keeps the first of the entries with one name: a map must not have a key twice.
fn unique<'a>(entries: impl Iterator<Item = (Cow<'a, str>, &'a FieldValue)>) -> Entries<'a> {
    let mut entries: Entries<'a> = entries.collect();
    entries.sort_by(|(one, _), (other, _)| one.cmp(other));
    entries.dedup_by(|(later, _), (first, _)| later == first);
    entries
}

fn put_fields(out: &mut BytesMut, fields: &[Value<'_>]) {
    put_list(out, fields.len(), |out| fields.iter().for_each(|field| put(out, *field)));
}

/// Appends entries whose keys are symbols.
fn put_entries(out: &mut BytesMut, entries: &[(Cow<'_, str>, &FieldValue)]) {
    for (name, value) in entries {
        put(out, Value::Symbol(name.as_bytes()));
        put_value(out, value);
    }
}

/// Appends a field table as a map whose keys are strings.
pub fn put_table(out: &mut BytesMut, table: &FieldTable) {
    let fields = unique(entries(table));
    put_map(out, fields.len(), |out| {
        for (name, value) in &fields {
            put(out, Value::String(name.as_bytes()));
            put_value(out, value);
        }
    });
}

pub(crate) fn put_value(out: &mut BytesMut, value: &FieldValue) {
    let scalar = match value {
        FieldValue::Void => Value::Null,
        FieldValue::Bool(is_true) => Value::Bool(*is_true),
        FieldValue::U8(number) => Value::Ubyte(*number),
        FieldValue::U16(number) => Value::Ushort(*number),
        FieldValue::U32(number) => Value::Uint(*number),
        FieldValue::I8(number) => Value::Byte(*number),
        FieldValue::I16(number) => Value::Short(*number),
        FieldValue::I32(number) => Value::Int(*number),
        FieldValue::I64(number) => Value::Long(*number),
        FieldValue::F32(number) => Value::Float(*number),
        FieldValue::F64(number) => Value::Double(*number),
        FieldValue::Decimal(scale, digits) => {
            Value::Double(f64::from(digits.cast_signed()) / 10_f64.powi(i32::from(*scale)))
        }
        FieldValue::Timestamp(seconds) => timestamp(*seconds),
        FieldValue::LongStr(bytes) => text_value(bytes),
        FieldValue::Bytes(bytes) => Value::Binary(bytes),
        FieldValue::Array(items) => {
            return put_list(out, items.len(), |out| items.iter().for_each(|item| put_value(out, item)));
        }
        FieldValue::Table(table) => {
            let fields = unique(entries(table));
            return put_map(out, fields.len(), |out| put_entries(out, &fields));
        }
    };
    put(out, scalar);
}
