//! Opening the database: the lock, the format version, the column families, and the check for lost writes.
//!
//! RocksDB deletes the files that it takes for obsolete when it opens a database, and in a damaged one those are the
//! evidence and the data. So a database is first opened for reading and checked, and a damaged one stays as it is.

use std::{fs, path::Path};

use capabilities::DataFormat;
use rocksdb::{DB, WriteBufferManager};
use rustix::{
    fs::{FlockOperation, fcntl_lock},
    io::Errno,
};

use super::{
    Disk, FlushSize, chain, classify,
    mark::{SyncMark, Synced},
    space::{self, Sizes},
    tuning,
};
use crate::{Error, Options, keys};

const OPEN: &str = "opening the data directory";
const FAMILIES: [&str; 5] = [keys::CF_DEFAULT, keys::CF_LOG, keys::CF_BODY, keys::CF_META, keys::CF_CHECKPOINT];

pub(super) fn open(
    path: &Path,
    options: &Options,
    cache: &rocksdb::Cache,
) -> Result<(Disk, FlushSize, DataFormat), Error> {
    fs::create_dir_all(path).map_err(|e| Error::disk(OPEN, e))?;
    check_key(path, options, cache)?;
    let sizes = Sizes::new(options, space::disk_bytes(path)?);
    if sizes.memory < options.memory_bytes {
        let (memory_bytes, wanted_bytes) = (sizes.memory, options.memory_bytes);
        tracing::info!(memory_bytes, wanted_bytes, "the disk is small, so the store uses less memory");
    }
    let memtables = WriteBufferManager::new_write_buffer_manager(sizes.memory, false);
    let rocks = tuning::database(options, &sizes, &memtables);
    let mark = SyncMark::open(path).map_err(|e| Error::disk(OPEN, e))?;
    let db =
        DB::open_cf_descriptors(&rocks, path, tuning::families(cache, &sizes)).map_err(|e| open_error(path, &e))?;
    let batches = check_writes(path, &db, mark.read())?;
    let format = match read_format(path, &db)? {
        Some(format) => format,
        None => write_format(&db, DataFormat::default()).map(|()| DataFormat::default())?,
    };
    Ok((Disk::new(db, rocks, mark, sizes, batches, options.fault.clone()), FlushSize::new(memtables), format))
}

/// Checks the database and its key without changing it.
pub(crate) fn check_key(path: &Path, options: &Options, cache: &rocksdb::Cache) -> Result<(), Error> {
    let Some(disk) = open_for_reading(path, options, cache)? else { return Ok(()) };
    super::Seal::of(&disk, &options.keys).map(drop)
}

/// Opens the database without changing it, and checks that it has all writes and table files. Returns `None` for a
/// database that is not completely created yet.
pub(super) fn open_for_reading(path: &Path, options: &Options, cache: &rocksdb::Cache) -> Result<Option<Disk>, Error> {
    if is_locked(path) {
        return Err(Error::Locked { path: path.to_path_buf() });
    }
    let mark = SyncMark::open(path).map_err(|e| Error::disk(OPEN, e))?;
    let synced = mark.read();
    let is_in_use = synced != Synced::default() || has_tables(path)?;
    let sizes = Sizes::new(options, space::disk_bytes(path)?);
    let rocks = tuning::database(options, &sizes, &WriteBufferManager::new_write_buffer_manager(sizes.memory, false));
    if let Some(lacking) = lacking_part(path, &rocks)? {
        // RocksDB would create it, and take the files of the old one for rubbish.
        return if is_in_use { Err(damaged(path, format!("{lacking} is missing"))) } else { Ok(None) };
    }
    let db = DB::open_cf_descriptors_read_only(&rocks, path, tuning::families(cache, &sizes), false);
    let db = db.map_err(|e| at_start(path, classify::of_read(OPEN, &e)))?;
    read_format(path, &db)?;
    let batches = check_writes(path, &db, synced)?;
    check_tables(path, &db)?;
    Ok(Some(Disk::new(db, rocks, mark, sizes, batches, None)))
}

/// Returns whether another process has the database open.
fn is_locked(path: &Path) -> bool {
    let Ok(file) = fs::File::options().write(true).open(path.join("LOCK")) else { return false };
    matches!(fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive), Err(Errno::AGAIN | Errno::ACCESS))
}

fn has_tables(path: &Path) -> Result<bool, Error> {
    let mut files = fs::read_dir(path).map_err(|e| at_start(path, classify::of_file(OPEN, &e)))?.flatten();
    Ok(files.any(|file| file.path().extension().is_some_and(|ending| ending == "sst")))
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
    if !path.join("CURRENT").exists() {
        return Ok(Some("its file CURRENT".to_owned()));
    }
    let there = DB::list_cf(rocks, path).map_err(|e| at_start(path, classify::of_read(OPEN, &e)))?;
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
        let name = table.name.trim_start_matches('/');
        let size = fs::metadata(path.join(name)).map_or(0, |file| file.len());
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
    // RocksDB has no code of its own for this: "While lock file: ..." or "lock hold by current process, ...".
    let text = error.to_string();
    if text.contains("lock file") || text.contains("lock hold by current process") {
        return Error::Locked { path: path.to_path_buf() };
    }
    at_start(path, classify::of_write(OPEN, error))
}
