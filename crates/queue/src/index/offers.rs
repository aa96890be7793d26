//! Matches the messages that can be delivered with the consumers that can take one, by their terms.

use std::{cmp::Reverse, collections::BTreeSet};

use types::{ConsumerKey, Timestamp};

use super::{ANY, Index};
use crate::{consumers::Consumer, rows::Rows, steps::step};

/// A consumer gets nothing that lies behind this many messages which it has declined, since each delivery passes over them.
const DECLINED_MAX: usize = 1024;

/// The position of a message, and a consumer that has declined it.
type Refusals = BTreeSet<(u64, ConsumerKey)>;

#[derive(Clone, Debug, Default)]
pub(super) struct Offers {
    /// Term, rank and position.
    pub(super) rows: Rows<3>,
    /// The consumers with capacity, under each of their terms.
    pub(super) takers: BTreeSet<(u64, Taker)>,
    /// The terms that may have both an offer and a taker. Empty between log entries.
    pub(super) pending: BTreeSet<u64>,
}

/// A consumer. The least is served first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Taker {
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
    /// Ascending.
    pub(crate) terms: Vec<u64>,
}

/// Returns the term under which the ordered groups of a consumer are offered.
pub(super) fn owner_term(consumer: u64) -> u64 {
    ANY + 1 + consumer
}

/// Undoes [`owner_term`].
pub(super) fn owner_of(term: u64) -> u64 {
    term.wrapping_sub(ANY + 1)
}

impl Subscriber {
    pub(super) fn wants(&self, terms: &Rows<2>, position: u64) -> bool {
        self.column.is_none() || terms.with_first(position).any(|[_, term]| self.terms.binary_search(&term).is_ok())
    }

    fn taker(&self, order: u64) -> Taker {
        Taker { priority: Reverse(self.priority), turn: self.turn, order }
    }

    /// Returns the terms under which it is listed while it has capacity.
    fn taken_terms(&self, order: u64, is_ordered: bool) -> impl Iterator<Item = u64> + '_ {
        self.terms.iter().copied().chain(is_ordered.then(|| owner_term(order)))
    }
}

impl Offers {
    pub(super) fn post(&mut self, term: u64, rank: u64, position: u64) {
        self.rows.insert([term, rank, position]);
        if !self.pending.contains(&term) && self.takers_of(term).next().is_some() {
            self.pending.insert(term);
        }
    }

    pub(super) fn retract(&mut self, term: u64, rank: u64) {
        self.rows.remove((term, rank));
    }

    fn enlist(&mut self, term: u64, taker: Taker) {
        self.takers.insert((term, taker));
        self.pending.insert(term);
    }

    fn has_any(&self, term: u64) -> bool {
        self.rows.with_first(term).next().is_some()
    }

    fn takers_of(&self, term: u64) -> impl Iterator<Item = Taker> + '_ {
        let least = Taker { priority: Reverse(i64::MAX), turn: 0, order: 0 };
        self.takers
            .range((term, least)..)
            .take_while(move |(other, _)| *other == term)
            .map(|(_, taker)| *taker)
            .inspect(|_| step())
    }
}

impl Index {
    /// Adds a consumer, with its column and values if it has a selector.
    pub(crate) fn subscribe(&mut self, consumer: &Consumer, selector: Option<(u8, &[u64])>) {
        let mut terms = match selector {
            Some((column, values)) => values.iter().map(|value| self.term(column, *value)).collect(),
            None => vec![ANY],
        };
        terms.sort_unstable();
        let column = selector.map(|(column, _)| column);
        let subscriber = Subscriber {
            key: consumer.key,
            priority: consumer.options.priority,
            turn: self.take_turn(),
            column,
            terms,
        };
        self.subscribers.insert(consumer.order, subscriber);
        self.set_taking(consumer.order, consumer.capacity() > 0);
    }

    /// Removes a consumer. `unacked` has the positions of the messages by which it may own groups.
    pub(crate) fn unsubscribe(&mut self, consumer: u64, unacked: impl Iterator<Item = u64>, now: Timestamp) {
        self.set_taking(consumer, false);
        if let Some(column) = self.subscribers.remove(&consumer).and_then(|subscriber| subscriber.column) {
            self.leave_column(column, now);
            if self.owned.contains_key(&owner_term(consumer)) {
                // A restored index has no selector for it, so its groups are offered anew without one.
                let groups: BTreeSet<u64> = unacked
                    .filter(|position| self.absent.get(position).is_some_and(|absence| absence.is_owned))
                    .filter_map(|position| Some(self.entry(position)?.group))
                    .collect();
                groups.into_iter().for_each(|group| self.refresh(group));
            }
        }
    }

    /// Notes whether a consumer has capacity.
    pub(crate) fn set_taking(&mut self, order: u64, is_taking: bool) {
        let Some(subscriber) = self.subscribers.get(&order) else { return };
        let taker = subscriber.taker(order);
        for term in subscriber.taken_terms(order, self.is_ordered) {
            if is_taking {
                self.offers.enlist(term, taker);
            } else {
                self.offers.takers.remove(&(term, taker));
            }
        }
    }

    /// Puts a consumer that was served behind the others.
    pub(crate) fn rotate(&mut self, consumer: u64, is_taking: bool) {
        let turn = self.take_turn();
        let Some(subscriber) = self.subscribers.get_mut(&consumer) else { return };
        let before = subscriber.taker(consumer);
        subscriber.turn = turn;
        for term in subscriber.taken_terms(consumer, self.is_ordered) {
            self.offers.takers.remove(&(term, before));
            if is_taking {
                self.offers.enlist(term, Taker { turn, ..before });
            }
        }
    }

    pub(crate) fn has_pending(&self) -> bool {
        !self.offers.pending.is_empty()
    }

    /// Has all terms looked at again, or none.
    pub(crate) fn set_all_pending(&mut self, are_pending: bool) {
        self.offers.pending.clear();
        if are_pending {
            self.offers.pending.extend(self.offers.takers.iter().map(|(term, _)| *term));
        }
    }

    /// Returns the next consumer to serve, and the position of its message.
    pub(crate) fn next_match(&mut self, refusals: &Refusals) -> Option<(ConsumerKey, u64)> {
        while let Some(&term) = self.offers.pending.first() {
            if self.offers.has_any(term)
                && let Some(mut found) = self.first_taker(term, refusals)
            {
                while !self.columns.is_empty()
                    && let Some(better) = self.better_taker(found, refusals)
                {
                    found = better;
                }
                let (taker, position) = found;
                return Some((self.subscribers.get(&taker.order)?.key, position));
            }
            self.offers.pending.pop_first();
        }
        None
    }

    /// Returns the position of the next message for a session's `basic.get`.
    pub(crate) fn next_for_getter(&self, order: u64) -> Option<u64> {
        self.first_offer(order, &[ANY], |_| true)
    }

    /// Returns a consumer like this one that has capacity, if no free group is left for it.
    pub(super) fn idle_rival(&self, consumer: u64) -> Option<u64> {
        let subscriber = self.subscribers.get(&consumer)?;
        let term = *subscriber.terms.first()?;
        let rival = self.offers.takers_of(term).find(|taker| taker.order != consumer)?;
        (rival.priority.0 >= subscriber.priority && !self.offers.has_any(term)).then_some(rival.order)
    }

    fn first_taker(&self, term: u64, refusals: &Refusals) -> Option<(Taker, u64)> {
        self.offers.takers_of(term).find_map(|taker| {
            let Subscriber { key, terms, .. } = self.subscribers.get(&taker.order)?;
            Some((taker, self.first_offer(taker.order, terms, |position| !refusals.contains(&(position, *key)))?))
        })
    }

    /// Returns a consumer with another selector that wants the message too and comes first, with its own next message.
    fn better_taker(&self, (taker, position): (Taker, u64), refusals: &Refusals) -> Option<(Taker, u64)> {
        let is_contested = |term: &u64| {
            self.offers.takers_of(*term).next().is_some_and(|first| first < taker) && self.offers.has_any(*term)
        };
        let terms = self.terms_of(position).chain([ANY]).filter(is_contested);
        terms.filter_map(|term| self.first_taker(term, refusals)).min().filter(|(other, _)| *other < taker)
    }

    fn first_offer(&self, consumer: u64, wanted: &[u64], accepts: impl Fn(u64) -> bool) -> Option<u64> {
        let first =
            |term| self.offers.rows.with_first(term).take(DECLINED_MAX).find(|[_, _, position]| accepts(*position));
        let firsts = wanted.iter().copied().chain([owner_term(consumer)]).filter_map(first);
        firsts.min_by_key(|[_, rank, _]| *rank).map(|[_, _, position]| position)
    }
}
