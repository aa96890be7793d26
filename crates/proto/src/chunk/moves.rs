//! Converts the steps of a move.

use queue::Move;
use types::QueueId;

use crate::generated::shard::{self as wire, r#move::Step};

pub(super) fn to_wire(step: &Move) -> wire::Move {
    let (attempt, step) = match *step {
        Move::Stage { attempt, bytes } => (attempt, Step::StageBytes(bytes)),
        Move::Freeze { attempt, queue } => (attempt, Step::FreezeQueue(queue.0)),
        Move::State { attempt, ref segment } => (attempt, Step::State(segment.clone())),
        Move::Prepare { attempt } => (attempt, Step::Prepare(wire::Nothing {})),
        Move::End { attempt, keep } => (attempt, Step::EndAndKeep(keep)),
        Move::Reissue { queue } => (0, Step::ReissueQueue(queue.0)),
        Move::Check { queue, number } => (0, Step::Check(wire::Detach { queue: queue.0, number })),
        Move::Leave { queue } => (0, Step::LeaveQueue(queue.0)),
    };
    wire::Move { attempt, step: Some(step) }
}

pub(super) fn from_wire(wire::Move { attempt, step }: wire::Move) -> Option<Move> {
    Some(match step? {
        Step::StageBytes(bytes) => Move::Stage { attempt, bytes },
        Step::FreezeQueue(queue) => Move::Freeze { attempt, queue: QueueId(queue) },
        Step::State(segment) => Move::State { attempt, segment },
        Step::Prepare(_) => Move::Prepare { attempt },
        Step::EndAndKeep(keep) => Move::End { attempt, keep },
        Step::ReissueQueue(queue) => Move::Reissue { queue: QueueId(queue) },
        Step::Check(wire::Detach { queue, number }) => Move::Check { queue: QueueId(queue), number },
        Step::LeaveQueue(queue) => Move::Leave { queue: QueueId(queue) },
    })
}
