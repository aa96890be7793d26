//! `WithholdEntries` sets messages aside whose bodies are lost. `ReleaseWithheld` and `DropLost` end their wait.

use types::QueueId;

use super::Scope;
use crate::{Machine, Outcome, Refusal, Reply};

pub(super) fn withhold(machine: &mut Machine, queue: QueueId, entries: &[u64], out: &mut Outcome) -> Reply {
    machine.with_queue(queue, out, |state, _| state.withhold_entries(among(entries)));
    Reply::Done
}

pub(super) fn release(machine: &mut Machine, queue: QueueId, entries: &[u64], out: &mut Outcome) -> Reply {
    machine.with_queue(queue, out, |state, work| state.release_withheld(among(entries), work));
    Reply::Done
}

pub(super) fn drop(machine: &mut Machine, scope: &Scope, queue: QueueId, entries: &[u64], out: &mut Outcome) -> Reply {
    machine.serve_first(queue, out);
    let dropped = if machine.is_stream(queue) {
        machine.with_streams(scope, out, |streams, cx| streams.drop_lost(queue, among(entries), cx))
    } else {
        machine.with_queue(queue, out, |state, work| state.drop_lost(among(entries), work))
    };
    match dropped {
        Some(messages) => Reply::Purged { messages },
        None => Reply::Refused(Refusal::NoSuchQueue),
    }
}

fn among(entries: &[u64]) -> impl Fn(u64) -> bool + '_ {
    |index| entries.binary_search(&index).is_ok()
}
