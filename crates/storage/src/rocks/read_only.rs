//! Reads a store that no node runs with: one that is damaged, or was set aside.

use std::{fs, io, os::unix::fs::symlink, path::Path, sync::Arc};

use bytes::Bytes;
use rocksdb::Cache;
use types::GroupId;

use super::{
    RocksStore, Seal, blank, classify,
    disk::scan,
    files::{self, Kind},
    open::{self, Readable, Tolerance},
    records,
    sectors::Sectors,
};
use crate::{Error, LogRecord, LogStore, Options, ReadableHeads, damage, keys};

const COPY_LOG: &str = "copying the write-ahead log";
/// The search for the end of a damaged stretch of a log passes over at most so many entries.
const UNREADABLE_ENTRIES_MAX: u64 = 1 << 18;

impl RocksStore {
    /// Opens a store for reading whatever can be read. Its logs may have gaps. No file is changed, and all writes fail.
    /// If RocksDB refuses it, it is tried again with the undamaged parts of its write-ahead log, in the folder `scratch`.
    ///
    /// # Errors
    /// When a node runs with it, its key is missing, RocksDB's list of its files cannot be read, or that copy fails.
    pub fn open_for_salvage(path: impl AsRef<Path>, scratch: &Path, options: Options) -> Result<Arc<Self>, Error> {
        let path = path.as_ref();
        let readable = match open::open_damaged(path, &options, Tolerance::Gaps) {
            Ok(disk) => Readable { disk, unread_log: None },
            Err(error) if error.is_damage() => {
                let copy = scratch.join("logs");
                link_files(path, &copy).map_err(|e| Error::disk(COPY_LOG, e))?;
                let unread_log = copy_logs(path, &copy)?;
                let disk = open::open_damaged(&copy, &options, Tolerance::Gaps);
                // The first error names the store's own files.
                Readable { disk: disk.map_err(|again| if again.is_damage() { error } else { again })?, unread_log }
            }
            Err(error) => return Err(error),
        };
        Self::for_salvage(readable, &options)
    }

    fn for_salvage(Readable { disk, unread_log }: Readable, options: &Options) -> Result<Arc<Self>, Error> {
        let seal = Seal::of(&disk, &options.keys)?;
        let mut store = Self::without_threads(disk, seal, Cache::new_lru_cache(0), options);
        store.unread_log = unread_log;
        Ok(Arc::new(store))
    }

    /// Checks that a store for salvage has all files, and all writes that were synced.
    ///
    /// # Errors
    /// The first thing that it lacks.
    pub fn check_whole(&self) -> Result<(), Error> {
        match &self.unread_log {
            Some(error) => Err(error.clone()),
            None => open::check_whole(&self.disk).map(drop),
        }
    }

    /// Returns the entries of a group's log from an index on that can be read, without their bodies.
    pub fn readable_heads(&self, group: GroupId, from: u64) -> ReadableHeads {
        let mut heads = self.disk.db.raw_iterator_cf_opt(self.disk.families().log, scan(group, from, u64::MAX));
        let mut records: Vec<LogRecord> = Vec::new();
        // The position after a failure is tried once more, since the failure may pass.
        let (mut next, mut failures) = (from, 0_u64);
        while failures < UNREADABLE_ENTRIES_MAX {
            heads.seek(keys::entry(group, next + failures.saturating_sub(1)));
            while let Some((index, head)) = heads.key().and_then(keys::entry_index).zip(heads.value()) {
                let mut head = Bytes::copy_from_slice(head);
                if self.unseal(group, [&mut head].into_iter()).is_ok() {
                    records.push(LogRecord { index, head, blob: Bytes::new() });
                }
                (next, failures) = (index + 1, 0);
                heads.next();
            }
            let Err(error) = heads.status() else {
                // If nothing follows the entries that were skipped, they may have been the last.
                return ReadableHeads { records, is_cut_off: failures > 1 };
            };
            failures += 1;
            if failures == 2 {
                heads.seek(keys::entry(group, next + UNREADABLE_ENTRIES_MAX));
                // An error names its file and block, so all seeks in between would meet the same.
                if heads.status() == Err(error) {
                    break;
                }
            }
        }
        ReadableHeads { records, is_cut_off: true }
    }

    /// Opens a store for salvage a second time, with empty blocks for the damaged ones in the tables of its logs. A damaged block
    /// also hides what older tables have in its range of keys. The folder `scratch` gets links and those tables.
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
        let copy = scratch.join("tables");
        link_files(self.disk.db.path(), &copy).map_err(failed)?;
        let open = || open::open_damaged(&copy, &options, Tolerance::Gaps);
        for table in &damaged {
            let is_there = copy.join(files::name_of(table)).try_exists().map_err(failed)?;
            if is_there && blank::unshare(&copy, table).map_err(failed)? {
                blank::blank(&open()?, table).map_err(failed)?;
            }
        }
        Self::for_salvage(Readable { disk: open()?, unread_log: None }, &options).map(Some)
    }

    /// Opens the stores that lie set aside beside this one, the newest first. Their metadata cannot be read.
    pub(super) fn open_set_aside(&self) -> Vec<Arc<dyn LogStore>> {
        let options =
            Options { memory_bytes: Options::MEMORY_BYTES_MIN, open_files: 32, ..Options::new(Arc::new(|_| {})) };
        let mut stores: Vec<Arc<dyn LogStore>> = Vec::new();
        for path in self.path.parent().map(damage::set_aside_paths).unwrap_or_default() {
            match open::open_remains(&path, &options, Tolerance::Tables) {
                Ok(Readable { disk, unread_log }) => {
                    if let Some(error) = unread_log {
                        tracing::info!(path = %path.display(), error = error.with_cause(), "a store that was set aside can be read only in part");
                    }
                    stores.push(Arc::new(Self::without_threads(disk, None, Cache::new_lru_cache(0), &options)));
                }
                Err(error) => {
                    tracing::info!(path = %path.display(), error = error.with_cause(), "a store that was set aside cannot be read");
                }
            }
        }
        stores
    }
}

/// Creates a folder with a symbolic link to each file of a store.
fn link_files(store: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in fs::read_dir(fs::canonicalize(store)?)? {
        let entry = entry?;
        symlink(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}

/// Replaces the links to a store's write-ahead logs with files that RocksDB can read to their ends. Returns the first read
/// that has failed.
fn copy_logs(store: &Path, to: &Path) -> Result<Option<Error>, Error> {
    let mut unread = None;
    for link in files::list(to, &[Kind::Log]).map_err(|e| Error::disk(COPY_LOG, e))? {
        let log = store.join(link.file_name().unwrap_or_default());
        let size = fs::metadata(&log).and_then(|file| usize::try_from(file.len()).map_err(io::Error::other));
        let read = size.and_then(|size| Sectors::read(&log, size));
        let mut sectors = read.unwrap_or_else(|error| Sectors { content: Vec::new(), errors: vec![error] });
        records::erase_damage(&mut sectors.content, Kind::Log.number_of(&log).expect("it was listed by its number"));
        sectors.replace(&link).map_err(|e| Error::disk(COPY_LOG, e))?;
        unread = unread.or_else(|| sectors.errors.first().map(|error| classify::of_file(COPY_LOG, &log, error)));
    }
    Ok(unread)
}
