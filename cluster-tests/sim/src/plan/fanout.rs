//! Draws the wide fan-out of a run, from random numbers of its own, so that the rest of a seed's plan stays the same.

use rand::{RngExt, SeedableRng, rngs::SmallRng};

/// Makes these random numbers differ from the others of the same seed.
const FANOUT: u64 = 0x6661_6e2d_6f75_7421;
/// One of so many seeds has a fan-out: such a run takes several times as long as others.
const ONE_IN: u64 = 8;

/// Many queues on one exchange, to which a client of each node publishes in bursts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FanoutPlan {
    pub(crate) queues: usize,
    /// Most messages of a burst.
    pub(crate) burst_max: usize,
    /// Whether the run has no faults, so that every publish must be confirmed, and a bystander's soon.
    pub(crate) is_undisturbed: bool,
}

impl FanoutPlan {
    pub(super) fn draw(seed: u64) -> Option<Self> {
        let mut random = SmallRng::seed_from_u64(seed ^ FANOUT);
        seed.is_multiple_of(ONE_IN).then(|| FanoutPlan {
            queues: random.random_range(16..=96),
            burst_max: random.random_range(10..=40),
            is_undisturbed: seed.is_multiple_of(2 * ONE_IN),
        })
    }
}
