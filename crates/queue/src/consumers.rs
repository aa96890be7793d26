//! The consumers of one queue, and the rings of those that may be given a message.
//!
//! Consumers lie in a slab, so that rings can be linked through them. There is a ring for each priority, with the
//! consumers that are attached and have capacity.

mod active;
mod ring;
mod times;

use std::collections::{BTreeMap, BTreeSet};

use types::{ConsumerKey, SessionId, Timestamp};

use crate::{
    CancelReason, ConsumerOptions, frozen::COMPETITOR_SEARCH_MAX, held::HeldMessages, machine::NEVER, number,
    steps::step,
};
use active::Rank;
use ring::{Links, OtherRings, Ring};
use times::Times;

/// A consumer that is attached or still holds messages; or the record of a session's `basic.get`.
#[derive(Clone, Debug)]
pub(crate) struct Consumer {
    /// The consumer's session and number.
    pub(crate) key: ConsumerKey,
    /// What the consumer asked for.
    pub(crate) options: ConsumerOptions,
    /// The highest delivery number that may be sent to a consumer without a prefetch limit, or with `no_ack`.
    pub(crate) credit: u64,
    /// Whether the consumer gets messages. Always false for `basic.get`.
    pub(crate) attached: bool,
    /// The messages that this consumer has received and not yet settled.
    pub(crate) held: HeldMessages,
    /// Where the consumer's delivery is in the outcome, while the queue is being served.
    pub(crate) delivery: Option<usize>,
    /// The consumer's number among all that the queue ever had; earlier ones have lower numbers.
    pub(crate) order: u64,
    /// Whether the consumer gets no messages for now, since the queue has a single active consumer: either another one
    /// is active, or this one is, but a consumer of higher priority waits to take over.
    pub(crate) halted: bool,
    /// When the consumer was given the messages that it holds; `None` if it may hold them for ever.
    pub(crate) times: Option<Box<Times>>,
    /// The reason why the queue has ended it, until its session detaches it and so shows that it has heard.
    pub(crate) notice: Option<CancelReason>,
    ring: Option<Links>,
}

/// All consumers of a queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Consumers {
    slots: Vec<Option<Consumer>>,
    free: Vec<u32>,
    by_key: BTreeMap<ConsumerKey, u32>,
    /// Consumers with priority 0, which most have, in the order in which they take turns.
    usual: Ring,
    /// Consumers with other priorities, in the order in which they take turns.
    others: Option<Box<OtherRings>>,
    /// The slot of the single active consumer, where the queue has one.
    active: Option<u32>,
    /// Whether the queue was to have a single active consumer when consumers were last elected.
    single: bool,
    /// The `order` that the next consumer gets.
    pub(crate) next_order: u64,
    attached: u32,
    exclusive: bool,
    /// `None` until a consumer needs one of them.
    indexes: Option<Box<Indexes>>,
}

/// Indexes that spare a command the walk over all consumers.
#[derive(Clone, Debug, Default)]
struct Indexes {
    /// The slots of attached consumers, the best last: of all with a single active consumer, else of those whose
    /// priority is not zero.
    ranks: BTreeMap<Rank, u32>,
    /// The slot of each consumer that can time out, under a time that is not later than its timeout.
    timeouts: BTreeSet<(Timestamp, u32)>,
    /// For a queue's index: the `order` of each consumer that has entered or left its ring, and whether it has entered.
    ring_changes: Option<Vec<(u64, bool)>>,
}

impl Consumer {
    /// Creates an attached consumer that was not given any message yet.
    pub(crate) fn attached(key: ConsumerKey, options: ConsumerOptions) -> Self {
        let credit = options.initial_credit;
        Consumer {
            key,
            options,
            credit,
            attached: true,
            held: HeldMessages::default(),
            delivery: None,
            order: 0,
            halted: false,
            times: options.timeout_ms.map(|_| Box::default()),
            notice: None,
            ring: None,
        }
    }

    /// Creates the record of a session's `basic.get`.
    pub(crate) fn getter(session: SessionId) -> Self {
        let key = ConsumerKey { session, number: ConsumerKey::GET };
        Consumer { attached: false, ..Consumer::attached(key, ConsumerOptions::default()) }
    }

    /// How many more messages the consumer may be given now.
    pub(crate) fn capacity(&self) -> u64 {
        if !self.attached || self.halted {
            0
        } else if self.options.no_ack || self.options.prefetch == 0 {
            // Sequence numbers start at one.
            self.credit.saturating_sub(self.held.next_seq() - 1)
        } else {
            u64::from(self.options.prefetch).saturating_sub(self.held.count())
        }
    }

    /// Whether the consumer's record can be removed, as nothing depends on it any more. That of `basic.get` stays as
    /// long as its session lives, so that no delivery number is used twice.
    fn is_over(&self) -> bool {
        !self.attached && self.held.count() == 0 && self.key.number != ConsumerKey::GET && self.notice.is_none()
    }
}

impl Consumers {
    /// Number of attached consumers.
    pub(crate) fn attached(&self) -> u32 {
        self.attached
    }

    /// Whether an exclusive consumer is attached.
    pub(crate) fn exclusive(&self) -> bool {
        self.exclusive
    }

    /// The slot of the consumer with that key.
    pub(crate) fn find(&self, key: &ConsumerKey) -> Option<u32> {
        self.by_key.get(key).copied()
    }

    /// The slots of all consumers, by key.
    pub(crate) fn slots(&self) -> Vec<u32> {
        self.by_key.values().copied().collect()
    }

    /// The slots of a session's consumers.
    pub(crate) fn of_session(&self, session: SessionId) -> Vec<u32> {
        let first = ConsumerKey { session, number: 0 };
        let last = ConsumerKey { session, number: u32::MAX };
        self.by_key.range(first..=last).map(|(_, slot)| *slot).collect()
    }

    /// Whether a session has any consumer record here.
    pub(crate) fn has_session(&self, session: SessionId) -> bool {
        let first = ConsumerKey { session, number: 0 };
        let last = ConsumerKey { session, number: u32::MAX };
        self.by_key.range(first..=last).next().is_some()
    }

    /// Returns true if a competing consumer passes `test`. A consumer's competitors are the single active consumer,
    /// or else all that are attached or have used `basic.get`. Among very many consumers, one is assumed to.
    pub(crate) fn may_have_competitor(&self, key: ConsumerKey, test: impl Fn(&Consumer) -> bool) -> bool {
        let passes = |other: &Consumer| other.key != key && test(other);
        if let Some(slot) = self.active {
            return passes(self.get(slot));
        }
        self.by_key.len() > COMPETITOR_SEARCH_MAX
            || self.iter().filter(|other| other.attached || other.key.number == ConsumerKey::GET).any(passes)
    }

    /// All consumers by key.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Consumer> {
        self.by_key.values().map(|slot| self.get(*slot))
    }

    /// The consumer in a slot that [`Consumers::find`] or [`Consumers::insert`] returned.
    pub(crate) fn get(&self, slot: u32) -> &Consumer {
        step();
        self.slots[number::index(slot)].as_ref().expect("the slot is in use")
    }

    /// The consumer in a slot, as [`Consumers::get`], to be changed. Whoever changes its capacity calls
    /// [`Consumers::settle_ring`] afterwards.
    pub(crate) fn get_mut(&mut self, slot: u32) -> &mut Consumer {
        step();
        self.slots[number::index(slot)].as_mut().expect("the slot is in use")
    }

    /// Adds a consumer, and gives it the next `order`. Returns its slot.
    pub(crate) fn insert_next(&mut self, mut consumer: Consumer) -> u32 {
        consumer.order = self.next_order;
        self.next_order += 1;
        self.insert(consumer)
    }

    /// Adds a consumer, at the end of its ring if it has capacity. There must be none with that key. Returns its slot.
    pub(crate) fn insert(&mut self, consumer: Consumer) -> u32 {
        if consumer.attached {
            self.attached += 1;
            self.exclusive |= consumer.options.exclusive;
        }
        let key = consumer.key;
        let slot = match self.free.pop() {
            Some(slot) => slot,
            None => {
                self.slots.push(None);
                u32::try_from(self.slots.len() - 1).expect("fewer consumers than memory")
            }
        };
        self.slots[number::index(slot)] = Some(consumer);
        let before = self.by_key.insert(key, slot);
        assert!(before.is_none(), "consumer numbers are used once");
        self.rank(slot);
        self.list_timeout(slot, self.get(slot).timeout_at());
        self.settle_ring(slot);
        slot
    }

    /// Stops deliveries to a consumer.
    pub(crate) fn detach(&mut self, slot: u32) {
        let consumer = self.get_mut(slot);
        if !consumer.attached {
            return;
        }
        consumer.attached = false;
        let was_exclusive = consumer.options.exclusive;
        self.attached -= 1;
        // An exclusive consumer is alone.
        self.exclusive &= !was_exclusive;
        self.unrank(slot);
        self.list_timeout(slot, NEVER);
        self.settle_ring(slot);
    }

    /// Removes a detached consumer's record.
    pub(crate) fn remove(&mut self, slot: u32) {
        let consumer = self.slots[number::index(slot)].take().expect("the slot is in use");
        assert!(!consumer.attached && consumer.ring.is_none(), "a record goes after its consumer was detached");
        self.by_key.remove(&consumer.key);
        self.active = self.active.filter(|active| *active != slot);
        if self.by_key.is_empty() {
            *self = Consumers { next_order: self.next_order, ..Consumers::default() };
        } else {
            self.free.push(slot);
        }
    }

    /// Removes the consumer's record if nothing depends on it any more. Returns whether it did.
    pub(crate) fn remove_if_over(&mut self, slot: u32) -> bool {
        let is_over = self.get(slot).is_over();
        if is_over {
            self.remove(slot);
        }
        is_over
    }

    /// Checks the counts, the rings and each consumer.
    pub(crate) fn check(&self) -> Result<(), String> {
        let attached = self.iter().filter(|consumer| consumer.attached).count();
        if attached != number::index(self.attached) {
            return Err(format!("{} consumers are counted as attached, {attached} are", self.attached));
        }
        let exclusive = self.iter().any(|consumer| consumer.attached && consumer.options.exclusive);
        if exclusive != self.exclusive || (exclusive && attached != 1) {
            return Err(format!("exclusive is {} with {attached} attached consumers", self.exclusive));
        }
        let with_capacity = self.iter().filter(|consumer| consumer.capacity() > 0).count();
        let linked = self.iter().filter(|consumer| consumer.ring.is_some()).count();
        let in_ring = self.ring().filter(|consumer| consumer.capacity() > 0).count();
        if linked != with_capacity || in_ring != with_capacity || self.ring().count() != with_capacity {
            return Err(format!("{with_capacity} consumers have capacity, {linked} are linked, {in_ring} in the ring"));
        }
        self.check_ranks()?;
        self.check_timeouts()?;
        self.iter().try_for_each(check_consumer)
    }
}

fn check_consumer(consumer: &Consumer) -> Result<(), String> {
    let (key, held) = (consumer.key, consumer.held.count());
    consumer.held.check().map_err(|problem| format!("consumer {key:?}: {problem}"))?;
    let is_getter = key.number == ConsumerKey::GET;
    if is_getter && consumer.attached {
        return Err(format!("consumer {key:?} of basic.get is attached"));
    }
    if consumer.is_over() {
        return Err(format!("consumer {key:?} is over, but its record is kept"));
    }
    let limit = u64::from(consumer.options.prefetch);
    if !is_getter && (limit > 0 && held > limit || consumer.options.no_ack && held > 0) {
        return Err(format!("consumer {key:?} holds {held} messages with a prefetch of {limit}"));
    }
    if consumer.delivery.is_some() {
        return Err(format!("consumer {key:?} has an open delivery"));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
