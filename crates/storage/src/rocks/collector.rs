//! Moves message bodies that are still needed out of blob files that hold mostly deleted ones.
//!
//! RocksDB does that as part of each compaction, for the oldest blob files, and whether or not anything in them is
//! deleted: a backlog that only grows would be written again and again, and the more often the longer it is. So
//! compactions look at none of the files until more than half of what these hold is deleted, and then at no more than
//! [`STEP_BYTES`], nor at more than a part of the free space: compactions stay short, and take little space before they
//! give some back. What is moved is in the newest file afterwards, so each file has its turn.

use rocksdb::BottommostLevelCompaction;

use super::{Disk, compactor::compaction, suspicion::Suspicion};
use crate::Error;

/// Most bytes that one compaction moves, about.
const STEP_BYTES: u64 = 512 * 1024 * 1024;
/// A compaction moves no more than the free disk space divided by this.
const FREE_PARTS: u64 = 4;
/// Least amount of deleted data for which bodies are moved. Unit: bytes.
const GARBAGE_BYTES: u64 = 16 * 1024 * 1024;
/// The same while publishers are blocked for want of space. A sixteenth of the files' size suffices then.
const URGENT_GARBAGE_BYTES: u64 = 4 * 1024 * 1024;
/// Largest part of the blob files that compactions look at under load. Unit: thousandths.
const LARGEST_PART: u16 = 250;

/// Decides which part of the blob files compactions look at.
#[derive(Debug)]
pub(super) struct Collector {
    is_on: bool,
    suspicion: Suspicion,
    /// The part that RocksDB was told last. Unit: thousandths.
    part: u16,
}

/// Sizes of blob files. Unit: bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Blobs {
    /// Size of everything in the files.
    pub(super) bytes: u64,
    /// Size of what is known to be deleted.
    pub(super) garbage: u64,
    /// Number of files.
    pub(super) files: u64,
}

impl Collector {
    pub(super) fn new(disk: &Disk) -> Self {
        Collector { is_on: false, suspicion: Suspicion::of(disk), part: 0 }
    }

    /// Lets compactions move bodies from when more than half is deleted until no more than a quarter is.
    pub(super) fn look(&mut self, disk: &Disk, is_urgent: bool) -> Result<(), Error> {
        let blobs = disk.blobs();
        self.is_on = blobs.are_worth_it(self.is_on);
        if self.suspicion.stands(disk)? {
            self.set(disk, 0);
            let is_due = self.is_on || blobs.are_due(is_urgent);
            return if is_due && disk.make_room_to_tidy(u64::MAX)? { self.suspicion.check(disk) } else { Ok(()) };
        }
        self.set(disk, if self.is_on { blobs.part(disk.step()).min(blobs.part(0).max(LARGEST_PART)) } else { 0 });
        Ok(())
    }

    /// Moves bodies that are still needed, a step at a time, until little of what the files hold is deleted, each file
    /// had its turn, or `goes_on` says no.
    pub(super) fn collect(&mut self, disk: &Disk, is_urgent: bool, goes_on: impl Fn() -> bool) -> Result<(), Error> {
        let before = disk.blobs();
        // A step rewrites all table files, too.
        let step = disk.step().max(disk.property(disk.families().body, c"rocksdb.total-sst-files-size"));
        let mut steps = 0;
        while disk.blobs().are_due(is_urgent) && steps <= before.bytes.div_ceil(step) && goes_on() {
            if self.suspicion.stands(disk)? || !disk.make_room_to_tidy(u64::MAX)? {
                break;
            }
            self.set(disk, disk.blobs().part(step));
            disk.rewrite_body_tables();
            steps += 1;
        }
        if steps == 0 {
            return Ok(());
        }
        let after = disk.blobs().bytes;
        if after < before.bytes {
            tracing::info!(before_bytes = before.bytes, after_bytes = after, "freed disk space of consumed messages");
        }
        self.look(disk, is_urgent)
    }

    /// Returns the most that a compaction of body tables of this size writes. Unit: bytes.
    pub(super) fn output_bytes(&self, table_bytes: u64) -> u64 {
        if self.part == 0 { table_bytes } else { u64::MAX }
    }

    fn set(&mut self, disk: &Disk, part: u16) {
        const CUTOFF: &str = "blob_garbage_collection_age_cutoff";
        if self.part == part {
            return;
        }
        let cutoff = (f64::from(part) / 1000.0).to_string();
        match disk.db.set_options_cf(disk.families().body, &[(CUTOFF, &cutoff)]) {
            Ok(()) => self.part = part,
            Err(error) => tracing::warn!(%error, "cannot free the disk space of consumed messages"),
        }
    }
}

impl Blobs {
    /// Whether moving is worth it: more than half is deleted or, when moving has begun (`was`), more than a quarter.
    fn are_worth_it(self, was: bool) -> bool {
        self.garbage >= GARBAGE_BYTES && self.garbage > if was { self.bytes / 4 } else { self.bytes / 2 }
    }

    /// Whether a quiet store moves bodies, or one that is short of space.
    fn are_due(self, is_urgent: bool) -> bool {
        self.are_worth_it(false) || (is_urgent && self.garbage >= URGENT_GARBAGE_BYTES.max(self.bytes / 16))
    }

    /// The part of the files that `step` bytes make up, at least one file. Unit: thousandths.
    fn part(self, step: u64) -> u16 {
        let file = 1000_u64.div_ceil(self.files.max(1));
        let part = step.saturating_mul(1000).div_ceil(self.bytes.max(1)).clamp(file, 1000);
        u16::try_from(part).expect("it is at most 1000")
    }
}

impl Disk {
    fn blobs(&self) -> Blobs {
        let size = |name| self.property(self.families().body, name);
        Blobs {
            bytes: size(c"rocksdb.live-blob-file-size"),
            garbage: size(c"rocksdb.live-blob-file-garbage-size"),
            files: size(c"rocksdb.num-blob-files"),
        }
    }

    /// Compacts all tables of bodies, also those that have nothing to merge with.
    pub(super) fn rewrite_body_tables(&self) {
        let mut options = compaction();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
        self.db.compact_range_cf_opt(self.families().body, None::<&[u8]>, None::<&[u8]>, &options);
    }

    /// Most bytes that may be moved at once.
    fn step(&self) -> u64 {
        (self.free_bytes().unwrap_or(0) / FREE_PARTS).clamp(URGENT_GARBAGE_BYTES, STEP_BYTES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn what_lives_is_moved_from_when_most_is_dead_until_little_is() {
        let blobs = |garbage| Blobs { bytes: 100 * GIB, garbage: garbage * GIB, files: 800 };
        assert!(!blobs(50).are_worth_it(false));
        assert!(blobs(51).are_worth_it(false));
        assert!(blobs(26).are_worth_it(true));
        assert!(!blobs(25).are_worth_it(true));
        assert_eq!([6, 7].map(|garbage| blobs(garbage).are_due(true)), [false, true]);
        assert!(!Blobs { bytes: 20 << 20, garbage: 15 << 20, files: 1 }.are_worth_it(true), "not worth the trouble");
    }

    #[test]
    fn a_step_is_of_the_same_size_however_much_there_is() {
        let part = |bytes| Blobs { bytes, garbage: 0, files: 40_000 }.part(GIB);
        assert_eq!([0, GIB, 4 * GIB, 100 * GIB, 5000 * GIB].map(part), [1000, 1000, 250, 10, 1]);
    }

    #[test]
    fn a_step_is_a_file_at_least_however_little_is_free() {
        let part = |files| Blobs { bytes: GIB, garbage: GIB, files }.part(0);
        assert_eq!([0, 1, 3, 40].map(part), [1000, 1000, 334, 25]);
    }
}
