//! Plans with a single fault of disks each. Apart from damaged bodies nothing else goes wrong in them, so they can demand
//! progress and detection while the fault lasts.

use std::time::Duration;

use rand::{RngExt, rngs::SmallRng, seq::IndexedRandom};

use super::{Fault, Plan};
use crate::expectations::Expectation;

/// By then the cluster is founded and clients work.
const BEGIN: Duration = Duration::from_secs(3);

const fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

impl Plan {
    /// Draws such a plan for nine of every 32 seeds. Returns whether this seed is one of them.
    pub(super) fn draw_disk_story(&mut self, random: &mut SmallRng) -> bool {
        match self.seed % 16 {
            3 | 11 => self.draw_slow_syncs(random),
            7 => self.draw_reverted_disk(random),
            15 => self.draw_stuck_replica(random),
            _ if self.repair.has_outage => self.draw_outage(random),
            _ => return false,
        }
        self.nodes = self.founders;
        self.heal_after = Duration::from_secs(600);
        self.faults.sort_by_key(|(at, _)| *at);
        true
    }

    /// All disks are slow, the links may be too, and a node may be killed for good.
    fn draw_slow_syncs(&mut self, random: &mut SmallRng) {
        let by = ms(*[0, 250, 600, 1_000, 3_000, 3_000].choose(random).unwrap_or(&250));
        self.faults.push((BEGIN, Fault::SlowSyncs { by }));
        if by.is_zero() || random.random_bool(0.4) {
            self.faults.push((BEGIN, Fault::FixedLatency { latency: ms(100) }));
        }
        let within = Duration::from_secs(5) + by * 6;
        self.faults.push((BEGIN, Fault::Expect(Expectation::Progress { within })));
        let killed_at = BEGIN + by * 2 + ms(random.random_range(0..3_000));
        if random.random_bool(0.75) {
            let (node, power) = (random.random_range(0..self.founders), random.random_bool(0.3));
            self.faults.push((killed_at, Fault::Kill { node, power }));
        }
        self.work = killed_at + by * 2 + within + ms(500);
    }

    /// A node comes back with an old copy of its disk, while the others run, one of them is down, or all have restarted.
    fn draw_reverted_disk(&mut self, random: &mut SmallRng) {
        let node = random.random_range(0..self.founders);
        let other = (node + random.random_range(1..self.founders)) % self.founders;
        let reverted_at = BEGIN + ms(random.random_range(3_000..5_000));
        let later = reverted_at + ms(2_500);
        self.faults.extend([(BEGIN, Fault::Backup { node }), (reverted_at, Fault::Revert { node })]);
        let back_at = match random.random_range(0..3) {
            0 => reverted_at + ms(*[10, 300, 2_000].choose(random).unwrap_or(&10)),
            1 => {
                self.faults.push((reverted_at, Fault::Kill { node: other, power: false }));
                self.faults.push((later, Fault::Start { node: other }));
                reverted_at + ms(100)
            }
            _ => {
                self.faults.extend([(later, Fault::KillAll), (later + ms(100), Fault::Start { node: other })]);
                later + ms(100)
            }
        };
        self.faults.push((back_at, Fault::Start { node }));
        self.faults.push((back_at + ms(2_000), Fault::Expect(Expectation::Replaced { node })));
        self.work = back_at + ms(3_000);
    }

    /// A node's disk hangs for so long that its replicas have to be reported as stuck.
    fn draw_stuck_replica(&mut self, random: &mut SmallRng) {
        let (node, lasts) = (random.random_range(0..self.founders), Duration::from_secs(28));
        self.publishers = 1;
        self.faults.push((BEGIN, Fault::Stall { node, lasts }));
        self.faults.push((BEGIN + lasts - ms(500), Fault::Expect(Expectation::Stuck { node })));
        self.work = BEGIN + lasts;
    }
}
