//! The entries of a `Publish` frame.

use bytes::{Buf, Bytes};

use crate::wire::{self, FrameError, Parsed};

/// The size of a sub-entry's head: type, count, and its sizes without and with compression. Unit: bytes.
const BATCH_HEAD_BYTES: usize = 11;

/// Something that a publisher has numbered, and that is confirmed as one.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Published {
    /// The publishing id.
    pub id: u64,
    /// The value by which consumers filter.
    pub filter: Option<Bytes>,
    /// The messages.
    pub entry: Entry,
}

/// One or several messages, as their publisher has encoded them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Entry {
    /// A message.
    Single(Bytes),
    /// The messages of a sub-entry without compression.
    Several(Vec<Bytes>),
    /// A compressed sub-entry with its head, and the number of its messages.
    Compressed(Bytes, u16),
}

impl Published {
    pub(crate) fn read(input: &mut Bytes, has_filter: bool) -> Parsed<Self> {
        let id = input.try_get_u64()?;
        let filter = if has_filter { wire::nullable(input)? } else { None };
        let is_single = input.first().is_some_and(|kind| kind & 0x80 == 0);
        let entry = if is_single { Entry::Single(wire::bytes(input)?) } else { Entry::read_batch(input)? };
        Ok(Published { id, filter, entry })
    }
}

impl Entry {
    /// Returns the number of offsets that it takes.
    pub fn count(&self) -> usize {
        match self {
            Entry::Single(_) => 1,
            Entry::Several(messages) => messages.len(),
            Entry::Compressed(_, count) => usize::from(*count),
        }
    }

    /// Returns the bodies of the records that it becomes.
    pub fn bodies(&self) -> &[Bytes] {
        match self {
            Entry::Single(body) | Entry::Compressed(body, _) => std::slice::from_ref(body),
            Entry::Several(messages) => messages,
        }
    }

    fn read_batch(input: &mut Bytes) -> Parsed<Self> {
        let whole = input.clone();
        let (kind, count, _uncompressed) = (input.try_get_u8()?, input.try_get_u16()?, input.try_get_u32()?);
        let len = input.try_get_u32()?;
        let mut data = wire::take(input, len)?;
        if count == 0 {
            return Err(FrameError::Unknown);
        }
        if kind & 0x70 != 0 {
            return Ok(Entry::Compressed(whole.slice(..BATCH_HEAD_BYTES + data.len()), count));
        }
        let messages = (0..count).map(|_| wire::bytes(&mut data)).collect::<Parsed<_>>()?;
        if data.is_empty() { Ok(Entry::Several(messages)) } else { Err(FrameError::Unknown) }
    }
}
