//! Reads a store that no node runs with: one that is damaged, or was set aside.

use std::{fs, os::unix::fs::symlink, path::Path, sync::Arc};

use bytes::Bytes;
use rocksdb::Cache;
use types::GroupId;

use super::{
    RocksStore, Seal, blank,
    disk::scan,
    open::{self, Tolerance},
};
use crate::{Error, LogRecord, LogStore, Options, ReadableHeads, damage, keys};

/// The search for the end of a damaged stretch of a log passes over at most so many entries.
const UNREADABLE_ENTRIES_MAX: u64 = 1 << 18;

impl RocksStore {
    /// Opens a store for reading whatever can be read. Its logs may have gaps. No file is changed, and all writes fail.
    ///
    /// # Errors
    /// When a node runs with it, its key is missing, or RocksDB's list of its files cannot be read.
    pub fn open_for_salvage(path: impl AsRef<Path>, options: Options) -> Result<Arc<Self>, Error> {
        let disk = open::open_damaged(path.as_ref(), &options, Tolerance::Gaps)?;
        let seal = Seal::of(&disk, &options.keys)?;
        Ok(Arc::new(Self::without_threads(disk, seal, Cache::new_lru_cache(0), &options)))
    }

    /// Checks that a store for salvage has all files, and all writes that were synced.
    ///
    /// # Errors
    /// The first thing that it lacks.
    pub fn check_whole(&self) -> Result<(), Error> {
        open::check_whole(&self.disk)
    }

    /// Returns the entries of a group's log from an index on that can be read, without their bodies.
    pub fn readable_heads(&self, group: GroupId, from: u64) -> ReadableHeads {
        let mut heads = self.disk.db.raw_iterator_cf_opt(self.disk.families().log, scan(group, from, u64::MAX));
        let mut records: Vec<LogRecord> = Vec::new();
        let (mut next, mut skipped) = (from, 0);
        while skipped < UNREADABLE_ENTRIES_MAX {
            heads.seek(keys::entry(group, next + skipped));
            skipped += 1;
            while let Some((index, head)) = heads.key().and_then(keys::entry_index).zip(heads.value()) {
                let mut head = Bytes::copy_from_slice(head);
                if self.unseal(group, [&mut head].into_iter()).is_ok() {
                    records.push(LogRecord { index, head, blob: Bytes::new() });
                }
                (next, skipped) = (index + 1, 0);
                heads.next();
            }
            if heads.status().is_ok() {
                return ReadableHeads { records, is_cut_off: false };
            }
        }
        ReadableHeads { records, is_cut_off: true }
    }

    /// Opens a store for salvage a second time, with empty blocks for the damaged ones in the tables of its logs. A damaged block
    /// also hides what older tables have in its range of keys. `scratch` is an empty folder, which gets links and those tables.
    /// Returns `None` if no such table is damaged.
    ///
    /// # Errors
    /// When the folder cannot be written, or as [`RocksStore::open_for_salvage`].
    pub fn with_blanked_logs(&self, scratch: &Path, options: Options) -> Result<Option<Arc<Self>>, Error> {
        let mut damaged = self.disk.live_tables()?;
        damaged.retain(|table| {
            let mut from = table.start_key.clone().unwrap_or_default();
            table.column_family_name == keys::CF_LOG && self.disk.read_table_from(table, &mut from).is_err()
        });
        if damaged.is_empty() {
            return Ok(None);
        }
        let failed = |error| Error::disk("copying a damaged table", error);
        for entry in fs::read_dir(fs::canonicalize(self.disk.db.path()).map_err(failed)?).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            symlink(entry.path(), scratch.join(entry.file_name())).map_err(failed)?;
        }
        for table in &damaged {
            if blank::unshare(scratch, table).map_err(failed)? {
                blank::blank(&open::open_damaged(scratch, &options, Tolerance::Gaps)?, table).map_err(failed)?;
            }
        }
        Self::open_for_salvage(scratch, options).map(Some)
    }

    /// Opens the stores that lie set aside beside this one, the newest first. Their metadata cannot be read.
    pub(super) fn open_set_aside(&self) -> Vec<Arc<dyn LogStore>> {
        let options =
            Options { memory_bytes: Options::MEMORY_BYTES_MIN, open_files: 32, ..Options::new(Arc::new(|_| {})) };
        let mut stores: Vec<Arc<dyn LogStore>> = Vec::new();
        for path in self.path.parent().map(damage::set_aside_paths).unwrap_or_default() {
            match open::open_damaged(&path, &options, Tolerance::Tables) {
                Ok(disk) => stores.push(Arc::new(Self::without_threads(disk, None, Cache::new_lru_cache(0), &options))),
                Err(error) => {
                    tracing::info!(path = %path.display(), error = error.with_cause(), "a store that was set aside cannot be read");
                }
            }
        }
        stores
    }
}
