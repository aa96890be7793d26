//! What the store assumes of RocksDB's files and readers, tried on the real library.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use rocksdb::{Cache, WriteBatch};

use super::{
    files::{self, Kind},
    records::{self, BLOCK_BYTES, HEADER_BYTES},
};
use crate::{
    Error, LogStore, Options, RocksStore, keys,
    rocks::{
        examine::examine,
        open::{self, Tolerance},
        tests::{GROUP, append, open},
    },
};

/// The size of the header of a recyclable record. Unit: bytes.
const LONG_HEADER_BYTES: usize = HEADER_BYTES + 4;

fn options() -> Options {
    Options { memory_bytes: Options::MEMORY_BYTES_MIN, ..Options::new(Arc::new(|_| {})) }
}

/// Fails if a test does not end, and leaves its thread spinning then.
fn within_deadline(test: fn()) {
    let (running, ended) = mpsc::sync_channel::<()>(0);
    let thread = thread::spawn(move || {
        let _running = running;
        test();
    });
    assert_eq!(ended.recv_timeout(Duration::from_secs(300)), Err(mpsc::RecvTimeoutError::Disconnected), "it spins");
    thread.join().unwrap();
}

/// Returns the offsets of the records of an undamaged file.
fn headers(content: &[u8], header_bytes: usize) -> Vec<usize> {
    let (mut offsets, mut at) = (Vec::new(), 0);
    while at < content.len() {
        offsets.push(at);
        at += header_bytes + usize::from(u16::from_le_bytes([content[at + 4], content[at + 5]]));
    }
    assert_eq!(at, content.len(), "the last record ends with the file");
    offsets
}

/// Calls `check` with each bit of each header flipped in turn, and with the offset of its byte.
fn flip_each_header_bit(file: &Path, header_bytes: usize, mut check: impl FnMut(usize)) {
    let whole = fs::read(file).unwrap();
    for at in headers(&whole, header_bytes).into_iter().flat_map(|header| header..header + header_bytes) {
        for bit in 0..8 {
            let mut damaged = whole.clone();
            damaged[at] ^= 1 << bit;
            fs::write(file, damaged).unwrap();
            check(at);
        }
    }
    fs::write(file, whole).unwrap();
}

/// Writes a synced batch for each size of a log entry, and returns the log. A tolerant open writes plain records.
fn write_log(folder: &Path, tolerance: Tolerance, sizes: &[usize]) -> PathBuf {
    drop(open(folder).unwrap());
    let (disk, ..) = open::open_for_writing(folder, &options(), &Cache::new_lru_cache(0), tolerance).unwrap();
    for (index, size) in (1..).zip(sizes) {
        let mut batch = WriteBatch::default();
        batch.put_cf(disk.families().log, keys::entry(GROUP, index), vec![1; *size]);
        disk.write(batch).unwrap();
    }
    disk.sync().unwrap();
    files::list(folder, &[Kind::Log]).unwrap().pop().unwrap()
}

/// Returns the entries that a salvage finds, and whether it takes the store for whole.
fn salvage(folder: &Path) -> Result<(Vec<u64>, bool), Error> {
    let scratch = tempfile::tempdir().unwrap();
    let store = RocksStore::open_for_salvage(folder, scratch.path(), options())?;
    let indexes = store.readable_heads(GROUP, 0).records.iter().map(|record| record.index).collect();
    Ok((indexes, store.check_whole().is_ok()))
}

#[test]
fn a_flipped_bit_in_a_header_of_the_manifest_is_refused_or_loses_nothing() {
    within_deadline(|| {
        let folder = tempfile::tempdir().unwrap();
        append(&open(folder.path()).unwrap(), 1..4, 10);
        drop(open(folder.path()).unwrap());
        let manifest = files::current_manifest(folder.path()).unwrap();
        let scrubbed = open::open_damaged(folder.path(), &options(), Tolerance::None).unwrap();
        let mut endless = 0;
        flip_each_header_bit(&manifest, HEADER_BYTES, |at| {
            let scrub = scrubbed.verify_files(folder.path());
            endless += usize::from(scrub.is_err_and(|error| error.with_cause().contains("header of the record")));
            let start = open::check_key(folder.path(), &options(), &Cache::new_lru_cache(0));
            let examination = examine(folder.path(), &options(), None).map(drop);
            let salvaged = salvage(folder.path()).ok();
            let is_whole = salvaged == Some((vec![1, 2, 3], true));
            assert!(is_whole || salvaged.is_none_or(|(_, says_whole)| !says_whole), "byte {at}");
            for result in [start, examination] {
                assert!(result.as_ref().map_or_else(Error::is_damage, |()| is_whole), "byte {at}: {result:?}");
            }
        });
        let records = headers(&fs::read(manifest).unwrap(), HEADER_BYTES).len();
        assert!(endless >= records - 1, "each of {records} types but the first is one bit from a recyclable one");
    });
}

#[test]
fn a_manifest_that_lacks_any_edit_of_the_last_open_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    append(&open(folder.path()).unwrap(), 1..4, 10);
    drop(open(folder.path()).unwrap());
    let manifest = files::current_manifest(folder.path()).unwrap();
    let whole = fs::read(&manifest).unwrap();
    for end in headers(&whole, HEADER_BYTES) {
        fs::write(&manifest, &whole[..end]).unwrap();
        assert!(open(folder.path()).is_err_and(|error| error.is_damage()), "cut at {end}");
    }
    // An edit that was never synced may be torn.
    fs::write(&manifest, [&whole[..], &records::whole(b"an edit")[..10]].concat()).unwrap();
    assert_eq!(open(folder.path()).unwrap().recover(GROUP).unwrap().last.unwrap().index, 3);
}

#[test]
fn a_flipped_bit_in_a_header_of_a_log_is_refused_and_salvage_says_so() {
    within_deadline(|| {
        for (tolerance, header_bytes) in [(Tolerance::Tables, HEADER_BYTES), (Tolerance::None, LONG_HEADER_BYTES)] {
            let folder = tempfile::tempdir().unwrap();
            let log = write_log(folder.path(), tolerance, &[10, 10]);
            let second = headers(&fs::read(&log).unwrap(), header_bytes)[1];
            flip_each_header_bit(&log, header_bytes, |at| {
                assert!(open(folder.path()).unwrap_err().is_damage(), "byte {at}");
                let (indexes, is_whole) = salvage(folder.path()).unwrap();
                assert!(!is_whole && (at < second || indexes == [1]), "byte {at}: {indexes:?}");
            });
            assert_eq!(salvage(folder.path()).unwrap(), (vec![1, 2], true));
        }
    });
}

#[test]
fn any_type_in_any_part_of_a_split_record_costs_a_salvage_only_that_block() {
    within_deadline(|| {
        for (tolerance, header_bytes) in [(Tolerance::Tables, HEADER_BYTES), (Tolerance::None, LONG_HEADER_BYTES)] {
            let folder = tempfile::tempdir().unwrap();
            let log = write_log(folder.path(), tolerance, &[10, 2 * usize::from(BLOCK_BYTES), 40_000, 10]);
            let whole = fs::read(&log).unwrap();
            // The first, the middle and the last part of the second entry.
            for header in headers(&whole, header_bytes).into_iter().skip(1).take(3) {
                for kind in (0..12).chain([130, 131]).filter(|kind| *kind != whole[header + HEADER_BYTES - 1]) {
                    let mut damaged = whole.clone();
                    damaged[header + HEADER_BYTES - 1] = kind;
                    fs::write(&log, damaged).unwrap();
                    assert!(examine(folder.path(), &options(), None).is_err_and(|error| error.is_damage()));
                    let (indexes, is_whole) = salvage(folder.path()).unwrap();
                    assert!(!is_whole && matches!(indexes[..], [1, 4] | [1, 3, 4]), "{kind} at {header}: {indexes:?}");
                }
            }
        }
    });
}

#[test]
fn a_recycled_log_whose_first_block_is_torn_is_left_to_rocksdb() {
    let folder = tempfile::tempdir().unwrap();
    let log = write_log(folder.path(), Tolerance::None, &[40_000, 10]);
    for fill in [0, 1] {
        let mut torn = fs::read(&log).unwrap();
        torn[..4096].fill(fill);
        fs::write(&log, torn).unwrap();
        records::check_logs(folder.path()).unwrap();
    }
}

#[test]
fn no_open_ignores_a_log_that_cannot_be_opened_or_read() {
    for is_opened in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let log = write_log(folder.path(), Tolerance::None, &[10]);
        // Nothing else then shows that the log had anything.
        fs::remove_file(folder.path().join("SYNCED")).unwrap();
        fs::remove_file(&log).unwrap();
        // A link to itself cannot be opened. One to a directory can, and its reads fail.
        std::os::unix::fs::symlink(if is_opened { folder.path() } else { &log }, &log).unwrap();
        let refuses = |error: Error| error.is_damage() && error.may_pass() && error.with_cause().contains(".log");
        for tolerance in [Tolerance::None, Tolerance::Tables, Tolerance::Gaps] {
            assert!(open::open_damaged(folder.path(), &options(), tolerance).is_err_and(refuses), "{tolerance:?}");
        }
        assert_eq!(salvage(folder.path()).unwrap(), (vec![], false));
        let written = open::open_for_writing(folder.path(), &options(), &Cache::new_lru_cache(0), Tolerance::Tables);
        assert!(written.is_err_and(refuses));
    }
}

#[test]
fn the_files_of_a_database_are_known_by_their_names() {
    let folder = tempfile::tempdir().unwrap();
    append(&open(folder.path()).unwrap(), 1..2, 10_000);
    let store = open(folder.path()).unwrap();
    let list = |kind| files::list(folder.path(), &[kind]).unwrap();
    let tables = store.disk.live_tables().unwrap();
    let mut tables = Vec::from_iter(tables.iter().map(|table| folder.path().join(files::name_of(table))));
    tables.sort();
    assert_eq!(list(Kind::Table), tables);
    assert_eq!(list(Kind::Manifest).pop().unwrap(), files::current_manifest(folder.path()).unwrap());
    assert_eq!(list(Kind::Blob).len(), 1);
    assert!(!list(Kind::Log).is_empty() && folder.path().join(files::LOCK).exists());
    assert!(!store.lacks_blob_files());
}
