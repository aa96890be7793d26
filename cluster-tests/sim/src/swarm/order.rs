//! Checks the orders that the manual promises, as one consumer sees them.

use std::collections::BTreeMap;

use super::ledger::{Id, Ledger};
use crate::{invariants::Invariant, oracle::Verdict, plan::swarm::SwarmQueue};

/// Names messages of one queue that must keep the order of their ids.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lane {
    pub(crate) origin: Origin,
    pub(crate) group: Option<u8>,
    pub(crate) priority: Option<u8>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    #[default]
    None,
    /// The connection with this number has published them.
    Connection(u64),
    /// They are the outputs for a queue, or a group in it, that only one worker has at a time.
    Input(usize, Option<u8>),
}

/// The order in which one consumer has got messages.
#[derive(Debug, Default)]
pub(crate) struct Order {
    deliveries: u64,
    settlements: u64,
    /// The last first delivery of each lane.
    first: BTreeMap<Lane, Id>,
    given_back: BTreeMap<Id, GivenBack>,
}

#[derive(Debug)]
struct GivenBack {
    /// The number of the last delivery that the prefetch had room for before. Later ones follow the requeue.
    in_flight_up_to: u64,
    overtaken_by: Option<Id>,
}

impl SwarmQueue {
    /// Returns the origin of the outputs for a message of this queue, if their order is promised across workers.
    pub(crate) fn shared_origin(&self, queue: usize, group: Option<u8>) -> Option<Origin> {
        // An expired or deleted queue holds nothing back.
        if self.least("expires").is_some() {
            None
        } else if self.has_one_consumer() {
            Some(Origin::Input(queue, None))
        } else {
            (self.has_ordered_groups() && group.is_some()).then_some(Origin::Input(queue, group))
        }
    }

    fn has_one_consumer(&self) -> bool {
        self.always("single-active-consumer", |value| value == "true")
    }

    fn has_ordered_groups(&self) -> bool {
        self.always("message-groups", |mode| mode.starts_with("ordered"))
    }

    fn keeps_order(&self) -> bool {
        let changes_priorities = ["max-priority", "rabbitmq-classic"];
        let has_key = |key: &str| self.policies.iter().any(|(_, policy)| policy.contains_key(key));
        !self.is_on_cycle && !changes_priorities.into_iter().any(has_key)
    }

    /// Returns whether a message that keeps coming back may go to the tail.
    fn lets_others_pass(&self) -> bool {
        self.values("queue-type").any(|kind| kind == "quorum")
            && self.values("delivery-limit").any(|limit| limit == "-1")
            && !self.has_one_consumer()
            && !self.has_ordered_groups()
    }
}

impl Order {
    /// Checks a delivery from a queue.
    pub(crate) fn delivered(
        &mut self,
        ledger: &Ledger,
        queue: (usize, &SwarmQueue),
        id: Id,
        is_first: bool,
    ) -> Verdict {
        let (number, settings) = queue;
        let message = &ledger.messages[id];
        self.deliveries += 1;
        if message.queue != number || !settings.keeps_order() {
            return Ok(());
        }
        let lane = message.lane;
        for (earlier, given_back) in self.given_back.range_mut(..id) {
            if self.deliveries > given_back.in_flight_up_to && ledger.messages[*earlier].lane == lane {
                given_back.overtaken_by.get_or_insert(id);
            }
        }
        if let Some(later) = self.given_back.remove(&id).and_then(|given_back| given_back.overtaken_by) {
            return Err(Invariant::RequeuedComesFirst.broken(format_args!("{later} has overtaken the requeued {id}")));
        }
        if is_first && let Some(later) = self.first.insert(lane, id).filter(|last| *last > id) {
            return Err(Invariant::Fifo.broken(format_args!("{id} is first delivered after {later}, in {lane:?}")));
        }
        Ok(())
    }

    /// Notes a settlement that has been sent.
    pub(crate) fn settled(&mut self) {
        self.settlements += 1;
    }

    /// Notes that the next settlement requeues a message. It must come again first, unless it waits or another consumer can take it.
    pub(crate) fn requeues(&mut self, settings: &SwarmQueue, id: Id, lane: Lane, prefetch: u16, is_exclusive: bool) {
        let is_alone = is_exclusive || settings.has_one_consumer();
        let waits = settings.values("delayed-retry-type").next().is_some() || settings.lets_others_pass();
        if (is_alone && !waits) || (settings.has_ordered_groups() && lane.group.is_some()) {
            let in_flight_up_to = self.settlements + u64::from(prefetch);
            self.given_back.insert(id, GivenBack { in_flight_up_to, overtaken_by: None });
        }
    }
}
