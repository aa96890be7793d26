//! Encodes packets for the client.

use broker_core::Output;
use mqtt_codec::{Error, Packet, Properties, Property, Version, properties::Value};

/// Room for all but the reason string and the reason codes of a packet. Unit: bytes.
const PACKET_BYTES: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct Wire {
    pub(crate) version: Version,
    /// The largest packet that the client takes, if it has a limit. Unit: bytes.
    pub(crate) packet_bytes_max: Option<usize>,
    /// Set if the client wants reason strings only in CONNACK and DISCONNECT.
    pub(crate) is_terse: bool,
    pub(crate) output: Output,
}

impl Wire {
    pub(crate) fn send(&mut self, packet: &Packet) {
        packet.encode(self.version, self.output.buffer());
    }

    pub(crate) fn fits(&self, bytes: usize) -> bool {
        bytes <= self.packet_bytes_max.unwrap_or(Packet::BYTES_MAX)
    }

    /// Returns the reason string of a packet with that many reason codes, if it fits.
    pub(crate) fn explain(&self, error: Option<&Error>, codes: usize) -> Properties {
        let text = error
            .map(|error| error.text.replace(char::is_control, " "))
            .filter(|text| self.fits(PACKET_BYTES + codes + text.len()));
        text.map(|text| (Property::ReasonString, Value::Bytes(text.into()))).into_iter().collect()
    }
}
