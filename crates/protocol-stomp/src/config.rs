//! The settings that all connections of a listener share.

use types::ShortStr;

/// The settings of STOMP.
#[derive(Clone, Debug)]
pub struct Config {
    /// The virtual host of clients that send no `host` header.
    pub vhost: ShortStr,
    /// Set if a client without a login is the broker's anonymous user, if there is one.
    pub allows_anonymous: bool,
    /// Set if a client without a login logs in by its certificate, if it has one.
    pub certificate_login: bool,
    /// The exchange of `/topic/` destinations.
    pub topic_exchange: ShortStr,
    /// Set if a NACK without a `requeue` header requeues.
    pub nack_requeues: bool,
    /// The largest frame after the login. Unit: bytes.
    pub frame_bytes_max: u64,
    /// The time in which a client has to send its CONNECT. Unit: milliseconds.
    pub handshake_timeout_ms: u64,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            vhost: ShortStr::from_static("/"),
            allows_anonymous: true,
            certificate_login: false,
            topic_exchange: ShortStr::from_static("amq.topic"),
            nack_requeues: true,
            frame_bytes_max: 4 * 1024 * 1024,
            handshake_timeout_ms: 10_000,
        }
    }
}
