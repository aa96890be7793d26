//! The message bodies of the in-memory queues. Above a budget, the oldest move to the node's store.
//!
//! They are stored under the local group's id, are not replicated, and are dropped at the next start. A blob stays in
//! memory until the store has written it, so a reader finds it in one place or the other.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use storage::{LogStore, packed::unpack};
use tokio::{
    sync::{Notify, oneshot},
    time::Instant,
};
use types::GroupId;

use crate::queues::effects::Blobs;

/// The budget of a node with ample memory. Unit: bytes.
const BUDGET_MAX: usize = 256 * 1024 * 1024;

/// The size of the blobs that are written at once, and the smallest budget. Unit: bytes.
const STEP_BYTES: usize = 4 * 1024 * 1024;

/// The memory of a blob beside its content. Unit: bytes.
const BLOB_OVERHEAD: usize = 96;

/// How long the group waits for the disk after a batch. A disk that hangs must not stop the in-memory queues.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// A blob that cannot be read for this long is lost. No other node has a copy.
const UNREADABLE_MAX: Duration = Duration::from_secs(30);

/// Message bodies by the number of their batch. A blob that was trimmed may be packed.
#[derive(Debug)]
pub struct LocalBodies {
    group: GroupId,
    store: Arc<dyn LogStore>,
    budget: AtomicUsize,
    /// Changes of the store are queued under this lock, so that they keep the order of the changes here.
    state: Mutex<State>,
    has_grown: Notify,
    has_shrunk: Notify,
}

#[derive(Debug, Default)]
struct State {
    resident: BTreeMap<u64, Bytes>,
    resident_bytes: usize,
    /// The blobs that the store has, or is writing.
    stored: BTreeSet<u64>,
    /// Those of them whose last read failed, with the time of the first failure.
    unreadable: BTreeMap<u64, Instant>,
    is_retry_due: bool,
}

impl State {
    fn evict(&mut self, index: u64) {
        self.unreadable.remove(&index);
        if let Some(blob) = self.resident.remove(&index) {
            self.resident_bytes -= blob.len() + BLOB_OVERHEAD;
        }
    }
}

impl LocalBodies {
    pub(crate) fn new(group: GroupId, store: Arc<dyn LogStore>) -> Self {
        LocalBodies {
            group,
            store,
            budget: AtomicUsize::new(BUDGET_MAX),
            state: Mutex::default(),
            has_grown: Notify::new(),
            has_shrunk: Notify::new(),
        }
    }

    /// Sets the budget to a sixteenth of the node's memory limit. Unit: bytes.
    pub fn follow_limit(&self, limit: Option<u64>) {
        let budget = limit.and_then(|limit| usize::try_from(limit / 16).ok()).unwrap_or(BUDGET_MAX);
        self.budget.store(budget.clamp(STEP_BYTES, BUDGET_MAX), Relaxed);
        self.has_grown.notify_one();
    }

    /// Adds a blob, or replaces it with its trimmed form.
    pub(crate) fn insert(&self, index: u64, blob: Bytes) {
        let mut state = self.state.lock();
        state.evict(index);
        state.resident_bytes += blob.len() + BLOB_OVERHEAD;
        state.resident.insert(index, blob);
        if state.stored.remove(&index) {
            self.store.delete_blobs(self.group, vec![index]);
        }
        if state.resident_bytes > self.budget.load(Relaxed) {
            self.has_grown.notify_one();
        }
    }

    /// Returns the memory of the bodies. Unit: bytes.
    pub fn resident_bytes(&self) -> usize {
        self.state.lock().resident_bytes
    }

    /// Slows the publishers to the speed of the disk while the bodies take twice their budget.
    pub(crate) async fn wait_for_room(&self) {
        let is_behind = || self.resident_bytes() / 2 > self.budget.load(Relaxed) && !self.store.is_full();
        if !is_behind() {
            return;
        }
        let mut deadline = pin!(tokio::time::sleep(WAIT_MAX));
        while is_behind() {
            tokio::select! {
                biased;
                () = &mut deadline => return,
                () = self.has_shrunk.notified() => {}
            }
        }
    }

    /// Moves blobs to the store, until the future is dropped.
    pub(crate) async fn run(self: Arc<Self>) {
        // A store that fails stops the node by itself.
        self.store.forget(self.group, Box::new(drop));
        loop {
            self.has_grown.notified().await;
            while self.spill().await {}
        }
    }

    /// Moves the oldest blobs if the budget is exceeded. Returns whether it has.
    async fn spill(&self) -> bool {
        if self.resident_bytes() <= self.budget.load(Relaxed) || self.store.is_full() {
            return false;
        }
        let indexes = self.write_oldest();
        let (sender, written) = oneshot::channel();
        self.store.barrier(Box::new(move |result| drop(sender.send(result))));
        if !matches!(written.await, Ok(Ok(()))) {
            return false;
        }
        let mut state = self.state.lock();
        for index in indexes {
            // It may have been trimmed meanwhile.
            if state.stored.contains(&index) {
                state.evict(index);
            }
        }
        self.has_shrunk.notify_one();
        true
    }

    /// Returns whether a read has failed since the last call, so that its consumers have to ask again.
    pub(crate) fn take_retry(&self) -> bool {
        std::mem::take(&mut self.state.lock().is_retry_due)
    }

    fn read_stored(&self, index: u64) -> Result<Option<Bytes>, storage::Error> {
        let read = self.store.read_blob(self.group, index);
        let mut state = self.state.lock();
        let Err(error) = &read else {
            state.unreadable.remove(&index);
            return read;
        };
        if state.unreadable.is_empty() {
            tracing::error!(
                cause = error.with_cause(),
                "cannot read spilled messages of in-memory queues, trying again"
            );
        }
        state.unreadable.entry(index).or_insert_with(Instant::now);
        state.is_retry_due = true;
        read
    }

    fn write_oldest(&self) -> Vec<u64> {
        let mut state = self.state.lock();
        let (mut blobs, mut bytes) = (Vec::new(), 0);
        for (index, blob) in &state.resident {
            if bytes >= STEP_BYTES {
                break;
            }
            bytes += blob.len() + BLOB_OVERHEAD;
            blobs.push((*index, unpack(blob.clone()).unwrap_or_default()));
        }
        let indexes: Vec<u64> = blobs.iter().map(|(index, _)| *index).collect();
        state.stored.extend(&indexes);
        self.store.replace_blobs(self.group, blobs, 0);
        indexes
    }
}

impl Blobs for LocalBodies {
    fn resident(&self, index: u64) -> Option<Bytes> {
        let blob = self.state.lock().resident.get(&index).cloned();
        blob.and_then(unpack)
    }

    fn read(&self, index: u64) -> Result<Option<Bytes>, storage::Error> {
        // The trimmer may bring the blob back into memory during the first attempt.
        for _ in 0..2 {
            if let Some(blob) = self.resident(index) {
                return Ok(Some(blob));
            }
            if let Some(blob) = self.read_stored(index)? {
                return Ok(Some(blob));
            }
        }
        Ok(None)
    }

    fn delete(&self, mut indexes: Vec<u64>) {
        let mut state = self.state.lock();
        indexes.iter().for_each(|index| state.evict(*index));
        indexes.retain(|index| state.stored.remove(index));
        if !indexes.is_empty() {
            self.store.delete_blobs(self.group, indexes);
        }
    }

    fn may_recover(&self, index: u64) -> bool {
        self.state.lock().unreadable.get(&index).is_some_and(|since| since.elapsed() < UNREADABLE_MAX)
    }

    fn is_in_memory(&self) -> bool {
        self.store.is_in_memory() || self.state.lock().stored.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use types::NodeId;

    use super::*;
    use crate::bodies::tests::{blob, replica};

    #[tokio::test(start_paused = true)]
    async fn bodies_above_the_budget_move_to_the_store_until_they_are_trimmed_or_deleted() {
        let (store, group) = (replica().0, GroupId::local(NodeId(1)));
        let bodies = LocalBodies::new(group, store.clone());
        bodies.follow_limit(Some(0));
        let large = |index| blob(index, 1 << 20).as_bytes().clone();
        (1..=10).for_each(|index| bodies.insert(index, large(index)));

        while bodies.spill().await {}
        assert!(bodies.resident_bytes() <= STEP_BYTES);
        assert!(bodies.resident(1).is_none() && bodies.resident(10).is_some());
        assert!((1..=10).all(|index| bodies.read(index).unwrap() == Some(large(index))));

        assert!(store.damage_blob(group, 2, storage::sim::BlobDamage::Unreadable));
        assert!(bodies.read(2).is_err() && bodies.may_recover(2) && bodies.take_retry());
        tokio::time::advance(UNREADABLE_MAX).await;
        assert!(!bodies.may_recover(2));

        let trimmed = blob(1, 10).as_bytes().clone();
        bodies.insert(1, trimmed.clone());
        assert_eq!(bodies.read(1).unwrap(), Some(trimmed));

        bodies.delete((1..=10).collect());
        assert_eq!(bodies.resident_bytes(), 0);
        assert!((1..=10).all(|index| store.read_blob(group, index).unwrap().is_none()));
    }
}
