//! The settings of a connection.

use bytes::Bytes;
use stream_codec::{Advertised, Pairs};

/// The settings of one connection.
#[derive(Clone, Debug)]
pub struct Config {
    /// The server's description of itself.
    pub server_properties: Pairs,
    /// The SASL mechanisms that are offered.
    pub mechanisms: Vec<Bytes>,
    /// The largest frame that is offered. Unit: bytes.
    pub frame_max: u32,
    /// The heartbeat interval that is offered; zero means none. Unit: seconds.
    pub heartbeat_s: u16,
    /// How long the client may take to log in and open a virtual host. Unit: milliseconds.
    pub handshake_timeout_ms: u64,
    /// The address at which the client is told to find its streams.
    pub advertised: Advertised,
}
