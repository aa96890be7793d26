//! `Peek` finds ready messages, and leaves them as they are.

use types::QueueId;

use crate::{Machine, Outcome, Peeked, Refusal, Reply, lanes::Lanes, streams};

pub(super) fn apply(machine: &mut Machine, queue: QueueId, from: u64, bytes_max: u64, out: &mut Outcome) -> Reply {
    // What is dropped or given away by what came before in this entry is not seen any more.
    machine.serve_first(queue, out);
    match machine.queues.get(&queue) {
        Some(state) => Reply::Peeked(match &state.stream {
            Some(index) => streams::peek(index, from, bytes_max),
            None => Peeked { is_half_done: state.is_catching_up(), ..Lanes::peek(state.all_lanes(), from, bytes_max) },
        }),
        None => Reply::Refused(Refusal::NoSuchQueue),
    }
}
