//! The parts of a record that are not its message: format, filter value, stamp and the mark of dead letters.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use super::RecordError;

/// The bit of the format byte that says that a filter value follows.
pub(super) const HAS_FILTER: u8 = 0x80;

/// The parts of a record beside its message. `B` holds bytes: a slice for writing, [`Bytes`] after reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RecordMeta<B> {
    /// The number of the message's format, at most 127. Zero is AMQP 0-9-1; the crate `message` has the others.
    pub format: u8,
    /// The broker has written the message's death history.
    pub is_dead_letter: bool,
    /// The value by which consumers of a stream filter, if the publisher sent it beside the message.
    pub filter: Option<B>,
    /// The stamp of the sender; empty if there is none.
    pub stamp: B,
}

impl<B> RecordMeta<B> {
    /// Returns the parts for a message that is no dead letter and has no filter value.
    pub fn new(format: u8, stamp: B) -> Self {
        RecordMeta { format, is_dead_letter: false, filter: None, stamp }
    }
}

pub(super) fn take_format<B>(
    record: &mut Bytes,
    take: impl Fn(&mut Bytes, usize) -> B,
) -> Result<(u8, Option<B>), RecordError> {
    let format = record.try_get_u8().map_err(|_| RecordError)?;
    if format & HAS_FILTER == 0 {
        return Ok((format, None));
    }
    let len = usize::from(record.try_get_u16_le().map_err(|_| RecordError)?);
    if record.len() < len {
        return Err(RecordError);
    }
    Ok((format & !HAS_FILTER, Some(take(record, len))))
}

pub(super) fn put_format(out: &mut BytesMut, format: u8, filter: Option<&[u8]>) {
    assert!(format < HAS_FILTER, "a format has seven bits");
    out.put_u8(format | filter.map_or(0, |_| HAS_FILTER));
    if let Some(filter) = filter {
        out.put_u16_le(u16::try_from(filter.len()).expect("a filter value stays below 64 KiB"));
        out.put_slice(filter);
    }
}
