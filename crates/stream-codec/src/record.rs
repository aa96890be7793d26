//! The records of messages that came by the stream protocol. Their bytes are stored as they came; the crate `message` has
//! the layouts.

use message::{Format, Layout, Stored, StreamRecords};
use types::{BlobBuilder, MessageRecord, ShortStr};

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

/// Does as [`store_as`], in the layout that every version with streams reads.
pub fn store(
    published: &Published,
    blob: &mut BlobBuilder,
    sizes: &mut Vec<u32>,
    stamp: impl FnMut(&mut dyn FnMut(&[u8])),
) {
    store_as(Layout::ReservedExchange, published, blob, sizes, stamp);
}

/// Adds the records of an entry to a blob, and the sizes of their bodies to `sizes`. `stamp` makes each message's stamp.
pub fn store_as(
    layout: Layout,
    published: &Published,
    blob: &mut BlobBuilder,
    sizes: &mut Vec<u32>,
    mut stamp: impl FnMut(&mut dyn FnMut(&[u8])),
) {
    let records = StreamRecords::new(layout, published.filter.as_ref());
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

/// Turns a record that [`store`] has written into a message of AMQP 0-9-1, and leaves any other as it is.
/// [`Stored::into_amqp091`] does so for records of every layout.
///
/// The message keeps its user id only if that is `sender`: consumers rely on the broker to have checked it.
pub fn to_amqp(stored: &mut MessageRecord, stream: &ShortStr, sender: &[u8]) {
    let message = Stored::without_format_byte(stored.clone());
    if matches!(message.format, Format::Amqp10 | Format::CompressedSubEntry) {
        *stored = message.to_amqp091(stream, sender);
    }
}
