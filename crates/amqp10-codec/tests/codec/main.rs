//! The codec against encodings that were worked out from the specification, and against generated input.

#![allow(clippy::unwrap_used, reason = "tests")]

mod addresses;
mod encodings;
mod frames;
mod properties;

use amqp10_codec::{DecodeError, Encode, Performative};
use bytes::{Bytes, BytesMut};

/// Reads bytes in hexadecimal; a word in single quotes is text.
fn bytes(text: &str) -> Bytes {
    let word = |word: &str| match word.strip_prefix('\'') {
        Some(text) => text.trim_end_matches('\'').as_bytes().to_vec(),
        None => {
            word.as_bytes().chunks(2).map(|two| u8::from_str_radix(str::from_utf8(two).unwrap(), 16).unwrap()).collect()
        }
    };
    text.split_whitespace().flat_map(word).collect()
}

fn encoded(value: &impl Encode) -> Bytes {
    let mut out = BytesMut::new();
    value.encode(&mut out);
    out.freeze()
}

fn decode(text: &str) -> Result<Performative, DecodeError> {
    Performative::decode(&mut bytes(text))
}
