//! A file that takes disk space from other programs, and gives it to the store when the disk is full.
//!
//! Consuming frees space only after acknowledgements are logged, memory is flushed and tables are compacted, and each of
//! these writes first.
//!
//! Only the blocks that the file has are counted. Where `fallocate` takes none, as on ZFS, or is missing, as on NFS 3, the
//! file is filled with random bytes, which neither compression nor deduplication can shrink.

use std::{
    fs::{self, File, Metadata, OpenOptions},
    io,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};

use parking_lot::Mutex;
use rustix::{
    fs::{FallocateFlags, fallocate},
    io::Errno,
};

/// Name of the file, in the folder of the database.
const NAME: &str = "BALLAST";
/// The most that is written in one call, during which the disk alarm is not updated. Unit: bytes.
const WRITE_STEP_BYTES: u64 = 4 << 20;
/// The unit of `st_blocks`, on every file system. Unit: bytes.
const BLOCK_BYTES: u64 = 512;

/// The ballast of one store.
#[derive(Debug)]
pub(crate) struct Ballast {
    path: PathBuf,
    /// The space that it holds, which can be read while the disk hangs. Unit: bytes.
    bytes: AtomicU64,
    /// Locked while the file changes.
    growth: Mutex<Growth>,
    /// Set while a flush or compaction may need what was released.
    pub(super) is_lent: AtomicBool,
}

/// How the file gets its blocks.
#[derive(Clone, Copy, Debug)]
enum Growth {
    /// From this function, which is given the new length.
    Allocate(fn(&File, u64) -> rustix::io::Result<()>),
    Write,
}

impl Ballast {
    /// Returns an empty ballast, and touches no file.
    pub(super) fn new(folder: &Path) -> Self {
        let growth = Growth::Allocate(|file, length| fallocate(file, FallocateFlags::empty(), 0, length));
        Ballast { path: folder.join(NAME), bytes: 0.into(), growth: Mutex::new(growth), is_lent: false.into() }
    }

    /// Deletes the file of an earlier process.
    pub(crate) fn remove(folder: &Path) -> io::Result<()> {
        match fs::remove_file(folder.join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    /// Returns the space that the file of an earlier process holds. Unit: bytes.
    pub(crate) fn bytes_in(folder: &Path) -> io::Result<u64> {
        bytes_at(&folder.join(NAME))
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Counts its blocks again. ZFS reports them seconds after the write, and an operator may delete the file.
    pub(super) fn recount(&self) -> io::Result<()> {
        let _changing = self.growth.lock();
        self.count()
    }

    /// Grows towards this size, unless it is lent. Where it has to be written, that takes several calls.
    pub(super) fn grow_to(&self, bytes: u64) -> io::Result<()> {
        let mut growth = self.growth.lock();
        if bytes <= self.bytes() || self.is_lent.load(Ordering::Relaxed) {
            return Ok(());
        }
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&self.path)?;
        let length = file.metadata()?.len();
        if length < bytes
            && let Err(error) = growth.extend(&file, length, bytes)
        {
            // A part may have been allocated.
            file.set_len(length)?;
            return Err(error);
        }
        self.count()
    }

    /// Frees up to this many bytes.
    pub(super) fn release(&self, bytes: u64) -> io::Result<()> {
        let _changing = self.growth.lock();
        match OpenOptions::new().write(true).open(&self.path) {
            Ok(file) => file.set_len(file.metadata()?.len().saturating_sub(bytes))?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        self.count()
    }

    fn count(&self) -> io::Result<()> {
        self.bytes.store(bytes_at(&self.path)?, Ordering::Relaxed);
        Ok(())
    }
}

impl Growth {
    /// Extends a file of this length towards the wanted one.
    fn extend(&mut self, file: &File, length: u64, wanted: u64) -> io::Result<()> {
        if let Growth::Allocate(allocate) = *self {
            match allocate(file, wanted) {
                Ok(()) if held_bytes(&file.metadata()?) >= wanted => return Ok(()),
                Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS) => {}
                Err(error) => return Err(error.into()),
            }
            tracing::info!("fallocate reserves no space on this file system, so the ballast is written");
            *self = Growth::Write;
            file.set_len(length)?;
        }
        let mut noise = vec![0; usize::try_from(WRITE_STEP_BYTES.min(wanted - length)).expect("a step fits in memory")];
        aws_lc_rs::rand::fill(&mut noise).expect("the system has a source of randomness");
        file.write_all_at(&noise, length)?;
        // Some file systems take the blocks, or find that there are none, only now.
        file.sync_data()
    }
}

fn bytes_at(path: &Path) -> io::Result<u64> {
    match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
        file => Ok(held_bytes(&file?)),
    }
}

fn held_bytes(file: &Metadata) -> u64 {
    file.len().min(file.blocks().saturating_mul(BLOCK_BYTES))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn it_is_no_part_of_the_size_that_a_new_store_needs() {
        let data_dir = tempfile::tempdir().unwrap();
        let store = crate::damage::store(data_dir.path());
        fs::create_dir(&store).unwrap();
        fs::write(store.join("000007.sst"), [1; 100]).unwrap();
        Ballast::new(&store).grow_to(1 << 20).unwrap();
        assert_eq!(crate::damage::size_and_free(data_dir.path()).unwrap().0, 100);
    }

    #[test]
    fn it_takes_real_blocks_gives_them_back_in_parts_and_does_not_grow_while_it_is_lent() {
        let folder = tempfile::tempdir().unwrap();
        let ballast = Ballast::new(folder.path());
        let taken_mib = || (fs::metadata(&ballast.path).unwrap().blocks() * 512) >> 20;
        ballast.grow_to(8 << 20).unwrap();
        assert_eq!(taken_mib(), 8);
        ballast.release(3 << 20).unwrap();
        ballast.is_lent.store(true, Ordering::Relaxed);
        ballast.grow_to(8 << 20).unwrap();
        assert_eq!((taken_mib(), ballast.bytes()), (5, 5 << 20));
        Ballast::remove(folder.path()).unwrap();
        ballast.release(1).unwrap();
        assert_eq!(ballast.bytes(), 0);
    }

    #[test]
    fn it_is_written_in_steps_and_cannot_be_compressed_where_fallocate_takes_no_blocks() {
        let sparse = Growth::Allocate(|file, length| rustix::fs::ftruncate(file, length));
        for growth in [sparse, Growth::Allocate(|_, _| Ok(())), Growth::Allocate(|_, _| Err(Errno::OPNOTSUPP))] {
            let folder = tempfile::tempdir().unwrap();
            let ballast = Ballast { growth: Mutex::new(growth), ..Ballast::new(folder.path()) };
            let held_mib = [(); 3].map(|()| ballast.grow_to(6 << 20).map(|()| ballast.bytes() >> 20).unwrap());
            assert_eq!(held_mib, [4, 6, 6]);
            let content = fs::read(&ballast.path).unwrap();
            assert_eq!(BTreeSet::from_iter(content.chunks(4096)).len(), (6 << 20) / 4096, "no two blocks are alike");
        }
    }

    #[test]
    fn a_file_that_has_lost_its_blocks_counts_for_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let ballast = Ballast::new(folder.path());
        ballast.grow_to(8 << 20).unwrap();
        File::create(&ballast.path).unwrap().set_len(8 << 20).unwrap();
        ballast.recount().unwrap();
        assert_eq!(ballast.bytes(), 0);
    }
}
