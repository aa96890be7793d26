//! Extends the write-ahead log ahead of small writes.
//!
//! A sync of a file that has grown also writes its size and its new blocks. RocksDB recycles logs to avoid that, but the first two
//! after a start are new, and it truncates each to what was written. So the writer appends filler, which RocksDB then overwrites.
//! An append cannot overwrite a record, whatever RocksDB does with the file meanwhile.

use std::{
    fs::{self, OpenOptions},
    io::{self, Write},
    path::{Path, PathBuf},
};

use super::files::{self, Kind};
use crate::{options::KIB, rocks::Disk};

/// At any offset, these bytes read as a record of an older log, at which recovery stops. It would skip zeros, and continue behind
/// a page that a power loss has kept from the disk.
const FILLER: u8 = 5;
/// The most filler that is appended at once. One sync has to write it. Unit: bytes.
const FILLER_BYTES_MAX: usize = 256 * KIB;
/// The log is checked each time that this much was written in smaller batches. Larger ones gain little. Unit: bytes.
const CHECK_BYTES: usize = 16 * KIB;

/// Keeps the current log longer than its records while batches are small.
#[derive(Debug, Default)]
pub(crate) struct LogFile {
    unchecked_bytes: usize,
    current: Option<Current>,
}

#[derive(Debug)]
struct Current {
    path: PathBuf,
    /// Its size after the last check. Unit: bytes.
    bytes: u64,
    /// RocksDB's number for the set of memtables and tables. It changes when a new log is started.
    version: u64,
}

impl LogFile {
    /// Counts a batch of this many bytes that was written, and extends the log if it has grown.
    pub(crate) fn wrote(&mut self, disk: &Disk, bytes: usize) -> io::Result<()> {
        if bytes >= CHECK_BYTES {
            self.unchecked_bytes = 0;
            return Ok(());
        }
        self.unchecked_bytes += bytes;
        if self.unchecked_bytes < CHECK_BYTES {
            return Ok(());
        }
        self.unchecked_bytes = 0;
        match self.check(disk) {
            // A flush has just started another log.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result,
        }
    }

    fn check(&mut self, disk: &Disk) -> io::Result<()> {
        let version = disk.property(disk.families().default, c"rocksdb.current-super-version-number");
        let Some(current) = self.current.as_mut().filter(|current| current.version == version) else {
            let path = newest_log(disk.db.path())?;
            self.current = Some(Current { bytes: fs::metadata(&path)?.len(), path, version });
            return Ok(());
        };
        let bytes = fs::metadata(&current.path)?.len();
        if bytes > current.bytes {
            // A short log stays short.
            let length = usize::try_from(bytes / 2).unwrap_or(usize::MAX).min(FILLER_BYTES_MAX);
            let mut file = OpenOptions::new().append(true).open(&current.path)?;
            file.write_all(&vec![FILLER; length])?;
            current.bytes = file.metadata()?.len();
        }
        Ok(())
    }
}

fn newest_log(folder: &Path) -> io::Result<PathBuf> {
    Ok(files::list(folder, &[Kind::Log])?.pop().ok_or(io::ErrorKind::NotFound)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        LogStore,
        rocks::tests::{GROUP, append, open},
    };

    fn log_bytes(folder: &Path) -> u64 {
        fs::metadata(newest_log(folder).unwrap()).unwrap().len()
    }

    /// Copies the files of a running store, as a crash leaves them.
    fn crash_copy(folder: &Path) -> tempfile::TempDir {
        let copy = tempfile::tempdir().unwrap();
        for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
            fs::copy(entry.path(), copy.path().join(entry.file_name())).unwrap();
        }
        copy
    }

    #[test]
    fn few_small_writes_grow_the_log_also_after_a_flush() {
        let folder = tempfile::tempdir().unwrap();
        let store = open(folder.path()).unwrap();
        for first in [1, 401] {
            let grows = |index: &u64| {
                let before = log_bytes(folder.path());
                append(&store, *index..index + 1, 3000);
                log_bytes(folder.path()) > before
            };
            let grown = (first..first + 400).filter(grows).count();
            assert!(grown < 80, "{grown} of 400 writes changed the size of the log");
            store.disk.db.flush().unwrap();
        }
    }

    #[test]
    fn large_writes_get_no_filler() {
        let folder = tempfile::tempdir().unwrap();
        let store = open(folder.path()).unwrap();
        for index in 1..20 {
            append(&store, index..index + 1, CHECK_BYTES);
            assert_ne!(fs::read(newest_log(folder.path()).unwrap()).unwrap().last(), Some(&FILLER));
        }
    }

    #[test]
    fn a_log_that_ends_in_filler_is_recovered_whole() {
        let folder = tempfile::tempdir().unwrap();
        let store = open(folder.path()).unwrap();
        let mut with_filler = 0;
        for index in 1..=60 {
            append(&store, index..index + 1, 5000);
            if index % 10 == 0 {
                let copy = crash_copy(folder.path());
                with_filler += usize::from(fs::read(newest_log(copy.path()).unwrap()).unwrap().ends_with(&[FILLER]));
                let recovered = open(copy.path()).unwrap().recover(GROUP).unwrap();
                assert_eq!(recovered.last.unwrap().index, index);
            }
        }
        assert!(with_filler >= 3, "only {with_filler} logs had filler");
    }
}
