//! The policy `require-origin`. It holds for every exchange on a message's way and for every queue at its end, so that
//! no binding, alternate exchange or dead letter leads around it.

use auth::{PatternCache, Spelling, Variables, wildcard};
use metadata::{AppliedPolicies, Machine, senders};
use routing::Routes;
use types::{QueueId, ShortStr};

use super::route::Route;
use crate::failure::{self, Failure};

/// An entry of a rule that begins so names queues whose dead letters are taken, not users.
const VIA: &str = "via:";

/// One message before the policies.
#[derive(Clone, Copy)]
pub(crate) struct Guard<'a> {
    pub(crate) machine: &'a Machine,
    pub(crate) patterns: &'a PatternCache,
    /// Its first sender.
    pub(crate) who: Variables<'a>,
    /// The queue that it has died in. Whoever declares a queue chooses where its dead letters go, so the sender's name
    /// does not suffice for them.
    pub(crate) via: Option<&'a [u8]>,
    /// Its routing keys.
    pub(crate) keys: &'a [&'a [u8]],
    /// Of the sender's names in those.
    pub(crate) spelling: Spelling,
}

impl Guard<'_> {
    /// Returns the guard of a stored message whose own publisher has chosen its way, such as a will.
    pub(crate) fn direct(self) -> Self {
        Guard { via: None, ..self.of_mqtt(true) }
    }

    /// Returns the guard of a message that may have come by MQTT.
    pub(crate) fn of_mqtt(self, is_mqtt: bool) -> Self {
        if is_mqtt { Guard { spelling: Spelling::Level, ..self } } else { self }
    }

    /// Refuses with 403 unless everything on the way takes the message.
    pub(crate) fn check(&self, exchange: &ShortStr, routes: &Routes) -> Result<(), Failure> {
        let mut queues = routes.queues().iter().chain(routes.delayed());
        let refusing = self.refusing_exchange(exchange, routes);
        self.refuse(refusing.or_else(|| queues.find_map(|target| self.refusing_queue(target.queue))))
    }

    /// Does the same for a message that is put straight into a queue.
    pub(crate) fn check_queue(&self, queue: QueueId) -> Result<(), Failure> {
        self.refuse(self.refusing_queue(queue))
    }

    fn refuse(&self, place: Option<String>) -> Result<(), Failure> {
        let Some(place) = place else { return Ok(()) };
        let user = String::from_utf8_lossy(self.who.username);
        Err(Failure::access_refused(format!("require-origin of {place} refuses this message from user '{user}'")))
    }

    /// Takes out of a route what does not take the message. `way` is its exchange and what routing has found there.
    pub(crate) fn restrict(&self, way: Option<(&ShortStr, &Routes)>, route: &mut Route) {
        if way.is_some_and(|(exchange, routes)| self.refusing_exchange(exchange, routes).is_some()) {
            *route = Route::default();
        }
        route.parts.retain_mut(|part| part.retain(|queue| self.refusing_queue(queue).is_none()));
    }

    fn refusing_exchange(&self, first: &ShortStr, routes: &Routes) -> Option<String> {
        let names = std::iter::once(first).chain(routes.further_exchanges());
        let mut exchanges = names.filter_map(|name| self.machine.exchange(self.who.vhost, name.as_bytes()));
        let refusing = exchanges.find(|exchange| !self.passes(self.machine.applied_to_exchange(exchange)))?;
        Some(failure::exchange(&refusing.name, &refusing.vhost))
    }

    fn refusing_queue(&self, queue: QueueId) -> Option<String> {
        let queue = self.machine.queue_by_id(queue)?;
        (!self.passes(self.machine.applied_to_queue(queue))).then(|| failure::queue(&queue.name, &queue.vhost))
    }

    /// Each routing key needs a rule that allows it.
    fn passes(&self, policies: Option<&AppliedPolicies>) -> bool {
        let Some(required) = policies.and_then(|policies| policies.value(senders::REQUIRED)) else { return true };
        let rules = senders::rules(required).into_iter().flatten().filter(|(_, list)| self.is_among(list));
        let allowed: Vec<_> = rules
            .map(|(keys, _)| self.patterns.get_for(self.who.username, &self.who.expand_keys(keys, None, self.spelling)))
            .collect();
        self.keys.iter().all(|key| allowed.iter().any(|pattern| pattern.matches(key)))
    }

    fn is_among(&self, list: &[&str]) -> bool {
        let mut queues = list.iter().filter_map(|entry| entry.strip_prefix(VIA));
        list.iter().any(|entry| !entry.starts_with(VIA) && wildcard::matches(entry, self.who.username))
            && self.via.is_none_or(|via| queues.any(|queue| wildcard::matches(queue, via)))
    }
}
