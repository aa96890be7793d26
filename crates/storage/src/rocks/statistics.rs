//! Statistics: what was written to the disk, as RocksDB counts it, and how much space is used and free.

use std::ffi::CStr;

use rocksdb::statistics::Ticker;

use super::{Disk, RocksStore, compactor::folder_bytes};
use crate::{Error, metrics};

/// What the store wrote since it was opened, and what its files and its memory hold now. Everything that was written to
/// the disk is `wal_bytes + flush_bytes + compaction_write_bytes`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StorageStatistics {
    /// Bytes written to the write-ahead log.
    pub wal_bytes: u64,
    /// Bytes written to table and blob files from memory.
    pub flush_bytes: u64,
    /// Bytes read by compactions.
    pub compaction_read_bytes: u64,
    /// Bytes written to table and blob files by compactions.
    pub compaction_write_bytes: u64,
    /// Bytes written to blob files; part of what flushes and compactions wrote.
    pub blob_file_bytes: u64,
    /// Bytes moved from one blob file to another, to free the space of deleted data beside them; part of
    /// `blob_file_bytes`.
    pub blob_relocated_bytes: u64,
    /// Bytes of data in blob files that is known to be deleted.
    pub blob_garbage_bytes: u64,
    /// Size of all blob files.
    pub blob_files_bytes: u64,
    /// Size of all table files.
    pub table_files_bytes: u64,
    /// Memory that holds data which is not in table files yet.
    pub memtable_bytes: u64,
    /// Memory that holds blocks which were read from table files.
    pub block_cache_bytes: u64,
}

impl RocksStore {
    /// Returns what the store has written so far, and the sizes of its files.
    pub fn statistics(&self) -> StorageStatistics {
        self.disk.statistics()
    }

    /// Returns the format of the data directory, which never falls.
    pub fn data_format(&self) -> u32 {
        self.format.lock().number()
    }

    /// Publishes the metrics that RocksDB and the file system keep. Called before a scrape.
    pub fn publish_metrics(&self) {
        metrics::publish(&self.statistics(), self.space().ok(), self.data_format());
        metrics::set_aside(self.path.parent().map_or(0, crate::damage::stores_set_aside));
    }

    /// Size of all files of the store but its ballast, log files that wait to be used again included. Unit: bytes.
    ///
    /// # Errors
    /// When the folder cannot be read.
    pub fn disk_bytes(&self) -> Result<u64, Error> {
        let bytes = folder_bytes(&self.path).map_err(|e| Error::disk("reading the data directory", e))?;
        Ok(bytes.saturating_sub(self.disk.ballast.bytes()))
    }

    /// Free space, for this process, of the file system that holds the store. Unit: bytes.
    ///
    /// # Errors
    /// When the file system does not say.
    pub fn free_bytes(&self) -> Result<u64, Error> {
        self.disk.free_bytes()
    }
}

impl Disk {
    fn statistics(&self) -> StorageStatistics {
        let ticker = |ticker| self.options.get_ticker_count(ticker);
        let all = self.families().all();
        let sum = |name: &CStr| all.iter().map(|family| self.property(family, name)).sum();
        StorageStatistics {
            wal_bytes: ticker(Ticker::WalFileBytes),
            flush_bytes: ticker(Ticker::FlushWriteBytes),
            compaction_read_bytes: ticker(Ticker::CompactReadBytes),
            compaction_write_bytes: ticker(Ticker::CompactWriteBytes),
            blob_file_bytes: ticker(Ticker::BlobDbBlobFileBytesWritten),
            blob_relocated_bytes: ticker(Ticker::BlobDbGcBytesRelocated),
            blob_garbage_bytes: sum(c"rocksdb.live-blob-file-garbage-size"),
            blob_files_bytes: sum(c"rocksdb.total-blob-file-size"),
            table_files_bytes: sum(c"rocksdb.total-sst-files-size"),
            memtable_bytes: self.unflushed_bytes(),
            // All families share the cache.
            block_cache_bytes: self.property(self.families().body, c"rocksdb.block-cache-usage"),
        }
    }
}
