//! Proposes moves of queues that even out the load of groups and nodes. No IO, clock or randomness.
//!
//! A greedy search moves one queue at a time until no move lowers the imbalance, so a search that starts from its result
//! finds nothing. It aims at a narrower tolerance than the one that justifies a proposal, which leaves room for noise.

mod imbalance;
mod search;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use serde::Serialize;

use self::{
    imbalance::{Imbalance, SHARE, Tolerance},
    search::Search,
};

/// The most moves of one proposal, for each size of groups.
const MOVES_MAX: usize = 1000;

/// The balance at which the search aims.
const AIM: Tolerance = Tolerance { percent: 8, share_min: Load { queues: 1, message_rate: 100, bytes: 64 << 10 } };

/// The balance that needs no moves.
const ACCEPTED: Tolerance =
    Tolerance { percent: 20, share_min: Load { queues: 4, message_rate: 500, bytes: 16 << 20 } };

/// The least gain of a proposal: the imbalance of one group that is a tenth of its share outside [`ACCEPTED`].
const GAIN_MIN: i128 = (SHARE / 10).pow(2);

/// The load of one queue or of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Load {
    pub(crate) queues: u64,
    /// Messages in and out per second.
    pub(crate) message_rate: u64,
    /// The sum of the stored bodies.
    pub(crate) bytes: u64,
}

/// A field of [`Load`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Measure {
    Queues,
    MessageRate,
    Bytes,
}

/// A shard group. Nodes, groups and queues are identified by their positions in their lists.
#[derive(Clone, Debug)]
pub(crate) struct Group {
    pub(crate) replicas: usize,
    /// `None` for a group that is unavailable. No queue moves to it or from it.
    pub(crate) leader: Option<usize>,
    pub(crate) members: Vec<usize>,
}

/// A replicated queue or stream.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Queue {
    pub(crate) group: usize,
    pub(crate) load: Load,
    pub(crate) is_movable: bool,
}

/// One proposed move.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Move {
    pub(crate) queue: usize,
    pub(crate) to: usize,
    /// The measure that the move evens out most.
    pub(crate) reason: Measure,
}

/// The proposed moves, at most one for each queue.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Proposal {
    pub(crate) moves: Vec<Move>,
    /// Whether the search stopped at its limit, so that another proposal may follow this one.
    pub(crate) is_partial: bool,
}

impl Measure {
    const ALL: [Measure; 3] = [Measure::Queues, Measure::MessageRate, Measure::Bytes];
}

impl Load {
    fn of(self, measure: Measure) -> u64 {
        match measure {
            Measure::Queues => self.queues,
            Measure::MessageRate => self.message_rate,
            Measure::Bytes => self.bytes,
        }
    }

    fn add(&mut self, other: Load) {
        self.queues += other.queues;
        self.message_rate = self.message_rate.saturating_add(other.message_rate);
        self.bytes = self.bytes.saturating_add(other.bytes);
    }
}

impl Proposal {
    /// Puts the queues into their proposed groups.
    pub(crate) fn apply(&self, queues: &mut [Queue]) {
        self.moves.iter().for_each(|step| queues[step.queue].group = step.to);
    }
}

/// Proposes moves between available groups of equal size.
pub(crate) fn propose(groups: &[Group], queues: &[Queue]) -> Proposal {
    let mut proposal = Proposal::default();
    for replicas in groups.iter().map(|group| group.replicas).collect::<BTreeSet<_>>() {
        let takes_part = |group: &usize| groups[*group].replicas == replicas && groups[*group].leader.is_some();
        let peers: Vec<usize> = (0..groups.len()).filter(takes_part).collect();
        let mut accepted = Imbalance::new(groups, &peers, queues, &ACCEPTED);
        let before = accepted.total();
        if before < GAIN_MIN {
            continue;
        }
        let found = Search::new(Imbalance::new(groups, &peers, queues, &AIM), &peers, queues).run();
        for step in &found.moves {
            accepted.shift(accepted.weigh(queues[step.queue].load), queues[step.queue].group, step.to);
        }
        // Among very many queues, the moves that fit into one proposal gain little.
        if before - accepted.total() >= if found.is_partial { 1 } else { GAIN_MIN } {
            proposal.moves.extend(found.moves);
            proposal.is_partial |= found.is_partial;
        }
    }
    proposal
}

/// Returns the load of each group.
pub(crate) fn group_loads(groups: &[Group], queues: &[Queue]) -> Vec<Load> {
    let mut loads = vec![Load::default(); groups.len()];
    queues.iter().for_each(|queue| loads[queue.group].add(queue.load));
    loads
}

/// Returns the load of a node: the queues and the rate of the groups that it leads, and the bytes of all its replicas.
pub(crate) fn node_load(node: usize, groups: &[Group], loads: &[Load]) -> Load {
    let mut sum = Load::default();
    for (group, load) in groups.iter().zip(loads).filter(|(group, _)| group.members.contains(&node)) {
        sum.add(if group.leader == Some(node) { *load } else { Load { bytes: load.bytes, ..Load::default() } });
    }
    sum
}
