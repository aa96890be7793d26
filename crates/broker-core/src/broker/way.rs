//! The way that a message would take.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use metadata::Queue;
use routing::{Message, QueueRef, RouteOutcome, Routes};
use types::{GroupId, QueueId, ShortStr};

use super::Broker;
use crate::message::way::{self, Fullness, Here, Inquiry, Way};

impl Broker {
    /// Returns the queues to which an exchange routes a key at once, as far as this node knows.
    pub fn queues_for_key(&self, vhost: &ShortStr, exchange: &ShortStr, key: &[u8]) -> BTreeSet<QueueId> {
        let mut routes = Routes::new();
        let table = self.services.tables().read();
        match table.route(vhost.as_bytes(), exchange.as_bytes(), &Message::with_key(key), &mut routes) {
            RouteOutcome::Routed(_) => routes.queues().iter().map(|target| target.queue).collect(),
            RouteOutcome::NoSuchExchange => BTreeSet::new(),
        }
    }

    /// Returns the keys by which a queue is bound to an exchange; `None` if there is no such queue.
    pub fn binding_keys(&self, vhost: &ShortStr, exchange: &ShortStr, queue: &ShortStr) -> Option<Vec<ShortStr>> {
        let machine = self.read_metadata();
        let queue = metadata::Destination::Queue(machine.queue(vhost.as_bytes(), queue.as_bytes())?.id);
        let bindings = machine.bindings_between(vhost.as_bytes(), exchange, &queue);
        Some(bindings.map(|binding| binding.routing_key.clone()).collect())
    }

    /// Finds the way that a message would take if a client of this node published it; `None` when there is no such virtual
    /// host. Nothing is published. `fullness` says how full a queue is, if that is known.
    ///
    /// Takes up to some tens of milliseconds, during which metadata does not change: call it on a blocking pool.
    pub fn way_of(&self, inquiry: &Inquiry, fullness: &dyn Fn(GroupId, QueueId) -> Option<Fullness>) -> Option<Way> {
        let groups = self.services.groups();
        let here = GroupId::local(self.config().node);
        let led = groups.shards().into_iter().filter(|group| groups.is_leader(*group));
        let led: BTreeSet<GroupId> = led.chain([here]).collect();
        let random = rand::random();
        let look = |fullness: &dyn Fn(&Queue) -> Option<Fullness>, wants_near| {
            let machine = self.services.metadata().read();
            let table = self.services.tables().read();
            let is_local =
                |queue: QueueRef| machine.queue_by_id(queue.queue).is_some_and(|queue| led.contains(&queue.group));
            let username = inquiry.user.as_ref().map_or(&[][..], |user| user.as_bytes());
            let who = auth::Variables { username, vhost: inquiry.vhost.as_bytes(), hosts: &[] };
            let spelling = self.services.spelling(&machine, &who, &inquiry.exchange);
            way::find(&machine, &table, inquiry, Here { is_local: &is_local, fullness, random, wants_near, spelling })
        };
        // The first look finds the queues. These are locked, too, when they are asked, which must not happen under the lock
        // of metadata.
        let queues = RefCell::new(Vec::new());
        look(
            &|queue| {
                queues.borrow_mut().push((queue.group, queue.id));
                None
            },
            false,
        )?;
        let known = queues.into_inner().into_iter().filter_map(|(group, queue)| Some((queue, fullness(group, queue)?)));
        let known: BTreeMap<QueueId, Fullness> = known.collect();
        look(&|queue| known.get(&queue.id).copied(), true)
    }
}
