//! `Restart` continues from a state that may lack committed entries (ADR 0064).
//!
//! Other groups, links and clients remember numbers that the lost entries gave out. So each queue continues far above them.

use std::{collections::BTreeSet, sync::Arc};

use types::{QueueId, Timestamp};

use super::Scope;
use crate::{Command, Machine, Outcome, Producer, Reply, format::Rule};

/// Snapshots refuse the numbers of later generations.
const GENERATION_MAX: u64 = (1 << 16) - 1;

/// The metadata's knowledge of a group that restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restart {
    /// The cluster's generation, which is above that of all earlier restarts.
    pub generation: u64,
    /// The time of the restart.
    pub now: Timestamp,
    /// The group's epoch.
    pub epoch: u64,
    /// The last attempt to move a queue. It and all earlier ones end in this group.
    pub attempt: u64,
    /// The first id that the metadata has not given out.
    pub next_queue: QueueId,
    /// The queues and streams of the group. Others below `next_queue` are dropped.
    pub queues: BTreeSet<QueueId>,
    /// Those that have moved at some time.
    pub moved: BTreeSet<QueueId>,
}

pub(super) fn apply(machine: &mut Machine, restart: &Restart, out: &mut Outcome) -> Reply {
    machine.adopt(Rule::QueueMoves, out);
    follow_moves(machine, restart, out);
    machine.resume_without_sessions(restart.now, out);
    for Producer { node, boot } in machine.producers() {
        machine.producers.fence(node, boot);
    }
    let first = first_of_generation(restart.generation);
    for id in &restart.queues {
        if let Some(queue) = machine.queues.get_mut(id).map(Arc::make_mut) {
            queue.next_position = queue.next_position.max(first);
            queue.letters.get_or_insert_default().renumber_from(first);
            // The letters are sent at the end of the entry.
            machine.with_queue(*id, out, |_, _| ());
        } else {
            machine.with_streams(&Scope::default(), out, |streams, cx| streams.skip_to(*id, first, cx));
        }
    }
    Reply::Done
}

/// Lets all streams continue at the first offset of a generation.
pub(crate) fn skip_offsets(machine: &mut Machine, generation: u64, out: &mut Outcome) {
    for id in Vec::from_iter(machine.queues().filter(|id| !machine.queues.contains_key(id))) {
        machine.with_streams(&Scope::default(), out, |streams, cx| {
            streams.skip_to(id, first_of_generation(generation), cx)
        });
    }
}

/// Returns the first number that a queue or stream gives out in a generation of its cluster.
pub fn first_of_generation(generation: u64) -> u64 {
    generation.min(GENERATION_MAX) * stream::GENERATION_SIZE
}

fn follow_moves(machine: &mut Machine, restart: &Restart, out: &mut Outcome) {
    if let Some((attempt, inactive)) = machine.transit() {
        machine.end_attempt(attempt, inactive.is_some_and(|queue| restart.queues.contains(&queue)), out);
    }
    machine.moves.epoch = machine.moves.epoch.max(restart.epoch);
    machine.moves.attempt = machine.moves.attempt.max(restart.attempt).max(restart.epoch);
    let gone: Vec<QueueId> =
        machine.queues().filter(|queue| *queue < restart.next_queue && !restart.queues.contains(queue)).collect();
    for queue in gone {
        super::apply(
            machine,
            &Scope::default(),
            &Command::DeleteQueue { queue, if_unused: false, if_empty: false },
            out,
        );
    }
    // A tombstone would end a queue that has moved to another group.
    machine.ended.retain(|queue| restart.queues.contains(queue));
    for queue in &restart.moved {
        if machine.has_queue(*queue) {
            machine.moves.tables.entry(*queue).or_default();
        }
    }
}
