//! Opening the database: the lock, the format version, the column families.

use std::path::Path;

use rocksdb::{DB, WriteBufferManager};

use super::{
    Disk, FlushSize,
    mark::SyncMark,
    space::{self, Sizes},
    tuning,
};
use crate::{Error, Options, keys};

const OPEN: &str = "opening the data directory";

pub(super) fn open(path: &Path, options: &Options, cache: &rocksdb::Cache) -> Result<(Disk, FlushSize, u32), Error> {
    std::fs::create_dir_all(path).map_err(|e| Error::disk(OPEN, e))?;
    let sizes = Sizes::new(options, space::disk_bytes(path)?);
    if sizes.memory < options.memory_bytes {
        let (memory_bytes, wanted_bytes) = (sizes.memory, options.memory_bytes);
        tracing::info!(memory_bytes, wanted_bytes, "the disk is small, so the store uses less memory");
    }
    let memtables = WriteBufferManager::new_write_buffer_manager(sizes.memory, false);
    let rocks = tuning::database(options, &sizes, &memtables);
    let mark = SyncMark::open(path).map_err(|e| Error::disk(OPEN, e))?;
    let synced = mark.read().map_err(|e| Error::disk(OPEN, e))?;
    if synced.is_some() && !path.join("CURRENT").exists() {
        // RocksDB would make a new database, and take the files of the old one for rubbish.
        return Err(damaged(path, "its file CURRENT is missing".to_owned()));
    }
    refuse_other_families(path, &rocks)?;
    let db =
        DB::open_cf_descriptors(&rocks, path, tuning::families(cache, &sizes)).map_err(|e| open_error(path, &e))?;
    let found = db.latest_sequence_number();
    if let Some(synced) = synced.filter(|synced| *synced > found) {
        return Err(damaged(path, format!("write {synced} was synced, but its log ends at write {found}")));
    }
    let format = read_format(path, &db)?;
    Ok((Disk::new(db, rocks, mark, sizes, options.fault.clone()), FlushSize::new(memtables), format))
}

fn damaged(path: &Path, what: String) -> Error {
    Error::StoreDamaged { path: path.to_path_buf(), what }
}

/// A column family that this version does not know belongs to a later one. RocksDB would refuse it, too, but say less.
fn refuse_other_families(path: &Path, rocks: &rocksdb::Options) -> Result<(), Error> {
    if !path.join("CURRENT").exists() {
        return Ok(());
    }
    let known = [keys::CF_DEFAULT, keys::CF_LOG, keys::CF_BODY, keys::CF_META, keys::CF_CHECKPOINT];
    let there = DB::list_cf(rocks, path).map_err(|e| open_error(path, &e))?;
    match there.iter().find(|name| !known.contains(&name.as_str())) {
        Some(unknown) => Err(other_format(path, format!("with the unknown part \"{unknown}\""))),
        None => Ok(()),
    }
}

/// Returns the format of the database, if this version knows it. A new database gets the first.
fn read_format(path: &Path, db: &DB) -> Result<u32, Error> {
    let Some(found) = db.get(keys::FORMAT_KEY).map_err(|e| Error::disk(OPEN, e))? else {
        return write_format(db, keys::FORMAT).map(|()| keys::FORMAT);
    };
    let known = (keys::FORMAT..=keys::FORMAT_TARGET_SETS).find(|known| found == known.to_string().as_bytes());
    known.ok_or_else(|| other_format(path, String::from_utf8_lossy(&found).into_owned()))
}

/// Writes the version, durably. A new database gets it before anything else.
pub(super) fn write_format(db: &DB, format: u32) -> Result<(), Error> {
    let mut synced = rocksdb::WriteOptions::default();
    synced.set_sync(true);
    db.put_opt(keys::FORMAT_KEY, format.to_string(), &synced).map_err(|e| Error::disk(OPEN, e))
}

fn other_format(path: &Path, found: String) -> Error {
    Error::Format { path: path.to_path_buf(), found, known: keys::FORMAT_TARGET_SETS }
}

fn open_error(path: &Path, error: &rocksdb::Error) -> Error {
    // RocksDB has no code of its own for this: "While lock file: ..." or "lock hold by current process, ...".
    let text = error.to_string();
    if text.contains("lock file") || text.contains("lock hold by current process") {
        return Error::Locked { path: path.to_path_buf() };
    }
    // A table file that the manifest names and that is gone is an IO error for RocksDB.
    if text.starts_with("Corruption") || text.contains("No such file") {
        return damaged(path, text);
    }
    Error::disk(OPEN, text)
}
