//! The settings with which a store is opened.
//!
//! Most sizes follow from one memory setting. Every sync is real: there is no option to weaken it.

use std::{fmt, io, sync::Arc, time::Duration};

use crate::{Error, SealKeys};

/// Called once, when the store has failed for good: a write or a sync failed, or a read found damage. The process must
/// stop, as nobody knows what of the page cache is on the disk. It must not block for long; completions fail after it
/// returned.
pub type OnFatal = Arc<dyn Fn(&Error) + Send + Sync>;

/// Injects faults into a store, for tests. The store calls it before each write and each sync, on its own threads,
/// where it may block.
pub trait Fault: Send + Sync {
    /// Called before a batch is written.
    ///
    /// # Errors
    /// The error with which the write is to fail.
    fn before_write(&self) -> io::Result<()> {
        Ok(())
    }

    /// Called before the write-ahead log is synced.
    ///
    /// # Errors
    /// The error with which the sync is to fail.
    fn before_sync(&self) -> io::Result<()> {
        Ok(())
    }

    /// The free disk space that the store is to work with; `there` is what the file system reports. Unit: bytes.
    fn free_bytes(&self, there: u64) -> u64 {
        there
    }
}

/// Settings of a store.
#[derive(Clone)]
pub struct Options {
    /// Most memory for data that is not in table files yet. The more there is, the more messages are consumed before they
    /// are written a second time. Unit: bytes; at least [`Options::MEMORY_BYTES_MIN`] is used, and on a small disk less
    /// than is set here.
    pub memory_bytes: usize,
    /// Memory for blocks of table files. Unit: bytes.
    pub cache_bytes: usize,
    /// Number of table files that stay open. Opening one more closes the one that was not used for the longest time.
    pub open_files: usize,
    /// Threads for flushes and compactions. One flush and one compaction should be able to run at once.
    pub background_jobs: u16,
    /// Limit for what flushes and compactions write together; zero means none. A flush that is held back fills the
    /// memory and then stops all writers, so there is no limit unless the disk is shared with somebody else. Unit:
    /// bytes per second.
    pub background_bytes_per_second: u32,
    /// Whether flushes and compactions bypass the page cache. Some file systems (tmpfs, overlays) refuse it.
    pub direct_io: bool,
    /// How long next to nothing must be written before the store frees disk space that RocksDB frees only under load.
    pub quiet_after: Duration,
    /// Called when the store has failed for good.
    pub on_fatal: OnFatal,
    /// The keys that seal the metadata group.
    pub keys: SealKeys,
    /// Faults that a test injects.
    pub fault: Option<Arc<dyn Fault>>,
}

impl Options {
    /// Least memory that a store uses ([`Options::memory_bytes`]). With less, memtables are so small that every body is
    /// written twice. Unit: bytes.
    pub const MEMORY_BYTES_MIN: usize = 32 * MIB;

    /// Options with default sizes.
    pub fn new(on_fatal: OnFatal) -> Self {
        Options {
            memory_bytes: 256 * MIB,
            cache_bytes: 32 * MIB,
            open_files: 1024,
            background_jobs: 2,
            background_bytes_per_second: 0,
            direct_io: false,
            quiet_after: Duration::from_secs(5),
            on_fatal,
            keys: SealKeys::default(),
            fault: None,
        }
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("memory_bytes", &self.memory_bytes)
            .field("cache_bytes", &self.cache_bytes)
            .field("open_files", &self.open_files)
            .field("background_jobs", &self.background_jobs)
            .field("background_bytes_per_second", &self.background_bytes_per_second)
            .field("direct_io", &self.direct_io)
            .field("quiet_after", &self.quiet_after)
            .field("fault", &self.fault.is_some())
            .finish_non_exhaustive()
    }
}

pub(crate) const KIB: usize = 1024;
pub(crate) const MIB: usize = 1024 * KIB;
