//! Keeps compactions from reading blob files that may be damaged, since a failed compaction stops all writes.
//!
//! Only the [collector](super::collector) has them read bodies. After a failed read it waits until every body is readable
//! again: because the fault has passed, or the body was repaired or deleted. So a damaged blob file needs no rebuild.

use std::{fs, io, path::Path, sync::atomic::Ordering};

use rocksdb::ReadOptions;

use super::Disk;
use crate::Error;

/// Name of the file whose presence carries the suspicion over a restart.
const NAME: &str = "SUSPECT";
/// The size of the bodies that one step of the check reads. Unit: bytes.
const STEP_BYTES: usize = 256 << 20;

/// Has the store in this folder check its bodies before it moves any.
pub(crate) fn suspect_blobs(folder: &Path) -> io::Result<()> {
    fs::File::create(folder.join(NAME))?;
    fs::File::open(folder)?.sync_all()
}

/// Whether bodies may be unreadable, and how far their check is.
#[derive(Debug)]
pub(super) struct Suspicion {
    /// The key from which they are not checked; `None` without a suspicion.
    unchecked_from: Option<Vec<u8>>,
    /// The failed reads that are accounted for.
    failed_reads: u64,
}

impl Suspicion {
    pub(super) fn of(disk: &Disk) -> Self {
        Suspicion { unchecked_from: disk.db.path().join(NAME).exists().then(Vec::new), failed_reads: 0 }
    }

    /// Returns whether there is a suspicion, after taking note of new failed reads.
    pub(super) fn stands(&mut self, disk: &Disk) -> Result<bool, Error> {
        let failed_reads = disk.failed_bodies.load(Ordering::Relaxed);
        if std::mem::replace(&mut self.failed_reads, failed_reads) != failed_reads
            && self.unchecked_from.replace(Vec::new()).is_none()
        {
            suspect_blobs(disk.db.path()).map_err(|e| Error::disk("noting damaged message bodies", e))?;
        }
        Ok(self.unchecked_from.is_some())
    }

    /// Checks the next bodies, and ends the suspicion after the last. Compactions must not be moving bodies.
    pub(super) fn check(&mut self, disk: &Disk) -> Result<(), Error> {
        let Some(from) = &mut self.unchecked_from else { return Ok(()) };
        let mut options = ReadOptions::default();
        options.fill_cache(false);
        let mut bodies = disk.db.raw_iterator_cf_opt(disk.families().body, options);
        bodies.seek(&from);
        let mut bytes = 0;
        while let Some((key, value)) = bodies.item() {
            key.clone_into(from);
            bytes += value.len();
            if bytes > STEP_BYTES.max(value.len()) {
                return Ok(());
            }
            bodies.next();
        }
        if bodies.status().is_err() {
            return Ok(());
        }
        drop(bodies);
        // The tables still refer to the bodies that were replaced or deleted.
        disk.flush_all()?;
        disk.rewrite_body_tables();
        disk.check_background()?;
        self.unchecked_from = None;
        match fs::remove_file(disk.db.path().join(NAME)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(Error::disk("deleting the file SUSPECT", error))
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }
}
