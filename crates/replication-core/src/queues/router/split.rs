//! Divides a request whose queues are in several groups, and joins the answers.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use parking_lot::Mutex;
use queue::{Command, Finish, Move, Refusal, Reply, SlotRange, TransactionStep};
use types::{Blob, GroupId, QueueId};

use super::places::Places;
use crate::{
    api::{Answer, ChunkReplies, Sessions},
    queues::request::{Origin, Request, Waiter},
};

/// The answers to a request so far.
pub(super) struct Join {
    replies: ChunkReplies,
    parts_left: usize,
    waiter: Option<Waiter>,
}

/// Returns one request for each group. Records keep their slots.
pub(super) fn by_group(request: Request, places: &Places, sessions: &Arc<dyn Sessions>) -> Vec<(GroupId, Request)> {
    let Request { origin: Origin { session, address, closes, waiter, .. }, commands, blob } = request;
    let group_of = |queue| places.group_of(address, queue);
    let mut answers = vec![Answer::Reply(Reply::Done); commands.len()];
    let mut parts = BTreeMap::<GroupId, (Vec<usize>, Vec<Command>)>::new();
    let (mut loss_at, mut told_of_loss) = (None, BTreeSet::new());
    for (at, command) in commands.into_iter().enumerate() {
        let mut add = |group, command| {
            let loss = loss_at.filter(|_| told_of_loss.insert(group)).map(|at| (at, Command::NodeLoss));
            parts.entry(group).or_default().extend(loss.into_iter().chain([(at, command)]));
        };
        let first_queue = command.queues().next();
        match (command, first_queue) {
            // In a group it would also end the session in queues with other addresses, whose last acks may be on their way.
            (Command::CloseSession, _) => {
                closes.iter().for_each(|&queue| add(group_of(queue), Command::Move(Move::Leave { queue })))
            }
            // It holds for the later commands, in whichever group.
            (Command::NodeLoss, _) => loss_at = Some(at),
            (command, None) => add(address, command),
            (Command::Enqueue(enqueue), _) => {
                enqueue.split_by(group_of).for_each(|(group, part)| add(group, Command::Enqueue(part)))
            }
            (Command::EnqueueOnce(enqueue, from), _) => {
                enqueue
                    .split_by(group_of)
                    .for_each(|(group, part)| add(group, Command::EnqueueOnce(part, from.clone())));
            }
            (Command::Transaction(step), _) => match split_step(*step, group_of) {
                Some(steps) => steps.into_iter().for_each(|(group, step)| add(group, step.into())),
                None => answers[at] = Answer::Reply(Reply::Refused(Refusal::SeveralGroups)),
            },
            (command, Some(queue)) => add(group_of(queue), command),
        }
    }
    if parts.is_empty() {
        parts.entry(address).or_default();
    }
    let join = Join::new(answers, parts.len(), waiter);
    let requests = parts.into_iter().map(|(group, (positions, commands))| {
        let (join, sessions) = (Arc::clone(&join), Arc::clone(sessions));
        let mut part = Request { blob: needed(&blob, &commands), ..Request::new(address, session, commands) };
        part.origin.closes.extend(closes.iter().filter(|queue| group_of(**queue) == group));
        (group, part.with_callback(move |replies| Join::answer(&join, &positions, replies, &*sessions)))
    });
    requests.collect()
}

/// Divides a step that is alone in its request; `None` if it has to be applied at once.
fn split_step(step: TransactionStep, group_of: impl Fn(QueueId) -> GroupId) -> Option<Vec<(GroupId, TransactionStep)>> {
    match step {
        TransactionStep::Prepare(header, changes) => {
            let parts = changes.split_by(group_of).into_iter();
            Some(parts.map(|(group, part)| (group, TransactionStep::Prepare(header.clone(), part))).collect())
        }
        TransactionStep::Finish(finish) => {
            let mut parts = BTreeMap::<GroupId, Vec<QueueId>>::new();
            for &queue in &finish.queues {
                parts.entry(group_of(queue)).or_default().push(queue);
            }
            let step = |queues| TransactionStep::Finish(Finish { queues, ..finish });
            Some(parts.into_iter().map(|(group, queues)| (group, step(queues))).collect())
        }
        _ => None,
    }
}

/// Returns the blob without the records that the commands do not name.
pub(super) fn needed(blob: &Blob, commands: &[Command]) -> Blob {
    let mut slots = Vec::new();
    for command in commands {
        match command {
            Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _) => {
                slots.extend(enqueue.runs.iter().map(|run| SlotRange { first: run.first_slot, count: run.count }));
            }
            Command::Replace { slot, .. } => slots.push(SlotRange { first: *slot, count: 1 }),
            Command::Stream(stream::Command::Append(_)) | Command::Keyed { .. } | Command::Transaction(_) => {
                return blob.clone();
            }
            _ => {}
        }
    }
    let slots: Vec<Range<u32>> =
        SlotRange::merged(slots).into_iter().map(|run| run.first..run.first + run.count).collect();
    if slots.first() == Some(&(0..blob.slot_count())) {
        return blob.clone();
    }
    blob.trimmed(|slot| slots.get(slots.partition_point(|run| run.end <= slot)).is_some_and(|run| run.contains(&slot)))
}

impl Join {
    /// Begins with an answer for each command, into which those of the parts are merged.
    pub(super) fn new(answers: Vec<Answer>, parts: usize, waiter: Option<Waiter>) -> Arc<Mutex<Self>> {
        Arc::new(Mutex::new(Join { replies: ChunkReplies::Applied(answers), parts_left: parts, waiter }))
    }

    /// Takes the answers of one part, and tells the waiter after the last.
    pub(super) fn answer(this: &Mutex<Self>, positions: &[usize], replies: ChunkReplies, sessions: &dyn Sessions) {
        let whole = this.lock().add(positions, replies);
        if let Some((waiter, replies)) = whole {
            waiter.answer(sessions, replies);
        }
    }

    /// Adds the answers to the commands at these positions. Returns all answers after the last part.
    fn add(&mut self, positions: &[usize], replies: ChunkReplies) -> Option<(Waiter, ChunkReplies)> {
        match (&mut self.replies, replies) {
            (ChunkReplies::Applied(all), ChunkReplies::Applied(answers)) => {
                for (at, answer) in positions.iter().zip(answers) {
                    all[*at] = match (&all[*at], answer) {
                        (Answer::Reply(known), Answer::Reply(reply)) => Answer::Reply(known.clone().merge(reply)),
                        (_, answer) => answer,
                    };
                }
            }
            (ChunkReplies::Unavailable, _) | (_, ChunkReplies::Applied(_)) => {}
            (all, less_certain) => *all = less_certain,
        }
        self.parts_left -= 1;
        let waiter = self.waiter.take_if(|_| self.parts_left == 0)?;
        Some((waiter, std::mem::replace(&mut self.replies, ChunkReplies::Unavailable)))
    }
}
