//! The one budget of memory that the [entry caches](EntryCache) of all groups of a node share.
//!
//! When the caches together exceed it, what was added longest ago is evicted, whichever group it belongs to. So a busy
//! group takes the memory over from groups that have become quiet.
//!
//! An entry is also evicted once a whole budget of entries has been appended after it, even if the caches have dropped
//! those again. It may be a slice of a network buffer that it shares with them, and keeps all of that in memory.

use std::sync::{
    Arc, Weak,
    atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
};

use parking_lot::Mutex;

use super::entry_cache::EntryCache;

/// The budget until the node has set one that follows from its memory limit. Unit: bytes.
const LIMIT_DEFAULT: usize = 256 * 1024 * 1024;
/// An eviction frees this part of the budget beyond what it must, so that not every new entry looks at all caches.
const SLACK_DIVISOR: usize = 16;

/// The limit and the use of memory of all entry caches of a node.
#[derive(Debug)]
pub struct CacheBudget {
    /// Unit: bytes.
    limit: AtomicUsize,
    /// What the caches hold, including entries that are not durable and cannot be evicted. Unit: bytes.
    used: AtomicUsize,
    /// The size of all entries that were ever appended to the caches. Its value at an addition is the position of that
    /// addition. Unit: bytes.
    appended: AtomicU64,
    /// Durable entries before this position have been evicted.
    evicted_up_to: AtomicU64,
    /// The position at the last call of [`CacheBudget::expire`].
    expiring: AtomicU64,
    /// Locked before any of the caches.
    caches: Mutex<Vec<Weak<EntryCache>>>,
}

impl Default for CacheBudget {
    fn default() -> Self {
        let (used, appended, evicted_up_to, caches) = Default::default();
        CacheBudget {
            limit: AtomicUsize::new(LIMIT_DEFAULT),
            used,
            appended,
            evicted_up_to,
            expiring: AtomicU64::new(0),
            caches,
        }
    }
}

impl CacheBudget {
    /// Makes an empty cache that shares this budget.
    pub(crate) fn new_cache(self: &Arc<Self>) -> Arc<EntryCache> {
        let cache = Arc::new(EntryCache::within(Arc::clone(self)));
        let mut caches = self.caches.lock();
        caches.retain(|cache| cache.strong_count() > 0);
        caches.push(Arc::downgrade(&cache));
        cache
    }

    /// Sets the limit, and evicts what exceeds it. Unit: bytes.
    pub fn set_limit(&self, bytes: usize) {
        self.limit.store(bytes, Relaxed);
        self.enforce();
    }

    /// Evicts what was added before the previous call, so that an idle node returns its memory.
    pub fn expire(&self) {
        // Advancing the position separates blobs that were read before this call from those read after it.
        let first_kept = self.expiring.swap(self.appended.fetch_add(1, Relaxed) + 1, Relaxed);
        for cache in self.caches.lock().iter().filter_map(Weak::upgrade) {
            while cache.oldest_addition().is_some_and(|position| position < first_kept) {
                cache.evict_oldest();
            }
        }
    }

    /// Returns the position that the next addition gets.
    pub(super) fn position(&self) -> u64 {
        self.appended.load(Relaxed)
    }

    /// Returns what the caches hold. Unit: bytes.
    pub fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    /// Counts an entry that a cache has appended, and returns its position. Unit: bytes.
    pub(super) fn add_entry(&self, bytes: usize) -> u64 {
        self.used.fetch_add(bytes, Relaxed);
        self.appended.fetch_add(as_u64(bytes), Relaxed)
    }

    /// Counts blobs that a cache keeps, and returns their position. Unit: bytes.
    pub(super) fn add_blobs(&self, bytes: usize) -> u64 {
        self.used.fetch_add(bytes, Relaxed);
        self.position()
    }

    /// Counts what a cache has dropped. Unit: bytes.
    pub(super) fn release(&self, bytes: usize) {
        self.used.fetch_sub(bytes, Relaxed);
    }

    /// Evicts from all caches if they exceed the limit. The caller must not hold the lock of a cache.
    pub(super) fn enforce(&self) {
        let (limit, appended) = (self.limit.load(Relaxed), self.appended.load(Relaxed));
        if self.used() <= limit && appended.saturating_sub(self.evicted_up_to.load(Relaxed)) <= as_u64(limit) {
            return;
        }
        // Another thread that is at it does the work.
        let Some(caches) = self.caches.try_lock() else { return };
        let with_age = |cache: Arc<EntryCache>| Some((cache.oldest_addition()?, cache));
        let mut caches: Vec<_> = caches.iter().filter_map(Weak::upgrade).filter_map(with_age).collect();
        let target = limit - limit / SLACK_DIVISOR;
        let too_old = appended.saturating_sub(as_u64(target));
        self.evicted_up_to.store(too_old, Relaxed);
        while let Some(oldest) = (0..caches.len()).min_by_key(|at| caches[*at].0)
            && (self.used() > target || caches[oldest].0 < too_old)
        {
            let (_, cache) = caches.swap_remove(oldest);
            cache.evict_oldest();
            caches.extend(with_age(cache));
        }
    }
}

fn as_u64(bytes: usize) -> u64 {
    u64::try_from(bytes).expect("a size fits 64 bits")
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use openraft::EntryPayload;
    use types::{Blob, BlobBuilder, RecordParts};

    use super::*;
    use crate::{
        log_codec::log_id,
        raft_types::{Batch, Entry},
    };

    const KIB: usize = 1024;

    fn budget(limit: usize) -> Arc<CacheBudget> {
        let budget = Arc::new(CacheBudget::default());
        budget.set_limit(limit);
        budget
    }

    /// Appends entries that count as 1 KiB each.
    fn append(cache: &EntryCache, indexes: std::ops::Range<u64>) {
        let batch = Batch { head: Bytes::from(vec![0; KIB - 128]), blob: Blob::default() };
        for index in indexes {
            cache.append(&[Entry { log_id: log_id(1, 1, index), payload: EntryPayload::Normal(batch.clone()) }]);
        }
    }

    fn fill(cache: &EntryCache, count: u64) {
        append(cache, 1..count + 1);
        cache.durable(count);
    }

    fn kept(cache: &EntryCache) -> usize {
        cache.range(0..u64::MAX, usize::MAX).1.len()
    }

    #[test]
    fn any_number_of_groups_stays_within_the_budget_and_the_latest_keep_their_entries() {
        let budget = budget(160 * KIB);
        let caches: Vec<_> = (0..24).map(|_| budget.new_cache()).collect();
        for cache in &caches {
            fill(cache, 100);
            assert!(budget.used() <= 160 * KIB);
        }
        assert_eq!((kept(&caches[0]), kept(&caches[21]), kept(&caches[23])), (0, 0, 100));
        assert_eq!(budget.used(), caches.iter().map(|cache| kept(cache) * KIB).sum::<usize>());
    }

    #[test]
    fn a_lower_limit_empties_quiet_caches_but_for_entries_that_are_not_durable() {
        let budget = budget(1000 * KIB);
        let (one, other) = (budget.new_cache(), budget.new_cache());
        fill(&one, 100);
        append(&one, 101..104);
        fill(&other, 100);
        budget.set_limit(0);
        assert_eq!((kept(&one), kept(&other), budget.used()), (3, 0, 3 * KIB));
        assert_eq!(one.range(0..200, usize::MAX).0, 101);
    }

    #[test]
    fn entries_of_a_quiet_group_are_evicted_after_a_budget_of_traffic_in_other_groups() {
        let budget = budget(100 * KIB);
        let (quiet, busy) = (budget.new_cache(), budget.new_cache());
        fill(&quiet, 1);
        for (entries, left) in [(60, 1), (60, 0)] {
            fill(&busy, entries);
            busy.reset(0);
            assert_eq!(kept(&quiet), left);
        }
    }

    #[test]
    fn durable_entries_and_loaded_blobs_expire_in_the_second_round() {
        let budget = budget(1000 * KIB);
        let cache = budget.new_cache();
        fill(&cache, 10);
        cache.keep_loaded(7, Blob::default());
        budget.expire();
        append(&cache, 11..16);
        cache.durable(13);
        assert_eq!(kept(&cache), 15);
        for left in [5, 2, 2] {
            budget.expire();
            assert_eq!((kept(&cache), budget.used(), cache.loaded(7)), (left, left * KIB, None));
        }
    }

    #[test]
    fn what_is_truncated_reset_or_dropped_counts_no_more() {
        let budget = budget(1000 * KIB);
        let caches = [(); 3].map(|()| budget.new_cache());
        caches.iter().for_each(|cache| fill(cache, 10));
        let [truncated, reset, dropped] = caches;
        truncated.truncate_after(Some(4));
        reset.reset(50);
        drop(dropped);
        assert_eq!(budget.used(), 4 * KIB);
    }

    #[test]
    fn blobs_that_were_read_ahead_count_and_are_evicted() {
        let mut blob = BlobBuilder::default();
        blob.push(&RecordParts { exchange: b"", routing_key: b"", properties: b"", body: &[vec![0; KIB].into()] });
        let blob = blob.finish();
        let budget = budget(4 * KIB);
        let cache = budget.new_cache();
        for index in 1..=4 {
            cache.keep_loaded(index, blob.clone());
            assert!(cache.loaded(1).is_some());
        }
        assert_eq!([2, 3, 4].map(|index| cache.loaded(index).is_some()), [false, true, true]);
        cache.delete_blobs(&[1, 3, 4]);
        assert_eq!(budget.used(), 0);
    }
}
