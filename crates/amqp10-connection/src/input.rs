//! The received bytes that have not been acted on. Only a frame that spans two reads is copied.

use std::collections::VecDeque;

use amqp10_codec::{Frame, FrameError, ProtocolHeader};
use bytes::{Buf, BytesMut};

#[derive(Default)]
pub(crate) struct Input {
    /// The oldest bytes.
    front: BytesMut,
    /// Later reads, none of them empty.
    rest: VecDeque<BytesMut>,
    is_stopped: bool,
}

impl Input {
    /// Returns an input that drops all bytes: those behind the client's `close`, or behind a framing error.
    pub(crate) fn stopped() -> Self {
        Input { is_stopped: true, ..Input::default() }
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.is_stopped
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.front.is_empty() && self.rest.is_empty()
    }

    pub(crate) fn push(&mut self, bytes: BytesMut) {
        self.rest.extend((!bytes.is_empty() && !self.is_stopped).then_some(bytes));
    }

    pub(crate) fn take_header(&mut self) -> Option<[u8; ProtocolHeader::BYTES]> {
        self.join(ProtocolHeader::BYTES);
        let header = *self.front.first_chunk()?;
        self.front.advance(header.len());
        Some(header)
    }

    #[inline]
    pub(crate) fn take_frame(&mut self, size_max: u32) -> Result<Option<Frame>, FrameError> {
        self.join(Frame::HEADER_BYTES);
        if let Some(&header) = self.front.first_chunk() {
            self.join(Frame::len_of(header, size_max)?);
        }
        Frame::take(&mut self.front, size_max)
    }

    /// Moves bytes to the front until it has `len`, or there are no more.
    #[inline]
    fn join(&mut self, len: usize) {
        while self.front.len() < len {
            if self.front.is_empty() {
                // Without a next read this lets go of the receive buffer, so that it can be used again.
                self.front = self.rest.pop_front().unwrap_or_default();
                if self.front.is_empty() {
                    return;
                }
                continue;
            }
            let Some(next) = self.rest.front_mut() else { return };
            let count = next.len().min(len - self.front.len());
            self.front.extend_from_slice(&next[..count]);
            next.advance(count);
            if next.is_empty() {
                self.rest.pop_front();
            }
        }
    }
}

impl std::fmt::Debug for Input {
    /// Shows only the size.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Input({} bytes)", self.front.len() + self.rest.iter().map(BytesMut::len).sum::<usize>())
    }
}
