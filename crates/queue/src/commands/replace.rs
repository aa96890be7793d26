//! `Replace` lets a held message refer to a new record. Other queues that have the message keep the old one.

use types::QueueId;

use super::Scope;
use crate::{Machine, Outcome, Reply};

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    (queue, number): (QueueId, u32),
    seq: u64,
    slot: u32,
    out: &mut Outcome,
) -> Reply {
    let in_entry = u32::try_from(scope.slots_before + u64::from(slot)).ok().filter(|_| slot < scope.slots);
    machine.with_queue(queue, out, |state, work| {
        if let Some(slot) = in_entry
            && let Some(consumer) = state.consumers.find(&scope.consumer(number))
            && let Some(message) = state.consumers.get_mut(consumer).held.get_mut(seq)
            && work.releaser.add(1).is_ok()
        {
            work.releaser.release(message.index, 1);
            (message.index, message.slot) = (scope.index, slot);
        }
    });
    Reply::Done
}
