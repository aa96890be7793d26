//! The frames that wait to be sent. Unlike the codec's output, it keeps its memory from one batch to the next.

use amqp10_codec::{Disposition, Encode, FrameKind, Outcome, ProtocolHeader, Role};
use bytes::{BufMut, BytesMut};

/// The size of a transfer frame without its payload. Unit: bytes.
pub(crate) const TRANSFER_BYTES: u32 = 33;

/// The fields that all transfer frames of a delivery have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sending {
    pub(crate) handle: u32,
    /// The delivery's id, which is also its tag.
    pub(crate) id: u32,
    pub(crate) settled: bool,
}

#[derive(Default)]
pub(crate) struct Output {
    bytes: BytesMut,
    /// The last frame, as long as further deliveries may join it.
    disposition: Option<Disposition>,
}

impl Output {
    pub(crate) fn put_header(&mut self, header: ProtocolHeader) {
        self.bytes.put_slice(&header.bytes());
    }

    pub(crate) fn put_heartbeat(&mut self) {
        self.bytes.put_slice(&[0, 0, 0, 8, 2, 0, 0, 0]);
    }

    pub(crate) fn put(&mut self, performative: &impl Encode) {
        self.put_frame(FrameKind::Amqp, performative);
    }

    pub(crate) fn put_frame(&mut self, kind: FrameKind, body: &impl Encode) {
        self.end_disposition();
        let start = self.bytes.len();
        self.bytes.put_slice(&[0, 0, 0, 0, 2, u8::from(kind == FrameKind::Sasl), 0, 0]);
        body.encode(&mut self.bytes);
        let size = u32::try_from(self.bytes.len() - start).expect("frames stay below 4 GiB");
        self.bytes[start..start + 4].copy_from_slice(&size.to_be_bytes());
    }

    /// Writes a transfer frame by filling in a fixed layout, which is several times as fast as the codec.
    #[inline]
    pub(crate) fn put_transfer(&mut self, Sending { handle, id, settled }: Sending, more: bool, payload: &[u8]) {
        self.end_disposition();
        let size = TRANSFER_BYTES + u32::try_from(payload.len()).expect("frames stay below 4 GiB");
        // The frame's header, the list, the handle, the id, the tag, the message format, `settled` and `more`.
        let mut head = *b"....\x02\0\0\0\0\x53\x14\xc0\x14\x06\x70....\x70....\xa0\x04....\x43..";
        for (at, number) in [(0, size), (15, handle), (20, id), (26, id)] {
            head[at..at + 4].copy_from_slice(&number.to_be_bytes());
        }
        [head[31], head[32]] = [settled, more].map(|flag| if flag { 0x41 } else { 0x42 });
        self.bytes.extend_from_slice(&head);
        self.bytes.extend_from_slice(payload);
    }

    /// Gives a delivery its outcome, in one frame with the delivery before it if that has the same.
    #[inline]
    pub(crate) fn put_outcome(&mut self, id: u32, settled: bool, outcome: Outcome) {
        let state = Some(outcome.into());
        if let Some(open) = &mut self.disposition
            && (open.last.unwrap_or(open.first).wrapping_add(1), open.settled, &open.state) == (id, settled, &state)
        {
            open.last = Some(id);
            return;
        }
        self.end_disposition();
        self.disposition = Some(Disposition { role: Role::Receiver, first: id, settled, state, ..Default::default() });
    }

    pub(crate) fn move_to(&mut self, out: &mut BytesMut) {
        self.end_disposition();
        if out.is_empty() && !self.bytes.is_empty() {
            std::mem::swap(out, &mut self.bytes);
        } else {
            out.put_slice(&self.bytes);
            self.bytes.clear();
        }
    }

    #[inline]
    fn end_disposition(&mut self) {
        if let Some(disposition) = self.disposition.take() {
            self.put(&disposition);
        }
    }
}

impl std::fmt::Debug for Output {
    /// Shows only the size, since a frame may hold the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Output({} bytes)", self.bytes.len())
    }
}
