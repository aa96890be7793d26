//! Reads and writes the simple types of the protocol.

use bytes::{Buf, BufMut, Bytes, BytesMut, TryGetError};

/// The reason why a client's bytes are no request. The texts are RabbitMQ's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum FrameError {
    /// The frame announces more bytes than were agreed on.
    #[error("frame too large")]
    TooLarge,
    /// Its key or version is not known, or its content is cut short.
    #[error("unknown frame")]
    Unknown,
}

impl From<TryGetError> for FrameError {
    fn from(_: TryGetError) -> Self {
        FrameError::Unknown
    }
}

pub(crate) type Parsed<T> = Result<T, FrameError>;

pub(crate) fn take(input: &mut Bytes, len: impl TryInto<usize>) -> Parsed<Bytes> {
    let len = len.try_into().ok().filter(|len| *len <= input.len()).ok_or(FrameError::Unknown)?;
    Ok(input.split_to(len))
}

/// Reads a string that may be null.
pub(crate) fn nullable(input: &mut Bytes) -> Parsed<Option<Bytes>> {
    let len = input.try_get_i16()?;
    (len != -1).then(|| take(input, len)).transpose()
}

/// Reads a string into memory of its own, so that a name that is kept does not hold the receive buffer.
pub(crate) fn string(input: &mut Bytes) -> Parsed<Bytes> {
    Ok(Bytes::copy_from_slice(&nullable(input)?.unwrap_or_default()))
}

pub(crate) fn bytes(input: &mut Bytes) -> Parsed<Bytes> {
    let len = input.try_get_i32()?;
    take(input, if len == -1 { 0 } else { len })
}

/// Reads an array. Clients leave out an empty one at the end of a frame.
pub(crate) fn array<T>(input: &mut Bytes, item: impl Fn(&mut Bytes) -> Parsed<T>) -> Parsed<Vec<T>> {
    let count = if input.is_empty() { 0 } else { input.try_get_i32()? };
    (0..count).map(|_| item(input)).collect()
}

pub(crate) fn put_string(out: &mut BytesMut, text: impl AsRef<[u8]>) {
    let len = i16::try_from(text.as_ref().len()).unwrap_or(i16::MAX).cast_unsigned();
    out.put_u16(len);
    out.put_slice(&text.as_ref()[..len.into()]);
}

pub(crate) fn put_array<T>(out: &mut BytesMut, items: &[T], put: impl Fn(&mut BytesMut, &T)) {
    out.put_u32(size(items.len()));
    items.iter().for_each(|item| put(out, item));
}

/// Writes something behind its size.
pub(crate) fn put_sized<T>(out: &mut BytesMut, put: impl FnOnce(&mut BytesMut) -> T) -> T {
    let at = out.len();
    out.put_u32(0);
    let result = put(out);
    let len = size(out.len() - at - 4);
    out[at..at + 4].copy_from_slice(&len.to_be_bytes());
    result
}

pub(crate) fn size(len: usize) -> u32 {
    u32::try_from(len).expect("frames and messages stay below 4 GiB")
}
