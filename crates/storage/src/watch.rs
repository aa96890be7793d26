//! What all threads of a store share: whether it failed, what waits, and since when nothing was synced.

use std::{
    sync::{
        OnceLock,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering},
    },
    time::Instant,
};

use tracing::error;

use crate::{Error, OnFatal, metrics::StoreMetrics};

pub(crate) struct Watch {
    pub(crate) metrics: StoreMetrics,
    on_fatal: OnFatal,
    failure: OnceLock<Error>,
    queued_bytes: AtomicUsize,
    /// Bodies that were deleted since the store was opened.
    dead_bodies: AtomicU64,
    /// An estimate of the bytes of bodies that were deleted or replaced since the store was opened.
    freed_bytes: AtomicU64,
    /// The size of the log entries that were written since the store was opened.
    appended_bytes: AtomicU64,
    /// Completions that were not called yet.
    waiting: AtomicU64,
    /// When work began to wait, or when the last sync since then ended. Unit: milliseconds after `epoch`.
    progress_ms: AtomicU64,
    /// Whether a part of a large checkpoint is written but not synced.
    part_unsynced: AtomicBool,
    /// Whether publishers are blocked for want of disk space.
    short_of_space: AtomicBool,
    /// Whether the free disk space just suffices for what was taken in already.
    full: AtomicBool,
    /// Whether so little disk space is free that each write checks it.
    tight: AtomicBool,
    /// Set when the store is dropped.
    closing: AtomicBool,
    epoch: Instant,
}

impl Watch {
    pub(crate) fn new(on_fatal: OnFatal) -> Self {
        Watch {
            metrics: StoreMetrics::new(),
            on_fatal,
            failure: OnceLock::new(),
            queued_bytes: AtomicUsize::new(0),
            dead_bodies: AtomicU64::new(0),
            freed_bytes: AtomicU64::new(0),
            appended_bytes: AtomicU64::new(0),
            waiting: AtomicU64::new(0),
            progress_ms: AtomicU64::new(0),
            part_unsynced: AtomicBool::new(false),
            short_of_space: AtomicBool::new(false),
            full: AtomicBool::new(false),
            tight: AtomicBool::new(true),
            closing: AtomicBool::new(false),
            epoch: Instant::now(),
        }
    }

    /// Marks the store as failed for good. The first error is kept and reported; others follow from it.
    pub(crate) fn fail(&self, error: Error) {
        if self.failure.set(error.clone()).is_err() {
            return;
        }
        self.metrics.failed();
        let cause = std::error::Error::source(&error).map(ToString::to_string).unwrap_or_default();
        error!(%error, cause, "storage failed, the node must stop");
        (self.on_fatal)(&error);
    }

    pub(crate) fn failure(&self) -> Option<&Error> {
        self.failure.get()
    }

    pub(crate) fn queue(&self, bytes: usize, waits: bool) {
        self.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
        if waits && self.waiting.fetch_add(1, Ordering::Relaxed) == 0 {
            self.progress_ms.store(self.now_ms(), Ordering::Relaxed);
        }
    }

    pub(crate) fn dequeue(&self, bytes: usize) {
        self.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    pub(crate) fn queued_bytes(&self) -> usize {
        self.queued_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn bodies_died(&self, count: usize) {
        self.dead_bodies.fetch_add(u64::try_from(count).expect("a count fits 64 bits"), Ordering::Relaxed);
    }

    pub(crate) fn dead_bodies(&self) -> u64 {
        self.dead_bodies.load(Ordering::Relaxed)
    }

    pub(crate) fn bodies_freed(&self, bytes: u64) {
        if bytes > 0 {
            self.freed_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
    }

    pub(crate) fn entries_appended(&self, bytes: usize) {
        self.appended_bytes.fetch_add(u64::try_from(bytes).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    pub(crate) fn appended_bytes(&self) -> u64 {
        self.appended_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn freed_bytes(&self) -> u64 {
        self.freed_bytes.load(Ordering::Relaxed)
    }

    /// Notes that a sync has succeeded, whoever waited for it.
    pub(crate) fn progressed(&self) {
        self.progress_ms.store(self.now_ms(), Ordering::Relaxed);
    }

    /// Notes that this many completions are about to be called.
    pub(crate) fn completed(&self, count: u64) {
        self.waiting.fetch_sub(count, Ordering::Relaxed);
    }

    pub(crate) fn stalled_ms(&self) -> u64 {
        if self.waiting.load(Ordering::Relaxed) == 0 {
            return 0;
        }
        self.now_ms().saturating_sub(self.progress_ms.load(Ordering::Relaxed))
    }

    pub(crate) fn set_part_unsynced(&self, unsynced: bool) {
        self.part_unsynced.store(unsynced, Ordering::Release);
    }

    pub(crate) fn part_unsynced(&self) -> bool {
        self.part_unsynced.load(Ordering::Acquire)
    }

    pub(crate) fn set_short_of_space(&self, is_short: bool) {
        self.short_of_space.store(is_short, Ordering::Relaxed);
    }

    pub(crate) fn is_short_of_space(&self) -> bool {
        self.short_of_space.load(Ordering::Relaxed)
    }

    pub(crate) fn set_full(&self, is_full: bool) {
        self.full.store(is_full, Ordering::Relaxed);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.full.load(Ordering::Relaxed)
    }

    pub(crate) fn set_tight(&self, is_tight: bool) {
        self.tight.store(is_tight, Ordering::Relaxed);
    }

    pub(crate) fn is_tight(&self) -> bool {
        self.tight.load(Ordering::Relaxed)
    }

    pub(crate) fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.closing.load(Ordering::Relaxed)
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.epoch.elapsed().as_millis()).expect("the process does not run for 584 million years")
    }
}
