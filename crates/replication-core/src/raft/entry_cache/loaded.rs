//! The blobs of one group that were read from the store, in the order of their last use.

use lru::LruCache;
use types::Blob;

use crate::raft::cache_budget::CacheBudget;

/// The memory of a blob beside its content. Unit: bytes.
const BLOB_OVERHEAD: usize = 192;

/// Blobs by the index of their entry. They count towards the budget, which also evicts them.
#[derive(Debug)]
pub(super) struct LoadedBlobs(LruCache<u64, Loaded>);

#[derive(Debug)]
struct Loaded {
    blob: Blob,
    /// The budget's position at its last use.
    used_at: u64,
}

impl Default for LoadedBlobs {
    fn default() -> Self {
        LoadedBlobs(LruCache::unbounded())
    }
}

impl LoadedBlobs {
    pub(super) fn insert(&mut self, index: u64, blob: Blob, budget: &CacheBudget) {
        self.remove(index, budget);
        let used_at = budget.add_blobs(size(&blob));
        self.0.put(index, Loaded { blob, used_at });
    }

    pub(super) fn get(&mut self, index: u64, budget: &CacheBudget) -> Option<Blob> {
        let loaded = self.0.get_mut(&index)?;
        loaded.used_at = budget.position();
        Some(loaded.blob.clone())
    }

    pub(super) fn remove(&mut self, index: u64, budget: &CacheBudget) {
        if let Some(loaded) = self.0.pop(&index) {
            budget.release(size(&loaded.blob));
        }
    }

    /// Returns the position of the blob that is evicted next.
    pub(super) fn oldest_use(&self) -> Option<u64> {
        self.0.peek_lru().map(|(_, loaded)| loaded.used_at)
    }

    /// Evicts the least recently used blob. Returns false if there is none.
    pub(super) fn evict(&mut self, budget: &CacheBudget) -> bool {
        let Some((_, loaded)) = self.0.pop_lru() else { return false };
        budget.release(size(&loaded.blob));
        if self.0.is_empty() {
            // The table does not shrink by itself.
            *self = LoadedBlobs::default();
        }
        true
    }
}

fn size(blob: &Blob) -> usize {
    blob.as_bytes().len() + BLOB_OVERHEAD
}
