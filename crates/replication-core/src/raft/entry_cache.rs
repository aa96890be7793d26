//! The latest entries of one group's log, in memory: those that were appended and are not durable yet, and those that
//! are soon read to be applied, replicated or delivered. It also keeps the blobs that were read from the store, since
//! each has the next messages of a backlog.
//!
//! Entries that the store has not completed are never evicted, so a read that misses here finds its entry in the store.
//! The caches of all groups share [one budget](CacheBudget).

mod loaded;

use std::{collections::VecDeque, ops::Range, sync::Arc};

use openraft::EntryPayload;
use parking_lot::Mutex;
use types::Blob;

use self::loaded::LoadedBlobs;
use super::{cache_budget::CacheBudget, copies::Copies};
use crate::raft_types::Entry;

/// Most bytes of durable entries that one group keeps, however large the budget is. Unit: bytes.
pub(crate) const CACHE_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The list of entries keeps memory for this many, however few it has.
const CAPACITY_MIN: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct EntryCache {
    inner: Mutex<Inner>,
    budget: Arc<CacheBudget>,
    /// The followers whose caches have these entries too.
    pub(crate) copies: Arc<Copies>,
}

#[derive(Debug, Default)]
struct Inner {
    /// Each with its position among the additions to all caches.
    entries: VecDeque<(u64, Entry)>,
    /// The size of the entries. Unit: bytes.
    bytes: usize,
    durable: u64,
    loaded: LoadedBlobs,
}

impl EntryCache {
    pub(super) fn within(budget: Arc<CacheBudget>) -> Self {
        EntryCache { inner: Mutex::default(), budget, copies: Arc::default() }
    }

    /// Adds appended entries; they follow each other without a gap.
    pub(crate) fn append(&self, entries: &[Entry]) {
        let mut inner = self.inner.lock();
        for entry in entries {
            let follows = inner.entries.back().is_none_or(|(_, last)| last.log_id.index + 1 == entry.log_id.index);
            if !follows {
                inner.clear(&self.budget);
            }
            inner.bytes += size(entry);
            inner.entries.push_back((self.budget.add_entry(size(entry)), entry.clone()));
        }
        inner.keep_own_limit(&self.budget);
        drop(inner);
        self.budget.enforce();
    }

    /// Notes that everything up to `index` is in the store.
    pub(crate) fn durable(&self, index: u64) {
        let mut inner = self.inner.lock();
        inner.durable = inner.durable.max(index);
        inner.keep_own_limit(&self.budget);
        drop(inner);
        self.budget.enforce();
    }

    /// Forgets entries above `last_kept`.
    pub(crate) fn truncate_after(&self, last_kept: Option<u64>) {
        let mut inner = self.inner.lock();
        while inner.entries.back().is_some_and(|(_, entry)| last_kept.is_none_or(|kept| entry.log_id.index > kept)) {
            if let Some((_, entry)) = inner.entries.pop_back() {
                inner.bytes -= size(&entry);
                self.budget.release(size(&entry));
            }
        }
        let last = last_kept.unwrap_or(0);
        inner.durable = inner.durable.min(last);
    }

    /// Forgets all entries, because the log up to `index` was read from the store or replaced by a snapshot.
    pub(crate) fn reset(&self, index: u64) {
        let mut inner = self.inner.lock();
        inner.clear(&self.budget);
        inner.durable = index;
    }

    /// Returns the part of the range that is in the cache, which is its end, and the index where that part begins: the
    /// entries before it are in the store. Returns at most about `bytes_max` bytes, but at least one entry.
    pub(crate) fn range(&self, range: Range<u64>, bytes_max: usize) -> (u64, Vec<Entry>) {
        let inner = self.inner.lock();
        let Some(first) = inner.entries.front().map(|(_, entry)| entry.log_id.index) else {
            return (range.end, Vec::new());
        };
        let from = range.start.max(first);
        let Ok(skip) = usize::try_from(from - first) else { return (range.end, Vec::new()) };
        let mut bytes = 0;
        let mut found = Vec::new();
        for (_, entry) in inner.entries.iter().skip(skip).take_while(|(_, entry)| entry.log_id.index < range.end) {
            bytes += size(entry);
            if bytes > bytes_max && !found.is_empty() {
                break;
            }
            found.push(entry.clone());
        }
        (from.min(range.end), found)
    }

    /// The blob of an entry, when it is here.
    pub(crate) fn blob(&self, index: u64) -> Option<Blob> {
        let inner = self.inner.lock();
        let first = inner.entries.front()?.1.log_id.index;
        let at = usize::try_from(index.checked_sub(first)?).ok()?;
        match &inner.entries.get(at)?.1.payload {
            EntryPayload::Normal(batch) if !batch.blob.as_bytes().is_empty() => Some(batch.blob.clone()),
            EntryPayload::Normal(_) | EntryPayload::Blank | EntryPayload::Membership(_) => None,
        }
    }

    /// Drops the blobs of entries whose messages are all gone. Their heads stay, as they do in the store.
    pub(crate) fn delete_blobs(&self, indexes: &[u64]) {
        let mut inner = self.inner.lock();
        indexes.iter().for_each(|index| inner.loaded.remove(*index, &self.budget));
        let Some(first) = inner.entries.front().map(|(_, entry)| entry.log_id.index) else { return };
        let mut freed = 0;
        for at in indexes.iter().filter_map(|index| usize::try_from(index.checked_sub(first)?).ok()) {
            if let Some((_, Entry { payload: EntryPayload::Normal(batch), .. })) = inner.entries.get_mut(at) {
                freed += std::mem::take(&mut batch.blob).as_bytes().len();
            }
        }
        inner.bytes -= freed;
        self.budget.release(freed);
    }

    /// Keeps a blob that was read from the store, until it is deleted or the budget evicts it.
    pub(crate) fn keep_loaded(&self, index: u64, blob: Blob) {
        self.inner.lock().loaded.insert(index, blob, &self.budget);
        self.budget.enforce();
    }

    /// Returns such a blob, which then is the last to be evicted.
    pub(crate) fn loaded(&self, index: u64) -> Option<Blob> {
        self.inner.lock().loaded.get(index, &self.budget)
    }

    /// Drops such a blob, so that it is read again.
    pub(crate) fn forget_loaded(&self, index: u64) {
        self.inner.lock().loaded.remove(index, &self.budget);
    }

    /// Returns the position of the oldest addition that can be evicted.
    pub(super) fn oldest_addition(&self) -> Option<u64> {
        self.inner.lock().oldest_addition()
    }

    /// Evicts that addition.
    pub(super) fn evict_oldest(&self) {
        let mut inner = self.inner.lock();
        if inner.loaded.oldest_use() == inner.oldest_addition() {
            inner.loaded.evict(&self.budget);
        } else {
            inner.evict_entry(&self.budget);
        }
    }
}

impl Drop for EntryCache {
    fn drop(&mut self) {
        self.inner.get_mut().clear(&self.budget);
    }
}

impl Inner {
    fn clear(&mut self, budget: &CacheBudget) {
        self.entries = VecDeque::new();
        while self.loaded.evict(budget) {}
        budget.release(std::mem::take(&mut self.bytes));
    }

    fn oldest_addition(&self) -> Option<u64> {
        let entry = self.entries.front().filter(|(_, entry)| entry.log_id.index <= self.durable);
        self.loaded.oldest_use().into_iter().chain(entry.map(|(addition, _)| *addition)).min()
    }

    fn keep_own_limit(&mut self, budget: &CacheBudget) {
        while self.bytes > CACHE_BYTES_MAX && self.evict_entry(budget) {}
    }

    /// Evicts the first entry if it is durable; returns whether it was.
    fn evict_entry(&mut self, budget: &CacheBudget) -> bool {
        let Some((_, entry)) = self.entries.front().filter(|(_, entry)| entry.log_id.index <= self.durable) else {
            return false;
        };
        self.bytes -= size(entry);
        budget.release(size(entry));
        self.entries.pop_front();
        if self.entries.capacity() > 4 * self.entries.len().max(CAPACITY_MIN) {
            self.entries.shrink_to(2 * self.entries.len().max(CAPACITY_MIN));
        }
        true
    }
}

/// What an entry costs in memory, about. Unit: bytes.
pub(crate) fn size(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(batch) => batch.head.len() + batch.blob.as_bytes().len() + 128,
        EntryPayload::Blank | EntryPayload::Membership(_) => 128,
    }
}

#[cfg(test)]
mod tests;
