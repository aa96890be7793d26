//! The settings of a connection.

use std::fmt;

/// The client's login and its offer to the server.
#[derive(Clone, Debug)]
pub struct Config {
    /// The client's container id, which brokers also show as the name of the connection.
    pub name: String,
    /// The credentials.
    pub login: Login,
    /// The virtual host; `None` for the server's default.
    pub vhost: Option<String>,
    /// The largest frame in either direction; at least 512. Unit: bytes.
    pub frame_bytes_max: u32,
    /// The number of transfer frames that the session accepts at a time; at least 1.
    pub incoming_window: u32,
    /// The interval at which the server has to send a frame; zero means never. Unit: milliseconds.
    pub idle_timeout_ms: u32,
}

/// A SASL mechanism with its credentials.
#[derive(Clone)]
pub enum Login {
    /// `PLAIN`
    Plain {
        /// The user's name.
        user: String,
        /// The password.
        password: String,
    },
    /// `EXTERNAL`: the TLS certificate names the user.
    External,
    /// `ANONYMOUS`
    Anonymous,
}

impl Default for Config {
    fn default() -> Self {
        Config {
            name: "amqp10-client".to_owned(),
            login: Login::Plain { user: "guest".to_owned(), password: "guest".to_owned() },
            vhost: None,
            frame_bytes_max: 131_072,
            incoming_window: 1 << 20,
            idle_timeout_ms: 0,
        }
    }
}

impl fmt::Debug for Login {
    /// Leaves out the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Login::Plain { user, .. } => write!(f, "Plain({user})"),
            Login::External => f.write_str("External"),
            Login::Anonymous => f.write_str("Anonymous"),
        }
    }
}
