//! Ends the run of a swarm seed.

use std::time::Duration;

use replication::Metadata;

use super::Run;
use crate::swarm::{fates::Judge, queue_name};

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
        let judge = Judge { plan, ledger: &ledger, now };
        let missing = judge.check_end(self.parked(plan.queues.len())).and_then(|()| self.check_counts(&judge)).err()?;
        if self.sim.elapsed() >= now + MISSING_MAX {
            self.world.violation(missing.clone());
        }
        Some(missing)
    }

    /// Returns the number of messages that the queues have parked.
    fn parked(&self, queues: usize) -> u64 {
        let of_queue = |number: usize| {
            (0..self.plan.nodes).filter_map(|at| self.world.running(at)).find_map(|node| {
                let (group, id) = node
                    .replication
                    .read()
                    .queue(b"/", queue_name(number).as_bytes())
                    .map(|queue| (queue.group, queue.id))?;
                node.replication.queue_stats(group, id)
            })
        };
        (0..queues).filter_map(of_queue).map(|stats| stats.dead_letters.parked).sum()
    }

    /// Checks the counts of every replica of every queue.
    fn check_counts(&self, judge: &Judge<'_>) -> Result<(), String> {
        for node in (0..self.plan.nodes).filter_map(|at| self.world.running(at)) {
            for number in 0..judge.plan.queues.len() {
                let metadata = node.replication.read();
                let Some(queue) = metadata.queue(b"/", queue_name(number).as_bytes()) else { continue };
                if let Some(stats) = node.replication.queue_stats(queue.group, queue.id) {
                    judge.check_counts(number, &stats)?;
                }
            }
        }
        Ok(())
    }
}
