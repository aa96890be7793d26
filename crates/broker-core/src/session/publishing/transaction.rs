//! Gathers what a client publishes and settles in a transaction. Permissions are checked and routes are found as messages
//! come, and returns are sent at the commit.
//!
//! Changes to replicated queues are *atomic*. The others are *plain*: those to queues in memory.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
    sync::Arc,
};

use bytes::Bytes;
use queue::{Command, Settlement, SettlementKind};
use types::{ConsumerKey, GroupId, QueueId, SeqRange, SessionId};

use super::{
    super::{
        Protocol,
        endpoint::Endpoint,
        request::{Body, Disposition, Publish, Settled, SettledList},
        retry::publish_bytes,
        shared::{Context, Shared},
    },
    Publishing, Routed,
    missing_queue::has_left,
};
use crate::{
    Charge, Holding,
    failure::Failure,
    message::{ranges, route::Route},
    services::Services,
};

/// A chunk of a commit is submitted when it has so much, as the largest batches of other publishes are. Unit: bytes.
const CHUNK_BYTES: usize = 512 * 1024;
/// The most that several messages may weigh in a commit of one entry. Unit: bytes.
const ONE_ENTRY_BYTES_MAX: usize = 4 * 1024 * 1024;
/// About the [cost](Command::cost) of a message with options of its own in one queue. Unit: bytes.
const COPY_COST: usize = 64;

/// What a transaction has gathered, or what is left of it to be committed.
#[derive(Debug, Default)]
pub(crate) struct Transaction {
    atomic: VecDeque<Kept>,
    plain: VecDeque<Kept>,
    /// The group of each queue when it was first used, or `None` if its changes are plain.
    places: BTreeMap<QueueId, Option<GroupId>>,
    /// The queues of mandatory messages, and those that messages name.
    pub(crate) required: BTreeSet<QueueId>,
    /// By the address of each route, which is kept alive here.
    routes: BTreeMap<usize, SplitRoute>,
    /// The session's own settlements.
    pub(crate) settlements: Vec<(Disposition, SettledList)>,
    /// The atomic settlements of any session.
    enlisted: BTreeMap<(QueueId, ConsumerKey, SettlementKind), Vec<SeqRange>>,
    settlements_charge: Option<Charge>,
    messages: usize,
    /// What the publishes weigh, in the connection's `transactions` too. Unit: bytes.
    bytes: usize,
    atomic_cost: usize,
}

/// Chooses the atomic or the plain messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    Atomic,
    Plain,
}

#[derive(Debug)]
struct Kept {
    publish: Publish,
    routed: Routed,
    /// Its weight, or `None` for the plain copy of a message that is also atomic. Unit: bytes.
    bytes: Option<usize>,
}

#[derive(Debug)]
struct SplitRoute {
    _whole: Arc<Route>,
    atomic: Option<Arc<Route>>,
    plain: Option<Arc<Route>>,
    is_required: bool,
}

impl Publishing {
    /// Keeps a message until the commit.
    pub(super) fn keep(&mut self, shared: &mut Shared, publish: &Publish, routed: &Routed) -> Result<(), Failure> {
        let transaction = self.transaction.get_or_insert_default();
        let address = Arc::as_ptr(&routed.route).addr();
        let known = transaction.routes.remove(&address);
        let mut bytes = publish_bytes(publish);
        if routed.route.is_wide() && known.is_none() {
            bytes += routed.route.queue_count() * size_of::<QueueId>();
        }
        let most = shared.client.transaction_bytes_max();
        if shared.transactions.bytes() + bytes > most {
            return Err(Failure::precondition(format!("transaction holds more than {most} bytes of messages")));
        }
        shared.transactions.set(shared.transactions.bytes() + bytes);
        transaction.bytes += bytes;
        shared.client.check_holdings()?;

        let mut split = known.unwrap_or_else(|| transaction.split(&shared.client.services, &routed.route));
        if !split.is_required && (publish.mandatory || publish.exchange.is_empty()) {
            split.is_required = true;
            transaction.required.extend(routed.route.parts.iter().flat_map(|part| part.destinations()));
        }
        transaction.add(&compacted(publish), routed, &split, bytes);
        transaction.routes.insert(address, split);
        Ok(())
    }

    /// Moves the next messages to the outbox, until they are to be submitted.
    pub(crate) fn draft(&mut self, cx: &mut Context<'_, impl Protocol>, endpoint: &mut Endpoint, part: Part) {
        let mut gathered = 0;
        while let Some(kept) = self.transaction.as_mut().and_then(|transaction| transaction.pop(cx.shared, part)) {
            let Kept { publish, routed, bytes } = kept;
            if bytes.is_some() {
                self.send_on(cx, endpoint, &publish, &routed);
            } else {
                self.give(cx, endpoint, &publish, &routed);
            }
            gathered += publish_bytes(&publish);
            // Beyond the limit, each channel that commits may add no more than one message with a wide route.
            if gathered >= CHUNK_BYTES || endpoint.outbox.is_full() || (routed.route.is_wide() && !cx.shared.has_room())
            {
                break;
            }
        }
    }

    /// Returns whether messages are still to be drafted.
    pub(crate) fn has_kept(&self, part: Part) -> bool {
        self.transaction.as_ref().is_some_and(|transaction| match part {
            Part::Atomic => !transaction.atomic.is_empty(),
            Part::Plain => !transaction.plain.is_empty(),
        })
    }

    /// Returns how many messages wait for the commit.
    pub(crate) fn uncommitted(&self) -> usize {
        self.transaction.as_ref().map_or(0, |transaction| transaction.messages)
    }

    /// Drops what was gathered and is not submitted.
    pub(crate) fn forget_transaction(&mut self, shared: &mut Shared) {
        if let Some(transaction) = self.transaction.take() {
            shared.transactions.set(shared.transactions.bytes() - transaction.bytes);
        }
    }
}

impl Transaction {
    /// Keeps settlements until the commit. (The connection bounds how many there are.)
    pub(crate) fn keep_settlement(&mut self, shared: &Shared, disposition: Disposition, deliveries: SettledList) {
        let charge = self.settlements_charge.get_or_insert_with(|| shared.client.charge(Holding::Transactions, 0));
        charge.set(charge.bytes() + size_of_val(&deliveries) + size_of_val(&deliveries[..]));
        self.settlements.push((disposition, deliveries));
    }

    /// Adds a session's settlement in a queue with that address, if it is atomic. Returns whether it is.
    pub(crate) fn enlist(
        &mut self,
        services: &Services,
        session: SessionId,
        address: GroupId,
        disposition: Disposition,
        settled: Settled,
    ) -> bool {
        if self.place(services, address, settled.queue).is_none() {
            return false;
        }
        let consumer = ConsumerKey { session, number: settled.consumer };
        ranges::add(self.enlisted.entry((settled.queue, consumer, disposition.into())).or_default(), settled.range);
        true
    }

    /// Removes the atomic settlements, and returns those of each group.
    pub(crate) fn take_enlisted(&mut self) -> BTreeMap<GroupId, Vec<Settlement>> {
        let mut by_group = BTreeMap::<GroupId, Vec<Settlement>>::new();
        for ((queue, consumer, kind), mut ranges) in mem::take(&mut self.enlisted) {
            ranges::normalize(&mut ranges);
            let group = self.places[&queue].expect("only atomic settlements are enlisted");
            by_group.entry(group).or_default().push(Settlement { queue, consumer, kind, ranges });
        }
        by_group
    }

    /// Returns the queues with atomic changes in each group.
    pub(crate) fn atomic_queues(&self) -> BTreeMap<GroupId, Vec<QueueId>> {
        let mut by_group = BTreeMap::<GroupId, Vec<QueueId>>::new();
        for (queue, place) in &self.places {
            if let Some(group) = place {
                by_group.entry(*group).or_default().push(*queue);
            }
        }
        by_group
    }

    /// Returns the queues that only bindings have led to, and that were deleted since. A subscriber that leaves is no error.
    pub(crate) fn departed_subscribers(&self, services: &Services) -> BTreeSet<QueueId> {
        let machine = services.metadata().read();
        let optional = self.places.keys().copied().filter(|queue| !self.required.contains(queue));
        optional.filter(|queue| has_left(services, &machine, *queue)).collect()
    }

    /// Returns whether one entry can take all atomic messages, and no plain one has to wait for their queues' consent.
    pub(crate) fn fits_one_entry(&self) -> bool {
        if self.atomic.is_empty() {
            return true;
        }
        let is_small = self.bytes <= ONE_ENTRY_BYTES_MAX && self.atomic_cost <= Command::BATCH_COST_MAX;
        let has_plain_queues = self.plain.iter().any(|kept| !kept.routed.route.parts.is_empty());
        (is_small || self.atomic.len() == 1) && !has_plain_queues
    }

    /// Returns the weight of the messages with their cost. Unit: bytes.
    pub(crate) fn size(&self) -> usize {
        self.bytes + self.atomic_cost
    }

    fn add(&mut self, publish: &Publish, routed: &Routed, split: &SplitRoute, bytes: usize) {
        let mut bytes = Some(bytes);
        for (route, list) in [(&split.atomic, &mut self.atomic), (&split.plain, &mut self.plain)] {
            let Some(route) = route else { continue };
            let routed = Routed { route: Arc::clone(route), asks: routed.asks, properties: routed.properties.clone() };
            list.push_back(Kept { publish: publish.clone(), routed, bytes: bytes.take() });
        }
        self.atomic_cost += split.atomic.as_ref().map_or(0, |route| route.queue_count() * COPY_COST);
        self.messages += 1;
    }

    fn pop(&mut self, shared: &mut Shared, part: Part) -> Option<Kept> {
        let kept = match part {
            Part::Atomic => self.atomic.pop_front()?,
            Part::Plain => self.plain.pop_front()?,
        };
        if let Some(bytes) = kept.bytes {
            self.messages -= 1;
            self.bytes -= bytes;
            shared.transactions.set(shared.transactions.bytes() - bytes);
        }
        Some(kept)
    }

    fn place(&mut self, services: &Services, address: GroupId, queue: QueueId) -> Option<GroupId> {
        *self
            .places
            .entry(queue)
            .or_insert_with(|| address.local_node().is_none().then(|| services.groups().group_of(address, queue)))
    }

    fn split(&mut self, services: &Services, whole: &Arc<Route>) -> SplitRoute {
        let atomic = whole.regrouped(|address, queue| self.place(services, address, queue));
        let mut plain = whole.regrouped(|address, queue| self.places[&queue].is_none().then_some(address));
        let has_atomic = !atomic.parts.is_empty();
        // The first copy of a message that no queue takes returns it.
        plain.is_routed |= has_atomic;
        let has_plain = !has_atomic || !plain.parts.is_empty();
        let shared = |route: Route| if route == **whole { Arc::clone(whole) } else { Arc::new(route) };
        SplitRoute {
            _whole: Arc::clone(whole),
            atomic: has_atomic.then(|| shared(atomic)),
            plain: has_plain.then(|| shared(plain)),
            is_required: false,
        }
    }
}

/// The message in memory of its own: a transaction may last, and a slice keeps a whole receive buffer alive.
fn compacted(publish: &Publish) -> Publish {
    let body: Vec<u8> = publish.body.pieces().concat();
    Publish {
        exchange: publish.exchange.compact(),
        routing_key: publish.routing_key.compact(),
        properties: Bytes::copy_from_slice(&publish.properties),
        body: Body::from(Bytes::from(body)),
        ..publish.clone()
    }
}
