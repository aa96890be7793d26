//! Divides a request with messages for very many queues of one group, since each queue costs its entry a microsecond (ADR 0081).
//!
//! A step is sent when the one before it is answered, so the requests of other connections get in between.

use std::sync::{Arc, OnceLock};

use queue::{Command, Enqueue, Reply};
use tokio::sync::Notify;
use types::QueueId;

use super::split::{Join, needed};
use crate::{
    api::{Answer, ChunkReplies, Sessions},
    queues::request::Request,
};

/// The most queues of one step.
const STEP_QUEUES: usize = 4096;
/// Each step stores the messages again, and these copies may take this much together. Unit: bytes.
const COPIES_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Returns whether a request may need steps.
pub(super) fn is_wide(request: &Request) -> bool {
    let is_wide = |command: &Command| matches!(command, Command::Enqueue(enqueue) if enqueue.runs.len() > STEP_QUEUES);
    request.commands.iter().any(is_wide)
}

/// Returns the steps of a request that has not been [followed](super::Holdings::follow) yet. Each answer notifies `wake`.
pub(super) fn of(request: Request, sessions: &Arc<dyn Sessions>, wake: &Arc<Notify>) -> Vec<Request> {
    let Request { origin, commands, blob } = request;
    let answers = vec![Answer::Reply(Reply::Done); commands.len()];
    let steps = divide(commands, (COPIES_BYTES_MAX / blob.as_bytes().len().max(1)).max(1));
    let join = Join::new(answers, steps.len(), origin.waiter);
    let mut previous = None;
    let requests = steps.into_iter().map(|(positions, commands)| {
        let mut step =
            Request { blob: needed(&blob, &commands), ..Request::new(origin.address, origin.session, commands) };
        let was_applied = Arc::new(OnceLock::new());
        step.origin.previous_step = previous.replace(Arc::clone(&was_applied));
        let (join, sessions, wake) = (Arc::clone(&join), Arc::clone(sessions), Arc::clone(wake));
        step.with_callback(move |replies| {
            was_applied.get_or_init(|| replies != ChunkReplies::Unavailable);
            wake.notify_one();
            Join::answer(&join, &positions, replies, &*sessions);
        })
    });
    requests.collect()
}

/// Returns the commands of each step, with their positions in the request. All keep their order.
fn divide(commands: Vec<Command>, parts_max: usize) -> Vec<(Vec<usize>, Vec<Command>)> {
    let mut steps = Vec::new();
    let mut step: (Vec<usize>, Vec<Command>) = Default::default();
    let mut has_node_loss = false;
    for (at, command) in commands.into_iter().enumerate() {
        // It holds only to the end of its chunk.
        has_node_loss |= command == Command::NodeLoss;
        let parts = match command {
            // The group would take the later parts of dead letters for repeats of the first.
            Command::Enqueue(enqueue) if enqueue.source.is_none() && !has_node_loss => by_queues(enqueue, parts_max),
            other => vec![other],
        };
        for (number, part) in parts.into_iter().enumerate() {
            if number > 0 {
                steps.push(std::mem::take(&mut step));
            }
            step.extend([(at, part)]);
        }
    }
    steps.push(step);
    steps
}

fn by_queues(enqueue: Enqueue, parts_max: usize) -> Vec<Command> {
    let mut queues: Vec<QueueId> = enqueue.runs.iter().map(|run| run.queue).collect();
    queues.sort_unstable();
    queues.dedup();
    let parts = queues.len().div_ceil(STEP_QUEUES).min(parts_max);
    if parts <= 1 {
        return vec![Command::Enqueue(enqueue)];
    }
    let firsts: Vec<QueueId> = queues.iter().copied().step_by(queues.len().div_ceil(parts)).collect();
    let part_of = |queue| firsts.partition_point(|first| *first <= queue);
    enqueue.split_by(part_of).map(|(_, part)| Command::Enqueue(part)).collect()
}
