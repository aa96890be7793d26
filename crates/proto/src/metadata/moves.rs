//! Converts the moves of queues: their commands, and the snapshot's record of all.

use metadata::{Attempt, MoveCommand, Moves, Phase, Replicas, WantedMove};
use types::{GroupId, NodeId, QueueId};

use crate::generated::metadata::{self as wire, attempt::Phase as WirePhase, move_command::Step};

pub(super) fn command_to_wire(command: &MoveCommand) -> wire::MoveCommand {
    use wire::MoveCommand as W;
    let step = |step: Step, attempt| W { step: step.into(), attempt, ..W::default() };
    match *command {
        MoveCommand::Request { queue, to } => W { queue: queue.0, group: to.0, ..step(Step::Request, 0) },
        MoveCommand::Resize { queue, replicas, node } => {
            W { queue: queue.0, replicas: replicas.into(), node: node.0, ..step(Step::Resize, 0) }
        }
        MoveCommand::Begin { attempt, queue } => W { queue: queue.0, ..step(Step::Begin, attempt) },
        MoveCommand::Cancel(queue) => W { queue: queue.0, ..step(Step::Cancel, 0) },
        MoveCommand::HandOver(attempt) => step(Step::HandOver, attempt),
        MoveCommand::Commit(attempt) => step(Step::Commit, attempt),
        MoveCommand::Abort(attempt, ref error) => W { error: error.clone(), ..step(Step::Abort, attempt) },
        MoveCommand::End(attempt) => step(Step::End, attempt),
        MoveCommand::CatchUp { group, epoch, attempt } => W { group: group.0, epoch, ..step(Step::CatchUp, attempt) },
    }
}

pub(super) fn command_from_wire(c: wire::MoveCommand) -> Option<MoveCommand> {
    let (attempt, queue, group) = (c.attempt, QueueId(c.queue), GroupId(c.group));
    Some(match c.step() {
        Step::None => return None,
        Step::Request => MoveCommand::Request { queue, to: group },
        Step::Resize => MoveCommand::Resize { queue, replicas: Replicas::new(c.replicas)?, node: NodeId(c.node) },
        Step::Begin => MoveCommand::Begin { attempt, queue },
        Step::Cancel => MoveCommand::Cancel(queue),
        Step::HandOver => MoveCommand::HandOver(attempt),
        Step::Commit => MoveCommand::Commit(attempt),
        Step::Abort => MoveCommand::Abort(attempt, c.error),
        Step::End => MoveCommand::End(attempt),
        Step::CatchUp => MoveCommand::CatchUp { group, epoch: c.epoch, attempt },
    })
}

pub(super) fn to_wire(moves: &Moves) -> wire::Moves {
    let wanted = moves.wanted.iter().map(|(queue, WantedMove { to, failures, error })| wire::WantedMove {
        queue: queue.0,
        to: to.0,
        failures: *failures,
        error: error.clone(),
    });
    let attempts = moves.attempts.iter().map(|(number, Attempt { queue, from, to, phase })| {
        let phase = match phase {
            Phase::Copying => WirePhase::Copying,
            Phase::HandingOver => WirePhase::HandingOver,
            Phase::Committed => WirePhase::Committed,
            Phase::Aborted => WirePhase::Aborted,
        };
        wire::Attempt { number: *number, queue: queue.0, from: from.0, to: to.0, phase: phase.into() }
    });
    wire::Moves {
        last_attempt: moves.last_attempt,
        epochs: moves.epochs.iter().map(|(group, epoch)| wire::GroupEpoch { group: group.0, epoch: *epoch }).collect(),
        wanted: wanted.collect(),
        attempts: attempts.collect(),
    }
}

pub(super) fn from_wire(moves: wire::Moves) -> Option<Moves> {
    let wanted = moves.wanted.into_iter().map(|wire::WantedMove { queue, to, failures, error }| {
        (QueueId(queue), WantedMove { to: GroupId(to), failures, error })
    });
    let attempts = moves.attempts.into_iter().map(|wire::Attempt { number, queue, from, to, phase }| {
        let phase = match WirePhase::try_from(phase).ok()? {
            WirePhase::Copying => Phase::Copying,
            WirePhase::HandingOver => Phase::HandingOver,
            WirePhase::Committed => Phase::Committed,
            WirePhase::Aborted => Phase::Aborted,
        };
        Some((number, Attempt { queue: QueueId(queue), from: GroupId(from), to: GroupId(to), phase }))
    });
    Some(Moves {
        last_attempt: moves.last_attempt,
        epochs: moves.epochs.into_iter().map(|of| (GroupId(of.group), of.epoch)).collect(),
        wanted: wanted.collect(),
        attempts: attempts.collect::<Option<_>>()?,
    })
}
