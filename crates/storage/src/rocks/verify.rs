//! Reads the store's own records and files again, so that damage is found before a restart needs them.

use std::{fs, path::Path};

use bytes::Bytes;
use rocksdb::ReadOptions;
use rustix::fs::{Advice, fadvise};

use super::{
    Disk, RocksStore, classify,
    files::{self, Kind},
    open,
};
use crate::{Error, Verified, options::MIB};

const VERIFY: &str = "checking the store";
/// A record counts for at least this many bytes, since reading it takes time however small it is.
const RECORD_BYTES_MIN: usize = 256;

impl Disk {
    /// Reads the records of all families but that of bodies. A position is the number of a family, and a key in it.
    pub(super) fn verify(&self, from: &[u8], max_bytes: usize) -> Result<Verified, Error> {
        let (first, mut key) = from.split_first().map_or((0, from), |(family, key)| (*family, key));
        let families = self.families();
        let all = (0..).zip([families.default, families.meta, families.log, families.checkpoint]);
        let mut bytes = 0;
        for (number, family) in all.filter(|(number, _)| *number >= first) {
            let mut options = ReadOptions::default();
            options.fill_cache(false);
            options.set_readahead_size(MIB);
            let mut records = self.db.raw_iterator_cf_opt(family, options);
            records.seek(std::mem::take(&mut key));
            while let Some((key, value)) = records.item() {
                if bytes >= max_bytes {
                    return Ok(Verified { bytes, next: Some(Bytes::from([&[number], key].concat())) });
                }
                bytes += value.len().max(RECORD_BYTES_MIN);
                records.next();
            }
            records.status().map_err(|e| classify::of_read(VERIFY, &e))?;
        }
        Ok(Verified { bytes, next: None })
    }

    /// Reads CURRENT and the MANIFEST, which a running database only writes.
    pub(super) fn verify_files(&self, path: &Path) -> Result<(), Error> {
        let read = || open::list_families(VERIFY, path, &self.options).map(drop);
        // RocksDB may have begun a new MANIFEST between the two files.
        read().or_else(|_| read())
    }

    /// Returns whether the blob files in the folder are smaller together than those that RocksDB uses.
    pub(super) fn lacks_blob_files(&self, path: &Path) -> bool {
        let used = || self.property(self.families().body, c"rocksdb.live-blob-file-size");
        let before = used();
        let Ok(blobs) = files::list(path, &[Kind::Blob]) else { return false };
        let there: u64 = blobs.iter().filter_map(|blob| blob.metadata().ok()).map(|file| file.len()).sum();
        there < before && used() == before
    }
}

impl RocksStore {
    /// Drops the copies of the files that RocksDB and the kernel keep. A file that is skipped is still read, from memory.
    pub(super) fn evict(&self) {
        let mut cache = self.cache.clone();
        let capacity = self.cache_capacity.lock();
        cache.set_capacity(0);
        cache.set_capacity(*capacity);
        drop(capacity);
        for path in files::list(&self.path, &[Kind::Table, Kind::Blob]).unwrap_or_default() {
            if let Ok(file) = fs::File::open(path) {
                fadvise(&file, 0, None, Advice::DontNeed).ok();
            }
        }
    }
}
