//! `Detach` stops deliveries to a consumer, which keeps the messages that it holds.

use types::QueueId;

use crate::{Machine, Outcome, Reply};

use super::Scope;

pub(super) fn apply(machine: &mut Machine, scope: &Scope, queue: QueueId, number: u32, out: &mut Outcome) -> Reply {
    let key = scope.consumer(number);
    let consumers = machine.with_queue(queue, out, |state, work| {
        state.detach(&key, work);
        state.consumers.attached()
    });
    let queue_ended = consumers.is_some() && machine.has_ended(queue);
    // A queue that is gone has no consumers: cancelling one of its is no error.
    Reply::Detached { consumers: consumers.unwrap_or_default(), queue_ended }
}
