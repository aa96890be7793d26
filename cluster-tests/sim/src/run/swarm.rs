//! Ends the run of a swarm seed.

use std::time::Duration;

use super::Run;
use crate::swarm::fates::Judge;

/// How long a message may be missing from empty queues. Leaders take 20 s to finish an abandoned commit.
const MISSING_MAX: Duration = Duration::from_secs(30);

impl Run {
    /// Returns why the run has to go on although all else is well, and reports messages that stay missing.
    pub(super) fn swarm_missing(&self, is_quiet: bool) -> Option<String> {
        let plan = self.plan.swarm.as_ref()?;
        let mut ledger = self.world.swarm.lock();
        if !is_quiet {
            ledger.quiet_since = None;
            return None;
        }
        let now = *ledger.quiet_since.get_or_insert(self.sim.elapsed());
        let missing = Judge { plan, ledger: &ledger, now }.check_end().err()?;
        if self.sim.elapsed() >= now + MISSING_MAX {
            self.world.violation(missing.clone());
        }
        Some(missing)
    }
}
