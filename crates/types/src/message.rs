//! Message records and blobs: the bytes in which messages are kept in a log entry, on disk and between nodes.
//!
//! A record is one message: exchange, routing key, content properties, body. A blob is all records of one log entry (or
//! of one chunk on its way to a leader), followed by a table of the records' ends. The number of a record in its blob
//! is its slot. With the table a slot is found without reading the other records, and a builder writes each body once:
//!
//! ```text
//! blob   = records | count x end u32 LE (from the start of the records) | count u32 LE
//! record = exchange len u8 | exchange | key len u8 | key | properties len u32 LE | [format] | [stamp] | properties | body
//! format = has filter value: 1 bit | number: 7 bits | [len u16 LE | filter value]
//! stamp  = len u8, or 255 and len u16 LE | bytes
//! ```
//! The highest bit of the properties' length marks a dead letter: the broker has made its `x-death` headers itself. In
//! all other records such headers come from a client, and mean nothing. The next bit says that there is a stamp, which
//! names the sender; records of data format 1 have none (ADR 0048). The third says that the record names the format of
//! its message; without it the message is one of AMQP 0-9-1 (ADR 0055).
//!
//! In a trimmed blob the records that no queue needs are empty, or missing at its end. The others keep their slots.

mod meta;

use bytes::{Buf, BufMut, Bytes, BytesMut};

pub use self::meta::RecordMeta;
use crate::ShortStr;

/// The bit that marks a dead letter in the properties' length. The length itself stays far below.
const DEAD_LETTER: u32 = 1 << 31;
/// The bit that says that a stamp follows.
const STAMPED: u32 = 1 << 30;
/// The bit that says that a format follows.
const HAS_FORMAT: u32 = 1 << 29;

/// One message as it is stored, decoded. All parts are slices of one buffer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageRecord {
    /// Name of the exchange that the message was published to.
    pub exchange: ShortStr,
    /// The message's routing key.
    pub routing_key: ShortStr,
    /// The content header's property flags and property list, as received (AMQP 0-9-1 §4.2.6.1). In a record that
    /// names another [format](RecordMeta::format), that format says how properties and body are encoded.
    pub properties: Bytes,
    /// The message's body.
    pub body: Bytes,
}

/// The parts of a message that is about to be written as a record.
#[derive(Clone, Copy, Debug)]
pub struct RecordParts<'a> {
    /// Name of the exchange that the message was published to.
    pub exchange: &'a [u8],
    /// The message's routing key.
    pub routing_key: &'a [u8],
    /// The content header's property flags and property list.
    pub properties: &'a [u8],
    /// The message's body, in any number of pieces.
    pub body: &'a [Bytes],
}

/// Says that bytes are not a message record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("message record is cut short or damaged")]
pub struct RecordError;

/// Why a blob, or a record in it, cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BlobError {
    /// The table or the records are cut short, or the ends do not ascend.
    #[error("message blob is cut short or damaged")]
    Damaged,
    /// The blob has no record with this slot number.
    #[error("message blob has no slot {0}")]
    NoSuchSlot(u32),
}

impl MessageRecord {
    /// Decodes a record. The parts share the record's buffer.
    ///
    /// # Errors
    /// When the bytes are cut short.
    pub fn decode(record: Bytes) -> Result<Self, RecordError> {
        Self::decode_with(record, Bytes::advance).map(|(message, _)| message)
    }

    /// Decodes a record, and returns its stamp too, which is empty if it has none.
    ///
    /// # Errors
    /// When the bytes are cut short.
    pub fn decode_stamped(record: Bytes) -> Result<(Self, Bytes), RecordError> {
        Self::decode_with_meta(record).map(|(message, meta)| (message, meta.stamp))
    }

    /// Decodes a record, and returns everything that it has beside the message too.
    ///
    /// # Errors
    /// When the bytes are cut short.
    pub fn decode_with_meta(record: Bytes) -> Result<(Self, RecordMeta<Bytes>), RecordError> {
        Self::decode_with(record, Bytes::split_to)
    }

    /// Returns the number of a record's [format](RecordMeta::format), without decoding the record.
    ///
    /// # Errors
    /// When the bytes end before the format.
    #[inline]
    pub fn format_of(mut record: &[u8]) -> Result<u8, RecordError> {
        for _name in 0..2 {
            let (len, rest) = record.split_first().ok_or(RecordError)?;
            record = rest.get(usize::from(*len)..).ok_or(RecordError)?;
        }
        let (marked, rest) = record.split_first_chunk().ok_or(RecordError)?;
        if u32::from_le_bytes(*marked) & HAS_FORMAT == 0 {
            return Ok(0);
        }
        rest.first().map(|format| format & !meta::HAS_FILTER).ok_or(RecordError)
    }

    fn decode_with<B>(
        mut record: Bytes,
        take: impl Fn(&mut Bytes, usize) -> B,
    ) -> Result<(Self, RecordMeta<B>), RecordError> {
        let exchange = take_short(&mut record)?;
        let routing_key = take_short(&mut record)?;
        let marked = record.try_get_u32_le().map_err(|_| RecordError)?;
        let properties_len = offset(marked & !(DEAD_LETTER | STAMPED | HAS_FORMAT));
        let (format, filter) =
            if marked & HAS_FORMAT == 0 { (0, None) } else { meta::take_format(&mut record, &take)? };
        let stamp_len = match if marked & STAMPED == 0 { Ok(0) } else { record.try_get_u8() } {
            Ok(u8::MAX) => record.try_get_u16_le(),
            short => short.map(u16::from),
        };
        let stamp_len = usize::from(stamp_len.map_err(|_| RecordError)?);
        if record.len() < stamp_len + properties_len {
            return Err(RecordError);
        }
        let stamp = take(&mut record, stamp_len);
        let properties = record.split_to(properties_len);
        let meta = RecordMeta { format, is_dead_letter: marked & DEAD_LETTER != 0, filter, stamp };
        Ok((MessageRecord { exchange, routing_key, properties, body: record }, meta))
    }

    /// Whether the record is that of a dead letter, so that the broker has made its `x-death` headers. Returns false
    /// for bytes that are not a record.
    pub fn is_dead_letter(record: &Bytes) -> bool {
        let mut rest = record.clone();
        let names = take_short(&mut rest).and_then(|_| take_short(&mut rest));
        names.is_ok() && rest.len() >= 4 && rest.get_u32_le() & DEAD_LETTER != 0
    }
}

fn take_short(record: &mut Bytes) -> Result<ShortStr, RecordError> {
    if record.is_empty() {
        return Err(RecordError);
    }
    let len = usize::from(record.get_u8());
    if record.len() < len {
        return Err(RecordError);
    }
    ShortStr::from_bytes(record.split_to(len)).map_err(|_| RecordError)
}

/// A builder with this much grows to the size of its last blob at once, instead of copying at each doubling. Unit: bytes.
const BUSY_BYTES: usize = 16 * 1024;
/// The largest such step, as a multiple of what the builder has.
const GROWTH_MAX: usize = 16;

/// Collects records and makes a blob of them.
#[derive(Debug, Default)]
pub struct BlobBuilder {
    ends: Vec<u32>,
    records: BytesMut,
    /// The size of the last blob. A busy publisher's next one is similar. Unit: bytes.
    last_bytes: usize,
}

impl BlobBuilder {
    /// Adds a record and returns its slot.
    ///
    /// # Panics
    /// When the blob would exceed 4 GiB or a name 255 bytes, which the callers' limits exclude.
    pub fn push(&mut self, parts: &RecordParts<'_>) -> u32 {
        self.push_stamped(parts, &[], false)
    }

    /// Adds the record of a dead letter, whose `x-death` headers the broker has made, and returns its slot.
    ///
    /// # Panics
    /// As [`BlobBuilder::push`].
    pub fn push_dead_letter(&mut self, parts: &RecordParts<'_>) -> u32 {
        self.push_stamped(parts, &[], true)
    }

    /// Adds a record with the stamp of its sender, unless that is empty, and returns its slot.
    ///
    /// # Panics
    /// As [`BlobBuilder::push`], and for a stamp of 64 KiB.
    pub fn push_stamped(&mut self, parts: &RecordParts<'_>, stamp: &[u8], is_dead_letter: bool) -> u32 {
        self.push_with_meta(parts, &RecordMeta { format: 0, is_dead_letter, filter: None, stamp })
    }

    /// Adds a record with everything that it has beside the message, and returns its slot.
    ///
    /// # Panics
    /// As [`BlobBuilder::push`], for a stamp or a filter value of 64 KiB, and for a format above 127.
    pub fn push_with_meta(&mut self, parts: &RecordParts<'_>, meta: &RecordMeta<&[u8]>) -> u32 {
        let RecordMeta { format, is_dead_letter, filter, stamp } = *meta;
        let has_format = format != 0 || filter.is_some();
        let bit = |is_set: bool, bit: u32| if is_set { bit } else { 0 };
        let mark = bit(is_dead_letter, DEAD_LETTER) | bit(!stamp.is_empty(), STAMPED) | bit(has_format, HAS_FORMAT);
        let body_len: usize = parts.body.iter().map(Bytes::len).sum();
        let meta_len = 12 + stamp.len() + filter.map_or(0, <[u8]>::len);
        let names_len = parts.exchange.len() + parts.routing_key.len();
        // With room for the table, so that `finish` does not copy a blob of one record into twice its size.
        let table_len = 4 * (self.ends.len() + 2);
        self.make_room(meta_len + names_len + parts.properties.len() + body_len + table_len);
        self.put_short(parts.exchange);
        self.put_short(parts.routing_key);
        let properties_len = u32::try_from(parts.properties.len()).ok().filter(|len| *len < HAS_FORMAT);
        let properties_len = properties_len.expect("a content header stays below 512 MiB");
        self.records.put_u32_le(properties_len | mark);
        if has_format {
            meta::put_format(&mut self.records, format, filter);
        }
        match u8::try_from(stamp.len()) {
            Ok(0) => {}
            Ok(len) if len < u8::MAX => self.records.put_u8(len),
            _ => {
                self.records.put_u8(u8::MAX);
                self.records.put_u16_le(u16::try_from(stamp.len()).expect("a stamp holds two names"));
            }
        }
        self.records.put_slice(stamp);
        self.records.put_slice(parts.properties);
        for piece in parts.body {
            self.records.put_slice(piece);
        }
        self.end_slot()
    }

    /// Adds a record of another blob as it is. Returns its slot.
    pub fn push_record(&mut self, record: &[u8]) -> u32 {
        self.records.put_slice(record);
        self.end_slot()
    }

    /// Adds all records of another blob, in order, and returns the slot of the first.
    pub fn append(&mut self, blob: &Blob) -> u32 {
        let first = self.slot_count();
        let base = u32::try_from(self.records.len()).expect("a blob stays below 4 GiB");
        for slot in 0..blob.count {
            let end = blob.end(slot).checked_add(base).expect("a blob stays below 4 GiB");
            self.ends.push(end);
        }
        self.records.put_slice(&blob.bytes[..blob.table_at()]);
        first
    }

    /// How many records the builder holds.
    pub fn slot_count(&self) -> u32 {
        u32::try_from(self.ends.len()).expect("fewer slots than bytes")
    }

    /// Size of all records so far, without the table of their ends. Unit: bytes.
    pub fn record_bytes(&self) -> usize {
        self.records.len()
    }

    /// The size of the record in this slot, or `None` if there is none. Unit: bytes.
    pub fn record_len(&self, slot: u32) -> Option<u32> {
        let at = usize::try_from(slot).ok()?;
        let end = *self.ends.get(at)?;
        let start = if at == 0 { 0 } else { self.ends[at - 1] };
        Some(end - start)
    }

    /// Whether the builder holds no records.
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// Returns the finished blob. The builder is empty afterwards and keeps no memory of it.
    pub fn finish(&mut self) -> Blob {
        if self.ends.is_empty() {
            return Blob::default();
        }
        let count = self.slot_count();
        self.records.reserve(4 * self.ends.len() + 4);
        for end in self.ends.drain(..) {
            self.records.put_u32_le(end);
        }
        self.records.put_u32_le(count);
        self.last_bytes = self.records.len();
        let records = std::mem::take(&mut self.records);
        // Limits count a blob by its length, so it must not keep the room for a much larger one.
        let is_oversized = records.len() >= BUSY_BYTES && records.capacity() / 3 > records.len();
        Blob { bytes: if is_oversized { Bytes::copy_from_slice(&records) } else { records.freeze() }, count }
    }

    fn make_room(&mut self, bytes: usize) {
        let len = self.records.len();
        if self.records.capacity() - len >= bytes {
            return;
        }
        let expected = if len >= BUSY_BYTES { self.last_bytes.min(len * GROWTH_MAX) } else { 0 };
        self.records.reserve(bytes.max(expected.saturating_sub(len)));
    }

    fn put_short(&mut self, text: &[u8]) {
        self.records.put_u8(u8::try_from(text.len()).expect("a short string holds at most 255 bytes"));
        self.records.put_slice(text);
    }

    fn end_slot(&mut self) -> u32 {
        let slot = self.slot_count();
        self.ends.push(u32::try_from(self.records.len()).expect("a blob stays below 4 GiB"));
        slot
    }
}

/// All message records of one log entry or of one chunk, behind them the table of their ends.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Blob {
    bytes: Bytes,
    count: u32,
}

impl Blob {
    /// Checks a blob's bytes and takes them without a copy. Empty bytes are the blob without records.
    ///
    /// # Errors
    /// When the table is cut short, its ends do not ascend, or the last one is not where the table begins.
    pub fn from_bytes(bytes: Bytes) -> Result<Self, BlobError> {
        if bytes.is_empty() {
            return Ok(Blob::default());
        }
        let table_end = bytes.len().checked_sub(4).ok_or(BlobError::Damaged)?;
        let count =
            u32::from_le_bytes([bytes[table_end], bytes[table_end + 1], bytes[table_end + 2], bytes[table_end + 3]]);
        let table = usize::try_from(count).ok().and_then(|n| n.checked_mul(4)).ok_or(BlobError::Damaged)?;
        if table_end < table || count == 0 {
            return Err(BlobError::Damaged);
        }
        let blob = Blob { bytes, count };
        let mut last = 0;
        for slot in 0..count {
            let end = blob.end(slot);
            if end < last {
                return Err(BlobError::Damaged);
            }
            last = end;
        }
        if offset(last) != blob.table_at() {
            return Err(BlobError::Damaged);
        }
        Ok(blob)
    }

    /// Joins all records of these blobs, in order, into one blob.
    pub fn concat(blobs: &[Blob]) -> Blob {
        match blobs {
            [] => Blob::default(),
            [one] => one.clone(),
            many => {
                let mut builder = BlobBuilder::default();
                builder.records.reserve(many.iter().map(|blob| blob.bytes.len()).sum());
                for blob in many {
                    builder.append(blob);
                }
                builder.finish()
            }
        }
    }

    /// The bytes of the whole blob, as it is stored and sent.
    pub fn as_bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// How many records the blob holds.
    pub fn slot_count(&self) -> u32 {
        self.count
    }

    /// The bytes of the record in this slot, without a copy.
    ///
    /// # Errors
    /// When the blob has no such slot.
    pub fn record(&self, slot: u32) -> Result<Bytes, BlobError> {
        if slot >= self.count {
            return Err(BlobError::NoSuchSlot(slot));
        }
        let start = if slot == 0 { 0 } else { self.end(slot - 1) };
        Ok(self.bytes.slice(offset(start)..offset(self.end(slot))))
    }

    /// Size of all records, without the table of their ends. Unit: bytes.
    pub fn record_bytes(&self) -> usize {
        self.table_at()
    }

    /// Returns a copy with only the records for which `is_kept` holds, each in its slot. The other slots are empty, and
    /// those behind the last kept record are gone.
    #[must_use]
    pub fn trimmed(&self, is_kept: impl Fn(u32) -> bool) -> Blob {
        let count = (0..self.count).rfind(|slot| is_kept(*slot)).map_or(0, |last| last + 1);
        let kept = |slot: u32| {
            let start = if slot == 0 { 0 } else { self.end(slot - 1) };
            if is_kept(slot) { &self.bytes[offset(start)..offset(self.end(slot))] } else { &[] }
        };
        let bytes = (0..count).map(|slot| kept(slot).len() + 4).sum::<usize>() + 4;
        let mut builder = BlobBuilder {
            ends: Vec::with_capacity(offset(count)),
            records: BytesMut::with_capacity(bytes),
            last_bytes: 0,
        };
        for slot in 0..count {
            builder.records.put_slice(kept(slot));
            builder.end_slot();
        }
        builder.finish()
    }

    /// The bytes of the record in this slot, without a copy; `None` when there is none, or it was trimmed away.
    pub fn kept_record(&self, slot: u32) -> Option<Bytes> {
        self.record(slot).ok().filter(|record| !record.is_empty())
    }

    /// Where the records end and the table starts.
    fn table_at(&self) -> usize {
        if self.bytes.is_empty() { 0 } else { self.bytes.len() - 4 - 4 * offset(self.count) }
    }

    fn end(&self, slot: u32) -> u32 {
        let at = self.table_at() + 4 * offset(slot);
        u32::from_le_bytes([self.bytes[at], self.bytes[at + 1], self.bytes[at + 2], self.bytes[at + 3]])
    }
}

fn offset(value: u32) -> usize {
    usize::try_from(value).expect("usize has at least 32 bits")
}

#[cfg(test)]
mod tests;
