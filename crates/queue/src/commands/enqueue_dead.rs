//! An `Enqueue` with a source adds the dead letters of another queue, without those that the group has taken before.

use std::collections::BTreeSet;

use capabilities::Capability;
use types::QueueId;

use super::{
    Scope,
    enqueue::{NotTaken, apply_run, slot_in_entry},
};
use crate::{
    DeadLetterSource, Enqueue, EnqueueRun, Machine, Outcome, Overflow, Reply, SlotRange,
    moves::{Row, for_each_table},
};

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    enqueue: &Enqueue,
    source: &DeadLetterSource,
    out: &mut Outcome,
) -> Reply {
    for_each_table(machine, enqueue, Row::Source(source.queue), |machine, part| {
        apply_part(machine, scope, part, source, out)
    })
}

fn apply_part(
    machine: &mut Machine,
    scope: &Scope,
    enqueue: &Enqueue,
    source: &DeadLetterSource,
    out: &mut Outcome,
) -> Reply {
    let slots = || (enqueue.first_slot..=u32::MAX).zip(source.numbers.iter().copied());
    let known: BTreeSet<u32> =
        slots().filter(|(_, number)| !machine.sources.is_new(source.queue, *number)).map(|(slot, _)| slot).collect();
    let new_letters = slots().filter(|(slot, _)| !known.contains(slot));
    let runs = runs_without(enqueue, &known);

    if source.in_flight.is_empty() {
        let mut not_taken = NotTaken::default();
        runs.iter().for_each(|run| apply_run(machine, scope, enqueue, run, &mut not_taken, out));
        let is_rejected = is_in(not_taken.rejected.clone());
        new_letters.for_each(|(slot, number)| machine.sources.note(source.queue, number, is_rejected(slot)));
        return not_taken.into_reply();
    }

    if let Some(last) = source.numbers.last() {
        machine.sources.advance(source.queue, *last, &source.in_flight);
    }
    let (mut offered, mut undelivered) = (Vec::new(), Vec::new());
    for run in runs.iter().filter(|run| slot_in_entry(scope, run).is_some()) {
        let mut not_taken = NotTaken::default();
        apply_run(machine, scope, enqueue, run, &mut not_taken, out);
        offered.push(SlotRange { first: run.first_slot, count: run.count });
        if passes_on_refused(machine, run.queue) {
            not_taken.rejected.clear();
        }
        let failed = SlotRange::merged(not_taken.rejected).into_iter().chain(not_taken.missing);
        undelivered.extend(failed.map(|slots| (run.queue, slots)));
    }
    // A letter is in no run when the command was split because one of its queues has moved.
    let (was_offered, has_failed) = (is_in(offered), is_in(undelivered.iter().map(|(_, slots)| *slots).collect()));
    for (slot, number) in new_letters {
        machine.sources.note(source.queue, number, has_failed(slot) || !was_offered(slot));
    }
    if undelivered.is_empty() { Reply::Done } else { Reply::Undelivered(undelivered) }
}

/// Returns whether a queue makes its own dead letters of those that it refuses. Each retry would then add a copy.
fn passes_on_refused(machine: &Machine, queue: QueueId) -> bool {
    let config = machine.queues.get(&queue).map(|queue| &queue.config);
    config.is_some_and(|config| config.overflow == Overflow::RejectPublishDlx && config.dead_letter.is_some())
        && machine.has(Capability::Parking)
}

/// Returns the command's runs with these slots cut out.
fn runs_without(enqueue: &Enqueue, slots: &BTreeSet<u32>) -> Vec<EnqueueRun> {
    let mut parts = Vec::new();
    for run in &enqueue.runs {
        let Some(end) = run.first_slot.checked_add(run.count).filter(|_| run.count > 0) else { continue };
        let mut first = run.first_slot;
        for slot in slots.range(run.first_slot..end).copied().chain([end]) {
            if slot > first {
                parts.push(EnqueueRun { first_slot: first, count: slot - first, ..*run });
            }
            first = slot.saturating_add(1);
        }
    }
    parts
}

/// Returns a test for whether a slot is in one of the ranges.
fn is_in(ranges: Vec<SlotRange>) -> impl Fn(u32) -> bool {
    let ranges = SlotRange::merged(ranges);
    move |slot| {
        let before = &ranges[..ranges.partition_point(|range| range.first <= slot)];
        before.last().is_some_and(|range| slot - range.first < range.count)
    }
}
