//! The frames of STOMP, and their headers on the way through a queue.

use bytes::{Bytes, BytesMut};
use message::{BasicProperties, stomp};
use stomp_codec::{Command, DecodeError, Decoder, Frame, Version};

use crate::memory;

/// Decoding does not depend on how the input is divided, and no header changes the shape of a MESSAGE.
pub fn stomp_frames(data: &[u8]) {
    for version in Version::ALL {
        let whole = memory::bounded(data.len(), 0, || decode(data, usize::MAX, version, 4096));
        assert_eq!(whole, decode(data, 1, version, 4096));
        whole.0.iter().for_each(deliver);
    }
}

fn decode(data: &[u8], piece_bytes: usize, version: Version, bytes_max: usize) -> (Vec<Frame>, Option<DecodeError>) {
    let (mut decoder, mut input, mut frames) = (Decoder::default(), BytesMut::new(), Vec::new());
    for piece in data.chunks(piece_bytes) {
        input.extend_from_slice(piece);
        while let Some(result) = decoder.decode(&mut input, version, bytes_max).transpose() {
            match result {
                Ok(frame) => frames.push(frame),
                Err(error) => return (frames, Some(error)),
            }
        }
    }
    (frames, None)
}

fn deliver(frame: &Frame) {
    let Ok(properties) = stomp::to_properties(&frame.headers) else { return };
    let stored = BasicProperties::decode(properties.to_bytes()).expect("converted properties are valid");
    let message = Frame { command: Command::Message, headers: stomp::to_headers(stored), body: Bytes::new() };
    for version in Version::ALL {
        let mut out = BytesMut::new();
        message.encode(version, &mut out);
        let (frames, error) = decode(&out, usize::MAX, version, usize::MAX);
        assert_eq!((frames.len(), error), (1, None));
        assert!(frames[0].body.is_empty() && frames[0].headers.len() <= message.headers.len());
        assert!(version != Version::V12 || frames[0] == message);
    }
}
