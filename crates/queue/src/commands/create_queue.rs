//! `CreateQueue` creates a queue, unless one with its id exists or has ended.

use std::sync::Arc;

use types::QueueId;

use crate::{Machine, Outcome, QueueConfig, Refusal, Reply, queue::Queue};

pub(super) fn apply(machine: &mut Machine, id: QueueId, config: &QueueConfig, out: &mut Outcome) -> Reply {
    if machine.ended.contains(&id) {
        return Reply::Refused(Refusal::NoSuchQueue);
    }
    let latest = machine.latest_time();
    if !machine.queues.contains_key(&id) {
        machine.queues.insert(id, Arc::new(Queue::new(config.clone(), latest)));
    }
    // Registers its deadline; and one that was here may just have come to its end.
    match machine.with_queue(id, out, |_, _| ()) {
        Some(()) => Reply::Done,
        None => Reply::Refused(Refusal::NoSuchQueue),
    }
}
