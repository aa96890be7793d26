//! Bindings that a message misses, the nearest first: most messages that get lost miss one by a word or a letter.

use metadata::{BindingRef, Destination, Exchange, Machine};
use routing::{ExchangeKind, Explainer, Rule};
use types::{FieldTable, ShortStr};

use super::{NearBinding, STEPS_MAX, notes};

/// Most bindings that are shown.
const SHOWN_MAX: usize = 10;
/// How many bytes of binding keys are compared: some milliseconds' worth, since nothing can be declared meanwhile.
const COMPARED_BYTES_MAX: usize = 500_000;
/// What comparing costs besides the key. Unit: bytes.
const OVERHEAD_BYTES: usize = 20;

/// The nearest bindings so far.
#[derive(Debug, Default)]
pub(super) struct Near {
    /// By distance.
    found: Vec<(usize, Candidate)>,
    compared_bytes: usize,
    /// These grow with the message's keys and headers too.
    steps: usize,
}

#[derive(Debug)]
struct Candidate {
    source: ShortStr,
    destination: Destination,
    routing_key: ShortStr,
    arguments: FieldTable,
    differs: String,
}

impl Near {
    /// Looks through the bindings of an exchange.
    pub(super) fn search(&mut self, machine: &Machine, exchange: &Exchange, explainer: &Explainer<'_>) {
        let kind = notes::routing_kind(exchange);
        if !matches!(kind, ExchangeKind::Direct | ExchangeKind::Topic | ExchangeKind::Headers) {
            return;
        }
        for binding in machine.bindings_from(exchange.vhost.as_bytes(), &exchange.name) {
            // Words of patterns are compared each with each.
            let words = if kind == ExchangeKind::Topic { 1 + dots(binding.routing_key) } else { 1 };
            self.compared_bytes += OVERHEAD_BYTES + words * binding.routing_key.len() + 100 * binding.arguments.0.len();
            let rule = Rule { kind, key: binding.routing_key.as_bytes(), arguments: binding.arguments };
            self.steps += explainer.steps(&rule);
            if self.compared_bytes > COMPARED_BYTES_MAX || self.steps > STEPS_MAX {
                return;
            }
            let distance = explainer.distance(&rule);
            let is_near = self.found.len() < SHOWN_MAX || self.found.last().is_some_and(|(last, _)| distance < *last);
            if distance > 0 && is_near {
                let place = self.found.partition_point(|(there, _)| *there <= distance);
                self.found.insert(place, (distance, Candidate::new(&binding, explainer.reason(&rule))));
                self.found.truncate(SHOWN_MAX);
            }
        }
    }

    /// Returns the nearest of all, with the names of their destinations.
    pub(super) fn finish(self, machine: &Machine) -> Vec<NearBinding> {
        let named = self.found.into_iter().filter_map(|(_, candidate)| {
            let Candidate { source, destination, routing_key, arguments, differs } = candidate;
            let (destination, leads_to_queue) = match destination {
                Destination::Queue(queue) => (machine.queue_by_id(queue)?.name.clone(), true),
                Destination::Exchange(name) => (name, false),
            };
            Some(NearBinding { source, destination, leads_to_queue, routing_key, arguments, differs })
        });
        named.collect()
    }
}

impl Candidate {
    fn new(binding: &BindingRef<'_>, differs: String) -> Self {
        Candidate {
            source: binding.source.clone(),
            destination: binding.destination.clone(),
            routing_key: binding.routing_key.clone(),
            arguments: binding.arguments.clone(),
            differs,
        }
    }
}

fn dots(key: &ShortStr) -> usize {
    key.as_bytes().iter().filter(|byte| **byte == b'.').count()
}
