//! The syncer: one thread that makes written batches durable and then calls their completions, in order.
//!
//! It takes all batches that were handed over since its last sync, so that one sync serves all of them, while the writer goes
//! on with the next. A sync that fails is never tried again: what the page cache still holds is unknown then.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Instant,
};

use crate::{
    done::{Done, newest_appends},
    handoff::Receiver,
    rocks::Disk,
    watch::Watch,
};

/// Number of batches that may be written ahead of the syncer. Bounds what a sync has to bring to the disk.
pub(crate) const BATCHES_MAX: usize = 64;

/// A batch that was written, or that could not be.
pub(crate) struct Written {
    /// Completions of the batch's operations, in their order.
    pub(crate) completions: Vec<Done>,
    /// Whether somebody waits for it to be durable.
    pub(crate) sync: bool,
    /// Whether it holds a part of a large checkpoint.
    pub(crate) part: bool,
}

/// Makes batches durable. The writer does it itself for a small batch when nothing else is to be done: to wake another
/// thread would take longer than to write what comes meanwhile.
pub(crate) struct Syncer {
    disk: Arc<Disk>,
    watch: Arc<Watch>,
    /// Batches that were handed over and are not completed.
    handed: AtomicUsize,
    /// Set while a write waits for its sync.
    unsynced: AtomicBool,
}

impl Syncer {
    pub(crate) fn new(disk: Arc<Disk>, watch: Arc<Watch>) -> Self {
        Syncer { disk, watch, handed: AtomicUsize::new(0), unsynced: AtomicBool::new(false) }
    }

    /// Notes that the writer hands a batch over. Only the writer calls this and [`Syncer::is_idle`].
    pub(crate) fn expect(&self) {
        self.handed.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether everything that was handed over is completed.
    pub(crate) fn is_idle(&self) -> bool {
        self.handed.load(Ordering::Acquire) == 0
    }

    /// Works until the writer is gone.
    pub(crate) fn run(&self, written: &Receiver<Written>) {
        let mut batches = Vec::new();
        while let Ok(first) = written.recv() {
            batches.push(first);
            batches.extend(written.try_iter().take(BATCHES_MAX));
            let count = batches.len();
            self.settle(&mut batches);
            self.handed.fetch_sub(count, Ordering::Release);
        }
        if self.unsynced.load(Ordering::Relaxed) {
            // The store closes in good order: nothing waits, but nothing need be lost.
            self.sync();
        }
    }

    /// Syncs if somebody waits for it, and calls the completions.
    pub(crate) fn settle(&self, batches: &mut Vec<Written>) {
        let is_synced = batches.iter().any(|batch| batch.sync) && self.sync();
        self.unsynced.store(!is_synced, Ordering::Relaxed);
        if batches.iter().any(|batch| batch.part) {
            self.watch.set_part_unsynced(false);
        }
        complete(&self.watch, batches.drain(..).flat_map(|batch| batch.completions).collect());
    }

    /// Syncs the log; returns whether everything that was written is durable now.
    fn sync(&self) -> bool {
        let watch = &self.watch;
        if watch.failure().is_some() {
            return false;
        }
        let start = Instant::now();
        match self.disk.sync() {
            Ok(()) => {
                watch.progressed();
                watch.metrics.synced(start.elapsed());
                true
            }
            Err(error) => {
                watch.fail(error);
                false
            }
        }
    }
}

fn complete(watch: &Watch, completions: Vec<Done>) {
    if completions.is_empty() {
        return;
    }
    watch.completed(u64::try_from(completions.len()).expect("a count fits 64 bits"));
    let failure = watch.failure();
    for done in newest_appends(completions) {
        done.call(failure);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use types::GroupId;

    use super::*;
    use crate::{Completion, Error};

    #[test]
    fn of_appends_only_the_newest_of_each_group_is_called_and_the_order_stays() {
        let called = Arc::new(Mutex::new(Vec::new()));
        let note = |name: &'static str| -> Completion {
            let called = Arc::clone(&called);
            Box::new(move |result| called.lock().unwrap().push((name, result.is_ok())))
        };
        let watch = Watch::new(Arc::new(|_| {}));
        let completions = vec![
            Done::Append(GroupId(1), note("append 1a")),
            Done::Each(note("vote")),
            Done::Append(GroupId(2), note("append 2")),
            Done::Refused(note("refused"), Error::Closed),
            Done::Append(GroupId(1), note("append 1b")),
            Done::Each(note("barrier")),
        ];
        for _ in 0..completions.len() {
            watch.queue(0, true);
        }
        complete(&watch, completions);
        let expected = [("vote", true), ("append 2", true), ("refused", false), ("append 1b", true), ("barrier", true)];
        assert_eq!(*called.lock().unwrap(), expected);
        assert_eq!(watch.stalled_ms(), 0);
    }
}
