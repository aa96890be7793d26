//! Reads frames from input that arrives in pieces.

use std::ffi::CStr;

use bytes::{Buf, Bytes, BytesMut};

use crate::{Command, Frame, Version};

/// The most headers in a frame, repeated ones included.
pub const HEADERS_MAX: usize = 128;
/// The largest size of a frame's command and headers. Unit: bytes.
pub const HEAD_BYTES_MAX: usize = 64 * 1024;

/// The reason why input is not a frame. The texts do not quote the input, which may hold a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the texts describe the variants")]
pub enum DecodeError {
    #[error("this port serves STOMP, and the frame does not begin with a STOMP command in upper case")]
    UnknownCommand,
    #[error("a header must have the form name:value")]
    MalformedHeader,
    #[error("the headers must end with an empty line, and may not contain NUL")]
    NulInHead,
    #[error("a backslash in a header must be followed by n, r, c or a backslash")]
    UnknownEscape,
    #[error("a frame may have at most {HEADERS_MAX} headers")]
    TooManyHeaders,
    #[error("the command and headers of a frame may have at most {0} bytes")]
    HeadTooLarge(usize),
    #[error("a frame may have at most {0} bytes")]
    TooLarge(usize),
    #[error("content-length must be a number of bytes")]
    InvalidLength,
    #[error("the body does not end with NUL after content-length bytes")]
    WrongLength,
}

/// The progress within one frame, so that no byte is searched twice.
#[derive(Debug, Default)]
pub struct Decoder {
    searched: usize,
    head: Option<Head>,
}

#[derive(Debug)]
struct Head {
    frame: Frame,
    bytes: usize,
    content_length: Option<usize>,
}

impl Decoder {
    /// Takes the next frame from `input` if it is complete, and skips heartbeats. Between calls, `input` may only grow.
    /// `bytes_max` limits a frame without its NUL.
    ///
    /// # Errors
    /// When the input is invalid or exceeds a limit. No further frames can be read then.
    pub fn decode(
        &mut self,
        input: &mut BytesMut,
        version: Version,
        bytes_max: usize,
    ) -> Result<Option<Frame>, DecodeError> {
        if self.head.is_none() {
            self.head = self.take_head(input, version, bytes_max.min(HEAD_BYTES_MAX))?;
        }
        let Some(head) = &self.head else { return Ok(None) };
        let length = head.content_length.unwrap_or_else(|| {
            let rest = &input[self.searched..];
            self.searched += CStr::from_bytes_until_nul(rest).map_or(rest.len(), CStr::count_bytes);
            self.searched
        });
        if length.saturating_add(head.bytes) > bytes_max {
            return Err(DecodeError::TooLarge(bytes_max));
        }
        match input.get(length) {
            None => Ok(None),
            Some(0) => {
                let body = input.split_to(length).freeze();
                input.advance(1);
                Ok(std::mem::take(self).head.map(|head| Frame { body, ..head.frame }))
            }
            Some(_) => Err(DecodeError::WrongLength),
        }
    }

    fn take_head(
        &mut self,
        input: &mut BytesMut,
        version: Version,
        bytes_max: usize,
    ) -> Result<Option<Head>, DecodeError> {
        input.advance(input.iter().take_while(|byte| matches!(byte, b'\r' | b'\n' | 0)).count());
        let Some(command) = command(input)? else { return Ok(None) };
        let end = input.len().min(bytes_max);
        while let Some(at) = input[self.searched.min(end)..end].iter().position(|byte| matches!(byte, b'\n' | 0)) {
            self.searched += at + 1;
            match input[..self.searched] {
                [.., 0] => return Err(DecodeError::NulInHead),
                [.., b'\n', b'\n'] | [.., b'\n', b'\r', b'\n'] => {
                    let text = input.split_to(std::mem::take(&mut self.searched)).freeze();
                    return parse_head(command, &text, version).map(Some);
                }
                _ => {}
            }
        }
        self.searched = end;
        if end == bytes_max { Err(DecodeError::HeadTooLarge(bytes_max)) } else { Ok(None) }
    }
}

/// Fails at the first byte that fits no command, so that a client of another protocol need not wait.
fn command(input: &[u8]) -> Result<Option<Command>, DecodeError> {
    for (command, name) in Command::ALL {
        match input.strip_prefix(name.as_bytes()) {
            Some([b'\n', ..] | [b'\r', b'\n', ..]) => return Ok(Some(command)),
            Some([b'\r']) => return Ok(None),
            _ if name.as_bytes().starts_with(input) => return Ok(None),
            _ => {}
        }
    }
    Err(DecodeError::UnknownCommand)
}

fn parse_head(command: Command, text: &Bytes, version: Version) -> Result<Head, DecodeError> {
    let mut frame = Frame { command, headers: Vec::new(), body: Bytes::new() };
    let read = |part: &[u8]| {
        if command.escaping(version) == Version::V10 || !part.contains(&b'\\') {
            return Ok(text.slice_ref(part));
        }
        // Some clients write STOMP without escapes, like CONNECT.
        let unescaped = unescape(part).or_else(|| (command == Command::Stomp).then(|| text.slice_ref(part)));
        unescaped.ok_or(DecodeError::UnknownEscape)
    };
    let lines = text.split(|byte| *byte == b'\n').map(|line| line.strip_suffix(b"\r").unwrap_or(line));
    for (count, line) in lines.skip(1).take_while(|line| !line.is_empty()).enumerate() {
        if count == HEADERS_MAX {
            return Err(DecodeError::TooManyHeaders);
        }
        let colon =
            line.iter().position(|byte| *byte == b':').filter(|at| *at > 0).ok_or(DecodeError::MalformedHeader)?;
        let (name, value) = (read(&line[..colon])?, read(&line[colon + 1..])?);
        if frame.headers.iter().all(|(known, _)| *known != name) {
            frame.headers.push((name, value));
        }
    }
    let length = |text: &Bytes| String::from_utf8_lossy(text).trim().parse().map_err(|_| DecodeError::InvalidLength);
    Ok(Head { content_length: frame.header("content-length").map(length).transpose()?, bytes: text.len(), frame })
}

fn unescape(text: &[u8]) -> Option<Bytes> {
    let (mut plain, mut bytes) = (Vec::with_capacity(text.len()), text.iter());
    while let Some(&byte) = bytes.next() {
        plain.push(match byte {
            b'\\' => match bytes.next()? {
                b'n' => b'\n',
                b'r' => b'\r',
                b'c' => b':',
                b'\\' => b'\\',
                _ => return None,
            },
            other => other,
        });
    }
    Some(plain.into())
}
