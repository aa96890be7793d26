//! The records of messages that came by the stream protocol. Their bytes are stored as they came.
//!
//! The record's exchange names the form of its body. These names begin with `amq.`, so no client can publish to them. A
//! compressed sub-entry of N messages is N records: N - 1 placeholders, then the sub-entry. So each offset has a
//! record, and a reader that begins in the middle comes to the sub-entry.

use amqp_codec::BasicProperties;
use bytes::Bytes;
use types::{BlobBuilder, FieldTable, FieldValue, MessageRecord, RecordParts, ShortStr};

use crate::{
    Entry, Published,
    entry::BATCH_HEAD_BYTES,
    message::{self, HEAD_BYTES_MAX},
    wire::size,
};

const ENCODED: &[u8] = b"amq.1";
const COMPRESSED: &[u8] = b"amq.z";
const PLACEHOLDER: &[u8] = b"amq.";
const NO_PROPERTIES: &[u8] = &[0, 0];

/// The header by which the consumers of both protocols filter.
pub const FILTER_HEADER: &str = "x-stream-filter-value";

/// The form of a record's body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Form {
    /// The body of a message of AMQP 0-9-1.
    Amqp,
    /// A whole message as a stream client has encoded it: in AMQP 1.0, as a rule.
    Encoded,
    /// A compressed sub-entry.
    Compressed,
    /// Nothing: the record holds an offset of the next compressed sub-entry.
    Placeholder,
}

impl Form {
    /// Returns the form of a record, without decoding it.
    pub fn of(record: &[u8]) -> Form {
        match record.split_first().and_then(|(len, rest)| rest.get(..usize::from(*len))) {
            Some(ENCODED) => Form::Encoded,
            Some(COMPRESSED) => Form::Compressed,
            Some(PLACEHOLDER) => Form::Placeholder,
            _ => Form::Amqp,
        }
    }
}

/// Adds the records of an entry to a blob, and the sizes of their bodies to `sizes`. `stamp` makes each message's stamp.
pub fn store(
    published: &Published,
    blob: &mut BlobBuilder,
    sizes: &mut Vec<u32>,
    mut stamp: impl FnMut(&mut dyn FnMut(&[u8])),
) {
    let mut parts = RecordParts { exchange: ENCODED, routing_key: &[], properties: NO_PROPERTIES, body: &[] };
    if let Entry::Compressed(_, count) = published.entry {
        for _ in 1..count {
            blob.push(&RecordParts { exchange: PLACEHOLDER, ..parts });
            sizes.push(0);
        }
        parts.exchange = COMPRESSED;
    }
    let filter = published.filter.clone().map(|value| {
        let headers = FieldTable(vec![(ShortStr::from_static(FILTER_HEADER), FieldValue::LongStr(value))]);
        BasicProperties { headers: Some(headers), ..BasicProperties::default() }.to_bytes()
    });
    parts.properties = filter.as_deref().unwrap_or(NO_PROPERTIES);
    for body in published.entry.bodies() {
        stamp(&mut |stamp| {
            _ = blob.push_stamped(&RecordParts { body: std::slice::from_ref(body), ..parts }, stamp, false)
        });
        sizes.push(size(body.len()));
    }
}

/// Turns a record of the stream protocol into a message of AMQP 0-9-1, and leaves any other as it is.
///
/// The message keeps its user id only if that is `sender`: consumers rely on the broker to have checked it.
pub fn to_amqp(stored: &mut MessageRecord, stream: &ShortStr, sender: &[u8]) {
    let (mut properties, body) = match (stored.exchange.as_bytes(), stored.body.clone()) {
        (ENCODED, body) => {
            // A value of one byte can become one of nine.
            let fits = |(properties, data): &(BasicProperties, Bytes)| {
                9 * (body.len() - data.len()) < HEAD_BYTES_MAX || properties.to_bytes().len() <= HEAD_BYTES_MAX
            };
            message::decode(body.clone()).ok().filter(fits).unwrap_or_else(|| (BasicProperties::default(), body))
        }
        (COMPRESSED, body) if body.len() >= BATCH_HEAD_BYTES => {
            let codec = ["none", "gzip", "snappy", "lz4", "zstd"].get(usize::from(body[0] >> 4 & 7));
            let properties = BasicProperties {
                type_: Some(ShortStr::from_static("stream-sub-entry")),
                content_encoding: codec.copied().map(ShortStr::from_static),
                ..BasicProperties::default()
            };
            (properties, body.slice(BATCH_HEAD_BYTES..))
        }
        _ => return,
    };
    properties.user_id.take_if(|user| user.as_bytes() != sender);
    if let Ok(BasicProperties { headers: Some(filter), .. }) = BasicProperties::decode(stored.properties.clone()) {
        let headers = &mut properties.headers.get_or_insert_default().0;
        headers.retain(|(name, _)| name != FILTER_HEADER);
        headers.extend(filter.0);
    }
    let properties: Bytes = properties.to_bytes();
    *stored = MessageRecord { exchange: ShortStr::EMPTY, routing_key: stream.clone(), properties, body };
}
