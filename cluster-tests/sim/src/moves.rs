//! Watches the moves of queues from outside.

use std::collections::BTreeMap;

use replication::{Metadata, Replication};
use types::{GroupId, QueueId};

use crate::{plan::Plan, world::World};

/// Counts moves, so that a run shows that it had some.
#[derive(Debug, Default)]
pub(crate) struct Seen {
    attempts: u64,
    moves: u64,
    /// The group of each queue, and the last attempt that had begun when it was found there.
    groups: BTreeMap<QueueId, (GroupId, u64)>,
}

impl Seen {
    pub(crate) fn look(&mut self, world: &World, plan: &Plan) {
        for running in (0..plan.nodes).filter(|_| plan.has_moves).filter_map(|at| world.running(at)) {
            let metadata = running.replication.read();
            let attempts = metadata.moves().last_attempt;
            self.attempts = self.attempts.max(attempts);
            for queue in metadata.queues().filter(|queue| queue.first_group.is_some()) {
                let known = self.groups.entry(queue.id).or_insert_with(|| (queue.address(), 0));
                if known.0 != queue.group && known.1 < attempts {
                    *known = (queue.group, attempts);
                    self.moves += 1;
                }
            }
        }
    }

    pub(crate) fn counts(&self) -> (u64, u64) {
        (self.attempts, self.moves)
    }
}

/// Says what a node has left of moves. In the end each queue is in its group and in no other.
pub(crate) fn unfinished(replication: &Replication) -> Option<String> {
    let metadata = replication.read();
    let moves = Some(metadata.moves()).filter(|moves| moves.last_attempt > 0)?;
    // A group whose time was set an hour ahead needs two hours to get back.
    if !moves.attempts.is_empty() || moves.wanted.values().any(|wanted| !wanted.error.contains("check the clocks")) {
        return Some(format!("has moves left: {moves:?}"));
    }
    replication.inspect().into_iter().filter(|view| view.group != GroupId::META).find_map(|view| {
        let group = view.group;
        let is_misplaced =
            |queue: &&metadata::Queue| replication.queue_stats(group, queue.id).is_some() != (queue.group == group);
        let misplaced =
            metadata.queues().find(is_misplaced).map(|queue| format!("has {} wrong in group {group}", queue.name));
        let is_empty = metadata.queue_count_in_group(group) == 0;
        misplaced.or_else(|| {
            (is_empty && !view.live.is_empty()).then(|| format!("keeps messages in the empty group {group}"))
        })
    })
}
