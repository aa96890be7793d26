//! Frames, and the fields of commands. They are the same in both directions.

use bytes::{Buf, BufMut, BytesMut};

use crate::Error;

const MORE: u8 = 1;
const LONG: u8 = 2;
const COMMAND: u8 = 4;

/// The purpose of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The last frame of a message.
    Last,
    /// Any other frame of a message.
    More,
    /// A command, which starts with its name.
    Command,
}

/// Takes a frame from the front of `input`, if it is complete.
///
/// # Errors
/// As soon as its head shows invalid flags, or a body of more than `bytes_max`.
pub fn take(input: &mut BytesMut, bytes_max: usize) -> Result<Option<(Kind, BytesMut)>, Error> {
    let Some((&flags, mut rest)) = input.split_first() else { return Ok(None) };
    let kind = match flags & !LONG {
        0 => Kind::Last,
        MORE => Kind::More,
        COMMAND => Kind::Command,
        _ => return Err(Error::InvalidFlags(flags)),
    };
    let width = if flags & LONG == 0 { 1 } else { 8 };
    let Ok(size) = rest.try_get_uint(width) else { return Ok(None) };
    let size = usize::try_from(size).ok().filter(|size| *size <= bytes_max).ok_or(Error::TooLarge(bytes_max))?;
    if rest.len() < size {
        return Ok(None);
    }
    input.advance(1 + width);
    Ok(Some((kind, input.split_to(size))))
}

/// Appends a frame whose body is these pieces.
pub fn put(out: &mut BytesMut, kind: Kind, pieces: &[&[u8]]) {
    put_head(out, kind, size(pieces));
    pieces.iter().for_each(|piece| out.put_slice(piece));
}

pub(crate) fn put_head(out: &mut BytesMut, kind: Kind, size: usize) {
    let flags = match kind {
        Kind::Last => 0,
        Kind::More => MORE,
        Kind::Command => COMMAND,
    };
    if let Ok(size) = u8::try_from(size) {
        out.put_slice(&[flags, size]);
    } else {
        out.put_u8(flags | LONG);
        out.put_u64(size.try_into().unwrap_or(u64::MAX));
    }
}

pub(crate) fn size(pieces: &[&[u8]]) -> usize {
    pieces.iter().map(|piece| piece.len()).sum()
}

/// Takes a field that follows its length, which has `width` bytes.
pub(crate) fn take_field(body: &mut BytesMut, width: usize) -> Result<BytesMut, Error> {
    let size = body.try_get_uint(width).ok().and_then(|size| usize::try_from(size).ok());
    let size = size.filter(|size| *size <= body.len()).ok_or(Error::Malformed)?;
    Ok(body.split_to(size))
}

pub(crate) fn take_array<const N: usize>(body: &mut BytesMut) -> Result<[u8; N], Error> {
    let array = *body.first_chunk().ok_or(Error::Malformed)?;
    body.advance(N);
    Ok(array)
}

/// Returns the data of a command that must have this name.
pub(crate) fn data_of(name: &'static str, mut body: BytesMut) -> Result<BytesMut, Error> {
    let is_named = take_field(&mut body, 1).is_ok_and(|found| found == name);
    is_named.then_some(body).ok_or(Error::Expected(name))
}
