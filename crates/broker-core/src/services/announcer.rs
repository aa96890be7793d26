//! Messages that the broker itself publishes: copies for the firehose, and events. At most once: nobody waits for their
//! confirms, and when too much of them is under way, more are dropped.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use message::Format;
use queue::Command;
use replication::ChunkReplies;
use routing::{Message, RouteOutcome, Routes};
use types::{RecordParts, SessionId, ShortStr};

use super::{Backend, Registry, registry::Listener};
use crate::message::{
    batch::Batch,
    route::{Asks, Route},
};

/// What may be under way; beyond it messages are dropped. As much as a connection may have. Unit: bytes.
const IN_FLIGHT_MAX: u64 = 8 * 1024 * 1024;

/// The broker's own publisher.
#[derive(Debug)]
pub(crate) struct Announcer {
    session: SessionId,
    in_flight: Arc<InFlight>,
}

/// What was submitted and is not answered. The tokens of the announcer's chunks are their bytes. Unit: bytes.
#[derive(Debug, Default)]
struct InFlight(AtomicU64);

impl Listener for InFlight {
    fn replied(&self, token: u64, _replies: ChunkReplies) {
        self.0.fetch_sub(token, Ordering::Relaxed);
    }
}

/// Where a message is published to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Target<'a> {
    /// The virtual host.
    pub(crate) vhost: &'a ShortStr,
    /// The exchange.
    pub(crate) exchange: &'a ShortStr,
    /// The routing key.
    pub(crate) routing_key: &'a Bytes,
}

impl Announcer {
    /// Makes a publisher with a session of its own.
    pub(crate) fn new(registry: &Registry) -> Self {
        let in_flight = Arc::new(InFlight::default());
        let session = registry.open_listener(Arc::<InFlight>::clone(&in_flight));
        Announcer { session, in_flight }
    }

    /// Publishes a message, if there is a queue for it; its properties are made only then.
    pub(crate) fn publish(
        &self,
        backend: &Backend,
        target: Target<'_>,
        body: &[Bytes],
        properties: impl FnOnce() -> Bytes,
    ) {
        let Target { vhost, exchange, routing_key } = target;
        let mut routes = Routes::new();
        let table = backend.tables.read();
        let outcome = table.route(vhost.as_bytes(), exchange.as_bytes(), &Message::with_key(routing_key), &mut routes);
        drop(table);
        if outcome == RouteOutcome::NoSuchExchange
            || (routes.is_empty() && routes.histories().is_empty())
            || self.in_flight.0.load(Ordering::Relaxed) > IN_FLIGHT_MAX
        {
            return;
        }
        let properties = properties();
        let parts = RecordParts { exchange: exchange.as_bytes(), routing_key, properties: &properties, body };
        for part in &Route::of(&routes).parts {
            let mut batch = Batch::new(part.group);
            batch.push(part, &parts, &Format::Amqp091.meta(&backend.senders.own_stamp()), Asks::default());
            let token = u64::try_from(batch.bytes()).unwrap_or(u64::MAX);
            let (enqueue, blob) = batch.finish();
            self.in_flight.0.fetch_add(token, Ordering::Relaxed);
            backend.groups.submit(part.group, self.session, token, vec![Command::Enqueue(enqueue)], blob);
        }
    }
}
