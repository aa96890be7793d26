//! Takes the metadata's write lock without holding up the Raft thread (ADR 0081).
//!
//! An export or a sample of 100,000 queues reads for longer than an election timeout. A writer that waited for it would stop
//! the heartbeats, and every client that begins to read meanwhile.

use std::time::Duration;

use parking_lot::{RwLock, RwLockWriteGuard};
use tokio::time::Instant;

/// The bounds of one attempt. New readers wait during it, so it ends an overlap of readers that are quicker than that.
const ATTEMPT_MIN: Duration = Duration::from_millis(1);
const ATTEMPT_MAX: Duration = Duration::from_millis(50);
/// From then on the writer waits, or slow readers that overlap would keep it out for ever.
const GIVES_WAY_FOR: Duration = Duration::from_secs(5);

/// The attempts of one writer.
#[derive(Debug, Default)]
pub(super) struct WriteTurn {
    first_failure: Option<Instant>,
}

impl WriteTurn {
    /// Makes one attempt. After `None`, the caller lets other tasks run and tries again.
    pub(super) fn try_write<'a, T>(&mut self, lock: &'a RwLock<T>) -> Option<RwLockWriteGuard<'a, T>> {
        let guard = match patience(self.first_failure.map_or(Duration::ZERO, |at| at.elapsed())) {
            Some(patience) => lock.try_write_for(patience),
            None => Some(lock.write()),
        };
        match guard {
            Some(_) => self.first_failure = None,
            None => _ = self.first_failure.get_or_insert_with(Instant::now),
        }
        guard
    }
}

/// Returns how long the next attempt of a writer may take; `None` for no limit.
fn patience(waited: Duration) -> Option<Duration> {
    (waited < GIVES_WAY_FOR).then(|| (waited / 8).clamp(ATTEMPT_MIN, ATTEMPT_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_grow_and_the_last_has_no_limit() {
        let ms = |waited| patience(Duration::from_millis(waited)).map(|patience| patience.as_millis());
        assert_eq!([0, 80, 4999, 5000].map(ms), [Some(1), Some(10), Some(50), None]);
    }
}
