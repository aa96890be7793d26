//! Deduplication for queues that have moved.
//!
//! A group's tables assume that a message reaches all its queues in that group with one command, and in order. That does
//! not hold for a queue that came from elsewhere, so it has tables of its own.

use std::sync::Arc;

use super::Row;
use crate::{Enqueue, Machine, Reply, receipts::Receipts, sources::Sources};

/// The dead letters and the messages of links that one queue has been offered.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tables {
    pub(crate) sources: Sources,
    pub(crate) receipts: Receipts,
}

impl Tables {
    fn swap(&mut self, machine: &mut Machine) {
        std::mem::swap(&mut self.sources, &mut machine.sources);
        std::mem::swap(&mut self.receipts, &mut machine.receipts);
    }
}

/// Applies the runs that share tables together, with those tables in the place of the group's.
pub(crate) fn for_each_table(
    machine: &mut Machine,
    enqueue: &Enqueue,
    row: Row,
    mut apply: impl FnMut(&mut Machine, &Enqueue) -> Reply,
) -> Reply {
    machine.note_offer(enqueue, row);
    // A queue that is missing may have moved here before it was deleted.
    let owner = |queue| (machine.moves.tables.contains_key(&queue) || !machine.has_queue(queue)).then_some(queue);
    if machine.moves.epoch == 0 || enqueue.runs.iter().all(|run| owner(run.queue).is_none()) {
        return apply(machine, enqueue);
    }
    let parts: Vec<_> = enqueue.split_by(owner).collect();
    let replies = parts.into_iter().map(|(owner, part)| {
        let Some(queue) = owner else { return apply(machine, &part) };
        let mut tables = machine.moves.tables.remove(&queue).unwrap_or_default();
        Arc::make_mut(&mut tables).swap(machine);
        let reply = apply(machine, &part);
        Arc::make_mut(&mut tables).swap(machine);
        if machine.has_queue(queue) {
            machine.moves.tables.insert(queue, tables);
        }
        reply
    });
    replies.fold(Reply::Done, Reply::merge)
}
