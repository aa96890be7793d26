//! The single active consumer of a queue: the one with the highest priority, and the oldest among those.
//!
//! A later consumer of higher priority takes over once the active one holds no messages; until then no consumer gets
//! any. When the active consumer ends, another takes over at once.

use std::{cmp::Reverse, collections::BTreeMap};

use types::ConsumerKey;

use super::{Consumer, Consumers};

/// Orders consumers so that the one to be active is the greatest: by priority, then by age.
pub(super) type Rank = (i64, Reverse<u64>, ConsumerKey);

impl Consumer {
    fn rank(&self) -> Rank {
        (self.options.priority, Reverse(self.order), self.key)
    }
}

impl Consumers {
    /// The key of the single active consumer.
    pub(crate) fn active(&self) -> Option<ConsumerKey> {
        self.active.map(|slot| self.get(slot).key)
    }

    /// Makes a consumer the active one, when a machine is restored from a snapshot.
    pub(crate) fn restore_active(&mut self, key: ConsumerKey) {
        self.active = self.find(&key);
    }

    /// Puts the consumers that may get messages into their rings, when a machine is restored from a snapshot: first
    /// those of `in_order`, in that order.
    pub(crate) fn restore_rings(&mut self, is_single: bool, in_order: impl Iterator<Item = ConsumerKey>) {
        self.set_single(is_single);
        let only = if is_single {
            let (active, is_drained) = self.choice();
            Some(active.filter(|_| is_drained))
        } else {
            None
        };
        let named: Vec<u32> = in_order.filter_map(|key| self.find(&key)).collect();
        let slots: Vec<u32> = named.into_iter().chain(self.by_key.values().copied()).collect();
        for slot in slots {
            let consumer = self.get_mut(slot);
            consumer.halted = only.is_some_and(|only| only != Some(consumer.key));
            self.settle_ring(slot);
        }
    }

    /// Determines which consumers may get messages. To be called when consumers were added or removed, or gave up
    /// messages.
    pub(crate) fn elect(&mut self, is_single: bool) {
        if !is_single {
            if self.single {
                self.set_single(false);
                self.active = None;
                self.halt_others(None);
            }
            return;
        }
        let (was_single, before) = (self.single, self.active);
        self.set_single(true);
        let (active, is_drained) = self.choice();
        self.active = active.and_then(|key| self.find(&key));
        let only = active.filter(|_| is_drained);
        if !was_single {
            return self.halt_others(Some(only));
        }
        // All others were halted before, and stay so.
        for slot in before.into_iter().chain(self.active) {
            let consumer = self.get_mut(slot);
            consumer.halted = only != Some(consumer.key);
            self.settle_ring(slot);
        }
    }

    /// Adds a consumer to the index of ranks, if it belongs there.
    pub(super) fn rank(&mut self, slot: u32) {
        if self.is_ranked(self.get(slot)) {
            let rank = self.get(slot).rank();
            self.indexes.get_or_insert_default().ranks.insert(rank, slot);
        }
    }

    /// Removes a consumer from the index of ranks.
    pub(super) fn unrank(&mut self, slot: u32) {
        let rank = self.get(slot).rank();
        if let Some(indexes) = &mut self.indexes {
            indexes.ranks.remove(&rank);
        }
    }

    /// Checks that the index of ranks has exactly the consumers that belong there.
    pub(super) fn check_ranks(&self) -> Result<(), String> {
        let ranked = self.by_key.values().filter(|slot| self.is_ranked(self.get(**slot)));
        let expected: BTreeMap<Rank, u32> = ranked.map(|slot| (self.get(*slot).rank(), *slot)).collect();
        let is_right = self.indexes.iter().flat_map(|indexes| &indexes.ranks).eq(&expected);
        if is_right { Ok(()) } else { Err("the ranks are not those of the consumers".to_owned()) }
    }

    fn is_ranked(&self, consumer: &Consumer) -> bool {
        consumer.attached && (self.single || consumer.options.priority != 0)
    }

    fn set_single(&mut self, is_single: bool) {
        if std::mem::replace(&mut self.single, is_single) != is_single {
            for slot in self.by_key.values().copied().collect::<Vec<_>>() {
                self.unrank(slot);
                self.rank(slot);
            }
        }
    }

    /// The consumer that is to be the active one, and whether it may get messages already.
    fn choice(&self) -> (Option<ConsumerKey>, bool) {
        let best = self.indexes.as_ref().and_then(|indexes| indexes.ranks.last_key_value());
        let best = best.map(|(_, slot)| self.get(*slot));
        let active = self.active.map(|slot| self.get(slot));
        match (active.filter(|consumer| consumer.attached), best) {
            (Some(active), Some(best)) if active.options.priority >= best.options.priority => (Some(active.key), true),
            (Some(active), Some(_)) if active.held.count() > 0 => (Some(active.key), false),
            (Some(_) | None, Some(best)) => (Some(best.key), true),
            (Some(_) | None, None) => (None, false),
        }
    }

    /// Lets only that consumer get messages (`Some(None)`: no consumer), or all of them (`None`).
    fn halt_others(&mut self, only: Option<Option<ConsumerKey>>) {
        let slots: Vec<u32> = self.by_key.values().copied().collect();
        for slot in slots {
            let consumer = self.get_mut(slot);
            consumer.halted = only.is_some_and(|only| only != Some(consumer.key));
            self.settle_ring(slot);
        }
    }

    /// Checks that the right consumer is active, and that exactly the right ones are halted.
    pub(crate) fn check_active(&self, is_single: bool) -> Result<(), String> {
        let only = is_single.then(|| self.choice()).map(|(active, is_drained)| active.filter(|_| is_drained));
        if is_single && self.choice().0 != self.active() || !is_single && self.active.is_some() {
            return Err(format!("{:?} is the active consumer", self.active()));
        }
        match self.iter().find(|it| it.halted != only.is_some_and(|only| only != Some(it.key))) {
            Some(consumer) => Err(format!("consumer {:?} is wrongly halted or not", consumer.key)),
            None => Ok(()),
        }
    }
}
