//! The messages of a stream, in the same form for both brokers.

use bytes::Bytes;

use crate::end::Error;

/// A message, or a compressed sub-entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Entry {
    /// The offset of its first message.
    pub(super) offset: u64,
    /// The number of its messages; at least one.
    pub(super) count: u16,
    /// The message, or the sub-entry with its head.
    pub(super) data: Bytes,
    pub(super) is_compressed: bool,
    pub(super) filter: Filter,
    /// If it is a copy, the offset that its last message has in the other stream.
    pub(super) origin: Option<u64>,
}

/// The value by which consumers filter an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum Filter {
    #[default]
    None,
    Value(Bytes),
    /// It may have one. RabbitMQ stores only a Bloom filter for each chunk.
    Unknown,
}

/// Consecutive entries.
#[derive(Debug, Default)]
pub(super) struct Page {
    pub(super) entries: Vec<Entry>,
    /// The offset at which the next page begins.
    pub(super) end: u64,
}

/// A stream that can be read from any offset.
pub(super) trait Pages {
    /// Returns the page that has this offset, or else the next one; `None` at the end of the stream.
    async fn read(&mut self, offset: u64) -> Result<Option<Page>, Error>;
}

impl Entry {
    pub(super) fn message(offset: u64, data: Bytes) -> Self {
        Entry { offset, count: 1, data, ..Entry::default() }
    }

    /// Returns the offset behind it.
    pub(super) fn end(&self) -> u64 {
        self.offset + u64::from(self.count)
    }
}

#[cfg(test)]
impl Pages for Vec<Entry> {
    async fn read(&mut self, offset: u64) -> Result<Option<Page>, Error> {
        let entries: Vec<_> = self.iter().filter(|entry| entry.end() > offset).take(2).cloned().collect();
        Ok(entries.last().map(Entry::end).map(|end| Page { entries, end }))
    }
}
