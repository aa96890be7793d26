//! Matches the messages that can be delivered with the consumers that can take one, by their match keys.
//!
//! A new offer or a consumer with new capacity marks its match key as pending. Serving a queue looks only at pending keys, so
//! its work does not grow with the consumers that have nothing to take or the messages that no consumer wants.

use std::{cmp::Reverse, collections::BTreeSet};

use capabilities::DataFormat;
use types::{ConsumerKey, Timestamp};

use super::{DeliveryIndex, MATCH_ALL, MessageKey, Row, Table, skipped::Skipped};
use crate::{consumers::Consumer, format::Rule, frozen::DECLINED_MAX, steps::step};

/// The position of a message, and a consumer that has declined it.
type Refusals = BTreeSet<(u64, ConsumerKey)>;

/// Finds the offers that consumers have not declined.
struct Search<'a> {
    refusals: &'a Refusals,
    /// `None` in data format 4.
    skipped: Option<Skipped>,
}

/// The offers and the ready consumers, both by match key. A snapshot has neither.
#[derive(Clone, Debug, Default)]
pub(super) struct Matcher {
    pub(super) offers: Table<Offer, 3>,
    /// The consumers with capacity, under each of their match keys.
    pub(super) ready_consumers: BTreeSet<(u64, ReadyConsumer)>,
    /// The match keys that may have both an offer and a ready consumer. Empty between log entries.
    pub(super) pending_keys: BTreeSet<u64>,
    skipped: Skipped,
}

/// A message that can be delivered now to a consumer with this match key. Rows are sorted by match key, then by rank.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Offer {
    match_key: u64,
    /// The offer with the lowest [rank](super::rank) is delivered first.
    rank: u64,
    position: u64,
}

/// A consumer with capacity. The least is served first, so the order of the fields matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ReadyConsumer {
    priority: Reverse<i64>,
    turn: u64,
    order: u64,
}

/// An attached consumer.
#[derive(Clone, Debug)]
pub(crate) struct Subscriber {
    pub(crate) key: ConsumerKey,
    pub(crate) priority: i64,
    pub(crate) turn: u64,
    /// `None` without a selector.
    pub(crate) column: Option<u8>,
    /// The match keys that it wants, ascending. Only [`MATCH_ALL`] without a selector.
    pub(crate) match_keys: Vec<u64>,
}

/// Returns the match key under which the ordered groups of a consumer are offered. These keys lie between [`MATCH_ALL`] and
/// those of columns.
pub(super) fn owner_key(consumer: u64) -> u64 {
    MATCH_ALL + 1 + consumer
}

/// Undoes [`owner_key`]. For any other match key it returns a number that no consumer has.
pub(super) fn owner_of(match_key: u64) -> u64 {
    match_key.wrapping_sub(MATCH_ALL + 1)
}

impl Row<3> for Offer {
    fn pack(self) -> [u64; 3] {
        [self.match_key, self.rank, self.position]
    }

    fn unpack([match_key, rank, position]: [u64; 3]) -> Self {
        Offer { match_key, rank, position }
    }
}

impl Subscriber {
    pub(super) fn wants(&self, match_keys: &Table<MessageKey, 2>, position: u64) -> bool {
        self.column.is_none()
            || match_keys.with_first(position).any(|row| self.match_keys.binary_search(&row.match_key).is_ok())
    }

    fn as_ready(&self, order: u64) -> ReadyConsumer {
        ReadyConsumer { priority: Reverse(self.priority), turn: self.turn, order }
    }

    /// Returns the match keys under which it is listed while it has capacity.
    fn listed_keys(&self, order: u64, is_ordered: bool) -> impl Iterator<Item = u64> + '_ {
        self.match_keys.iter().copied().chain(is_ordered.then(|| owner_key(order)))
    }
}

impl Matcher {
    pub(super) fn add_offer(&mut self, match_key: u64, rank: u64, position: u64) {
        self.offers.insert(Offer { match_key, rank, position });
        self.skipped.note_added(match_key, rank);
        if !self.pending_keys.contains(&match_key) && self.consumers_of(match_key).next().is_some() {
            self.pending_keys.insert(match_key);
        }
    }

    pub(super) fn remove_offer(&mut self, match_key: u64, rank: u64) {
        self.offers.remove((match_key, rank));
        self.skipped.note_removed(match_key, rank);
    }

    fn add_consumer(&mut self, match_key: u64, consumer: ReadyConsumer) {
        self.ready_consumers.insert((match_key, consumer));
        self.pending_keys.insert(match_key);
    }

    fn has_offer(&self, match_key: u64) -> bool {
        self.offers.with_first(match_key).next().is_some()
    }

    fn consumers_of(&self, match_key: u64) -> impl Iterator<Item = ReadyConsumer> + '_ {
        let least = ReadyConsumer { priority: Reverse(i64::MAX), turn: 0, order: 0 };
        self.ready_consumers
            .range((match_key, least)..)
            .take_while(move |(other, _)| *other == match_key)
            .map(|(_, consumer)| *consumer)
            .inspect(|_| step())
    }
}

impl DeliveryIndex {
    /// Adds a consumer, with its column and values if it has a selector.
    pub(crate) fn subscribe(&mut self, consumer: &Consumer, selector: Option<(u8, &[u64])>) {
        let mut match_keys = match selector {
            Some((column, values)) => values.iter().map(|value| self.match_key(column, *value)).collect(),
            None => vec![MATCH_ALL],
        };
        match_keys.sort_unstable();
        let column = selector.map(|(column, _)| column);
        let subscriber = Subscriber {
            key: consumer.key,
            priority: consumer.options.priority,
            turn: self.take_turn(),
            column,
            match_keys,
        };
        self.subscribers.insert(consumer.order, subscriber);
        self.set_has_capacity(consumer.order, consumer.capacity() > 0);
    }

    /// Removes a consumer. The groups that it still owns keep their offers, which nobody takes.
    pub(crate) fn unsubscribe(&mut self, consumer: u64, now: Timestamp) {
        self.set_has_capacity(consumer, false);
        // The queue also calls this for `basic.get`, and for consumers that were cancelled before. Neither is a subscriber.
        if let Some(column) = self.subscribers.remove(&consumer).and_then(|subscriber| subscriber.column) {
            self.leave_column(column, now);
        }
    }

    /// Notes whether a consumer has capacity.
    pub(crate) fn set_has_capacity(&mut self, order: u64, has_capacity: bool) {
        // Changes of capacity are reported when the queue is next served, and the consumer may be cancelled by then.
        let Some(subscriber) = self.subscribers.get(&order) else { return };
        let consumer = subscriber.as_ready(order);
        for match_key in subscriber.listed_keys(order, self.is_ordered) {
            if has_capacity {
                self.matcher.add_consumer(match_key, consumer);
            } else {
                self.matcher.ready_consumers.remove(&(match_key, consumer));
            }
        }
    }

    /// Puts the consumer that [`DeliveryIndex::next_match`] has just returned behind the others.
    pub(crate) fn rotate(&mut self, consumer: u64, has_capacity: bool) {
        let turn = self.take_turn();
        let subscriber = self.subscribers.get_mut(&consumer).expect("only subscribers are matched");
        let before = subscriber.as_ready(consumer);
        subscriber.turn = turn;
        for match_key in subscriber.listed_keys(consumer, self.is_ordered) {
            self.matcher.ready_consumers.remove(&(match_key, before));
            if has_capacity {
                self.matcher.add_consumer(match_key, ReadyConsumer { turn, ..before });
            }
        }
    }

    pub(crate) fn has_pending(&self) -> bool {
        !self.matcher.pending_keys.is_empty()
    }

    /// Returns the match key under which [`Self::next_match`] has found its last match.
    pub(crate) fn first_pending(&self) -> Option<u64> {
        self.matcher.pending_keys.first().copied()
    }

    /// Has [`Self::next_match`] go on with the next match key.
    pub(crate) fn skip_first_pending(&mut self) {
        self.matcher.pending_keys.pop_first();
    }

    /// Marks the match keys of all ready consumers as pending, and no others.
    pub(crate) fn mark_all_pending(&mut self) {
        self.clear_pending();
        self.matcher.pending_keys.extend(self.matcher.ready_consumers.iter().map(|(match_key, _)| *match_key));
    }

    pub(crate) fn clear_pending(&mut self) {
        self.matcher.pending_keys.clear();
    }

    /// To be called when refusals are forgotten.
    pub(crate) fn forget_skipped(&mut self) {
        self.matcher.skipped = Skipped::default();
    }

    /// Returns the next consumer to serve, and the position of its message.
    pub(crate) fn next_match(&mut self, refusals: &Refusals, format: DataFormat) -> Option<(ConsumerKey, u64)> {
        let skipped = format.has(Rule::ManyDeclined).then(|| std::mem::take(&mut self.matcher.skipped));
        let mut search = Search { refusals, skipped };
        let found = self.find_match(&mut search);
        self.matcher.skipped = search.skipped.unwrap_or_default();
        found
    }

    fn find_match(&mut self, search: &mut Search<'_>) -> Option<(ConsumerKey, u64)> {
        while let Some(&match_key) = self.matcher.pending_keys.first() {
            if self.matcher.has_offer(match_key)
                && let Some(mut found) = self.first_match(match_key, search)
            {
                // Without selectors, all consumers that can take a message are listed under the same match key.
                while !self.columns.is_empty()
                    && let Some(better) = self.better_match(found, search)
                {
                    found = better;
                }
                let (consumer, position) = found;
                let subscriber = self.subscribers.get(&consumer.order).expect("`first_match` returns only subscribers");
                return Some((subscriber.key, position));
            }
            self.matcher.pending_keys.pop_first();
        }
        None
    }

    /// Returns the position of the next message for a session's `basic.get`.
    pub(crate) fn next_for_getter(&self, order: u64) -> Option<u64> {
        best_offer(order, &[MATCH_ALL], |match_key| self.matcher.offers.with_first(match_key).next())
    }

    /// Returns a consumer like this one that has capacity, if no free group is left for it.
    pub(super) fn idle_competitor(&self, consumer: u64) -> Option<u64> {
        // `basic.get` is no subscriber, and a selector may have no values.
        let subscriber = self.subscribers.get(&consumer)?;
        let match_key = *subscriber.match_keys.first()?;
        let competitor = self.matcher.consumers_of(match_key).find(|other| other.order != consumer)?;
        (competitor.priority.0 >= subscriber.priority && !self.matcher.has_offer(match_key)).then_some(competitor.order)
    }

    /// Returns the first ready consumer under a match key that has a message to take, and the position of that message.
    fn first_match(&self, match_key: u64, search: &mut Search<'_>) -> Option<(ReadyConsumer, u64)> {
        self.matcher.consumers_of(match_key).find_map(|consumer| {
            // Ready consumers are subscribers, unless a damaged snapshot gave two consumers the same order. A restore does not
            // check that for a queue that gets its index later.
            let Subscriber { key, match_keys, .. } = self.subscribers.get(&consumer.order)?;
            let first = |match_key| search.first_offer(&self.matcher.offers, match_key, consumer.order, *key);
            Some((consumer, best_offer(consumer.order, match_keys, first)?))
        })
    }

    /// Returns a consumer with another selector that wants the message too and comes first, with its own next message.
    fn better_match(
        &self,
        (consumer, position): (ReadyConsumer, u64),
        search: &mut Search<'_>,
    ) -> Option<(ReadyConsumer, u64)> {
        let is_contested = |match_key: &u64| {
            self.matcher.consumers_of(*match_key).next().is_some_and(|first| first < consumer)
                && self.matcher.has_offer(*match_key)
        };
        let match_keys = self.match_keys_of(position).chain([MATCH_ALL]).filter(is_contested);
        match_keys
            .filter_map(|match_key| self.first_match(match_key, search))
            .min()
            .filter(|(other, _)| *other < consumer)
    }
}

impl Search<'_> {
    /// Returns the first offer under a match key that a consumer has not declined.
    fn first_offer(&mut self, offers: &Table<Offer, 3>, match_key: u64, order: u64, key: ConsumerKey) -> Option<Offer> {
        let accepts = |offer: &Offer| {
            step();
            !self.refusals.contains(&(offer.position, key))
        };
        let first = offers.with_first(match_key).next()?;
        if self.refusals.is_empty() || accepts(&first) {
            return Some(first);
        }
        let Some(skipped) = &mut self.skipped else {
            return offers.with_first(match_key).take(DECLINED_MAX).find(accepts);
        };
        let passed = skipped.of(match_key, order);
        while let Some(&rank) = passed.unseen.first() {
            let offer = offers.starting_at((match_key, rank)).next();
            if let Some(offer) = offer.filter(|offer| offer.rank == rank && accepts(offer)) {
                return Some(offer);
            }
            passed.unseen.pop_first();
        }
        for offer in offers.starting_at((match_key, passed.below)) {
            if accepts(&offer) {
                return Some(offer);
            }
            passed.below = offer.rank.saturating_add(1);
        }
        None
    }
}

/// Returns the position of the best of the first offers under the keys that a consumer wants, and that of its own groups.
fn best_offer(consumer: u64, wanted: &[u64], first: impl FnMut(u64) -> Option<Offer>) -> Option<u64> {
    let firsts = wanted.iter().copied().chain([owner_key(consumer)]).filter_map(first);
    firsts.min_by_key(|offer| offer.rank).map(|offer| offer.position)
}
