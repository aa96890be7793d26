//! The greedy search: takes the most loaded group, and makes the best of a bounded sample of its possible moves.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    MOVES_MAX, Measure, Move, Proposal, Queue,
    imbalance::{Imbalance, Weights},
};

/// The most times that one search looks for a group's best move.
const STEPS_MAX: usize = 10 * MOVES_MAX;

/// The measures by which the queues of a group are ordered for sampling.
const ORDERS: [Measure; 2] = [Measure::Bytes, Measure::MessageRate];

/// The number of queues that are tried in each order, and of destinations for each measure.
const SAMPLES: usize = 6;

/// Copying this much costs as much as one more move. Unit: bytes.
const BYTES_OF_A_MOVE: u64 = 64 << 20;

/// A search among groups of one size.
pub(super) struct Search<'a> {
    imbalance: Imbalance,
    queues: &'a [Queue],
    /// The movable queues of each group with their loads, in both [`ORDERS`].
    movable: BTreeMap<usize, [Vec<(u64, usize)>; 2]>,
    /// The moves so far, by queue.
    moves: BTreeMap<usize, Move>,
}

impl<'a> Search<'a> {
    pub(super) fn new(imbalance: Imbalance, peers: &[usize], queues: &'a [Queue]) -> Self {
        let mut movable: BTreeMap<_, _> = peers.iter().map(|group| (*group, [Vec::new(), Vec::new()])).collect();
        for (at, queue) in queues.iter().enumerate().filter(|(_, queue)| queue.is_movable) {
            for (list, order) in movable.get_mut(&queue.group).into_iter().flatten().zip(ORDERS) {
                list.push((queue.load.of(order), at));
            }
        }
        movable.values_mut().flatten().for_each(|list| list.sort_unstable());
        Search { imbalance, queues, movable, moves: BTreeMap::new() }
    }

    /// Moves queues until no group has a useful move, or a limit is reached.
    pub(super) fn run(mut self) -> Proposal {
        let (mut exhausted, mut has_moved, mut is_partial) = (BTreeSet::new(), false, true);
        let mut surpluses = self.surpluses();
        for _ in 0..STEPS_MAX {
            let open = surpluses.iter().filter(|(group, _)| !exhausted.contains(group));
            let Some(&(from, _)) = open.max_by_key(|(_, surplus)| surplus.iter().max().copied()) else {
                if !std::mem::take(&mut has_moved) {
                    is_partial = false;
                    break;
                }
                exhausted.clear();
                continue;
            };
            match self.best_move(from, &destinations(&surpluses)) {
                Some(_) if self.moves.len() == MOVES_MAX => break,
                Some(step) => {
                    self.make(from, step);
                    (has_moved, surpluses) = (true, self.surpluses());
                }
                None => drop(exhausted.insert(from)),
            }
        }
        Proposal { moves: self.moves.into_values().collect(), is_partial }
    }

    fn surpluses(&self) -> Vec<(usize, Weights)> {
        self.movable.keys().map(|group| (*group, self.imbalance.surplus(*group))).collect()
    }

    /// Returns the move with the highest gain for its cost.
    fn best_move(&self, from: usize, destinations: &BTreeSet<usize>) -> Option<Move> {
        let (mut best, mut best_score) = (None, 0);
        for queue in self.movable[&from].iter().flat_map(|list| sample(list)).collect::<BTreeSet<_>>() {
            let load = self.queues[queue].load;
            let weights @ [_, _, bytes] = self.imbalance.weigh(load);
            for to in destinations.iter().copied().filter(|to| *to != from) {
                let gains = self.imbalance.gain(weights, from, to);
                // A large part of a group's data is not copied for a marginal gain.
                let gain = gains.iter().sum::<i128>() - bytes * bytes / 16;
                let score = gain / i128::from(1 + load.bytes / BYTES_OF_A_MOVE);
                if score > best_score {
                    let (reason, _) = Measure::ALL.into_iter().zip(gains).max_by_key(|(_, gain)| *gain)?;
                    (best, best_score) = (Some(Move { queue, to, reason }), score);
                }
            }
        }
        best
    }

    fn make(&mut self, from: usize, step: Move) {
        let Queue { group: origin, load, .. } = self.queues[step.queue];
        self.imbalance.shift(self.imbalance.weigh(load), from, step.to);
        for group in [from, step.to] {
            for (list, order) in self.movable.get_mut(&group).into_iter().flatten().zip(ORDERS) {
                let item = (load.of(order), step.queue);
                match list.binary_search(&item) {
                    Ok(in_source) => drop(list.remove(in_source)),
                    Err(in_destination) => list.insert(in_destination, item),
                }
            }
        }
        if step.to == origin {
            self.moves.remove(&step.queue);
        } else {
            self.moves.insert(step.queue, step);
        }
    }
}

/// Returns the groups with the least load by any measure.
fn destinations(surpluses: &[(usize, Weights)]) -> BTreeSet<usize> {
    let lowest = |measure: usize| {
        let mut groups: Vec<_> = surpluses.iter().map(|(group, surplus)| (surplus[measure], *group)).collect();
        if groups.len() > SAMPLES {
            groups.select_nth_unstable(SAMPLES);
        }
        groups.into_iter().take(SAMPLES).map(|(_, group)| group)
    };
    (0..Measure::ALL.len()).flat_map(lowest).collect()
}

/// Returns evenly spaced queues of an ordered list, and the largest three.
fn sample(list: &[(u64, usize)]) -> impl Iterator<Item = usize> {
    let spaced = list.iter().step_by(list.len().div_ceil(SAMPLES).max(1));
    spaced.chain(list.iter().rev().take(3)).map(|(_, queue)| *queue)
}
