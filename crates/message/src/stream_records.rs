//! Writes the records of messages that a stream client puts straight into a stream, without exchange and routing key.

use bytes::Bytes;
use types::{BlobBuilder, RecordParts};

use crate::{Format, legacy};

/// The way in which a record names its format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// By a reserved exchange name, as in data format 2. Nodes of that format cannot read anything else.
    ReservedExchange,
    /// By a format byte, as in data format 3.
    FormatByte,
}

/// The writer of the records of one entry, whose messages share a filter value.
#[derive(Debug)]
pub struct StreamRecords<'a> {
    layout: Layout,
    filter: Option<&'a [u8]>,
    properties: Bytes,
}

impl<'a> StreamRecords<'a> {
    /// Returns a writer for messages with this filter value, which has less than 64 KiB.
    pub fn new(layout: Layout, filter: Option<&'a Bytes>) -> Self {
        match layout {
            Layout::ReservedExchange => StreamRecords { layout, filter: None, properties: legacy::properties(filter) },
            Layout::FormatByte => {
                StreamRecords { layout, filter: filter.map(|filter| &filter[..]), properties: Bytes::new() }
            }
        }
    }

    /// Adds the record of a message. A consumer of the stream protocol gets exactly these bytes.
    pub fn push_message(&self, blob: &mut BlobBuilder, message: &Bytes, stamp: &[u8]) {
        self.push(blob, Format::Amqp10, std::slice::from_ref(message), stamp);
    }

    /// Adds the `count` records of a compressed sub-entry with `count` messages: placeholders, then the sub-entry.
    pub fn push_compressed(&self, blob: &mut BlobBuilder, sub_entry: &Bytes, count: u16, stamp: &[u8]) {
        let unfiltered = StreamRecords::new(self.layout, None);
        for _ in 1..count {
            unfiltered.push(blob, Format::Placeholder, &[], &[]);
        }
        self.push(blob, Format::CompressedSubEntry, std::slice::from_ref(sub_entry), stamp);
    }

    fn push(&self, blob: &mut BlobBuilder, format: Format, body: &[Bytes], stamp: &[u8]) {
        let parts = RecordParts { exchange: &[], routing_key: &[], properties: &self.properties, body };
        match self.layout {
            Layout::ReservedExchange => {
                blob.push_stamped(&RecordParts { exchange: legacy::exchange(format), ..parts }, stamp, false);
            }
            Layout::FormatByte => {
                let mut meta = format.meta(stamp);
                meta.filter = self.filter;
                blob.push_with_meta(&parts, &meta);
            }
        }
    }
}
