//! Writes frames. Small ones are joined in one buffer, and large payloads are passed on without a copy.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::{Encode, Frame, FrameKind, ProtocolHeader, Transfer, field::size};

/// A piece of a payload from this size on is shared. Copying a smaller one is cheaper than another slice in a vectored
/// write. Unit: bytes.
const SHARED_BYTES_MIN: usize = 4096;

/// The bytes that are to be sent to a peer.
#[derive(Default)]
pub struct Output {
    pieces: Vec<Bytes>,
    /// The size of `pieces`. Unit: bytes.
    pieces_bytes: usize,
    /// The bytes behind `pieces`.
    tail: BytesMut,
}

/// A performative does not fit the largest frame that the peer accepts. Nothing was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("frame of {size} bytes is larger than the peer's maximum of {size_max}")]
pub struct FrameTooLarge {
    /// The size that the frame would need.
    pub size: usize,
    /// The limit.
    pub size_max: usize,
}

impl Output {
    /// Returns how much is to be sent. Unit: bytes.
    #[inline]
    pub fn len(&self) -> usize {
        self.pieces_bytes + self.tail.len()
    }

    /// Returns whether nothing is to be sent.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends a protocol header.
    pub fn put_header(&mut self, header: ProtocolHeader) {
        self.tail.put_slice(&header.bytes());
    }

    /// Appends an empty frame, which only shows that the connection is alive.
    pub fn put_heartbeat(&mut self) {
        self.tail.put_slice(&[0, 0, 0, 8, 2, 0, 0, 0]);
    }

    /// Appends a frame without a payload.
    ///
    /// # Errors
    /// When it would be larger than `size_max`.
    #[inline]
    pub fn put_frame(
        &mut self,
        kind: FrameKind,
        channel: u16,
        body: &impl Encode,
        size_max: usize,
    ) -> Result<(), FrameTooLarge> {
        let start = self.begin_frame(kind, channel, body);
        self.end_frame(start, 0, size_max)
    }

    /// Appends one transfer frame with as much of `payload` as fits, and sets `transfer.more` if some is left.
    ///
    /// # Errors
    /// When not even one byte of the payload would fit a frame of `size_max`.
    #[inline]
    pub fn put_transfer(
        &mut self,
        channel: u16,
        transfer: &mut Transfer,
        payload: &mut impl Buf,
        size_max: usize,
    ) -> Result<(), FrameTooLarge> {
        let start = self.begin_frame(FrameKind::Amqp, channel, transfer);
        let mut len = payload.remaining();
        if self.tail.len() - start + len > size_max {
            self.tail.truncate(start);
            transfer.more = true;
            self.begin_frame(FrameKind::Amqp, channel, transfer);
            len = size_max.saturating_sub(self.tail.len() - start).max(1);
        }
        self.end_frame(start, len, size_max)?;
        while len > 0 {
            let piece = payload.chunk().len().min(len);
            if piece < SHARED_BYTES_MIN {
                self.tail.put_slice(&payload.chunk()[..piece]);
                payload.advance(piece);
            } else {
                self.share(payload.copy_to_bytes(piece));
            }
            len -= piece;
        }
        Ok(())
    }

    /// Appends all bytes to `out`, in order. No buffer is kept, so that an idle connection holds no memory.
    pub fn drain_into(&mut self, out: &mut Vec<Bytes>) {
        let Output { pieces, tail, .. } = std::mem::take(self);
        out.extend(pieces);
        out.extend((!tail.is_empty()).then(|| tail.freeze()));
    }

    /// Writes a frame up to its payload, and returns its position in the tail.
    #[inline]
    fn begin_frame(&mut self, kind: FrameKind, channel: u16, body: &impl Encode) -> usize {
        let (start, [high, low]) = (self.tail.len(), channel.to_be_bytes());
        let header: [u8; Frame::HEADER_BYTES] = [0, 0, 0, 0, 2, u8::from(kind == FrameKind::Sasl), high, low];
        self.tail.put_slice(&header);
        body.encode(&mut self.tail);
        start
    }

    /// Fills in the size of the frame at `start`, or removes the frame.
    #[inline]
    fn end_frame(&mut self, start: usize, payload_len: usize, size_max: usize) -> Result<(), FrameTooLarge> {
        let len = self.tail.len() - start + payload_len;
        if len > size_max {
            self.tail.truncate(start);
            return Err(FrameTooLarge { size: len, size_max });
        }
        self.tail[start..start + 4].copy_from_slice(&size(len).to_be_bytes());
        Ok(())
    }

    fn share(&mut self, piece: Bytes) {
        self.pieces_bytes += self.tail.len() + piece.len();
        self.pieces.extend((!self.tail.is_empty()).then(|| self.tail.split().freeze()));
        self.pieces.push(piece);
    }
}

impl std::fmt::Debug for Output {
    /// Shows only the size.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Output({} bytes)", self.len())
    }
}
