//! Tests the codec against the standard's bytes, with invalid packets, and with generated ones.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod generated;
mod invalid;
mod standard;

use bytes::BytesMut;
use mqtt_codec::{Packet, Reason, Version};

fn hex(text: &str) -> Vec<u8> {
    let digits = text.replace(' ', "");
    digits.as_bytes().chunks(2).map(|pair| u8::from_str_radix(str::from_utf8(pair).unwrap(), 16).unwrap()).collect()
}

fn encode(packet: &Packet, version: Version) -> BytesMut {
    let mut bytes = BytesMut::new();
    packet.encode(version, &mut bytes);
    bytes
}

fn decode(bytes: &[u8], version: Version) -> Result<Option<Packet>, Reason> {
    Packet::decode(&mut bytes.into(), version, Packet::BYTES_MAX).map_err(|error| error.reason)
}
