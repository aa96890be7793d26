//! RocksDB as the threads see it: batches, syncs, and the few reads of the writer.

use std::{
    ffi::CStr,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
};

use rocksdb::{
    ColumnFamily, DB, ErrorKind, Options as RocksOptions, ReadOptions, WaitForCompactOptions, WriteBatch, WriteOptions,
    statistics::Ticker,
};
use types::GroupId;

use super::{ballast::Ballast, chain, classify, mark::SyncMark, space::Sizes};
use crate::{
    Error, Fault,
    keys::{self, CurrentCheckpoint, Tag},
};

/// The database with what is needed to write to it.
pub(crate) struct Disk {
    pub(super) db: DB,
    /// The options that the database was opened with. They hold its statistics.
    pub(super) options: RocksOptions,
    /// Size of what one compaction writes, about. Unit: bytes.
    pub(super) compaction_bytes: u64,
    /// The number of open views.
    pub(super) views: AtomicUsize,
    pub(super) ballast: Ballast,
    pub(super) root_reserve: super::space::RootReserve,
    /// The number of reads of bodies that have met damage.
    pub(super) failed_bodies: AtomicU64,
    unsynced: WriteOptions,
    /// `None` for a database that is only read.
    mark: Option<SyncMark>,
    /// The number of the last batch that was written. Only one thread writes.
    batches: AtomicU64,
    pub(super) fault: Option<Arc<dyn Fault>>,
}

/// Handles of the column families.
#[derive(Clone, Copy)]
pub(crate) struct Families<'a> {
    pub(crate) default: &'a ColumnFamily,
    pub(crate) log: &'a ColumnFamily,
    pub(crate) body: &'a ColumnFamily,
    pub(crate) meta: &'a ColumnFamily,
    pub(crate) checkpoint: &'a ColumnFamily,
}

impl<'a> Families<'a> {
    /// All families.
    pub(super) fn all(&self) -> [&'a ColumnFamily; 5] {
        [self.default, self.log, self.body, self.meta, self.checkpoint]
    }
}

impl Disk {
    pub(super) fn new(
        db: DB,
        options: RocksOptions,
        mark: Option<SyncMark>,
        sizes: Sizes,
        batches: u64,
        fault: Option<Arc<dyn Fault>>,
    ) -> Self {
        let mut unsynced = WriteOptions::default();
        unsynced.set_sync(false);
        // Keys of a group ascend within a batch, so that each insert can start where the last one ended.
        unsynced.set_memtable_insert_hint_per_batch(true);
        let compaction_bytes = u64::try_from(sizes.compaction).expect("a size fits 64 bits");
        Disk {
            ballast: Ballast::new(db.path()),
            root_reserve: super::space::RootReserve::new(db.path()),
            db,
            options,
            compaction_bytes,
            views: AtomicUsize::new(0),
            failed_bodies: AtomicU64::new(0),
            unsynced,
            mark,
            batches: AtomicU64::new(batches),
            fault,
        }
    }

    pub(crate) fn families(&self) -> Families<'_> {
        let family = |name| self.db.cf_handle(name).expect("every family was opened");
        Families {
            default: family(keys::CF_DEFAULT),
            log: family(keys::CF_LOG),
            body: family(keys::CF_BODY),
            meta: family(keys::CF_META),
            checkpoint: family(keys::CF_CHECKPOINT),
        }
    }

    /// Writes the batch to the log and the memtables, without a sync.
    pub(crate) fn write(&self, mut batch: WriteBatch) -> Result<(), Error> {
        const WRITE: &str = "writing to the log of the store";
        if let Some(fault) = &self.fault {
            fault.before_write().map_err(|e| Error::disk(WRITE, e))?;
        }
        if batch.is_empty() {
            return Ok(());
        }
        let number = self.batches.load(Ordering::Relaxed) + 1;
        chain::link(&mut batch, number);
        self.db.write_opt(batch, &self.unsynced).map_err(|e| classify::of_write(WRITE, &e))?;
        self.batches.store(number, Ordering::Release);
        Ok(())
    }

    /// Makes everything that was written durable.
    pub(crate) fn sync(&self) -> Result<(), Error> {
        const SYNC: &str = "syncing the log of the store";
        if let Some(fault) = &self.fault {
            fault.before_sync().map_err(|e| Error::disk(SYNC, e))?;
        }
        // What is written while this syncs is not noted.
        let written = self.db.latest_sequence_number();
        let batch = self.batches.load(Ordering::Acquire);
        self.db.flush_wal(true).map_err(|e| classify::of_write(SYNC, &e))?;
        self.mark.iter().try_for_each(|mark| mark.note(written, batch)).map_err(|e| Error::disk("recording a sync", e))
    }

    /// Size of what was written to the write-ahead log since the store was opened. Unit: bytes.
    pub(super) fn wal_bytes(&self) -> u64 {
        self.options.get_ticker_count(Ticker::WalFileBytes)
    }

    /// Value of a property that RocksDB keeps of a family; zero when RocksDB does not say.
    pub(super) fn property(&self, family: &ColumnFamily, name: &CStr) -> u64 {
        self.db.property_int_value_cf(family, name).ok().flatten().unwrap_or(0)
    }

    /// Returns the error of a failed flush or compaction. RocksDB's C interface does not return a compaction's result,
    /// and otherwise reports it only to the next write.
    pub(super) fn check_background(&self) -> Result<(), Error> {
        let mut options = WaitForCompactOptions::default();
        // One microsecond, since zero waits for all running compactions. An error is returned without waiting.
        options.set_timeout(1);
        match self.db.wait_for_compact(&options) {
            Err(error) if matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::ShutdownInProgress) => Ok(()),
            result => result.map_err(|e| classify::of_write("flushing or compacting table files", &e)),
        }
    }

    /// Ends flushes and compactions as soon as they can, and lets no more begin.
    pub(super) fn stop_background(&self) {
        self.db.cancel_all_background_work(false);
    }

    /// Whether the folder is known to have a format with this rule, so that no version opens it that lacks it.
    pub(crate) fn has(&self, rule: crate::rules::Rule) -> bool {
        let found = self.db.get(keys::FORMAT_KEY).ok().flatten();
        found.and_then(|found| keys::format_of(&found)).is_some_and(|format| format.has(rule))
    }

    /// Index up to which the group's log was purged, with the log id that was given for it.
    pub(crate) fn purged(&self, group: GroupId) -> Result<Option<(u64, Vec<u8>)>, Error> {
        let Some(value) = self.meta(group, Tag::Purged)? else { return Ok(None) };
        let (up_to, last_purged) = keys::decode_purged(group, &value)?;
        Ok(Some((up_to, last_purged.to_vec())))
    }

    /// The epoch of the group's current checkpoint; zero when there is none.
    pub(crate) fn epoch(&self, group: GroupId) -> Result<u32, Error> {
        let Some(value) = self.meta(group, Tag::Checkpoint)? else { return Ok(0) };
        Ok(CurrentCheckpoint::decode(group, &value)?.epoch)
    }

    pub(super) fn meta(&self, group: GroupId, tag: Tag) -> Result<Option<Vec<u8>>, Error> {
        self.db
            .get_cf(self.families().meta, keys::meta(group, tag))
            .map_err(|e| classify::of_read("reading a group's record", &e))
    }

    /// The last head of the group's log. Looks no further back than `first`, below which there may be many tombstones.
    pub(crate) fn last_head(&self, group: GroupId, first: u64) -> Result<Option<(u64, Vec<u8>)>, Error> {
        self.last_entry(self.families().log, group, first)
    }

    pub(super) fn last_entry(
        &self,
        family: &ColumnFamily,
        group: GroupId,
        first: u64,
    ) -> Result<Option<(u64, Vec<u8>)>, Error> {
        let mut iterator = self.db.raw_iterator_cf_opt(family, scan(group, first, u64::MAX));
        iterator.seek_to_last();
        iterator.status().map_err(|e| classify::of_read("reading the end of a log", &e))?;
        let Some((key, value)) = iterator.item() else { return Ok(None) };
        let index = keys::entry_index(key).ok_or(Error::Damaged { group, what: "key of an entry is cut short" })?;
        Ok(Some((index, value.to_vec())))
    }
}

/// Options of a scan over a group's entries, `first` up to but not including `end`.
pub(super) fn scan(group: GroupId, first: u64, end: u64) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_lower_bound(keys::entry(group, first));
    options.set_iterate_upper_bound(keys::entry(group, end));
    options.set_total_order_seek(true);
    options.fill_cache(false);
    options
}
