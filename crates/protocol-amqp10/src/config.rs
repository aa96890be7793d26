//! The settings that all connections of a listener share.

use std::sync::Arc;

use amqp10_codec::Symbol;
use types::ShortStr;

/// The settings of AMQP 1.0.
#[derive(Clone, Debug)]
pub struct Config {
    /// The server's offer to clients, and its limits.
    pub connection: Arc<amqp10_connection::Config>,
    /// The virtual host of clients whose `hostname` does not begin with `vhost:`.
    pub default_vhost: ShortStr,
}

impl Default for Config {
    fn default() -> Self {
        let connection = amqp10_connection::Config { capabilities: capabilities(), ..Default::default() };
        Config { connection: Arc::new(connection), default_vhost: ShortStr::from_static("/") }
    }
}

/// Returns the extensions that this crate implements, for the server's `open`.
pub fn capabilities() -> Vec<Symbol> {
    ["LINK_PAIR_V1_0", "ANONYMOUS-RELAY", "DELAYED_DELIVERY", "SHARED-SUBS"].map(Symbol::from_static).into()
}
