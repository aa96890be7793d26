//! The last message of each routing key.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{Bound, ControlFlow},
};

use types::{ShortStr, Timestamp};

use super::{
    Quota, Record,
    seek::{Comparison, compare},
};
use crate::{
    PEEKED_MAX, Peeked,
    frozen::{Budget, RETAINED_SCAN_MAX},
    machine::NEVER,
    number,
    queue::Work,
};

/// The size of the messages at which a scan ends. Unit: bytes.
const PAGE_BYTES: u64 = 1024 * 1024;
/// About the memory of one message, beside its key. Unit: bytes.
const ENTRY_BYTES: usize = 128;

/// The retained messages of a queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Retention {
    pub(crate) quota: Quota,
    by_key: BTreeMap<ShortStr, Retained>,
    by_expiry: BTreeSet<(Timestamp, ShortStr)>,
    bytes: u64,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Retained {
    pub(crate) record: Record,
    pub(crate) expires_at: Timestamp,
}

/// Replaces or, without a record, removes the message of a key.
#[derive(Clone, Debug)]
pub(crate) struct RetainedChange {
    pub(crate) key: ShortStr,
    pub(crate) record: Option<Record>,
    pub(crate) ttl_ms: Option<u64>,
}

impl Retention {
    pub(crate) fn count(&self) -> u64 {
        number::count(self.by_key.len())
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&ShortStr, &Retained)> {
        self.by_key.iter()
    }

    /// Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        crate::stats::memory::sum(self.by_key.keys(), |key| ENTRY_BYTES + key.len())
    }

    pub(super) fn next_due(&self) -> Timestamp {
        self.by_expiry.first().map_or(NEVER, |(at, _)| *at)
    }

    /// Returns false, and keeps the last message, if the new one would grow the state beyond the quota.
    pub(crate) fn apply(
        &mut self,
        RetainedChange { key, record, ttl_ms }: RetainedChange,
        work: &mut Work<'_>,
    ) -> bool {
        if let Some(record) = record.filter(|record| !self.has_room_for(&key, record.size)) {
            record.release(work);
            return false;
        }
        self.remove(key.clone(), work);
        let expires_at = ttl_ms.map_or(NEVER, |ms| work.latest.plus_ms(ms));
        record.is_none_or(|record| self.insert(key, Retained { record, expires_at }))
    }

    /// Adds a message. Returns false if its key had one, which only a damaged snapshot can cause.
    pub(crate) fn insert(&mut self, key: ShortStr, retained: Retained) -> bool {
        self.bytes += u64::from(retained.record.size);
        self.by_expiry.extend((retained.expires_at != NEVER).then(|| (retained.expires_at, key.clone())));
        self.by_key.insert(key, retained).is_none()
    }

    pub(super) fn expire(&mut self, budget: &mut Budget, work: &mut Work<'_>) {
        while budget.has_some()
            && let Some((_, key)) = self.by_expiry.first().filter(|(at, _)| *at <= work.now)
        {
            budget.spend(1);
            self.remove(key.clone(), work);
        }
    }

    /// Returns the next page of matches, for one pattern after the other.
    pub(crate) fn scan(&self, patterns: &[ShortStr], mut from: &[u8]) -> Peeked {
        let mut page = Peeked::default();
        let mut budget = Budget::of(RETAINED_SCAN_MAX);
        let mut bytes = 0;
        for pattern in patterns {
            let mut count = 0;
            page.next_key = self.walk(pattern.as_bytes(), std::mem::take(&mut from), &mut budget, |_, record| {
                if page.messages.len() == PEEKED_MAX || bytes >= PAGE_BYTES {
                    return ControlFlow::Break(());
                }
                count += 1;
                bytes += u64::from(record.size);
                page.messages.push(record.at);
                ControlFlow::Continue(())
            });
            page.counts.push(count);
            if page.next_key.is_some() {
                break;
            }
        }
        page
    }

    /// Deletes the next page of matches.
    pub(crate) fn delete(&mut self, pattern: &[u8], from: &[u8], work: &mut Work<'_>) -> Peeked {
        let mut keys = Vec::new();
        let mut budget = Budget::of(RETAINED_SCAN_MAX);
        let next_key = self.walk(pattern, from, &mut budget, |key, _| {
            keys.push(key.clone());
            ControlFlow::Continue(())
        });
        let count = u32::try_from(keys.len()).expect("the budget is small");
        keys.into_iter().for_each(|key| self.remove(key, work));
        Peeked { next_key, counts: vec![count], ..Peeked::default() }
    }

    /// Visits the matches, and returns the key at which it was stopped. It seeks over the keys that cannot match, as a walk of a
    /// trie would.
    fn walk(
        &self,
        pattern: &[u8],
        from: &[u8],
        budget: &mut Budget,
        mut visit: impl FnMut(&ShortStr, Record) -> ControlFlow<()>,
    ) -> Option<ShortStr> {
        let seek = |from: &[u8]| self.by_key.range::<[u8], _>((Bound::Included(from), Bound::Unbounded));
        let mut candidates = seek(from);
        loop {
            let (key, retained) = candidates.next()?;
            match compare(pattern, key.as_bytes()) {
                Comparison::End => return None,
                _ if !budget.has_some() => return Some(key.clone()),
                Comparison::Match => {
                    if visit(key, retained.record).is_break() {
                        return Some(key.clone());
                    }
                }
                Comparison::Next => {}
                Comparison::Seek(next) => candidates = seek(&next),
            }
            budget.spend(1);
        }
    }

    fn has_room_for(&self, key: &ShortStr, size: u32) -> bool {
        let old = self.by_key.get(key).map(|old| old.record.size);
        let growth = size.saturating_sub(old.unwrap_or(0));
        (old.is_some() || self.count() < self.quota.messages)
            && (growth == 0 || self.bytes + u64::from(growth) <= self.quota.bytes)
    }

    fn remove(&mut self, key: ShortStr, work: &mut Work<'_>) {
        if let Some(old) = self.by_key.remove(&key) {
            self.by_expiry.remove(&(old.expires_at, key));
            self.bytes -= u64::from(old.record.size);
            old.record.release(work);
        }
    }
}
