//! Gathers frames for one vectored write: small frames are copied into shared buffers, large bodies stay where they
//! are.

use bytes::{Bytes, BytesMut};

use crate::{
    EncodeMethod,
    content::{self, Content, Cut, MESSAGE_HEAD_ESTIMATE, body_piece_max, cut_body, frame_overhead},
    frame::FRAME_END,
};

/// The smallest piece of a body that becomes a segment of its own. Copying a smaller one costs less than another entry
/// of the vector and another reference. Unit: bytes.
pub const SHARED_PIECE_BYTES_MIN: usize = 4096;

/// How much the buffer for small frames grows at once. Unit: bytes.
const BUFFER_BYTES: usize = 16 * 1024;
/// A full buffer of this size becomes a segment, since growing it would copy it. Unit: bytes.
const SEGMENT_BYTES: usize = 32 * 1024;

/// Encoded frames that wait to be written to a socket.
#[derive(Debug, Default)]
pub struct Segments {
    full: Vec<Bytes>,
    full_bytes: usize,
    open: BytesMut,
}

impl Segments {
    /// Makes an empty list of segments, which holds no memory.
    pub fn new() -> Self {
        Segments::default()
    }

    /// How many bytes wait to be sent.
    pub fn len(&self) -> usize {
        self.full_bytes + self.open.len()
    }

    /// Whether nothing waits to be sent.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The buffer to append small frames to, for example with [`crate::frame::encode_method`]; they are sent after
    /// everything that was written before. Only whole frames may be appended.
    pub fn buffer(&mut self) -> &mut BytesMut {
        &mut self.open
    }

    /// Appends a whole message, as [`content::encode_message`] does; pieces of the body that are at least
    /// [`SHARED_PIECE_BYTES_MIN`] are not copied.
    ///
    /// # Panics
    /// When method or properties have 4 GiB or more.
    pub fn push_message(
        &mut self,
        channel: u16,
        frame_max: u32,
        method: &impl EncodeMethod,
        content: &Content<'_, Bytes>,
    ) {
        let body_size = content.body_size();
        if body_size < SHARED_PIECE_BYTES_MIN {
            self.make_room(MESSAGE_HEAD_ESTIMATE + content.properties.len() + body_size + 2 * frame_overhead());
            content::encode_message(&mut self.open, channel, frame_max, method, content);
            return;
        }
        self.make_room(MESSAGE_HEAD_ESTIMATE + content.properties.len());
        content::encode_message_head(&mut self.open, channel, method, content.properties, body_size);
        let piece_max = body_piece_max(frame_max);
        cut_body(channel, piece_max, body_size, content.body, |cut| match cut {
            Cut::Prefix(prefix) => self.open.extend_from_slice(&prefix),
            Cut::Piece(piece, range) if range.len() >= SHARED_PIECE_BYTES_MIN => {
                self.close_buffer();
                self.full_bytes += range.len();
                self.full.push(piece.slice(range));
            }
            Cut::Piece(piece, range) => self.open.extend_from_slice(&piece[range]),
            Cut::End => self.open.extend_from_slice(&[FRAME_END]),
        });
    }

    /// Moves all waiting segments to `out`, in order. Together they are whole frames; a frame may span several
    /// segments.
    pub fn drain_into(&mut self, out: &mut impl Extend<Bytes>) {
        self.close_buffer();
        self.full_bytes = 0;
        out.extend(self.full.drain(..));
    }

    /// Returns all waiting segments, in order, as [`Segments::drain_into`] does.
    pub fn take(&mut self) -> Vec<Bytes> {
        self.close_buffer();
        self.full_bytes = 0;
        std::mem::take(&mut self.full)
    }

    /// Frees the memory that is kept for future output. For connections that fall silent.
    pub fn release_memory(&mut self) {
        if self.open.is_empty() {
            self.open = BytesMut::new();
        }
        self.full.shrink_to_fit();
    }

    fn close_buffer(&mut self) {
        if !self.open.is_empty() {
            self.full_bytes += self.open.len();
            self.full.push(self.open.split().freeze());
        }
    }

    /// Grows the buffer in large steps, so that a burst of small messages does not allocate for each.
    fn make_room(&mut self, bytes: usize) {
        if self.open.capacity() - self.open.len() >= bytes {
            return;
        }
        if self.open.len() < SEGMENT_BYTES {
            self.open.reserve(bytes.max(BUFFER_BYTES));
        } else {
            self.close_buffer();
            self.open = BytesMut::with_capacity(bytes.max(2 * SEGMENT_BYTES));
        }
    }
}

#[cfg(test)]
mod tests;
