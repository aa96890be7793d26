//! Writes the records of messages that a stream client puts straight into a stream, without exchange and routing key.

use bytes::Bytes;
use types::{BlobBuilder, RecordParts};

use crate::Format;

/// The writer of the records of one entry, whose messages share a filter value.
#[derive(Debug)]
pub struct StreamRecords<'a> {
    filter: Option<&'a [u8]>,
}

impl<'a> StreamRecords<'a> {
    /// Returns a writer for messages with this filter value, which has less than 64 KiB.
    pub fn new(filter: Option<&'a Bytes>) -> Self {
        StreamRecords { filter: filter.map(|filter| &filter[..]) }
    }

    /// Adds the record of a message. A consumer of the stream protocol gets exactly these bytes.
    pub fn push_message(&self, blob: &mut BlobBuilder, message: &Bytes, stamp: &[u8]) {
        self.push(blob, Format::Amqp10, std::slice::from_ref(message), stamp);
    }

    /// Adds the `count` records of a compressed sub-entry with `count` messages: placeholders, then the sub-entry.
    pub fn push_compressed(&self, blob: &mut BlobBuilder, sub_entry: &Bytes, count: u16, stamp: &[u8]) {
        let unfiltered = StreamRecords::new(None);
        for _ in 1..count {
            unfiltered.push(blob, Format::Placeholder, &[], &[]);
        }
        self.push(blob, Format::CompressedSubEntry, std::slice::from_ref(sub_entry), stamp);
    }

    fn push(&self, blob: &mut BlobBuilder, format: Format, body: &[Bytes], stamp: &[u8]) {
        let mut meta = format.meta(stamp);
        meta.filter = self.filter;
        blob.push_with_meta(&RecordParts { exchange: &[], routing_key: &[], properties: &[], body }, &meta);
    }
}
