//! The part of a group in atomic commits (ADR 0075).
//!
//! Prepared changes belong to their queue, and move with it. Decisions belong to the group.

mod command;
mod decisions;
mod finish;
mod prepare;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use types::{QueueId, Timestamp};

pub use self::command::{
    Changes, Decision, Finish, RollbackCause, Settlement, SettlementKind, TransactionHeader, TransactionId,
    TransactionStep,
};
pub(crate) use self::decisions::Decisions;
use crate::{
    EnqueueOptions, Machine, Outcome, Reference, Reply, commands::Scope, format::Rule, number, queue::LockKey,
};

/// The prepared changes of each queue and stream.
pub(crate) type Parts = BTreeMap<(QueueId, TransactionId), Arc<Part>>;

/// Returns the parts of one queue.
pub(crate) fn parts_in(parts: &Parts, queue: QueueId) -> impl Iterator<Item = (TransactionId, &Arc<Part>)> {
    let from_queue = parts.range((queue, TransactionId::default())..);
    from_queue.take_while(move |((other, _), _)| *other == queue).map(|((_, id), part)| (*id, part))
}

/// The changes that one transaction has prepared in one queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Part {
    pub(crate) header: Arc<TransactionHeader>,
    pub(crate) prepared_at: Timestamp,
    /// The runs of each chunk. Queues that get the same runs share them.
    pub(crate) batches: VecDeque<Arc<[StagedRun]>>,
    pub(crate) locks: Vec<LockKey>,
    messages: u64,
    bytes: u64,
}

/// Messages in consecutive slots that wait for a decision. The group counts their references.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StagedRun {
    pub(crate) index: u64,
    pub(crate) first_slot: u32,
    /// One for each message; not empty. Unit: bytes.
    pub(crate) sizes: Box<[u32]>,
    pub(crate) options: EnqueueOptions,
    /// Set if the queue keeps room for them.
    pub(crate) is_reserved: bool,
}

/// A transaction that has prepared changes in a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PreparedTransaction {
    /// Its id and groups.
    pub header: TransactionHeader,
    /// The time of its first changes here.
    pub prepared_at: Timestamp,
    /// Its queues and streams in this group.
    pub queues: Vec<QueueId>,
    /// The messages that it publishes. One for several queues counts in each.
    pub messages: u64,
    /// The sum of their bodies. Unit: bytes.
    pub bytes: u64,
}

impl StagedRun {
    pub(crate) fn reference(&self) -> Reference {
        let count = number::narrow(number::count(self.sizes.len()));
        let bytes = self.sizes.iter().copied().map(u64::from).sum();
        Reference { index: self.index, first_slot: self.first_slot, count, bytes }
    }
}

impl Part {
    pub(crate) fn new(header: Arc<TransactionHeader>, prepared_at: Timestamp) -> Self {
        Part { header, prepared_at, ..Part::default() }
    }

    pub(crate) fn push(&mut self, batch: Arc<[StagedRun]>) {
        for run in batch.iter().map(StagedRun::reference) {
            self.messages += u64::from(run.count);
            self.bytes += run.bytes;
        }
        self.batches.push_back(batch);
    }

    fn pop(&mut self) -> Option<Arc<[StagedRun]>> {
        let batch = self.batches.pop_front()?;
        for run in batch.iter().map(StagedRun::reference) {
            self.messages -= u64::from(run.count);
            self.bytes -= run.bytes;
        }
        Some(batch)
    }

    pub(crate) fn runs(&self) -> impl Iterator<Item = &StagedRun> {
        self.batches.iter().flat_map(|batch| batch.iter())
    }
}

impl Machine {
    /// Returns the transactions that have prepared changes in active queues, by id.
    pub fn prepared(&self) -> Vec<PreparedTransaction> {
        let mut all = BTreeMap::new();
        for (&(queue, id), part) in &self.parts {
            let prepared = all.entry(id).or_insert_with(|| PreparedTransaction {
                header: TransactionHeader::clone(&part.header),
                prepared_at: part.prepared_at,
                ..PreparedTransaction::default()
            });
            prepared.prepared_at = prepared.prepared_at.min(part.prepared_at);
            prepared.queues.push(queue);
            prepared.messages += part.messages;
            prepared.bytes += part.bytes;
        }
        all.into_values().collect()
    }

    pub(crate) fn parts_of(&self, queue: QueueId) -> impl Iterator<Item = (TransactionId, &Arc<Part>)> {
        parts_in(&self.parts, queue)
    }

    /// Returns the size with which a queue's prepared messages count against quotas. Unit: bytes.
    pub(crate) fn prepared_bytes(&self, queue: QueueId) -> u64 {
        self.parts_of(queue).map(|(_, part)| part.bytes + part.messages * crate::STORED_OVERHEAD).sum()
    }
}

pub(crate) fn apply(machine: &mut Machine, scope: &Scope, step: &TransactionStep, out: &mut Outcome) -> Reply {
    machine.adopt(Rule::AtomicCommits, out);
    match step {
        TransactionStep::Commit(changes) => {
            let header = TransactionHeader::default();
            let reply = prepare::apply(machine, scope, &header, changes, out);
            let queues = changes.queues().collect();
            let finish = Finish {
                id: header.id,
                is_commit: reply == Reply::Done,
                queues,
                budget: usize::MAX,
                keeps_locks: false,
            };
            finish::apply(machine, &finish, out);
            reply
        }
        TransactionStep::Prepare(header, changes) => prepare::apply(machine, scope, header, changes, out),
        TransactionStep::Decide(decision) => machine.decisions.decide(decision),
        TransactionStep::Finish(finish) => finish::apply(machine, finish, out),
        TransactionStep::Resolve(id) => machine.decisions.resolve(*id),
        TransactionStep::Forget(id) => {
            machine.decisions.open.remove(id);
            Reply::Done
        }
    }
}
