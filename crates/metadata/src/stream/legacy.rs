//! Streams in data format 2, which stored a stream as a `quorum` queue whose argument `x-queue-type` says `stream`.

use super::is_asked;
use crate::{Machine, Queue, QueueType, format::Rule};

/// Format 2 takes streams from the cluster's first signing key on.
pub(super) fn has_streams(machine: &Machine) -> bool {
    machine.signing_keys().next().is_some()
}

/// Returns a queue as it is stored. Until the cluster adopts format 3, older nodes have to read it.
pub(crate) fn stored(machine: &Machine, mut queue: Queue) -> Queue {
    if queue.is_stream() && !machine.has(Rule::StreamMachine) {
        queue.declared_type = QueueType::Quorum;
    }
    queue
}

/// Returns the type of a stored queue.
pub(crate) fn type_of_stored(queue: &Queue) -> QueueType {
    if is_asked(&queue.arguments) { QueueType::Stream } else { queue.declared_type }
}
