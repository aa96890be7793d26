//! Draws the damage to message bodies, from random numbers of its own, so that the rest of a seed's plan stays the same.

use std::time::Duration;

use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};

use super::{Fault, Plan};
use crate::expectations::Expectation;

/// Makes these random numbers differ from the others of the same seed.
const DAMAGE: u64 = 0x6261_6420_6469_736b;
/// How long a replica waits for silent ones before it reports messages as lost.
pub(crate) const SILENT_TIMEOUT: Duration = Duration::from_secs(30);

/// The settings that decide how the nodes of a run find damage and deal with it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RepairPlan {
    /// The time between two scrubs. Zero: a running node finds damage by its readers, until the operator starts a scrub at the end.
    pub(crate) scrub_interval: Duration,
    /// The limit of a node's entry caches, which hide damage from readers. Unit: bytes.
    pub(crate) cache_bytes: usize,
    /// Set if the only good copies are away for so long that their messages are reported as lost.
    pub(crate) has_outage: bool,
}

impl RepairPlan {
    pub(super) fn draw(seed: u64) -> Self {
        let mut random = SmallRng::seed_from_u64(seed ^ DAMAGE);
        RepairPlan {
            scrub_interval: Duration::from_secs(*[0, 1, 3].choose(&mut random).unwrap_or(&0)),
            cache_bytes: *[0, 0, 16 << 10, 256 << 20].choose(&mut random).unwrap_or(&0),
            has_outage: seed % 32 == 21,
        }
    }
}

impl Plan {
    /// Adds damage to the other faults, all along and once more when they end.
    pub(super) fn draw_damage(&mut self) {
        if self.repair.has_outage || self.fanout.is_some_and(|fanout| fanout.is_undisturbed) {
            return;
        }
        let mut random = SmallRng::seed_from_u64(!self.seed ^ DAMAGE);
        let pauses = *[600_u64, 1_500, 4_000].choose(&mut random).unwrap_or(&1_500);
        let (mut at, last) = (Duration::from_secs(1), self.work - Duration::from_millis(10));
        // Repairs take several syncs and round trips, which a plan's limit for progress does not allow for.
        if self.faults.iter().any(|(_, fault)| matches!(fault, Fault::Expect(Expectation::Progress { .. }))) {
            at = last - Duration::from_millis(1);
        }
        while at < last {
            at = last.min(at + Duration::from_millis(random.random_range(20..pauses)));
            self.faults.push((at, Fault::Damage { seed: random.random(), keeper: None }));
        }
        self.faults.sort_by_key(|(at, _)| *at);
    }

    /// Draws a plan in which a node is killed while it has the only good copies of some bodies.
    pub(super) fn draw_outage(&mut self, random: &mut SmallRng) {
        // With more nodes it may have no replica, and a cache would be another good copy.
        (self.founders, self.repair.cache_bytes) = (3, 0);
        let (node, at) = (random.random_range(0..self.founders), Duration::from_secs(3));
        for _ in 0..4 {
            self.faults.push((at, Fault::Damage { seed: random.random(), keeper: Some(node) }));
        }
        self.faults.push((at, Fault::Kill { node, power: random.random_bool(0.3) }));
        self.publishers = 1;
        self.work = at + SILENT_TIMEOUT + Duration::from_secs(8);
    }

    /// Returns whether a node keeps its disk, and is started again after each kill while clients work.
    pub(crate) fn may_keep_last_copy(&self, at: usize) -> bool {
        let mut is_down = false;
        for (_, fault) in &self.faults {
            match fault {
                Fault::Wipe { node } | Fault::Revert { node } if *node == at => return false,
                Fault::Kill { node, .. } if *node == at => is_down = true,
                Fault::Start { node } if *node == at => is_down = false,
                _ => {}
            }
        }
        !is_down
    }
}
