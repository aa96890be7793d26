//! `Find` lists waiting messages with their places, and `Take` fetches one by its place.

use types::QueueId;

use super::Scope;
use crate::{Machine, Outcome, Place, Refusal, Reply};

pub(super) fn page(machine: &mut Machine, queue: QueueId, from: Place, out: &mut Outcome) -> Reply {
    machine.serve_first(queue, out);
    machine.queues.get(&queue).map_or(Reply::Refused(Refusal::NoSuchQueue), |state| Reply::Peeked(state.find(from)))
}

pub(super) fn take(machine: &mut Machine, scope: &Scope, queue: QueueId, place: Place, out: &mut Outcome) -> Reply {
    machine.serve_first(queue, out);
    let reply = machine.with_queue(queue, out, |state, work| state.take(scope.session, place, work));
    reply.unwrap_or(Reply::Refused(Refusal::NoSuchQueue))
}
