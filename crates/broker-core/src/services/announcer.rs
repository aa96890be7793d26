//! Messages that the broker itself publishes: copies for the firehose, and events. At most once: nobody waits for their
//! confirms, and when too much of them is under way, more are dropped.

use std::{collections::HashMap, sync::Arc};

use bytes::Bytes;
use message::Format;
use parking_lot::Mutex;
use queue::Command;
use replication::ChunkReplies;
use routing::{Message, RouteOutcome, Routes};
use types::{RecordParts, SessionId, ShortStr, fair::FairBudget};

use super::{Backend, Registry, registry::Listener};
use crate::message::{
    batch::Batch,
    route::{Asks, Route},
};

/// What may be in flight, as much as for a connection. Beyond it, each [`Owner`] is limited to its share. Unit: bytes.
const IN_FLIGHT_MAX: usize = 8 * 1024 * 1024;

/// The broker's own publisher.
#[derive(Debug)]
pub(crate) struct Announcer {
    session: SessionId,
    in_flight: Arc<Mutex<InFlight>>,
}

/// A virtual host and an exchange, so events and the traces of each virtual host have separate shares.
type Owner = (ShortStr, ShortStr);

/// What was submitted and is not answered.
#[derive(Debug)]
struct InFlight {
    budget: FairBudget<Owner>,
    /// The owner and the bytes of each chunk, by its token.
    chunks: HashMap<u64, (Owner, usize)>,
    last_token: u64,
}

impl InFlight {
    fn new() -> Self {
        InFlight { budget: FairBudget::new(IN_FLIGHT_MAX), chunks: HashMap::new(), last_token: 0 }
    }

    /// Counts a chunk, and returns its token.
    fn add(&mut self, owner: &Owner, bytes: usize) -> u64 {
        self.last_token += 1;
        self.budget.add(owner, bytes);
        self.chunks.insert(self.last_token, (owner.clone(), bytes));
        self.last_token
    }
}

impl Listener for Mutex<InFlight> {
    fn replied(&self, token: u64, _replies: ChunkReplies) {
        let mut in_flight = self.lock();
        if let Some((owner, bytes)) = in_flight.chunks.remove(&token) {
            in_flight.budget.release(&owner, bytes);
        }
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
        let in_flight = Arc::new(Mutex::new(InFlight::new()));
        let session = registry.open_listener(Arc::<Mutex<InFlight>>::clone(&in_flight));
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
        let owner = (vhost.clone(), exchange.clone());
        if outcome == RouteOutcome::NoSuchExchange
            || (routes.is_empty() && routes.histories().is_empty())
            || !self.in_flight.lock().budget.has_room(&owner, 0)
        {
            return;
        }
        let properties = properties();
        let parts = RecordParts { exchange: exchange.as_bytes(), routing_key, properties: &properties, body };
        for part in &Route::of(&routes).parts {
            let mut batch = Batch::new(part.group);
            batch.push(part, &parts, &Format::Amqp091.meta(&backend.senders.own_stamp()), Asks::default());
            let token = self.in_flight.lock().add(&owner, batch.bytes());
            let (enqueue, blob) = batch.finish();
            backend.groups.submit(part.group, self.session, token, vec![Command::Enqueue(enqueue)], blob);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_traces_of_one_virtual_host_leave_room_for_events_and_other_traces() {
        let owners = [("/", "trace"), ("/", "event"), ("b", "trace")]
            .map(|(vhost, exchange)| (ShortStr::from_static(vhost), ShortStr::from_static(exchange)));
        let in_flight = Mutex::new(InFlight::new());
        let room = || owners.each_ref().map(|owner| in_flight.lock().budget.has_room(owner, 0));
        let token = in_flight.lock().add(&owners[0], IN_FLIGHT_MAX);
        assert_eq!(room(), [false, true, true]);
        in_flight.replied(token, ChunkReplies::Unavailable);
        assert_eq!(room(), [true; 3]);
    }
}
