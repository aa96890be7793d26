//! A disk in memory that can hang, and that can be full of what waits.

use std::{
    ops::Range,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
};

use bytes::Bytes;
use parking_lot::Mutex;
use storage::{
    BlobView, Change, Checkpoint, Completion, Error, GroupState, InstalledSnapshot, LogRecord, LogStore,
    sim::{BlobDamage, SimStore, SyncMode},
};
use types::GroupId;

type Held = Box<dyn FnOnce(&SimStore) + Send>;

/// The disk.
pub(crate) struct Gate {
    store: SimStore,
    /// What waits while the disk hangs.
    held: Mutex<Option<Vec<Held>>>,
    /// The completions of the barriers that hang; `None` while barriers complete.
    barriers: Mutex<Option<Vec<Completion>>>,
    full: AtomicBool,
    has_no_room: AtomicBool,
    installed: AtomicUsize,
    fails: AtomicBool,
}

impl Default for Gate {
    fn default() -> Self {
        Gate {
            store: SimStore::new(SyncMode::Immediate),
            held: Mutex::default(),
            barriers: Mutex::default(),
            full: AtomicBool::new(false),
            has_no_room: AtomicBool::new(false),
            installed: AtomicUsize::new(0),
            fails: AtomicBool::new(false),
        }
    }
}

impl std::fmt::Debug for Gate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Gate").field("store", &self.store).finish_non_exhaustive()
    }
}

impl Gate {
    /// Damages a blob that the disk has.
    pub(crate) fn damage(&self, group: GroupId, index: u64, damage: BlobDamage) {
        assert!(self.store.damage_blob(group, index, damage));
    }

    /// The process is gone, with what it waited for.
    pub(crate) fn restart(&self) {
        drop(self.held.lock().take());
        self.store.crash(usize::MAX);
    }

    /// Returns a copy of what is on the disk.
    pub(crate) fn backup(&self) -> SimStore {
        self.store.backup()
    }

    /// Puts a copy back.
    pub(crate) fn restore(&self, backup: &SimStore) {
        self.store.restore(backup);
    }

    /// From now on nothing is written and nothing completes.
    pub(crate) fn hang(&self) {
        self.held.lock().get_or_insert_default();
    }

    /// From now on no barrier completes. Entries and votes are still written, so elections can end.
    pub(crate) fn hang_barriers(&self) {
        self.barriers.lock().get_or_insert_default();
    }

    /// The disk works again, on what has waited first.
    pub(crate) fn resume(&self) {
        let barriers = self.barriers.lock().take();
        barriers.into_iter().flatten().for_each(|done| self.barrier(done));
        let mut held = self.held.lock();
        for write in held.take().unwrap_or_default() {
            write(&self.store);
        }
    }

    pub(crate) fn held(&self) -> usize {
        self.held.lock().as_ref().map_or(0, Vec::len)
    }

    /// Whether so much waits for the disk that no more should come.
    pub(crate) fn set_full(&self, full: bool) {
        self.full.store(full, Ordering::SeqCst);
    }

    /// Whether there is no room on the disk for more than was taken in.
    pub(crate) fn set_no_room(&self, has_none: bool) {
        self.has_no_room.store(has_none, Ordering::SeqCst);
    }

    /// Whether no checkpoint can be written.
    pub(crate) fn fail_checkpoints(&self, fails: bool) {
        self.fails.store(fails, Ordering::SeqCst);
    }

    /// Snapshots that were installed.
    pub(crate) fn installed(&self) -> usize {
        self.installed.load(Ordering::SeqCst)
    }

    fn write(&self, write: impl FnOnce(&SimStore) + Send + 'static) {
        let mut held = self.held.lock();
        match held.as_mut() {
            Some(held) => held.push(Box::new(write)),
            // Under the lock, so that it is written after what has waited.
            None => write(&self.store),
        }
    }
}

impl LogStore for Gate {
    fn queue_change(&self, change: Change) {
        self.write(move |store| store.queue_change(change));
    }

    fn barrier(&self, done: Completion) {
        if let Some(barriers) = self.barriers.lock().as_mut() {
            return barriers.push(done);
        }
        self.write(move |store| store.barrier(done));
    }

    fn write_checkpoint(&self, group: GroupId, checkpoint: Checkpoint, done: Completion) {
        if self.fails.load(Ordering::SeqCst) {
            return done(Err(Error::Closed));
        }
        self.write(move |store| store.write_checkpoint(group, checkpoint, done));
    }

    fn install_snapshot(&self, group: GroupId, snapshot: InstalledSnapshot, done: Completion) {
        self.installed.fetch_add(1, Ordering::SeqCst);
        self.write(move |store| store.install_snapshot(group, snapshot, done));
    }

    fn recover(&self, group: GroupId) -> Result<GroupState, Error> {
        self.store.recover(group)
    }

    fn read_heads(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        self.store.read_heads(group, range, max_bytes)
    }

    fn read_log(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        self.store.read_log(group, range, max_bytes)
    }

    fn read_blob(&self, group: GroupId, index: u64) -> Result<Option<Bytes>, Error> {
        self.store.read_blob(group, index)
    }

    fn view_blobs(&self) -> Option<BlobView> {
        self.store.view_blobs()
    }

    fn read_checkpoint(&self, group: GroupId) -> Result<Option<Checkpoint>, Error> {
        self.store.read_checkpoint(group)
    }

    fn read_node_value(&self, name: &str) -> Result<Option<Bytes>, Error> {
        self.store.read_node_value(name)
    }

    fn format(&self) -> capabilities::DataFormat {
        self.store.format()
    }

    fn raise_format(&self, format: capabilities::DataFormat) -> Result<(), Error> {
        self.store.raise_format(format)
    }

    fn write_node_value(&self, name: &str, value: Bytes) -> Result<(), Error> {
        self.store.write_node_value(name, value)
    }

    fn queued_bytes(&self) -> usize {
        if self.full.load(Ordering::SeqCst) { usize::MAX } else { self.store.queued_bytes() }
    }

    fn is_full(&self) -> bool {
        self.has_no_room.load(Ordering::SeqCst)
    }

    fn is_in_memory(&self) -> bool {
        true
    }

    fn stalled_ms(&self) -> u64 {
        // It is not said for how long; long enough.
        if self.held.lock().as_ref().is_some_and(|held| !held.is_empty()) { 10_000 } else { 0 }
    }
}
