//! Protocol headers, and reading and writing frames.

use amqp10_codec::{End, Error, Frame, FrameError, FrameKind, Output, ProtocolHeader, Transfer, condition};
use bytes::{Bytes, BytesMut};

use crate::bytes;

fn written(mut output: Output) -> Vec<Bytes> {
    let (len, mut pieces) = (output.len(), Vec::new());
    output.drain_into(&mut pieces);
    assert_eq!((pieces.concat().len(), output.len()), (len, 0));
    pieces
}

#[test]
fn only_the_headers_of_this_version_are_recognised() {
    assert_eq!(ProtocolHeader::parse(*b"AMQP\x03\x01\x00\x00"), Some(ProtocolHeader::Sasl));
    assert_eq!(ProtocolHeader::parse(*b"AMQP\x00\x01\x00\x00"), Some(ProtocolHeader::Amqp));
    for other in [b"AMQP\x00\x00\x09\x01", b"AMQP\x01\x01\x00\x0a", b"AMQP\x00\x01\x01\x00", b"GET / HT"] {
        assert_eq!(ProtocolHeader::parse(*other), None);
    }
}

#[test]
fn a_frame_is_taken_when_it_is_whole_and_its_extended_header_is_skipped() {
    let whole = bytes("0000000e 03 01 0102 ffffffff 'ab'");
    for len in 0..whole.len() {
        assert_eq!(Frame::take(&mut BytesMut::from(&whole[..len]), 512), Ok(None));
    }
    let mut input = BytesMut::from(&[&whole[..], b"next"].concat()[..]);
    let frame = Frame { kind: FrameKind::Sasl, channel: 258, body: bytes("'ab'") };
    assert_eq!((Frame::take(&mut input, 14), &input[..]), (Ok(Some(frame)), &b"next"[..]));
}

#[test]
fn a_bad_frame_is_refused_by_its_header() {
    for (header, expected) in [
        ("00000201 02 00 0000", FrameError::TooLarge { size: 513, size_max: 512 }),
        ("00000007 02 00 0000", FrameError::InvalidOffset { size: 7, offset: 2 }),
        ("00000010 01 00 0000", FrameError::InvalidOffset { size: 16, offset: 1 }),
        ("00000010 05 00 0000", FrameError::InvalidOffset { size: 16, offset: 5 }),
        ("00000010 02 02 0000", FrameError::UnknownType(2)),
    ] {
        assert_eq!(Frame::take(&mut BytesMut::from(&bytes(header)[..]), 512), Err(expected));
    }
}

#[test]
fn small_frames_are_joined_and_one_that_is_too_large_leaves_nothing() {
    let mut output = Output::default();
    output.put_heartbeat();
    let long = End { error: Some(Error::new(condition::NOT_FOUND, "x".repeat(512))) };
    assert!(output.put_frame(FrameKind::Amqp, 1, &long, 512).is_err());
    assert!(output.put_transfer(1, &mut Transfer::default(), &mut &b"payload"[..], 20).is_err());
    output.put_frame(FrameKind::Amqp, 1, &End::default(), 14).unwrap();
    assert_eq!(written(output), [bytes("00000008 02 00 0000  0000000e 02 00 0001 005317 c00100")]);
}

#[test]
fn a_large_payload_is_not_copied() {
    let (mut output, payload) = (Output::default(), Bytes::from(vec![7; 10_000]));
    output.put_transfer(0, &mut Transfer::default(), &mut payload.clone(), 20_000).unwrap();
    assert_eq!(written(output)[1].as_ptr(), payload.as_ptr());
}
