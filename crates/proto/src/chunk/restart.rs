//! Converts the command with which a group restarts after a forced recovery.

use queue::Restart;
use types::{QueueId, Timestamp};

use crate::generated::shard as wire;

pub(super) fn to_wire(restart: &Restart) -> wire::Restart {
    wire::Restart {
        generation: restart.generation,
        now: restart.now.0,
        next_queue: restart.next_queue.0,
        epoch: restart.epoch,
        attempt: restart.attempt,
        queues: restart.queues.iter().map(|queue| queue.0).collect(),
        moved: restart.moved.iter().map(|queue| queue.0).collect(),
    }
}

pub(super) fn from_wire(restart: wire::Restart) -> Box<Restart> {
    Box::new(Restart {
        generation: restart.generation,
        now: Timestamp(restart.now),
        next_queue: QueueId(restart.next_queue),
        epoch: restart.epoch,
        attempt: restart.attempt,
        queues: restart.queues.into_iter().map(QueueId).collect(),
        moved: restart.moved.into_iter().map(QueueId).collect(),
    })
}
