//! Draws the disaster with which a run's faults end, and the way in which the operator recovers from it.

use std::time::Duration;

use rand::{
    RngExt, SeedableRng,
    rngs::SmallRng,
    seq::{IndexedRandom, SliceRandom},
};

use super::{Fault, Plan};

/// The time in which the queues and links are set up, before the first fault.
const SETUP: Duration = Duration::from_secs(4);

#[derive(Clone, Debug)]
pub(crate) struct DisasterPlan {
    pub(crate) remedy: Remedy,
    pub(crate) lost: Vec<usize>,
    /// The operator works on the first.
    pub(crate) survivors: Vec<usize>,
    /// A survivor that is down for some time, and then runs for some time, before the nodes are lost.
    pub(crate) laggard: Option<(usize, Duration, Duration)>,
    /// Set if the nodes vanish without closing their connections.
    pub(crate) is_silent: bool,
    /// A survivor that is restarted, and when after the loss.
    pub(crate) interruption: Option<(usize, Duration)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Remedy {
    /// `ctl cluster recover`
    Online,
    /// `recover-lost-majority`
    Offline,
    /// All disks are emptied, and the last backup from before the loss is restored.
    Restore,
    /// The same with a backup from after the loss, without the groups that are unavailable.
    PartialRestore,
}

impl Plan {
    /// Replaces the nodes, the clients and the faults of a plan.
    pub(super) fn draw_disaster(&mut self) {
        let random = &mut SmallRng::seed_from_u64(!self.seed);
        let remedy = match self.seed % 8 {
            1 => Remedy::Restore,
            2 | 6 => Remedy::Offline,
            5 => Remedy::PartialRestore,
            _ => Remedy::Online,
        };
        let losses: &[(usize, usize)] = match remedy {
            Remedy::Restore => &[(3, 0)],
            Remedy::PartialRestore => &[(5, 2)],
            Remedy::Online | Remedy::Offline => &[(3, 2), (5, 2), (5, 2), (5, 3), (5, 3), (5, 4), (7, 3)],
        };
        let (nodes, lost) = losses[random.random_range(0..losses.len())];
        (self.founders, self.nodes) = (nodes, nodes);
        self.shards = random.random_range(2..=4);
        self.has_moves = random.random_bool(0.5);
        self.fanout = None;
        self.streams = None;
        self.work = Duration::from_millis(random.random_range(1_000..4_000));
        self.faults.clear();
        self.draw_network_faults(random);
        self.draw_node_faults(random);
        self.faults.retain(|(_, fault)| !matches!(fault, Fault::SetClock { .. }));
        self.faults.iter_mut().for_each(|(at, _)| *at += SETUP);
        self.faults.sort_by_key(|(at, _)| *at);
        self.work += SETUP;

        let mut survivors: Vec<usize> = (0..nodes).collect();
        survivors.shuffle(random);
        let lost = survivors.split_off(nodes - lost);
        let mut time = |range| Duration::from_millis(random.random_range(range));
        let (down, up, after) = (time(100..3_000), time(0..500), time(3_000..6_000));
        let mut maybe_one = || survivors.choose(random).copied().filter(|_| random.random_bool(0.5));
        let laggard = maybe_one().map(|node| (node, down, up));
        let interruption = maybe_one().map(|node| (node, after));
        self.disaster =
            Some(DisasterPlan { remedy, lost, survivors, laggard, interruption, is_silent: random.random_bool(0.2) });
    }
}
