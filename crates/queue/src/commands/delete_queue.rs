//! `DeleteQueue` removes a queue with its messages and consumers.

use types::{QueueId, SessionId};

use super::Scope;
use crate::{Machine, Outcome, Refusal, Reply, format::Rule, queue::Queue};

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    id: QueueId,
    if_unused: bool,
    if_empty: bool,
    out: &mut Outcome,
) -> Reply {
    machine.serve_first(id, out);
    let Some(queue) = machine.queues.get(&id) else {
        return Reply::Refused(Refusal::NoSuchQueue);
    };
    // Keyed state also has the sessions and wills of clients that are not connected.
    if if_unused && (queue.consumers.attached() > 0 || queue.keyed.is_some()) {
        return Reply::Refused(Refusal::InUse);
    }
    let has_prepared = machine.prepared_bytes(id) > 0;
    let has_waiting = queue.depth() > 0 || has_prepared || queue.delayed.is_some() || queue.keyed.is_some();
    let has_others = machine.has(Rule::WholeCounts) && has_messages_in_flight(queue, scope.session);
    if if_empty && (has_waiting || has_others) {
        return Reply::Refused(Refusal::NotEmpty);
    }
    Reply::Deleted { messages: queue.parked() + machine.remove_queue(id, out) }
}

/// Returns whether dead letters wait, or other sessions hold messages. The deleting one knows of its own.
fn has_messages_in_flight(queue: &Queue, session: SessionId) -> bool {
    let own = queue.consumers.of_session(session).into_iter().map(|slot| queue.consumers.get(slot).held.count());
    let stats = queue.stats();
    stats.unacked > own.sum() || stats.dead_letters.waiting > 0
}
