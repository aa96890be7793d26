//! `StopDeliveries` ends a consumer's credit, and takes back the messages that its client will not see.

use types::{QueueId, SeqRange};

use super::Scope;
use crate::{Machine, Outcome, Refusal, Reply, queue::Verdict};

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    queue: QueueId,
    number: u32,
    keep_up_to: u64,
    out: &mut Outcome,
) -> Reply {
    machine.serve_first(queue, out);
    let key = scope.consumer(number);
    let stopped = machine.with_queue(queue, out, |state, work| {
        let Some(slot) = state.consumers.find(&key) else { return state.stopped(0, work) };
        let consumer = state.consumers.get_mut(slot);
        let last_seq = consumer.held.next_seq() - 1;
        consumer.credit = last_seq;
        let surplus = SeqRange { first: keep_up_to.saturating_add(1), last: last_seq };
        state.give_up(&key, &[surplus], Verdict::Withdraw, work);
        state.stopped(last_seq, work)
    });
    stopped.unwrap_or(Reply::Refused(Refusal::NoSuchQueue))
}
