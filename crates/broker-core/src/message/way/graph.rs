//! Puts the way of a message together: exchange by exchange, then what becomes of it in the queues.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use message::View;
use metadata::{Destination, Machine, Queue};
use routing::{Explainer, Message, QueueRef, Rule, Stop, Table};
use types::{QueueId, ShortStr};

use super::{Here, Inquiry, Leg, LegKind, Note, Place, PlaceKind, STEPS_MAX, Way, Weight, near::Near, notes};
use crate::message::options::MessageOptions;

/// Most places that are shown.
const PLACES_MAX: usize = 500;
/// Most steps between them that are shown.
const LEGS_MAX: usize = 1_000;
/// Most bindings that are shown between the same two places.
const LEGS_BETWEEN_MAX: usize = 5;
/// Most bindings between the same two places that are looked at.
const BINDINGS_BETWEEN_MAX: usize = 1_000;
/// Most destinations that are looked for.
const FOUND_MAX: usize = 200_000;

/// The way so far.
pub(super) struct Graph<'a> {
    machine: &'a Machine,
    table: &'a Table,
    vhost: &'a ShortStr,
    properties: &'a Bytes,
    here: Here<'a>,
    way: Way,
    /// Where exchanges are among the places.
    exchanges: BTreeMap<ShortStr, usize>,
    /// Where queues are.
    queues: BTreeMap<QueueId, usize>,
    near: Near,
    /// For finding the way, and for finding the bindings that lead along it.
    routing_steps_left: usize,
    comparing_steps_left: usize,
}

/// The routing keys with which a message comes to an exchange.
#[derive(Clone, Debug)]
struct Keys {
    first: Bytes,
    more: Vec<Bytes>,
}

impl<'a> Graph<'a> {
    pub(super) fn new(
        machine: &'a Machine,
        table: &'a Table,
        vhost: &'a ShortStr,
        properties: &'a Bytes,
        here: Here<'a>,
    ) -> Self {
        let (way, exchanges, queues, near) = (Way::default(), BTreeMap::new(), BTreeMap::new(), Near::default());
        let (routing_steps_left, comparing_steps_left) = (STEPS_MAX, STEPS_MAX);
        Graph {
            machine,
            table,
            vhost,
            properties,
            here,
            way,
            exchanges,
            queues,
            near,
            routing_steps_left,
            comparing_steps_left,
        }
    }

    /// Adds the exchange that the message is published to.
    pub(super) fn start(&mut self, exchange: &ShortStr) -> usize {
        self.exchange(exchange, 0, false).expect("there is room for one")
    }

    /// Ends the way at its start.
    pub(super) fn refuse(&mut self, first: usize, note: Note, refusal: (u16, String)) {
        self.way.places[first].notes.push(note);
        self.way.refusal = Some(refusal);
    }

    /// Follows the message from the first exchange into queues, and from there to dead letter exchanges.
    pub(super) fn follow(&mut self, first: usize, inquiry: &Inquiry, options: MessageOptions) {
        let ttl_ms = options.ttl_ms();
        let keys = Keys { first: inquiry.routing_key.bytes(), more: options.more_keys };
        let found = self.route(first, &inquiry.exchange, &keys, false);
        self.way.queue_count = found.len();
        let mut open: VecDeque<(QueueId, Keys)> = found.into_iter().map(|queue| (queue, keys.clone())).collect();
        let mut seen: BTreeSet<QueueId> = open.iter().map(|(queue, _)| *queue).collect();
        while let Some((queue, keys)) = open.pop_front() {
            let (Some(place), Some(queue)) = (self.queues.get(&queue).copied(), self.machine.queue_by_id(queue)) else {
                continue;
            };
            // Whoever forwards a dead message takes its expiration away.
            let ttl_ms = ttl_ms.filter(|_| !self.way.places[place].is_after_death);
            for (queue, keys) in self.look_into(place, queue, ttl_ms, &keys) {
                if seen.insert(queue) {
                    open.push_back((queue, keys));
                }
            }
        }
    }

    pub(super) fn finish(mut self) -> Way {
        self.way.near = self.near.finish(self.machine);
        self.way
    }

    /// Notes what a queue does with the message. Returns the queues that get it if it dies there.
    fn look_into(&mut self, place: usize, queue: &Queue, ttl_ms: Option<u64>, keys: &Keys) -> Vec<(QueueId, Keys)> {
        if let Some(settings) = self.machine.effective_stream(queue) {
            self.add_notes(place, notes::of_stream(&settings));
            return Vec::new();
        }
        let settings = self.machine.effective_queue(queue);
        let (notes, keeps) = notes::of_queue(&settings, ttl_ms, (self.here.fullness)(queue));
        self.add_notes(place, notes);
        let shown = &mut self.way.places[place];
        shown.keeps = keeps;
        let level = shown.level + 1;
        let Some(exchange) = settings.dead_letter_exchange else { return Vec::new() };
        let keys = match settings.dead_letter_routing_key {
            Some(key) => Keys { first: key.bytes(), more: Vec::new() },
            None => keys.clone(),
        };
        let Some(to) = self.exchange(&exchange, level, true) else { return Vec::new() };
        let why =
            format!("dead letters of `{}` are routed here, with the routing key `{}`", queue.name, lossy(&keys.first));
        self.leg(Leg { from: place, to, kind: LegKind::DeadLetter, binding: None, why });
        if self.way.places[to].kind == PlaceKind::MissingExchange {
            let text = format!("the dead letter exchange `{exchange}` does not exist: dead letters are dropped");
            self.add_notes(place, vec![Note { weight: Weight::Warning, code: "no-such-dead-letter-exchange", text }]);
            return Vec::new();
        }
        let found = self.route(to, &exchange, &keys, true);
        found.into_iter().map(|queue| (queue, keys.clone())).collect()
    }

    /// Routes the message from an exchange on. Returns the queues.
    fn route(&mut self, first: usize, exchange: &ShortStr, keys: &Keys, is_after_death: bool) -> BTreeSet<QueueId> {
        if self.routing_steps_left == 0 {
            self.way.is_cut = true;
            return BTreeSet::new();
        }
        let properties = View::amqp091(self.properties);
        let message = Message {
            more_keys: &keys.more,
            properties: &properties,
            random: self.here.random,
            is_local: self.here.is_local,
            ..Message::with_key(&keys.first)
        };
        let steps_left = &mut self.routing_steps_left;
        let trace = self.table.trace_within(self.vhost.as_bytes(), exchange, &message, FOUND_MAX, steps_left);
        let mut trace = trace.unwrap_or_default();
        // The last exchange of a cut trace may have keys left, so nobody can say that no binding matches there.
        trace.stops.pop_if(|last| trace.is_cut && last.queues.is_empty() && last.exchanges.is_empty());
        self.way.is_cut |= trace.is_cut;
        let explainer = Explainer::new(&message);
        let mut looked_at = BTreeSet::new();
        for stop in &trace.stops {
            let place =
                if stop.exchange == *exchange { Some(first) } else { self.exchanges.get(&stop.exchange).copied() };
            // What the message reaches with and without a delay is one place.
            if let Some(place) = place.filter(|place| looked_at.insert(*place)) {
                self.stop(place, stop, &explainer, is_after_death);
            }
        }
        trace.stops.iter().flat_map(|stop| &stop.queues).map(|queue| queue.queue).collect()
    }

    fn stop(&mut self, place: usize, stop: &Stop, explainer: &Explainer<'_>, is_after_death: bool) {
        let level = self.way.places[place].level + 1;
        let exchange = self.machine.exchange(self.vhost.as_bytes(), stop.exchange.as_bytes());
        self.add_notes(place, notes::of_exchange(exchange, stop));
        for QueueRef { queue, .. } in &stop.queues {
            let Some(to) = self.queue(*queue, level, is_after_death) else { break };
            if stop.exchange.is_empty() {
                let why = "the default exchange sends to the queue whose name is the routing key".to_owned();
                self.leg(Leg { from: place, to, kind: LegKind::Default, binding: None, why });
            } else {
                self.bound(place, to, &stop.exchange, &Destination::Queue(*queue), explainer);
            }
        }
        for name in &stop.exchanges {
            let Some(to) = self.exchange(name, level, is_after_death) else { break };
            if stop.is_alternate {
                let why = "no binding matches, so the alternate exchange gets the message".to_owned();
                self.leg(Leg { from: place, to, kind: LegKind::Alternate, binding: None, why });
            } else {
                self.bound(place, to, &stop.exchange, &Destination::Exchange(name.clone()), explainer);
            }
        }
        if let Some(exchange) = exchange.filter(|_| self.here.wants_near && !is_after_death) {
            self.near.search(self.machine, exchange, explainer);
        }
    }

    /// Adds the bindings that lead the message from an exchange to a destination that the table has found.
    fn bound(
        &mut self,
        from: usize,
        to: usize,
        source: &ShortStr,
        destination: &Destination,
        explainer: &Explainer<'_>,
    ) {
        let Some(exchange) = self.machine.exchange(self.vhost.as_bytes(), source.as_bytes()) else { return };
        let kind = notes::routing_kind(exchange);
        let bindings = self.machine.bindings_between(self.vhost.as_bytes(), source, destination);
        let mut shown = 0;
        for binding in bindings.take(BINDINGS_BETWEEN_MAX) {
            let rule = Rule { kind, key: binding.routing_key.as_bytes(), arguments: binding.arguments };
            let Some(left) = self.comparing_steps_left.checked_sub(explainer.steps(&rule)) else { break };
            self.comparing_steps_left = left;
            if explainer.distance(&rule) > 0 {
                continue;
            }
            let (key, why) = (binding.routing_key.clone(), explainer.reason(&rule));
            self.leg(Leg { from, to, kind: LegKind::Binding, binding: Some((key, binding.arguments.clone())), why });
            shown += 1;
            if shown == LEGS_BETWEEN_MAX {
                break;
            }
        }
        if shown == 0 {
            let why = "one of many bindings between the two matches".to_owned();
            self.leg(Leg { from, to, kind: LegKind::Binding, binding: None, why });
        }
    }

    fn exchange(&mut self, name: &ShortStr, level: usize, is_after_death: bool) -> Option<usize> {
        if let Some(place) = self.exchanges.get(name) {
            return Some(*place);
        }
        let exchange = self.machine.exchange(self.vhost.as_bytes(), name.as_bytes());
        let kind = match exchange {
            Some(exchange) => PlaceKind::Exchange(exchange.kind),
            None if name.is_empty() => PlaceKind::Exchange(metadata::ExchangeKind::Direct),
            None => PlaceKind::MissingExchange,
        };
        let settings = exchange.map(|exchange| self.machine.effective_exchange(exchange)).unwrap_or_default();
        let (policy, operator_policy) = (settings.policy, settings.operator_policy);
        let notes = Vec::new();
        let place =
            Place { kind, name: name.clone(), level, is_after_death, keeps: false, policy, operator_policy, notes };
        let place = self.place(place)?;
        self.exchanges.insert(name.clone(), place);
        Some(place)
    }

    fn queue(&mut self, id: QueueId, level: usize, is_after_death: bool) -> Option<usize> {
        if let Some(place) = self.queues.get(&id) {
            return Some(*place);
        }
        let queue = self.machine.queue_by_id(id)?;
        let applied = self.machine.applied_to_queue(queue);
        let place = self.place(Place {
            kind: if queue.is_stream() { PlaceKind::Stream } else { PlaceKind::Queue(queue.declared_type) },
            name: queue.name.clone(),
            level,
            is_after_death,
            keeps: true,
            policy: applied.and_then(|applied| applied.policy_name().cloned()),
            operator_policy: applied.and_then(|applied| applied.operator_name().cloned()),
            notes: Vec::new(),
        })?;
        self.queues.insert(id, place);
        Some(place)
    }

    fn place(&mut self, place: Place) -> Option<usize> {
        if self.way.places.len() == PLACES_MAX {
            self.way.is_cut = true;
            return None;
        }
        self.way.places.push(place);
        Some(self.way.places.len() - 1)
    }

    fn leg(&mut self, leg: Leg) {
        if self.way.legs.contains(&leg) {
            // A dead message comes by here again.
        } else if self.way.legs.len() == LEGS_MAX {
            self.way.is_cut = true;
        } else {
            self.way.legs.push(leg);
        }
    }

    fn add_notes(&mut self, place: usize, notes: Vec<Note>) {
        let there = &mut self.way.places[place].notes;
        for note in notes {
            if !there.contains(&note) {
                there.push(note);
            }
        }
    }
}

fn lossy(key: &Bytes) -> String {
    String::from_utf8_lossy(key).into_owned()
}
