//! Reads a segment value by value, and checks that each is within its range.

use types::{ConsumerKey, NodeId, SessionId, Timestamp};

use super::varint;

/// Counters and delivery numbers beyond this are damage: counting on from them must not overflow.
pub(super) const COUNTER_MAX: u64 = 1 << 60;

/// A value that was read, or what is wrong with it.
pub(super) type Parsed<T> = Result<T, &'static str>;

/// The bytes of a segment that are still to be read.
pub(super) struct Values<'a>(pub(super) &'a [u8]);

impl Values<'_> {
    /// Reads any number.
    pub(super) fn value(&mut self) -> Parsed<u64> {
        varint::take(&mut self.0).ok_or("a number is cut short")
    }

    /// Reads a number of 32 bits.
    pub(super) fn small(&mut self) -> Parsed<u32> {
        u32::try_from(self.value()?).map_err(|_| "a number is too large")
    }

    /// Reads a number of 8 bits.
    pub(super) fn byte(&mut self) -> Parsed<u8> {
        u8::try_from(self.value()?).map_err(|_| "a number is too large")
    }

    /// Reads a number that is counted on from, at most [`COUNTER_MAX`].
    pub(super) fn counter(&mut self) -> Parsed<u64> {
        let value = self.value()?;
        if value <= COUNTER_MAX { Ok(value) } else { Err("a counter is too large") }
    }

    /// Reads a flag: one or zero.
    pub(super) fn flag(&mut self) -> Parsed<bool> {
        match self.value()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err("a flag is neither set nor not"),
        }
    }

    /// Reads an optional number: one and the number, or zero and zero.
    pub(super) fn option(&mut self) -> Parsed<Option<u64>> {
        match (self.flag()?, self.value()?) {
            (true, value) => Ok(Some(value)),
            (false, 0) => Ok(None),
            (false, _) => Err("what is not there has a value"),
        }
    }

    /// Reads a time of expiry: the time plus one, or zero for never.
    pub(super) fn expiry(&mut self) -> Parsed<Timestamp> {
        Ok(Timestamp(self.value()?.wrapping_sub(1)))
    }

    /// Reads a length and that many bytes.
    pub(super) fn bytes(&mut self) -> Parsed<&[u8]> {
        let len = usize::try_from(self.value()?).unwrap_or(usize::MAX);
        self.0.split_off(..len).ok_or("bytes are cut short")
    }

    /// Reads a number of exactly eight bytes.
    pub(super) fn word(&mut self) -> Parsed<u64> {
        let (word, rest) = self.0.split_first_chunk().ok_or("a number is cut short")?;
        self.0 = rest;
        Ok(u64::from_le_bytes(*word))
    }

    /// Reads a consumer's session and number.
    pub(super) fn consumer(&mut self) -> Parsed<ConsumerKey> {
        let session = SessionId { node: NodeId(self.value()?), serial: self.value()? };
        Ok(ConsumerKey { session, number: self.small()? })
    }

    /// Reads a count and that many items.
    pub(super) fn list<T>(&mut self, read: impl Fn(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = Vec::new();
        for _ in 0..self.value()? {
            items.push(read(self)?);
        }
        Ok(items)
    }

    /// Checks that no bytes are left.
    pub(super) fn end(self) -> Parsed<()> {
        if self.0.is_empty() { Ok(()) } else { Err("bytes are left over") }
    }
}
