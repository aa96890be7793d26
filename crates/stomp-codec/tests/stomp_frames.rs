//! Frames through the public interface.

use bytes::{Bytes, BytesMut};
use stomp_codec::{
    Command, DecodeError, Decoder, Frame, HEAD_BYTES_MAX, HEADERS_MAX,
    Version::{self, V10, V11, V12},
};

const BYTES_MAX: usize = 1 << 20;

/// Decodes the text whole and byte by byte, which has to give the same.
fn decode(text: &str, version: Version) -> Result<Vec<Frame>, DecodeError> {
    let [whole, trickled] = [usize::MAX, 1].map(|size| {
        let (mut decoder, mut input, mut frames) = (Decoder::default(), BytesMut::new(), Vec::new());
        for piece in text.as_bytes().chunks(size) {
            input.extend_from_slice(piece);
            while let Some(frame) = decoder.decode(&mut input, version, BYTES_MAX)? {
                frames.push(frame);
            }
        }
        Ok(frames)
    });
    assert_eq!(whole, trickled);
    whole
}

fn send(headers: &[(&'static str, &'static str)], body: &'static str) -> Frame {
    let headers = headers.iter().map(|&(name, value)| (Bytes::from(name), Bytes::from(value))).collect();
    Frame { command: Command::Send, headers, body: body.into() }
}

#[test]
fn frames_are_found_between_heartbeats() {
    let text = "\nSEND\r\na: 1:2\r\na:3\r\nb:\r\n\r\n\nx\0\r\n\nSEND\ncontent-length:2\n\n\0\0\0SEND\n\n\0SEN";
    let expected =
        vec![send(&[("a", " 1:2"), ("b", "")], "\nx"), send(&[("content-length", "2")], "\0\0"), send(&[], "")];
    assert_eq!(decode(text, V12), Ok(expected));
}

#[test]
fn escapes_depend_on_the_version_and_the_command() {
    for (command, version, sent, read) in [
        ("SEND", V12, r"\c\n\r\\n", ":\n\r\\n"),
        ("SEND", V10, r"\c\t", r"\c\t"),
        ("CONNECT", V12, r"\c", r"\c"),
        ("STOMP", V12, r"\c", ":"),
        ("STOMP", V12, r"domain\user", r"domain\user"),
    ] {
        assert_eq!(decode(&format!("{command}\na:{sent}\n\n\0"), version).unwrap()[0].header("a").unwrap(), read);
    }
}

#[test]
fn no_header_ends_its_line_or_its_frame() {
    for (version, line) in [(V10, r"a\cb::\\r\n"), (V11, r"a\cb:\c\\\\r\n"), (V12, r"a\cb:\c\\\r\n")] {
        let mut out = BytesMut::new();
        send(&[("a:b", ":\\\r\n"), ("c", "\0"), ("\0", "d")], "").encode(version, &mut out);
        assert_eq!(out, format!("SEND\n{line}\n\n\0"));
    }
}

#[test]
fn bad_input_fails_without_waiting_for_more() {
    for (text, error) in [
        ("AM", DecodeError::UnknownCommand),
        ("SENDS", DecodeError::UnknownCommand),
        ("SEND\na\n\n", DecodeError::MalformedHeader),
        ("SEND\n:a\n\n", DecodeError::MalformedHeader),
        ("SEND\na:b\n\0", DecodeError::NulInHead),
        ("SEND\na:\\t\n\n", DecodeError::UnknownEscape),
        ("SEND\na:\\\n\n", DecodeError::UnknownEscape),
        ("SEND\ncontent-length:-1\n\n", DecodeError::InvalidLength),
        ("SEND\ncontent-length:1\n\nab", DecodeError::WrongLength),
        (&format!("SEND\ncontent-length:{}\n\n", usize::MAX), DecodeError::TooLarge(BYTES_MAX)),
    ] {
        assert_eq!(decode(text, V12), Err(error), "{text:?}");
    }
}

#[test]
fn limits_are_exact() {
    for (start, unit, most, end, error) in [
        ("SEND\n", "a:\n", HEADERS_MAX, "\n\0", DecodeError::TooManyHeaders),
        ("SEND\na:", "x", HEAD_BYTES_MAX - 9, "\n\n\0", DecodeError::HeadTooLarge(HEAD_BYTES_MAX)),
        ("SEND\n\n", "x", BYTES_MAX - 6, "\0", DecodeError::TooLarge(BYTES_MAX)),
    ] {
        let frames = |count| decode(&[start, &unit.repeat(count), end].concat(), V12).map(|frames| frames.len());
        assert_eq!([frames(most), frames(most + 1)], [Ok(1), Err(error)]);
    }
}
