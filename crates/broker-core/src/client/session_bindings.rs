//! Finds the bindings by which a message may have come into an MQTT session, and its user's right to them (ADR 0067).
//!
//! A queue does not record the binding that has brought a message, so this searches the bindings that exist now.

use std::collections::BTreeSet;

use metadata::{BindingRef, Destination, Machine};
use routing::{ExchangeKind, Explainer, Message, Rule, Table};
use types::ShortStr;

use super::{Client, TopicRight};
use crate::Delivery;

/// The routing steps of one search: some milliseconds, and about four times what 10,000 usual filters take.
const STEPS_MAX: usize = 1 << 21;
/// The steps that it takes to find a binding.
const BINDING_STEPS: usize = 32;

struct Search<'a> {
    machine: &'a Machine,
    table: &'a Table,
    vhost: &'a [u8],
    message: Explainer<'a>,
    steps_left: usize,
}

impl Client {
    /// Returns the best right that a binding of a session's queue gives to a message, with the exchange and the key that decide
    /// it. Returns `None` if no binding can have brought the message.
    ///
    /// `exchange` is that of the client's subscriptions. `is_inherited` is set if the session has belonged to another user.
    pub fn right_by_bindings(
        &mut self,
        exchange: &ShortStr,
        is_inherited: bool,
        delivery: &Delivery,
    ) -> Option<(TopicRight, ShortStr, ShortStr)> {
        let (machine, table) = (self.services.metadata().read(), self.services.tables().read());
        let (vhost, source) = (self.vhost.as_bytes(), &delivery.message.exchange);
        let message =
            Message { more_keys: &delivery.more_keys, ..Message::with_key(delivery.message.routing_key.as_bytes()) };
        let mut search = Search {
            machine: &machine,
            table: &table,
            vhost,
            message: Explainer::new(&message),
            steps_left: STEPS_MAX,
        };
        let queue = Destination::Queue(delivery.queue);
        let mut found = search.bindings(source, &queue);
        if found.is_empty()
            && let Some(alternate) =
                machine.exchange(vhost, source.as_bytes()).and_then(|it| machine.effective_exchange(it).alternate)
        {
            found = search.bindings(&alternate, &queue);
        }
        if found.iter().any(|binding| self.is_grant(&machine, exchange, is_inherited, *binding)) {
            return Some((TopicRight::Granted, ShortStr::EMPTY, ShortStr::EMPTY));
        }
        let own: Vec<_> = found.iter().map(|binding| (binding.source.clone(), binding.routing_key.clone())).collect();
        drop(table);
        drop(machine);
        own.into_iter().map(|(source, key)| (self.right_to_read(&source, &key), source, key)).min()
    }

    /// Returns whether the user needs no right to a binding, because it is not among its own subscriptions to topics.
    fn is_grant(&self, machine: &Machine, exchange: &ShortStr, is_inherited: bool, binding: BindingRef<'_>) -> bool {
        let creator = machine.creator_of(&binding.to_binding(&self.vhost));
        if binding.source != exchange {
            return creator.is_none_or(|creator| creator.user != self.user_name())
                || !machine.is_topic_exchange(self.vhost.as_bytes(), binding.source.as_bytes());
        }
        // A SUBSCRIBE records its user only for a quota. That user may be an earlier one of the session.
        creator
            .is_some_and(|creator| creator.user != self.user_name() && !(is_inherited && creator.connection.is_some()))
    }
}

impl<'a> Search<'a> {
    /// Returns the bindings to a queue that the message can reach from an exchange.
    fn bindings(&mut self, origin: &ShortStr, queue: &Destination) -> Vec<BindingRef<'a>> {
        let mut found = self.matching(queue);
        found.retain(|binding| self.leads_to(origin, binding.source));
        found
    }

    fn leads_to(&mut self, origin: &ShortStr, target: &ShortStr) -> bool {
        let (mut ahead, mut seen) = (vec![target.clone()], BTreeSet::new());
        while let Some(name) = ahead.pop() {
            if name == *origin {
                return true;
            }
            if seen.insert(name.clone()) {
                let destination = Destination::Exchange(name);
                ahead.extend(self.matching(&destination).iter().map(|binding| binding.source.clone()));
            }
        }
        false
    }

    /// Returns the bindings to a destination that may match the message, as far as the steps go.
    fn matching(&mut self, destination: &Destination) -> Vec<BindingRef<'a>> {
        let (machine, mut found) = (self.machine, Vec::new());
        for binding in machine.bindings_to(self.vhost, destination) {
            let Some(source) = self.table.exchange(self.vhost, binding.source.as_bytes()) else { continue };
            let rule = Rule { kind: source.kind, key: binding.routing_key.as_bytes(), arguments: binding.arguments };
            self.steps_left = self.steps_left.saturating_sub(BINDING_STEPS + self.message.steps(&rule));
            if self.steps_left == 0 {
                break;
            }
            // A message has lost its headers on the way to MQTT.
            if source.kind == ExchangeKind::Headers || self.message.distance(&rule) == 0 {
                found.push(binding);
            }
        }
        found
    }
}
