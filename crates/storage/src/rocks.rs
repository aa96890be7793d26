//! The store of a running node: one RocksDB, one thread that writes, one that syncs.
//!
//! Calls that change something queue an operation for the [writer](crate::writer); reads go straight to RocksDB.

mod ballast;
mod chain;
mod collector;
mod compactor;
mod disk;
pub(crate) mod examine;
mod flush_size;
mod internals;
mod mark;
mod open;
mod read_only;
mod reads;
pub(crate) mod rebuild;
mod seal;
mod sectors;
mod space;
mod statistics;
mod store;
mod suspicion;
mod tuning;
mod verify;
mod view;

use std::{
    fmt,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    path::{Path, PathBuf},
    sync::Arc,
    thread::{self, JoinHandle},
};

use capabilities::{DataFormat, Feature};
use parking_lot::Mutex;
use rocksdb::Cache;

pub(crate) use self::{
    ballast::Ballast,
    compactor::folder_bytes,
    disk::{Disk, Families},
    flush_size::FlushSize,
    internals::{files, log_file::LogFile},
    open::check_key,
    suspicion::suspect_blobs,
};
use self::{
    compactor::Compactor,
    internals::{blank, classify, manifest, records},
    seal::Seal,
    space::Pace,
};
pub use self::{space::Space, statistics::StorageStatistics};
use crate::{
    Error, Options,
    handoff::{Sender, bounded, unbounded},
    op::{Op, Queued},
    syncer::{self, Syncer},
    watch::Watch,
    writer::Writer,
};

/// A [`LogStore`](crate::LogStore) on RocksDB. Dropping it writes and syncs what is queued.
pub struct RocksStore {
    disk: Arc<Disk>,
    watch: Arc<Watch>,
    path: PathBuf,
    pace: Pace,
    keeping: space::Keeping,
    seal: Option<Seal>,
    /// Why a store for salvage lacks a part of its write-ahead log.
    unread_log: Option<Error>,
    /// The folder's format, which never falls.
    format: Mutex<DataFormat>,
    /// Blocks of table files.
    cache: Cache,
    cache_bytes_max: usize,
    /// The limit that the cache has now. Unit: bytes.
    cache_capacity: Mutex<usize>,
    /// The way to the writer. Present until the store is dropped, unless it is only read.
    operations: Option<Sender<Queued>>,
    /// Ends the compactor when it is dropped.
    compacting: Option<Sender<()>>,
    threads: Vec<JoinHandle<()>>,
}

impl RocksStore {
    /// Opens the store in this folder, or makes one if the folder is empty or missing.
    ///
    /// # Errors
    /// When another process holds the folder, when it was written by another version or sealed with another key, or when the disk fails.
    pub fn open(path: impl AsRef<Path>, options: Options) -> Result<Arc<Self>, Error> {
        let cache = Cache::new_lru_cache(options.cache_bytes);
        let (disk, flush_size, format) = open::open(path.as_ref(), &options, &cache)?;
        let seal = Seal::update(&disk, &options.keys)?;
        let format = if seal.is_some() { format.at_least(crate::rules::Rule::SealedStore.format()) } else { format };
        let mut store = Self::without_threads(disk, seal, cache, &options);
        *store.format.get_mut() = format;
        let (disk, watch) = (Arc::clone(&store.disk), Arc::clone(&store.watch));
        // No call may wait for the disk: it may come from a thread that everything else runs on. What is large is held back by who
        // queues it, as `LogStore::queued_bytes` says; what is small follows from it.
        let (operations, to_write) = unbounded();
        let (to_syncer, written) = bounded(syncer::BATCHES_MAX);
        store.operations = Some(operations);
        open::OPEN_HERE.lock().insert(store.path.clone());
        let (compacting, end) = bounded(1);
        let compactor = Compactor::new(Arc::clone(&disk), Arc::clone(&watch), end, options.quiet_after);
        store.start("storage-compact", move || compactor.run())?;
        store.compacting = Some(compacting);
        let syncer = Arc::new(Syncer::new(Arc::clone(&disk), Arc::clone(&watch)));
        let writer = Writer::new(disk, flush_size, watch, to_write, to_syncer, Arc::clone(&syncer));
        store.start("storage-writer", move || writer.run())?;
        store.start("storage-syncer", move || syncer.run(&written))?;
        Ok(Arc::new(store))
    }

    fn without_threads(disk: Disk, seal: Option<Seal>, cache: Cache, options: &Options) -> Self {
        RocksStore {
            path: disk.db.path().to_path_buf(),
            disk: Arc::new(disk),
            watch: Arc::new(Watch::new(Arc::clone(&options.on_fatal))),
            pace: Pace::new(),
            keeping: space::Keeping::new(),
            seal,
            unread_log: None,
            format: Mutex::default(),
            cache,
            cache_bytes_max: options.cache_bytes,
            cache_capacity: Mutex::new(options.cache_bytes),
            operations: None,
            compacting: None,
            threads: Vec::new(),
        }
    }

    /// Sets how much memory the blocks of table files may take, at most [`Options::cache_bytes`]. Unit: bytes.
    pub fn limit_cache(&self, bytes: usize) {
        let mut capacity = self.cache_capacity.lock();
        *capacity = bytes.min(self.cache_bytes_max);
        self.cache.clone().set_capacity(*capacity);
    }

    /// Returns how much memory the blocks of table files take. Unit: bytes.
    pub fn cache_bytes(&self) -> usize {
        self.cache.get_usage()
    }

    fn start(&mut self, name: &'static str, body: impl FnOnce() + Send + 'static) -> Result<(), Error> {
        let watch = Arc::clone(&self.watch);
        let supervised = move || {
            if let Err(payload) = catch_unwind(AssertUnwindSafe(body)) {
                // Whatever it held is lost; who waits must not wait for ever.
                watch.fail(Error::Closed);
                resume_unwind(payload);
            }
        };
        let thread =
            telemetry::spawn_thread(name, supervised).map_err(|e| Error::disk("starting a storage thread", e))?;
        self.threads.push(thread);
        Ok(())
    }

    /// Passes on the result of a read, and stops the store when the read found damage: a node that went on would tell
    /// others what it has not, or forget what it has said.
    fn checked<T>(&self, result: Result<T, Error>) -> Result<T, Error> {
        result.inspect_err(|error| {
            if error.is_damage() && self.operations.is_some() {
                self.watch.fail(error.clone());
            }
        })
    }

    fn queue(&self, op: Op) {
        let Some(operations) = &self.operations else {
            return op.into_done().into_iter().for_each(|done| done.refuse(Error::Closed));
        };
        let bytes = op.queued_bytes();
        let waits = op.waits();
        self.watch.queue(bytes, waits);
        let queued = Queued { op, bytes };
        // Committed log ids and what has died go with the next append: at low rates they would double the batches.
        let refused = if waits { operations.send(queued) } else { operations.send_quietly(queued) };
        if let Err(refused) = refused {
            // The writer is gone: it panicked, and the store has failed.
            let error = self.watch.failure().cloned().unwrap_or(Error::Closed);
            if let Some(done) = refused.op.into_done() {
                self.watch.completed(1);
                done.refuse(error);
            }
        }
    }
}

impl Drop for RocksStore {
    fn drop(&mut self) {
        self.watch.close();
        if self.operations.is_some() {
            open::OPEN_HERE.lock().remove(&self.path);
        }
        drop(self.operations.take());
        drop(self.compacting.take());
        // A completion may hold the last handle. The threads then end by themselves, as each waits for the other's channel
        // to close, and neither can wait for the other to end.
        let here = thread::current().id();
        if self.threads.iter().any(|thread| thread.thread().id() == here) {
            return;
        }
        // The compactor was started first and is waited for last: its compaction need not come to an end.
        while let Some(thread) = self.threads.pop() {
            if self.threads.is_empty() {
                self.disk.stop_background();
            }
            if thread.join().is_err() {
                tracing::error!(path = %self.path.display(), "a storage thread panicked");
            }
        }
    }
}

impl fmt::Debug for RocksStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RocksStore")
            .field("path", &self.path)
            .field("queued_bytes", &self.watch.queued_bytes())
            .field("failure", &self.watch.failure())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
