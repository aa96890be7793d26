//! Dead letters that could not be delivered: when they are put back behind the others of their queue, to come again.

use std::{collections::HashMap, time::Duration};

use tokio::time::Instant;
use types::{GroupId, QueueId};

/// The first pause. A target that is full, or a binding that is missing, is not mended sooner.
const PAUSE_FIRST: Duration = Duration::from_millis(250);
/// The longest pause: what an operator who mends it has to wait for.
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The time that a new leader gets for the letters that this node was about to put back.
const HANDOVER: Duration = Duration::from_secs(30);

/// A dead letter that waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Waiting {
    /// When it goes back.
    pub(crate) due: Instant,
    /// Its queue.
    pub(crate) queue: QueueId,
    /// Where the queue is.
    pub(crate) group: GroupId,
    /// Its number.
    pub(crate) number: u64,
}

/// All that wait, and how long those of each queue do.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    waiting: Vec<Waiting>,
    /// Those whose queue this node did not lead when they were due. The new leader sends them again under their numbers,
    /// and if they got new numbers meanwhile they would arrive twice. Later, putting them back changes nothing.
    handed_over: Vec<Waiting>,
    /// Of queues whose last dead letter could not be delivered.
    pauses: HashMap<QueueId, Duration>,
}

impl Retries {
    /// Notes a dead letter that could not be delivered.
    pub(crate) fn add(&mut self, now: Instant, queue: QueueId, group: GroupId, number: u64) {
        let pause = *self.pauses.entry(queue).or_insert(PAUSE_FIRST);
        self.waiting.push(Waiting { due: now + pause, queue, group, number });
    }

    /// Notes that one of the queue's dead letters was delivered.
    pub(crate) fn delivered(&mut self, queue: QueueId) {
        if !self.pauses.is_empty() {
            self.pauses.remove(&queue);
        }
    }

    /// Forgets letters that are in flight again, because this node has become the leader again. `numbers` ascend.
    pub(crate) fn forget(&mut self, queue: QueueId, numbers: &[u64]) {
        for list in [&mut self.waiting, &mut self.handed_over] {
            list.retain(|waiting| waiting.queue != queue || numbers.binary_search(&waiting.number).is_err());
        }
    }

    /// Shortens all pauses: what is in the way may be gone.
    pub(crate) fn hasten(&mut self, now: Instant) {
        self.pauses.clear();
        for waiting in &mut self.waiting {
            waiting.due = waiting.due.min(now + PAUSE_FIRST);
        }
    }

    /// Takes what is due. The next pause of its queues is longer.
    pub(crate) fn take_due(&mut self, now: Instant, is_led: impl Fn(&Waiting) -> bool) -> Vec<Waiting> {
        let due = self.waiting.extract_if(.., |waiting| waiting.due <= now);
        let (mut due, others): (Vec<Waiting>, Vec<Waiting>) = due.partition(is_led);
        self.handed_over.extend(others.into_iter().map(|waiting| Waiting { due: now + HANDOVER, ..waiting }));
        due.extend(self.handed_over.extract_if(.., |waiting| waiting.due <= now));
        let mut queues: Vec<QueueId> = due.iter().map(|waiting| waiting.queue).collect();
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
        self.waiting.iter().chain(&self.handed_over).map(|waiting| waiting.due).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_until_a_letter_is_delivered() {
        let (mut retries, mut now) = (Retries::default(), Instant::now());
        let (queue, group) = (QueueId(1), GroupId(1));
        let mut pauses = Vec::new();
        for number in 1..8 {
            retries.add(now, queue, group, number);
            let due = retries.next().unwrap();
            pauses.push(due - now);
            assert_eq!(retries.take_due(due - Duration::from_millis(1), |_| true), []);
            assert_eq!(retries.take_due(due, |_| true), [Waiting { due, queue, group, number }]);
            now = due;
        }
        assert_eq!(pauses[..3], [250, 500, 1000].map(Duration::from_millis));
        assert_eq!(pauses[6], PAUSE_MAX);
        retries.delivered(queue);
        retries.add(now, queue, group, 9);
        assert_eq!(retries.next(), Some(now + PAUSE_FIRST));
    }

    #[test]
    fn a_letter_that_a_new_leader_sends_again_is_not_put_back_meanwhile() {
        let (mut retries, now) = (Retries::default(), Instant::now());
        (1..=2).for_each(|number| retries.add(now, QueueId(1), GroupId(1), number));
        assert_eq!(retries.take_due(now + PAUSE_FIRST, |_| false), []);
        retries.hasten(now);
        retries.forget(QueueId(1), &[1]);
        let due = now + PAUSE_FIRST + HANDOVER;
        assert_eq!(retries.next(), Some(due));
        assert_eq!(
            retries.take_due(due, |_| false),
            [Waiting { due, queue: QueueId(1), group: GroupId(1), number: 2 }]
        );
    }

    #[test]
    fn a_change_of_topology_shortens_what_waits() {
        let (mut retries, now) = (Retries::default(), Instant::now());
        for _ in 0..6 {
            retries.add(now, QueueId(1), GroupId(1), 1);
            retries.take_due(now + PAUSE_MAX, |_| true);
        }
        retries.add(now, QueueId(1), GroupId(1), 2);
        assert_eq!(retries.next(), Some(now + PAUSE_MAX));
        retries.hasten(now);
        assert_eq!(retries.next(), Some(now + PAUSE_FIRST));
    }
}
