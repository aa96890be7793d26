//! The moves of queues between groups (ADR 0061). The metadata decides the outcome of each attempt.

use std::collections::BTreeMap;

use types::{GroupId, NodeId, QueueId};

use crate::{
    Change, ClusterRefusal as Refusal, Event, GroupRestart, Machine, Queue, Replicas, commands::cluster::group_for,
};

/// The moves that are wanted or under way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Moves {
    /// The number of the last attempt that has begun.
    pub last_attempt: u64,
    /// For each group, the last attempt that has reached [`Phase::HandingOver`] with it as source or destination.
    pub epochs: BTreeMap<GroupId, u64>,
    /// The queues that are to move. They stay here until an attempt commits.
    pub wanted: BTreeMap<QueueId, WantedMove>,
    /// The attempts that have not ended, by number. A group takes part in at most one.
    pub attempts: BTreeMap<u64, Attempt>,
}

/// Where a queue is to move.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WantedMove {
    /// The destination.
    pub to: GroupId,
    /// The number of attempts that were aborted.
    pub failures: u32,
    /// The reason for the last of them.
    pub error: String,
}

/// One attempt to move a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The queue, which may have been deleted since.
    pub queue: QueueId,
    /// The source.
    pub from: GroupId,
    /// The destination.
    pub to: GroupId,
    /// How far it is.
    pub phase: Phase,
}

/// The phase of an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Messages are copied while the queue is in use.
    Copying,
    /// The queue pauses from here to the end of the attempt.
    HandingOver,
    /// The queue belongs to the destination, which has yet to activate it.
    Committed,
    /// The queue stays in the source, which may have to activate it again.
    Aborted,
}

/// A change of the moves. From data format 3 on. A step that does not fit the phase is refused with `Outdated`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MoveCommand {
    /// Sets where a queue is to be. Naming its present group cancels its move.
    Request {
        /// The queue.
        queue: QueueId,
        /// The destination.
        to: GroupId,
    },
    /// Does as `Request`, with any group of that size. One is added if necessary.
    Resize {
        /// The queue.
        queue: QueueId,
        /// The size.
        replicas: Replicas,
        /// A live node, on which a new group is placed.
        node: NodeId,
    },
    /// Leaves a queue in the group that it has now.
    Cancel(QueueId),
    /// Begins an attempt, if neither group takes part in one.
    Begin {
        /// The number after [`Moves::last_attempt`].
        attempt: u64,
        /// A queue that is to move.
        queue: QueueId,
    },
    /// Ends the copying, if the move is still wanted.
    HandOver(u64),
    /// Gives the queue to the destination, which has prepared it, if the move is still wanted.
    Commit(u64),
    /// Leaves the queue in the source, for that reason.
    Abort(u64, String),
    /// Ends an attempt whose outcome the queue's group has applied.
    End(u64),
    /// Takes over the numbers of a group. They can be ahead only after a recovery from a lost majority.
    CatchUp {
        /// The group.
        group: GroupId,
        /// Its epoch.
        epoch: u64,
        /// The highest attempt that it knows.
        attempt: u64,
    },
}

impl Moves {
    /// Returns the epoch of a group.
    pub fn epoch(&self, group: GroupId) -> u64 {
        self.epochs.get(&group).copied().unwrap_or(0)
    }

    /// Returns whether a group takes part in an attempt.
    pub fn is_busy(&self, group: GroupId) -> bool {
        self.attempts.values().any(|attempt| attempt.from == group || attempt.to == group)
    }

    /// Returns whether a queue is to move into a group.
    pub(crate) fn is_awaited_in(&self, group: GroupId) -> bool {
        self.wanted.values().any(|wanted| wanted.to == group)
    }

    /// Returns the attempt for which a queue may be inactive.
    pub fn pausing(&self, queue: QueueId) -> Option<&Attempt> {
        let pauses = |(number, attempt): &(&u64, &Attempt)| attempt.queue == queue && self.has_paused(**number);
        self.attempts.iter().find(pauses).map(|(_, attempt)| attempt)
    }

    /// Returns whether an attempt has reached [`Phase::HandingOver`]. Before that, its source has nothing to undo.
    pub fn has_paused(&self, attempt: u64) -> bool {
        self.attempts.get(&attempt).is_some_and(|known| self.epoch(known.from) >= attempt)
    }

    /// Returns whether an attempt may still commit.
    pub fn may_commit(&self, attempt: u64) -> bool {
        self.attempts.get(&attempt).is_some_and(|attempt| {
            matches!(attempt.phase, Phase::Copying | Phase::HandingOver)
                && self.wanted.get(&attempt.queue).is_some_and(|wanted| wanted.to == attempt.to)
        })
    }

    fn advance(&mut self, number: u64, phase: Phase) -> Result<Attempt, Refusal> {
        let may_commit = self.may_commit(number);
        let attempt = self.attempts.get_mut(&number).ok_or(Refusal::Outdated)?;
        match (attempt.phase, phase) {
            (Phase::Copying, Phase::HandingOver) | (Phase::HandingOver, Phase::Committed) if may_commit => {}
            (Phase::Copying | Phase::HandingOver, Phase::Aborted) => {}
            _ => return Err(Refusal::Outdated),
        }
        attempt.phase = phase;
        Ok(*attempt)
    }
}

impl Machine {
    /// Returns the moves that are wanted or under way.
    pub fn moves(&self) -> &Moves {
        &self.moves
    }

    /// Returns the replica count that a queue's `target-group-size` demands, unless it has that count or is about to.
    pub fn resize_due(&self, queue: QueueId) -> Option<Replicas> {
        let queue = self.movable(queue).ok()?;
        self.target_replicas(queue).filter(|target| *target != self.cluster.size_of(self.destination(queue)))
    }

    /// Returns whether a shard group is retired: it was added for an unusual replica count, and no queue is in it or on its
    /// way. Nothing waits for such a group. The next queue of its size may bring it back into use.
    pub fn is_retired(&self, group: GroupId) -> bool {
        self.cluster.size_of(group) != Replicas::USUAL
            && self.queue_count_in_group(group) == 0
            && !self.moves.is_awaited_in(group)
            && !self.moves.is_busy(group)
    }

    /// Aborts the attempts of groups that restart, since their replicas may lack any step.
    pub(crate) fn interrupt_moves(&mut self, restarts: &[GroupRestart], events: &mut Vec<Event>) {
        // An untouched group has more of its log than a restarted one, and that has more than an empty one.
        let damage = |group| restarts.iter().find(|restart| restart.group == group).map(|restart| restart.is_empty);
        for (number, attempt) in self.moves.attempts.clone() {
            let Attempt { queue, from, to, phase } = attempt;
            match phase {
                Phase::Copying | Phase::HandingOver if damage(from).is_some() || damage(to).is_some() => {}
                // The source keeps its copy until the attempt ends, and no client has used the other one.
                Phase::Committed if damage(to) > damage(from) => self.regroup_queue(queue, from),
                _ => continue,
            }
            self.moves.attempts.insert(number, Attempt { phase: Phase::Aborted, ..attempt });
            events.push(Event::MoveChanged { queue: Some(queue) });
        }
    }

    pub(crate) fn apply_move(&mut self, command: &MoveCommand, events: &mut Vec<Event>) -> Result<Change, Refusal> {
        let queue = match *command {
            MoveCommand::Request { queue, to } => self.request_move(queue, to)?,
            MoveCommand::Cancel(queue) => self.request_move(queue, self.movable(queue)?.group)?,
            MoveCommand::Resize { queue, replicas, node } => {
                let there = self.movable_to(queue, replicas)?;
                let known = [there.group, self.destination(there)];
                let to = known.into_iter().find(|group| self.cluster.size_of(*group) == replicas);
                let to = to.or_else(|| group_for(self, replicas, (queue, known[0]), node, events));
                self.request_move(queue, to.ok_or(Refusal::TooManyGroups)?)?
            }
            MoveCommand::Begin { attempt, queue } => {
                let (from, moves) = (self.movable(queue)?.group, &mut self.moves);
                let to = moves.wanted.get(&queue).ok_or(Refusal::Outdated)?.to;
                if moves.last_attempt.checked_add(1) != Some(attempt) || moves.is_busy(from) || moves.is_busy(to) {
                    return Err(Refusal::Outdated);
                }
                moves.last_attempt = attempt;
                moves.attempts.insert(attempt, Attempt { queue, from, to, phase: Phase::Copying });
                queue
            }
            MoveCommand::HandOver(number) => {
                let attempt = self.moves.advance(number, Phase::HandingOver)?;
                self.moves.epochs.extend([(attempt.from, number), (attempt.to, number)]);
                attempt.queue
            }
            MoveCommand::Commit(number) => {
                let attempt = self.moves.advance(number, Phase::Committed)?;
                self.moves.wanted.remove(&attempt.queue);
                self.regroup_queue(attempt.queue, attempt.to);
                attempt.queue
            }
            MoveCommand::Abort(number, ref error) => {
                let attempt = self.moves.advance(number, Phase::Aborted)?;
                if let Some(wanted) = self.moves.wanted.get_mut(&attempt.queue).filter(|wanted| wanted.to == attempt.to)
                {
                    (wanted.failures, wanted.error) = (wanted.failures.saturating_add(1), error.clone());
                }
                attempt.queue
            }
            MoveCommand::End(number) => {
                let is_decided = |attempt: &&Attempt| matches!(attempt.phase, Phase::Committed | Phase::Aborted);
                let queue = self.moves.attempts.get(&number).filter(is_decided).ok_or(Refusal::Outdated)?.queue;
                self.moves.attempts.remove(&number);
                // A policy may have changed while no group could apply it.
                events.extend(
                    self.queue_by_id(queue).map(|there| Event::QueueSettingsChanged { queue, group: there.group }),
                );
                queue
            }
            MoveCommand::CatchUp { group, epoch, attempt } => {
                self.moves.last_attempt = self.moves.last_attempt.max(attempt);
                self.moves.epochs.insert(group, self.moves.epoch(group).max(epoch));
                events.push(Event::MoveChanged { queue: None });
                return Ok(Change::Updated);
            }
        };
        events.push(Event::MoveChanged { queue: Some(queue) });
        Ok(Change::Updated)
    }

    fn request_move(&mut self, queue: QueueId, to: GroupId) -> Result<QueueId, Refusal> {
        if to == GroupId::META || !self.cluster.placements.contains_key(&to) {
            return Err(Refusal::NoSuchGroup);
        }
        let there = self.movable_to(queue, self.cluster.size_of(to))?;
        if there.group == to {
            self.moves.wanted.remove(&queue);
        } else if self.destination(there) != to {
            self.moves.wanted.insert(queue, WantedMove { to, ..WantedMove::default() });
        }
        Ok(queue)
    }

    fn destination(&self, queue: &Queue) -> GroupId {
        self.moves.wanted.get(&queue.id).map_or(queue.group, |wanted| wanted.to)
    }

    fn movable(&self, queue: QueueId) -> Result<&Queue, Refusal> {
        self.queue_by_id(queue).filter(|queue| !queue.is_local() && !queue.is_history).ok_or(Refusal::NotMovable)
    }

    fn movable_to(&self, queue: QueueId, replicas: Replicas) -> Result<&Queue, Refusal> {
        let queue = self.movable(queue)?;
        match self.target_replicas(queue) {
            Some(target) if target != replicas => Err(Refusal::OtherTarget(target.count())),
            Some(_) | None => Ok(queue),
        }
    }

    fn target_replicas(&self, queue: &Queue) -> Option<Replicas> {
        self.effective_queue(queue).target_group_size.filter(|count| *count > 0).map(Replicas::at_least)
    }
}
