//! Advances the machine's time, and keeps outages and wrong clocks from shortening lifetimes (ADR 0030).

use std::sync::Arc;

use types::Timestamp;

use crate::{Machine, Reply, format::Rule, frozen::LATE_TICK_MS, injected_bugs};

/// What is known of the time of the entry that is being applied.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct EntryTime {
    /// The time since the last entry, unless it has been given back to the queues. Unit: milliseconds.
    gap_ms: u64,
    /// The later clock, if they disagree.
    latest: Timestamp,
}

impl Machine {
    /// Sets the time of a new entry.
    pub(super) fn advance_time(&mut self, proposed_at: Timestamp) {
        let before = self.time;
        self.time = before.max(proposed_at);
        self.entry_time = EntryTime { gap_ms: self.time.0 - before.0, latest: self.time };
        let is_missed =
            |(deadline, _): (Timestamp, _)| before < deadline && deadline.plus_ms(LATE_TICK_MS) < proposed_at;
        if self.entry_time.gap_ms > LATE_TICK_MS && self.first_due(self.time).is_some_and(is_missed) {
            self.resume();
        }
    }

    /// Returns the latest that the true time may be. Lifetimes begin then, and end by the machine's time.
    pub(crate) fn latest_time(&self) -> Timestamp {
        self.time.max(self.entry_time.latest)
    }

    /// Postpones the expiry of unused queues by the time since the last entry.
    pub(crate) fn resume(&mut self) -> Reply {
        let gap_ms = std::mem::take(&mut self.entry_time.gap_ms);
        if !self.has(Rule::PatientExpiry) || injected_bugs::impatient_expiry() {
            return Reply::Done;
        }
        // Deadlines only move later, so they need not be registered again.
        for (_, queue) in self.queues.iter_mut() {
            if queue.config.expires_ms.is_some() && queue.consumers.attached() == 0 {
                let queue = Arc::make_mut(queue);
                queue.used_at = queue.used_at.plus_ms(gap_ms).min(self.time).max(queue.used_at);
            }
        }
        Reply::Done
    }

    pub(crate) fn doubt_clock(&mut self, latest: Timestamp) -> Reply {
        self.entry_time.latest = latest;
        Reply::Done
    }
}
