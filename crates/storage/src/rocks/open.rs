//! Opening the database: the lock, the format version, the column families, and the check for lost writes.
//!
//! RocksDB deletes the files that it takes for obsolete when it opens a database, and in a damaged one those are the
//! evidence and the data. So a database is first opened for reading and checked, and a damaged one stays as it is.
//!
//! An open that [tolerates](Tolerance) damage still fails if a read of the write-ahead log does, which RocksDB would ignore.

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

use capabilities::DataFormat;
use parking_lot::Mutex;
use rocksdb::{DB, WriteBufferManager};
use rustix::{
    fs::{FlockOperation, fcntl_lock},
    io::Errno,
};

use super::{
    Disk, FlushSize,
    ballast::Ballast,
    chain, classify,
    files::{self, Kind},
    internals::ignored::IgnoredRead,
    mark::{SyncMark, Synced},
    records,
    space::{self, Sizes},
    tuning,
};
use crate::{Error, Options, keys};

const OPEN: &str = "opening the data directory";
/// What a start writes beside the contents of the write-ahead log, at most. Unit: bytes.
const START_BYTES: u64 = 8 << 20;
const FAMILIES: [&str; 5] = [keys::CF_DEFAULT, keys::CF_LOG, keys::CF_BODY, keys::CF_META, keys::CF_CHECKPOINT];

/// How much RocksDB tolerates when it opens a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tolerance {
    None,
    /// Tables that cannot be opened. Nothing is compacted.
    Tables,
    /// Also damage in the write-ahead log, behind which it goes on.
    Gaps,
}

/// A database that is open for reading.
pub(super) struct Readable {
    pub(super) disk: Disk,
    /// The failed read for which it lacks the rest of a write-ahead log.
    pub(super) unread_log: Option<Error>,
}

pub(super) fn open(
    path: &Path,
    options: &Options,
    cache: &rocksdb::Cache,
) -> Result<(Disk, FlushSize, DataFormat), Error> {
    fs::create_dir_all(path).map_err(|e| Error::disk(OPEN, e))?;
    check_key(path, options, cache)?;
    open_for_writing(path, options, cache, Tolerance::None)
}

/// Opens a database that has been checked.
pub(super) fn open_for_writing(
    path: &Path,
    options: &Options,
    cache: &rocksdb::Cache,
    tolerance: Tolerance,
) -> Result<(Disk, FlushSize, DataFormat), Error> {
    Ballast::remove(path).map_err(|e| Error::disk(OPEN, e))?;
    let sizes = Sizes::new(options, space::disk_bytes(path)?);
    if sizes.memory < options.memory_bytes {
        let (memory_bytes, wanted_bytes) = (sizes.memory, options.memory_bytes);
        tracing::info!(memory_bytes, wanted_bytes, "the disk is small, so the store uses less memory");
    }
    let memtables = WriteBufferManager::new_write_buffer_manager(sizes.memory, false);
    let mut rocks = tuning::database(options, &sizes, &memtables, tolerance);
    // RocksDB takes a refused look at CURRENT for a missing file, and would write an empty database over this one.
    rocks.create_if_missing(!has_current(path)?);
    if !has_room_for_log(path)? {
        rocks = rocks.get_options_from_string("avoid_flush_during_recovery=true").expect("RocksDB knows the option");
    }
    let ignored = watch_reads(&mut rocks, tolerance);
    let synced = read_mark(path)?;
    let mark = SyncMark::open(path).map_err(|e| Error::disk(OPEN, e))?;
    let db = DB::open_cf_descriptors(&rocks, path, tuning::families(cache, &sizes, tolerance));
    let db = db.map_err(|e| open_error(path, &e))?;
    if let Some(error) = ignored.error() {
        return Err(at_start(path, error));
    }
    let batches = check_writes(path, &db, synced)?;
    let format = match read_format(path, &db)? {
        Some(format) => format,
        None => write_format(&db, DataFormat::default()).map(|()| DataFormat::default())?,
    };
    note_manifest(path, &mark)?;
    Ok((Disk::new(db, rocks, Some(mark), sizes, batches, options.fault.clone()), FlushSize::new(memtables), format))
}

fn note_manifest(path: &Path, mark: &SyncMark) -> Result<(), Error> {
    let (number, bytes) = records::check_manifest(path).map_err(|error| at_start(path, error))?;
    // A compaction may have appended an edit already, and not synced it yet.
    let synced = files::current_manifest(path).and_then(fs::File::open).and_then(|manifest| manifest.sync_data());
    synced.and_then(|()| mark.note_manifest(number, bytes)).map_err(|e| Error::disk(OPEN, e))
}

fn watch_reads(rocks: &mut rocksdb::Options, tolerance: Tolerance) -> IgnoredRead {
    let ignored = IgnoredRead::default();
    if tolerance != Tolerance::None {
        ignored.watch(rocks);
    }
    ignored
}

fn read_mark(path: &Path) -> Result<Synced, Error> {
    SyncMark::read(path).map_err(|error| match error {
        Error::Unreadable { source, .. } => {
            damaged(path, format!("{source}; if only this file stays unreadable, delete it"))
        }
        other => other,
    })
}

/// Returns whether the write-ahead log can be written to tables, as RocksDB usually does when it opens.
fn has_room_for_log(path: &Path) -> Result<bool, Error> {
    let logs = files::list(path, &[Kind::Log]).map_err(|e| Error::disk(OPEN, e))?;
    let bytes: u64 = logs.iter().filter_map(|log| log.metadata().ok()).map(|file| file.len()).sum();
    let there = rustix::fs::statvfs(path).map_err(|e| Error::disk(OPEN, e))?;
    Ok(there.f_bavail.saturating_mul(there.f_frsize) > bytes.saturating_add(START_BYTES))
}

/// Checks the database and its key without changing it.
pub(crate) fn check_key(path: &Path, options: &Options, cache: &rocksdb::Cache) -> Result<(), Error> {
    let Some(Readable { disk, .. }) = open_for_reading(path, options, cache, Tolerance::None)? else { return Ok(()) };
    check_whole(&disk)?;
    super::Seal::of(&disk, &options.keys).map(drop)
}

/// Opens the database without changing it. Returns `None` for a database that is not completely created yet.
fn open_for_reading(
    path: &Path,
    options: &Options,
    cache: &rocksdb::Cache,
    tolerance: Tolerance,
) -> Result<Option<Readable>, Error> {
    if is_locked(path) {
        return Err(Error::Locked { path: path.to_path_buf() });
    }
    let sizes = Sizes::new(options, space::disk_bytes(path)?);
    let memtables = WriteBufferManager::new_write_buffer_manager(sizes.memory, false);
    let mut rocks = tuning::database(options, &sizes, &memtables, tolerance);
    if let Some(lacking) = lacking_part(path, &rocks)? {
        let is_in_use = read_mark(path)? != Synced::default() || has_tables(path)?;
        // RocksDB would create it, and take the files of the old one for rubbish.
        return if is_in_use { Err(damaged(path, format!("{lacking} is missing"))) } else { Ok(None) };
    }
    records::check_logs(path).map_err(|error| at_start(path, error))?;
    let ignored = watch_reads(&mut rocks, tolerance);
    let db = DB::open_cf_descriptors_read_only(&rocks, path, tuning::families(cache, &sizes, tolerance), false);
    let db = db.map_err(|e| at_start(path, classify::of_read(OPEN, &e)))?;
    read_format(path, &db)?;
    let unread_log = ignored.error().map(|error| at_start(path, error));
    Ok(Some(Readable { disk: Disk::new(db, rocks, None, sizes, 0, None), unread_log }))
}

/// Does as [`open_for_reading`] with a database that has to be completely created. For callers that can use a part of its data.
pub(super) fn open_remains(path: &Path, options: &Options, tolerance: Tolerance) -> Result<Readable, Error> {
    let readable = open_for_reading(path, options, &rocksdb::Cache::new_lru_cache(options.cache_bytes), tolerance)?;
    readable.ok_or_else(|| damaged(path, "it was never complete".to_owned()))
}

/// Does the same, but fails if a read of the write-ahead log does.
pub(super) fn open_damaged(path: &Path, options: &Options, tolerance: Tolerance) -> Result<Disk, Error> {
    let Readable { disk, unread_log } = open_remains(path, options, tolerance)?;
    unread_log.map_or(Ok(disk), Err)
}

/// Checks that a database has all writes and table files. Returns the number of its last batch.
pub(super) fn check_whole(disk: &Disk) -> Result<u64, Error> {
    let path = disk.db.path();
    let synced = read_mark(path)?;
    let last = check_writes(path, &disk.db, synced)?;
    let (number, bytes) = records::check_manifest(path).map_err(|error| at_start(path, error))?;
    if let Some((_, synced)) = synced.manifest.filter(|(noted, synced)| *noted == number && *synced > bytes) {
        return Err(damaged(path, format!("{synced} bytes of its MANIFEST were synced, but it ends after {bytes}")));
    }
    check_tables(path, &disk.db).map(|()| last)
}

/// Returns the names of the column families, for which RocksDB reads CURRENT and the MANIFEST.
pub(super) fn list_families(
    operation: &'static str,
    path: &Path,
    rocks: &rocksdb::Options,
) -> Result<Vec<String>, Error> {
    records::check_manifest(path)?;
    DB::list_cf(rocks, path).map_err(|e| classify::of_read(operation, &e))
}

/// The folders of the stores that this process has open. RocksDB's lock shows only those of other processes.
pub(super) static OPEN_HERE: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// Returns whether a process has the database open.
fn is_locked(path: &Path) -> bool {
    if OPEN_HERE.lock().contains(path) {
        return true;
    }
    let Ok(file) = fs::File::options().write(true).open(path.join(files::LOCK)) else { return false };
    matches!(fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive), Err(Errno::AGAIN | Errno::ACCESS))
}

fn has_current(path: &Path) -> Result<bool, Error> {
    let current = path.join(files::CURRENT);
    current.try_exists().map_err(|e| failed_read(path, &current, &e))
}

fn has_tables(path: &Path) -> Result<bool, Error> {
    Ok(!files::list(path, &[Kind::Table]).map_err(|e| failed_read(path, path, &e))?.is_empty())
}

fn failed_read(path: &Path, file: &Path, error: &io::Error) -> Error {
    at_start(path, classify::of_file(OPEN, file, error))
}

fn damaged(path: &Path, what: String) -> Error {
    Error::StoreDamaged { path: path.to_path_buf(), what }
}

/// Turns a damaged file into damage of the whole store: without that file the database does not open.
fn at_start(path: &Path, error: Error) -> Error {
    match error {
        Error::Unreadable { source, .. } => damaged(path, source.0.clone()),
        other => other,
    }
}

/// Names a part that every complete database has, if this one lacks it. Refuses a column family that this version does
/// not know: it belongs to a later one.
fn lacking_part(path: &Path, rocks: &rocksdb::Options) -> Result<Option<String>, Error> {
    if !has_current(path)? {
        return Ok(Some("its file CURRENT".to_owned()));
    }
    let there = list_families(OPEN, path, rocks).map_err(|error| at_start(path, error))?;
    if let Some(unknown) = there.iter().find(|name| !FAMILIES.contains(&name.as_str())) {
        return Err(other_format(path, format!("with the unknown part \"{unknown}\"")));
    }
    let lacking = FAMILIES.into_iter().find(|family| !there.iter().any(|name| name == family));
    Ok(lacking.map(|family| format!("its column family {family}")))
}

/// Checks that the database has every write up to the last that was synced. Returns the number of its last batch.
fn check_writes(path: &Path, db: &DB, synced: Synced) -> Result<u64, Error> {
    let found = db.latest_sequence_number();
    if let Some(synced) = synced.sequence.filter(|synced| *synced > found) {
        return Err(damaged(path, format!("write {synced} was synced, but its log ends at write {found}")));
    }
    let last = match chain::links(db).map_err(|error| at_start(path, error))?[..] {
        [] => 0,
        [0, last] => last,
        [0, end, ..] => {
            return Err(damaged(path, format!("the writes after batch {end} are missing, but later ones are there")));
        }
        [..] => return Err(damaged(path, "its first writes are missing, but later ones are there".to_owned())),
    };
    match synced.batch {
        Some(synced) if synced > last => {
            Err(damaged(path, format!("batch {synced} was synced, but its log ends at batch {last}")))
        }
        Some(_) | None => Ok(last),
    }
}

/// Checks that all table files are there. RocksDB opens only some of them at first.
fn check_tables(path: &Path, db: &DB) -> Result<(), Error> {
    for table in db.live_files().map_err(|e| at_start(path, classify::of_read(OPEN, &e)))? {
        let name = files::name_of(&table);
        let size = match fs::metadata(path.join(name)) {
            Ok(file) => file.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(failed_read(path, &path.join(name), &error)),
        };
        if usize::try_from(size) != Ok(table.size) {
            return Err(damaged(path, format!("its file {name} has {size} bytes instead of {}", table.size)));
        }
    }
    Ok(())
}

/// Returns the format of the database, if this version knows it; `None` for a new database.
fn read_format(path: &Path, db: &DB) -> Result<Option<DataFormat>, Error> {
    let found = db.get(keys::FORMAT_KEY).map_err(|e| at_start(path, classify::of_read(OPEN, &e)))?;
    let Some(found) = found else { return Ok(None) };
    match keys::format_of(&found) {
        Some(known) => Ok(Some(known)),
        None => Err(other_format(path, String::from_utf8_lossy(&found).into_owned())),
    }
}

/// Writes the version, durably. A new database gets it before anything else.
pub(super) fn write_format(db: &DB, format: DataFormat) -> Result<(), Error> {
    let mut synced = rocksdb::WriteOptions::default();
    synced.set_sync(true);
    db.put_opt(keys::FORMAT_KEY, format.to_string(), &synced).map_err(|e| classify::of_write(OPEN, &e))
}

fn other_format(path: &Path, found: String) -> Error {
    Error::Format { path: path.to_path_buf(), found, known: DataFormat::LATEST.number() }
}

fn open_error(path: &Path, error: &rocksdb::Error) -> Error {
    if classify::is_lock_held(error) {
        return Error::Locked { path: path.to_path_buf() };
    }
    if classify::is_current_unseen(error) {
        let advice = "check that the node's user can enter every folder above it";
        return Error::disk(OPEN, format!("RocksDB was refused access to {}: {advice}", path.display()));
    }
    at_start(path, classify::of_write(OPEN, error))
}
