//! A file that takes disk space from other programs, and gives it to the store when the disk is full.
//!
//! Consuming frees space only after acknowledgements are logged, memory is flushed and tables are compacted, and each of
//! these writes first.

use std::{
    fs::{self, OpenOptions},
    io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};

use parking_lot::Mutex;
use rustix::fs::{FallocateFlags, fallocate};

/// Name of the file, in the folder of the database.
const NAME: &str = "BALLAST";

/// The ballast of one store.
#[derive(Debug)]
pub(crate) struct Ballast {
    path: PathBuf,
    /// Its size, which can be read while the disk hangs. Unit: bytes.
    bytes: AtomicU64,
    /// Held while the file changes.
    changing: Mutex<()>,
    /// Set while a flush or compaction may need what was released.
    pub(super) is_lent: AtomicBool,
}

impl Ballast {
    /// Returns an empty ballast, and touches no file.
    pub(super) fn new(folder: &Path) -> Self {
        Ballast { path: folder.join(NAME), bytes: 0.into(), changing: Mutex::new(()), is_lent: false.into() }
    }

    /// Deletes the file of an earlier process.
    pub(crate) fn remove(folder: &Path) -> io::Result<()> {
        match fs::remove_file(folder.join(NAME)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Grows to this size, unless it is lent.
    pub(super) fn grow_to(&self, bytes: u64) -> io::Result<()> {
        let _changing = self.changing.lock();
        if bytes <= self.bytes() || self.is_lent.load(Ordering::Relaxed) {
            return Ok(());
        }
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&self.path)?;
        if let Err(error) = fallocate(&file, FallocateFlags::empty(), 0, bytes) {
            // A part may have been allocated.
            file.set_len(self.bytes())?;
            return Err(error.into());
        }
        self.bytes.store(bytes, Ordering::Relaxed);
        Ok(())
    }

    /// Frees up to this many bytes.
    pub(super) fn release(&self, bytes: u64) -> io::Result<()> {
        let _changing = self.changing.lock();
        let left = self.bytes().saturating_sub(bytes);
        if left < self.bytes() {
            self.bytes.store(left, Ordering::Relaxed);
            match OpenOptions::new().write(true).open(&self.path) {
                // An operator has deleted it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => self.bytes.store(0, Ordering::Relaxed),
                file => file?.set_len(left)?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;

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
}
