//! The store's metrics: names, units and help in one place, and the handles the threads use.

use std::time::Duration;

use metrics::{Counter, Gauge, Histogram, Unit, counter, gauge, histogram};
use telemetry::metrics::Metric;

use crate::{Space, StorageStatistics};

const BATCHES: &str = "quorate_storage_batches_total";
const OPERATIONS: &str = "quorate_storage_operations_total";
const OPERATION_BYTES: &str = "quorate_storage_operation_bytes_total";
const QUEUED: &str = "quorate_storage_queued_bytes";
const SYNCS: &str = "quorate_storage_sync_seconds";
const FAILURES: &str = "quorate_storage_failures_total";
const WAL: &str = "quorate_storage_wal_bytes_total";
const FLUSH: &str = "quorate_storage_flush_bytes_total";
const COMPACTION_READ: &str = "quorate_storage_compaction_read_bytes_total";
const COMPACTION_WRITE: &str = "quorate_storage_compaction_write_bytes_total";
const BLOB_FILE: &str = "quorate_storage_blob_file_bytes_total";
const BLOB_GC: &str = "quorate_storage_blob_relocated_bytes_total";
const BLOB_GARBAGE: &str = "quorate_storage_blob_garbage_bytes";
const BLOB_FILES: &str = "quorate_storage_blob_files_bytes";
const TABLE_FILES: &str = "quorate_storage_table_files_bytes";
const MEMTABLES: &str = "quorate_storage_memtable_bytes";
const BLOCK_CACHE: &str = "quorate_storage_block_cache_bytes";
const FREE: &str = "quorate_storage_disk_free_bytes";
const NEEDED: &str = "quorate_storage_disk_needed_bytes";
const SET_ASIDE: &str = "quorate_storage_stores_set_aside";
const DATA_FORMAT: &str = "quorate_storage_data_format";

/// All metrics of this crate.
pub const METRICS: &[Metric] = &[
    Metric::counter(BATCHES, Unit::Count, "Batches that the store wrote to its write-ahead log"),
    Metric::counter(OPERATIONS, Unit::Count, "Operations that the store wrote; a batch holds many"),
    Metric::counter(OPERATION_BYTES, Unit::Bytes, "Bytes of data in the operations that the store wrote"),
    Metric::gauge(QUEUED, Unit::Bytes, "Bytes queued for the store's writer at its last write"),
    Metric::histogram(SYNCS, Unit::Seconds, "Duration of write-ahead log syncs"),
    Metric::counter(FAILURES, Unit::Count, "Failed writes and syncs; the first failure stops the node"),
    Metric::counter(WAL, Unit::Bytes, "Bytes that the store wrote to its write-ahead log"),
    Metric::counter(FLUSH, Unit::Bytes, "Bytes that the store wrote from memory to table and blob files"),
    Metric::counter(COMPACTION_READ, Unit::Bytes, "Bytes that compactions read"),
    Metric::counter(COMPACTION_WRITE, Unit::Bytes, "Bytes that compactions wrote to table and blob files"),
    Metric::counter(
        BLOB_FILE,
        Unit::Bytes,
        "Bytes that the store wrote to blob files; also counted in the flush and compaction bytes",
    ),
    Metric::counter(
        BLOB_GC,
        Unit::Bytes,
        "Bytes that compactions relocated to other blob files to reclaim the space of deleted data",
    ),
    Metric::gauge(BLOB_GARBAGE, Unit::Bytes, "Bytes of deleted data that blob files still hold"),
    Metric::gauge(BLOB_FILES, Unit::Bytes, "Size of all blob files"),
    Metric::gauge(TABLE_FILES, Unit::Bytes, "Size of all table files"),
    Metric::gauge(
        MEMTABLES,
        Unit::Bytes,
        "Memory used by memtables, which hold data not yet flushed to table or blob files",
    ),
    Metric::gauge(BLOCK_CACHE, Unit::Bytes, "Memory used by the cache of table files, at most 32 MiB"),
    Metric::gauge(FREE, Unit::Bytes, "Free space of the file system that holds the data directory"),
    Metric::gauge(NEEDED, Unit::Bytes, "Disk space that the store needs to write out the data it has already accepted"),
    Metric::gauge(
        SET_ASIDE,
        Unit::Count,
        "Damaged or outdated stores that were set aside and are still in the data directory",
    ),
    Metric::gauge(DATA_FORMAT, Unit::Count, "Format of the data directory; versions that predate it cannot open it"),
];

/// Hands names, units and help of this crate's metrics to the recorder.
pub fn describe() {
    telemetry::metrics::describe_all(METRICS);
}

/// Handles of the metrics that the store's threads update.
pub(crate) struct StoreMetrics {
    batches: Counter,
    operations: Counter,
    operation_bytes: Counter,
    queued: Gauge,
    syncs: Histogram,
    failures: Counter,
}

impl StoreMetrics {
    pub(crate) fn new() -> Self {
        StoreMetrics {
            batches: counter!(BATCHES),
            operations: counter!(OPERATIONS),
            operation_bytes: counter!(OPERATION_BYTES),
            queued: gauge!(QUEUED),
            syncs: histogram!(SYNCS),
            failures: counter!(FAILURES),
        }
    }

    pub(crate) fn wrote(&self, operations: usize, bytes: usize, queued: usize) {
        self.batches.increment(1);
        self.operations.increment(wide(operations));
        self.operation_bytes.increment(wide(bytes));
        self.queued.set(float(wide(queued)));
    }

    pub(crate) fn synced(&self, took: Duration) {
        self.syncs.record(took);
    }

    pub(crate) fn failed(&self) {
        self.failures.increment(1);
    }
}

/// Publishes what RocksDB counts, and the disk space. Called before a scrape.
pub(crate) fn publish(statistics: &StorageStatistics, space: Option<Space>, data_format: u32) {
    gauge!(DATA_FORMAT).set(data_format);
    counter!(WAL).absolute(statistics.wal_bytes);
    counter!(FLUSH).absolute(statistics.flush_bytes);
    counter!(COMPACTION_READ).absolute(statistics.compaction_read_bytes);
    counter!(COMPACTION_WRITE).absolute(statistics.compaction_write_bytes);
    counter!(BLOB_FILE).absolute(statistics.blob_file_bytes);
    counter!(BLOB_GC).absolute(statistics.blob_relocated_bytes);
    gauge!(BLOB_GARBAGE).set(float(statistics.blob_garbage_bytes));
    gauge!(BLOB_FILES).set(float(statistics.blob_files_bytes));
    gauge!(TABLE_FILES).set(float(statistics.table_files_bytes));
    gauge!(MEMTABLES).set(float(statistics.memtable_bytes));
    gauge!(BLOCK_CACHE).set(float(statistics.block_cache_bytes));
    if let Some(space) = space {
        gauge!(FREE).set(float(space.free));
        gauge!(NEEDED).set(float(space.needed));
    }
}

/// Publishes the number of stores that were set aside.
pub(crate) fn set_aside(stores: usize) {
    gauge!(SET_ASIDE).set(float(wide(stores)));
}

fn wide(value: usize) -> u64 {
    u64::try_from(value).unwrap_or(u64::MAX)
}

#[expect(clippy::as_conversions, reason = "a gauge is a float; sizes lose precision above 8 PiB")]
fn float(value: u64) -> f64 {
    value as f64
}
