//! Where a message goes: the queues that routing has found, by the group that they live in.

use metadata::{ExchangeKind, Machine};
use queue::{Delay, EnqueueOptions};
use routing::{QueueRef, Routes};
use types::{GroupId, QueueId};

/// With up to this many queues, a message costs about as much as the frames of the smallest publish weigh.
const NARROW_QUEUES_MAX: usize = 2;

/// Where messages with one exchange and routing key go.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Route {
    /// One per group.
    pub(crate) parts: Vec<RoutePart>,
    /// Whether the message has a destination. One that is only kept in a history has none; a reply whose asker is gone
    /// has.
    pub(crate) is_routed: bool,
    /// Set if all its queues are the holding queues of exchanges, which no consumer reads.
    pub(crate) is_only_held: bool,
}

/// The queues of a route that are in one group. Not without any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RoutePart {
    /// The group.
    pub(crate) group: GroupId,
    /// Queues that get the message at once.
    pub(crate) queues: Vec<QueueId>,
    /// Queues that get it in another way.
    pub(crate) special: Vec<Special>,
}

/// A queue that gets a message in another way than others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Special {
    /// The queue.
    pub(crate) queue: QueueId,
    /// It lies behind an exchange that delays the message.
    pub(crate) is_delayed: bool,
    /// It is the history of an exchange.
    pub(crate) is_history: bool,
}

/// What a message asks of its queues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Asks {
    /// Of all queues.
    pub(crate) options: EnqueueOptions,
    /// Of those behind exchanges that delay.
    pub(crate) delay: Delay,
}

impl Route {
    /// Makes a route of what routing has found.
    pub(crate) fn of(routes: &Routes) -> Self {
        let mut route = Route { parts: Vec::new(), is_routed: !routes.is_empty(), is_only_held: false };
        for target in routes.queues() {
            route.part(target.group).queues.push(target.queue);
        }
        let delayed = routes.delayed().iter().map(|target| (*target, true, false));
        let histories = routes.histories().iter().map(|(target, is_delayed)| (*target, *is_delayed, true));
        for (target, is_delayed, is_history) in delayed.chain(histories) {
            route.part(target.group).special.push(Special { queue: target.queue, is_delayed, is_history });
        }
        route.sorted()
    }

    /// Makes a route that ends in the holding queues of the exchanges that delay the message; `None` if one has none. That is
    /// also so if a message with `BCC` goes to other queues at once: those must not get that header, which its routing needs.
    pub(crate) fn held(routes: &Routes, machine: &Machine, vhost: &[u8], has_bcc: bool) -> Option<Self> {
        let at_once = routes.histories().iter().filter(|(_, is_delayed)| !is_delayed);
        if routes.delaying().is_empty() || (has_bcc && routes.queues().len() + at_once.clone().count() > 0) {
            return None;
        }
        let mut route = Route { is_routed: true, ..Route::default() };
        for target in routes.queues() {
            route.part(target.group).queues.push(target.queue);
        }
        for (target, _) in at_once {
            route.part(target.group).special.push(Special { queue: target.queue, is_delayed: false, is_history: true });
        }
        for exchange in routes.delaying() {
            let queue = machine.holding_queue(vhost, exchange.as_bytes())?;
            route.part(queue.group).special.push(Special { queue: queue.id, is_delayed: true, is_history: false });
        }
        route.is_only_held = route.queue_count() == routes.delaying().len();
        Some(route.sorted())
    }

    fn sorted(mut self) -> Self {
        for part in &mut self.parts {
            // In this order the queues of consecutive messages are matched in one pass, to extend their runs.
            part.queues.sort_unstable();
            part.special.sort_unstable_by_key(|special| special.queue);
        }
        self
    }

    /// Makes a route to these queues.
    pub(crate) fn to(queues: impl IntoIterator<Item = QueueRef>) -> Self {
        let mut route = Route::default();
        queues.into_iter().for_each(|target| route.add(target.queue, target.group));
        route
    }

    /// Adds a queue, if it is not there.
    pub(crate) fn add(&mut self, queue: QueueId, group: GroupId) {
        self.is_routed = true;
        let part = self.part(group);
        if !part.queues.contains(&queue) {
            part.queues.push(queue);
        }
    }

    /// Returns how many queues get the message, histories included.
    #[inline]
    pub(crate) fn queue_count(&self) -> usize {
        self.parts.iter().map(|part| part.queues.len() + part.special.len()).sum()
    }

    /// Returns whether a message costs much more in its queues than on the wire.
    #[inline]
    pub(crate) fn is_wide(&self) -> bool {
        self.queue_count() > NARROW_QUEUES_MAX
    }

    /// Returns whether that queue is a destination.
    pub(crate) fn has(&self, queue: QueueId) -> bool {
        self.parts.iter().any(|part| part.destinations().any(|destination| destination == queue))
    }

    /// Returns the same route without a queue that is gone.
    pub(crate) fn without(&self, gone: QueueId) -> Route {
        let mut parts = self.parts.clone();
        parts.retain_mut(|part| part.retain(|queue| queue != gone));
        let is_routed = parts.iter().any(|part| part.destinations().next().is_some());
        Route { parts, is_routed, is_only_held: self.is_only_held }
    }

    /// Returns the route to those queues for which `group_of` names a group, given their present one.
    pub(crate) fn regrouped(&self, mut group_of: impl FnMut(GroupId, QueueId) -> Option<GroupId>) -> Route {
        let mut route = Route { parts: Vec::new(), ..*self };
        for part in &self.parts {
            for &queue in &part.queues {
                if let Some(group) = group_of(part.group, queue) {
                    route.part(group).queues.push(queue);
                }
            }
            for &special in &part.special {
                if let Some(group) = group_of(part.group, special.queue) {
                    route.part(group).special.push(special);
                }
            }
        }
        route.sorted()
    }

    /// Returns whether any of its queues is to get the message with a delay.
    pub(crate) fn is_delayed(&self) -> bool {
        self.parts.iter().flat_map(|part| &part.special).any(|special| special.is_delayed)
    }

    fn part(&mut self, group: GroupId) -> &mut RoutePart {
        let at = match self.parts.iter().position(|part| part.group == group) {
            Some(at) => at,
            None => {
                self.parts.push(RoutePart { group, queues: Vec::new(), special: Vec::new() });
                self.parts.len() - 1
            }
        };
        &mut self.parts[at]
    }
}

impl RoutePart {
    /// Returns all queues, and what is asked of each.
    pub(crate) fn runs(&self, asks: Asks) -> impl Iterator<Item = (QueueId, EnqueueOptions)> {
        let plain = self.queues.iter().map(move |queue| (*queue, asks.options));
        let special = self.special.iter().map(move |special| (special.queue, asks.of(special)));
        plain.chain(special)
    }

    /// Returns the queues that are destinations.
    pub(crate) fn destinations(&self) -> impl Iterator<Item = QueueId> {
        let special = self.special.iter().filter(|special| !special.is_history).map(|special| special.queue);
        self.queues.iter().copied().chain(special)
    }

    /// Removes queues that are not wanted; returns whether any is left.
    pub(crate) fn retain(&mut self, mut is_wanted: impl FnMut(QueueId) -> bool) -> bool {
        self.queues.retain(|queue| is_wanted(*queue));
        self.special.retain(|special| is_wanted(special.queue));
        !self.queues.is_empty() || !self.special.is_empty()
    }
}

impl Asks {
    /// Messages in a history do not expire there.
    fn of(self, special: &Special) -> EnqueueOptions {
        let options = if special.is_history { EnqueueOptions::default() } else { self.options };
        if special.is_delayed { EnqueueOptions { delay: self.delay, ..options } } else { options }
    }
}

/// Returns how the routing table chooses the destinations of an exchange that routes as that type.
pub(crate) fn routing_kind(kind: ExchangeKind) -> routing::ExchangeKind {
    match kind {
        ExchangeKind::Direct => routing::ExchangeKind::Direct,
        // A delayed exchange routes as another type; metadata has checked that there is one.
        ExchangeKind::Fanout | ExchangeKind::DelayedMessage | ExchangeKind::FederationUpstream => {
            routing::ExchangeKind::Fanout
        }
        ExchangeKind::ConsistentHash => routing::ExchangeKind::ConsistentHash,
        ExchangeKind::Random => routing::ExchangeKind::Random,
        ExchangeKind::LocalRandom => routing::ExchangeKind::LocalRandom,
        ExchangeKind::ModulusHash => routing::ExchangeKind::ModulusHash,
        ExchangeKind::RecentHistory => routing::ExchangeKind::RecentHistory,
        ExchangeKind::Topic => routing::ExchangeKind::Topic,
        ExchangeKind::Headers => routing::ExchangeKind::Headers,
    }
}
