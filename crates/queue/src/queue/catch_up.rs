//! The work that a queue does in steps, since one command may cause it for millions of messages (ADR 0081).
//!
//! While expired messages or those of a departed consumer are left, the queue delivers nothing. So no client sees the steps.
//! Whatever would discard a message because of them finishes them first.

use std::collections::VecDeque;

use capabilities::Capability;
use types::{ConsumerKey, SeqRange};

use super::{Queue, Verdict, Work};
use crate::{
    Overflow, SettlementKind,
    held::{HeldMessages, Taken},
    lanes::Lanes,
    remains::STEP_MESSAGES,
};

/// The unfinished work of a queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Behind {
    /// Set while messages are left whose time to live is over.
    pub(crate) has_expired: bool,
    pub(crate) batches: VecDeque<Batch>,
}

/// All messages that a consumer has held and given up. They are unacknowledged until their step comes.
#[derive(Clone, Debug)]
pub(crate) struct Batch {
    pub(crate) consumer: ConsumerKey,
    pub(crate) kind: SettlementKind,
    pub(crate) is_node_loss: bool,
    pub(crate) messages: HeldMessages,
}

impl Queue {
    /// Returns whether deliveries have to wait for unfinished work.
    #[inline]
    pub(crate) fn is_catching_up(&self) -> bool {
        self.behind.as_ref().is_some_and(|behind| behind.has_expired || !behind.batches.is_empty())
    }

    /// Returns the number of messages that are on their way back. Clients are told that they are ready.
    pub(crate) fn returning(&self) -> u64 {
        let batches = self.behind.iter().flat_map(|behind| &behind.batches);
        let returns = batches.filter(|batch| matches!(batch.kind, SettlementKind::Return { .. }));
        returns.map(|batch| batch.messages.count()).sum()
    }

    /// Returns whether a consumer that finds nothing has to ask again.
    pub(crate) fn has_messages_to_come(&self) -> bool {
        self.needs_labels() || self.is_catching_up()
    }

    /// Notes which work is left after a command or a step, and has the next tick continue it.
    #[inline]
    pub(crate) fn note_progress(&mut self, work: &Work<'_>) {
        if work.budget > 0 && self.behind.is_none() {
            return;
        }
        let was_catching_up = self.is_catching_up();
        let has_expired = self.all_lanes().map(Lanes::next_expiry).any(|at| at <= work.now);
        self.behind.get_or_insert_default().has_expired = has_expired;
        let is_too_long = self.config.overflow == Overflow::DropHead && self.is_over();
        if self.is_catching_up() || is_too_long {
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

    /// Takes over all messages of a consumer, if they are more than one step. Returns whether it has.
    pub(super) fn give_up_in_steps(&mut self, slot: u32, range: SeqRange, verdict: Verdict, work: &Work<'_>) -> bool {
        let consumer = self.consumers.get_mut(slot);
        if consumer.held.count() <= STEP_MESSAGES || !work.format.has(Capability::BoundedCommands) {
            return false;
        }
        let kind = match verdict {
            Verdict::Settle => SettlementKind::Settle,
            Verdict::Discard => SettlementKind::Discard,
            Verdict::Return { failed } => SettlementKind::Return { failed },
            Verdict::Decline { .. } | Verdict::Withdraw | Verdict::Withhold | Verdict::Recall => return false,
        };
        let next_seq = consumer.held.next_seq();
        let is_all = consumer.held.first() >= Some(range.first) && range.last >= next_seq - 1;
        // The index knows held messages by their consumer.
        if !is_all || self.index.is_some() {
            return false;
        }
        let messages = std::mem::replace(&mut consumer.held, HeldMessages::restored(next_seq, [].into()));
        let batch = Batch { consumer: consumer.key, kind, is_node_loss: work.is_node_loss, messages };
        self.behind.get_or_insert_default().batches.push_back(batch);
        true
    }

    /// Adds such a message from a snapshot: to the last batch if that is like the given empty one.
    pub(crate) fn restore_given_up(&mut self, mut batch: Batch, message: Taken) {
        self.unacked += 1;
        self.unacked_bytes += u64::from(message.size);
        let batches = &mut self.behind.get_or_insert_default().batches;
        let is_like = |last: &&mut Batch| {
            last.consumer == batch.consumer && last.kind == batch.kind && last.is_node_loss == batch.is_node_loss
        };
        if let Some(last) = batches.back_mut().filter(is_like) {
            last.messages.push(message);
        } else {
            batch.messages.push(message);
            batches.push_back(batch);
        }
    }

    /// Deals with such messages, at most `budget` of them.
    pub(super) fn continue_batches(&mut self, budget: &mut u64, work: &mut Work<'_>) {
        while *budget > 0
            && let Some(mut batch) = self.behind.as_mut().and_then(|behind| behind.batches.pop_front())
        {
            let seqs = batch.messages.iter().take(usize::try_from(*budget).unwrap_or(usize::MAX));
            let last = seqs.last().map_or(0, |(seq, _)| seq);
            let was_node_loss = std::mem::replace(&mut work.is_node_loss, batch.is_node_loss);
            batch.messages.release(SeqRange { first: 0, last }, |message| {
                crate::steps::step();
                *budget -= 1;
                self.dispose(message, batch.consumer, batch.kind.into(), work);
            });
            work.is_node_loss = was_node_loss;
            if batch.messages.count() > 0 {
                self.behind.get_or_insert_default().batches.push_front(batch);
            }
        }
    }

    /// Does all that deliveries wait for, before a new message is dropped or rejected.
    pub(super) fn catch_up_now(&mut self, work: &mut Work<'_>) {
        if self.is_catching_up() {
            self.continue_batches(&mut super::unlimited_budget(), work);
            self.expire(&mut super::unlimited_budget(), work);
            self.drop_departed_keys(work);
            self.note_progress(work);
        }
    }

    /// Returns whether a purge or a deletion leaves the messages to [`Remains`](crate::remains::Remains).
    pub(crate) fn leaves_remains(&self, is_bounded: bool) -> bool {
        is_bounded && self.ready() + self.delayed.as_ref().map_or(0, |delayed| delayed.count()) > STEP_MESSAGES
    }
}
