//! The settings that all connections of a listener share.

use amqp10_codec::{Map, Symbol};
use types::limits;

/// The server's offer to clients, and its limits.
#[derive(Clone, Debug)]
pub struct Config {
    /// The server's name in `open`.
    pub container_id: String,
    /// The extensions that `open` offers.
    pub capabilities: Vec<Symbol>,
    /// The properties of `open`. They are left out if the client's frames are too small for them.
    pub properties: Map,
    /// The SASL mechanisms, the preferred one first. If one is `ANONYMOUS`, a client may also skip the SASL layer.
    pub mechanisms: Vec<Symbol>,
    /// The largest frame in either direction; at least 512. Unit: bytes.
    pub frame_bytes_max: u32,
    /// The largest frame before the client has logged in. The specification's 512 would not hold a token. Unit: bytes.
    pub login_frame_bytes_max: u32,
    /// The highest channel number, which limits the sessions of a connection.
    pub channel_max: u16,
    /// The highest handle, which limits the links of a session.
    pub handle_max: u32,
    /// The most links in all sessions of a connection.
    pub links_max: usize,
    /// The largest message that a client may send, with all its sections. Unit: bytes.
    pub message_bytes_max: u64,
    /// The most that all links of a connection may hold of incomplete messages. A value below `message_bytes_max`
    /// counts as that. Unit: bytes.
    pub unfinished_bytes_max: u64,
    /// The interval at which the client has to send a frame; zero means never. It is asked for four, and is disconnected after
    /// three such intervals without one. Unit: seconds.
    pub idle_timeout_s: u16,
    /// The time that the client has for each step of the handshake. Unit: milliseconds.
    pub handshake_timeout_ms: u64,
    /// The time that a closing connection waits for [`Connection::release`](crate::Connection::release), and then again
    /// for the client's `close`. Unit: milliseconds.
    pub close_timeout_ms: u64,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            container_id: String::new(),
            capabilities: Vec::new(),
            properties: Map::default(),
            mechanisms: vec![Symbol::from_static("PLAIN")],
            frame_bytes_max: 131_072,
            login_frame_bytes_max: 65_536,
            channel_max: 2047,
            handle_max: 2047,
            links_max: 8192,
            message_bytes_max: limits::MESSAGE_BYTES_MAX_DEFAULT,
            unfinished_bytes_max: 512 * 1024 * 1024,
            idle_timeout_s: 30,
            handshake_timeout_ms: 10_000,
            close_timeout_ms: 10_000,
        }
    }
}
