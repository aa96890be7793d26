//! The work that a queue does in steps, since one command may cause it for millions of messages (ADR 0081).
//!
//! While expired messages or those of a departed consumer are left, the queue delivers nothing. So no client sees the steps.
//! Whatever would discard a message because of them finishes them first.

use std::collections::VecDeque;

use types::{ConsumerKey, SeqRange};

use super::{Queue, Verdict, Work};
use crate::{
    Overflow, Reference, Reply, SettlementKind,
    format::Rule,
    frozen::{AT_ONCE_MESSAGES, Budget, INDEXED_WEIGHT},
    held::Taken,
    lanes::Lanes,
    pile::Pile,
};

/// The unfinished work of a queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Behind {
    /// Set while messages are left whose time to live is over.
    pub(crate) has_expired: bool,
    pub(crate) batches: VecDeque<Batch>,
}

/// Messages that a consumer has given up, or that were purged. Each counts in `Queue::unacked` until its step comes.
#[derive(Clone, Debug)]
pub(crate) struct Batch {
    pub(crate) fate: Fate,
    pub(crate) messages: Pile,
}

/// What becomes of the messages of a [`Batch`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Purged,
    GivenUp { consumer: ConsumerKey, kind: SettlementKind, is_node_loss: bool },
}

impl Fate {
    fn is_return(self) -> bool {
        matches!(self, Fate::GivenUp { kind: SettlementKind::Return { .. }, .. })
    }
}

impl Queue {
    /// Returns whether deliveries have to wait for unfinished work.
    #[inline]
    pub(crate) fn is_catching_up(&self) -> bool {
        self.behind.as_ref().is_some_and(|behind| behind.has_expired || !behind.batches.is_empty())
    }

    /// Returns the number of messages that are on their way back. Clients are told that they are ready.
    pub(crate) fn returning(&self) -> u64 {
        self.count_batched(Fate::is_return)
    }

    /// Returns the number of purged messages that are still in batches.
    pub(crate) fn purging(&self) -> u64 {
        self.count_batched(|fate| fate == Fate::Purged)
    }

    /// Returns those messages.
    pub(crate) fn purged_messages(&self) -> impl Iterator<Item = Taken> {
        let batches = self.behind.iter().flat_map(|behind| &behind.batches);
        batches.filter(|batch| batch.fate == Fate::Purged).flat_map(|batch| batch.messages.messages())
    }

    /// Returns the number of acknowledged messages that are still in batches.
    pub(crate) fn settling(&self) -> u64 {
        self.count_batched(|fate| matches!(fate, Fate::GivenUp { kind: SettlementKind::Settle, .. }))
    }

    fn count_batched(&self, is_counted: impl Fn(Fate) -> bool) -> u64 {
        let batches = self.behind.iter().flat_map(|behind| &behind.batches);
        batches.filter(|batch| is_counted(batch.fate)).map(|batch| batch.messages.count()).sum()
    }

    /// Purges the messages that are on their way back, and returns their number.
    pub(super) fn purge_returning(&mut self) -> u64 {
        let count = self.returning();
        let batches = self.behind.iter_mut().flat_map(|behind| &mut behind.batches);
        batches.filter(|batch| batch.fate.is_return()).for_each(|batch| batch.fate = Fate::Purged);
        count
    }

    /// Adds a batch of purged messages, which the caller has counted as unacknowledged.
    pub(super) fn add_purged(&mut self, messages: Pile) {
        if messages.count() > 0 {
            self.behind.get_or_insert_default().batches.push_back(Batch { fate: Fate::Purged, messages });
        }
    }

    /// Returns the answer to a consumer's stop, which says whether one that has found nothing has to ask again.
    pub(crate) fn stopped(&self, last_seq: u64, work: &Work<'_>) -> Reply {
        Reply::Stopped {
            last_seq,
            ready: self.ready(),
            is_labelling: self.needs_labels() || self.is_catching_up() || self.has_deliveries_left(work),
            is_catching_up: self.is_catching_up() || self.is_relabelling(),
        }
    }

    /// Notes which work is left after a command or a step, and has the next tick continue it.
    #[inline]
    pub(crate) fn note_progress(&mut self, work: &Work<'_>) {
        if work.budget.has_some() && self.behind.is_none() {
            return;
        }
        let was_catching_up = self.is_catching_up();
        let has_expired = self.all_lanes().map(Lanes::next_expiry).any(|at| at <= work.now);
        self.behind.get_or_insert_default().has_expired = has_expired;
        let is_too_long = self.config.overflow == Overflow::DropHead && self.is_over();
        if self.is_catching_up() || is_too_long || work.has_more_to_deliver {
            self.due_at = self.next_due();
        } else {
            self.behind = None;
        }
        if was_catching_up
            && !self.is_catching_up()
            && let Some(index) = &mut self.index
        {
            index.mark_all_pending();
        }
    }

    /// Takes over a consumer's messages in the range, if they exceed the entry's budget. Returns whether it has.
    pub(super) fn give_up_in_steps(
        &mut self,
        slot: u32,
        range: SeqRange,
        verdict: Verdict,
        work: &mut Work<'_>,
    ) -> bool {
        let weight = self.weight();
        let consumer = self.consumers.get_mut(slot);
        let most = consumer.held.count().min(range.last.saturating_sub(range.first).saturating_add(1));
        if most <= AT_ONCE_MESSAGES.get() || !work.format.has(Rule::BoundedCommands) {
            return false;
        }
        let kind = match verdict {
            Verdict::Settle => SettlementKind::Settle,
            Verdict::Discard => SettlementKind::Discard,
            Verdict::Return { failed } => SettlementKind::Return { failed },
            Verdict::Decline { .. } | Verdict::Withdraw | Verdict::Withhold | Verdict::Recall => return false,
        };
        let cost = consumer.held.count_in(range) * weight;
        if cost <= work.budget.left().max(AT_ONCE_MESSAGES.get() * weight) {
            work.budget.spend(cost);
            return false;
        }
        let fate = Fate::GivenUp { consumer: consumer.key, kind, is_node_loss: work.is_node_loss };
        let messages = consumer.held.take(range);
        self.behind.get_or_insert_default().batches.push_back(Batch { fate, messages });
        true
    }

    /// Adds a message of a batch from a snapshot.
    pub(crate) fn restore_batched(&mut self, fate: Fate, message: Taken) {
        self.unacked += 1;
        self.unacked_bytes += u64::from(message.size);
        let batches = &mut self.behind.get_or_insert_default().batches;
        if batches.back().is_none_or(|last| last.fate != fate) {
            batches.push_back(Batch { fate, messages: Pile::default() });
        }
        batches.back_mut().into_iter().for_each(|last| last.messages.push(message));
    }

    /// Deals with the messages of batches, as far as the budget goes.
    pub(super) fn continue_batches(&mut self, budget: &mut Budget, work: &mut Work<'_>) {
        let (weight, was_node_loss) = (self.weight(), work.is_node_loss);
        while budget.has_some()
            && let Some((fate, message)) = self.next_batched()
        {
            crate::steps::step();
            budget.spend(weight);
            if let Fate::GivenUp { consumer, kind, is_node_loss } = fate {
                work.is_node_loss = is_node_loss;
                self.dispose(&message, consumer, kind.into(), work);
            } else {
                self.unacked -= 1;
                self.unacked_bytes -= u64::from(message.size);
                self.take_held_delay(message.position);
                self.forget_labels(message.position);
                work.releaser.remove(Reference::of_message(&message));
            }
        }
        work.is_node_loss = was_node_loss;
    }

    fn next_batched(&mut self) -> Option<(Fate, Taken)> {
        let batches = &mut self.behind.as_mut()?.batches;
        let batch = batches.front_mut()?;
        let next = (batch.fate, batch.messages.pop()?);
        if batch.messages.count() == 0 {
            batches.pop_front();
        }
        if batches.is_empty()
            && let Some(index) = &mut self.index
        {
            // It has forgotten whom to serve while deliveries were halted.
            index.mark_all_pending();
        }
        Some(next)
    }

    fn weight(&self) -> u64 {
        if self.index.is_some() { INDEXED_WEIGHT.get() } else { 1 }
    }

    /// Does all that deliveries wait for, before a new message is dropped or rejected.
    pub(super) fn catch_up_now(&mut self, work: &mut Work<'_>) {
        self.catch_up_until(work, |_| false);
    }

    /// Does as much of that as it takes to be sure of room for these messages and bytes.
    pub(super) fn catch_up_for(&mut self, messages: u64, bytes: u64, work: &mut Work<'_>) {
        self.catch_up_until(work, |queue| {
            // Each message of a batch may come back, or become a dead letter that counts.
            let batched = queue.count_batched(|_| true);
            let batched_bytes = if batched > 0 { queue.unacked_bytes } else { 0 };
            queue.is_sure_to_fit(messages + batched, bytes + batched_bytes)
        });
    }

    fn catch_up_until(&mut self, work: &mut Work<'_>, is_enough: impl Fn(&Self) -> bool) {
        let mut budget = Budget::of(0);
        while !budget.has_some() && self.is_catching_up() && !is_enough(self) {
            budget = Budget::of(AT_ONCE_MESSAGES.get() * self.weight());
            self.continue_batches(&mut budget, work);
            self.expire(&mut budget, work);
            self.drop_departed_keys(work);
            self.note_progress(work);
        }
    }
}
