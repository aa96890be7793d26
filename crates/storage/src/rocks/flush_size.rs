//! Decides how much the memtables hold before they are flushed.
//!
//! A flush writes what is still needed, so the larger the memtables, the fewer bodies are written twice. While
//! consumers keep up, little is needed, and small memtables do as well. So the size follows what the last flush wrote.
//!
//! The memtables that are being flushed and those that fill meanwhile share the memory. Writers stop when the latter have
//! three eighths of it. A long flush gets no more than that, so that they seldom do; a short one gets up to half.

use std::hash::{BuildHasher, RandomState};

use rocksdb::{WriteBufferManager, statistics::Ticker};

use super::Disk;
use crate::options::MIB;

/// The smallest size. A flush costs about eight syncs, however little it writes. Unit: bytes.
const BYTES_MIN: usize = 20 * MIB;
/// The memtables hold this many times what a flush writes.
const GROWTH: usize = 10;
/// A flush is short if it writes at most this part of the memory.
const SHORT_FLUSH_PARTS: usize = 8;
/// Each store adds a random part of up to this to its sizes. Replicas write the same bytes, and with equal sizes they
/// would flush at the same moment, so that no majority is without a flush. Unit: percent.
const JITTER_MAX: usize = 30;
/// The size is checked each time that this much was written. Unit: bytes.
const CHECK_BYTES: usize = MIB;

/// Sets the limit of RocksDB's write buffer manager, which starts a flush at seven eighths of it. While all memtables
/// together exceed the limit, it does so at half of it.
pub(crate) struct FlushSize {
    manager: WriteBufferManager,
    policy: Policy,
    unchecked_bytes: usize,
}

/// The decision, without RocksDB. Sizes are in bytes.
#[derive(Debug)]
struct Policy {
    /// All memory for memtables.
    memory: usize,
    jitter_percent: usize,
    /// The output of all finished flushes.
    flushed: u64,
    /// The output of the last one, or half of the value before if that is more. A log that is truncated after one lucky flush
    /// has to grow again.
    usual_flush: usize,
}

impl FlushSize {
    /// Takes over a manager whose limit is all memory for memtables.
    pub(super) fn new(manager: WriteBufferManager) -> Self {
        let jitter_percent = usize::from(RandomState::new().hash_one(()).to_le_bytes()[0]) % JITTER_MAX;
        let policy = Policy { memory: manager.get_buffer_size(), jitter_percent, flushed: 0, usual_flush: 0 };
        manager.set_buffer_size(policy.highest());
        FlushSize { manager, policy, unchecked_bytes: 0 }
    }

    /// Counts a batch of this many bytes that was written, and adjusts the limit.
    pub(crate) fn wrote(&mut self, disk: &Disk, bytes: usize) {
        self.unchecked_bytes += bytes;
        if self.unchecked_bytes < CHECK_BYTES {
            return;
        }
        self.unchecked_bytes = 0;
        let is_flushing =
            disk.families().all().iter().any(|family| disk.property(family, c"rocksdb.num-immutable-mem-table") > 0);
        let flushed = disk.options.get_ticker_count(Ticker::FlushWriteBytes);
        self.manager.set_buffer_size(self.policy.limit(is_flushing, flushed));
    }
}

impl Policy {
    fn highest(&self) -> usize {
        self.memory / 4 * 3
    }

    /// Returns the limit, given what all flushes have written so far.
    fn limit(&mut self, is_flushing: bool, flushed: u64) -> usize {
        // RocksDB stops writers at a number of memtables, so they must be large while the disk is behind.
        if is_flushing {
            return self.highest();
        }
        if flushed > self.flushed {
            let last_flush = usize::try_from(flushed - self.flushed).unwrap_or(usize::MAX);
            self.usual_flush = last_flush.max(self.usual_flush / 2);
            self.flushed = flushed;
        }
        if self.usual_flush > self.memory / SHORT_FLUSH_PARTS {
            return self.memory / 7 * 3;
        }
        let size = (self.usual_flush * GROWTH).max(BYTES_MIN);
        (size + size / 100 * self.jitter_percent).min(self.highest())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the limits after these checks, all in MiB.
    fn limits<const N: usize>(jitter_percent: usize, checks: [(bool, u64); N]) -> [usize; N] {
        let mut policy = Policy { memory: 256 * MIB, jitter_percent, flushed: 0, usual_flush: 0 };
        checks.map(|(is_flushing, flushed)| policy.limit(is_flushing, flushed << 20).div_ceil(MIB))
    }

    #[test]
    fn the_size_follows_the_last_flushes_between_its_bounds() {
        let checks = [0, 1, 9, 9, 49, 50, 51, 52, 53, 54].map(|flushed| (false, flushed));
        assert_eq!(limits(0, checks), [20, 20, 80, 80, 110, 192, 100, 50, 25, 20]);
        assert_eq!(limits(25, checks), [25, 25, 100, 100, 110, 192, 125, 63, 32, 25]);
    }

    #[test]
    fn a_running_flush_leaves_the_highest_limit_to_writers_and_counts_as_a_whole() {
        assert_eq!(limits(0, [(true, 0), (true, 3), (false, 8)]), [192, 192, 80]);
    }
}
