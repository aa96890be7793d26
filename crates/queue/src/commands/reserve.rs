//! `Reserve` lets a consumer's session have messages ahead of its client, and `Recall` takes them back (ADR 0071).

use types::{QueueId, SeqRange};

use super::{Scope, credit};
use crate::{Machine, Outcome, Reply, queue::Verdict};

pub(super) fn grant(
    machine: &mut Machine,
    scope: &Scope,
    queue: QueueId,
    number: u32,
    up_to: u64,
    out: &mut Outcome,
) -> Reply {
    let key = scope.consumer(number);
    let is_alone = machine.queues.get(&queue).is_some_and(|state| !state.consumers.may_have_competitor(key, |_| true));
    if !is_alone {
        return Reply::Done;
    }
    credit::apply(machine, scope, queue, number, up_to, out)
}

pub(super) fn recall(
    machine: &mut Machine,
    scope: &Scope,
    queue: QueueId,
    number: u32,
    keep_up_to: u64,
    out: &mut Outcome,
) -> Reply {
    let key = scope.consumer(number);
    let stopped = machine.with_queue(queue, out, |state, work| {
        let Some(slot) = state.consumers.find(&key) else { return state.stopped(0, work) };
        let consumer = state.consumers.get_mut(slot);
        let last_seq = consumer.held.next_seq() - 1;
        consumer.credit = consumer.credit.min(keep_up_to);
        // Only a redelivery may reach a consumer out of order.
        let may_be_overtaken =
            last_seq > keep_up_to && state.consumers.may_have_competitor(key, |other| other.held.next_seq() > 1);
        let verdict = if may_be_overtaken { Verdict::Withdraw } else { Verdict::Recall };
        let unsent = SeqRange { first: keep_up_to.saturating_add(1), last: last_seq };
        state.give_up(&key, &[unsent], verdict, work);
        state.stopped(last_seq, work)
    });
    stopped.unwrap_or(Reply::Stopped { last_seq: 0, ready: 0, is_labelling: false, is_catching_up: false })
}
