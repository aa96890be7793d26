//! Converts between WebSocket frames and the byte stream that they carry (RFC 6455 §5).
//!
//! Message boundaries mean nothing to AMQP, so a data frame is passed on as its bytes arrive. Only a control frame is
//! ever buffered, and the length that a client announces costs no memory.

use std::io::Cursor;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use tungstenite::protocol::frame::{
    FrameHeader,
    coding::{CloseCode, Control, Data, OpCode},
};

/// The largest payload of a control frame (§5.5). Unit: bytes.
const CONTROL_BYTES_MAX: usize = 125;
/// The largest message that is sent. Clients limit what they receive, some to less than 64 KiB. Unit: bytes.
const MESSAGE_BYTES_MAX: usize = 16 * 1024;
/// The length of AMQP's protocol header. Unit: bytes.
const PROTOCOL_HEADER_BYTES: usize = 8;

/// Why a client's frames have ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// It has sent a close frame, or closed its socket.
    Closed,
    Violation(Violation),
}

/// A frame that the client must not send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Violation {
    #[error("a WebSocket frame has a reserved bit or opcode")]
    Reserved,
    #[error("a WebSocket frame is not masked")]
    Unmasked,
    #[error("a WebSocket message is text, but the subprotocol needs binary messages")]
    Text,
    #[error("the fragments of a WebSocket message are out of order")]
    Fragment,
    #[error("a WebSocket control frame is fragmented or too long")]
    Control,
}

impl End {
    /// Returns the server's close frame.
    pub(crate) fn close_frame(self) -> Bytes {
        let (code, reason) = match self {
            End::Closed => (CloseCode::Normal, String::new()),
            End::Violation(violation @ Violation::Text) => (CloseCode::Unsupported, violation.to_string()),
            End::Violation(violation) => (CloseCode::Protocol, violation.to_string()),
        };
        control_frame(Control::Close, &[&u16::from(code).to_be_bytes(), reason.as_bytes()].concat())
    }
}

/// Reads a client's frames.
#[derive(Debug, Default)]
pub(crate) struct Reader {
    /// Set if a text message is read like a binary one.
    accepts_text: bool,
    /// The part of the current data frame that has not been read. Unit: bytes.
    left: u64,
    /// The current frame's mask, rotated so that it starts at the next byte.
    mask: [u8; 4],
    /// Set while a message has further fragments.
    is_continued: bool,
    /// The answer to the last ping. Earlier pings need none (§5.5.3), so pings cannot pile up output.
    pong: Option<Bytes>,
}

impl Reader {
    pub(crate) fn new(accepts_text: bool) -> Self {
        Reader { accepts_text, ..Reader::default() }
    }

    /// Takes frames from the front of `bytes`, and appends their data to `payload`.
    pub(crate) fn read(&mut self, bytes: &mut BytesMut, payload: &mut BytesMut) -> Result<(), End> {
        payload.reserve(bytes.len());
        loop {
            let count = usize::try_from(self.left).unwrap_or(usize::MAX).min(bytes.len());
            unmask(&mut bytes[..count], &mut self.mask);
            payload.extend_from_slice(&bytes[..count]);
            bytes.advance(count);
            self.left -= u64::try_from(count).unwrap_or(self.left);
            if self.left > 0 || !self.begin_frame(bytes)? {
                return Ok(());
            }
        }
    }

    /// Takes the pong frame that is to be sent, if there is one.
    pub(crate) fn take_pong(&mut self) -> Option<Bytes> {
        self.pong.take()
    }

    /// Takes the header of a data frame, or a whole control frame. Returns `false` if more bytes are needed.
    fn begin_frame(&mut self, bytes: &mut BytesMut) -> Result<bool, End> {
        let mut cursor = Cursor::new(&bytes[..]);
        let parsed = FrameHeader::parse(&mut cursor).map_err(|_| End::Violation(Violation::Reserved))?;
        let Some((header, length)) = parsed else { return Ok(false) };
        let header_bytes = bytes.len() - cursor.remaining();
        self.mask = self.check(&header, length).map_err(End::Violation)?;
        let OpCode::Control(control) = header.opcode else {
            (self.left, self.is_continued) = (length, !header.is_final);
            bytes.advance(header_bytes);
            return Ok(true);
        };
        let end = header_bytes + usize::try_from(length).unwrap_or(CONTROL_BYTES_MAX);
        let Some(data) = bytes.get_mut(header_bytes..end) else { return Ok(false) };
        match control {
            Control::Close => return Err(End::Closed),
            Control::Ping => {
                unmask(data, &mut self.mask);
                self.pong = Some(control_frame(Control::Pong, data));
            }
            Control::Pong | Control::Reserved(_) => {}
        }
        bytes.advance(end);
        Ok(true)
    }

    /// Returns the mask of a frame that may come next.
    fn check(&self, header: &FrameHeader, length: u64) -> Result<[u8; 4], Violation> {
        let is_short = usize::try_from(length).is_ok_and(|length| length <= CONTROL_BYTES_MAX);
        match header.opcode {
            _ if header.rsv1 || header.rsv2 || header.rsv3 => Err(Violation::Reserved),
            OpCode::Data(Data::Text) if !self.accepts_text => Err(Violation::Text),
            OpCode::Data(data) if (data == Data::Continue) != self.is_continued => Err(Violation::Fragment),
            OpCode::Control(_) if !(header.is_final && is_short) => Err(Violation::Control),
            OpCode::Data(_) | OpCode::Control(_) => header.mask.ok_or(Violation::Unmasked),
        }
    }
}

/// Appends the payload to `pieces` as binary messages, without copying it. A protocol header at its start gets a message
/// of its own.
pub(crate) fn put_messages(payload: Vec<Bytes>, pieces: &mut Vec<Bytes>) {
    let is_header = payload.first().is_some_and(|first| first.starts_with(b"AMQP"));
    let mut limit = if is_header { PROTOCOL_HEADER_BYTES } else { MESSAGE_BYTES_MAX };
    let (mut left, mut room) = (payload.iter().map(Bytes::len).sum::<usize>(), 0);
    for mut piece in payload {
        while !piece.is_empty() {
            if room == 0 {
                room = left.min(limit);
                (left, limit) = (left - room, MESSAGE_BYTES_MAX);
                pieces.push(frame_header(OpCode::Data(Data::Binary), room).freeze());
            }
            let part = piece.split_to(room.min(piece.len()));
            room -= part.len();
            pieces.push(part);
        }
    }
}

/// Appends each part of the payload to `pieces` as a message, which is text if the part is UTF-8.
pub(crate) fn put_each(payload: Vec<Bytes>, pieces: &mut Vec<Bytes>) {
    for part in payload {
        let kind = if str::from_utf8(&part).is_ok() { Data::Text } else { Data::Binary };
        pieces.extend([frame_header(OpCode::Data(kind), part.len()).freeze(), part]);
    }
}

fn control_frame(control: Control, data: &[u8]) -> Bytes {
    let mut frame = frame_header(OpCode::Control(control), data.len());
    frame.extend_from_slice(data);
    frame.freeze()
}

fn frame_header(opcode: OpCode, length: usize) -> BytesMut {
    let mut writer = BytesMut::new().writer();
    let length = u64::try_from(length).unwrap_or(u64::MAX);
    FrameHeader { opcode, ..FrameHeader::default() }.format(length, &mut writer).expect("the buffer grows");
    writer.into_inner()
}

/// Removes the mask from the bytes, and rotates it for those that follow.
fn unmask(bytes: &mut [u8], mask: &mut [u8; 4]) {
    let (words, rest) = bytes.as_chunks_mut::<4>();
    for word in words {
        *word = (u32::from_ne_bytes(*word) ^ u32::from_ne_bytes(*mask)).to_ne_bytes();
    }
    for (byte, key) in rest.iter_mut().zip(*mask) {
        *byte ^= key;
    }
    mask.rotate_left(rest.len());
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A client's frame with this first byte and less than 126 bytes of data.
    fn frame(first: u8, data: &[u8]) -> Vec<u8> {
        let mask = [0x37, 0xFA, 0x21, 0x3D];
        let masked = data.iter().zip(mask.iter().cycle()).map(|(byte, key)| byte ^ key);
        [first, 0x80 | u8::try_from(data.len()).unwrap()].into_iter().chain(mask).chain(masked).collect()
    }

    #[test]
    fn a_part_is_sent_as_text_only_if_it_is_utf_8() {
        let mut pieces = Vec::new();
        put_each(vec![Bytes::from_static(b"a"), Bytes::from_static(b"\xFF")], &mut pieces);
        assert_eq!(pieces.concat(), b"\x81\x01a\x82\x01\xFF");
    }

    #[test]
    fn the_payload_does_not_depend_on_how_frames_are_cut() {
        let frames = [
            frame(0x02, b"one, "),
            frame(0x89, b"first"),
            frame(0x00, b""),
            frame(0x80, b"two and "),
            frame(0x8A, b"pong"),
            frame(0x89, b"last"),
            frame(0x82, b"three"),
        ]
        .concat();
        for size in 1..=frames.len() {
            let (mut reader, mut bytes, mut payload) = (Reader::default(), BytesMut::new(), BytesMut::new());
            for part in frames.chunks(size) {
                bytes.extend_from_slice(part);
                reader.read(&mut bytes, &mut payload).unwrap();
            }
            assert_eq!((&payload[..], bytes.len()), (&b"one, two and three"[..], 0), "{size}");
            assert_eq!([reader.take_pong(), reader.take_pong()], [Some(Bytes::from_static(b"\x8A\x04last")), None]);
        }
    }

    #[test]
    fn a_frame_is_passed_on_before_it_is_complete() {
        let mut bytes = BytesMut::from(&b"\x82\xFF\x7F\xFF\xFF\xFF\xFF\xFF\xFF\xFF\0\0\0\0data"[..]);
        let mut payload = BytesMut::new();
        Reader::default().read(&mut bytes, &mut payload).unwrap();
        assert!(payload == "data" && payload.capacity() < 100, "{payload:?}");
    }

    #[test]
    fn data_before_a_close_or_a_violation_counts() {
        for (last, end) in [
            (frame(0x88, b"\x03\xE8"), End::Closed),
            (frame(0x81, b"text"), End::Violation(Violation::Text)),
            (frame(0x83, b""), End::Violation(Violation::Reserved)),
            (frame(0xC2, b""), End::Violation(Violation::Reserved)),
            (frame(0x80, b""), End::Violation(Violation::Fragment)),
            ([frame(0x02, b""), frame(0x82, b"")].concat(), End::Violation(Violation::Fragment)),
            (frame(0x09, b""), End::Violation(Violation::Control)),
            (b"\x89\xFE\0\x7E\0\0\0\0".to_vec(), End::Violation(Violation::Control)),
            (b"\x82\x01a".to_vec(), End::Violation(Violation::Unmasked)),
        ] {
            let mut bytes = BytesMut::from(&[frame(0x82, b"data"), last].concat()[..]);
            let mut payload = BytesMut::new();
            assert_eq!(Reader::default().read(&mut bytes, &mut payload), Err(end));
            assert_eq!(payload, "data");
            assert!(end.close_frame().len() <= 2 + CONTROL_BYTES_MAX);
        }
    }

    #[test]
    fn output_is_cut_into_bounded_messages() {
        let (header, body) = (b"AMQP\x03\x01\0\0", vec![7; MESSAGE_BYTES_MAX]);
        let mut pieces = Vec::new();
        put_messages(vec![[&header[..], b"ab"].concat().into(), Bytes::new(), body.clone().into()], &mut pieces);
        let expected = [&b"\x82\x08"[..], header, b"\x82\x7E\x40\0ab", &body[2..], b"\x82\x02\x07\x07"];
        assert_eq!(pieces.concat(), expected.concat());
    }
}
