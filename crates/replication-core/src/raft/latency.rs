//! How long proposals take.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

/// How long the last proposal of a group took.
#[derive(Debug, Default)]
pub struct Latency(AtomicU64);

impl Latency {
    /// Notes how long a proposal took.
    pub(crate) fn note(&self, took: Duration) {
        self.0.store(u64::try_from(took.as_micros()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Returns how long the last one took; zero before the first.
    pub fn read(&self) -> Duration {
        Duration::from_micros(self.0.load(Ordering::Relaxed))
    }
}
