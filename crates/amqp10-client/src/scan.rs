//! Reads the values that come with every message by their sizes alone (part 1, section 1.2). The codec decodes each value
//! with its exact type, which would double the load generator's cost of a delivery.

use amqp10_codec::Transfer;

const NULL: Raw<'static> = Raw { code: 0x40, content: &[] };

/// A value without a descriptor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Raw<'a> {
    /// Its format code.
    pub(crate) code: u8,
    /// Its bytes, without their number.
    pub(crate) content: &'a [u8],
}

/// The fields of a `transfer` that a receiver acts on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    pub(crate) handle: u32,
    pub(crate) delivery_id: Option<u32>,
    pub(crate) more: bool,
    pub(crate) aborted: bool,
}

impl<'a> Raw<'a> {
    /// Takes a value from the front of `input`; `None` if it is cut short or has a descriptor.
    #[inline]
    pub(crate) fn take(input: &mut &'a [u8]) -> Option<Self> {
        let code = *input.split_off_first()?;
        let len = match code >> 4 {
            0x4 => 0,
            width @ 0x5..=0x9 => 1 << (width - 0x5),
            0xa..=0xf => take_size(code, input)?,
            _ => return None,
        };
        Some(Raw { code, content: input.split_off(..len)? })
    }

    /// Takes a descriptor from the front of `input`.
    #[inline]
    pub(crate) fn take_descriptor(input: &mut &'a [u8]) -> Option<Self> {
        input.split_off_first().filter(|code| **code == 0).and_then(|_| Raw::take(input))
    }

    /// Returns the first fields of a list, and the number of all. Those that it leaves out are null.
    #[inline]
    pub(crate) fn fields<const N: usize>(mut self) -> Option<([Raw<'a>; N], usize)> {
        let count = match self.code {
            0x40 | 0x45 => 0,
            0xc0 | 0xd0 => take_size(self.code, &mut self.content)?,
            _ => return None,
        };
        let mut fields = [NULL; N];
        for field in fields.iter_mut().take(count) {
            *field = Raw::take(&mut self.content)?;
        }
        Some((fields, count))
    }

    /// Returns the number of a `uint`, or of a `ulong` that fits one.
    #[inline]
    pub(crate) fn number(self) -> Option<u32> {
        match (self.code, self.content) {
            (0x43 | 0x44, _) => Some(0),
            (0x52 | 0x53, &[number]) => Some(number.into()),
            (0x70, &[a, b, c, d]) | (0x80, &[0, 0, 0, 0, a, b, c, d]) => Some(u32::from_be_bytes([a, b, c, d])),
            _ => None,
        }
    }

    #[inline]
    pub(crate) fn is_true(self) -> bool {
        matches!((self.code, self.content), (0x41, _) | (0x56, [1]))
    }
}

impl Part {
    /// Reads a `transfer` without fields behind `more`, and returns it with its length. All else is left to the codec.
    #[inline]
    pub(crate) fn scan(body: &[u8]) -> Option<(Self, usize)> {
        let mut rest = body.strip_prefix(&[0, 0x53, 0x14])?;
        let ([handle, id, _tag, _format, _settled, more], 0..=6) = Raw::take(&mut rest)?.fields()? else { return None };
        let part = Part { handle: handle.number()?, delivery_id: id.number(), more: more.is_true(), aborted: false };
        Some((part, body.len() - rest.len()))
    }
}

impl From<Transfer> for Part {
    fn from(Transfer { handle, delivery_id, more, aborted, .. }: Transfer) -> Self {
        Part { handle, delivery_id, more, aborted }
    }
}

/// Takes a size or a count, which has one byte or four.
#[inline]
fn take_size(code: u8, input: &mut &[u8]) -> Option<usize> {
    if code & 0x10 == 0 {
        return input.split_off_first().map(|size| usize::from(*size));
    }
    u32::from_be_bytes(*input.split_off(..4)?.first_chunk()?).try_into().ok()
}

#[cfg(test)]
mod tests {
    use amqp10_codec::{DeliveryTag, Encode};
    use bytes::BytesMut;

    use super::*;

    #[test]
    fn transfers_are_read_as_the_codec_writes_them_or_left_to_it() {
        for (handle, delivery_id, more) in [(0, None, false), (7, Some(0), true), (1 << 20, Some(u32::MAX), false)] {
            for aborted in [false, true] {
                let delivery_tag = DeliveryTag::new(b"tag");
                let transfer = Transfer { handle, delivery_id, delivery_tag, more, aborted, ..Transfer::default() };
                let mut bytes = BytesMut::new();
                transfer.encode(&mut bytes);
                assert_eq!(Part::scan(&bytes), (!aborted).then(|| (transfer.into(), bytes.len())));
                assert!((0..bytes.len()).all(|len| Part::scan(&bytes[..len]).is_none()));
            }
        }
    }
}
