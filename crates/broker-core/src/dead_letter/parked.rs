//! Decides when the parked messages of the queues that this node leads are tried again (ADR 0083).
//!
//! Those without a route are tried after a change of the topology, and refused ones after a pause.

use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};

use queue::ParkCause;
use tokio::time::Instant;
use types::QueueId;

use super::{
    pending::Source,
    retry::{PAUSE_FIRST, PAUSE_MAX},
};

/// Each message that finds no route again puts off the next tries by this, so that a topology that changes all the time, or a
/// target that stays full, costs a small share of a core, however many messages are parked.
const PAUSE_PER_MESSAGE: Duration = Duration::from_millis(1);

#[derive(Debug)]
struct Queue {
    source: Source,
    /// Set if messages were parked since the last tries began.
    has_parked: bool,
    due: Option<Instant>,
    /// The time from a reason for more tries to those tries.
    pause: Duration,
    /// No tries begin before this.
    rested_at: Instant,
}

/// The queues that may have parked messages.
#[derive(Debug, Default)]
pub(super) struct ParkedQueues {
    queues: HashMap<QueueId, Queue>,
    due: BTreeSet<(Instant, QueueId)>,
    /// Those that a change of the topology makes due.
    idle: BTreeSet<QueueId>,
}

impl ParkedQueues {
    pub(super) fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    /// Notes a message that is parked, for the first time or again.
    pub(super) fn add(&mut self, now: Instant, source: Source, cause: ParkCause, was_parked: bool) {
        let queue = self.entry(now, source);
        if cause.is_refusal() {
            let due = now + queue.pause;
            self.hasten(source.queue, due);
        } else if was_parked {
            queue.rested_at = queue.rested_at.max(now) + PAUSE_PER_MESSAGE;
        }
    }

    /// Notes a queue whose messages another leader or an operator has parked. The topology may have changed since.
    pub(super) fn inherit(&mut self, now: Instant, source: Source) {
        self.entry(now, source);
        self.hasten(source.queue, now + PAUSE_FIRST);
    }

    /// Notes that a parked message was delivered, so that there may be room for more.
    pub(super) fn delivered(&mut self, now: Instant, id: QueueId) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        queue.pause = PAUSE_FIRST;
        if queue.due.is_some() {
            self.hasten(id, now + PAUSE_FIRST);
        }
    }

    /// Makes the queues due that have parked messages, and forgets those whose last tries have parked none.
    pub(super) fn topology_changed(&mut self, now: Instant) {
        for id in std::mem::take(&mut self.idle) {
            match self.queues.get(&id).filter(|queue| queue.has_parked) {
                Some(queue) => self.hasten(id, now + queue.pause),
                None => drop(self.queues.remove(&id)),
            }
        }
    }

    /// Takes the queues that are due. Their next pause is longer.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<Source> {
        let mut sources = Vec::new();
        while self.next().is_some_and(|due| due <= now)
            && let Some((_, id)) = self.due.pop_first()
            && let Some(queue) = self.queues.get_mut(&id)
        {
            (queue.due, queue.has_parked, queue.pause) = (None, false, (queue.pause * 2).min(PAUSE_MAX));
            sources.push(queue.source);
            self.idle.insert(id);
        }
        sources
    }

    /// Returns when the first queue is due.
    pub(super) fn next(&self) -> Option<Instant> {
        self.due.first().map(|(due, _)| *due)
    }

    fn entry(&mut self, now: Instant, source: Source) -> &mut Queue {
        let queue = self.queues.entry(source.queue).or_insert_with(|| {
            self.idle.insert(source.queue);
            Queue { source, has_parked: true, due: None, pause: PAUSE_FIRST, rested_at: now }
        });
        // The answer to a letter of an earlier term may come late.
        if source.group != queue.source.group || source.term >= queue.source.term {
            queue.source = source;
        }
        queue.has_parked = true;
        queue
    }

    fn hasten(&mut self, id: QueueId, due: Instant) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let due = due.max(queue.rested_at);
        if queue.due.is_some_and(|old| old <= due) {
            return;
        }
        if let Some(old) = queue.due.replace(due) {
            self.due.remove(&(old, id));
        }
        self.due.insert((due, id));
        self.idle.remove(&id);
    }
}

#[cfg(test)]
mod tests {
    use metadata::DeadLetterStrategy;
    use types::GroupId;

    use super::*;

    const SOURCE: Source = Source { group: GroupId(1), term: 1, queue: QueueId(1), strategy: DeadLetterStrategy::Park };

    #[test]
    fn messages_without_a_route_wait_for_a_change_of_the_topology() {
        let (mut parked, now) = (ParkedQueues::default(), Instant::now());
        parked.add(now, SOURCE, ParkCause::Unroutable, false);
        assert_eq!(parked.next(), None);
        parked.topology_changed(now);
        assert_eq!(parked.take_due(now), []);
        assert_eq!(parked.take_due(now + PAUSE_FIRST), [SOURCE]);
        parked.topology_changed(now + PAUSE_FIRST);
        assert!(parked.is_empty() && parked.next().is_none(), "those tries have parked nothing");
    }

    #[test]
    fn many_messages_without_a_route_are_tried_less_often() {
        let (mut parked, now) = (ParkedQueues::default(), Instant::now());
        (0..60_000).for_each(|_| parked.add(now, SOURCE, ParkCause::Unroutable, true));
        parked.topology_changed(now);
        parked.add(now, SOURCE, ParkCause::Refused, true);
        assert_eq!(parked.next(), Some(now + Duration::from_secs(60)));
    }

    #[test]
    fn refused_messages_are_tried_after_pauses_that_grow_until_one_is_delivered() {
        let (mut parked, mut now) = (ParkedQueues::default(), Instant::now());
        let mut pauses = Vec::new();
        for _ in 0..7 {
            parked.add(now, SOURCE, ParkCause::Refused, true);
            let due = parked.next().unwrap();
            pauses.push((due - now).as_millis());
            assert_eq!(parked.take_due(due), [SOURCE]);
            now = due;
        }
        assert_eq!(pauses, [250, 500, 1000, 2000, 4000, 5000, 5000]);
        parked.add(now, SOURCE, ParkCause::Refused, true);
        parked.delivered(now, SOURCE.queue);
        assert_eq!(parked.next(), Some(now + PAUSE_FIRST));
    }

    #[test]
    fn a_late_answer_of_an_earlier_term_does_not_replace_the_present_one() {
        let (mut parked, now) = (ParkedQueues::default(), Instant::now());
        let present = Source { term: 2, ..SOURCE };
        parked.inherit(now, present);
        parked.add(now, SOURCE, ParkCause::Refused, false);
        assert_eq!(parked.take_due(now + PAUSE_FIRST), [present]);
    }
}
