//! Acts on the answers of target queues: tells the source queue to settle a dead letter, to try it again, or to park it.

use std::collections::BTreeMap;

use metadata::{DeadLetterStrategy, Queue};
use queue::{Command, ParkCause};
use replication::ChunkReplies;
use tokio::time::Instant;
use types::{Blob, GroupId, QueueId};

use super::{
    super::pending::{Chunk, Fate, Finished, Source, Verdict},
    Worker,
};
use crate::{
    message::ranges,
    metrics::{self, Origin},
    services::Backend,
};

impl Worker {
    /// Puts back what has waited long enough.
    pub(crate) fn retry(&mut self, backend: &Backend, now: Instant) {
        while let Some(chunk) = self.pending.take_stalled(now) {
            self.repeat(backend, chunk);
        }
        let mut numbers: BTreeMap<Source, Vec<u64>> = BTreeMap::new();
        for waiting in self.retries.take_due(now) {
            numbers.entry(waiting.source).or_default().push(waiting.number);
        }
        for (Source { group, term, queue, .. }, numbers) in numbers {
            metrics::dead_letters_retried(numbers.len());
            // A new leader forwards these letters under their present numbers. With new ones they would arrive twice.
            let command = Command::RetryDead { queue, ranges: ranges::of(numbers) };
            backend.groups.submit_as_leader(group, term, self.session, self.pending.token(), command);
        }
        for Source { group, term, queue, .. } in self.parked.take_due(now) {
            let command = Command::TryParked { queue };
            backend.groups.submit_as_leader(group, term, self.session, self.pending.token(), command);
        }
    }

    /// Returns whether a change of the topology would let anything be tried sooner.
    pub(crate) fn awaits_topology(&self) -> bool {
        self.retries.next().is_some() || !self.parked.is_empty()
    }

    /// Returns when there is something to put back.
    pub(crate) fn next_retry(&self) -> Option<Instant> {
        self.retries.next().into_iter().chain(self.pending.next_stalled()).chain(self.parked.next()).min()
    }

    pub(super) fn replied(&mut self, backend: &Backend, token: u64, replies: &ChunkReplies) {
        match self.pending.answered(token, replies) {
            Some(Verdict::Finished(finished)) => self.settle(backend, finished),
            Some(Verdict::Again(chunk)) => self.repeat(backend, chunk),
            None => {}
        }
    }

    fn repeat(&mut self, backend: &Backend, chunk: Chunk) {
        let Some((enqueue, blob)) = chunk.again.clone() else { return };
        let group = chunk.group;
        let token = self.pending.sent(chunk);
        backend.groups.submit(group, self.session, token, vec![Command::Enqueue(enqueue)], blob);
    }

    /// Tells the sources what has become of their letters.
    pub(super) fn settle(&mut self, backend: &Backend, finished: Vec<Finished>) {
        let now = Instant::now();
        let mut done: BTreeMap<(GroupId, QueueId), Vec<u64>> = BTreeMap::new();
        let mut parked: BTreeMap<(Source, ParkCause), Vec<u64>> = BTreeMap::new();
        let is_held = |queue| {
            let machine = backend.metadata.read();
            machine.queue_by_id(queue).is_some_and(|queue| machine.is_holding(queue))
        };
        for Finished { source, number, reason, fate, was_parked } in finished {
            let at_least_once = source.strategy == DeadLetterStrategy::AtLeastOnce;
            let from = || Origin { is_quorum: backend.is_quorum(source.queue), at_least_once };
            match fate {
                Fate::Delivered => {
                    if reason != queue::DeathReason::Expired || !is_held(source.queue) {
                        metrics::dead_lettered(reason, from());
                    }
                    self.retries.delivered(source.queue);
                    if was_parked {
                        self.parked.delivered(now, source.queue);
                    }
                }
                // The dead letters of MQTT's state are wills, and nobody has to subscribe to one.
                Fate::Dropped if backend.metadata.read().queue_by_id(source.queue).is_some_and(Queue::is_state) => {}
                Fate::Dropped => metrics::dead_letter_dropped(reason, from()),
                Fate::Failed => {
                    self.retries.add(now, source, number);
                    continue;
                }
                Fate::Parked(cause) => {
                    self.parked.add(now, source, cause, was_parked);
                    parked.entry((source, cause)).or_default().push(number);
                    continue;
                }
            }
            done.entry((source.group, source.queue)).or_default().push(number);
        }
        for ((Source { group, term, queue, .. }, cause), numbers) in parked {
            // As with retries, a new leader may have forwarded them.
            let command = Command::ParkDead { queue, ranges: ranges::of(numbers), cause };
            backend.groups.submit_as_leader(group, term, self.session, self.pending.token(), command);
        }
        for ((group, queue), numbers) in done {
            let command = Command::SettleDead { queue, ranges: ranges::of(numbers) };
            backend.groups.submit(group, self.session, self.pending.token(), vec![command], Blob::default());
        }
    }
}
