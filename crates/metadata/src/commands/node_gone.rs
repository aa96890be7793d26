//! `NodeGone` deletes the queues that were in the memory of a node whose process has ended, or begins them anew
//! elsewhere.

use types::{GroupId, QueueId, Timestamp};

use crate::{Event, Home, Machine, NodeGone, Queue, Reply};

pub(crate) fn apply(machine: &mut Machine, c: &NodeGone, now: Timestamp, events: &mut Vec<Event>) -> Reply {
    let ids: Vec<_> = lost(machine, c).map(|queue| queue.id).collect();
    let gone: Vec<_> = ids.into_iter().filter_map(|id| end(machine, c, id, now, events)).collect();
    Reply::Deleted { existed: !gone.is_empty(), queues: gone }
}

/// Returns the queues that were in the memory of the process.
pub(crate) fn lost<'a>(machine: &'a Machine, c: &'a NodeGone) -> impl Iterator<Item = &'a Queue> {
    machine.queues_in_group(GroupId::local(c.home.node)).filter(|queue| queue.home.boot <= c.home.boot)
}

/// Returns where such a queue begins anew, if it does.
pub(crate) fn heir(machine: &Machine, c: &NodeGone, id: QueueId) -> Option<Home> {
    let queue = machine.queue_by_id(id)?;
    // The consumers of an auto-delete queue are gone or about to be cancelled, and no consumer would ever end it.
    c.heir.filter(|_| queue.owner.is_none() && !queue.auto_delete)
}

/// Deletes or replaces such a queue.
pub(crate) fn end(
    machine: &mut Machine,
    c: &NodeGone,
    id: QueueId,
    now: Timestamp,
    events: &mut Vec<Event>,
) -> Option<(QueueId, GroupId)> {
    let Some(home) = heir(machine, c, id) else { return machine.remove_queue(id, events) };
    let queue = machine.queue_by_id(id)?;
    let group = queue.group;
    let successor = Queue { home, group: GroupId::local(home.node), created_at: now, ..queue.clone() };
    let successor = Queue { id: machine.take_queue_id(), ..successor };
    machine.replace_queue(id, successor, events);
    Some((id, group))
}
