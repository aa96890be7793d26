//! The records of stream clients in data format 2, which has no format byte.
//!
//! Such a record names its format by a reserved exchange name, to which no client can publish. Its filter value is a
//! header in properties of AMQP 0-9-1. These records are read for ever, and written until the cluster has adopted data
//! format 3.

use amqp_codec::{BasicProperties, properties::NO_PROPERTIES};
use bytes::Bytes;
use types::{FieldTable, FieldValue, ShortStr};

use crate::{FILTER_HEADER, Format, Stored};

const AMQP10: &[u8] = b"amq.1";
const COMPRESSED_SUB_ENTRY: &[u8] = b"amq.z";
const PLACEHOLDER: &[u8] = b"amq.";

/// Returns the format of a record that has no format byte.
#[inline]
pub(crate) fn format_of_record(record: &[u8]) -> Format {
    let exchange = record.split_first().and_then(|(len, rest)| rest.get(..usize::from(*len)));
    format_of(exchange.unwrap_or_default())
}

/// Gives a message whose record has no format byte the fields that it would have in data format 3.
#[inline]
pub(crate) fn upgrade(stored: &mut Stored) {
    let format = format_of(stored.message.exchange.as_bytes());
    if format != Format::Amqp091 {
        stored.filter = stored.view().filter_header().unwrap_or_default();
        (stored.format, stored.message.exchange, stored.message.properties) = (format, ShortStr::EMPTY, Bytes::new());
    }
}

/// Returns the exchange name that stands for a format.
pub(crate) fn exchange(format: Format) -> &'static [u8] {
    match format {
        Format::Amqp091 | Format::Mqtt => b"",
        Format::Amqp10 => AMQP10,
        Format::CompressedSubEntry => COMPRESSED_SUB_ENTRY,
        Format::Placeholder => PLACEHOLDER,
    }
}

/// Returns the properties that stand for a filter value.
pub(crate) fn properties(filter: Option<&Bytes>) -> Bytes {
    let Some(filter) = filter else { return Bytes::from_static(NO_PROPERTIES) };
    let headers = FieldTable(vec![(ShortStr::from_static(FILTER_HEADER), FieldValue::LongStr(filter.clone()))]);
    BasicProperties { headers: Some(headers), ..BasicProperties::default() }.to_bytes()
}

#[inline]
fn format_of(exchange: &[u8]) -> Format {
    match exchange {
        AMQP10 => Format::Amqp10,
        COMPRESSED_SUB_ENTRY => Format::CompressedSubEntry,
        PLACEHOLDER => Format::Placeholder,
        _ => Format::Amqp091,
    }
}
