//! RocksDB's options for the database and each column family.
//!
//! In a healthy queue a body is deleted before its memtable is flushed, and then only the write-ahead log ever had it.
//! The sizes of memtables here are their largest; [`flush_size`](super::flush_size) has them flushed earlier.

use rocksdb::{
    BlockBasedOptions, Cache, ColumnFamilyDescriptor, CompactionPri, DBCompressionType, DBRecoveryMode, LogLevel,
    Options as RocksOptions, WriteBufferManager, statistics::StatsLevel,
};

use super::{open::Tolerance, space::Sizes};
use crate::{
    Options, keys,
    options::{KIB, MIB},
};

/// Memtables of each family. Writers stop when all wait for their flush. Each flush writes the bodies that are in flight, so two
/// large ones write less than three small ones.
const MEMTABLES: u8 = 2;
/// The memtables of all families but that of bodies are sized in these parts of the memory.
const SHARES: usize = 64;
/// Number of files in level 0 at which the small families are compacted. Each flush adds one, however small.
const SMALL_FILES: i32 = 12;

pub(super) fn database(
    options: &Options,
    sizes: &Sizes,
    memtables: &WriteBufferManager,
    tolerance: Tolerance,
) -> RocksOptions {
    // Preallocated space is freed when a log file is closed, which happens inside a sync. The option has no setter.
    let db = RocksOptions::default().get_options_from_string("allow_fallocate=false");
    // A table with [blank](super::internals::blank) blocks has fewer records than it says.
    let db = db.and_then(|mut db| db.get_options_from_string("compaction_verify_record_count=false"));
    let mut db = db.expect("RocksDB knows the option");
    db.create_missing_column_families(true);
    // A torn tail is cut: what was not synced may be lost, what was is a prefix.
    db.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    // Overwriting an old log file changes no size, which makes fdatasync cheaper.
    db.set_recycle_log_file_num(1);
    // All families are flushed together, so each flush frees one log file for the next. Otherwise the small families
    // hold many files back, most of which are then deleted or truncated instead of recycled.
    db.set_atomic_flush(true);
    // Obsolete files and memtables are deleted in the background, not by the thread that used them last.
    db.set_avoid_unnecessary_blocking_io(true);
    db.set_max_total_wal_size(as_u64(sizes.wal));
    db.set_bytes_per_sync(as_u64(MIB));
    db.set_max_background_jobs(i32::from(options.background_jobs.max(2)));
    db.set_max_subcompactions(1);
    db.set_write_buffer_manager(memtables);
    db.set_max_open_files(i32::try_from(options.open_files).unwrap_or(i32::MAX));
    // With that limit, an open loads at most 16 tables of each family, and would start 15 threads for each family to do so.
    db.set_max_file_opening_threads(1);
    if options.background_bytes_per_second > 0 {
        db.set_auto_tuned_ratelimiter(i64::from(options.background_bytes_per_second), 100_000, 10);
    }
    db.set_use_direct_io_for_flush_and_compaction(options.direct_io);
    // Backlogs and streams are read in the order of their files, so the kernel should read ahead.
    db.set_advise_random_on_open(false);
    db.set_skip_stats_update_on_db_open(true);
    db.set_stats_dump_period_sec(600);
    // RocksDB's own log, in the data folder.
    db.set_log_level(LogLevel::Info);
    db.set_max_log_file_size(512 * KIB);
    db.set_keep_log_file_num(3);
    db.enable_statistics();
    db.set_statistics_level(StatsLevel::ExceptHistogramOrTimers);
    if tolerance != Tolerance::None {
        db.set_paranoid_checks(false);
        // A rebuild shares its logs with the damaged store.
        db.set_recycle_log_file_num(0);
    }
    if tolerance == Tolerance::Gaps {
        db.set_wal_recovery_mode(DBRecoveryMode::SkipAnyCorruptedRecord);
    }
    db
}

pub(super) fn families(cache: &Cache, sizes: &Sizes, tolerance: Tolerance) -> Vec<ColumnFamilyDescriptor> {
    let share = sizes.memory / SHARES;
    let families = [
        // Each batch adds some 100 bytes here, and a full memtable has all families flushed.
        (keys::CF_DEFAULT, family(cache, 2 * share)),
        (keys::CF_LOG, queue_family(cache, 4 * share, sizes)),
        (keys::CF_BODY, body_family(cache, sizes.memory / usize::from(MEMTABLES), sizes)),
        (keys::CF_META, family(cache, share)),
        (keys::CF_CHECKPOINT, checkpoint_family(cache, 3 * share)),
    ];
    let describe = |(name, mut options): (&str, RocksOptions)| {
        options.set_disable_auto_compactions(tolerance != Tolerance::None);
        ColumnFamilyDescriptor::new(name, options)
    };
    families.map(describe).into()
}

fn table(cache: &Cache) -> BlockBasedOptions {
    let mut table = BlockBasedOptions::default();
    table.set_block_size(32 * KIB);
    table.set_block_cache(cache);
    table
}

fn family(cache: &Cache, write_buffer_bytes: usize) -> RocksOptions {
    let mut family = RocksOptions::default();
    family.set_block_based_table_factory(&table(cache));
    family.set_write_buffer_size(write_buffer_bytes);
    family.set_max_write_buffer_number(MEMTABLES.into());
    family.set_level_zero_file_num_compaction_trigger(SMALL_FILES);
    // One long compaction of bodies holds up those of all families, and must not throttle writers.
    family.set_level_zero_slowdown_writes_trigger(5 * SMALL_FILES);
    family.set_level_zero_stop_writes_trigger(8 * SMALL_FILES);
    family.set_level_compaction_dynamic_level_bytes(true);
    family.set_compression_type(DBCompressionType::None);
    family
}

/// Options of the families that are written at one end and deleted at the other.
fn queue_family(cache: &Cache, write_buffer_bytes: usize, sizes: &Sizes) -> RocksOptions {
    let mut family = family(cache, write_buffer_bytes);
    // What is rewritten at once needs as much room on the disk as it has already.
    family.set_max_bytes_for_level_base(as_u64(sizes.compaction));
    family.set_target_file_size_base(as_u64(sizes.compaction / 4));
    family.set_max_compaction_bytes(as_u64(sizes.compaction));
    family.set_compression_per_level(&[
        DBCompressionType::None,
        DBCompressionType::None,
        DBCompressionType::Lz4,
        DBCompressionType::Lz4,
        DBCompressionType::Lz4,
        DBCompressionType::Lz4,
        DBCompressionType::Lz4,
    ]);
    family.set_compaction_pri(CompactionPri::OldestSmallestSeqFirst);
    // Files with many tombstones are compacted soon, or reads would have to skip them.
    family.add_compact_on_deletion_collector_factory(4096, 2048, 0.0);
    family
}

fn body_family(cache: &Cache, write_buffer_bytes: usize, sizes: &Sizes) -> RocksOptions {
    let mut family = queue_family(cache, write_buffer_bytes, sizes);
    // Without a filter, a damaged block also fails the reads of all older bodies whose keys lie in its range.
    let mut table = table(cache);
    table.set_bloom_filter(10.0, false);
    family.set_block_based_table_factory(&table);
    family.set_enable_blob_files(true);
    family.set_min_blob_size(as_u64(4 * KIB));
    family.set_blob_file_size(as_u64(sizes.compaction / 2));
    family.set_blob_compression_type(DBCompressionType::None);
    family.set_enable_blob_gc(true);
    // Until the collector sees that it pays.
    family.set_blob_gc_age_cutoff(0.0);
    family.set_blob_gc_force_threshold(0.5);
    // Garbage in blob files is seen only when a compaction brings the tombstone and the key together.
    family.set_level_zero_file_num_compaction_trigger(2);
    // The tables also hold small bodies, which must not be rewritten for their age. The compactor counts what has died.
    family.set_periodic_compaction_seconds(0);
    family.set_ttl(0);
    family
}

fn checkpoint_family(cache: &Cache, write_buffer_bytes: usize) -> RocksOptions {
    let mut family = family(cache, write_buffer_bytes);
    family.set_compression_type(DBCompressionType::Lz4);
    // Its files can be large, and each checkpoint makes the one before it garbage.
    family.set_level_zero_file_num_compaction_trigger(4);
    family
}

fn as_u64(size: usize) -> u64 {
    u64::try_from(size).expect("a size fits 64 bits")
}
