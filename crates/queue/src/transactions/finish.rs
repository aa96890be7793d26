//! The second phase of a commit: makes the prepared changes, or drops them. Neither can fail.

use std::sync::Arc;

use types::{QueueId, SessionId};

use super::{Finish, Part, StagedRun, TransactionId};
use crate::{
    EnqueueRun, Machine, Outcome, Reference, Reply, commands::enqueue::pieces, format::Rule, live::Releaser,
    queue::Admission,
};

pub(super) fn apply(machine: &mut Machine, finish: &Finish, out: &mut Outcome) -> Reply {
    let mut budget = finish.budget.max(1);
    for &queue in &finish.queues {
        // The part keeps its queue from expiring until then.
        let outputs =
            machine.parts.get(&(queue, finish.id)).filter(|part| finish.is_commit && !part.batches.is_empty());
        if let Some(prepared_at) = outputs.map(|part| part.prepared_at)
            && machine.config(queue).is_some_and(|config| config.expires_ms.is_some())
            && machine.has(Rule::PatientExpiry)
        {
            machine.with_queue(queue, out, |state, work| state.allow_for_pause(prepared_at, work.now));
        }
        let Some(part) = machine.parts.remove(&(queue, finish.id)) else { continue };
        let mut part = Arc::unwrap_or_clone(part);
        let locks = if finish.keeps_locks { Vec::new() } else { std::mem::take(&mut part.locks) };
        machine.with_queue(queue, out, |state, work| {
            for lock in locks {
                state.unlock(lock, finish.is_commit, work);
            }
        });
        if finish.is_commit {
            machine.decisions.note_commit(&part.header);
            publish(machine, queue, &mut part, &mut budget, out);
            if !part.batches.is_empty() && machine.has_queue(queue) {
                machine.parts.insert((queue, finish.id), Arc::new(part));
                return Reply::Unfinished;
            }
        }
        if !part.locks.is_empty() && machine.has_queue(queue) {
            machine.parts.insert((queue, finish.id), Arc::new(part));
            continue;
        }
        machine.with_queue(queue, out, |state, _| part.runs().for_each(|run| state.unreserve(run)));
        machine.release_part(&part, out);
    }
    Reply::Done
}

fn publish(machine: &mut Machine, queue: QueueId, part: &mut Part, budget: &mut usize, out: &mut Outcome) {
    while *budget > 0
        && let Some(batch) = part.pop()
    {
        for run in batch.iter() {
            publish_run(machine, queue, run, out);
            *budget = budget.saturating_sub(EnqueueRun::COST + run.sizes.len() * run.options.message_cost());
        }
    }
}

/// Hands the references of a run to its queue or stream.
fn publish_run(machine: &mut Machine, queue: QueueId, run: &StagedRun, out: &mut Outcome) {
    let Reference { index, first_slot, count, bytes } = run.reference();
    let taken = machine.with_queue(queue, out, |state, work| {
        state.unreserve(run);
        state.enqueue(pieces(index, first_slot, count, &run.sizes), &run.options, Admission::Reserved, work);
    });
    if taken.is_some() {
        return;
    }
    let (now, latest, session) = (machine.time, machine.latest_time(), SessionId::default());
    let mut references = Counted(Releaser::new(&mut machine.live, &mut out.dead));
    let mut cx =
        stream::Context { now, latest, index, session, slots_before: 0, slots: 0, references: &mut references };
    if !machine.streams.append(queue, stream::Batch { first_slot, count, bytes }, &mut cx) {
        references.0.release(index, count);
    }
    references.0.finish();
}

/// Lets a stream take over references that are counted already.
struct Counted<'a>(Releaser<'a>);

impl stream::References for Counted<'_> {
    fn acquire(&mut self, _: u32) -> bool {
        true
    }

    fn release(&mut self, index: u64, count: u32) {
        self.0.release(index, count);
    }
}

impl Machine {
    /// Drops the prepared changes of a deleted queue, as if it had been deleted just after their commits.
    pub(crate) fn drop_parts(&mut self, queue: QueueId, out: &mut Outcome) {
        let ids: Vec<TransactionId> = self.parts_of(queue).map(|(id, _)| id).collect();
        for id in ids {
            if let Some(part) = self.parts.remove(&(queue, id)) {
                self.release_part(&part, out);
            }
        }
    }

    fn release_part(&mut self, part: &Part, out: &mut Outcome) {
        let mut releaser = Releaser::new(&mut self.live, &mut out.dead);
        for run in part.runs().map(StagedRun::reference) {
            releaser.release(run.index, run.count);
        }
        releaser.finish();
    }
}
