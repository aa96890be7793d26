//! The integers and strings of which packets consist (MQTT 5 §1.5).

use bytes::{Buf, BufMut, Bytes};

use crate::Error;

/// The bytes of a packet that are still to be read.
#[derive(Debug)]
pub(crate) struct Reader(pub(crate) Bytes);

impl Reader {
    pub(crate) fn u8(&mut self) -> Result<u8, Error> {
        self.0.try_get_u8().map_err(|_| cut_short())
    }

    pub(crate) fn u16(&mut self) -> Result<u16, Error> {
        self.0.try_get_u16().map_err(|_| cut_short())
    }

    pub(crate) fn u32(&mut self) -> Result<u32, Error> {
        self.0.try_get_u32().map_err(|_| cut_short())
    }

    pub(crate) fn varint(&mut self) -> Result<usize, Error> {
        let (value, len) = varint(&self.0)?.ok_or_else(cut_short)?;
        self.0.advance(len);
        Ok(value)
    }

    pub(crate) fn take(&mut self, len: usize) -> Result<Bytes, Error> {
        if len <= self.0.len() { Ok(self.0.split_to(len)) } else { Err(cut_short()) }
    }

    pub(crate) fn binary(&mut self) -> Result<Bytes, Error> {
        let len = self.u16()?;
        self.take(len.into())
    }

    pub(crate) fn text(&mut self) -> Result<Bytes, Error> {
        let text = self.binary()?;
        if is_text(&text) { Ok(text) } else { Err(Error::malformed("a string is not UTF-8, or contains NUL")) }
    }
}

/// Returns whether the bytes can be a string in a packet.
pub fn is_text(bytes: &[u8]) -> bool {
    u16::try_from(bytes.len()).is_ok() && !bytes.contains(&0) && str::from_utf8(bytes).is_ok()
}

/// Returns the variable byte integer at the start, and its length; `None` if it is incomplete.
pub(crate) fn varint(bytes: &[u8]) -> Result<Option<(usize, usize)>, Error> {
    let mut value = 0;
    for at in 0..4 {
        let Some(byte) = bytes.get(at) else { return Ok(None) };
        value |= usize::from(byte & 0x7f) << (7 * at);
        if byte & 0x80 == 0 {
            return Ok(Some((value, at + 1)));
        }
    }
    Err(Error::malformed("a variable byte integer has more than four bytes"))
}

pub(crate) fn varint_len(value: usize) -> usize {
    1 + [7, 14, 21].into_iter().filter(|bits| value >> bits > 0).count()
}

pub(crate) fn put_varint(out: &mut impl BufMut, mut value: usize) {
    while value >= 0x80 {
        out.put_u8(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    out.put_u8(value.to_le_bytes()[0]);
}

/// Appends a string or binary data, cut to 65,535 bytes.
pub(crate) fn put_binary(out: &mut impl BufMut, bytes: &[u8]) {
    let len = u16::try_from(bytes.len()).unwrap_or(u16::MAX);
    out.put_u16(len);
    out.put_slice(&bytes[..len.into()]);
}

fn cut_short() -> Error {
    Error::malformed("a packet ends inside one of its fields")
}
