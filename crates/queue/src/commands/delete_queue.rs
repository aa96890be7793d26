//! `DeleteQueue` removes a queue with its messages and consumers.

use types::QueueId;

use crate::{Machine, Outcome, Refusal, Reply};

pub(super) fn apply(machine: &mut Machine, id: QueueId, if_unused: bool, if_empty: bool, out: &mut Outcome) -> Reply {
    machine.serve_first(id, out);
    let Some(queue) = machine.queues.get(&id) else {
        return Reply::Refused(Refusal::NoSuchQueue);
    };
    // Keyed state also has the sessions and wills of clients that are not connected.
    if if_unused && (queue.consumers.attached() > 0 || queue.keyed.is_some()) {
        return Reply::Refused(Refusal::InUse);
    }
    let has_prepared = machine.prepared_bytes(id) > 0;
    if if_empty && (queue.depth() > 0 || has_prepared || queue.delayed.is_some() || queue.keyed.is_some()) {
        return Reply::Refused(Refusal::NotEmpty);
    }
    Reply::Deleted { messages: machine.remove_queue(id, out) }
}
