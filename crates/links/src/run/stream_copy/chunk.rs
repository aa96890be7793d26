//! Decodes RabbitMQ's chunks, as a subscription with `chunk_selector=all` gets them: with the stream's tracking records.

use bytes::{Buf, Bytes, TryGetError};
use serde::{Deserialize, Serialize};

use super::entry::{Entry, Filter};
use crate::end::Error;

/// The types of chunks.
const MESSAGES: u8 = 0;
const TRACKING_DELTA: u8 = 1;
const TRACKING_SNAPSHOT: u8 = 2;

/// The types of tracking records.
const PUBLISHING_ID: u8 = 0;
const STORED_OFFSET: u8 = 1;

/// The bits of an entry's first byte.
const SUB_ENTRY: u8 = 0x80;
const COMPRESSION: u8 = 0x70;

/// Bounds the memory for a chunk of tiny messages.
const ENTRIES_MAX: usize = 1 << 20;

/// Tells a chunk from the one at the same offset of another stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Identity {
    pub(super) offset: u64,
    time_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Chunk {
    pub(super) identity: Identity,
    /// The offset behind it. A chunk of tracking records takes up an offset too.
    pub(super) end: u64,
    /// The size of its messages and tracking records. Unit: bytes.
    pub(super) bytes: usize,
    pub(super) entries: Vec<Entry>,
    /// The offsets that consumers have stored, with their names.
    pub(super) stored_offsets: Vec<(Bytes, u64)>,
    /// The last id that the copy's publisher has in this chunk. In a snapshot, it belongs to the next chunk.
    pub(super) publishing_id: Option<u64>,
    /// The last id that the copy's publisher has in earlier chunks, if this one is a snapshot.
    pub(super) earlier_publishing_id: Option<u64>,
}

impl From<TryGetError> for Error {
    fn from(_: TryGetError) -> Self {
        malformed()
    }
}

impl Chunk {
    pub(super) fn decode(mut input: Bytes, publisher: &str) -> Result<Self, Error> {
        let _magic = input.try_get_u8()?;
        let kind = input.try_get_u8()?;
        let _entries = input.try_get_u16()?;
        let count = input.try_get_u32()?;
        let time_ms = input.try_get_u64()?;
        let _epoch = input.try_get_u64()?;
        let offset = u64::try_from(input.try_get_i64()?).map_err(|_| malformed())?;
        let checksum = input.try_get_u32()?;
        let size = input.try_get_u32()?;
        let _trailer_size = input.try_get_u32()?;
        let [bloom_filter_size, ..] = input.try_get_u32()?.to_be_bytes();
        let mut data = take(&mut input, size)?;
        if crc32fast::hash(&data) != checksum {
            return Err(Error::Lost(format!("the chunk at offset {offset} does not match its checksum")));
        }
        let identity = Identity { offset, time_ms };
        let bytes = data.len() + input.len();
        let mut chunk = Chunk { identity, bytes, end: offset + u64::from(count), ..Chunk::default() };
        match kind {
            MESSAGES => chunk.read_entries(data)?,
            TRACKING_DELTA | TRACKING_SNAPSHOT => chunk.read_tracking(sized(&mut data)?, kind, publisher)?,
            _ => return Err(malformed()),
        }
        chunk.read_tracking(input, TRACKING_DELTA, publisher)?;
        if bloom_filter_size > 0 {
            chunk.entries.iter_mut().for_each(|entry| entry.filter = Filter::Unknown);
        }
        Ok(chunk)
    }

    fn read_entries(&mut self, mut data: Bytes) -> Result<(), Error> {
        while let Some(kind) = data.first() {
            if kind & SUB_ENTRY == 0 {
                self.entries.push(Entry::message(self.next_offset(), sized(&mut data)?));
            } else {
                self.read_sub_entry(&mut data)?;
            }
            if self.entries.len() > ENTRIES_MAX {
                return Err(Error::Lost(format!("a chunk has more than {ENTRIES_MAX} messages")));
            }
        }
        if self.next_offset() == self.end { Ok(()) } else { Err(malformed()) }
    }

    fn read_sub_entry(&mut self, input: &mut Bytes) -> Result<(), Error> {
        let whole = input.clone();
        let is_compressed = input.try_get_u8()? & COMPRESSION != 0;
        let count = input.try_get_u16()?;
        let _uncompressed_size = input.try_get_u32()?;
        let mut messages = sized(input)?;
        if is_compressed && count > 0 {
            let data = whole.slice(..whole.len() - input.len());
            self.entries.push(Entry { count, is_compressed, ..Entry::message(self.next_offset(), data) });
            return Ok(());
        }
        for _ in 0..count {
            self.entries.push(Entry::message(self.next_offset(), sized(&mut messages)?));
        }
        Ok(())
    }

    fn read_tracking(&mut self, mut records: Bytes, chunk_kind: u8, publisher: &str) -> Result<(), Error> {
        while !records.is_empty() {
            let kind = records.try_get_u8()?;
            let name_size = records.try_get_u8()?;
            let name = take(&mut records, name_size)?;
            let mut written_at = self.identity.offset;
            if kind == PUBLISHING_ID && chunk_kind == TRACKING_SNAPSHOT {
                written_at = records.try_get_u64()?;
            }
            let value = records.try_get_u64()?;
            match kind {
                STORED_OFFSET if self.stored_offsets.len() >= ENTRIES_MAX => return Err(malformed()),
                STORED_OFFSET => self.stored_offsets.push((name, value)),
                PUBLISHING_ID if name != publisher => {}
                PUBLISHING_ID if written_at < self.identity.offset => self.earlier_publishing_id = Some(value),
                PUBLISHING_ID => self.publishing_id = Some(value),
                _ => {}
            }
        }
        Ok(())
    }

    fn next_offset(&self) -> u64 {
        self.entries.last().map_or(self.identity.offset, Entry::end)
    }
}

pub(super) fn take(input: &mut Bytes, size: impl TryInto<usize>) -> Result<Bytes, Error> {
    let size = size.try_into().ok().filter(|size| *size <= input.len()).ok_or_else(malformed)?;
    Ok(input.split_to(size))
}

fn sized(input: &mut Bytes) -> Result<Bytes, Error> {
    let size = input.try_get_u32()?;
    take(input, size)
}

fn malformed() -> Error {
    Error::lost("the broker has sent a malformed frame of the stream protocol")
}

#[cfg(test)]
mod tests {
    use bytes::BufMut;

    use super::*;

    /// A message, a sub-entry with two, and a compressed one with three.
    const ENTRIES: &[u8] =
        b"\0\0\0\x01a\x80\0\x02\0\0\0\x0a\0\0\0\x0a\0\0\0\x01b\0\0\0\x01c\x90\0\x03\0\0\0\x09\0\0\0\x01z";
    const TRAILER: &[u8] = b"\0\x02we\0\0\0\0\0\0\0\x07\x01\x01c\0\0\0\0\0\0\0\x04\0\x01x\0\0\0\0\0\0\0\x09";

    fn encode(kind: u8, count: u32, data: &[u8], trailer: &[u8]) -> Bytes {
        let mut out = vec![0x50, kind, 0, 1];
        out.put_u32(count);
        [0, 1, 10].into_iter().for_each(|number| out.put_u64(number));
        out.put_u32(crc32fast::hash(data));
        out.put_u32(data.len().try_into().unwrap());
        out.put_u64(0);
        [&out, data, trailer].concat().into()
    }

    #[test]
    fn a_chunk_has_messages_sub_entries_and_tracking_records() {
        let chunk = Chunk::decode(encode(MESSAGES, 6, ENTRIES, TRAILER), "we").unwrap();
        let found: Vec<_> = chunk.entries.iter().map(|entry| (entry.offset, entry.count, entry.data.len())).collect();
        assert_eq!(found, [(10, 1, 1), (11, 1, 1), (12, 1, 1), (13, 3, 12)]);
        assert_eq!(chunk.publishing_id, Some(7));
        assert_eq!(chunk.stored_offsets, [(Bytes::from("c"), 4)]);
    }

    #[test]
    fn a_snapshot_tells_whether_an_id_belongs_to_the_next_chunk() {
        for (written_at, expected) in [(9_u64, [Some(7), None]), (10, [None, Some(7)])] {
            let data = [b"\0\0\0\x14\0\x02we", &written_at.to_be_bytes()[..], &7_u64.to_be_bytes()].concat();
            let chunk = Chunk::decode(encode(TRACKING_SNAPSHOT, 1, &data, b""), "we").unwrap();
            assert_eq!([chunk.earlier_publishing_id, chunk.publishing_id], expected);
        }
    }

    #[test]
    fn a_chunk_that_lacks_messages_or_is_damaged_is_refused() {
        for size in 0..ENTRIES.len() {
            assert!(Chunk::decode(encode(MESSAGES, 6, &ENTRIES[..size], b""), "we").is_err());
        }
        let mut damaged = encode(MESSAGES, 6, ENTRIES, b"").to_vec();
        *damaged.last_mut().unwrap() ^= 1;
        assert!(Chunk::decode(damaged.into(), "we").is_err());
    }
}
