//! Acknowledges, requeues or discards the messages that a consumer holds.

use types::{ConsumerKey, SeqRange, Timestamp};

use super::{HeldDelay, Queue, Work, death::bury, delayed::retry_at};
use crate::{
    DeathReason, Reference, SettlementKind, format::Rule, frozen::RETURNS_MAX, held::Taken, lanes::Portion,
    machine::NEVER,
};

/// Tells a queue what to do with messages that a consumer has given up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The messages are done with.
    Settle,
    /// The messages return to their positions.
    Return {
        /// Set if their deliveries count towards the delivery limit.
        failed: bool,
    },
    /// The messages wait for other consumers, unless they can become dead letters.
    Decline {
        /// Set if their deliveries count towards the delivery limit.
        failed: bool,
    },
    /// The messages die.
    Discard,
    /// The messages return to their positions without a retry delay, since no client has seen them. They are still marked
    /// redelivered: another consumer may have got later ones.
    Withdraw,
    /// The messages wait without a due time, since their bodies are lost. They are marked redelivered for the same reason.
    Withhold,
    /// The messages return to their positions as they were, since no client has seen them or later ones.
    Recall,
}

impl From<SettlementKind> for Verdict {
    fn from(kind: SettlementKind) -> Self {
        match kind {
            SettlementKind::Settle => Verdict::Settle,
            SettlementKind::Discard => Verdict::Discard,
            SettlementKind::Return { failed } => Verdict::Return { failed },
            SettlementKind::Decline { failed } => Verdict::Decline { failed },
        }
    }
}

impl Queue {
    /// Takes from a consumer the messages in the ranges, and deals with them as the verdict says. The consumer's record
    /// is removed if nothing depends on it any more.
    pub(crate) fn give_up(&mut self, key: &ConsumerKey, ranges: &[SeqRange], verdict: Verdict, work: &mut Work<'_>) {
        let Some(slot) = self.consumers.find(key) else { return };
        for range in ranges {
            self.give_up_range(slot, *range, verdict, work);
        }
        self.consumers.settle_ring(slot);
        self.remove_if_over(slot, work);
        if self.config.single_active_consumer && self.consumers.active() == Some(*key) {
            // One of higher priority may wait for the active one to hold nothing.
            self.elect();
        }
    }

    /// Settles the messages that a consumer holds in the range. Separate from the other verdicts, as each message costs
    /// only a few instructions here.
    fn settle_range(&mut self, slot: u32, range: SeqRange, work: &mut Work<'_>) {
        let (mut messages, mut bytes) = (0, 0);
        self.consumers.get_mut(slot).held.release(range, |message| {
            messages += 1;
            bytes += u64::from(message.size);
            work.releaser.remove(Reference::of_message(message));
        });
        self.unacked -= messages;
        self.unacked_bytes -= bytes;
        self.counters.settled += messages;
    }

    pub(super) fn give_up_range(&mut self, slot: u32, range: SeqRange, verdict: Verdict, work: &mut Work<'_>) {
        self.orphan_locked(slot, range, work);
        if self.give_up_in_steps(slot, range, verdict, work) {
            return;
        }
        if verdict == Verdict::Settle && self.index.is_none() && self.held_delays.is_none() {
            return self.settle_range(slot, range, work);
        }
        let consumer = self.consumers.get_mut(slot);
        let key = consumer.key;
        let mut held = std::mem::take(&mut consumer.held);
        held.release(range, |message| self.dispose(message, key, verdict, work));
        self.consumers.get_mut(slot).held = held;
    }

    /// Deals with an unacknowledged message that was taken from its consumer.
    pub(super) fn dispose(&mut self, message: &Taken, consumer: ConsumerKey, verdict: Verdict, work: &mut Work<'_>) {
        self.unacked -= 1;
        self.unacked_bytes -= u64::from(message.size);
        let delay = self.take_held_delay(message.position);
        let is_dead_letter = matches!(verdict, Verdict::Decline { .. }) && self.config.dead_letter.is_some();
        if verdict == Verdict::Settle {
            self.counters.settled += 1;
            self.forget_labels(message.position);
            work.releaser.remove(Reference::of_message(message));
        } else if verdict == Verdict::Discard || is_dead_letter {
            self.counters.discarded += 1;
            bury(&mut self.letters, &self.config, &Portion::One(message), DeathReason::Rejected, work);
        } else if let Some(HeldDelay::Parked(parked)) = delay {
            self.park_again(message, parked, work);
        } else if let Some(HeldDelay::Unfinished { due, is_new }) = delay {
            self.counters.returned += 1;
            self.lower_due(due);
            self.delayed.get_or_insert_default().park(due, *message, is_new);
        } else {
            self.counters.returned += 1;
            let asked = if let Some(HeldDelay::Retry(due)) = delay { Some(due) } else { None };
            self.take_back(message, consumer, verdict, asked, work);
        }
    }

    /// `asked` is the time of a retry that the consumer has given.
    fn take_back(
        &mut self,
        message: &Taken,
        consumer: ConsumerKey,
        verdict: Verdict,
        asked: Option<Timestamp>,
        work: &mut Work<'_>,
    ) {
        let is_unsettled = matches!(verdict, Verdict::Return { failed: true } | Verdict::Decline { failed: true });
        let is_excused = is_unsettled && work.is_node_loss && work.format.has(Rule::Interruptions);
        let failed = is_unsettled && !is_excused;
        let delivery_count = message.delivery_count.saturating_add(u32::from(failed));
        let redelivered = message.redelivered || verdict != Verdict::Recall;
        let is_interrupted = message.is_interrupted || is_excused;
        let message = Taken { redelivered, delivery_count, is_interrupted, ..*message };
        let is_over_limit = self.config.delivery_limit.is_some_and(|limit| delivery_count > limit);
        if let Some(index) = &mut self.index {
            index.note_returned(message.position);
        }
        if verdict == Verdict::Withhold {
            self.forget_labels(message.position);
            self.delayed.get_or_insert_default().park(NEVER, message, false);
        } else if failed && is_over_limit && !work.is_node_loss {
            self.counters.given_up += 1;
            if self.config.parks_at_limit && self.config.dead_letter.is_none() {
                self.park_at_limit(&message, work);
            } else {
                bury(&mut self.letters, &self.config, &Portion::One(&message), DeathReason::DeliveryLimit, work);
            }
        } else if message.expires_at <= work.now {
            self.counters.expired += 1;
            bury(&mut self.letters, &self.config, &Portion::One(&message), DeathReason::Expired, work);
        } else if matches!(verdict, Verdict::Return { .. })
            && let Some(due) = retry_at(self.config.delayed_retry, asked, &message, is_unsettled, work)
        {
            self.lower_due(due);
            self.delayed.get_or_insert_default().park(due, message, false);
        } else if matches!(verdict, Verdict::Return { .. }) && self.lets_others_pass(work) {
            self.lower_due(message.expires_at);
            self.count_return(message);
        } else {
            if matches!(verdict, Verdict::Decline { .. }) && self.is_attached(&consumer) {
                self.note_refusal(&message, consumer, work);
            }
            self.lower_due(message.expires_at);
            self.make_ready(message);
        }
    }

    /// Returns whether nothing else keeps a message that always fails from holding up the queue, and no order forbids passing it.
    fn lets_others_pass(&self, work: &Work<'_>) -> bool {
        let config = &self.config;
        let is_ordered =
            config.single_active_consumer || config.grouping.as_ref().is_some_and(|groups| groups.is_ordered);
        config.is_quorum && config.delivery_limit.is_none() && !is_ordered && !work.is_node_loss
    }

    /// Makes a returned message ready: at its position, or at the tail if it has come back too often.
    fn count_return(&mut self, message: Taken) {
        if message.returns < RETURNS_MAX {
            return self.make_ready(Taken { returns: message.returns + 1, ..message });
        }
        self.forget_labels(message.position);
        self.lanes.insert(Taken { position: self.next_position, ..message });
        self.next_position += 1;
    }
}
