//! The reservations of prepared transactions in a queue: room for their messages, and locks on the deliveries that they settle.
//!
//! A locked delivery stays with its consumer, so an abort changes nothing for a client that is still there. If the consumer
//! loses it before the decision, the lock keeps the message out of the queue.

use std::collections::{BTreeMap, BTreeSet};

use types::{ConsumerKey, SeqRange};

use super::{Queue, Verdict, Work};
use crate::{SettlementKind, format::Rule, held::Taken, number, transactions::StagedRun};

/// A consumer, and the first delivery number of its lock.
pub(crate) type LockKey = (ConsumerKey, u64);

#[derive(Clone, Debug, Default)]
pub(crate) struct Prepared {
    pub(super) reserved_messages: u64,
    pub(super) reserved_bytes: u64,
    /// The number of locks that halt the queue.
    pub(super) halting_locks: u64,
    /// The locks of one consumer do not overlap.
    pub(crate) locks: BTreeMap<LockKey, Lock>,
}

/// Consecutive deliveries that a transaction settles.
#[derive(Clone, Debug)]
pub(crate) struct Lock {
    pub(crate) last: u64,
    pub(crate) kind: SettlementKind,
    /// The messages, once their consumer has lost them. They still count as unacknowledged.
    pub(crate) orphans: Vec<Taken>,
    /// Set if a single active consumer has lost them. Its successor waits, or it would skip them.
    pub(crate) halts: bool,
}

impl Prepared {
    fn overlapping(&mut self, consumer: ConsumerKey, range: SeqRange) -> impl Iterator<Item = (&LockKey, &mut Lock)> {
        let up_to_last = self.locks.range_mut((consumer, 0)..=(consumer, range.last));
        up_to_last.rev().take_while(move |(_, lock)| lock.last >= range.first)
    }
}

impl Queue {
    /// Keeps room for the runs that need it, and marks those. Returns false, and keeps none, if they do not all fit.
    pub(crate) fn reserve(&mut self, runs: &mut [StagedRun], work: &mut Work<'_>) -> bool {
        let mut needs_room = false;
        for run in runs.iter_mut() {
            // Snapshots do not have this option.
            needs_room |= std::mem::take(&mut run.options.needs_room);
        }
        if !self.is_limited() || (self.drops_head() && !needs_room) {
            return true;
        }
        let messages = runs.iter().map(|run| number::count(run.sizes.len())).sum();
        let bytes = runs.iter().map(|run| run.reference().bytes).sum();
        if self.drops_head() {
            let fits = self.can_keep(messages, bytes);
            for run in runs {
                run.is_reserved = fits;
                self.add_reserved(run);
            }
            return fits;
        }
        self.catch_up_for(messages, bytes, work);
        self.serve(work);
        let deduplicates = self.config.deduplication.is_some() && work.format.has(Rule::EqualKeysInCommit);
        let mut keys = BTreeSet::new();
        for run in runs.iter_mut() {
            let is_repeated = deduplicates && run.options.key.is_some_and(|key| !keys.insert(key.halves()));
            let is_duplicate = is_repeated || run.options.key.is_some_and(|key| self.has_key(key, work.now));
            run.is_reserved = !is_duplicate && run.options.delay.due(work.now) <= work.now;
            self.add_reserved(run);
        }
        let fits = !runs.iter().any(|run| run.is_reserved) || self.has_room_for_reserved();
        if !fits {
            runs.iter().for_each(|run| self.unreserve(run));
        }
        fits
    }

    pub(crate) fn add_reserved(&mut self, run: &StagedRun) {
        if run.is_reserved {
            let prepared = self.prepared.get_or_insert_default();
            prepared.reserved_messages += number::count(run.sizes.len());
            prepared.reserved_bytes += run.reference().bytes;
        }
    }

    pub(crate) fn unreserve(&mut self, run: &StagedRun) {
        if let Some(prepared) = self.prepared.as_mut().filter(|_| run.is_reserved) {
            prepared.reserved_messages -= number::count(run.sizes.len());
            prepared.reserved_bytes -= run.reference().bytes;
            self.tidy_prepared();
        }
    }

    /// Locks deliveries. Returns false if one is locked already, or is back in the queue and was not meant to return.
    pub(crate) fn lock(&mut self, consumer: ConsumerKey, range: SeqRange, kind: SettlementKind) -> bool {
        let is_lost = !matches!(kind, SettlementKind::Return { .. }) && !self.holds_all(consumer, range);
        !is_lost
            && self
                .add_lock((consumer, range.first), Lock { last: range.last, kind, orphans: Vec::new(), halts: false })
    }

    /// Returns false if the lock is empty, or overlaps another.
    pub(crate) fn add_lock(&mut self, key: LockKey, lock: Lock) -> bool {
        let (consumer, first) = key;
        if first > lock.last {
            return false;
        }
        let prepared = self.prepared.get_or_insert_default();
        if prepared.overlapping(consumer, SeqRange { first, last: lock.last }).next().is_some() {
            return false;
        }
        self.unacked += number::count(lock.orphans.len());
        self.unacked_bytes += lock.orphans.iter().map(|message| u64::from(message.size)).sum::<u64>();
        prepared.halting_locks += u64::from(lock.halts);
        prepared.locks.insert(key, lock);
        true
    }

    /// Removes a lock, and settles its deliveries if the transaction has committed.
    pub(crate) fn unlock(&mut self, key: LockKey, is_commit: bool, work: &mut Work<'_>) {
        let Some(prepared) = &mut self.prepared else { return };
        let Some(lock) = prepared.locks.remove(&key) else { return };
        prepared.halting_locks -= u64::from(lock.halts);
        if let Some(index) = self.index.as_mut().filter(|_| lock.halts) {
            index.mark_all_pending();
        }
        self.tidy_prepared();
        let (consumer, first) = key;
        let verdict = if is_commit { Verdict::from(lock.kind) } else { Verdict::Return { failed: true } };
        // Their client got as far as the commit, so an abort applies no delivery limit.
        let was_node_loss = std::mem::replace(&mut work.is_node_loss, !is_commit);
        for message in &lock.orphans {
            self.dispose(message, consumer, verdict, work);
        }
        work.is_node_loss = was_node_loss;
        if is_commit {
            self.give_up(&consumer, &[SeqRange { first, last: lock.last }], verdict, work);
        }
    }

    /// Moves the messages of the locks that overlap a range from their consumer to these locks.
    pub(super) fn orphan_locked(&mut self, slot: u32, range: SeqRange, work: &Work<'_>) {
        let Some(prepared) = &mut self.prepared else { return };
        let consumer = self.consumers.get_mut(slot);
        let may_halt = self.config.single_active_consumer && work.format.has(Rule::OrderedCommits);
        let mut halting_locks = 0;
        for (&(_, first), lock) in prepared.overlapping(consumer.key, range) {
            consumer.held.release(SeqRange { first, last: lock.last }, |message| lock.orphans.push(*message));
            if may_halt && !lock.halts && !lock.orphans.is_empty() {
                lock.halts = true;
                halting_locks += 1;
            }
        }
        prepared.halting_locks += halting_locks;
    }

    /// Returns the messages that consumers, batches and locks hold.
    pub(crate) fn unacked_messages(&self) -> impl Iterator<Item = Taken> {
        let held = self.consumers.iter().flat_map(|consumer| consumer.held.iter()).map(|(_, message)| *message);
        let locks = self.prepared.iter().flat_map(|prepared| prepared.locks.values());
        let batches = self.behind.iter().flat_map(|behind| &behind.batches);
        let given_up = batches.flat_map(|batch| batch.messages.messages());
        held.chain(given_up).chain(locks.flat_map(|lock| lock.orphans.iter().copied()))
    }

    fn holds_all(&self, consumer: ConsumerKey, range: SeqRange) -> bool {
        let Some(slot) = self.consumers.find(&consumer) else { return false };
        let held = self.consumers.get(slot).held.from(range.first).map(|(seq, _)| seq);
        held.take_while(|seq| *seq <= range.last).eq(range.first..=range.last)
    }

    fn tidy_prepared(&mut self) {
        self.prepared.take_if(|prepared| prepared.reserved_messages == 0 && prepared.locks.is_empty());
    }
}
