//! The store in memory, for tests and simulation: what is not synced yet is kept apart, so that a crash can lose any suffix.
//!
//! It reads and answers as [`RocksStore`](crate::RocksStore) does; a property test compares the two.

mod state;

use std::{
    collections::VecDeque,
    fmt,
    ops::Range,
    sync::atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use capabilities::DataFormat;
use parking_lot::Mutex;
use types::GroupId;

use self::state::State;
use crate::{
    Change, Checkpoint, Error, GroupState, LogRecord, LogStore,
    done::{Done, newest_appends},
    keys,
    op::Op,
};

/// When queued operations become durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncMode {
    /// At once: an operation's completion is called before the call that queued it returns.
    Immediate,
    /// When [`SimStore::sync`] or [`SimStore::sync_some`] is called.
    Manual,
}

/// A way in which a disk loses a blob.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlobDamage {
    /// Reading it fails.
    Unreadable,
    /// It is gone, as if it had been deleted.
    Missing,
}

/// A [`LogStore`] in memory, with crashes and failing syncs on demand.
pub struct SimStore {
    mode: SyncMode,
    stalled_ms: AtomicU64,
    disk: Mutex<SimDisk>,
}

#[derive(Default)]
struct SimDisk {
    /// What a crash leaves.
    durable: State,
    /// What reads see: the durable state with all that is pending.
    written: State,
    pending: VecDeque<Op>,
    format: DataFormat,
    fail_next_sync: bool,
    failure: Option<Error>,
}

impl SimStore {
    /// Makes an empty store.
    pub fn new(mode: SyncMode) -> Self {
        SimStore { mode, stalled_ms: AtomicU64::new(0), disk: Mutex::default() }
    }

    /// Number of operations that are not durable yet.
    pub fn pending(&self) -> usize {
        self.disk.lock().pending.len()
    }

    /// Returns whether somebody waits for one of them. Only then does a real store sync.
    pub fn is_awaited(&self) -> bool {
        self.disk.lock().pending.iter().any(Op::waits)
    }

    /// Makes everything durable and calls the completions; returns how many operations that were.
    pub fn sync(&self) -> usize {
        self.sync_some(usize::MAX)
    }

    /// Makes the oldest pending operations durable, at most this many, and calls their completions as for one sync;
    /// returns how many operations that were.
    pub fn sync_some(&self, operations: usize) -> usize {
        let (count, completions, failure) = self.disk.lock().sync(operations);
        completions.into_iter().for_each(|done| done.call(failure.as_ref()));
        count
    }

    /// Simulates a crash and a restart: of the pending operations only the oldest `keep` are found afterwards. No
    /// completion is called. The store goes on as if it were opened again; a failed sync is forgotten.
    pub fn crash(&self, keep: usize) {
        // Completions may hold anything; they are dropped when the lock is not held any more.
        let lost = self.disk.lock().crash(keep);
        drop(lost);
    }

    /// Deletes everything, as if the store were on a new disk.
    pub fn wipe(&self) {
        let mut disk = self.disk.lock();
        let lost = disk.crash(0);
        disk.durable = State::default();
        disk.written = State::default();
        drop(disk);
        drop(lost);
    }

    /// Returns another store with what is durable in this one, as a backup of the disk would be.
    pub fn backup(&self) -> SimStore {
        let backup = SimStore::new(self.mode);
        backup.restore(self);
        backup
    }

    /// Replaces everything with what is durable in another store.
    pub fn restore(&self, backup: &SimStore) {
        let durable = backup.disk.lock().durable.clone();
        self.disk.lock().durable = durable;
        self.crash(0);
    }

    /// Lets the next sync that has something to do fail: all completions report an error from then on, until a
    /// [`SimStore::crash`].
    pub fn fail_next_sync(&self) {
        self.disk.lock().fail_next_sync = true;
    }

    /// Damages a blob until it is written again. Returns false, and changes nothing, if no such blob is durable.
    pub fn damage_blob(&self, group: GroupId, index: u64, damage: BlobDamage) -> bool {
        let mut disk = self.disk.lock();
        let is_damaged = disk.durable.damage_blob(group, index, damage);
        if is_damaged {
            // A pending write of the blob replaces the damaged one.
            let SimDisk { durable, written, pending, .. } = &mut *disk;
            *written = durable.clone();
            pending.iter().for_each(|op| drop(written.apply(op)));
        }
        is_damaged
    }

    /// Sets what [`LogStore::stalled_ms`] answers from now on.
    pub fn set_stalled_ms(&self, stalled_ms: u64) {
        self.stalled_ms.store(stalled_ms, Ordering::Relaxed);
    }

    /// Whether a sync has failed since the last crash.
    pub fn has_failed(&self) -> bool {
        self.disk.lock().failure.is_some()
    }

    /// Injects a bug for tests: calls the completions of the oldest operations, at most this many, without making them
    /// durable.
    pub fn pretend_sync(&self, operations: usize) {
        let completions = self.disk.lock().pretend(operations);
        completions.into_iter().for_each(|done| done.call(None));
    }

    /// Indexes of the first and the last entry of a group's log; `None` when it is empty.
    pub fn log_bounds(&self, group: GroupId) -> Option<(u64, u64)> {
        self.read(|state| state.log_bounds(group))
    }

    fn queue(&self, op: Op) {
        {
            let mut disk = self.disk.lock();
            if disk.failure.is_none() {
                // A refused append changes nothing, here as in the durable state, where the refusal is answered.
                drop(disk.written.apply(&op));
            }
            disk.pending.push_back(op);
        }
        if self.mode == SyncMode::Immediate {
            self.sync();
        }
    }

    fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.disk.lock().written)
    }
}

impl SimDisk {
    fn sync(&mut self, operations: usize) -> (usize, Vec<Done>, Option<Error>) {
        let count = operations.min(self.pending.len());
        if count > 0 && std::mem::take(&mut self.fail_next_sync) {
            self.failure.get_or_insert_with(|| Error::disk("syncing the simulated disk", "injected"));
        }
        // After a failure there is no more order to keep: everything that waits fails.
        let count = if self.failure.is_some() { self.pending.len() } else { count };
        let mut completions = Vec::new();
        for op in self.pending.drain(..count) {
            let applied = if self.failure.is_some() { Ok(()) } else { self.durable.apply(&op) };
            completions.extend(op.into_done().map(|done| match (applied, done) {
                (Err(error), Done::Append(_, done) | Done::Each(done)) => Done::Refused(done, error),
                (_, done) => done,
            }));
        }
        (count, newest_appends(completions), self.failure.clone())
    }

    fn pretend(&mut self, operations: usize) -> Vec<Done> {
        newest_appends(self.pending.iter_mut().take(operations).filter_map(Op::take_done).collect())
    }

    fn crash(&mut self, keep: usize) -> VecDeque<Op> {
        let keep = if self.failure.is_some() { 0 } else { keep };
        for op in self.pending.iter().take(keep) {
            drop(self.durable.apply(op));
        }
        self.durable.forget_memory();
        self.written = self.durable.clone();
        self.fail_next_sync = false;
        self.failure = None;
        std::mem::take(&mut self.pending)
    }
}

impl LogStore for SimStore {
    fn queue_change(&self, change: Change) {
        self.queue(change.op);
    }

    fn recover(&self, group: GroupId) -> Result<GroupState, Error> {
        let (state, orphans) = self.read(|state| state.recover(group))?;
        if orphans {
            self.queue(Op::DropOrphans { group });
        }
        Ok(state)
    }

    fn read_log(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        self.read(|state| state.read_log(group, range, max_bytes))
    }

    fn read_heads(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        self.read(|state| state.read(group, range, max_bytes, |_| Ok(None)))
    }

    fn read_blob(&self, group: GroupId, index: u64) -> Result<Option<Bytes>, Error> {
        self.read(|state| state.blob(group, index))
    }

    fn view_blobs(&self) -> Option<crate::BlobView> {
        let state = self.read(State::clone);
        Some(std::sync::Arc::new(move |group, index| state.blob(group, index)))
    }

    fn read_checkpoint(&self, group: GroupId) -> Result<Option<Checkpoint>, Error> {
        Ok(self.read(|state| state.checkpoint(group)))
    }

    fn read_node_value(&self, name: &str) -> Result<Option<Bytes>, Error> {
        Ok(self.read(|state| state.node_value(&keys::node_value(name))))
    }

    fn format(&self) -> DataFormat {
        self.disk.lock().format
    }

    fn raise_format(&self, format: DataFormat) -> Result<(), Error> {
        let mut disk = self.disk.lock();
        disk.format = disk.format.at_least(format);
        Ok(())
    }

    fn write_node_value(&self, name: &str, value: Bytes) -> Result<(), Error> {
        self.queue(Op::NodeValue { key: keys::node_value(name), value, done: Box::new(drop) });
        // Whoever writes it waits for it, in any mode.
        self.sync();
        self.disk.lock().failure.clone().map_or(Ok(()), Err)
    }

    fn fail(&self, error: Error) {
        self.disk.lock().failure.get_or_insert(error);
    }

    fn is_in_memory(&self) -> bool {
        true
    }

    fn queued_bytes(&self) -> usize {
        self.disk.lock().pending.iter().map(Op::queued_bytes).sum()
    }

    fn stalled_ms(&self) -> u64 {
        self.stalled_ms.load(Ordering::Relaxed)
    }
}

impl fmt::Debug for SimStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimStore").field("mode", &self.mode).field("pending", &self.pending()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
