//! Disk space: what is free, what the store still has to write, and which sizes follow from how large the disk is.
//!
//! Data in memory is in the write-ahead log, too, and is written to the disk a second time before that log is deleted;
//! a restart writes it just the same. So publishers have to stop long before the disk is full.
//!
//! As the disk fills, first publishers stop, then [all other messages](Space::spare), and then
//! [what can be put off](crate::LogStore::is_full). The rest is for freeing space, and a [ballast](super::ballast)
//! keeps it from other programs, also from those that may fill [root's reserve](root_reserve).

mod root_reserve;

use std::{
    io,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use parking_lot::Mutex;

pub(super) use self::root_reserve::RootReserve;
use super::{Disk, RocksStore};
use crate::{Error, Options, options::MIB, watch::Watch};

/// Publishers go on for about this long after the disk was looked at: until it is looked at again, all nodes have heard
/// of it, and what was read from their sockets is written.
const AHEAD: Duration = Duration::from_millis(500);
/// Number of times that data is written to the disk before any space is freed: to the log, and to a table or blob file.
const TIMES_WRITTEN: u64 = 2;
/// The least room for freeing space, beside the space for what was taken in. Unit: bytes.
const FLOOR_BYTES_MIN: u64 = 16 << 20;
/// With less free space than this, the store keeps a ballast and checks the disk before each write. Unit: bytes.
const TIGHT_BYTES: u64 = 4 << 30;
/// A write waits unless this much is free beside twice its size. Unit: bytes.
const WRITE_MARGIN_BYTES: u64 = 1 << 20;
/// How often a write that waits for space looks again.
const WRITE_POLL: Duration = Duration::from_millis(50);
/// With fewer free inodes than this, each stands for [`INODE_BYTES`], so that their lack has the effects of a full disk.
const FEW_INODES: u64 = 1024;
const INODE_BYTES: u64 = 1 << 20;
/// Two looks that are closer to each other than this say nothing about how fast the log grows.
const PACE_MIN: Duration = Duration::from_millis(50);

/// Free and needed disk space. Unit: bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Space {
    /// Free space that this process may use.
    pub free: u64,
    /// Space that the store may still need though publishers stop now: for data in memory and on its way there, for
    /// what comes at the current pace until they have stopped, and for what a compaction writes before it frees any.
    /// The ballast counts towards it, and free space for which there are no inodes is added.
    pub needed: u64,
    /// Space that the messages which pass a disk alarm may take, such as dead letters.
    pub spare: u64,
}

/// The file system's answer. Unit: bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Free {
    bytes: u64,
    /// What the store counts on: that and what the ballast would add to it, as far as there are inodes.
    usable: u64,
    /// What has to be freed before any of it is free for this process.
    owed: u64,
}

impl Free {
    /// `inodes` is the number of free ones, if the file system has a limit. The ballast counts up to `floor`: the rest is
    /// kept for root's reserve, so publishers must not be promised it.
    fn new(bytes: u64, owed: u64, ballast: u64, floor: u64, inodes: Option<u64>) -> Self {
        let in_files = inodes.filter(|inodes| *inodes < FEW_INODES).map_or(u64::MAX, |inodes| inodes * INODE_BYTES);
        Free { bytes, usable: bytes.saturating_add(ballast.saturating_sub(owed).min(floor)).min(in_files), owed }
    }
}

/// Sizes that follow from the options, and on a small disk from its size. Unit: bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sizes {
    /// Memory for data that is not in table files yet.
    pub(super) memory: usize,
    /// Largest size of the write-ahead log.
    pub(super) wal: usize,
    /// Size of what one compaction writes, about.
    pub(super) compaction: usize,
}

/// What decides the size of the ballast, beside the disk.
#[derive(Debug)]
pub(super) struct Keeping {
    /// Cleared when the file system has refused a ballast.
    is_possible: AtomicBool,
    /// The free space that operators want beside what the store needs, once that is known. Unit: bytes.
    free_limit: Mutex<Option<u64>>,
}

impl Keeping {
    pub(super) fn new() -> Self {
        Keeping { is_possible: true.into(), free_limit: Mutex::new(None) }
    }
}

/// Measures how fast the Raft logs grow.
#[derive(Debug)]
pub(super) struct Pace(Mutex<Seen>);

#[derive(Debug)]
struct Seen {
    at: Instant,
    written: u64,
    ahead: u64,
}

impl Sizes {
    /// Chooses the sizes for a disk of this many bytes.
    pub(super) fn new(options: &Options, disk_bytes: u64) -> Self {
        let disk = usize::try_from(disk_bytes).unwrap_or(usize::MAX);
        let memory = options.memory_bytes.min(disk / 16).max(Options::MEMORY_BYTES_MIN);
        // When the log is longer, the oldest memtables are flushed. A restart has to read all of it and to write what is in it to
        // tables, so it is no longer than the memory.
        let wal = memory.clamp(128 * MIB, 1024 * MIB).min(memory.max(disk / 8));
        Sizes { memory, wal, compaction: memory.min(256 * MIB) }
    }
}

impl Pace {
    pub(super) fn new() -> Self {
        Pace(Mutex::new(Seen { at: Instant::now(), written: 0, ahead: 0 }))
    }

    /// Estimates how much will be written while publishers go on. `written` is the size of everything written until
    /// now. Unit: bytes.
    fn ahead(&self, written: u64, now: Instant) -> u64 {
        let mut seen = self.0.lock();
        let elapsed = now.saturating_duration_since(seen.at);
        if elapsed >= PACE_MIN {
            let part = written.saturating_sub(seen.written).saturating_mul(millis(AHEAD)) / millis(elapsed);
            *seen = Seen { at: now, written, ahead: part };
        }
        seen.ahead
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

impl RocksStore {
    /// Returns how much disk space is free, and how much the store needs. Asks the file system, which may take its
    /// time. Has to be called regularly: [`LogStore::is_full`](crate::LogStore::is_full) answers as of the last call.
    ///
    /// # Errors
    /// When the file system does not say.
    pub fn space(&self) -> Result<Space, Error> {
        self.disk.ballast.recount().map_err(|e| Error::disk("reading the size of the ballast", e))?;
        let free = self.disk.free()?;
        let (taken_in, floor) = (self.disk.taken_in(&self.watch), self.disk.floor_bytes());
        self.watch.set_full(free.usable < taken_in.saturating_add(floor));
        self.watch.set_tight(free.bytes < TIGHT_BYTES);
        let spare = free.usable.saturating_sub(taken_in).saturating_sub(floor + self.disk.compaction_bytes / 4);
        // Copies of replicas are left out: they stop by themselves, and would raise the alarm that makes them begin again.
        let ahead = self.pace.ahead(self.watch.appended_bytes(), Instant::now()).saturating_mul(TIMES_WRITTEN);
        let needed = taken_in.saturating_add(ahead).saturating_add(self.disk.compaction_bytes);
        let space =
            Space { free: free.bytes, needed: needed.saturating_add(free.bytes).saturating_sub(free.usable), spare };
        if self.keeping.is_possible.load(Ordering::Relaxed)
            && let Err(error) = self.size_ballast(space)
            && !is_for_lack_of_room(&error)
        {
            tracing::warn!(%error, "cannot reserve disk space, so another program can take all of it");
            self.keeping.is_possible.store(false, Ordering::Relaxed);
        }
        Ok(space)
    }

    /// Tells the store how much free space has to stay beside what it needs, so that its ballast raises no alarm. Unit: bytes.
    pub fn set_free_limit(&self, bytes: u64) {
        *self.keeping.free_limit.lock() = Some(bytes);
    }

    /// On a tight disk, has the ballast hold the floor and a cover for root's reserve. Otherwise it gives the cover back.
    fn size_ballast(&self, space: Space) -> io::Result<()> {
        let (ballast, floor) = (&self.disk.ballast, self.disk.floor_bytes());
        let cover = ballast.bytes().saturating_sub(floor);
        if !self.watch.is_tight() {
            return if cover > 0 { ballast.release(cover) } else { Ok(()) };
        }
        if space.spare == 0 {
            return Ok(());
        }
        let limit = *self.keeping.free_limit.lock();
        let Some(limit) = limit else { return ballast.grow_to(floor) };
        let room = space.free.saturating_sub(space.needed).saturating_sub(limit);
        ballast.grow_to(floor + self.disk.root_reserve.cover(cover, room))
    }

    /// Tells the store whether publishers are blocked for want of disk space. While they are, the store frees what it
    /// can at once, and does not wait until it is quiet.
    pub fn set_short_of_space(&self, is_short: bool) {
        self.watch.set_short_of_space(is_short);
    }
}

impl Disk {
    /// Memory that holds data which is in no table file yet. Unit: bytes.
    pub(super) fn unflushed_bytes(&self) -> u64 {
        self.families().all().iter().map(|family| self.property(family, c"rocksdb.cur-size-all-mem-tables")).sum()
    }

    /// Space for the data that the store has accepted, and has not written to table files yet. Unit: bytes.
    fn taken_in(&self, watch: &Watch) -> u64 {
        let queued = u64::try_from(watch.queued_bytes()).unwrap_or(u64::MAX);
        self.unflushed_bytes().saturating_add(queued.saturating_mul(TIMES_WRITTEN))
    }

    /// Space that only the freeing of space may use. Unit: bytes.
    fn floor_bytes(&self) -> u64 {
        (self.compaction_bytes / 2).max(FLOOR_BYTES_MIN)
    }

    /// Free space, for this process, of the file system that holds the store. Unit: bytes.
    pub(super) fn free_bytes(&self) -> Result<u64, Error> {
        Ok(self.free()?.bytes)
    }

    fn free(&self) -> Result<Free, Error> {
        let there = rustix::fs::statvfs(self.db.path()).map_err(|e| Error::disk("reading the free disk space", e))?;
        let bytes = there.f_bavail.saturating_mul(there.f_frsize);
        let owed = self.root_reserve.owed(there.f_bfree.saturating_mul(there.f_frsize), bytes);
        self.root_reserve.report(owed, self.ballast.bytes());
        let bytes = self.fault.as_ref().map_or(bytes, |fault| fault.free_bytes(bytes));
        Ok(Free::new(
            bytes,
            owed,
            self.ballast.bytes(),
            self.floor_bytes(),
            (there.f_files > 0).then_some(there.f_favail),
        ))
    }

    /// Releases as much of the ballast as is lacking of this much free space. Returns the free space then. Unit: bytes.
    fn make_room(&self, bytes: u64) -> Result<u64, Error> {
        let Free { bytes: free, owed, .. } = self.free()?;
        if free >= bytes || self.ballast.bytes() <= owed {
            return Ok(free);
        }
        self.ballast.release(bytes - free + owed).map_err(|e| Error::disk("releasing reserved disk space", e))?;
        self.free_bytes()
    }

    /// Makes room for a flush, and for a compaction that writes this many bytes. Returns whether at least the flush fits, which
    /// would stop the store otherwise.
    pub(super) fn make_room_to_tidy(&self, output_bytes: u64) -> Result<bool, Error> {
        self.ballast.is_lent.store(true, Ordering::Relaxed);
        self.make_room(self.flush_bytes() + output_bytes.min(self.floor_bytes()))?;
        Ok(self.free()?.usable >= self.flush_bytes())
    }

    /// Returns whether a flush fits without the ballast.
    pub(super) fn has_room_to_flush(&self) -> Result<bool, Error> {
        Ok(self.free_bytes()? >= self.flush_bytes())
    }

    /// Grows the ballast back towards this size, up to the floor and as far as there is room, before another program takes it.
    pub(super) fn end_loan(&self, bytes: u64) -> Result<(), Error> {
        if !self.ballast.is_lent.swap(false, Ordering::Relaxed) {
            return Ok(());
        }
        let room = self.free_bytes()?.saturating_sub(self.flush_bytes());
        match self.ballast.grow_to(bytes.min(self.floor_bytes()).min(self.ballast.bytes() + room)) {
            Err(error) if is_for_lack_of_room(&error) => Ok(()),
            grown => grown.map_err(|e| Error::disk("reserving disk space", e)),
        }
    }

    /// The most that a flush writes, with a margin. Unit: bytes.
    fn flush_bytes(&self) -> u64 {
        self.unflushed_bytes() + WRITE_MARGIN_BYTES
    }

    /// Waits until a batch of this size fits on the disk. A write that fails stops the store, while one that waits only
    /// makes the disk look stalled.
    pub(crate) fn await_room(&self, batch_bytes: usize, watch: &Watch) -> Result<(), Error> {
        if !watch.is_tight() {
            return Ok(());
        }
        let written = u64::try_from(batch_bytes).unwrap_or(u64::MAX).saturating_mul(TIMES_WRITTEN);
        let needed = written.saturating_add(WRITE_MARGIN_BYTES);
        let free = self.free()?;
        if free.bytes >= needed.saturating_add(self.compaction_bytes.saturating_mul(2)) {
            return Ok(());
        }
        // A fast writer passes the floor between two calls of `space`.
        if free.usable < self.taken_in(watch).saturating_add(written).saturating_add(self.floor_bytes()) {
            watch.set_full(true);
        }
        // The batch may start a flush.
        while self.make_room(needed.saturating_add(self.unflushed_bytes()))? < needed && !watch.is_closing() {
            std::thread::sleep(WRITE_POLL);
        }
        Ok(())
    }
}

fn is_for_lack_of_room(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Size of the file system that holds a folder. Unit: bytes.
pub(super) fn disk_bytes(folder: &Path) -> Result<u64, Error> {
    let there = rustix::fs::statvfs(folder).map_err(|e| Error::disk("reading the disk size", e))?;
    Ok(there.f_blocks.saturating_mul(there.f_frsize))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    const GIB: u64 = 1 << 30;

    fn sizes(memory_mib: usize, disk_bytes: u64) -> [usize; 3] {
        let options = Options { memory_bytes: memory_mib * MIB, ..Options::new(Arc::new(|_| {})) };
        let Sizes { memory, wal, compaction } = Sizes::new(&options, disk_bytes);
        [memory, wal, compaction].map(|bytes| bytes / MIB)
    }

    #[test]
    fn a_small_disk_gets_a_small_store_and_others_what_the_options_say() {
        assert_eq!(sizes(256, 100 * GIB), [256, 256, 256]);
        assert_eq!(sizes(256, 4 * GIB), [256, 256, 256]);
        assert_eq!(sizes(1024, 100 * GIB), [1024, 1024, 256]);
        assert_eq!(sizes(32, 100 * GIB), [32, 128, 32]);
        assert_eq!(sizes(256, GIB), [64, 128, 64]);
        assert_eq!(sizes(256, GIB / 4), [32, 32, 32]);
        assert_eq!(sizes(256, 0), [32, 32, 32]);
    }

    #[test]
    fn the_ballast_is_usable_and_space_without_inodes_is_not() {
        let usable = |inodes| Free::new(GIB, 0, 7, 7, inodes).usable;
        assert_eq!([None, Some(FEW_INODES), Some(10), Some(0)].map(usable), [GIB + 7, GIB + 7, 10 << 20, 0]);
    }

    #[test]
    fn the_ballast_counts_only_beyond_what_roots_reserve_lacks_and_up_to_the_floor() {
        let usable = |(owed, ballast)| Free::new(0, owed, ballast, 16, None).usable;
        assert_eq!([(0, 16), (10, 16), (30, 16), (30, 46), (0, 46)].map(usable), [16, 6, 0, 16, 16]);
    }

    #[test]
    fn what_publishers_will_write_follows_from_their_pace() {
        let pace = Pace::new();
        let start = Instant::now();
        let after = |ms| start + Duration::from_millis(ms);
        pace.ahead(1000, after(1000));
        assert_eq!(pace.ahead(31_000, after(1100)), 150_000, "half a second at 300 in a millisecond");
        assert_eq!(pace.ahead(31_000, after(1101)), 150_000, "too soon to tell");
        assert_eq!(pace.ahead(31_000, after(2101)), 0, "nobody publishes");
    }
}
