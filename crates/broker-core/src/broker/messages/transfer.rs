//! Puts held messages into another queue, by an atomic commit (ADR 0075) if both queues can take part in one.

use std::collections::{BTreeMap, BTreeSet};

use capabilities::Capability;
use queue::{Command, Enqueue, Reply, RollbackCause, SettlementKind};
use replication::Answer;
use routing::QueueRef;
use types::{Blob, ConsumerKey, GroupId, QueueId, ShortStr};

use super::{
    found::Origin,
    gone,
    holder::{Held, Holder},
};
use crate::{
    ClientError, Settlement,
    failure::{self, Failure},
    message::{
        batch::Batch,
        options, ranges,
        route::{Asks, RoutePart},
    },
    session::commit::atomic::{AtomicCommit, CommitError, Plan, Progress},
};

/// Returns where a queue is, unless it would drop the messages as they arrive.
fn target(machine: &metadata::Machine, id: QueueId) -> Result<QueueRef, ClientError> {
    let queue = machine.queue_by_id(id).ok_or_else(gone)?;
    let settings = machine.effective_queue(queue);
    if settings.message_ttl_ms == Some(0) && settings.dead_letter_exchange.is_none() {
        let named = failure::queue(&queue.name, &queue.vhost);
        let text = format!("{named} would drop the messages, since its message TTL is 0: choose another queue");
        return Err(ClientError::from(&Failure::precondition(text)));
    }
    Ok(QueueRef { queue: id, group: queue.address() })
}

/// A commit in progress. It is ended also if its request is cancelled.
struct Committing<'a> {
    holder: &'a mut Holder,
    commit: AtomicCommit,
}

impl Holder {
    /// Moves as many messages as the target takes, and adds their number to `moved`. The others stay held.
    pub(super) async fn transfer(
        &mut self,
        mut held: &[Held],
        to: QueueId,
        moved: &mut u64,
    ) -> Result<(), ClientError> {
        if held.is_empty() {
            return Ok(());
        }
        let target = target(&self.services.metadata().read(), to)?;
        if self.address.local_node().is_some() || target.group.local_node().is_some() {
            return self.copy_and_settle(held, target, moved).await;
        }
        let mut size = held.len();
        while !held.is_empty() {
            let (part, rest) = held.split_at(size.min(held.len()));
            match self.commit(part, target).await {
                Ok(()) => {
                    *moved += u64::try_from(part.len()).unwrap_or(u64::MAX);
                    held = rest;
                }
                // A commit is refused as a whole, although some of its messages may fit.
                Err(CommitError::Refused(_, RollbackCause::Full)) if part.len() > 1 => size = part.len() / 2,
                Err(CommitError::Refused(_, RollbackCause::Full)) => return Err(ClientError::Rejected),
                Err(CommitError::Refused(_, RollbackCause::Missing)) => return Err(gone()),
                Err(_) => return Err(ClientError::Unavailable),
            }
        }
        Ok(())
    }

    async fn commit(&mut self, held: &[Held], target: QueueRef) -> Result<(), CommitError> {
        let source_group = self.services.groups().group_of(self.address, self.queue);
        let target_group = self.services.groups().group_of(target.group, target.queue);
        let mut queues = BTreeMap::<GroupId, Vec<QueueId>>::new();
        for (queue, group) in BTreeMap::from([(self.queue, source_group), (target.queue, target_group)]) {
            queues.entry(group).or_default().push(queue);
        }
        let seqs: Vec<u64> = held.iter().map(|held| held.got.seq).collect();
        let settlement = queue::Settlement {
            queue: self.queue,
            consumer: ConsumerKey { session: self.session, number: ConsumerKey::GET },
            kind: SettlementKind::Settle,
            ranges: ranges::of(seqs),
        };
        let (enqueue, blob) = self.batch(held, target);
        let plan = Plan {
            queues,
            settlements: BTreeMap::from([(source_group, vec![settlement])]),
            departed: BTreeSet::new(),
            required: BTreeSet::from([target.queue]),
            size: blob.as_bytes().len(),
            // The messages are at most one page.
            fits_one_entry: true,
        };
        let mut commit = AtomicCommit::new(&self.services, plan);
        commit.prepare(vec![(target_group, enqueue, blob)]);
        Committing { holder: self, commit }.run().await
    }

    /// A failure between the two steps leaves the messages in both queues.
    async fn copy_and_settle(&mut self, held: &[Held], target: QueueRef, moved: &mut u64) -> Result<(), ClientError> {
        let (enqueue, blob) = self.batch(held, target);
        let answers = self.ask(target.group, vec![Command::Enqueue(enqueue)], blob).await?;
        let rejected = match answers.and_then(|mut answers| answers.pop()) {
            Some(Answer::Reply(Reply::Done)) => Vec::new(),
            Some(Answer::Reply(Reply::NotTaken { rejected, missing })) if missing.is_empty() => rejected,
            Some(Answer::Reply(Reply::NotTaken { .. })) => return Err(gone()),
            // Without an answer they may have been refused.
            _ => return Err(ClientError::Unavailable),
        };
        let is_taken =
            |slot: u32| !rejected.iter().any(|range| (range.first..range.first + range.count).contains(&slot));
        let given: Vec<u64> =
            (0..).zip(held).filter(|(slot, _)| is_taken(*slot)).map(|(_, held)| held.got.seq).collect();
        *moved += u64::try_from(given.len()).unwrap_or(u64::MAX);
        self.settle(given, Settlement::Ack).await?;
        if rejected.is_empty() { Ok(()) } else { Err(ClientError::Rejected) }
    }

    /// The messages get no deduplication keys: a queue that has seen them before must not drop their only copy.
    fn batch(&self, held: &[Held], target: QueueRef) -> (Enqueue, Blob) {
        let part = RoutePart { group: target.group, queues: vec![target.queue], special: Vec::new() };
        let mut batch = Batch::new(target.group);
        let dies_in = self.name_if_dead_lettering(target.queue);
        let machine = self.services.metadata().read();
        let of_source = machine.queue_by_id(self.queue).and_then(|queue| machine.effective_queue(queue).message_ttl_ms);
        let needs_room = machine.has(Capability::RoomForMoves);
        drop(machine);
        for Held { stored, got } in held {
            let stamp = self.services.senders().passed_on(&stored.stamp, "moved", self.name.as_bytes());
            // Invalid options were refused when the message was published.
            let mut options = options::for_queues(&stored.view().options().unwrap_or_default());
            options.needs_room = needs_room;
            if let (Some(own_ms), Some(left_ms)) = (options.ttl_ms, got.ttl_ms) {
                // The source's limit may have been the shorter one, and does not go with the message.
                let passed_ms = of_source.unwrap_or(u64::MAX).min(own_ms).saturating_sub(left_ms);
                options.ttl_ms = Some(own_ms - passed_ms);
            }
            let mut meta = stored.meta(&stamp);
            // With its old history, a message that takes the same way again would count as a dead-letter cycle.
            if let Some(name) = &dies_in
                && Origin::of(stored).is_some_and(|origin| origin.queue != *name)
            {
                meta.is_dead_letter = false;
            }
            batch.push(&part, &stored.parts(), &meta, Asks { options, ..Asks::default() });
        }
        batch.finish()
    }

    fn name_if_dead_lettering(&self, queue: QueueId) -> Option<ShortStr> {
        let machine = self.services.metadata().read();
        let queue = machine.queue_by_id(queue)?;
        machine.effective_queue(queue).dead_letter_exchange.map(|_| queue.name.clone())
    }
}

impl Committing<'_> {
    async fn run(mut self) -> Result<(), CommitError> {
        self.complete_phase().await?;
        self.commit.decide();
        if matches!(self.complete_phase().await?, Progress::PreparesAgain) {
            self.commit.decide();
            self.complete_phase().await?;
        }
        self.commit.publish();
        self.complete_phase().await?;
        self.commit.finish();
        self.complete_phase().await.map(drop)
    }

    /// Submits steps until all are answered, also after a failure, so that no answer is left for the next commit.
    async fn complete_phase(&mut self) -> Result<Progress, CommitError> {
        let mut outcome = Ok(Progress::Continues);
        while self.commit.is_waiting() {
            for (group, step, blob) in self.commit.take_steps() {
                self.holder.submit(group, vec![step], blob);
            }
            let (group, replies) = self.holder.next_answer().await.ok_or(CommitError::InDoubt)?;
            let answered = self.commit.answered(group, replies);
            if !matches!(answered, Ok(Progress::Continues)) {
                outcome = outcome.and(answered);
            }
        }
        outcome
    }
}

impl Drop for Committing<'_> {
    fn drop(&mut self) {
        self.commit.end(|group, step| self.holder.tell(group, vec![step]));
    }
}
