//! Files that were changed behind the store's back: it says so and does not serve.

use std::{
    fs,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use capabilities::DataFormat;
use storage::{
    Checkpoint, Error, LogStore, RocksStore,
    damage::{self, Finding},
};
use types::GroupId;

use crate::support::{append, barrier, open, options, record, records, until, wait};

const A: GroupId = GroupId(1);

fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    found.retain(|path| path.extension().is_some_and(|e| e == ending));
    found.sort();
    found
}

/// Changes one bit of a file, at a part of its length.
fn flip(path: &Path, numerator: u64, denominator: u64) {
    let file = fs::OpenOptions::new().read(true).write(true).open(path).unwrap();
    let at = file.metadata().unwrap().len() * numerator / denominator;
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 0x10], at).unwrap();
}

/// Returns the names and contents of all files.
fn contents(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut paths: Vec<PathBuf> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths.into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

fn manifest(folder: &Path) -> PathBuf {
    folder.join(fs::read_to_string(folder.join("CURRENT")).unwrap().trim())
}

/// Returns the table file of a column family, which names it in its properties.
fn table_of(folder: &Path, family: &str) -> PathBuf {
    let names = |table: &PathBuf| fs::read(table).unwrap().windows(family.len()).any(|part| part == family.as_bytes());
    files(folder, "sst").into_iter().find(names).unwrap()
}

fn refused(folder: &Path) -> Error {
    let before = contents(folder);
    let error = RocksStore::open(folder, options()).expect_err("a damaged store was opened");
    assert!(error.is_damage(), "{error:?}");
    assert!(contents(folder) == before, "a damaged store was changed");
    error
}

/// A store whose synced writes are in its log only.
fn filled(folder: &Path) {
    let store = open(folder);
    for index in 1..50 {
        append(&*store, A, records(index..index + 1, 1000));
    }
}

#[test]
fn a_flipped_bit_in_the_synced_log_is_not_taken_for_a_torn_end() {
    let folder = tempfile::tempdir().unwrap();
    filled(folder.path());
    let logs = files(folder.path(), "log");
    flip(logs.last().unwrap(), 1, 2);
    let error = refused(folder.path());
    assert!(error.to_string().contains("was synced"), "{error}");
}

#[test]
fn a_log_that_was_cut_is_not_taken_for_a_torn_end() {
    let folder = tempfile::tempdir().unwrap();
    filled(folder.path());
    let log = files(folder.path(), "log").pop().unwrap();
    let file = fs::OpenOptions::new().write(true).open(&log).unwrap();
    file.set_len(file.metadata().unwrap().len() / 2).unwrap();
    refused(folder.path());
}

#[test]
fn what_was_never_synced_may_be_torn() {
    let folder = tempfile::tempdir().unwrap();
    filled(folder.path());
    let log = files(folder.path(), "log").pop().unwrap();
    let file = fs::OpenOptions::new().write(true).open(&log).unwrap();
    let end = file.metadata().unwrap().len();
    file.write_all_at(&[0x55; 3000], end).unwrap();
    let store = open(folder.path());
    assert_eq!(store.recover(A).unwrap().last, Some(record(49, 1000)));
}

#[test]
fn a_database_that_lost_its_head_is_not_made_anew() {
    let folder = tempfile::tempdir().unwrap();
    filled(folder.path());
    fs::remove_file(folder.path().join("CURRENT")).unwrap();
    refused(folder.path());
}

#[test]
fn a_table_that_is_gone_is_damage() {
    let folder = tempfile::tempdir().unwrap();
    filled(folder.path());
    drop(open(folder.path())); // What is recovered goes to tables.
    let tables = files(folder.path(), "sst");
    tables.iter().for_each(|table| fs::remove_file(table).unwrap());
    refused(folder.path());
}

#[test]
fn a_flipped_bit_in_a_table_stops_the_store_when_it_is_read() {
    let folder = tempfile::tempdir().unwrap();
    filled(folder.path());
    drop(open(folder.path()));
    // Both log and bodies; whichever file is which.
    for table in files(folder.path(), "sst") {
        for part in 0..8 {
            flip(&table, part, 16);
        }
    }
    let fatal = Arc::new(AtomicUsize::new(0));
    let mut options = options();
    let count = Arc::clone(&fatal);
    options.on_fatal = Arc::new(move |error| {
        assert!(error.is_damage(), "{error:?}");
        count.fetch_add(1, Ordering::SeqCst);
    });
    match RocksStore::open(folder.path(), options) {
        Err(error) => assert!(error.is_damage(), "{error:?}"),
        Ok(store) => {
            let read = store.recover(A).and_then(|_| store.read_log(A, 1..50, usize::MAX));
            assert!(read.unwrap_err().is_damage());
            assert_eq!(fatal.load(Ordering::SeqCst), 1);
            assert!(wait(|done| store.append(A, records(50..51, 10), done)).is_err(), "it must not go on");
        }
    }
}

#[test]
fn a_manifest_that_is_cut_anywhere_is_refused_or_loses_nothing() {
    const BLOB_BYTES: usize = 512 * 1024;
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let mut end = 1;
    // While a write-ahead log is there, it has what the MANIFEST may lose.
    for _ in 0..2 {
        let log = files(folder.path(), "log").pop().unwrap();
        while log.exists() {
            append(&*store, A, vec![record(end, BLOB_BYTES)]);
            end += 1;
        }
    }
    drop(store);
    let manifest = manifest(folder.path());
    let whole = fs::read(&manifest).unwrap();
    let mut errors = String::new();
    for length in (0..whole.len()).step_by(whole.len() / 16) {
        fs::write(&manifest, &whole[..length]).unwrap();
        match RocksStore::open(folder.path(), options()) {
            Err(error) if error.is_damage() => errors += &error.to_string(),
            opened => {
                drop(opened.unwrap());
                break;
            }
        }
        fs::write(&manifest, &whole).unwrap();
    }
    assert!(errors.contains("its first writes are missing") && errors.contains("the writes after batch"), "{errors}");
    let store = open(folder.path());
    assert!(store.read_log(A, 1..end, usize::MAX).unwrap() == records(1..end, BLOB_BYTES));
}

/// A store with the entries 1 to 49 in its files.
fn flushed(folder: &Path, blob_bytes: usize) {
    append(&*open(folder), A, records(1..50, blob_bytes));
    drop(open(folder));
}

#[test]
fn a_store_that_is_opened_again_and_again_without_a_write_is_not_taken_for_damaged() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    (1..4).for_each(|index| append(&*store, A, vec![record(index, 10)]));
    drop(store);
    for _ in 0..3 {
        assert_eq!(open(folder.path()).recover(A).unwrap().last.unwrap().index, 3);
    }
}

fn unreadable(store: &RocksStore) -> Vec<u64> {
    (1..50).filter(|index| matches!(store.read_blob(A, *index), Err(Error::Body { .. }))).collect()
}

#[test]
fn a_body_that_cannot_be_read_stops_nothing_and_can_be_replaced() {
    for is_deleted in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        flushed(folder.path(), 10_000);
        let file = files(folder.path(), "blob").pop().unwrap();
        if is_deleted {
            fs::remove_file(file).unwrap()
        } else {
            flip(&file, 1, 2)
        }
        let store = open(folder.path());
        assert_eq!(store.lacks_blob_files(), is_deleted);
        assert_eq!(store.recover(A).unwrap().last.unwrap().index, 49);
        assert!(matches!(store.read_log(A, 1..50, usize::MAX), Err(Error::Body { .. })));
        let damaged = unreadable(&store);
        assert_eq!(damaged.len(), if is_deleted { 49 } else { 1 });
        store.replace_blobs(A, damaged.iter().map(|index| (*index, record(*index, 10_000).blob)).collect(), 0);
        barrier(&*store);
        assert!(store.read_log(A, 1..50, usize::MAX).unwrap() == records(1..50, 10_000));
    }
}

#[test]
fn verifying_reads_all_records_in_steps_and_finds_damage_that_nothing_else_reads() {
    let verify = |store: &RocksStore| {
        let (mut from, mut steps) = (Some(bytes::Bytes::new()), 0);
        while let Some(position) = from {
            from = store.verify(&position, 1024)?.next;
            steps += 1;
        }
        Ok::<_, Error>(steps)
    };
    for file in ["rlog", "CURRENT", "MANIFEST"] {
        let folder = tempfile::tempdir().unwrap();
        flushed(folder.path(), 10);
        let store = open(folder.path());
        assert_eq!(verify(&store).unwrap(), 13, "52 records, four at a time");
        match file {
            "rlog" => flip(&table_of(folder.path(), "rlog"), 1, 100),
            "CURRENT" => fs::remove_file(folder.path().join(file)).unwrap(),
            _ => flip(&manifest(folder.path()), 1, 2),
        }
        store.evict_caches();
        assert!(verify(&store).unwrap_err().is_damage(), "{file}");
        assert!(wait(|done| store.append(A, records(50..51, 10), done)).is_err(), "it must not go on");
    }
}

#[test]
fn a_rebuilt_store_has_everything_but_the_bodies_that_cannot_be_read() {
    let data = tempfile::tempdir().unwrap();
    let folder = damage::store(data.path());
    let store = open(&folder);
    append(&*store, A, records(1..50, 3000));
    let checkpoint = Checkpoint { meta: "meta".into(), segments: vec![(1, "state".into())] };
    wait(|done| store.write_checkpoint(A, checkpoint.clone(), done)).unwrap();
    wait(|done| store.save_vote(A, "vote".into(), done)).unwrap();
    store.purge(A, 5, "purged".into());
    store.raise_format(DataFormat::V4).unwrap();
    store.write_node_value("uuid", "1234".into()).unwrap();
    let state = store.recover(A).unwrap();
    drop(store);
    drop(open(&folder));
    flip(&table_of(&folder, "rbody"), 1, 2);

    let left_out = damage::rebuild(data.path(), &options(), &|_, _| Some(vec![2, 4])).unwrap();
    let store = open(&folder);
    let damaged = unreadable(&store);
    assert!(
        (1..=11).contains(&left_out) && damaged.len() == usize::try_from(left_out).unwrap(),
        "one block: {damaged:?}"
    );
    for index in (1..50).filter(|index| !damaged.contains(index)) {
        let expected = (![1, 3, 5].contains(&index)).then(|| record(index, 3000).blob);
        assert_eq!(store.read_blob(A, index).unwrap(), expected, "{index}");
    }
    assert_eq!((store.recover(A).unwrap(), store.read_checkpoint(A).unwrap()), (state, Some(checkpoint)));
    assert_eq!((store.read_node_value("uuid").unwrap().unwrap(), store.data_format()), ("1234".into(), 4));
    assert_eq!(damage::stores_set_aside(data.path()), 1);
}

#[test]
fn a_store_with_a_damaged_log_is_not_rebuilt() {
    let data = tempfile::tempdir().unwrap();
    let folder = damage::store(data.path());
    flushed(&folder, 10);
    flip(&table_of(&folder, "rlog"), 1, 100);
    let before = contents(&folder);
    assert!(damage::rebuild(data.path(), &options(), &|_, _| None).unwrap_err().is_damage());
    assert!(contents(&folder) == before);
    assert_eq!(fs::read_dir(data.path()).unwrap().count(), 1);
}

#[test]
fn a_rebuilt_store_that_was_not_put_in_place_never_replaces_a_later_one() {
    let data = tempfile::tempdir().unwrap();
    let folder = damage::store(data.path());
    flushed(&folder, 10);
    flushed(&data.path().join("store.rebuilt"), 10);
    damage::set_aside(data.path(), true).unwrap();
    append(&*open(&folder), A, records(1..100, 10));
    damage::finish_replacement(data.path()).unwrap();
    assert_eq!(open(&folder).recover(A).unwrap().last.unwrap().index, 99);
    assert_eq!(damage::stores_set_aside(data.path()), 2);
}

#[test]
fn a_store_is_judged_by_what_it_is_at_the_next_start() {
    let data = tempfile::tempdir().unwrap();
    let folder = damage::store(data.path());
    flushed(&folder, 3000);
    let table = table_of(&folder, "rbody");
    let note = format!("IO error: While pread: {}: Input/output error\n", table.display());
    let reexamine = || {
        fs::write(data.path().join("DAMAGED"), &note).unwrap();
        let finding = damage::reexamine(&damage::refuse_known(data.path()).unwrap_err(), &options()).unwrap();
        (finding, damage::refuse_known(data.path()).is_ok())
    };
    for _ in 0..2 {
        assert!(matches!(reexamine(), (Finding::Sound, true)), "the error has passed");
    }
    flip(&table, 1, 2);
    assert!(matches!(reexamine(), (Finding::DamagedTables(_), false)));
    flip(&table_of(&folder, "rlog"), 1, 100);
    assert!(matches!(reexamine(), (Finding::Unusable(_), false)));
}

#[test]
fn a_store_that_was_set_aside_can_be_read_and_is_not_changed() {
    let data = tempfile::tempdir().unwrap();
    let folder = damage::store(data.path());
    flushed(&folder, 10_000);
    let kept = damage::set_aside(data.path(), true).unwrap();
    let before = contents(&kept);
    let old = open(&folder).set_aside_stores().pop().unwrap();
    assert_eq!(old.read_blob(A, 7).unwrap(), Some(record(7, 10_000).blob));
    assert!(wait(|done| old.append(A, records(50..51, 10), done)).is_err());
    assert!(contents(&kept) == before);
}

#[test]
fn salvage_reads_the_entries_on_both_sides_of_a_damaged_block() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    (1..200).for_each(|index| append(&*store, A, records(index..index + 1, 1000)));
    drop(store);
    let log = files(folder.path(), "log").pop().unwrap();
    fs::OpenOptions::new().write(true).open(log).unwrap().write_all_at(b"harm", 70_000).unwrap();
    let scratch = tempfile::tempdir().unwrap();
    let store = RocksStore::open_for_salvage(folder.path(), scratch.path(), options()).unwrap();
    let indexes: Vec<u64> = store.readable_heads(A, 0).records.iter().map(|record| record.index).collect();
    assert_eq!((indexes.first(), indexes.last()), (Some(&1), Some(&199)));
    assert!((166..199).contains(&indexes.len()), "one block of 32 KiB is lost: {indexes:?}");
    assert!(store.check_whole().is_err());
}

#[test]
fn salvage_reads_an_older_table_of_a_log_beside_a_damaged_one() {
    let folder = tempfile::tempdir().unwrap();
    let mut older = Vec::new();
    for indexes in [1..10, 10..20] {
        append(&*open(folder.path()), A, records(indexes, 10));
        drop(open(folder.path()));
        if older.is_empty() {
            older = files(folder.path(), "sst");
        }
    }
    for table in files(folder.path(), "sst").iter().filter(|table| !older.contains(table)) {
        if fs::read(table).unwrap().windows(4).any(|part| part == b"rlog") {
            flip(table, 0, 1);
        }
    }
    let (scratch, before) = (tempfile::tempdir().unwrap(), contents(folder.path()));
    let store = RocksStore::open_for_salvage(folder.path(), scratch.path(), options()).unwrap();
    let heads = store.with_blanked_logs(scratch.path(), options()).unwrap().unwrap().readable_heads(A, 0);
    assert_eq!(Vec::from_iter(heads.records.iter().map(|record| record.index)), Vec::from_iter(1..10));
    let hidden = store.readable_heads(A, 0);
    assert!(hidden.records.is_empty(), "the damaged block hides them");
    assert!(hidden.is_cut_off, "it has the end of the last group's log");
    assert!(contents(folder.path()) == before);
}

#[test]
fn salvage_goes_on_without_a_missing_table_of_a_log() {
    let folder = tempfile::tempdir().unwrap();
    append(&*open(folder.path()), A, records(1..10, 10));
    drop(open(folder.path()));
    for table in files(folder.path(), "sst") {
        if fs::read(&table).unwrap().windows(4).any(|part| part == b"rlog") {
            fs::remove_file(table).unwrap();
        }
    }
    let scratch = tempfile::tempdir().unwrap();
    let store = RocksStore::open_for_salvage(folder.path(), scratch.path(), options()).unwrap();
    let heads = store.with_blanked_logs(scratch.path(), options()).unwrap().unwrap().readable_heads(A, 0);
    assert!(heads.records.is_empty() && heads.is_cut_off);
}

#[test]
fn a_rebuild_writes_no_blob_file_again_and_its_table_can_be_compacted() {
    let data = tempfile::tempdir().unwrap();
    let folder = damage::store(data.path());
    let store = open(&folder);
    append(&*store, A, records(1..50, 3000));
    append(&*store, A, records(50..100, 100_000));
    drop(store);
    drop(open(&folder));
    flip(&table_of(&folder, "rbody"), 1, 2);
    let blobs = files(&folder, "blob");
    let left_out = damage::rebuild(data.path(), &options(), &|_, _| None).unwrap();
    assert!((1..=11).contains(&left_out), "one block: {left_out}");
    // Before the store is open, which may compact it at once.
    let blanked = table_of(&folder, "rbody");
    let store = open(&folder);
    until("the table is compacted", || !blanked.exists());
    assert_eq!(files(&folder, "blob"), blobs);
    assert_eq!(unreadable(&store).len(), usize::try_from(left_out).unwrap());
    assert!(store.read_log(A, 50..100, usize::MAX).unwrap() == records(50..100, 100_000));
    append(&*store, A, records(100..101, 10));
}
