//! The steps that a commit sends to replicated groups, and the meaning of their answers. Its owner, a session or an
//! operator's move, submits them.

use std::collections::{BTreeMap, BTreeSet};

use queue::{
    Changes, Command, Decision, Enqueue, Finish, Refusal, Reply, RollbackCause, Settlement, TransactionHeader,
    TransactionId, TransactionStep,
};
use replication::{Answer, ChunkReplies};
use types::{Blob, GroupId, QueueId, ShortStr};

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
pub(crate) struct AtomicCommit {
    state: State,
    header: TransactionHeader,
    queues: BTreeMap<GroupId, Vec<QueueId>>,
    /// Those that are not sent yet.
    settlements: BTreeMap<GroupId, Vec<Settlement>>,
    departed: BTreeSet<QueueId>,
    required: BTreeSet<QueueId>,
    /// The groups that add messages before any group settles.
    publishing: BTreeSet<GroupId>,
    settling: BTreeSet<GroupId>,
    /// The [cost](Command::cost) of the changes in each group. Unit: bytes.
    costs: BTreeMap<GroupId, usize>,
    /// The number of steps without an answer.
    due: usize,
    /// The steps that the owner has not taken yet.
    steps: Vec<(GroupId, Command, Blob)>,
}

/// The atomic changes of a transaction, except its messages.
#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) queues: BTreeMap<GroupId, Vec<QueueId>>,
    pub(crate) settlements: BTreeMap<GroupId, Vec<Settlement>>,
    /// The queues that were deleted, and get no messages.
    pub(crate) departed: BTreeSet<QueueId>,
    /// The queues that must get their messages.
    pub(crate) required: BTreeSet<QueueId>,
    /// The weight of the messages. Unit: bytes.
    pub(crate) size: usize,
    pub(crate) fits_one_entry: bool,
}

/// The reason why a commit did not succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommitError {
    /// A queue has rolled it back.
    Refused(QueueId, RollbackCause),
    /// A leader has aborted it before the decision.
    Aborted,
    /// It is rolled back, since a group has not answered its preparation.
    Unprepared,
    /// It takes effect whole or not at all.
    InDoubt,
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
    /// It has committed, and its messages are being added.
    Publishing,
    /// It has committed, and the rest of its changes are being made.
    Finishing,
    /// It has committed, but a group has not answered since.
    LeftToLeaders,
}

/// The effect of an answer that is no failure.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Progress {
    Continues,
    /// A commit of one phase has become one of two.
    PreparesAgain,
}

impl AtomicCommit {
    pub(crate) fn new(services: &Services, plan: Plan) -> Self {
        let Plan { queues, settlements, departed, required, size, fits_one_entry } = plan;
        let unique = services.registry().unique_id();
        let mut groups: Vec<GroupId> = queues.keys().copied().collect();
        // A decision on this node saves a hop.
        groups.sort_by_cached_key(|group| !services.groups().is_leader(*group));
        let header = TransactionHeader {
            id: TransactionId { node: unique.node, serial: unique.serial },
            groups,
            generation: services.metadata().read().cluster().generation,
            timeout_ms: TIMEOUT_MS + u64::try_from(size / BYTES_PER_MS).unwrap_or(0),
        };
        let is_one_phase = queues.len() <= 1 && fits_one_entry;
        AtomicCommit {
            state: if is_one_phase { State::OnePhase(None) } else { State::Preparing },
            header,
            queues,
            publishing: BTreeSet::new(),
            settling: settlements.keys().copied().collect(),
            settlements,
            departed,
            required,
            costs: BTreeMap::new(),
            due: 0,
            steps: Vec::new(),
        }
    }

    /// Returns the steps to submit, each in a chunk of its own. Their answers go to [`Self::answered`].
    pub(crate) fn take_steps(&mut self) -> impl Iterator<Item = (GroupId, Command, Blob)> {
        self.steps.drain(..)
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.due > 0
    }

    pub(crate) fn has_two_phases(&self) -> bool {
        !matches!(self.state, State::OnePhase(_))
    }

    /// Takes messages and the settlements. With two phases they are sent now.
    pub(crate) fn prepare(&mut self, messages: Vec<(GroupId, Enqueue, Blob)>) {
        let mut parts = BTreeMap::<GroupId, (Changes, Blob)>::new();
        for (group, mut enqueue, blob) in messages {
            self.publishing.insert(group);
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
                self.send(group, TransactionStep::Prepare(self.header.clone(), changes), blob);
            }
        }
    }

    /// Sends the step with which the transaction commits.
    pub(crate) fn decide(&mut self) {
        if let State::OnePhase(kept) = &self.state {
            if let Some((group, changes, blob)) = kept.clone() {
                self.send(group, TransactionStep::Commit(changes), blob);
            }
            return;
        }
        self.state = State::Deciding;
        let decision = Decision { id: self.header.id, queues: self.queues.clone() };
        self.send(self.header.groups[0], TransactionStep::Decide(decision), Blob::default());
    }

    /// Has the groups add the messages. Whoever gets the next input of a key must find this output in place.
    pub(crate) fn publish(&mut self) {
        if self.has_two_phases() {
            self.state = State::Publishing;
            for group in self.publishing.clone() {
                self.send(group, self.finish_step(group, true), Blob::default());
            }
        }
    }

    /// Has the groups make the other changes, unless some messages are not in place.
    pub(crate) fn finish(&mut self) {
        if matches!(self.state, State::Publishing) {
            self.state = State::Finishing;
            for group in self.header.groups.clone() {
                if self.settling.contains(&group) || !self.publishing.contains(&group) {
                    self.send(group, self.finish_step(group, true), Blob::default());
                }
            }
        }
    }

    /// Aborts the transaction or drops its decision, where that is safe. The groups' leaders do what is left or lost.
    pub(crate) fn end(&self, tell: impl Fn(GroupId, Command)) {
        match self.state {
            State::Preparing => {
                for group in &self.header.groups {
                    tell(*group, self.finish_step(*group, false).into());
                }
            }
            State::Finishing if !self.is_waiting() => {
                tell(self.header.groups[0], TransactionStep::Forget(self.header.id).into());
            }
            State::OnePhase(_) | State::Deciding | State::Publishing | State::Finishing | State::LeftToLeaders => {}
        }
    }

    /// Takes the answer to a step.
    pub(crate) fn answered(&mut self, group: GroupId, replies: ChunkReplies) -> Result<Progress, CommitError> {
        self.due -= 1;
        let was_applied = replies != ChunkReplies::Unavailable;
        let reply = match reply_of(replies) {
            Some(Reply::Done) => return Ok(Progress::Continues),
            Some(Reply::RolledBack { queue, cause }) => return Err(CommitError::Refused(queue, cause)),
            other => other,
        };
        match &self.state {
            State::Publishing | State::Finishing if was_applied => {
                self.send(group, self.finish_step(group, true), Blob::default());
            }
            State::Publishing | State::Finishing | State::LeftToLeaders => self.state = State::LeftToLeaders,
            State::OnePhase(Some((_, changes, blob))) if reply == Some(Reply::Refused(Refusal::SeveralGroups)) => {
                let prepare = TransactionStep::Prepare(self.header.clone(), changes.clone());
                self.send(group, prepare, blob.clone());
                self.state = State::Preparing;
                return Ok(Progress::PreparesAgain);
            }
            State::Deciding if reply == Some(Reply::Refused(Refusal::Aborted)) => {
                self.state = State::Preparing;
                return Err(CommitError::Aborted);
            }
            State::Preparing => return Err(CommitError::Unprepared),
            State::OnePhase(_) | State::Deciding => return Err(CommitError::InDoubt),
        }
        Ok(Progress::Continues)
    }

    fn finish_step(&self, group: GroupId, is_commit: bool) -> TransactionStep {
        let budget = self.costs.get(&group).copied().unwrap_or(0).min(Command::BATCH_COST_MAX);
        let keeps_locks = matches!(self.state, State::Publishing);
        let queues = self.queues[&group].clone();
        TransactionStep::Finish(Finish { id: self.header.id, is_commit, queues, budget, keeps_locks })
    }

    fn send(&mut self, group: GroupId, step: TransactionStep, blob: Blob) {
        let command = Command::from(step);
        *self.costs.entry(group).or_default() += command.cost();
        self.due += 1;
        self.steps.push((group, command, blob));
    }
}

fn reply_of(replies: ChunkReplies) -> Option<Reply> {
    let ChunkReplies::Applied(mut answers) = replies else { return None };
    if let Answer::Reply(reply) = answers.pop()? { Some(reply) } else { None }
}

impl CommitError {
    /// Returns the failure of a client in that vhost.
    pub(super) fn into_failure(self, services: &Services, vhost: &ShortStr) -> Failure {
        let rolled_back = |reason| Failure::rolled_back(FailureKind::Internal, reason);
        match self {
            CommitError::Refused(queue, cause) => refused_by(services, vhost, queue, cause),
            CommitError::Aborted => rolled_back("this node was too slow or cut off: reconnect and repeat it"),
            CommitError::Unprepared => rolled_back("one of its queues has not answered: reconnect and repeat it"),
            CommitError::InDoubt => Failure::internal(
                "the commit was not answered, and takes effect whole or not at all: reconnect and consume again",
            ),
        }
    }
}

fn refused_by(services: &Services, vhost: &ShortStr, queue: QueueId, cause: RollbackCause) -> Failure {
    let listed = services.metadata().read().queue_by_id(queue).map(|queue| queue.name.clone());
    let name = listed.or_else(|| services.deleted_queues().name_of(queue).map(|(_, name)| name));
    let queue = name.map_or_else(|| "a queue".to_owned(), |name| failure::queue(&name, vhost));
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
