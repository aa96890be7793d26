//! The messages that links have brought into this group, so that none is taken twice (ADR 0059).
//!
//! Beyond each of the limits here, a message that is sent again may be taken again. None is ever skipped wrongly.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use types::{QueueId, Timestamp};

use crate::frozen::{RECEIPT_REJECTIONS_MAX, RECEIPT_RUNS_MAX, RECEIPTS_MAX, UNUSED_RECEIPT_MS};

/// The receipts of all sources.
#[derive(Clone, Debug, Default)]
pub(crate) struct Receipts(BTreeMap<u64, Arc<Receipt>>);

/// The messages that have come from one source.
#[derive(Clone, Debug, Default)]
pub(crate) struct Receipt {
    pub(crate) used_at: Timestamp,
    /// Zero if it is unknown, or if several tenants use the source.
    pub(crate) tenant: u64,
    /// The first and the last position of each run of messages that at least one queue has taken. Runs do not touch.
    pub(crate) runs: BTreeMap<u64, u64>,
    /// The full queues that have rejected one of those messages, by its position.
    pub(crate) rejections: BTreeSet<(u64, QueueId)>,
}

impl Receipts {
    /// Removes the receipt of a source, or makes room for a new one. It is to be [put back](Self::put).
    pub(crate) fn take(&mut self, source: u64, tenant: u64, now: Timestamp) -> Receipt {
        if let Some(known) = self.0.remove(&source) {
            let tenant = if known.tenant == tenant { tenant } else { 0 };
            return Receipt { used_at: now, tenant, ..Arc::unwrap_or_clone(known) };
        }
        self.0.retain(|_, receipt| receipt.used_at.plus_ms(UNUSED_RECEIPT_MS) > now);
        if self.0.len() >= RECEIPTS_MAX {
            self.evict();
        }
        Receipt { used_at: now, tenant, ..Receipt::default() }
    }

    fn evict(&mut self) {
        let mut counts: BTreeMap<u64, usize> = BTreeMap::new();
        for receipt in self.0.values() {
            *counts.entry(receipt.tenant).or_default() += 1;
        }
        let victim = self.iter().min_by_key(|(_, receipt)| (Reverse(counts[&receipt.tenant]), receipt.used_at));
        if let Some((source, _)) = victim {
            self.0.remove(&source);
        }
    }

    pub(crate) fn put(&mut self, source: u64, receipt: Receipt) {
        self.0.insert(source, Arc::new(receipt));
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn contains(&self, source: u64) -> bool {
        self.0.contains_key(&source)
    }

    /// Takes over another table's receipt of a source.
    pub(crate) fn copy_row(&mut self, other: &Receipts, source: u64) {
        if let Some(receipt) = other.0.get(&source) {
            self.0.insert(source, Arc::clone(receipt));
        }
    }

    /// Returns all receipts with their sources, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &Receipt)> {
        self.0.iter().map(|(source, receipt)| (*source, &**receipt))
    }
}

impl Receipt {
    /// Returns whether the message at that position is still to be offered to that queue.
    pub(crate) fn is_new(&self, position: u64, queue: QueueId) -> bool {
        !self.has(position) || self.rejections.contains(&(position, queue))
    }

    /// Notes that a queue has taken a message, and which others have rejected it.
    pub(crate) fn note(&mut self, position: u64, rejected_by: &[QueueId]) {
        let earlier = (position, QueueId(0))..=(position, QueueId(u64::MAX));
        while let Some(&rejection) = self.rejections.range(earlier.clone()).next() {
            self.rejections.remove(&rejection);
        }
        let is_known = self.has(position);
        if !is_known && self.rejections.len() + rejected_by.len() > RECEIPT_REJECTIONS_MAX {
            return;
        }
        self.rejections.extend(rejected_by.iter().map(|queue| (position, *queue)));
        if !is_known {
            self.add(position);
        }
    }

    fn has(&self, position: u64) -> bool {
        self.runs.range(..=position).next_back().is_some_and(|(_, last)| position <= *last)
    }

    fn add(&mut self, position: u64) {
        let last = position.checked_add(1).and_then(|next| self.runs.remove(&next)).unwrap_or(position);
        match self.runs.range_mut(..position).next_back() {
            Some((_, before)) if *before + 1 == position => *before = last,
            _ => drop(self.runs.insert(position, last)),
        }
        if self.runs.len() > RECEIPT_RUNS_MAX {
            self.runs.pop_first();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_merge_in_any_order_and_the_lowest_are_forgotten() {
        let mut receipt = Receipt::default();
        [3, 1, u64::MAX, 0, 2, 2].into_iter().for_each(|position| receipt.note(position, &[]));
        assert_eq!(receipt.runs, [(0, 3), (u64::MAX, u64::MAX)].into());
        (5..10_000).for_each(|half| receipt.note(half * 2, &[]));
        assert_eq!(receipt.runs.len(), RECEIPT_RUNS_MAX);
        assert_eq!([0, 19_997, 19_998].map(|position| receipt.is_new(position, QueueId(1))), [true, true, false]);
    }

    #[test]
    fn a_message_whose_rejection_has_no_room_stays_new() {
        let mut receipt = Receipt::default();
        (0..20_000).for_each(|position| receipt.note(position, &[QueueId(2)]));
        assert_eq!(receipt.rejections.len(), RECEIPT_REJECTIONS_MAX);
        assert!((0..20_000).all(|position| receipt.is_new(position, QueueId(2))));
    }

    #[test]
    fn a_tenant_evicts_only_its_own_sources() {
        let mut receipts = Receipts::default();
        let (quiet, greedy) = (1, 2);
        let uses = [(0, quiet), (1, quiet)].into_iter().chain((1..4200).map(|source| (source, greedy)));
        for (source, tenant) in uses {
            let receipt = receipts.take(source, tenant, Timestamp(source));
            receipts.put(source, receipt);
        }
        assert_eq!([0, 1, 2].map(|source| receipts.contains(source)), [true, true, false]);
    }

    #[test]
    fn unused_sources_make_room_for_new_ones() {
        let mut receipts = Receipts::default();
        let mut use_at = |source, ms| {
            let receipt = receipts.take(source, 0, Timestamp(ms));
            receipts.put(source, receipt);
            (receipts.0.len(), receipts.0.keys().next().copied())
        };
        (0..4096).for_each(|source| assert_eq!(use_at(source, source).1, Some(0)));
        assert_eq!(use_at(5000, 5000), (RECEIPTS_MAX, Some(1)));
        assert_eq!(use_at(6000, 4999 + UNUSED_RECEIPT_MS), (2, Some(5000)));
    }
}
