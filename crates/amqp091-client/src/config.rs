//! The settings of a connection.

use std::fmt;

use types::{FieldTable, ShortStr};

/// The settings of a connection. By default, `guest` opens `/` without heartbeats.
#[derive(Clone, Debug)]
pub struct Config {
    /// The SASL mechanism and its credentials.
    pub login: Login,
    /// The virtual host to open.
    pub vhost: ShortStr,
    /// The client properties, such as `connection_name`. The handshake adds `capabilities`.
    pub properties: FieldTable,
    /// The heartbeat interval, or zero for none. The caller keeps the time. Unit: seconds.
    pub heartbeat_s: u16,
    /// The most channels to agree on.
    pub channel_max: u16,
    /// The largest frame size to agree on; `None` accepts the server's proposal. Unit: bytes.
    pub frame_max: Option<u32>,
    /// The largest frame to read; `None` enforces the agreed size. Unit: bytes.
    pub read_frame_max: Option<u32>,
    /// The largest body to receive. Larger ones are skipped. Unit: bytes.
    pub body_bytes_max: usize,
}

/// A SASL mechanism and its credentials.
#[derive(Clone)]
pub enum Login {
    /// `PLAIN`.
    Plain {
        /// The user's name.
        user: String,
        /// The user's password.
        password: String,
    },
    /// `EXTERNAL`: the client certificate names the user.
    External,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            login: Login::guest(),
            vhost: ShortStr::from_static("/"),
            properties: FieldTable::default(),
            heartbeat_s: 0,
            channel_max: 1,
            frame_max: None,
            read_frame_max: None,
            body_bytes_max: 16 * 1024 * 1024,
        }
    }
}

impl Login {
    /// Returns the login of a broker's default user.
    pub fn guest() -> Self {
        Login::Plain { user: "guest".to_owned(), password: "guest".to_owned() }
    }
}

/// Omits the password.
impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Login::Plain { user, .. } => f.debug_struct("Plain").field("user", user).finish_non_exhaustive(),
            Login::External => f.write_str("External"),
        }
    }
}
