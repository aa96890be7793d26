//! Converts messages between AMQP 0-9-1 and AMQP 1.0 (part 3, section 3.2), in which stream clients encode theirs.
//! `docs/reference/stream-protocol.md` has the table.

use amqp_codec::{BasicProperties, DecodeError};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use types::{FieldValue, MessageRecord, ShortStr};

use crate::{
    value::{self, BINARY, LIST, NULL, STRING, SYMBOL, put, put_compound, put_map, put_text, short},
    wire::{FrameError, Parsed, put_sized},
};

const HEADER: u8 = 0x70;
const ANNOTATIONS: u8 = 0x72;
const PROPERTIES: u8 = 0x73;
const APPLICATION: u8 = 0x74;
const DATA: u8 = 0x75;
const SEQUENCE: u8 = 0x76;
const VALUE: u8 = 0x77;

/// The most that is converted beside the body: a content header has to fit a frame, of 128 KiB as a rule. Unit: bytes.
pub(crate) const HEAD_BYTES_MAX: usize = 64 * 1024;

/// Writes a message of AMQP 0-9-1 in AMQP 1.0, behind its size.
pub(crate) fn encode(out: &mut BytesMut, message: &MessageRecord) -> Result<(), DecodeError> {
    let mut p = BasicProperties::decode(message.properties.clone())?;
    let headers = p.headers.take().unwrap_or_default().0.into_iter();
    let (mut annotations, mut application): (Vec<_>, Vec<_>) = headers.partition(|(name, _)| is_annotation(name));
    application.retain(|(_, value)| !matches!(value, FieldValue::Array(_) | FieldValue::Table(_)));
    let (exchange, key) = (Some(&message.exchange), Some(&message.routing_key));
    for (name, text) in [("x-exchange", exchange), ("x-routing-key", key), ("x-basic-type", p.type_.as_ref())] {
        annotations.retain(|(there, _)| there != name);
        annotations.extend(text.map(|text| (ShortStr::from_static(name), FieldValue::LongStr(text.bytes()))));
    }
    put_sized(out, |out| {
        let ttl_ms = p.expiration.as_ref().and_then(|text| text.as_str()?.parse().ok());
        put_compound(section(out, HEADER), LIST, 3, |out| {
            put(out, &FieldValue::Bool(p.delivery_mode == Some(2)));
            put(out, &p.priority.map_or(FieldValue::Void, FieldValue::U8));
            put(out, &ttl_ms.map_or(FieldValue::Void, FieldValue::U32));
        });
        put_map(section(out, ANNOTATIONS), SYMBOL, &annotations);
        put_properties(section(out, PROPERTIES), &p);
        if !application.is_empty() {
            put_map(section(out, APPLICATION), STRING, &application);
        }
        put_text(section(out, DATA), BINARY, &message.body);
    });
    Ok(())
}

fn put_properties(out: &mut BytesMut, p: &BasicProperties) {
    let text = |out: &mut BytesMut, code, text: &Option<ShortStr>| match text {
        Some(text) => put_text(out, code, String::from_utf8_lossy(text.as_bytes()).as_bytes()),
        None => out.put_u8(NULL),
    };
    put_compound(out, LIST, 11, |out| {
        text(out, STRING, &p.message_id);
        text(out, BINARY, &p.user_id);
        out.put_slice(&[NULL, NULL]);
        text(out, STRING, &p.reply_to);
        text(out, STRING, &p.correlation_id);
        text(out, SYMBOL, &p.content_type);
        text(out, SYMBOL, &p.content_encoding);
        out.put_u8(NULL);
        put(out, &p.timestamp.map_or(FieldValue::Void, FieldValue::Timestamp));
        text(out, STRING, &p.app_id);
    });
}

fn section(out: &mut BytesMut, code: u8) -> &mut BytesMut {
    out.put_slice(&[0, 0x53, code]);
    out
}

fn is_annotation(name: &ShortStr) -> bool {
    name.as_bytes().starts_with(b"x-")
}

/// Returns the properties and the body of a message of AMQP 1.0. A body that is not made of data sections stays encoded.
pub(crate) fn decode(mut input: Bytes) -> Parsed<(BasicProperties, Bytes)> {
    let (mut p, mut data, mut head_bytes) = (BasicProperties::default(), Vec::new(), 0);
    while !input.is_empty() {
        let rest = input.clone();
        let section = match input.try_get_u16()? {
            0x0053 => input.try_get_u8()?,
            0x0080 => input.try_get_u64()?.try_into().map_err(|_| FrameError::Unknown)?,
            _ => return Err(FrameError::Unknown),
        };
        if matches!(section, SEQUENCE | VALUE) {
            return Ok((BasicProperties { type_: Some(ShortStr::from_static("amqp-1.0")), ..p }, rest));
        }
        let mut encoded = input.clone();
        let content = value::content(input.try_get_u8()?, &mut input)?;
        if section == DATA {
            data.push(content);
            continue;
        }
        head_bytes += content.len();
        if head_bytes > HEAD_BYTES_MAX {
            return Err(FrameError::TooLarge);
        }
        add_section(&mut p, section, value::read(&mut encoded, 0)?);
    }
    Ok((p, if let [one] = &data[..] { one.clone() } else { data.concat().into() }))
}

fn add_section(p: &mut BasicProperties, section: u8, value: FieldValue) {
    match (section, value) {
        (HEADER, FieldValue::Array(fields)) => {
            p.delivery_mode = Some(if fields.first() == Some(&FieldValue::Bool(true)) { 2 } else { 1 });
            p.priority = fields.get(1).and_then(|priority| priority.as_i64()?.try_into().ok());
            p.expiration = fields.get(2).and_then(short);
        }
        (PROPERTIES, FieldValue::Array(fields)) => {
            [p.message_id, p.user_id, p.reply_to, p.correlation_id, p.content_type, p.content_encoding, p.app_id] =
                [0, 1, 4, 5, 6, 7, 10].map(|at| fields.get(at).and_then(short));
            if let Some(FieldValue::Timestamp(seconds)) = fields.get(9) {
                p.timestamp = Some(*seconds);
            }
        }
        (ANNOTATIONS, FieldValue::Table(mut table)) => {
            p.type_ = table.get("x-basic-type").and_then(short);
            table.0.retain(|(name, _)| is_annotation(name) && name != "x-basic-type");
            p.headers.get_or_insert_default().0.extend(table.0);
        }
        (APPLICATION, FieldValue::Table(table)) => p.headers.get_or_insert_default().0.extend(table.0),
        _ => {}
    }
}
