//! `Locate` finds the positions of messages that a consumer holds.

use types::{QueueId, SeqRange};

use super::Scope;
use crate::{Machine, Outcome, Reply};

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    queue: QueueId,
    number: u32,
    range: SeqRange,
    out: &mut Outcome,
) -> Reply {
    let mut runs: Vec<SeqRange> = Vec::new();
    machine.with_queue(queue, out, |state, _| {
        let Some(slot) = state.consumers.find(&scope.consumer(number)) else { return };
        let held = state.consumers.get(slot).held.from(range.first).zip(range.first..=range.last);
        for ((_, message), _) in held.take_while(|((seq, _), wanted)| seq == wanted) {
            match runs.last_mut() {
                Some(run) if run.last.checked_add(1) == Some(message.position) => run.last = message.position,
                _ => runs.push(SeqRange::one(message.position)),
            }
        }
    });
    Reply::Positions(runs)
}
