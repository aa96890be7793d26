//! The settings that all connections of a listener share.

use types::{ShortStr, limits::MESSAGE_BYTES_MAX_DEFAULT};
use zmtp_codec::ServerKey;

/// The settings of ZeroMQ.
#[derive(Clone, Debug)]
pub struct Config {
    /// The virtual host of clients that name none.
    pub vhost: ShortStr,
    /// The queue of PUSH, PULL, REQ and DEALER sockets that name no destination.
    pub queue: Option<ShortStr>,
    /// The exchange of PUB and SUB sockets that name none.
    pub exchange: ShortStr,
    /// Set if the mechanism NULL logs in as the broker's anonymous user, if there is one.
    pub allows_anonymous: bool,
    /// Set if the mechanism PLAIN is accepted.
    pub allows_plain: bool,
    /// Without it, the mechanism CURVE is refused.
    pub curve_key: Option<ServerKey>,
    /// The most unacknowledged deliveries of a client; not zero.
    pub prefetch: u16,
    /// The largest size of all frames of a message. Unit: bytes.
    pub message_bytes_max: u64,
    /// The time in which a client has to send its part of the handshake. Unit: milliseconds.
    pub handshake_timeout_ms: u64,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            vhost: ShortStr::from_static("/"),
            queue: None,
            exchange: ShortStr::from_static("amq.topic"),
            allows_anonymous: true,
            allows_plain: true,
            curve_key: None,
            prefetch: 128,
            message_bytes_max: MESSAGE_BYTES_MAX_DEFAULT,
            handshake_timeout_ms: 10_000,
        }
    }
}
