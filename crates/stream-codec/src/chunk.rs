//! Makes the chunk of a `Deliver` frame from a stream's records.

use bytes::{BufMut, Bytes, BytesMut};
use message::{Format, Stored};
use types::{RecordError, Timestamp};

use crate::{
    Output,
    wire::{put_sized, size},
};

/// The size of a `Deliver` frame of version 1 without its entries. Unit: bytes.
const HEAD_BYTES: usize = 57;

/// The facts that a `Deliver` frame tells beside its messages.
#[derive(Clone, Copy, Debug)]
pub struct ChunkHead {
    /// The client's number for the subscription.
    pub subscription: u8,
    /// The offset of the first record.
    pub offset: u64,
    /// The time at which the stream took the records.
    pub time: Timestamp,
    /// The offset of the stream's last chunk, for a client that takes version 2.
    pub last_chunk: Option<u64>,
}

impl Output {
    /// Delivers the first of these records as a chunk: as many as fit a frame, and at least one. Returns how many it
    /// has taken, and how many messages it has sent. Records that only hold places make no frame.
    ///
    /// # Errors
    /// When a record is damaged. Nothing is sent then.
    pub fn deliver(&mut self, head: ChunkHead, records: &[Bytes], frame_max: u32) -> Result<(usize, u32), RecordError> {
        let (out, records) = (&mut self.0, &records[..records.len().min(u16::MAX.into())]);
        let begin = out.len();
        let data = begin + HEAD_BYTES + if head.last_chunk.is_some() { 8 } else { 0 };
        out.reserve(data - begin + records.iter().map(Bytes::len).sum::<usize>());
        out.resize(data, 0);
        let (mut taken, mut entries, mut messages, mut first) = (0, 0, 0, None);
        for (offset, record) in (head.offset..).zip(records) {
            let before = out.len();
            let count = put_entry(out, record).inspect_err(|_| out.truncate(begin))?;
            if entries > 0 && size(out.len() - begin) > frame_max {
                out.truncate(before);
                break;
            }
            taken += 1;
            if count > 0 {
                first.get_or_insert_with(|| (offset + 1).saturating_sub(count.into()));
                (entries, messages) = (entries + 1, messages + u32::from(count));
            }
        }
        match first {
            Some(offset) => {
                let (room, data) = out[begin..].split_at_mut(data - begin);
                ChunkHead { offset, ..head }.put(room, entries, messages, data);
            }
            None => out.truncate(begin),
        }
        Ok((taken, messages))
    }
}

impl ChunkHead {
    /// The bytes behind those that are written stay zero: a chunk has no trailer and no Bloom filter.
    fn put(self, mut room: &mut [u8], entries: u16, messages: u32, data: &[u8]) {
        const MAGIC_AND_TYPE: [u8; 2] = [0x50, 0];
        const EPOCH: u64 = 1;
        room.put_u32(size(room.len() - 4 + data.len()));
        room.put_u16(0x08);
        room.put_u16(if self.last_chunk.is_some() { 2 } else { 1 });
        room.put_u8(self.subscription);
        self.last_chunk.into_iter().for_each(|offset| room.put_u64(offset));
        room.put_slice(&MAGIC_AND_TYPE);
        room.put_u16(entries);
        room.put_u32(messages);
        [self.time.0, EPOCH, self.offset].into_iter().for_each(|number| room.put_u64(number));
        room.put_u32(crc32fast::hash(data));
        room.put_u32(size(data.len()));
    }
}

/// Returns the number of messages that the entry has.
fn put_entry(out: &mut BytesMut, record: &Bytes) -> Result<u16, RecordError> {
    let stored = Stored::decode(record.clone())?;
    match (stored.format, &stored.message.body[..]) {
        (Format::Placeholder, _) => Ok(0),
        (Format::CompressedSubEntry, body @ [_, high, low, ..]) => {
            out.put_slice(body);
            Ok(u16::from_be_bytes([*high, *low]))
        }
        (Format::CompressedSubEntry, _) => Err(RecordError),
        (Format::Amqp091 | Format::Amqp10 | Format::Mqtt, _) => {
            put_sized(out, |out| stored.put_amqp10(out)).map(|()| 1)
        }
    }
}
