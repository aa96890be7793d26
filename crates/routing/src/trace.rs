//! The way of one message, exchange by exchange: for people who ask where it goes. Each exchange decides by the same code
//! that routes.

use std::collections::{BTreeSet, VecDeque};

use types::ShortStr;

use crate::{
    message::Message,
    route::Visited,
    routes::Routes,
    table::{Table, Vhost},
    targets::QueueRef,
    walk::{Visit, Walk},
};

/// The exchanges that a message visits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Trace {
    /// In the order in which the message visits them; the first is the one that it is published to.
    pub stops: Vec<Stop>,
    /// Whether there is more than was asked for.
    pub is_cut: bool,
}

/// An exchange that a message visits, and where the message goes from there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    /// Name of the exchange. There may be no exchange of this name, except for the first stop.
    pub exchange: ShortStr,
    /// Whether the message goes on from here with a delay.
    pub is_delayed: bool,
    /// Whether the exchange keeps the message in its history.
    pub is_kept: bool,
    /// The queues that the exchange sends the message to, each once, ordered by id.
    pub queues: Vec<QueueRef>,
    /// The exchanges that it sends the message to, each once.
    pub exchanges: Vec<ShortStr>,
    /// Whether that is its alternate exchange, since no binding matches.
    pub is_alternate: bool,
}

impl Table {
    /// Finds the way that [`Table::route`] takes with this message. `None`: there is no such exchange. Ends after the exchange
    /// with which more than `found_max` destinations were found.
    pub fn trace(&self, vhost: &[u8], exchange: &ShortStr, message: &Message<'_>, found_max: usize) -> Option<Trace> {
        let mut steps_left = usize::MAX;
        self.trace_within(vhost, exchange, message, found_max, &mut steps_left)
    }

    /// Traces as [`Table::trace`] does, and takes its [steps](Table::route_part) from `steps_left`. Ends when none are left.
    pub fn trace_within(
        &self,
        vhost: &[u8],
        exchange: &ShortStr,
        message: &Message<'_>,
        found_max: usize,
        steps_left: &mut usize,
    ) -> Option<Trace> {
        let vhost = self.vhost(vhost)?;
        if !exchange.is_empty() {
            vhost.exchange(exchange.as_bytes())?;
        }
        let (mut walk, mut trace) = (Walk::new(message, *steps_left), Trace::default());
        let (mut ahead, mut seen) = (VecDeque::from([(exchange.clone(), false)]), BTreeSet::new());
        let mut found = 0;
        while let Some((name, is_delayed)) = ahead.pop_front() {
            let (stop, visited, steps) = vhost.stop(name, is_delayed, &walk);
            *steps_left = steps_left.saturating_sub(steps);
            walk.steps_end = *steps_left;
            if trace.stops.is_empty() {
                seen.insert((exchange.clone(), stop.is_delayed));
            }
            found += 1 + stop.queues.len() + stop.exchanges.len();
            let new = stop.exchanges.iter().map(|name| (name.clone(), stop.is_delayed));
            ahead.extend(new.filter(|exchange| seen.insert(exchange.clone())));
            trace.stops.push(stop);
            let is_spent = found > found_max || *steps_left == 0;
            trace.is_cut = visited == Visited::Partly || (is_spent && !ahead.is_empty());
            if trace.is_cut {
                break;
            }
        }
        Some(trace)
    }
}

impl Vhost {
    /// Visits one exchange. Returns also how that ended, and how many steps it took.
    fn stop(&self, exchange: ShortStr, is_delayed: bool, walk: &Walk<'_>) -> (Stop, Visited, usize) {
        let mut routes = Routes::new();
        if is_delayed {
            routes.delay();
        }
        let name = exchange.as_bytes();
        let visited = self.visit(name, self.exchange(name), walk, &mut Visit::new(&routes), &mut routes);
        routes.finish();
        let is_delayed = routes.is_delayed();
        let queues = if is_delayed { routes.delayed() } else { routes.queues() };
        let stop = Stop {
            exchange,
            is_delayed,
            is_kept: !routes.histories().is_empty(),
            queues: queues.to_vec(),
            exchanges: routes.exchanges().iter().map(|(name, _)| name.clone()).collect(),
            is_alternate: visited == Visited::Alternate,
        };
        (stop, visited, routes.steps())
    }
}
