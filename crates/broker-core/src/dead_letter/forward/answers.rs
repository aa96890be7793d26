//! Acts on the answers of target queues: tells the source queue to settle a dead letter, or to try it again.

use std::collections::BTreeMap;

use metadata::Queue;
use queue::Command;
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
    }

    /// Returns when there is something to put back.
    pub(crate) fn next_retry(&self) -> Option<Instant> {
        self.retries.next().into_iter().chain(self.pending.next_stalled()).min()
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
        for Finished { source, number, reason, fate } in finished {
            let at_least_once = source.at_least_once;
            let from = || Origin { is_quorum: backend.is_quorum(source.queue), at_least_once };
            match fate {
                Fate::Delivered => {
                    metrics::dead_lettered(reason, from());
                    self.retries.delivered(source.queue);
                }
                // The dead letters of MQTT's state are wills, and nobody has to subscribe to one.
                Fate::Dropped if backend.metadata.read().queue_by_id(source.queue).is_some_and(Queue::is_state) => {}
                Fate::Dropped => metrics::dead_letter_dropped(reason, from()),
                Fate::Failed => {
                    self.retries.add(now, source, number);
                    continue;
                }
            }
            done.entry((source.group, source.queue)).or_default().push(number);
        }
        for ((group, queue), numbers) in done {
            let command = Command::SettleDead { queue, ranges: ranges::of(numbers) };
            backend.groups.submit(group, self.session, self.pending.token(), vec![command], Blob::default());
        }
    }
}
