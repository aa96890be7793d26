//! Takes a transaction through the phases of its commit (ADR 0075). The session does so also if its client is gone.
//!
//! A transaction may be much larger than what may be in flight, so its messages are sent in parts. Plain messages are stored
//! before anything is settled: a failure in between repeats work, and loses none.

pub(crate) mod atomic;
mod enlist;

use replication::ChunkReplies;
use types::GroupId;

use self::atomic::{AtomicCommit, Plan, Progress};
use super::{
    Protocol, Response,
    caller::Caller,
    declaring::Step,
    order::Session,
    publishing::Part,
    request::{Disposition, RequestKind, Settled},
    shared::{Context, Shared},
};
use crate::failure::{Failure, FailureKind};

/// RabbitMQ's text for a commit of which some changes may have been made.
const PARTIAL: &str = "partial tx completion";

/// A commit in progress.
#[derive(Debug)]
pub(super) struct Commit {
    phase: Phase,
    atomic: AtomicCommit,
    /// The session's own settlements, each with the part that it belongs to.
    settlements: Vec<(Disposition, Settled, Part)>,
    /// The number of plain chunks without an answer.
    plain_due: usize,
    has_sent_plain: bool,
    failure: Option<Failure>,
}

/// The progress of a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Prepare,
    PlainMessages,
    Decide,
    Publish,
    /// The plain settlements go with it.
    Finish,
}

impl Commit {
    fn is_waiting(&self) -> bool {
        self.plain_due > 0 || self.atomic.is_waiting()
    }
}

impl Session {
    /// Begins to commit what was gathered. Later requests wait for the answer.
    pub(crate) fn commit(&mut self, cx: &mut Context<'_, impl Protocol>, caller: Caller) {
        let settlements = self.enlist_own(cx.shared);
        let mut acks =
            settlements.iter().filter(|(disposition, ..)| !matches!(disposition, Disposition::Requeue { .. }));
        if acks.any(|(_, settled, _)| self.consuming.consumers.has_timed_out(settled.consumer)) {
            self.publishing.forget_transaction(cx.shared);
            let reason = "a consumer timeout has requeued messages that it acknowledges";
            return self.fail(cx, &Failure::rolled_back(FailureKind::PreconditionFailed, reason), caller);
        }
        self.declaring.operations.set(caller, Step::Commit);
        let transaction = self.publishing.transaction.get_or_insert_default();
        let plan = Plan {
            queues: transaction.atomic_queues(),
            settlements: transaction.take_enlisted(),
            departed: transaction.departed_subscribers(&cx.shared.client.services),
            required: std::mem::take(&mut transaction.required),
            size: transaction.size(),
            fits_one_entry: transaction.fits_one_entry(),
        };
        let atomic = AtomicCommit::new(&cx.shared.client.services, plan);
        let commit =
            Commit { phase: Phase::Prepare, atomic, settlements, plain_due: 0, has_sent_plain: false, failure: None };
        self.drive(cx, Box::new(commit));
    }

    /// Drops what was gathered. What the client had settled it may settle again.
    pub(crate) fn roll_back(&mut self, cx: &mut Context<'_, impl Protocol>) {
        self.publishing.forget_transaction(cx.shared);
        self.endpoint.send(cx, Response::Done(RequestKind::Rollback));
    }

    /// Takes the answer to a plain chunk of the commit, of which all was done or not.
    pub(crate) fn commit_answered(&mut self, cx: &mut Context<'_, impl Protocol>, is_done: bool) {
        let Some(mut commit) = self.committing.take() else { return };
        commit.plain_due -= 1;
        if !is_done {
            commit.failure.get_or_insert_with(|| Failure::precondition(PARTIAL));
        }
        self.drive(cx, commit);
        self.resume(cx);
    }

    /// Takes a group's answer to an atomic step.
    pub(super) fn step_answered(&mut self, cx: &mut Context<'_, impl Protocol>, group: GroupId, replies: ChunkReplies) {
        let Some(mut commit) = self.committing.take() else { return };
        match commit.atomic.answered(group, replies) {
            Ok(Progress::Continues) => {}
            Ok(Progress::PreparesAgain) => commit.phase = Phase::Prepare,
            Err(error) => {
                let client = &cx.shared.client;
                commit.failure.get_or_insert_with(|| error.into_failure(&client.services, &client.vhost));
            }
        }
        self.submit_steps(cx.shared, &mut commit);
        self.drive(cx, commit);
        self.resume(cx);
    }

    /// Leaves a commit to the groups' leaders, since the session ends at once.
    pub(super) fn abandon_commit(&mut self, shared: &mut Shared) {
        if let Some(commit) = self.committing.take() {
            commit.atomic.end(|group, step| self.endpoint.tell(shared, group, step));
        }
        self.publishing.forget_transaction(shared);
    }

    /// Goes on until the commit waits for answers, or ends.
    fn drive(&mut self, cx: &mut Context<'_, impl Protocol>, mut commit: Box<Commit>) {
        // From here on the outbox only has what belongs to the commit.
        self.flush(cx.shared);
        loop {
            let is_stopped = commit.failure.is_some() || (self.endpoint.has_failed && commit.phase < Phase::Decide);
            if !is_stopped {
                self.send_messages(cx, &mut commit);
            }
            if commit.is_waiting() {
                self.committing = Some(commit);
                return;
            }
            commit.phase = match commit.phase {
                Phase::Prepare if !is_stopped => Phase::PlainMessages,
                Phase::PlainMessages if !is_stopped => {
                    commit.atomic.decide();
                    self.submit_steps(cx.shared, &mut commit);
                    Phase::Decide
                }
                Phase::Decide if !is_stopped => {
                    commit.atomic.publish();
                    self.submit_steps(cx.shared, &mut commit);
                    Phase::Publish
                }
                Phase::Publish if !is_stopped => {
                    commit.atomic.finish();
                    self.submit_steps(cx.shared, &mut commit);
                    self.settle_committed(cx, &mut commit);
                    Phase::Finish
                }
                _ => return self.end_commit(cx, *commit),
            };
        }
    }

    /// Submits as many messages of the phase as may be in flight, and at least some.
    fn send_messages(&mut self, cx: &mut Context<'_, impl Protocol>, commit: &mut Commit) {
        let part = match commit.phase {
            Phase::Prepare => Part::Atomic,
            Phase::PlainMessages => Part::Plain,
            Phase::Decide | Phase::Publish | Phase::Finish => return,
        };
        while self.publishing.has_kept(part) && (cx.shared.has_room() || !commit.is_waiting()) {
            self.publishing.draft(cx, &mut self.endpoint, part);
            if part == Part::Plain {
                self.submit_plain(cx.shared, commit);
            } else if commit.atomic.has_two_phases() {
                self.prepare_drafted(cx.shared, commit);
            }
        }
        if part == Part::Atomic {
            self.prepare_drafted(cx.shared, commit);
        }
    }

    fn prepare_drafted(&mut self, shared: &mut Shared, commit: &mut Commit) {
        commit.atomic.prepare(self.endpoint.take_messages(shared));
        self.submit_steps(shared, commit);
    }

    fn submit_steps(&mut self, shared: &mut Shared, commit: &mut Commit) {
        for (group, step, blob) in commit.atomic.take_steps() {
            self.endpoint.submit_step(shared, group, step, blob);
        }
    }

    fn submit_plain(&mut self, shared: &mut Shared, commit: &mut Commit) {
        commit.plain_due += self.endpoint.outbox.mark_commit();
        commit.has_sent_plain |= commit.plain_due > 0;
        self.flush(shared);
    }

    fn settle_committed(&mut self, cx: &mut Context<'_, impl Protocol>, commit: &mut Commit) {
        for (disposition, settled, part) in std::mem::take(&mut commit.settlements) {
            match part {
                Part::Atomic => self.consuming.settled_by_commit(cx.shared, &mut self.endpoint, disposition, &settled),
                Part::Plain => self.consuming.settle(cx, &mut self.endpoint, disposition, &[settled]),
            }
        }
        // They go with the connection's next flush, and so with the credit that they free.
        commit.plain_due += self.endpoint.outbox.mark_commit();
    }

    fn end_commit(&mut self, cx: &mut Context<'_, impl Protocol>, commit: Commit) {
        commit.atomic.end(|group, step| self.endpoint.tell(cx.shared, group, step));
        self.publishing.forget_transaction(cx.shared);
        let Some(caller) = self.declaring.operations.take_commit() else { return };
        match commit.failure {
            None => self.endpoint.send(cx, Response::Done(RequestKind::Commit)),
            Some(failure) if failure.is_rollback() && commit.has_sent_plain => {
                let text = format!("{PARTIAL}: queues in memory have their messages, but otherwise {}", failure.text);
                self.fail(cx, &Failure::internal(text), caller);
            }
            Some(failure) => self.fail(cx, &failure, caller),
        }
    }
}
