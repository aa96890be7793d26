//! The part of a group in moving a queue or stream to another group (ADR 0061).
//!
//! A move is a two-phase commit. The source freezes the queue, the destination prepares a copy, and the metadata decides
//! which of the two is kept. Until then both are inactive: no command and no tick changes them.

mod export;
mod offers;
mod tables;
mod transit;

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use types::QueueId;

pub use self::export::Export;
pub(crate) use self::{
    offers::{Offers, Row},
    tables::{Tables, for_each_table},
    transit::Transit,
};
use crate::{Machine, Outcome, Refusal, Reply, commands::Scope, format::Rule};

/// A step of a move. Reply: `Done` unless said otherwise. The first four are refused with `Superseded` when their attempt has
/// ended in this group, or a later one has begun.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Move {
    /// Keeps all records of the chunk in the destination. Reply: `Staged`.
    Stage {
        /// The number of the attempt.
        attempt: u64,
        /// The sum of the bodies. Unit: bytes.
        bytes: u64,
    },
    /// Makes the queue inactive in the source, and raises the epoch. It may be refused with `NoSuchQueue`.
    Freeze {
        /// The number of the attempt.
        attempt: u64,
        /// The queue.
        queue: QueueId,
    },
    /// Brings the next segment of [`Export::encode`] to the destination.
    State {
        /// The number of the attempt.
        attempt: u64,
        /// The segment.
        segment: Bytes,
    },
    /// Builds an inactive queue from the segments, and raises the epoch. It may be refused with `Malformed` or `TimesDiffer`.
    Prepare {
        /// The number of the attempt.
        attempt: u64,
    },
    /// Ends an attempt in this group. It may be repeated.
    End {
        /// The number of the attempt.
        attempt: u64,
        /// Whether the inactive queue becomes active, or is dropped.
        keep: bool,
    },
    /// Sends the session again what it holds in a queue.
    Reissue {
        /// The queue.
        queue: QueueId,
    },
    /// Is refused with `NoSuchConsumer` if the queue exists but has lost this consumer.
    Check {
        /// The queue.
        queue: QueueId,
        /// The consumer's number in the session.
        number: u32,
    },
    /// Does as `CloseSession`, in one queue.
    Leave {
        /// The queue.
        queue: QueueId,
    },
}

/// The state of a group that concerns moves.
#[derive(Clone, Debug, Default)]
pub(crate) struct Moves {
    pub(crate) epoch: u64,
    /// The highest attempt that has begun or ended here. It has ended unless there is a `transit`.
    pub(crate) attempt: u64,
    pub(crate) transit: Option<Transit>,
    /// The tables of the queues that have been inactive.
    pub(crate) tables: BTreeMap<QueueId, Arc<Tables>>,
    /// `None` before data format 4.
    pub(crate) offers: Option<Offers>,
}

impl Moves {
    /// Drops the deduplication state of a queue that has left this group.
    pub(crate) fn forget(&mut self, queue: QueueId) {
        self.tables.remove(&queue);
        if let Some(offers) = &mut self.offers {
            offers.rows.remove(&queue);
        }
    }
}

impl Move {
    /// Returns the queue of a step that follows its queue, as the commands of sessions do.
    pub(crate) fn queue_of_session(&self) -> Option<QueueId> {
        match self {
            Move::Reissue { queue } | Move::Check { queue, .. } | Move::Leave { queue } => Some(*queue),
            Move::Stage { .. } | Move::Freeze { .. } | Move::State { .. } | Move::Prepare { .. } | Move::End { .. } => {
                None
            }
        }
    }
}

impl Machine {
    /// Returns the last attempt that has frozen or prepared a queue here, or zero. Chunks of older epochs are refused.
    pub fn epoch(&self) -> u64 {
        self.moves.epoch
    }

    /// Returns the highest attempt that the group has heard of.
    pub fn last_attempt(&self) -> u64 {
        self.moves.attempt
    }

    /// Returns the attempt that has not ended here, with its inactive queue if there is one yet.
    pub fn transit(&self) -> Option<(u64, Option<QueueId>)> {
        let inactive = self.moves.transit.as_ref()?.inactive.as_ref();
        Some((self.moves.attempt, inactive.and_then(|inactive| inactive.queues().next())))
    }

    /// Returns whether a queue has been inactive. Its sessions may be of nodes that have sent nothing to this group.
    pub fn has_moved(&self, id: QueueId) -> bool {
        self.moves.tables.contains_key(&id)
    }

    pub(crate) fn has_queue(&self, id: QueueId) -> bool {
        self.queues.contains_key(&id) || self.is_stream(id)
    }
}

pub(crate) fn apply(machine: &mut Machine, scope: &Scope, step: &Move, out: &mut Outcome) -> Result<Reply, Refusal> {
    machine.adopt(Rule::QueueMoves, out);
    match *step {
        Move::Stage { attempt, bytes } => return machine.stage(attempt, scope, bytes, out).map(Reply::Staged),
        Move::Freeze { attempt, queue } => machine.freeze(attempt, queue, out)?,
        Move::State { attempt, ref segment } => machine.enter(attempt, out)?.segments.push(segment.clone()),
        Move::Prepare { attempt } => machine.prepare(attempt, scope.index, out)?,
        Move::End { attempt, keep } => machine.end_attempt(attempt, keep, out),
        Move::Reissue { queue } => machine.reissue_in(queue, scope.session, out),
        Move::Check { queue, number } => {
            let key = scope.consumer(number);
            if machine.queues.get(&queue).is_some_and(|queue| queue.consumers.find(&key).is_none())
                || machine.streams.get(queue).is_some_and(|stream| !stream.has_consumer(key))
            {
                return Err(Refusal::NoSuchConsumer);
            }
        }
        Move::Leave { queue } => {
            machine.sessions.remove(scope.session, queue);
            machine.close_session_in(queue, scope.session, out);
        }
    }
    Ok(Reply::Done)
}
