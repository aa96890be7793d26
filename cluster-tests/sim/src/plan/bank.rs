//! Turns a seed's plan into that of a bank, with the same faults.

use std::time::Duration;

use super::{Fault, Plan};

/// The time that the cluster gets before the first fault, to adopt its data format and declare the queues.
const SETUP: Duration = Duration::from_secs(2);
/// The longest time of faults, which keeps a seed cheap. Only an outage of the last good copies needs more.
const WORK_MAX: Duration = Duration::from_secs(9);
/// How long before a fault clients work without pauses.
const BURST: Duration = Duration::from_millis(60);

impl Plan {
    pub(super) fn draw_bank(&mut self) {
        self.has_bank = true;
        self.replace_usual_clients();
    }

    /// Prepares a short run in data format 4 for clients that bring their own queues and checks.
    pub(super) fn replace_usual_clients(&mut self) {
        self.has_moves = !self.seed.is_multiple_of(3);
        self.shards = 3;
        self.fanout = None;
        self.streams = None;
        // Expectations are about the confirms of the usual clients.
        self.faults.retain(|(_, fault)| !matches!(fault, Fault::Expect(_)));
        self.faults.iter_mut().for_each(|(at, _)| *at += SETUP);
        if !self.repair.has_outage {
            self.work = self.work.min(WORK_MAX);
        }
        self.work += SETUP;
        self.draw_damage();
    }

    /// Returns the time until clients next work without pauses, which they do just before each fault that interrupts
    /// commits. So faults meet commits in every phase, though a run has few commits.
    pub(crate) fn until_burst(&self, now: Duration) -> Duration {
        let interrupts = |fault: &Fault| {
            !matches!(fault, Fault::Mend | Fault::Start { .. } | Fault::Damage { .. } | Fault::Backup { .. })
        };
        let next = self.faults.iter().find(|(at, fault)| *at >= now && interrupts(fault));
        next.map_or(Duration::MAX, |(at, _)| at.saturating_sub(now + BURST))
    }
}
