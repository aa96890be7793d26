//! Finds the way of one message through the table: default exchange, bindings, exchanges behind exchanges, alternate
//! exchanges.

use bytes::Bytes;
use types::ShortStr;

use crate::{
    exchange::{Exchange, ExchangeKind},
    message::Message,
    routes::Routes,
    table::{ExchangeInfo, Table, Vhost},
    walk::{LOOKUP_STEPS, Pause, Visit, Walk},
};

/// The result of routing a message: whether its exchange exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum RouteOutcome {
    /// The exchange exists. The queues are in the [`Routes`], which may be empty.
    Routed(Routed),
    /// There is no such exchange, or no such virtual host.
    NoSuchExchange,
}

/// What a publisher may want to know about a route besides the queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Routed {
    /// The exchange that the message was published to.
    pub exchange: ExchangeInfo,
    /// Whether the route holds for other messages too: until the table changes, any message that is published to this
    /// exchange with this routing key, and has no other key, goes to the same queues.
    ///
    /// That is so when no exchange on the way has looked at headers, properties, chance or where queues live. It is
    /// never so where an exchange delays messages or keeps a history, since headers decide whether it does.
    pub cacheable: bool,
}

impl Table {
    /// Finds the queues that a message goes to, each once, in an order that depends on nothing but the table.
    ///
    /// The message's properties are read only when an exchange on the way needs them. `routes` is emptied first. When
    /// the same `routes` is used again and again, routing allocates no memory (other than in headers exchanges).
    ///
    /// A message goes to an exchange's alternate when it matches none of the exchange's bindings. As in RabbitMQ, a
    /// binding matches even if it leads to an exchange from which the message goes nowhere.
    pub fn route(&self, vhost: &[u8], exchange: &[u8], message: &Message<'_>, routes: &mut Routes) -> RouteOutcome {
        routes.clear();
        self.route_part(vhost, exchange, message, routes, usize::MAX).expect("no route takes that many steps")
    }

    /// Routes as [`Table::route`] does, but pauses after about `steps` steps, and returns `None` then. A call with the
    /// same message and the same `routes` goes on from there. The table may change between calls: each exchange and key
    /// is then looked up in the table of its time.
    ///
    /// A step is the visit of one node of a trie, or about as much work. Routing pauses between two exchanges and
    /// between two keys, so a call takes at most the time of one key in the bindings of one exchange beyond `steps`.
    #[must_use]
    pub fn route_part(
        &self,
        vhost: &[u8],
        exchange: &[u8],
        message: &Message<'_>,
        routes: &mut Routes,
        steps: usize,
    ) -> Option<RouteOutcome> {
        let pause = routes.pause.take();
        if pause.is_none() {
            routes.clear();
        }
        let named = (!exchange.is_empty()).then_some(exchange);
        let found = self.vhost(vhost).map(|vhost| (vhost, named.and_then(|name| vhost.exchange(name))));
        let Some((vhost, first)) = found.filter(|(_, first)| first.is_some() || named.is_none()) else {
            routes.clear();
            return Some(RouteOutcome::NoSuchExchange);
        };
        let walk = Walk::new(message, routes.steps().saturating_add(steps));
        let paused = pause.map(|pause| {
            walk.resume(&pause);
            (pause.exchange, pause.visit)
        });
        if paused.is_none() {
            let mut visit = Visit::new(routes);
            if vhost.visit(exchange, first, &walk, &mut visit, routes) == Visited::Partly {
                let name = ShortStr::from_bytes(Bytes::copy_from_slice(exchange)).expect("the exchange has this name");
                routes.pause = Some(walk.pause(name, visit));
                return None;
            }
        }
        let is_delayed = first.is_some_and(|first| first.delayed && walk.asks_for_delay());
        routes.pause = vhost.follow((exchange, is_delayed), paused, &walk, routes);
        if routes.is_paused() {
            return None;
        }
        routes.finish();
        let exchange = first.map_or(ExchangeInfo::DEFAULT, Exchange::info);
        Some(RouteOutcome::Routed(Routed { exchange, cacheable: walk.depends_on_the_key_only() }))
    }
}

/// How the visit of an exchange has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Visited {
    /// The message goes where the bindings lead, if anywhere.
    Bindings,
    /// No binding matches: the message goes to the alternate exchange.
    Alternate,
    /// The walk has to pause before all keys are looked up.
    Partly,
}

impl Vhost {
    /// Finds where the message goes from the exchange of this name, which may be missing.
    pub(crate) fn visit(
        &self,
        name: &[u8],
        exchange: Option<&Exchange>,
        walk: &Walk<'_>,
        visit: &mut Visit,
        routes: &mut Routes,
    ) -> Visited {
        routes.count(LOOKUP_STEPS);
        if !name.is_empty() {
            if exchange.is_some_and(|exchange| exchange.delayed) && !routes.is_delayed() && walk.asks_for_delay() {
                routes.delaying.extend(ShortStr::from_bytes(Bytes::copy_from_slice(name)));
            }
            return exchange.map_or(Visited::Bindings, |exchange| exchange.visit(walk, visit, routes));
        }
        // This takes time in the size of the message only, and happens at most twice.
        // Through `CC` or `BCC`, an MQTT client would get a message under a topic that no permission was asked about.
        let keys =
            walk.message.keys().enumerate().filter(|(at, key)| *at == 0 || !types::mqtt_queues::is_subscription(key));
        for queue in keys.filter_map(|(_, key)| self.queue(key)) {
            routes.push(queue);
        }
        Visited::Bindings
    }

    /// Ends the visit that was paused, then visits the exchanges that were found, and those found there, each once. An
    /// exchange that the message reaches both with and without a delay is visited for each.
    fn follow(
        &self,
        first: (&[u8], bool),
        mut paused: Option<(ShortStr, Visit)>,
        walk: &Walk<'_>,
        routes: &mut Routes,
    ) -> Option<Pause> {
        loop {
            let (name, mut visit) = match paused.take() {
                Some(paused) => paused,
                None => match (routes.next_exchange()?, Visit::new(routes)) {
                    (name, _) if (name.as_bytes(), routes.is_delayed()) == first => continue,
                    (name, visit) if walk.must_pause(routes) => return Some(walk.pause(name, visit)),
                    next => next,
                },
            };
            let exchange = self.exchange(name.as_bytes());
            if self.visit(name.as_bytes(), exchange, walk, &mut visit, routes) == Visited::Partly {
                return Some(walk.pause(name, visit));
            }
        }
    }
}

impl Exchange {
    /// Finds where the message goes from here, or goes on with that.
    fn visit(&self, walk: &Walk<'_>, visit: &mut Visit, routes: &mut Routes) -> Visited {
        if self.hop_limit.as_ref().is_some_and(|limit| !limit.allows(walk.headers())) {
            return Visited::Bindings;
        }
        if self.delayed && walk.asks_for_delay() {
            routes.delay();
        }
        if let Some(history) = self.history
            && walk.may_be_kept()
        {
            routes.keep(history);
        }
        if !self.find(walk, visit, routes) {
            return Visited::Partly;
        }
        match &self.alternate {
            Some(alternate) if routes.found() == visit.found_before => {
                routes.push_exchange(alternate);
                Visited::Alternate
            }
            Some(_) | None => Visited::Bindings,
        }
    }

    pub(crate) fn info(&self) -> ExchangeInfo {
        ExchangeInfo { kind: self.kind, internal: self.internal, delayed: self.delayed }
    }
}

impl ExchangeInfo {
    /// The information about the default exchange.
    pub(crate) const DEFAULT: ExchangeInfo =
        ExchangeInfo { kind: ExchangeKind::Direct, internal: false, delayed: false };
}

#[cfg(test)]
mod tests;
