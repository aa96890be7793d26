//! Keeps a deferred ack from waking its group's thread, which would only set a timer (ADR 0074).
//!
//! The proposer sets that timer in advance, when it has applied messages. The thread of the ack checks that it may wait.

use std::{fmt, sync::OnceLock};

use tokio::time::Instant;
use types::QueueId;

use super::{Batcher, deferral::WAIT_MAX};

/// Returns whether acks for these queues may wait. It must not block, and returns `false` if it cannot tell.
pub(crate) type MayDefer = Box<dyn Fn(&[QueueId]) -> bool + Send + Sync>;

/// The check for acks of other threads. A group that shares its thread with the clients has none.
#[derive(Default)]
pub(super) struct Check(OnceLock<MayDefer>);

impl fmt::Debug for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Check").field(&self.0.get().is_some()).finish()
    }
}

impl Check {
    pub(super) fn passes(&self, queues: &[QueueId]) -> bool {
        self.0.get().is_some_and(|may_defer| may_defer(queues))
    }
}

/// The proposer's timer, as other threads see it.
#[derive(Debug, Default)]
pub(super) struct AckTimer {
    /// When the proposer wakes at the latest.
    pub(super) due: Option<Instant>,
    /// Set if the last deferred ack came in time for such a timer, and none has run out since.
    is_useful: bool,
    /// When messages were last applied.
    delivered_at: Option<Instant>,
}

impl AckTimer {
    /// Notes an ack that begins a deferral, and returns when that ends.
    pub(super) fn defer(&mut self, now: Instant) -> Instant {
        self.is_useful = self.delivered_at.is_some_and(|at| now < at + WAIT_MAX);
        self.due.unwrap_or(now + WAIT_MAX)
    }
}

impl Batcher {
    /// Lets the threads that submit acks decide whether to wake the proposer.
    pub(crate) fn check_acks_with(&self, may_defer: MayDefer) {
        self.check.0.set(may_defer).ok();
    }

    /// Returns when the proposer has to wake, which it promises by this call. `has_delivered` says that messages were just applied.
    pub(crate) fn set_timer(&self, now: Instant, has_delivered: bool) -> Option<Instant> {
        let state = &mut *self.state.lock();
        let deferred_until = state.deferral.as_ref().map(|deferral| deferral.until);
        if self.check.0.get().is_none() {
            return deferred_until;
        }
        let timer = &mut state.ack_timer;
        if has_delivered {
            timer.delivered_at = Some(now);
        }
        let has_run_out = timer.due.take_if(|due| *due <= now).is_some();
        if deferred_until.is_some() {
            timer.due = deferred_until;
        } else if has_delivered && timer.is_useful {
            timer.due = Some(now + WAIT_MAX);
        } else if has_run_out && state.in_flight.is_empty() {
            timer.is_useful = false;
        }
        timer.due
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use types::{Blob, Timestamp};

    use super::{super::Submission, *};

    const QUIET: QueueId = QueueId(1);
    const WITH_BACKLOG: QueueId = QueueId(2);

    /// Returns whether an ack wakes the proposer.
    fn wakes(batcher: &Batcher, queue: QueueId) -> bool {
        batcher.woken().now_or_never();
        batcher.push(Submission { deferrable_in: vec![queue], ..Submission::new("ack".into(), Blob::default()) });
        batcher.woken().now_or_never().is_some()
    }

    /// Returns a batcher that has proposed and applied its first ack.
    fn with_consumers() -> Batcher {
        let batcher = Batcher::default();
        batcher.check_acks_with(Box::new(|queues| queues == [QUIET]));
        batcher.lead(1, Timestamp(0));
        assert_eq!(batcher.set_timer(Instant::now(), true), None, "nobody has acknowledged anything");
        assert!(wakes(&batcher, QUIET));
        batcher.review_deferral(Instant::now(), |_| true);
        batcher.next(Timestamp::default).unwrap();
        batcher.applied();
        batcher
    }

    #[tokio::test(start_paused = true)]
    async fn an_ack_that_may_wait_uses_the_timer_that_is_set() {
        let batcher = with_consumers();
        let due = batcher.set_timer(Instant::now(), true).unwrap();
        assert!(!wakes(&batcher, QUIET));
        assert_eq!(batcher.set_timer(due - WAIT_MAX / 2, true), Some(due), "later messages do not extend its wait");
        batcher.review_deferral(due, |_| false);
        assert!(batcher.next(Timestamp::default).is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn an_ack_that_a_queue_needs_and_any_other_chunk_wake_the_proposer() {
        let batcher = with_consumers();
        batcher.set_timer(Instant::now(), true);
        assert!(wakes(&batcher, WITH_BACKLOG));
        batcher.push(Submission::new("publish".into(), Blob::default()));
        assert!(batcher.woken().now_or_never().is_some());
        assert!(wakes(&batcher, QUIET), "it is behind a chunk that does not wait");
    }

    #[tokio::test(start_paused = true)]
    async fn a_timer_that_runs_out_without_an_ack_is_not_set_again() {
        let batcher = with_consumers();
        let due = batcher.set_timer(Instant::now(), true).unwrap();
        tokio::time::advance(WAIT_MAX).await;
        assert_eq!(batcher.set_timer(due, false), None);
        assert!(wakes(&batcher, QUIET));
        batcher.review_deferral(due, |_| true);
        assert_eq!(batcher.set_timer(due, true), None, "its consumer is slower than the timer");
    }
}
