//! Lets acks wait for the group's next entry, instead of starting a round of their own (ADR 0074).
//!
//! The queue of chunks stays in order, so any other chunk takes the acks before it along.

use std::time::Duration;

use tokio::time::Instant;
use types::{QueueId, Timestamp};

use super::{Batcher, State, Submission};
use crate::clock::millis;

/// The longest wait. If the consumer's node dies meanwhile and also leads, these messages are redelivered.
pub(super) const WAIT_MAX: Duration = Duration::from_millis(50);
/// Acks for more queues than this are worth an entry. It bounds the work of a review.
const QUEUES_MAX: usize = 64;

/// The wait of the chunks in a batcher.
#[derive(Debug)]
pub(super) struct Deferral {
    pub(super) until: Instant,
    /// The queues of each chunk.
    queues: Vec<QueueId>,
}

impl State {
    /// Begins, extends or ends the deferral for a chunk that is about to be queued.
    pub(super) fn update_deferral(&mut self, submission: &Submission) {
        let queues = &submission.deferrable_in;
        if self.queue.is_empty() && !queues.is_empty() {
            self.deferral = Some(Deferral { until: self.ack_timer.defer(Instant::now()), queues: Vec::new() });
        }
        let Some(deferral) = &mut self.deferral else { return };
        if queues.is_empty() || deferral.queues.len() + queues.len() > QUEUES_MAX {
            self.deferral = None;
        } else {
            deferral.queues.extend(queues);
        }
    }
}

impl Batcher {
    /// Returns whether chunks wait for another one.
    pub(crate) fn is_deferring(&self) -> bool {
        self.state.lock().deferral.is_some()
    }

    /// Returns the group's time by which deferred acks have been proposed, also if their timer is late. `clock` is this node's time.
    pub(crate) fn deferral_horizon(&self, clock: Timestamp) -> Timestamp {
        Timestamp(self.time(clock).0 + millis(WAIT_MAX * 4))
    }

    /// Ends the deferral if its time is over, or one of its queues needs the acks.
    pub(crate) fn review_deferral(&self, now: Instant, needs_acks: impl Fn(QueueId) -> bool) {
        let mut state = self.state.lock();
        state.deferral.take_if(|deferral| deferral.until <= now || deferral.queues.iter().copied().any(needs_acks));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;
    use futures_util::FutureExt;
    use types::Blob;

    use super::{super::disassemble, *};

    const QUEUE: QueueId = QueueId(7);

    fn ack() -> Submission {
        Submission { deferrable_in: vec![QUEUE], ..Submission::new("ack".into(), Blob::default()) }
    }

    fn publish() -> Submission {
        Submission::new("publish".into(), Blob::default())
    }

    fn with_an_ack() -> Arc<Batcher> {
        let batcher = Arc::new(Batcher::default());
        batcher.lead(1, Timestamp(0));
        batcher.push(ack());
        batcher
    }

    fn proposed(batcher: &Batcher) -> Vec<Bytes> {
        batcher.next(Timestamp::default).map_or(Vec::new(), |batch| disassemble(batch.head).unwrap().1)
    }

    #[test]
    fn acks_go_with_the_next_other_chunk_in_order() {
        let batcher = with_an_ack();
        assert!(proposed(&batcher).is_empty());
        batcher.push(publish());
        batcher.push(ack());
        assert_eq!(proposed(&batcher), ["ack", "publish", "ack"]);
    }

    #[test]
    fn later_acks_do_not_extend_the_wait() {
        let start = Instant::now();
        let batcher = with_an_ack();
        let until = batcher.set_timer(start, false).unwrap();
        batcher.push(ack());
        batcher.review_deferral(start, |_| false);
        assert_eq!(batcher.set_timer(start, false), Some(until));
        batcher.review_deferral(until, |_| false);
        assert_eq!(proposed(&batcher), ["ack", "ack"]);
    }

    #[test]
    fn an_ack_waits_only_until_its_queue_needs_it() {
        let start = Instant::now();
        let batcher = with_an_ack();
        assert!(batcher.woken().now_or_never().is_some());
        batcher.review_deferral(start, |queue| queue != QUEUE);
        assert!(batcher.is_deferring());
        batcher.applied();
        assert!(batcher.woken().now_or_never().is_some(), "each entry may bring messages");
        batcher.review_deferral(start, |queue| queue == QUEUE);
        assert_eq!(proposed(&batcher), ["ack"]);
    }

    #[test]
    fn many_acks_are_worth_an_entry() {
        let batcher = with_an_ack();
        (0..QUEUES_MAX).for_each(|_| batcher.push(ack()));
        assert_eq!(proposed(&batcher).len(), QUEUES_MAX + 1);
    }

    #[test]
    fn a_pause_waits_for_the_acks_that_came_before_it() {
        let batcher = with_an_ack();
        let mut pause = batcher.pause();
        batcher.push(publish());
        assert_eq!(pause.idle().now_or_never(), None);
        assert_eq!(proposed(&batcher), ["ack"]);
        batcher.applied();
        assert_eq!(pause.idle().now_or_never(), Some(Some(1)));
        assert!(proposed(&batcher).is_empty());
    }

    #[test]
    fn a_second_pause_proposes_nothing_during_the_first() {
        let batcher = Arc::new(Batcher::default());
        batcher.lead(1, Timestamp(0));
        let _first = batcher.pause();
        batcher.push(ack());
        let _second = batcher.pause();
        assert!(proposed(&batcher).is_empty());
    }
}
