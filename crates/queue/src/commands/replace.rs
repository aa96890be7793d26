//! `Replace` lets a held message refer to a new record. Other queues that have the message keep the old one.

use types::{MessageRef, QueueId, Timestamp};

use super::Scope;
use crate::{Machine, Outcome, Reply, queue::HeldDelay};

/// The new record of a message.
#[derive(Clone, Copy, Debug)]
pub(super) struct Record {
    pub(super) slot: u32,
    pub(super) added_bytes: u32,
    pub(super) retry_at: Option<Timestamp>,
}

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    (queue, number): (QueueId, u32),
    seq: u64,
    Record { slot, added_bytes, retry_at }: Record,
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
            let before = message.message();
            (message.index, message.slot) = (scope.index, slot);
            let added_bytes = added_bytes.min(u32::MAX - message.size);
            message.size += added_bytes;
            if let Some(due) = retry_at {
                state.held_delays.get_or_insert_default().insert(message.position, HeldDelay::Retry(due));
            }
            state.add_unacked_bytes(added_bytes);
            state.move_key(before, MessageRef { index: scope.index, slot });
        }
    });
    Reply::Done
}
