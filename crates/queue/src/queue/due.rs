//! The work of a queue that becomes due as time passes.

use types::Timestamp;

use super::{Queue, Work};
use crate::{EndReason, format::Rule, frozen::Budget, injected_bugs, lanes::Lanes, machine::NEVER};

impl Queue {
    /// Does what is due, as far as the budget goes, and notes when something is due next.
    pub(crate) fn due(&mut self, work: &mut Work<'_>, budget: &mut Budget) {
        self.tidy_index(work.now);
        self.resume_deliveries(work);
        self.time_out(work);
        let allowed = work.budget.min(*budget);
        let mut left = allowed;
        self.continue_batches(&mut left, work);
        if self.is_catching_up() {
            // Deliveries wait for this, and not for delayed messages.
            self.expire(&mut left, work);
        }
        self.unpark(&mut left, work);
        self.expire(&mut left, work);
        let used = allowed.left() - left.left();
        budget.spend(used);
        work.budget.spend(used);
        if !left.has_some() && work.format.has(Rule::BoundedCommands) {
            self.behind.get_or_insert_default();
        }
        self.note_progress(work);
        self.retain(budget, work);
        self.keyed_due(budget, work);
        self.drop_old_keys(budget, work.now);
        if let Some(letters) = &mut self.letters {
            letters.due(work.now, budget);
        }
        if self.lease_end() <= work.now {
            self.end = Some(EndReason::Expired);
        }
        self.consumers.refresh_timeouts();
        self.due_at = self.next_due();
    }

    /// Puts off the queue's own end while it owes dead letters, and lets it come once they are forwarded. An expiry also waits
    /// for the commits that have prepared messages in it.
    #[inline]
    pub(crate) fn await_letters(&mut self, work: &Work<'_>, has_prepared: impl FnOnce() -> bool) {
        if self.end.is_none() && !self.awaits_letters {
            return;
        }
        let is_patient = work.format.has(Rule::PatientExpiry) && !injected_bugs::impatient_expiry();
        self.awaits_letters =
            is_patient && (self.owes_letters(work) || (self.config.expires_ms.is_some() && has_prepared()));
        if !self.awaits_letters {
            return self.lower_due(self.lease_end());
        }
        if self.end.take() == Some(EndReason::LastConsumer) {
            // A lease that has run out ends the queue unless it has a consumer again.
            self.leases = Some(Box::default());
        }
        if self.due_at <= work.now {
            self.due_at = self.next_due();
        }
    }

    /// Leaves the time that a commit or a move has taken out of the queue's expiry, so that its messages get as long as they would
    /// have.
    pub(crate) fn allow_for_pause(&mut self, began_at: Timestamp, now: Timestamp) {
        let taken_ms = now.0.saturating_sub(began_at.0);
        self.used_at = self.used_at.plus_ms(taken_ms).min(now).max(self.used_at);
    }

    /// Returns whether dead letters wait or are parked, or messages may be due to become some.
    fn owes_letters(&self, work: &Work<'_>) -> bool {
        let delayed = self.delayed.as_ref().map_or(NEVER, |delayed| delayed.next_due());
        let is_overdue = self.all_lanes().map(Lanes::next_expiry).fold(delayed, Timestamp::min) <= work.now;
        let (letters, _) = self.dead_waiting();
        let has_kept = self.parked() > 0 || (letters > 0 && self.keeps_letters(work.format));
        has_kept || (self.config.dead_letter.is_some() && (letters > 0 || is_overdue || self.is_catching_up()))
    }

    /// When something is due next in this queue.
    pub(crate) fn next_due(&self) -> Timestamp {
        if self.behind.is_some() || self.has_too_many_parked() {
            return Timestamp(0);
        }
        let delayed = self.delayed.as_ref().map_or(NEVER, |delayed| delayed.next_due());
        let retries = self.letters.as_ref().map_or(NEVER, |letters| letters.next_due());
        let expiry = self.all_lanes().map(Lanes::next_expiry).fold(self.retention_due(), Timestamp::min);
        let expiry = expiry.min(self.keys_due()).min(self.index.as_ref().map_or(NEVER, |index| index.columns_due()));
        let keyed = self.keyed.as_ref().map_or(NEVER, |keyed| keyed.next_due());
        self.lease_end().min(expiry).min(keyed).min(delayed).min(retries).min(self.consumers.next_timeout())
    }

    /// Ends the lease of a holder, and the queue with it if that was the last.
    pub(crate) fn revoke_lease(&mut self, holder: u64, now: Timestamp) {
        let Some(leases) = &mut self.leases else { return };
        leases.revoke(holder);
        self.lower_due(self.lease_end());
        if self.lease_end() <= now {
            self.end = Some(EndReason::Expired);
        }
    }

    /// Notes that something is due at that time.
    pub(super) fn lower_due(&mut self, at: Timestamp) {
        self.due_at = self.due_at.min(at);
    }

    /// When the queue ends unless somebody uses it.
    pub(super) fn lease_end(&self) -> Timestamp {
        if self.consumers.attached() > 0 || self.awaits_letters || self.config.retention().is_some() {
            return NEVER;
        }
        let of_config = self.config.expires_ms.map_or(NEVER, |ms| self.used_at.plus_ms(ms));
        self.leases.as_ref().map_or(of_config, |leases| leases.end().min(of_config))
    }
}
