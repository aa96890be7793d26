//! Finds where the dead letters of one queue go. Letters with the same routing key share one route, so that a wide
//! fanout exchange is not walked for each of them.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use bytes::Bytes;
use message::DeadLetter;
use metadata::Machine;
use routing::{Message, RouteOutcome, Routes, Table};
use tracing::debug;
use types::{QueueId, ShortStr};

use super::settings::{Settings, Way};
use crate::{message::route::Route, time_slice::ROUTING_STEPS};

/// Routes the dead letters of one queue, while metadata and routing table do not change.
pub(super) struct Router<'a> {
    machine: &'a Machine,
    table: &'a Table,
    /// Routes by routing key; `None` when each letter has to be routed anew.
    known: Option<HashMap<ShortStr, Arc<Route>>>,
}

impl<'a> Router<'a> {
    /// Makes a router. With `needs_each_way`, the exchanges that each letter has passed are left in its `routes`.
    pub(super) fn new(machine: &'a Machine, table: &'a Table, needs_each_way: bool) -> Self {
        Router { machine, table, known: (!needs_each_way).then(HashMap::new) }
    }

    /// Returns where a letter goes, without queues that it would only come back from. `None`: routing has paused in
    /// `routes`.
    pub(super) fn route(
        &mut self,
        settings: &Settings,
        letter: &DeadLetter,
        routes: &mut Routes,
    ) -> Option<Arc<Route>> {
        let mut route = self.find(settings, letter, routes)?;
        // By its name, an MQTT subscription would get the letter under a topic that no permission was asked about.
        let by_name =
            letter.routing_keys.iter().map(ShortStr::as_bytes).filter(|key| types::mqtt_queues::is_subscription(key));
        let queues =
            letter.cycle_queues().chain(by_name).filter_map(|name| self.machine.queue(settings.vhost.as_bytes(), name));
        let cycle: Vec<QueueId> = queues.map(|queue| queue.id).filter(|queue| route.has(*queue)).collect();
        if !cycle.is_empty() {
            let (vhost, queue) = (&settings.vhost, &settings.queue);
            debug!(%vhost, %queue, target_ids = ?cycle, "left out the targets of a dead letter to which it would circle");
            Arc::make_mut(&mut route).parts.retain_mut(|part| part.retain(|queue| !cycle.contains(&queue)));
        }
        Some(route)
    }

    fn find(&mut self, settings: &Settings, letter: &DeadLetter, routes: &mut Routes) -> Option<Arc<Route>> {
        let Some((key, more_keys)) = letter.routing_keys.split_first() else { return Some(Arc::default()) };
        let known = self.known.as_mut().filter(|_| more_keys.is_empty() && settings.way != Way::Will);
        if let Some(route) = known.as_ref().and_then(|known| known.get(key)) {
            return Some(Arc::clone(route));
        }
        let more_keys: Vec<Bytes> = more_keys.iter().map(ShortStr::bytes).collect();
        let message = Message {
            more_keys: &more_keys,
            properties: &letter.stored.view(),
            random: rand::random(),
            // No publisher is near any of them.
            is_local: &|_| true,
            ..Message::with_key(key.as_bytes())
        };
        let (vhost, exchange) = (settings.vhost.as_bytes(), settings.way.exchange(letter).as_bytes());
        let outcome = self.table.route_part(vhost, exchange, &message, routes, ROUTING_STEPS)?;
        let RouteOutcome::Routed(routed) = outcome else { return Some(Arc::default()) };
        let held = Route::held(routes, self.machine, vhost, false);
        let route = Arc::new(held.unwrap_or_else(|| Route::of(routes)));
        if let Some(known) = known.filter(|_| routed.cacheable) {
            known.insert(key.clone(), Arc::clone(&route));
        }
        Some(route)
    }
}

/// Returns the route without the queues that have the letter already.
pub(super) fn without(mut route: Arc<Route>, reached: &HashSet<QueueId>) -> Arc<Route> {
    if !reached.is_empty() {
        Arc::make_mut(&mut route).parts.retain_mut(|part| part.retain(|queue| !reached.contains(&queue)));
    }
    route
}
