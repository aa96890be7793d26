//! The settings that all connections of a listener share.

use std::num::{NonZeroU16, NonZeroU64};

use types::{ShortStr, limits::MESSAGE_BYTES_MAX_DEFAULT};

/// The settings of MQTT.
#[derive(Clone, Debug)]
pub struct Config {
    /// The virtual host of clients for which neither the user name nor a global parameter names one.
    pub vhost: ShortStr,
    /// The topic exchange through which all messages go.
    pub exchange: ShortStr,
    /// Set if a client without a user name logs in as the broker's anonymous user, if there is one.
    pub allows_anonymous: bool,
    /// Set if a client without a user name logs in by its certificate, if it has one.
    pub certificate_login: bool,
    /// The client ids that a user may have, with the variables of permissions; `None`: all.
    pub client_id_pattern: Option<String>,
    /// Set if a colon in a user name is part of the name, and does not follow a virtual host.
    pub ignores_colon_in_user_name: bool,
    /// Set to close the connection of a client that lacks a right, even if the protocol can report that otherwise.
    pub disconnects_unauthorized: bool,
    /// The longest time for which a session outlives its connection; `u32::MAX`: for ever. Unit: seconds.
    pub session_expiry_s_max: u32,
    /// The most messages that wait in each queue of a persistent session; `None`: no limit.
    pub session_messages_max: Option<NonZeroU64>,
    /// The same for their payloads. Unit: bytes.
    pub session_bytes_max: Option<NonZeroU64>,
    /// Set if a persistent session keeps the messages at QoS 0 that come while it is offline.
    pub queues_qos0: bool,
    /// The longest keep alive of an MQTT 5 client; `None`: no limit. Unit: seconds.
    pub keep_alive_s_max: Option<NonZeroU16>,
    /// The most unacknowledged deliveries of a client; not zero.
    pub prefetch: u16,
    /// The most topic aliases in each direction.
    pub topic_aliases_max: u16,
    /// The most retained messages in a virtual host.
    pub retained_max: u64,
    /// The largest size of all those together. Unit: bytes.
    pub retained_bytes_max: u64,
    /// The largest packet after the login. Unit: bytes.
    pub packet_bytes_max: u64,
    /// The time in which a client has to send its CONNECT. Unit: milliseconds.
    pub handshake_timeout_ms: u64,
    /// The connections that are ending. Clones of the settings share them.
    pub departures: crate::Departures,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            vhost: ShortStr::from_static("/"),
            exchange: ShortStr::from_static("amq.topic"),
            allows_anonymous: true,
            certificate_login: false,
            client_id_pattern: None,
            ignores_colon_in_user_name: false,
            disconnects_unauthorized: true,
            session_expiry_s_max: u32::MAX,
            session_messages_max: None,
            session_bytes_max: None,
            queues_qos0: true,
            keep_alive_s_max: None,
            prefetch: 128,
            topic_aliases_max: 16,
            retained_max: 100_000,
            retained_bytes_max: 1024 * 1024 * 1024,
            packet_bytes_max: MESSAGE_BYTES_MAX_DEFAULT,
            handshake_timeout_ms: 10_000,
            departures: crate::Departures::default(),
        }
    }
}
