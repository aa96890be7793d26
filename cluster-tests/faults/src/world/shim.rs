//! Orders to the library between a node and its kernel (`cluster-tests/shim`), which can make the node's wall clock
//! wrong, its syncs slow or failing, and one of its files unreadable.

use std::{
    fs::File,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context, Result};

/// The environment variable that names the file with the orders to a node's library.
pub(super) const VARIABLE: &str = "QUORATE_FAULTS_SHIM";
/// The size of the file with the orders: one page, since it is mapped into memory. Unit: bytes.
const FILE_BYTES: u64 = 4096;

/// The places of the orders in the file. Unit: bytes.
const CLOCK_OFFSET: u64 = 0;
const SYNC_DELAY: u64 = 8;
const SYNC_ERRORS: u64 = 16;
const SYNCS: u64 = 24;
const UNREADABLE_DEVICE: u64 = 32;
const UNREADABLE_INODE: u64 = 40;
const FAILED_READS: u64 = 48;

/// The orders for one node. They stay in force when the node restarts.
#[derive(Debug)]
pub struct Shim {
    /// The library, which is loaded before the node's own code.
    pub(super) library: PathBuf,
    pub(super) orders: PathBuf,
    file: File,
    /// The file whose reads fail. It is kept open, so that no new file gets its inode.
    unreadable: Option<File>,
}

impl Shim {
    /// Creates the file in the folder, with no order in force.
    pub(super) fn create(library: &Path, folder: &Path) -> Result<Self> {
        let orders = folder.join("orders");
        let file = File::options().read(true).write(true).create(true).truncate(true).open(&orders)?;
        file.set_len(FILE_BYTES).with_context(|| format!("cannot write to {}", orders.display()))?;
        Ok(Shim { library: library.to_owned(), orders, file, unreadable: None })
    }

    fn give(&self, order: u64, bytes: [u8; 8]) -> Result<()> {
        self.file.write_all_at(&bytes, order).context("cannot give an order to a node's kernel")
    }

    fn read(&self, order: u64) -> Result<u64> {
        let mut bytes = [0; 8];
        self.file.read_exact_at(&mut bytes, order)?;
        Ok(u64::from_ne_bytes(bytes))
    }

    /// Sets how far the node's wall clock is from the right time. Unit: milliseconds.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn set_clock(&self, offset_ms: i64) -> Result<()> {
        self.give(CLOCK_OFFSET, (offset_ms * 1_000_000).to_ne_bytes())
    }

    /// Makes each sync take longer by `delay`.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn slow_syncs(&self, delay: Duration) -> Result<()> {
        self.give(SYNC_DELAY, u64::try_from(delay.as_micros())?.to_ne_bytes())
    }

    /// Makes the next `count` syncs fail.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn fail_syncs(&self, count: u64) -> Result<()> {
        self.give(SYNC_ERRORS, count.to_ne_bytes())
    }

    /// Returns how many syncs the node has made so far, over all its starts.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub fn syncs(&self) -> Result<u64> {
        self.read(SYNCS)
    }

    /// Makes all reads of a file fail with EIO. As with a bad sector, a renamed file stays unreadable, and a new file
    /// with the same name is healthy.
    pub(super) fn fail_reads(&mut self, path: &Path) -> Result<()> {
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        self.unreadable = Some(file);
        self.give(UNREADABLE_DEVICE, metadata.dev().to_ne_bytes())?;
        self.give(UNREADABLE_INODE, metadata.ino().to_ne_bytes())
    }

    /// Makes all files readable, and resets the count of failed reads.
    pub(super) fn allow_reads(&mut self) -> Result<()> {
        self.give(UNREADABLE_INODE, [0; 8])?;
        self.unreadable = None;
        self.give(FAILED_READS, [0; 8])
    }

    /// Returns the number of reads that have failed, over all starts of the node.
    pub(crate) fn failed_reads(&self) -> Result<u64> {
        self.read(FAILED_READS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_are_written_where_they_are_looked_for() {
        let folder = tempfile::tempdir().unwrap();
        let shim = Shim::create(Path::new("libshim.so"), folder.path()).unwrap();
        shim.set_clock(-1500).unwrap();
        shim.slow_syncs(Duration::from_millis(20)).unwrap();
        shim.fail_syncs(1).unwrap();
        let bytes = std::fs::read(folder.path().join("orders")).unwrap();
        let numbers: Vec<i64> = bytes[..32].chunks(8).map(|n| i64::from_ne_bytes(n.try_into().unwrap())).collect();
        assert_eq!(numbers, [-1_500_000_000, 20_000, 1, 0]);
        assert_eq!((bytes.len(), shim.syncs().unwrap()), (4096, 0));
    }
}
