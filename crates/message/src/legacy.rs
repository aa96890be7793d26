//! The records of stream clients in data format 2, which has no format byte.
//!
//! Such a record names its format by a reserved exchange name, to which no client can publish. Its filter value is a
//! header in properties of AMQP 0-9-1. These records are never rewritten, so they are read for ever.

use bytes::Bytes;
use types::ShortStr;

use crate::{Format, Stored};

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

#[inline]
fn format_of(exchange: &[u8]) -> Format {
    match exchange {
        AMQP10 => Format::Amqp10,
        COMPRESSED_SUB_ENTRY => Format::CompressedSubEntry,
        PLACEHOLDER => Format::Placeholder,
        _ => Format::Amqp091,
    }
}
