//! Protocol headers and frames (part 2, sections 2.2 and 2.3).

use bytes::{Buf, Bytes, BytesMut};

/// The size of frames that every peer accepts. Unit: bytes.
pub const FRAME_BYTES_MIN: u32 = 512;

/// The eight bytes with which each layer of a connection begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProtocolHeader {
    /// AMQP frames follow.
    Amqp,
    /// A TLS handshake follows.
    Tls,
    /// SASL frames follow.
    Sasl,
}

/// The layer that a frame belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameKind {
    /// The body is a [`Performative`](crate::Performative), or empty for a heartbeat.
    Amqp,
    /// The body is a [`Sasl`](crate::sasl::Sasl).
    Sasl,
}

/// A frame whose body is not decoded yet.
#[derive(Clone, PartialEq, Eq)]
pub struct Frame {
    /// Its layer.
    pub kind: FrameKind,
    /// The channel of its session.
    pub channel: u16,
    /// Its body, a slice of the input.
    pub body: Bytes,
}

/// The reason why bytes are no frame. Nothing behind them can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    /// The frame is larger than was agreed.
    #[error("frame of {size} bytes is larger than the maximum of {size_max}")]
    TooLarge {
        /// The size that it announces.
        size: u32,
        /// The limit.
        size_max: u32,
    },
    /// The body would begin within the header, or behind the frame's end.
    #[error("frame of {size} bytes has the invalid data offset {offset}")]
    InvalidOffset {
        /// The size that it announces.
        size: u32,
        /// The position of the body. Unit: 4 bytes.
        offset: u8,
    },
    /// The type is neither AMQP nor SASL.
    #[error("unknown frame type {0}")]
    UnknownType(u8),
}

impl ProtocolHeader {
    /// Its length. Unit: bytes.
    pub const BYTES: usize = 8;

    /// Recognises a header; `None` for another protocol or version.
    pub fn parse(bytes: [u8; Self::BYTES]) -> Option<Self> {
        [Self::Amqp, Self::Tls, Self::Sasl].into_iter().find(|header| header.bytes() == bytes)
    }

    /// Returns its encoding.
    pub fn bytes(self) -> [u8; Self::BYTES] {
        match self {
            ProtocolHeader::Amqp => *b"AMQP\x00\x01\x00\x00",
            ProtocolHeader::Tls => *b"AMQP\x02\x01\x00\x00",
            ProtocolHeader::Sasl => *b"AMQP\x03\x01\x00\x00",
        }
    }
}

impl Frame {
    /// The length of the header of every frame. Unit: bytes.
    pub const HEADER_BYTES: usize = 8;

    /// Returns the length of the frame that has this header, so that a bad frame is refused before its body arrives.
    ///
    /// # Errors
    /// When the header is invalid, or the frame is larger than `size_max`.
    #[inline]
    pub fn len_of(header: [u8; Self::HEADER_BYTES], size_max: u32) -> Result<usize, FrameError> {
        let [size @ .., offset, kind, _, _] = header;
        let size = u32::from_be_bytes(size);
        if size > size_max {
            Err(FrameError::TooLarge { size, size_max })
        } else if offset < 2 || u32::from(offset) * 4 > size {
            Err(FrameError::InvalidOffset { size, offset })
        } else if kind > 1 {
            Err(FrameError::UnknownType(kind))
        } else {
            usize::try_from(size).map_err(|_| FrameError::TooLarge { size, size_max })
        }
    }

    /// Takes a frame from the front of `input`, if all of it has arrived.
    ///
    /// # Errors
    /// As [`Frame::len_of`]. The input is left as it was.
    #[inline]
    pub fn take(input: &mut BytesMut, size_max: u32) -> Result<Option<Frame>, FrameError> {
        let Some(&header) = input.first_chunk() else { return Ok(None) };
        let len = Frame::len_of(header, size_max)?;
        if input.len() < len {
            return Ok(None);
        }
        let [_, _, _, _, offset, kind, channel @ ..] = header;
        let kind = if kind == 0 { FrameKind::Amqp } else { FrameKind::Sasl };
        let start = usize::from(offset) * 4;
        input.advance(start);
        Ok(Some(Frame { kind, channel: u16::from_be_bytes(channel), body: input.split_to(len - start).freeze() }))
    }
}

impl std::fmt::Debug for Frame {
    /// Leaves out the body, which may hold secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Frame({:?}, channel {}, {} bytes)", self.kind, self.channel, self.body.len())
    }
}
