//! The steps that a commit sends to replicated groups, and the meaning of their answers.

use std::collections::{BTreeMap, BTreeSet};

use queue::{
    Changes, Command, Decision, Finish, Refusal, Reply, RollbackCause, Settlement, TransactionHeader, TransactionId,
    TransactionStep,
};
use replication::{Answer, ChunkReplies};
use types::{Blob, GroupId, QueueId};

use super::super::{endpoint::Endpoint, publishing::Transaction, shared::Shared};
use crate::{
    failure::{self, Failure, FailureKind},
    services::Services,
};

/// The time that leaders leave a small transaction to its node, which gives up on a silent group after 15 s. Unit: milliseconds.
const TIMEOUT_MS: u64 = 20_000;
/// A large transaction gets as much more time as it takes at this rate.
const BYTES_PER_MS: usize = 1024;

/// The atomic part of a commit in progress.
#[derive(Debug)]
pub(super) struct AtomicCommit {
    state: State,
    header: TransactionHeader,
    queues: BTreeMap<GroupId, Vec<QueueId>>,
    /// Those that are not sent yet.
    settlements: BTreeMap<GroupId, Vec<Settlement>>,
    departed: BTreeSet<QueueId>,
    required: BTreeSet<QueueId>,
    /// The [cost](Command::cost) of the changes in each group. Unit: bytes.
    costs: BTreeMap<GroupId, usize>,
    /// The number of steps without an answer.
    due: usize,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a session has one, in a box")]
enum State {
    /// All changes go into one entry. They are kept in case a move parts their queues.
    OnePhase(Option<(GroupId, Changes, Blob)>),
    /// It is certain that no decision to commit exists.
    Preparing,
    /// A decision may exist.
    Deciding,
    /// It has committed.
    Finishing,
    /// It has committed, but a group has not answered since.
    LeftToLeaders,
}

/// The effect of an answer that is no failure.
#[derive(Clone, Copy, Debug)]
pub(super) enum Progress {
    Continues,
    /// A commit of one phase has become one of two.
    PreparesAgain,
}

impl AtomicCommit {
    pub(super) fn new(services: &Services, transaction: &mut Transaction) -> Self {
        let queues = transaction.atomic_queues();
        let unique = services.registry().unheard();
        let mut groups: Vec<GroupId> = queues.keys().copied().collect();
        // A decision on this node saves a hop.
        groups.sort_by_cached_key(|group| !services.groups().is_leader(*group));
        let header = TransactionHeader {
            id: TransactionId { node: unique.node, serial: unique.serial },
            groups,
            generation: services.metadata().read().cluster().generation,
            timeout_ms: TIMEOUT_MS + u64::try_from(transaction.size() / BYTES_PER_MS).unwrap_or(0),
        };
        let is_one_phase = queues.len() <= 1 && transaction.fits_one_entry();
        AtomicCommit {
            state: if is_one_phase { State::OnePhase(None) } else { State::Preparing },
            header,
            queues,
            settlements: transaction.take_enlisted(),
            departed: transaction.departed_subscribers(services),
            required: std::mem::take(&mut transaction.required),
            costs: BTreeMap::new(),
            due: 0,
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.due > 0
    }

    pub(super) fn has_two_phases(&self) -> bool {
        !matches!(self.state, State::OnePhase(_))
    }

    /// Takes the messages in the outbox and the settlements. With two phases they are sent now.
    pub(super) fn prepare(&mut self, shared: &mut Shared, endpoint: &mut Endpoint) {
        let mut parts = BTreeMap::<GroupId, (Changes, Blob)>::new();
        for (group, mut enqueue, blob) in endpoint.take_messages(shared) {
            enqueue.runs.retain(|run| !self.departed.contains(&run.queue));
            let queues = enqueue.runs.iter().map(|run| run.queue);
            let required: BTreeSet<QueueId> = queues.filter(|queue| self.required.contains(queue)).collect();
            let required = required.into_iter().collect();
            parts.insert(group, (Changes { enqueue, settlements: Vec::new(), required }, blob));
        }
        for (group, settlements) in std::mem::take(&mut self.settlements) {
            let (changes, _) = parts.entry(group).or_default();
            changes.settlements = settlements;
        }
        for (group, (changes, blob)) in parts {
            if let State::OnePhase(kept) = &mut self.state {
                *kept = Some((group, changes, blob));
            } else {
                self.send(shared, endpoint, group, TransactionStep::Prepare(self.header.clone(), changes), blob);
            }
        }
    }

    /// Sends the step with which the transaction commits.
    pub(super) fn decide(&mut self, shared: &mut Shared, endpoint: &mut Endpoint) {
        if let State::OnePhase(kept) = &self.state {
            if let Some((group, changes, blob)) = kept.clone() {
                self.send(shared, endpoint, group, TransactionStep::Commit(changes), blob);
            }
            return;
        }
        self.state = State::Deciding;
        let decision = Decision { id: self.header.id, queues: self.queues.clone() };
        self.send(shared, endpoint, self.header.groups[0], TransactionStep::Decide(decision), Blob::default());
    }

    /// Has all groups make their prepared changes.
    pub(super) fn finish(&mut self, shared: &mut Shared, endpoint: &mut Endpoint) {
        if self.has_two_phases() {
            self.state = State::Finishing;
            for group in self.header.groups.clone() {
                self.send(shared, endpoint, group, self.finish_step(group, true), Blob::default());
            }
        }
    }

    /// Aborts the transaction or drops its decision, where that is safe. The groups' leaders do what is left or lost.
    pub(super) fn end(&self, shared: &Shared, endpoint: &Endpoint) {
        match self.state {
            State::Preparing => {
                for group in &self.header.groups {
                    endpoint.tell(shared, *group, self.finish_step(*group, false).into());
                }
            }
            State::Finishing if !self.is_waiting() => {
                endpoint.tell(shared, self.header.groups[0], TransactionStep::Forget(self.header.id).into());
            }
            State::OnePhase(_) | State::Deciding | State::Finishing | State::LeftToLeaders => {}
        }
    }

    /// Takes the answer to a step.
    pub(super) fn answered(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        group: GroupId,
        replies: ChunkReplies,
    ) -> Result<Progress, Failure> {
        self.due -= 1;
        let was_applied = replies != ChunkReplies::Unavailable;
        let reply = match reply_of(replies) {
            Some(Reply::Done) => return Ok(Progress::Continues),
            Some(Reply::RolledBack { queue, cause }) => return Err(refused_by(shared, queue, cause)),
            other => other,
        };
        match &self.state {
            State::Finishing | State::LeftToLeaders if was_applied => {
                self.send(shared, endpoint, group, self.finish_step(group, true), Blob::default());
            }
            State::Finishing | State::LeftToLeaders => self.state = State::LeftToLeaders,
            State::OnePhase(Some((_, changes, blob))) if reply == Some(Reply::Refused(Refusal::SeveralGroups)) => {
                let prepare = TransactionStep::Prepare(self.header.clone(), changes.clone());
                self.send(shared, endpoint, group, prepare, blob.clone());
                self.state = State::Preparing;
                return Ok(Progress::PreparesAgain);
            }
            State::Deciding if reply == Some(Reply::Refused(Refusal::Aborted)) => {
                self.state = State::Preparing;
                let reason = "this node was too slow or cut off: reconnect and repeat it";
                return Err(Failure::rolled_back(FailureKind::Internal, reason));
            }
            State::Preparing => {
                let reason = "one of its queues has not answered: reconnect and repeat it";
                return Err(Failure::rolled_back(FailureKind::Internal, reason));
            }
            State::OnePhase(_) | State::Deciding => {
                return Err(Failure::internal(
                    "the commit was not answered, and takes effect whole or not at all: reconnect and consume again",
                ));
            }
        }
        Ok(Progress::Continues)
    }

    fn finish_step(&self, group: GroupId, is_commit: bool) -> TransactionStep {
        let budget = self.costs.get(&group).copied().unwrap_or(0).min(Command::BATCH_COST_MAX);
        TransactionStep::Finish(Finish { id: self.header.id, is_commit, queues: self.queues[&group].clone(), budget })
    }

    fn send(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        group: GroupId,
        step: TransactionStep,
        blob: Blob,
    ) {
        let command = Command::from(step);
        *self.costs.entry(group).or_default() += command.cost();
        self.due += 1;
        endpoint.submit_step(shared, group, command, blob);
    }
}

fn reply_of(replies: ChunkReplies) -> Option<Reply> {
    let ChunkReplies::Applied(mut answers) = replies else { return None };
    if let Answer::Reply(reply) = answers.pop()? { Some(reply) } else { None }
}

fn refused_by(shared: &Shared, queue: QueueId, cause: RollbackCause) -> Failure {
    let services = &shared.client.services;
    let listed = services.metadata().read().queue_by_id(queue).map(|queue| queue.name.clone());
    let name = listed.or_else(|| services.deleted_queues().name_of(queue).map(|(_, name)| name));
    let queue = name.map_or_else(|| "a queue".to_owned(), |name| failure::queue(&name, &shared.client.vhost));
    match cause {
        RollbackCause::Missing => {
            Failure::rolled_back(FailureKind::PreconditionFailed, &format!("{queue} has been deleted"))
        }
        RollbackCause::Full => {
            Failure::rolled_back(FailureKind::PreconditionFailed, &format!("{queue} is full: repeat it later"))
        }
        RollbackCause::NotHeld => {
            let reason = format!("{queue} has taken back messages that it acknowledges: reconnect and consume again");
            Failure::rolled_back(FailureKind::Internal, &reason)
        }
    }
}
