//! The bytes that a protocol has encoded and its listener has not taken yet.

use bytes::{Bytes, BytesMut};

/// A body of this size is sent without a copy. Unit: bytes.
const SHARED_BYTES_MIN: usize = 4096;

/// Small writes gathered in a buffer, between large bodies.
#[derive(Debug, Default)]
pub struct Output {
    pieces: Vec<Bytes>,
    piece_bytes: usize,
    buffer: BytesMut,
}

impl Output {
    /// Returns the buffer to which frames are appended.
    pub fn buffer(&mut self) -> &mut BytesMut {
        &mut self.buffer
    }

    /// Appends a body.
    pub fn put_body(&mut self, body: Bytes) {
        if body.len() < SHARED_BYTES_MIN {
            return self.buffer.extend_from_slice(&body);
        }
        self.piece_bytes += self.buffer.len() + body.len();
        self.pieces.extend([self.buffer.split().freeze(), body]);
    }

    /// Returns how much waits. Unit: bytes.
    pub fn bytes(&self) -> usize {
        self.piece_bytes + self.buffer.len()
    }

    /// Moves all that waits to `pieces`.
    pub fn take(&mut self, pieces: &mut Vec<Bytes>) {
        self.piece_bytes = 0;
        pieces.append(&mut self.pieces);
        pieces.extend((!self.buffer.is_empty()).then(|| self.buffer.split().freeze()));
    }

    /// Frees its memory, if nothing waits.
    pub fn trim(&mut self) {
        if self.bytes() == 0 {
            *self = Output::default();
        }
    }
}
