//! Parks messages that would otherwise be dropped, bounds their number, and hands them to operators (ADR 0083).

use types::{SeqRange, Timestamp};

use super::{HeldDelay, Queue, Work};
use crate::{
    DeadLetters, DeathReason, ParkCause, Reference,
    held::Taken,
    letters::{self, Letter, ParkedLetter},
    machine::NEVER,
    steps::step,
};

/// What a message that an operator has taken needs to be parked again.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ParkedAs {
    pub(crate) key: u64,
    pub(crate) died_at: Timestamp,
    pub(crate) reason: DeathReason,
    pub(crate) cause: ParkCause,
}

impl Queue {
    /// Returns the number of parked messages.
    pub(crate) fn parked(&self) -> u64 {
        self.letters.as_ref().map_or(0, |letters| letters.parked.count())
    }

    /// Parks dead letters that could not be delivered.
    pub(crate) fn park_dead(&mut self, ranges: &[SeqRange], cause: ParkCause) {
        self.letters.iter_mut().for_each(|letters| letters.park(ranges, cause));
    }

    /// Has the parked messages sent to the dead letter exchange again, if there is one.
    pub(crate) fn try_parked(&mut self) {
        if self.config.dead_letter.is_some() {
            self.letters.iter_mut().for_each(|letters| letters.try_parked());
        }
    }

    /// Parks a message whose deliveries have failed too often.
    pub(super) fn park_at_limit(&mut self, message: &Taken, work: &mut Work<'_>) {
        work.buried.iter_mut().for_each(|buried| buried.push(message.position));
        work.releaser.depart(Reference::of_message(message));
        let letter = letters::letter(message, DeathReason::DeliveryLimit, work.now);
        self.letters.get_or_insert_default().park_new(None, letter, ParkCause::NoExchange);
    }

    /// Takes a parked message for an operator. It counts as a new message, so that each way out of a consumer's hands counts it once.
    pub(super) fn take_parked(&mut self, key: u64, work: &Work<'_>) -> Option<Taken> {
        let ParkedLetter { letter, cause, .. } = self.letters.as_mut()?.take_parked(key)?;
        let Letter { index, died_at, slot, size, delivery_count, reason } = letter;
        self.note_arrival(work);
        if self.is_empty() {
            self.plain_priority = None;
        }
        let position = self.next_position;
        self.next_position += 1;
        self.counters.enqueued += 1;
        let parked = ParkedAs { key, died_at, reason, cause };
        self.held_delays.get_or_insert_default().insert(position, HeldDelay::Parked(parked));
        Some(Taken {
            index,
            position,
            slot,
            size,
            expires_at: NEVER,
            delivery_count,
            priority: 0,
            redelivered: true,
            is_interrupted: false,
            returns: 0,
        })
    }

    /// Parks a message again that an operator has given back. It may have missed a try, so the leader's node hears of it.
    pub(super) fn park_again(&mut self, message: &Taken, parked: ParkedAs, work: &mut Work<'_>) {
        let ParkedAs { key, died_at, reason, cause } = parked;
        let notice = DeadLetters { queue: work.id, messages: Vec::new(), in_flight: None };
        if self.config.dead_letter.is_some() && work.dead_letters.last() != Some(&notice) {
            work.dead_letters.push(notice);
        }
        let counters = &mut self.counters;
        *match reason {
            DeathReason::Rejected => &mut counters.discarded,
            DeathReason::Expired | DeathReason::Will => &mut counters.expired,
            DeathReason::MaxLength => &mut counters.dropped,
            DeathReason::DeliveryLimit => &mut counters.given_up,
        } += 1;
        self.letters.get_or_insert_default().park_new(Some(key), letters::letter(message, reason, died_at), cause);
    }

    /// Returns whether a queue with `drop-head` has more parked messages than its limit, and can drop one.
    pub(super) fn has_too_many_parked(&self) -> bool {
        let Some(parked) = self.letters.as_ref().map(|letters| &letters.parked) else { return false };
        let is_over = self.config.max_length.is_some_and(|max| parked.count() > max)
            || self.config.max_length_bytes.is_some_and(|max| parked.bytes() > max);
        is_over && self.drops_head() && parked.iter_from(0).next().is_some()
    }

    /// Drops the oldest parked messages while there are too many. Ticks continue where the budget ends.
    pub(super) fn bound_parked(&mut self, work: &mut Work<'_>) {
        while self.has_too_many_parked() {
            if !work.budget.has_some() {
                return self.lower_due(Timestamp(0));
            }
            let Some(letter) = self.letters.as_mut().and_then(|letters| letters.drop_oldest_parked()) else { return };
            step();
            work.budget.spend(1);
            work.releaser.release(letter.index, 1);
            *work.dropped.entry((work.id, DeathReason::MaxLength)).or_default() += 1;
        }
    }
}
