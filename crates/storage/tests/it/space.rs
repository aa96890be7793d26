//! Disk space comes back when the store is quiet, whatever was left in the middle.

use std::{path::Path, sync::Arc, time::Duration};

use storage::{LogStore, RocksStore};
use types::GroupId;

use crate::support::{DEADLINE, append, barrier, open_sabotaged, options, records, until, wait};

const A: GroupId = GroupId(1);
const ENTRIES: u64 = 1500;
const MIB: u64 = 1 << 20;
/// The most that stays beside the logs: 16 MiB that are not worth a compaction, and what these tests keep alive.
const DATA_BYTES_MAX: u64 = 24 * MIB;
/// The memory for memtables and a file for recycling. After two flushes that overlap, one log stays until the next flush.
const LOG_BYTES_MAX: u64 = 48 * MIB;

fn open(folder: &Path) -> Arc<RocksStore> {
    let mut options = options();
    options.quiet_after = Duration::from_millis(100);
    RocksStore::open(folder, options).unwrap()
}

/// Returns the bytes of the write-ahead logs, and those of all other files.
fn sizes(folder: &Path) -> (u64, u64) {
    let (mut logs, mut data) = (0, 0);
    for file in std::fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let bytes = file.metadata().map_or(0, |metadata| metadata.len());
        if file.path().extension().is_some_and(|extension| extension == "log") {
            logs += bytes;
        } else {
            data += bytes;
        }
    }
    (logs, data)
}

fn is_small(folder: &Path) -> bool {
    let (logs, data) = sizes(folder);
    logs <= LOG_BYTES_MAX && data <= DATA_BYTES_MAX
}

fn shrinks(store: &RocksStore, folder: &Path) {
    let start = std::time::Instant::now();
    while !is_small(folder) {
        assert!(start.elapsed() < DEADLINE, "{:?} bytes are left: {:?}", sizes(folder), store.statistics());
        std::thread::park_timeout(Duration::from_millis(20));
    }
}

/// Appends a backlog. A quiet store flushes only 16 MiB or more, so with bodies of 64 KiB the last append exceeds that.
fn fill(store: &RocksStore, blob_bytes: usize) {
    let last = ENTRIES + 1 - 300;
    for first in (1..last).step_by(50) {
        append(store, A, records(first..(first + 50), blob_bytes));
    }
    append(store, A, records(last..ENTRIES + 1, blob_bytes));
}

#[test]
fn space_of_consumed_messages_comes_back() {
    for blob_bytes in [3 << 10, 64 << 10] {
        let folder = tempfile::tempdir().unwrap();
        let store = open(folder.path());
        fill(&store, blob_bytes);
        store.delete_blobs(A, (1..=ENTRIES).collect());
        barrier(&*store);
        shrinks(&store, folder.path());
    }
}

#[test]
fn consumed_bodies_are_flushed_long_before_the_memtables_are_full() {
    let folder = tempfile::tempdir().unwrap();
    let mut options = options();
    // A full memtable would have 256 MiB, and the store never counts as quiet.
    (options.memory_bytes, options.quiet_after) = (1 << 30, 100 * DEADLINE);
    let store = RocksStore::open(folder.path(), options).unwrap();
    for index in 1..=120 {
        append(&*store, A, records(index..index + 1, 256 << 10));
        store.delete_blobs(A, vec![index]);
    }
    // What came after the last flush may fill the smallest size, 20 MiB, and its random part of up to 30 %.
    until("the memtables are flushed", || store.statistics().memtable_bytes < 26 * MIB);
    let statistics = store.statistics();
    assert!(statistics.flush_bytes > 0 && statistics.flush_bytes < statistics.wal_bytes / 10, "{statistics:?}");
}

#[test]
fn what_waits_in_memory_needs_room_on_the_disk_until_it_is_in_files() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let idle = store.space().unwrap();
    assert!(idle.needed >= 32 * MIB && idle.needed < 40 * MIB && idle.free > 0, "{idle:?}");
    append(&*store, A, records(1..65, 64 << 10));
    let needed = store.space().unwrap().needed;
    // 4 MiB, of which the last write may not be counted yet.
    assert!(needed >= idle.needed + 3 * MIB, "{needed}");
    append(&*store, A, records(65..257, 64 << 10));
    until("all is in files and nobody writes", || {
        std::thread::park_timeout(Duration::from_millis(60));
        store.space().unwrap().needed < idle.needed + MIB
    });
}

#[test]
fn a_store_that_is_short_of_space_gives_it_back_though_it_is_not_quiet() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    fill(&store, 64 << 10);
    store.delete_blobs(A, (1..=ENTRIES).collect());
    store.set_short_of_space(true);
    let start = std::time::Instant::now();
    while !is_small(folder.path()) {
        assert!(start.elapsed() < DEADLINE, "{:?}", store.statistics());
        // Nothing of this fills the memory that has what was consumed.
        store.save_committed(A, vec![0; 16 << 10].into());
        barrier(&*store);
        std::thread::park_timeout(Duration::from_millis(5));
    }
}

#[test]
fn a_disk_is_full_when_there_is_no_room_for_more_than_what_was_taken_in() {
    let folder = tempfile::tempdir().unwrap();
    let (store, saboteur, _) = open_sabotaged(folder.path());
    append(&*store, A, records(1..65, 64 << 10));
    store.space().unwrap();
    assert!(!store.is_full());
    saboteur.left_bytes.set(18 * MIB).unwrap();
    assert_eq!(store.space().unwrap().free, 18 * MIB);
    assert!(store.is_full());
}

#[test]
fn one_message_that_is_never_settled_holds_nothing_but_itself() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    fill(&store, 64 << 10);
    store.delete_blobs(A, (1..=ENTRIES).filter(|index| *index != 7).collect());
    barrier(&*store);
    shrinks(&store, folder.path());
    assert_eq!(store.read_blob(A, 7).unwrap().unwrap().len(), 64 << 10);
}

#[test]
fn space_comes_back_of_blobs_that_were_replaced_with_small_ones() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    fill(&store, 64 << 10);
    until("the backlog is in files", || store.statistics().blob_files_bytes > 80 * MIB);
    store.replace_blobs(A, (1..=ENTRIES).map(|index| (index, vec![1; 50].into())).collect(), ENTRIES << 16);
    barrier(&*store);
    shrinks(&store, folder.path());
    assert_eq!(store.read_blob(A, 7).unwrap().unwrap(), vec![1; 50]);
}

#[test]
fn space_comes_back_of_a_few_large_messages_among_many_small_ones() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    // After its first compaction the store counts what is deleted, and no longer compacts in order to find out.
    append(&*store, A, records(1..21, 1 << 20));
    until("the first messages are in files", || store.statistics().blob_files_bytes >= 20 * MIB);
    store.delete_blobs(A, (1..21).collect());
    barrier(&*store);
    until("the first messages are gone", || store.statistics().blob_files_bytes < MIB);
    append(&*store, A, records(21..5000, 50));
    (5000..5015).for_each(|index| append(&*store, A, records(index..index + 1, 4 << 20)));
    // The last append exceeds 16 MiB, as in `fill`.
    append(&*store, A, records(5015..5020, 4 << 20));
    until("the backlog is in files", || store.statistics().blob_files_bytes >= 80 * MIB);
    store.delete_blobs(A, (5000..5020).collect());
    barrier(&*store);
    until("the large messages are gone", || store.statistics().blob_files_bytes < MIB);
    shrinks(&store, folder.path());
}

#[test]
fn what_lives_among_the_dead_is_moved_when_the_store_is_quiet() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    fill(&store, 64 << 10);
    until("the backlog is in files", || store.statistics().blob_files_bytes > 80 * MIB);
    store.delete_blobs(A, (1..=ENTRIES).filter(|index| index % 16 != 7).collect());
    barrier(&*store);
    shrinks(&store, folder.path());
    assert!(store.statistics().blob_relocated_bytes < 32 * MIB, "{:?}", store.statistics());
}

#[test]
fn what_lives_among_the_dead_is_moved_under_load() {
    const BATCH: u64 = 50;
    const LATER: u64 = 800;
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    let mut first = 1;
    let written = |first| first * (64 << 10);
    // Of what is older than 50 MiB the sixteenth part lives, some in each file.
    while written(first) < 200 * MIB || store.statistics().blob_files_bytes > written(first) / 2 {
        append(&*store, A, records(first..first + BATCH, 64 << 10));
        let old = first.saturating_sub(LATER);
        store.delete_blobs(A, (old..old + BATCH).filter(|index| index % 16 != 7).collect());
        barrier(&*store);
        first += BATCH;
        assert!(written(first) < 1024 * MIB, "{:?}", store.statistics());
    }
    assert!(store.statistics().blob_relocated_bytes > 0, "{:?}", store.statistics());
}

#[test]
fn space_comes_back_of_a_backlog_that_lay_in_tables_for_long() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    fill(&store, 64 << 10);
    // Until nothing but what lives is there, and the log is short.
    until("the backlog is in tables", || store.statistics().blob_files_bytes > 80 * MIB);
    drop(store);
    let store = open(folder.path());
    store.delete_blobs(A, (1..=ENTRIES).collect());
    barrier(&*store);
    shrinks(&store, folder.path());
}

#[test]
fn space_comes_back_of_messages_that_were_consumed_before_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    fill(&store, 64 << 10);
    store.delete_blobs(A, (1..=ENTRIES).filter(|index| index % 500 != 7).collect());
    barrier(&*store);
    drop(store);
    shrinks(&open(folder.path()), folder.path());
}

#[test]
fn old_checkpoints_and_purged_logs_leave_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(folder.path());
    for round in 0..40_u64 {
        let first = round * 100 + 1;
        append(&*store, A, records(first..first + 100, 0));
        let segments = (0..100).map(|n| (n, vec![u8::try_from(round).unwrap(); 20_000].into())).collect();
        let checkpoint = storage::Checkpoint { meta: vec![1].into(), segments };
        wait(|done| store.write_checkpoint(A, checkpoint, done)).unwrap();
        store.purge(A, first + 50, vec![2].into());
    }
    barrier(&*store);
    shrinks(&store, folder.path());
    assert_eq!(store.read_checkpoint(A).unwrap().unwrap().segments.len(), 100);
}
