//! Counts the MQTT subscriptions of virtual hosts.

use std::collections::BTreeMap;

use broker_core::Broker;
use metadata::{
    Destination,
    subscriptions::{SESSION_PREFIX, SHARE_PREFIX},
};
use parking_lot::Mutex;
use tokio::time::Instant;
use types::ShortStr;

/// A count is reused for this multiple of the time that it took, so that frequent scrapes of a large fleet stay cheap.
const REUSE_FACTOR: u32 = 100;

/// The recent count of each virtual host, with the time at which it becomes stale.
#[derive(Debug, Default)]
pub(crate) struct SubscriptionCounts(Mutex<BTreeMap<ShortStr, (usize, Instant)>>);

impl SubscriptionCounts {
    /// Returns the subscriptions of a virtual host. A shared one counts once. Blocks.
    pub(crate) fn get(&self, broker: &Broker, vhost: &ShortStr) -> usize {
        let mut recent = self.0.lock();
        let began = Instant::now();
        recent.retain(|_, (_, stale_at)| began < *stale_at);
        let (subscriptions, _) = recent.entry(vhost.clone()).or_insert_with(|| {
            let subscriptions = count(broker, vhost, SESSION_PREFIX) + count(broker, vhost, SHARE_PREFIX);
            (subscriptions, began + began.elapsed() * REUSE_FACTOR)
        });
        *subscriptions
    }
}

/// Counts the bindings of the queues whose names have a prefix. The metadata is locked for one queue at a time.
fn count(broker: &Broker, vhost: &ShortStr, prefix: &'static str) -> usize {
    let exchange = &broker.security().mqtt_exchange;
    let mut last = ShortStr::from_static(prefix);
    let mut bindings = 0;
    loop {
        let machine = broker.read_metadata();
        let next = machine.queues_in_vhost_after(vhost.as_bytes(), Some(&last)).next();
        let Some(queue) = next.filter(|queue| queue.name.as_bytes().starts_with(prefix.as_bytes())) else {
            return bindings;
        };
        bindings += machine.bindings_between(vhost.as_bytes(), exchange, &Destination::Queue(queue.id)).count();
        last = queue.name.clone();
    }
}
