//! `Settle` removes messages that a consumer has acknowledged.

use types::{QueueId, SeqRange};

use crate::{Machine, Outcome, Refusal, Reply, queue::Verdict};

use super::Scope;

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    queue: QueueId,
    number: u32,
    ranges: &[SeqRange],
    out: &mut Outcome,
) -> Reply {
    let has_settled = machine.with_queue(queue, out, |state, work| {
        let before = state.counters.settled;
        state.give_up(&scope.consumer(number), ranges, Verdict::Settle, work);
        state.counters.settled > before
    });
    // A node learns by a fence that its sessions have ended, but a group cannot fence one that has never written to it.
    if has_settled == Some(false) && machine.has_moved(queue) {
        Reply::Refused(Refusal::NoSuchConsumer)
    } else {
        Reply::Done
    }
}
