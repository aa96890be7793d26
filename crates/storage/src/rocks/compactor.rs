//! Frees disk space while the store is quiet.
//!
//! Under load RocksDB does that by itself: memtables fill and are flushed, tables pile up and are compacted. When the
//! load ends, it stops in the middle: the messages that were consumed last are deleted, but the log that holds them
//! stays until its memtables are flushed, and so do the tables that hold them until a compaction merges them with their
//! tombstones. The compactor ends what was begun.
//!
//! While publishers are blocked for want of space the compactor does not wait for quiet: consumers go on, and freeing
//! what they have acknowledged is what lets publishers go on.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use rocksdb::{ColumnFamily, CompactOptions, FlushOptions};

use super::{Disk, classify, collector::Collector};
use crate::{
    Error,
    handoff::{Nothing, Receiver},
    watch::Watch,
};

/// A store that writes no more than this within a second still counts as quiet. A compaction does no harm beside it.
const QUIET_BYTES_PER_SECOND: u64 = 256 * 1024;
/// Bytes in the log that make a flush worth it. A quiet store keeps less than this in its log, and files for recycling.
const FLUSH_BYTES: u64 = 16 * 1024 * 1024;
/// Families whose files are smaller than this are left alone. Unit: bytes.
const COMPACT_BYTES: u64 = 16 * 1024 * 1024;
/// Up to this size a family is compacted though it is not known how much of it is deleted: after a restart nobody has
/// counted. Unit: bytes.
const COMPACT_UNKNOWN_BYTES: u64 = 1024 * 1024 * 1024;
/// How often the compactor looks for space to free while publishers are blocked for want of it.
const SHORT_ROUND: Duration = Duration::from_secs(1);
/// While publishers are blocked, this much is freed however much has to be rewritten for it. Unit: bytes.
const URGENT_BYTES: u64 = 1024 * 1024;
/// A family is rewritten when the entries deleted from it are at least a quarter of those that are left: so each
/// deletion costs four rewritten entries at most.
const DEAD_PARTS: u64 = 4;

/// Flushes, compacts and moves message bodies, on a thread of its own.
pub(super) struct Compactor {
    disk: Arc<Disk>,
    watch: Arc<Watch>,
    collector: Collector,
    /// Closed when the store is dropped.
    end: Receiver<()>,
    round: Duration,
    /// Size of what had been written to the log when the compactor looked last. Unit: bytes.
    seen_bytes: u64,
    /// Size of what had been written to the log at the last flush. Unit: bytes.
    flushed_bytes: u64,
    /// Number of bodies that had been deleted at the last compaction of their family; `None` before the first.
    compacted_dead: Option<u64>,
    /// Number of bodies that had been deleted when the compactor last considered a flush for them.
    looked_dead: u64,
    /// Bytes of bodies that had been deleted or replaced at the last compaction of their family.
    compacted_freed: u64,
    /// Size of the files of bodies that were in use when obsolete files were last deleted. Unit: bytes.
    purged_at_bytes: u64,
    /// Bytes of bodies that had been deleted or replaced in the last round.
    looked_freed: u64,
}

/// What RocksDB reports of a family's files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Tables {
    entries: u64,
    deletions: u64,
    range_deletions: u64,
    bytes: u64,
    blob_bytes: u64,
}

impl Compactor {
    pub(super) fn new(disk: Arc<Disk>, watch: Arc<Watch>, end: Receiver<()>, quiet_after: Duration) -> Self {
        Compactor {
            collector: Collector::new(&disk),
            disk,
            watch,
            end,
            round: quiet_after,
            seen_bytes: 0,
            flushed_bytes: 0,
            compacted_dead: None,
            looked_dead: 0,
            compacted_freed: 0,
            purged_at_bytes: 0,
            looked_freed: 0,
        }
    }

    /// Works until the store is dropped or has failed.
    pub(super) fn run(mut self) {
        let mut reported = None;
        loop {
            let round = self.next_round();
            if self.end.recv_timeout(round) != Err(Nothing::Empty) || self.watch.failure().is_some() {
                return;
            }
            let ballast_bytes = self.disk.ballast.bytes();
            let tidied = self.tidy_if_due(round);
            let retaken = self.disk.end_loan(ballast_bytes);
            // An idle store has no write that would meet the error of a compaction.
            let Err(error) = self.disk.check_background().and(tidied).and(retaken) else {
                reported = None;
                continue;
            };
            if error.is_damage() {
                return self.watch.fail(error);
            }
            // What cannot be flushed is in the log. Unless RocksDB recovers, the next write fails the store.
            let error = error.with_cause();
            if reported.as_ref() != Some(&error) {
                tracing::warn!(error, "cannot free disk space");
                reported = Some(error);
            }
        }
    }

    fn tidy_if_due(&mut self, round: Duration) -> Result<(), Error> {
        if self.disk.has_views() {
            // A compaction would free nothing now, and would not be repeated later.
            return Ok(());
        }
        self.collector.look(&self.disk, self.watch.is_short_of_space())?;
        let written = self.disk.wal_bytes();
        let since = written - std::mem::replace(&mut self.seen_bytes, written);
        if is_quiet(since, round) || self.watch.is_short_of_space() { self.tidy(written) } else { Ok(()) }
    }

    fn next_round(&self) -> Duration {
        if self.watch.is_short_of_space() { self.round.min(SHORT_ROUND) } else { self.round }
    }

    fn tidy(&mut self, written: u64) -> Result<(), Error> {
        let freed = self.watch.freed_bytes();
        let is_compaction_due = self.has_freed_enough(freed) || self.is_last_hope(freed);
        self.looked_freed = freed;
        // Only a flush that frees space may use the ballast.
        let is_routine_due = written - self.flushed_bytes >= FLUSH_BYTES && self.disk.has_room_to_flush()?;
        if is_compaction_due || is_routine_due || self.has_died_enough() {
            if !self.disk.make_room_to_tidy(0)? {
                return Ok(());
            }
            self.flushed_bytes = written;
            self.disk.flush_all()?;
        }
        let families = self.disk.families();
        for (name, family) in [("rlog", families.log), ("ckpt", families.checkpoint)] {
            let tables = self.disk.tables(family);
            // Both are small beside what they were made for, and hardly anything in them lives for long.
            if tables.has_tombstones() && tables.bytes >= COMPACT_BYTES && self.disk.make_room_to_tidy(tables.bytes)? {
                self.disk.compact(name, family, tables);
            }
        }
        self.tidy_bodies(freed, is_compaction_due)?;
        self.purge_files()
    }

    /// Deletes obsolete files, if bodies have moved. RocksDB does that at the end of a compaction, but skips files
    /// that a read is using at that moment, and in a quiet store no later compaction comes for them.
    fn purge_files(&mut self) -> Result<(), Error> {
        let size = |name| self.disk.property(self.disk.families().body, name);
        let bytes = size(c"rocksdb.total-sst-files-size") + size(c"rocksdb.total-blob-file-size");
        if std::mem::replace(&mut self.purged_at_bytes, bytes) == bytes {
            return Ok(());
        }
        // Enabling deletions is what makes RocksDB look for such files.
        let db = &self.disk.db;
        let purged = db.disable_file_deletions().and_then(|()| db.enable_file_deletions());
        purged.map_err(|e| Error::disk("deleting obsolete files", e))
    }

    /// Whether enough bodies that are in tables were deleted to make a flush worth it. Only memory knows of the
    /// deletions: those of a whole backlog are a few bytes in the log.
    fn has_died_enough(&mut self) -> bool {
        let died = self.watch.dead_bodies();
        if std::mem::replace(&mut self.looked_dead, died) == died {
            return false;
        }
        let family = self.disk.families().body;
        let dead = Some(died - self.compacted_dead.unwrap_or(0));
        self.disk.tables(family).is_worth_it(dead, || self.disk.is_empty(family))
    }

    /// Whether enough bytes of bodies were deleted or replaced to make a compaction worth it, however few bodies these
    /// were. It rewrites table files only, so their size is its cost.
    fn has_freed_enough(&self, freed: u64) -> bool {
        let since = freed - self.compacted_freed;
        since >= COMPACT_BYTES && since >= self.disk.tables(self.disk.families().body).bytes / DEAD_PARTS
    }

    /// Whether publishers are blocked, and nothing more is being freed that a compaction could wait for.
    fn is_last_hope(&self, freed: u64) -> bool {
        self.watch.is_short_of_space() && freed == self.looked_freed && freed - self.compacted_freed >= URGENT_BYTES
    }

    /// `freed` is the number of bytes that had been deleted or replaced before the last flush.
    fn tidy_bodies(&mut self, freed: u64, is_due: bool) -> Result<(), Error> {
        let family = self.disk.families().body;
        let before = self.disk.tables(family);
        let died = self.watch.dead_bodies();
        let dead = self.compacted_dead.map(|counted| died - counted);
        let is_due = is_due || (before.has_tombstones() && before.is_worth_it(dead, || self.disk.is_empty(family)));
        if is_due && self.disk.make_room_to_tidy(self.collector.output_bytes(before.bytes))? {
            self.disk.compact("rbody", family, before);
            (self.compacted_dead, self.compacted_freed) = (Some(died), freed);
        }
        let (disk, watch, end) = (&self.disk, &self.watch, &self.end);
        let (begun, written) = (Instant::now(), disk.wal_bytes());
        let goes_on = || {
            let is_open = end.recv_timeout(Duration::ZERO) == Err(Nothing::Empty);
            let is_quiet = || is_quiet(disk.wal_bytes() - written, begun.elapsed().max(self.round));
            is_open && (watch.is_short_of_space() || is_quiet())
        };
        self.collector.collect(disk, watch.is_short_of_space(), goes_on)
    }
}

impl Tables {
    fn has_tombstones(&self) -> bool {
        self.deletions + self.range_deletions > 0
    }

    /// Whether bodies are to be compacted: enough are deleted, or all, or it does not cost much to find out. `dead` is
    /// the number of bodies that were deleted since the last compaction, when it is known.
    fn is_worth_it(&self, dead: Option<u64>, is_empty: impl FnOnce() -> bool) -> bool {
        let size = self.bytes + self.blob_bytes;
        if size < COMPACT_BYTES {
            return false;
        }
        let enough = self.entries.saturating_sub(self.deletions) / DEAD_PARTS;
        dead.unwrap_or(0).max(self.deletions) >= enough
            || (dead.is_none() && size <= COMPACT_UNKNOWN_BYTES)
            || is_empty()
    }
}

impl Disk {
    pub(super) fn flush_all(&self) -> Result<(), Error> {
        let mut options = FlushOptions::default();
        options.set_wait(true);
        self.db
            .flush_cfs_opt(&self.families().all().each_ref(), &options)
            .map_err(|e| classify::of_write("flushing memory to table files", &e))
    }

    fn compact(&self, name: &str, family: &ColumnFamily, tables: Tables) {
        let before = tables.bytes + tables.blob_bytes;
        self.db.compact_range_cf_opt(family, None::<&[u8]>, None::<&[u8]>, &compaction());
        let now = self.tables(family);
        let after = now.bytes + now.blob_bytes;
        if after < before {
            tracing::info!(family = name, before_bytes = before, after_bytes = after, "freed disk space");
        }
    }

    fn tables(&self, family: &ColumnFamily) -> Tables {
        let text = self.db.property_value_cf(family, rocksdb::properties::AGGREGATED_TABLE_PROPERTIES).ok().flatten();
        let text = text.unwrap_or_default();
        let count = |name: &str| field(&text, name).unwrap_or(0);
        Tables {
            entries: count("# entries"),
            deletions: count("# deletions"),
            range_deletions: count("# range deletions"),
            bytes: self.property(family, c"rocksdb.total-sst-files-size"),
            blob_bytes: self.property(family, c"rocksdb.total-blob-file-size"),
        }
    }

    /// Returns the freed bytes to report when a local group is forgotten. The size of its bodies is not known after a
    /// restart, so if it has any, this is enough to cause a compaction.
    pub(crate) fn bytes_to_compact(&self, group: types::GroupId) -> u64 {
        if group.local_node().is_none() {
            return 0;
        }
        let family = self.families().body;
        let mut options = rocksdb::ReadOptions::default();
        options.set_iterate_upper_bound(crate::keys::entry(group, u64::MAX));
        let mut first = self.db.raw_iterator_cf_opt(family, options);
        first.seek(crate::keys::entry(group, 0));
        if !first.valid() && first.status().is_ok() {
            return 0;
        }
        COMPACT_BYTES + self.tables(family).bytes
    }

    fn is_empty(&self, family: &ColumnFamily) -> bool {
        let mut first = self.db.raw_iterator_cf(family);
        first.seek_to_first();
        !first.valid() && first.status().is_ok()
    }
}

/// Whether next to nothing was written.
fn is_quiet(written: u64, time: Duration) -> bool {
    written <= u64::try_from(time.as_millis()).unwrap_or(u64::MAX).saturating_mul(QUIET_BYTES_PER_SECOND) / 1000
}

pub(super) fn compaction() -> CompactOptions {
    let mut options = CompactOptions::default();
    // Others go on beside it.
    options.set_exclusive_manual_compaction(false);
    options
}

/// The number behind a name in RocksDB's `name=number; name=number`.
fn field(text: &str, name: &str) -> Option<u64> {
    let found = text.split(';').find_map(|part| part.trim().strip_prefix(name)?.strip_prefix('='))?;
    found.trim().parse().ok()
}

/// Size of all files in a folder. Unit: bytes.
pub(crate) fn folder_bytes(folder: &Path) -> std::io::Result<u64> {
    let mut sum = 0;
    for entry in std::fs::read_dir(folder)? {
        // A file may go while this looks.
        sum += entry?.metadata().map_or(0, |file| file.len());
    }
    Ok(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_read_from_the_properties_of_tables() {
        let text =
            "# data blocks=2; # entries=2048; # deletions=7; # merge operands=0; # range deletions=3; raw key size=4";
        assert_eq!(field(text, "# entries"), Some(2048));
        assert_eq!(field(text, "# deletions"), Some(7));
        assert_eq!(field(text, "# range deletions"), Some(3));
        assert_eq!(field(text, "# nothing"), None);
    }

    #[test]
    fn bodies_are_compacted_when_it_pays() {
        let mib = 1024 * 1024;
        let large = Tables { entries: 1000, range_deletions: 1, bytes: 2048 * mib, ..Tables::default() };
        let no = || false;
        assert!(!large.is_worth_it(None, no), "who knows how much lives");
        assert!(large.is_worth_it(None, || true), "nothing lives");
        assert!(!large.is_worth_it(Some(249), no));
        assert!(large.is_worth_it(Some(250), no));
        assert!(!large.is_worth_it(Some(0), no));
        assert!(Tables { bytes: 100 * mib, ..large }.is_worth_it(None, no), "it is cheap to find out");
        assert!(!Tables { bytes: mib, ..large }.is_worth_it(None, || true), "not worth the trouble");
    }
}
