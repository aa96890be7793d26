//! Acts on the answers of target queues: tells the source queue to settle a dead letter, or to try it again.

use std::collections::BTreeMap;

use queue::Command;
use replication::ChunkReplies;
use tokio::time::Instant;
use types::{Blob, GroupId, QueueId};

use super::{
    super::pending::{Fate, Finished, Verdict},
    Worker,
};
use crate::{
    dead_letter::retry::Waiting,
    message::ranges,
    metrics::{self, Origin},
    services::Backend,
};

impl Worker {
    /// Puts back what has waited long enough.
    pub(crate) fn retry(&mut self, backend: &Backend, now: Instant) {
        let mut numbers: BTreeMap<(GroupId, QueueId), Vec<u64>> = BTreeMap::new();
        let is_led = |&Waiting { group, queue, .. }: &Waiting| {
            group.local_node().is_some() || backend.groups.leads_queue(group, queue)
        };
        for waiting in self.retries.take_due(now, is_led) {
            numbers.entry((waiting.group, waiting.queue)).or_default().push(waiting.number);
        }
        for ((group, queue), numbers) in numbers {
            metrics::dead_letters_retried(numbers.len());
            self.tell(backend, group, Command::RetryDead { queue, ranges: ranges::of(numbers) });
        }
    }

    /// Returns when there is something to put back.
    pub(crate) fn next_retry(&self) -> Option<Instant> {
        self.retries.next()
    }

    pub(super) fn replied(&mut self, backend: &Backend, token: u64, replies: &ChunkReplies) {
        match self.pending.answered(token, replies) {
            Some(Verdict::Finished(finished)) => self.settle(backend, finished),
            Some(Verdict::Again(chunk)) => {
                let Some((enqueue, blob)) = chunk.again.clone() else { return };
                let group = chunk.group;
                let token = self.pending.sent(chunk);
                backend.groups.submit(group, self.session, token, vec![Command::Enqueue(enqueue)], blob);
            }
            None => {}
        }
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
                Fate::Dropped => metrics::dead_letter_dropped(reason, from()),
                Fate::Failed => {
                    self.retries.add(now, source.queue, source.group, number);
                    continue;
                }
            }
            done.entry((source.group, source.queue)).or_default().push(number);
        }
        for ((group, queue), numbers) in done {
            self.tell(backend, group, Command::SettleDead { queue, ranges: ranges::of(numbers) });
        }
    }

    fn tell(&mut self, backend: &Backend, group: GroupId, command: Command) {
        let token = self.pending.token();
        backend.groups.submit(group, self.session, token, vec![command], Blob::default());
    }
}
