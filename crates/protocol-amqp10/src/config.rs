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
    /// The limit of the durable queues that links declare.
    pub delivery_limit: Option<DeliveryLimit>,
}

/// Moves a message whose deliveries keep failing to a dead letter queue.
#[derive(Clone, Debug)]
pub struct DeliveryLimit {
    /// How often a message is delivered again.
    pub redeliveries_max: u32,
    /// The name of the dead letter queue, in which `{queue}` stands for that of the message's queue.
    pub dead_letter_queue: String,
}

impl DeliveryLimit {
    /// Returns `None` for a dead letter queue itself.
    pub(crate) fn dead_letter_queue_of(&self, queue: &str) -> Option<String> {
        let Some((prefix, suffix)) = self.dead_letter_queue.split_once("{queue}") else {
            return (queue != self.dead_letter_queue).then(|| self.dead_letter_queue.clone());
        };
        let is_dead_letter_queue = queue.starts_with(prefix) && queue.ends_with(suffix);
        (!is_dead_letter_queue).then(|| format!("{prefix}{queue}{suffix}"))
    }
}

impl Default for Config {
    fn default() -> Self {
        let connection = amqp10_connection::Config { capabilities: capabilities(), ..Default::default() };
        Config { connection: Arc::new(connection), default_vhost: ShortStr::from_static("/"), delivery_limit: None }
    }
}

/// Returns the extensions that this crate implements, for the server's `open`.
pub fn capabilities() -> Vec<Symbol> {
    ["LINK_PAIR_V1_0", "ANONYMOUS-RELAY", "DELAYED_DELIVERY", "SHARED-SUBS"].map(Symbol::from_static).into()
}
