//! Dead letters that could not be delivered: when they are put back behind the others of their queue, to come again.

use std::{collections::HashMap, time::Duration};

use tokio::time::Instant;
use types::QueueId;

use super::pending::Source;

/// The first pause. A target that is full, or a binding that is missing, is not mended sooner.
pub(super) const PAUSE_FIRST: Duration = Duration::from_millis(250);
/// The longest pause: what an operator who mends it has to wait for.
pub(super) const PAUSE_MAX: Duration = Duration::from_secs(5);

/// A dead letter that waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Waiting {
    /// When it goes back.
    pub(crate) due: Instant,
    /// Its queue.
    pub(crate) source: Source,
    /// Its number.
    pub(crate) number: u64,
}

/// All that wait, and how long those of each queue do.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    waiting: Vec<Waiting>,
    /// Of queues whose last dead letter could not be delivered.
    pauses: HashMap<QueueId, Duration>,
}

impl Retries {
    /// Notes a dead letter that could not be delivered.
    pub(crate) fn add(&mut self, now: Instant, source: Source, number: u64) {
        let pause = *self.pauses.entry(source.queue).or_insert(PAUSE_FIRST);
        self.waiting.push(Waiting { due: now + pause, source, number });
    }

    /// Notes that one of the queue's dead letters was delivered.
    pub(crate) fn delivered(&mut self, queue: QueueId) {
        if !self.pauses.is_empty() {
            self.pauses.remove(&queue);
        }
    }

    /// Forgets letters that are in flight again, because their group has handed them over again. `numbers` ascend.
    pub(crate) fn forget(&mut self, source: Source, numbers: &[u64]) {
        self.waiting.retain(|waiting| waiting.source != source || numbers.binary_search(&waiting.number).is_err());
    }

    /// Shortens all pauses: what is in the way may be gone.
    pub(crate) fn hasten(&mut self, now: Instant) {
        self.pauses.clear();
        for waiting in &mut self.waiting {
            waiting.due = waiting.due.min(now + PAUSE_FIRST);
        }
    }

    /// Takes what is due. The next pause of its queues is longer.
    pub(crate) fn take_due(&mut self, now: Instant) -> Vec<Waiting> {
        let due: Vec<Waiting> = self.waiting.extract_if(.., |waiting| waiting.due <= now).collect();
        let mut queues: Vec<QueueId> = due.iter().map(|waiting| waiting.source.queue).collect();
        queues.sort_unstable();
        queues.dedup();
        for queue in queues {
            let pause = self.pauses.entry(queue).or_insert(PAUSE_FIRST);
            *pause = (*pause * 2).min(PAUSE_MAX);
        }
        due
    }

    /// Returns when the first is due.
    pub(crate) fn next(&self) -> Option<Instant> {
        self.waiting.iter().map(|waiting| waiting.due).min()
    }
}

#[cfg(test)]
mod tests {
    use types::GroupId;

    use super::*;

    const SOURCE: Source =
        Source { group: GroupId(1), term: 1, queue: QueueId(1), strategy: metadata::DeadLetterStrategy::AtLeastOnce };

    #[test]
    fn pauses_grow_until_a_letter_is_delivered() {
        let (mut retries, mut now) = (Retries::default(), Instant::now());
        let mut pauses = Vec::new();
        for number in 1..8 {
            retries.add(now, SOURCE, number);
            let due = retries.next().unwrap();
            pauses.push(due - now);
            assert_eq!(retries.take_due(due - Duration::from_millis(1)), []);
            assert_eq!(retries.take_due(due), [Waiting { due, source: SOURCE, number }]);
            now = due;
        }
        assert_eq!(pauses[..3], [250, 500, 1000].map(Duration::from_millis));
        assert_eq!(pauses[6], PAUSE_MAX);
        retries.delivered(SOURCE.queue);
        retries.add(now, SOURCE, 9);
        assert_eq!(retries.next(), Some(now + PAUSE_FIRST));
    }

    #[test]
    fn a_letter_that_is_in_flight_again_is_not_put_back_meanwhile() {
        let (mut retries, now) = (Retries::default(), Instant::now());
        (1..=2).for_each(|number| retries.add(now, SOURCE, number));
        retries.forget(SOURCE, &[1]);
        // A late batch from the group that the queue has left must not cancel the retry in its present group.
        retries.forget(Source { group: GroupId(2), ..SOURCE }, &[2]);
        let due = now + PAUSE_FIRST;
        assert_eq!(retries.take_due(due), [Waiting { due, source: SOURCE, number: 2 }]);
    }

    #[test]
    fn a_change_of_topology_shortens_what_waits() {
        let (mut retries, now) = (Retries::default(), Instant::now());
        for _ in 0..6 {
            retries.add(now, SOURCE, 1);
            retries.take_due(now + PAUSE_MAX);
        }
        retries.add(now, SOURCE, 2);
        assert_eq!(retries.next(), Some(now + PAUSE_MAX));
        retries.hasten(now);
        assert_eq!(retries.next(), Some(now + PAUSE_FIRST));
    }
}
