//! `PeekHeld` finds the record of a message that a consumer holds.

use types::QueueId;

use super::Scope;
use crate::{Machine, Outcome, Peeked, Reply};

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    queue: QueueId,
    number: u32,
    seq: u64,
    out: &mut Outcome,
) -> Reply {
    let found = machine.with_queue(queue, out, |state, _| {
        let slot = state.consumers.find(&scope.consumer(number))?;
        state.consumers.get_mut(slot).held.get_mut(seq).map(|message| message.message())
    });
    Reply::Peeked(Peeked { messages: found.flatten().into_iter().collect(), ..Peeked::default() })
}
