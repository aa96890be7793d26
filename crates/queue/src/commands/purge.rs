//! `Purge` drops all messages of a queue that no consumer holds, and its waiting dead letters.

use types::QueueId;

use crate::{Machine, Outcome, Refusal, Reply};

pub(super) fn apply(machine: &mut Machine, queue: QueueId, out: &mut Outcome) -> Reply {
    machine.serve_first(queue, out);
    match machine.with_queue(queue, out, |state, work| state.parked() + state.purge(work)) {
        Some(messages) => Reply::Purged { messages },
        None => Reply::Refused(Refusal::NoSuchQueue),
    }
}
