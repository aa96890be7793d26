//! The records of messages that came by the stream protocol. Their bytes are stored as they came; the crate `message` has
//! the layout.

use message::{Format, StreamRecords};
use types::BlobBuilder;

use crate::{Entry, Published, wire::size};

/// The header by which the consumers of both protocols filter.
pub const FILTER_HEADER: &str = message::FILTER_HEADER;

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
        match Format::of(record) {
            Ok(Format::Amqp091 | Format::Mqtt) | Err(_) => Form::Amqp,
            Ok(Format::Amqp10) => Form::Encoded,
            Ok(Format::CompressedSubEntry) => Form::Compressed,
            Ok(Format::Placeholder) => Form::Placeholder,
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
    let records = StreamRecords::new(published.filter.as_ref());
    if let Entry::Compressed(sub_entry, count) = &published.entry {
        stamp(&mut |stamp| records.push_compressed(blob, sub_entry, *count, stamp));
        sizes.extend((1..*count).map(|_| 0).chain([size(sub_entry.len())]));
        return;
    }
    for message in published.entry.bodies() {
        stamp(&mut |stamp| records.push_message(blob, message, stamp));
        sizes.push(size(message.len()));
    }
}
