//! The log store as the layers above see it: a trait, implemented on RocksDB and, for tests, in memory.
//!
//! Every change goes through one ordered queue: the call returns at once, whatever the disk does, and its
//! [`Completion`] is called later (only [`LogStore::write_node_value`] waits). What is durable is a prefix of that
//! queue, with one exception: a checkpoint too large for one batch is written in parts beside later operations, of
//! which only those that rely on it wait.

use std::{fmt, ops::Range, sync::Arc};

use bytes::Bytes;
use capabilities::DataFormat;
use types::GroupId;

use crate::{
    Change, Error,
    keys::Tag,
    op::{InstallOp, Op},
};

/// Reports the result of one operation: called when the operation, and everything that it relies on, is durable, or
/// when it failed. The completion of an append is dropped without a call when that of a newer one answers for it
/// ([`LogStore::append`]). Runs on a thread of the store, as a rule, and must not block.
pub type Completion = Box<dyn FnOnce(Result<(), Error>) + Send>;

/// Reads a blob as [`LogStore::read_blob`] would have when the view was opened.
pub type BlobView = Arc<dyn Fn(GroupId, u64) -> Result<Option<Bytes>, Error> + Send + Sync>;

/// One entry of a group's log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogRecord {
    /// Raft log index.
    pub index: u64,
    /// The entry without its message bodies (term, leader, commands), in the encoding of the replication layer.
    pub head: Bytes,
    /// The message bodies; empty when the entry has none, or when they were deleted.
    pub blob: Bytes,
}

/// The readable part of a damaged log.
#[derive(Debug)]
pub struct ReadableHeads {
    /// The entries, without their bodies.
    pub records: Vec<LogRecord>,
    /// Set if there may be later ones that cannot be read.
    pub is_cut_off: bool,
}

/// The state of a group's machine at one log index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checkpoint {
    /// Facts about the state that the replication layer needs (last applied log id, membership), in its encoding.
    pub meta: Bytes,
    /// The machine's state, in pieces with unique keys.
    pub segments: Vec<(u64, Bytes)>,
}

/// A snapshot that is to replace a group's state. Its blobs were stored with [`LogStore::put_blobs`] before.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InstalledSnapshot {
    /// Index of the last log entry that the snapshot covers.
    pub up_to: u64,
    /// Log id of the last log entry that the snapshot covers, encoded as for [`LogStore::purge`].
    pub last_purged: Bytes,
    /// The state of the group's machine.
    pub checkpoint: Checkpoint,
    /// Indexes of the blobs that the state refers to, ascending.
    pub live: Vec<u64>,
}

/// What the store holds of a group when the group is opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GroupState {
    /// The vote that [`LogStore::save_vote`] stored last.
    pub vote: Option<Bytes>,
    /// The committed log id that [`LogStore::save_committed`] stored last.
    pub committed: Option<Bytes>,
    /// The log id up to which the log was purged, as last given to [`LogStore::purge`] or
    /// [`LogStore::install_snapshot`].
    pub last_purged: Option<Bytes>,
    /// Index of the first entry in the log; `None` when the log is empty.
    pub first_index: Option<u64>,
    /// The last entry in the log. Its blob is empty if it cannot be read.
    pub last: Option<LogRecord>,
    /// [`Checkpoint::meta`] of the current checkpoint.
    pub checkpoint: Option<Bytes>,
}

/// The result of one step of [`LogStore::verify`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verified {
    /// The size of what was read. Unit: bytes.
    pub bytes: usize,
    /// The position from which the next step goes on; `None` after the last.
    pub next: Option<Bytes>,
}

/// Stores logs, message bodies, votes and checkpoints of all groups of a node.
///
/// A change that is documented as "not synced" does not make the disk sync: it becomes durable with the next change
/// that does.
pub trait LogStore: fmt::Debug + Send + Sync + 'static {
    /// Takes a change into the store's queue. The methods that change a group, and [`LogStore::barrier`], make the
    /// change and call this one, so that a store need not implement them. A store implements either this method or
    /// all of those; the default passes the changes that another store forwards to those methods.
    ///
    /// # Panics
    /// When the store implements neither this method nor the one that made the change.
    fn queue_change(&self, change: Change) {
        change.dispatch(self);
    }

    /// Appends entries to a group's log. Indexes follow each other without gap; an append that does not follow the last entry
    /// is refused with [`Error::OutOfOrder`] and changes nothing.
    ///
    /// When several appends of one group become durable together, only the completion of the newest is called; the others are
    /// dropped. (openraft reads them as a watermark.)
    fn append(&self, group: GroupId, records: Vec<LogRecord>, done: Completion) {
        self.queue_change(Change::of::<Self>(Op::Append { group, records, done }));
    }

    /// Replaces the vote; `done` is called when it is durable.
    fn save_vote(&self, group: GroupId, vote: Bytes, done: Completion) {
        self.queue_change(Change::of::<Self>(Op::Value { group, tag: Tag::Vote, value: vote, done: Some(done) }));
    }

    /// Replaces the last committed log id. Not synced.
    fn save_committed(&self, group: GroupId, committed: Bytes) {
        self.queue_change(Change::of::<Self>(Op::Value { group, tag: Tag::Committed, value: committed, done: None }));
    }

    /// Removes log entries (heads and blobs) above `last_kept`, all when it is `None`.
    fn truncate_after(&self, group: GroupId, last_kept: Option<u64>, done: Completion) {
        self.queue_change(Change::of::<Self>(Op::Truncate { group, last_kept, done }));
    }

    /// Removes the heads of log entries up to and including `up_to`; blobs stay. Not synced.
    fn purge(&self, group: GroupId, up_to: u64, last_purged: Bytes) {
        self.queue_change(Change::of::<Self>(Op::Purge { group, up_to, last_purged }));
    }

    /// Removes the blobs of the entries with these indexes. Not synced.
    fn delete_blobs(&self, group: GroupId, indexes: Vec<u64>) {
        self.queue_change(Change::of::<Self>(Op::DeleteBlobs { group, indexes }));
    }

    /// Replaces blobs of committed entries with smaller or repaired ones. Not synced. The caller makes sure that none of them was
    /// given to [`LogStore::delete_blobs`] before. `freed_bytes` is by how much they have shrunk together, which tells
    /// the store when a compaction pays. A local group has no log, and adds its blobs in this way.
    fn replace_blobs(&self, group: GroupId, blobs: Vec<(u64, Bytes)>, freed_bytes: u64) {
        self.queue_change(Change::of::<Self>(Op::ReplaceBlobs { group, blobs, freed_bytes }));
    }

    /// Stores blobs of entries whose heads this node does not have, ahead of a snapshot that refers to them. Not
    /// synced. The blobs survive [`LogStore::truncate_after`], which openraft calls between the transfer and the
    /// installation; if the snapshot is never installed, the next [`LogStore::recover`] removes them.
    fn put_blobs(&self, group: GroupId, blobs: Vec<(u64, Bytes)>) {
        self.queue_change(Change::of::<Self>(Op::PutBlobs { group, blobs }));
    }

    /// Replaces the group's checkpoint in one atomic step. Segments may come in any order and are read back by ascending key.
    ///
    /// Blobs that this state no longer needs must have been given to [`LogStore::delete_blobs`] before (or be named in
    /// the checkpoint's meta): after a crash nobody else remembers them, and they would stay for ever.
    fn write_checkpoint(&self, group: GroupId, checkpoint: Checkpoint, done: Completion) {
        let install = InstallOp { group, checkpoint, snapshot: None, done };
        self.queue_change(Change::of::<Self>(Op::Install(Box::new(install))));
    }

    /// Replaces the group's state with a snapshot in one atomic, synced step. The snapshot's checkpoint becomes the
    /// current one. Heads up to and including `up_to` are removed, and so are blobs up to and including `up_to` that
    /// `live` does not name. Log entries above `up_to` stay: their append may have been acknowledged.
    fn install_snapshot(&self, group: GroupId, snapshot: InstalledSnapshot, done: Completion) {
        let install = InstallOp::from_snapshot(group, snapshot, done);
        self.queue_change(Change::of::<Self>(Op::Install(Box::new(install))));
    }

    /// Removes everything of the group: its log, bodies, vote and checkpoint. The group may begin anew afterwards.
    fn forget(&self, group: GroupId, done: Completion) {
        self.queue_change(Change::of::<Self>(Op::Forget { group, done }));
    }

    /// Calls `done` when everything that was queued before is durable.
    fn barrier(&self, done: Completion) {
        self.queue_change(Change::of::<Self>(Op::Barrier { done }));
    }

    /// Reads what the store holds of a group, and removes the blobs of a snapshot transfer that was not finished.
    /// Called when the group is opened, before any other call for it.
    ///
    /// # Errors
    /// When the disk fails, or what is read is damaged or has a gap.
    fn recover(&self, group: GroupId) -> Result<GroupState, Error>;

    /// Reads entries in order, at least one when the range is not empty, and no more than about `max_bytes`. Finds an
    /// entry only once the store's writer has written it, so the caller keeps what it appended until
    /// [`LogStore::append`] completes.
    ///
    /// # Errors
    /// When an entry of the range is missing, or the disk fails. After [`Error::Body`], the heads can still be read.
    fn read_log(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error>;

    /// Reads entries as [`LogStore::read_log`] does, but leaves their blobs empty: a machine that is restored needs
    /// none of them.
    ///
    /// # Errors
    /// As [`LogStore::read_log`].
    fn read_heads(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        let records = self.read_log(group, range, max_bytes)?;
        Ok(records.into_iter().map(|record| LogRecord { blob: Bytes::new(), ..record }).collect())
    }

    /// Reads one entry's blob; `None` when the entry has none, or when it was deleted.
    ///
    /// # Errors
    /// When the blob cannot be read. That does not stop the store.
    fn read_blob(&self, group: GroupId, index: u64) -> Result<Option<Bytes>, Error>;

    /// Opens a view of the blobs that are written by now, without waiting for the disk. Their space is not freed while
    /// it is open. Returns `None` if the store has no views.
    fn view_blobs(&self) -> Option<BlobView> {
        None
    }

    /// Reads the group's current checkpoint; `None` when there is none.
    ///
    /// # Errors
    /// When the disk fails or a segment is missing.
    fn read_checkpoint(&self, group: GroupId) -> Result<Option<Checkpoint>, Error>;

    /// Reads a value that belongs to the node and not to a group (identity, founding record).
    ///
    /// # Errors
    /// When the disk fails.
    fn read_node_value(&self, name: &str) -> Result<Option<Bytes>, Error>;

    /// Replaces a value that belongs to the node and not to a group. Blocks until the value is durable, so it is called
    /// only where a thread may block.
    ///
    /// # Errors
    /// When the disk fails.
    fn write_node_value(&self, name: &str, value: Bytes) -> Result<(), Error>;

    /// Returns the format to which the store was raised.
    fn format(&self) -> DataFormat {
        DataFormat::default()
    }

    /// Raises the store's format, so that versions that cannot read it do not open the store. Blocks until that is durable.
    /// A store that no other version opens has nothing to do.
    ///
    /// # Errors
    /// When the disk fails.
    fn raise_format(&self, _format: DataFormat) -> Result<(), Error> {
        Ok(())
    }

    /// Reads about `max_bytes` of the logs, votes, checkpoints and node values, and checks their checksums. `from` is
    /// [`Verified::next`] of the step before, or empty.
    ///
    /// # Errors
    /// When something cannot be read. Damage stops the store.
    fn verify(&self, _from: &[u8], _max_bytes: usize) -> Result<Verified, Error> {
        Ok(Verified::default())
    }

    /// Opens the stores that this node has set aside, for reading. They may be damaged, or of another cluster. May take
    /// seconds.
    fn set_aside_stores(&self) -> Vec<Arc<dyn LogStore>> {
        Vec::new()
    }

    /// Drops cached copies of the store's files, so that the next reads come from the disk.
    fn evict_caches(&self) {}

    /// Returns whether a file with blobs is known to be missing or cut short. Reads no blob.
    fn lacks_blob_files(&self) -> bool {
        false
    }

    /// Stops the store because of damage that its user has found, and cannot repair.
    fn fail(&self, _error: Error) {}

    /// Whether the store is in memory, so that no call ever waits for a disk.
    fn is_in_memory(&self) -> bool {
        false
    }

    /// Number of bytes that wait to be written. The store itself sets no limit: callers that append or send blobs hold
    /// back above a limit of their own, without blocking a thread.
    fn queued_bytes(&self) -> usize;

    /// Whether the free disk space just suffices for what the store has taken in already, and for freeing space. Callers that can put off
    /// further data do so.
    fn is_full(&self) -> bool {
        false
    }

    /// Milliseconds for which work has waited without a completed sync; zero when nothing waits.
    fn stalled_ms(&self) -> u64;
}
