//! Measures how uneven a load is: the sum of the squared distances of groups and nodes from their tolerated ranges.
//!
//! The numbers are integers, so that the result does not depend on the order of the moves.

use std::collections::BTreeSet;

use super::{Group, Load, Measure, Queue};

/// The weight of one group's fair share.
pub(super) const SHARE: i128 = 1 << 30;

/// A number for each of [`Measure::ALL`].
pub(super) type Weights = [i128; 3];

/// How far from the average a load may be.
pub(super) struct Tolerance {
    /// In percent of the fair share.
    pub(super) percent: i128,
    /// The least that counts as a group's share. Differences between small loads do not matter.
    pub(super) share_min: Load,
}

/// The imbalance of some groups and their nodes.
pub(super) struct Imbalance([Distribution; 3]);

/// The distribution of one measure.
struct Distribution {
    measure: Measure,
    share: u64,
    bins: Vec<Bin>,
    /// For each group, the bins that carry its load: its own, and those of nodes.
    bins_of: Vec<Vec<usize>>,
}

/// The load of one group or node.
#[derive(Clone, Copy)]
struct Bin {
    /// The weight above the average; negative below it.
    surplus: i128,
    tolerated: i128,
    /// The number of groups that it carries on average.
    groups: i128,
}

impl Imbalance {
    /// Measures the groups at the positions `peers`, which are ascending.
    pub(super) fn new(groups: &[Group], peers: &[usize], queues: &[Queue], tolerance: &Tolerance) -> Self {
        let queues: Vec<&Queue> = queues.iter().filter(|queue| peers.binary_search(&queue.group).is_ok()).collect();
        Imbalance(Measure::ALL.map(|measure| Distribution::new(measure, groups, peers, &queues, tolerance)))
    }

    pub(super) fn total(&self) -> i128 {
        self.0.iter().flat_map(|one| &one.bins).map(|bin| bin.cost(0)).sum()
    }

    pub(super) fn weigh(&self, load: Load) -> Weights {
        self.0.each_ref().map(|one| one.weigh(load))
    }

    /// Returns how far a group and its nodes are above the average.
    pub(super) fn surplus(&self, group: usize) -> Weights {
        self.0
            .each_ref()
            .map(|one| one.bins_of[group].iter().map(|at| one.bins[*at].surplus / one.bins[*at].groups).sum())
    }

    /// Returns by how much a move would lower the imbalance.
    pub(super) fn gain(&self, weights: Weights, from: usize, to: usize) -> Weights {
        std::array::from_fn(|at| self.0[at].gain(from, to, -weights[at]) + self.0[at].gain(to, from, weights[at]))
    }

    pub(super) fn shift(&mut self, weights: Weights, from: usize, to: usize) {
        for (one, weight) in self.0.iter_mut().zip(weights) {
            one.add(from, -weight);
            one.add(to, weight);
        }
    }
}

impl Distribution {
    fn new(measure: Measure, groups: &[Group], peers: &[usize], queues: &[&Queue], tolerance: &Tolerance) -> Self {
        let nodes: BTreeSet<usize> = peers.iter().flat_map(|group| &groups[*group].members).copied().collect();
        let nodes = Vec::from_iter(nodes);
        let (mut bins_of, mut carried) = (vec![Vec::new(); groups.len()], 0);
        for (own, group) in peers.iter().enumerate() {
            let Group { leader, members, .. } = &groups[*group];
            let carriers = if measure == Measure::Bytes { members.as_slice() } else { leader.as_slice() };
            let of_nodes = carriers.iter().filter_map(|node| Some(peers.len() + nodes.binary_search(node).ok()?));
            bins_of[*group] = of_nodes.chain([own]).collect();
            carried += carriers.len();
        }
        let share = fair_share(queues.iter().map(|queue| queue.load.of(measure)).collect(), peers.len());
        let share = share.max(tolerance.share_min.of(measure));
        let mut this = Distribution { measure, share, bins: Vec::new(), bins_of };
        let average = queues.iter().map(|queue| this.weigh(queue.load)).sum::<i128>() / divisor(peers.len());
        for (count, carried) in [(peers.len(), peers.len()), (nodes.len(), carried)] {
            let scaled = |weight: i128| weight * divisor(carried) / divisor(count);
            let tolerated = scaled(SHARE * tolerance.percent / 100);
            let bin = Bin { surplus: -scaled(average), tolerated, groups: scaled(1).max(1) };
            this.bins.extend(std::iter::repeat_n(bin, count));
        }
        queues.iter().for_each(|queue| this.add(queue.group, this.weigh(queue.load)));
        this
    }

    /// A queue cannot be split, so it weighs at most as much as fills one group.
    fn weigh(&self, load: Load) -> i128 {
        i128::from(load.of(self.measure).min(self.share)) * SHARE / i128::from(self.share)
    }

    fn add(&mut self, group: usize, weight: i128) {
        self.bins_of[group].iter().for_each(|at| self.bins[*at].surplus += weight);
    }

    /// Returns the gain of adding a weight to the bins that `group` does not share with `other`.
    fn gain(&self, group: usize, other: usize, weight: i128) -> i128 {
        let changed = self.bins_of[group].iter().filter(|at| !self.bins_of[other].contains(at));
        changed.map(|at| self.bins[*at].cost(0) - self.bins[*at].cost(weight)).sum()
    }
}

impl Bin {
    fn cost(&self, added: i128) -> i128 {
        let distance = (self.surplus + added).abs() - self.tolerated;
        if distance > 0 { distance * distance / self.groups } else { 0 }
    }
}

/// Returns the average load of a group, without the queues that exceed it alone and a group for each of them.
fn fair_share(mut loads: Vec<u64>, groups: usize) -> u64 {
    loads.sort_unstable();
    let (mut sum, mut groups) = (loads.iter().copied().map(i128::from).sum::<i128>(), divisor(groups));
    while let Some(largest) = loads.pop().map(i128::from).filter(|largest| largest * groups > sum) {
        (sum, groups) = (sum - largest, groups - 1);
    }
    u64::try_from(sum / groups).unwrap_or(u64::MAX)
}

fn divisor(count: usize) -> i128 {
    i128::try_from(count.max(1)).unwrap_or(i128::MAX)
}
