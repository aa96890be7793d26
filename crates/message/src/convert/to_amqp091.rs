//! Converts a message to AMQP 0-9-1. One that has no such form becomes the body of a message without properties.

use amqp_codec::{BasicProperties, properties::PERSISTENT};
use bytes::{Bytes, BytesMut};
use types::{FieldTable, FieldValue, ShortStr};

use super::{ANNOTATION_PREFIX, CC_ANNOTATION, ENCODED_BODY_TYPE, TYPE_ANNOTATION, text};
use crate::{
    FILTER_HEADER, Format, Stored,
    amqp10::{DEPTH_MAX, DecodeError, Items, Section, Sections, Value, put},
    death::{DEATHS_ANNOTATION, DEATHS_HEADER, History},
    encoded::Encoded,
};

/// The largest metadata that is converted, before and after: a content header has to fit a frame, of 128 KiB as a rule,
/// together with the headers of the sender. Unit: bytes.
const METADATA_BYTES_MAX: usize = 64 * 1024;
/// The most values that metadata may have beyond one for each of its bytes. Only arrays of empty elements have more.
const EXTRA_VALUES_MAX: usize = 256;

/// The size of the head of a sub-entry, whose first byte names the codec. Unit: bytes.
const SUB_ENTRY_HEAD_BYTES: usize = 11;
const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];

const TRANSIENT: u8 = 1;

type Headers = Vec<(ShortStr, FieldValue)>;

/// Converts the values of one message.
struct Converter<'a> {
    message: Encoded<'a>,
    values_left: usize,
}

/// Returns the properties and the body of a stored message; `None` if it is in AMQP 0-9-1 already.
pub(crate) fn to_amqp091(stored: &Stored, sender: &[u8]) -> Option<(Bytes, Bytes)> {
    let message = Encoded { head: &stored.message.properties, rest: &stored.message.body };
    let encode = |mut properties: BasicProperties| {
        properties.user_id.take_if(|user| user.as_bytes() != sender);
        if let Some(filter) = &stored.filter {
            let headers = &mut properties.headers.get_or_insert_default().0;
            headers.retain(|(name, _)| name != FILTER_HEADER);
            headers.push((ShortStr::from_static(FILTER_HEADER), FieldValue::LongStr(filter.clone())));
        }
        properties.to_bytes()
    };
    let converted = match stored.format {
        Format::Amqp091 => return None,
        Format::Mqtt => {
            let properties = super::from_mqtt(message.head).map(encode).filter(|all| all.len() <= METADATA_BYTES_MAX);
            Some((properties.unwrap_or_else(|| encode(BasicProperties::default())), message.rest.clone()))
        }
        Format::Amqp10 => message.sections().ok().and_then(|sections| {
            let properties = encode(properties_of(message, &sections)?);
            (properties.len() <= METADATA_BYTES_MAX).then(|| (properties, body_of(message, &sections)))
        }),
        Format::CompressedSubEntry => sub_entry(message.rest).map(|(properties, body)| (encode(properties), body)),
        Format::Placeholder => None,
    };
    Some(converted.unwrap_or_else(|| (encode(BasicProperties::default()), message.joined())))
}

/// Returns the properties of a message; `None` if the bytes are no message, or have too much metadata.
pub(crate) fn properties(message: Encoded<'_>) -> Option<BasicProperties> {
    properties_of(message, &message.sections().ok()?)
}

/// Converts a map to a field table, without the entries that have no counterpart. `None`: the value is no valid map.
pub fn table_of(map: Value<'_>) -> Option<FieldTable> {
    let mut copy = BytesMut::new();
    put(&mut copy, map);
    let (head, rest) = (&Bytes::new(), &copy.freeze());
    let Ok(Value::Map(items)) = Value::read(&mut &rest[..]) else { return None };
    let mut converter = Converter { message: Encoded { head, rest }, values_left: rest.len() + EXTRA_VALUES_MAX };
    converter.entries(items, 0).ok().map(FieldTable)
}

/// Returns the body of a message, or all bytes if they are no message.
pub(crate) fn payload(message: Encoded<'_>) -> Bytes {
    message.sections().map_or_else(|_| message.joined(), |sections| body_of(message, &sections))
}

/// Returns the queue that a `reply-to` address names. Any other address stays as it is.
pub(crate) fn reply_to(message: Encoded<'_>, address: Value<'_>) -> Option<ShortStr> {
    match address.as_bytes()?.strip_prefix(text::QUEUE_PREFIX) {
        Some(queue) => ShortStr::from_bytes(text::decode_segment(queue)?.into()).ok(),
        None => message.short_str(address),
    }
}

/// Converts a value that contains no others. `None`: AMQP 0-9-1 has no counterpart that its clients can decode.
pub(crate) fn scalar(message: Encoded<'_>, value: Value<'_>) -> Option<FieldValue> {
    let long_str = |text: String| FieldValue::LongStr(text.into());
    Some(match value {
        Value::Null => FieldValue::Void,
        Value::Bool(is_true) => FieldValue::Bool(is_true),
        Value::Ubyte(number) => FieldValue::U8(number),
        Value::Ushort(number) => FieldValue::U16(number),
        Value::Uint(number) => FieldValue::U32(number),
        Value::Ulong(number) => i64::try_from(number).map_or_else(|_| long_str(number.to_string()), FieldValue::I64),
        Value::Byte(number) => FieldValue::I8(number),
        Value::Short(number) => FieldValue::I16(number),
        Value::Int(number) => FieldValue::I32(number),
        Value::Long(number) => FieldValue::I64(number),
        Value::Float(number) => number.is_finite().then_some(FieldValue::F32(number))?,
        Value::Double(number) => number.is_finite().then_some(FieldValue::F64(number))?,
        Value::Char(code_point) => long_str(char::from_u32(code_point)?.to_string()),
        Value::Timestamp(ms) => FieldValue::Timestamp(seconds(ms)),
        Value::Uuid(uuid) => long_str(text::uuid_to_urn(uuid)),
        Value::Binary(bytes) | Value::String(bytes) | Value::Symbol(bytes) => FieldValue::LongStr(message.share(bytes)),
        Value::Decimal32(_)
        | Value::Decimal64(_)
        | Value::Decimal128(_)
        | Value::List(_)
        | Value::Map(_)
        | Value::Array(_)
        | Value::Described(_) => return None,
    })
}

fn properties_of<'a>(message: Encoded<'a>, sections: &Sections<'a>) -> Option<BasicProperties> {
    let metadata = [sections.header, sections.annotations, sections.properties, sections.application_properties];
    let bytes: usize = metadata.into_iter().map(|section| Section::encoding(section).len()).sum();
    if bytes > METADATA_BYTES_MAX {
        return None;
    }
    Converter { message, values_left: bytes + EXTRA_VALUES_MAX }.properties(sections).ok()
}

/// Data sections are joined. Any other body stays encoded, together with the footer.
fn body_of(message: Encoded<'_>, sections: &Sections<'_>) -> Bytes {
    if sections.has_typed_body {
        return match sections.footer {
            Some(footer) => [sections.body, footer.bytes].concat().into(),
            None => message.share(sections.body),
        };
    }
    let mut data = Section::all(sections.body).filter_map(|section| section.ok()?.value.as_bytes());
    match (data.next(), data.next()) {
        (Some(first), Some(second)) => {
            let mut joined = [first, second].concat();
            data.for_each(|more| joined.extend_from_slice(more));
            joined.into()
        }
        (only, _) => message.share(only.unwrap_or_default()),
    }
}

fn sub_entry(bytes: &Bytes) -> Option<(BasicProperties, Bytes)> {
    let [kind, ..] = bytes.first_chunk::<SUB_ENTRY_HEAD_BYTES>()?;
    let properties = BasicProperties {
        type_: Some(ShortStr::from_static("stream-sub-entry")),
        content_encoding: CODECS.get(usize::from((kind >> 4) & 7)).copied().map(ShortStr::from_static),
        ..BasicProperties::default()
    };
    Some((properties, bytes.slice(SUB_ENTRY_HEAD_BYTES..)))
}

/// A time before 1970 becomes zero.
fn seconds(ms: i64) -> u64 {
    u64::try_from(ms / 1000).unwrap_or(0)
}

impl<'a> Converter<'a> {
    fn properties(mut self, sections: &Sections<'a>) -> Result<BasicProperties, DecodeError> {
        let message = self.message;
        let [durable, priority, ttl] = Section::items(sections.header).fields()?;
        let [message_id, user_id, _, _, address, correlation_id, content_type, content_encoding, _, created, group_id] =
            Section::items(sections.properties).fields()?;
        let mut p = BasicProperties {
            content_type: message.short_str(content_type),
            content_encoding: message.short_str(content_encoding),
            delivery_mode: match durable {
                Value::Bool(is_durable) => Some(if is_durable { PERSISTENT } else { TRANSIENT }),
                _ => None,
            },
            priority: priority.as_integer(),
            reply_to: reply_to(message, address),
            expiration: ttl.as_integer::<u32>().map(|ms| ShortStr::truncated(&ms.to_string())),
            timestamp: if let Value::Timestamp(ms) = created { Some(seconds(ms)) } else { None },
            user_id: message.short_str(user_id),
            app_id: message.short_str(group_id),
            ..BasicProperties::default()
        };
        // Of headers with one name the first counts: annotations, then ids, then application properties.
        let mut headers = self.annotations(Section::items(sections.annotations), &mut p)?;
        p.message_id = self.id(message_id, "x-message-id", &mut headers);
        p.correlation_id = self.id(correlation_id, "x-correlation-id", &mut headers);
        headers.extend(self.entries(Section::items(sections.application_properties), 0)?);
        headers.sort_by(|(one, _), (other, _)| one.cmp(other));
        headers.dedup_by(|(later, _), (first, _)| later == first);
        p.headers = (!headers.is_empty()).then_some(FieldTable(headers));
        if sections.has_typed_body {
            p.type_ = Some(ShortStr::from_static(ENCODED_BODY_TYPE));
        }
        Ok(p)
    }

    /// Returns the headers that the annotations become, and sets the properties that they stand for.
    fn annotations(&mut self, annotations: Items<'a>, p: &mut BasicProperties) -> Result<Headers, DecodeError> {
        let message = self.message;
        let (mut renamed, mut others) = (Headers::new(), Headers::new());
        let named = |name: &'static str| move |value: FieldValue| (ShortStr::from_static(name), value);
        for entry in annotations.entries() {
            let (key, value) = entry?;
            let Some(name) = message.short_str(key) else { continue };
            match (name.as_str().unwrap_or_default(), value) {
                (TYPE_ANNOTATION, _) => p.type_ = message.short_str(value),
                // RabbitMQ 3 wrote these in place of a header.
                ("x-basic-delivery-mode", _) => p.delivery_mode = p.delivery_mode.or_else(|| value.as_integer()),
                ("x-basic-priority", _) => p.priority = p.priority.or_else(|| value.as_integer()),
                ("x-basic-expiration", _) => p.expiration = p.expiration.take().or_else(|| message.short_str(value)),
                (CC_ANNOTATION, _) => renamed.extend(self.value(value, 0)?.map(named("CC"))),
                (DEATHS_ANNOTATION, _) => {
                    let history = History::from_amqp10(message, value);
                    renamed.extend(history.map(|history| history.to_amqp091()).map(named(DEATHS_HEADER)));
                }
                ("x-opt-rabbitmq-received-time", Value::Timestamp(ms)) => {
                    renamed.push(named("timestamp_in_ms")(FieldValue::I64(ms)));
                }
                (other, _) if other.starts_with(ANNOTATION_PREFIX) && !other.starts_with("x-basic-") => {
                    others.extend(self.value(value, 0)?.map(|value| (name.clone(), value)));
                }
                _ => {}
            }
        }
        renamed.extend(others);
        Ok(renamed)
    }

    /// Returns an id as a short string. A binary one, or one that does not fit, is added as a header of that name instead.
    fn id(&self, id: Value<'a>, header: &'static str, headers: &mut Headers) -> Option<ShortStr> {
        let value = match (id, self.name(id)) {
            (Value::Binary(bytes), _) => FieldValue::Bytes(self.message.share(bytes)),
            (_, Some(short)) => return Some(short),
            (_, None) => FieldValue::LongStr(self.message.share(id.as_bytes()?)),
        };
        headers.push((ShortStr::from_static(header), value));
        None
    }

    /// Returns a text, a uuid or an integer as a short string.
    fn name(&self, value: Value<'a>) -> Option<ShortStr> {
        match (value, value.as_integer::<i128>()) {
            (Value::Uuid(uuid), _) => Some(ShortStr::truncated(&text::uuid_to_urn(uuid))),
            (_, Some(number)) => Some(ShortStr::truncated(&number.to_string())),
            (_, None) => self.message.short_str(value),
        }
    }

    /// Converts the entries of a map, without those whose key or value has no counterpart.
    fn entries(&mut self, map: Items<'a>, depth: u32) -> Result<Headers, DecodeError> {
        let mut entries = Headers::new();
        for entry in map.entries() {
            let (key, value) = entry?;
            entries.extend(self.value(value, depth)?.and_then(|value| Some((self.name(key)?, value))));
        }
        Ok(entries)
    }

    fn value(&mut self, value: Value<'a>, depth: u32) -> Result<Option<FieldValue>, DecodeError> {
        self.values_left = self.values_left.checked_sub(1).ok_or(DecodeError::WrongCount)?;
        Ok(match value {
            Value::Described(described) => self.value(described.value()?, depth)?,
            Value::List(_) | Value::Array(_) | Value::Map(_) if depth == DEPTH_MAX => return Err(DecodeError::TooDeep),
            Value::List(items) | Value::Array(items) => {
                let mut array = Vec::new();
                for item in items {
                    // The items behind one without a counterpart keep their places.
                    array.push(self.value(item?, depth + 1)?.unwrap_or(FieldValue::Void));
                }
                Some(FieldValue::Array(array))
            }
            Value::Map(map) => Some(FieldValue::Table(FieldTable(self.entries(map, depth + 1)?))),
            other => scalar(self.message, other),
        })
    }
}
