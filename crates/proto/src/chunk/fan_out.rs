//! The encoding of an [`Enqueue`] with target sets: queues that get the same runs are named once, and so are the runs.
//!
//! Messages with different properties to a wide fanout exchange make one run for each message and queue. Written one by
//! one, each takes about 20 bytes of the log; with target sets the size is that of the messages plus that of the queues.

use std::collections::HashMap;

use queue::{Command, Enqueue, EnqueueOptions, EnqueueRun};
use types::QueueId;

use super::{enqueue_from_wire, enqueue_to_wire, run_from_wire, run_to_wire};
use crate::{
    DecodeError,
    generated::shard::{self as wire, command::Command as W},
};

/// The least number of runs for which target sets are used: fewer take some kilobytes.
const RUNS_MIN: usize = 512;
/// The least number of runs for each message, on average, for which target sets are used.
const WIDTH_MIN: usize = 8;
/// The most runs that the target sets of one chunk may stand for. That is twice what fits into the cost of a chunk, and
/// it bounds the memory that a few damaged bytes can make a node allocate.
const RUNS_MAX: usize = 2 * Command::BATCH_COST_MAX / EnqueueRun::COST;

/// A run without its queue: first slot, count, options.
type Span = (u32, u32, EnqueueOptions);

/// Returns whether the commands have an [`Enqueue`] that is written with target sets where these may be used.
pub fn has_fan_out(commands: &[Command]) -> bool {
    let runs: usize = commands.iter().filter_map(wide).map(|enqueue| enqueue.runs.len()).sum();
    (1..=RUNS_MAX).contains(&runs)
}

fn wide(command: &Command) -> Option<&Enqueue> {
    let Command::Enqueue(enqueue) = command else { return None };
    is_wide(enqueue).then_some(enqueue)
}

fn is_wide(enqueue: &Enqueue) -> bool {
    enqueue.runs.len() >= RUNS_MIN.max(WIDTH_MIN * enqueue.sizes.len())
}

/// Returns the command with target sets, or `None` when it gains too little from them.
pub(super) fn to_wire(command: &Command) -> Option<wire::Command> {
    Some(wire::Command { command: Some(W::FanOut(with_target_sets(wide(command)?)?)) })
}

/// Does as [`to_wire`] for the only messages of a chunk.
pub(super) fn with_target_sets(enqueue: &Enqueue) -> Option<wire::FanOut> {
    if !is_wide(enqueue) || enqueue.runs.len() > RUNS_MAX {
        return None;
    }
    let mut order: Vec<(QueueId, usize)> = enqueue.runs.iter().map(|run| run.queue).zip(0..).collect();
    // A stable sort makes use of the ascending ids with which each message names its queues.
    order.sort_by_key(|(queue, _)| *queue);
    let mut sets: Vec<(Vec<Span>, Vec<QueueId>)> = Vec::new();
    let mut set_of_spans: HashMap<Vec<Span>, usize> = HashMap::new();
    let (mut spans, mut at) = (Vec::new(), 0);
    for of_queue in order.chunk_by(|one, next| one.0 == next.0) {
        let runs = of_queue.iter().map(|(_, run)| &enqueue.runs[*run]);
        spans.clear();
        spans.extend(runs.map(|run| (run.first_slot, run.count, run.options)));
        // Most queues are in the set of the queue before them.
        if sets.get(at).is_none_or(|(known, _)| *known != spans) {
            at = *set_of_spans.entry(spans.clone()).or_insert_with(|| {
                sets.push((spans.clone(), Vec::new()));
                sets.len() - 1
            });
        }
        sets[at].1.push(of_queue[0].0);
    }
    let targets = sets.iter().map(|(spans, queues)| set_to_wire(spans, queues)).collect();
    Some(wire::FanOut { messages: Some(enqueue_to_wire(enqueue, &[])), targets })
}

fn set_to_wire(spans: &[Span], queues: &[QueueId]) -> wire::TargetSet {
    let before = std::iter::once(0).chain(queues.iter().map(|queue| queue.0));
    let run = |&(first_slot, count, options): &Span| {
        run_to_wire(&EnqueueRun { queue: QueueId(0), first_slot, count, options })
    };
    wire::TargetSet {
        queue_steps: queues.iter().zip(before).map(|(queue, before)| queue.0 - before).collect(),
        runs: spans.iter().map(run).collect(),
    }
}

/// Checks that the target sets of a chunk do not stand for more runs than a chunk can have.
pub(super) fn check_size(commands: &[wire::Command]) -> Result<(), DecodeError> {
    let runs = commands.iter().map(|command| match &command.command {
        Some(W::FanOut(fan_out)) => run_count(fan_out),
        Some(W::Transaction(step)) => step.fan_out.as_ref().map_or(0, run_count),
        _ => 0,
    });
    if runs.fold(0, usize::saturating_add) > RUNS_MAX { Err(DecodeError::new("target sets")) } else { Ok(()) }
}

fn run_count(fan_out: &wire::FanOut) -> usize {
    let runs = fan_out.targets.iter().map(|set| set.queue_steps.len().saturating_mul(set.runs.len()));
    runs.fold(0, usize::saturating_add)
}

/// Returns the `Enqueue` with the runs of each queue next to each other, which is the fastest order to apply. The size
/// must have been [checked](check_size).
pub(super) fn from_wire(fan_out: wire::FanOut) -> Result<Enqueue, DecodeError> {
    let damaged = DecodeError::new("target sets");
    let run_count = run_count(&fan_out);
    let mut enqueue = enqueue_from_wire(fan_out.messages.filter(|messages| messages.runs.is_empty()).ok_or(damaged)?)?;
    enqueue.runs.reserve_exact(run_count);
    for set in fan_out.targets {
        let runs: Vec<EnqueueRun> = set.runs.into_iter().map(run_from_wire).collect::<Result<_, _>>()?;
        let mut id = 0_u64;
        for step in set.queue_steps {
            id = id.checked_add(step).ok_or(damaged)?;
            enqueue.runs.extend(runs.iter().map(|run| EnqueueRun { queue: QueueId(id), ..*run }));
        }
    }
    Ok(enqueue)
}
