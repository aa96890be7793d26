//! The first phase of a commit: checks all that could fail, keeps room for the messages, and locks the deliveries.

use std::{collections::BTreeMap, sync::Arc};

use types::QueueId;

use super::{Changes, Part, RollbackCause, Settlement, StagedRun, TransactionHeader};
use crate::{
    Enqueue, Machine, Outcome, Reply,
    commands::{Scope, enqueue},
    format::Rule,
    number,
};

/// Prepares the changes up to the first that fails. The caller then has to abort the transaction.
pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    header: &TransactionHeader,
    changes: &Changes,
    out: &mut Outcome,
) -> Reply {
    let header = Arc::new(header.clone());
    for settlement in &changes.settlements {
        if !lock(machine, &header, settlement, out) {
            return Reply::RolledBack { queue: settlement.queue, cause: RollbackCause::NotHeld };
        }
    }
    let mut batch: Arc<[StagedRun]> = Arc::default();
    for (queue, mut runs) in runs_by_queue(scope, &changes.enqueue) {
        if machine.has(Rule::EqualKeysInCommit) {
            runs = runs.into_iter().flat_map(split_duplicates).collect();
        }
        if let Err(cause) = reserve(machine, queue, &mut runs, out) {
            if machine.has_ended(queue) && changes.required.binary_search(&queue).is_err() {
                continue;
            }
            return Reply::RolledBack { queue, cause };
        }
        if *batch != *runs {
            batch = runs.into();
        }
        part_mut(machine, queue, &header).push(Arc::clone(&batch));
    }
    Reply::Done
}

/// Returns whether the consumer still has the deliveries. A stream and a deleted queue hold none that could come again.
fn lock(machine: &mut Machine, header: &Arc<TransactionHeader>, settlement: &Settlement, out: &mut Outcome) -> bool {
    let &Settlement { queue, consumer, kind, ref ranges } = settlement;
    for range in ranges {
        match machine.with_queue(queue, out, |state, _| state.lock(consumer, *range, kind)) {
            Some(true) => part_mut(machine, queue, header).locks.push((consumer, range.first)),
            Some(false) => return false,
            None => break,
        }
    }
    true
}

/// Counts the references of the runs, and has their queue keep room for them.
fn reserve(
    machine: &mut Machine,
    queue: QueueId,
    runs: &mut [StagedRun],
    out: &mut Outcome,
) -> Result<(), RollbackCause> {
    let count: usize = runs.iter().map(|run| run.sizes.len()).sum();
    let count = u32::try_from(count).map_err(|_| RollbackCause::Full)?;
    machine.live.add(count).map_err(|_| RollbackCause::Full)?;
    let cause = match machine.with_queue(queue, out, |state, work| state.reserve(runs, work)) {
        Some(true) => return Ok(()),
        None if machine.is_stream(queue) => return Ok(()),
        Some(false) => RollbackCause::Full,
        None => RollbackCause::Missing,
    };
    machine.live.release(runs[0].index, count, &mut out.dead);
    Err(cause)
}

/// Leaves out runs with slots or sizes that the chunk does not have, which only a broken sender makes.
fn runs_by_queue(scope: &Scope, enqueue: &Enqueue) -> BTreeMap<QueueId, Vec<StagedRun>> {
    let mut by_queue = BTreeMap::<QueueId, Vec<StagedRun>>::new();
    for run in &enqueue.runs {
        let Some(first_slot) = enqueue::slot_in_entry(scope, run) else { continue };
        let sizes: Box<[u32]> = enqueue::sizes_of(enqueue, run).into();
        if sizes.len() == number::index(run.count) {
            let staged = StagedRun { index: scope.index, first_slot, sizes, options: run.options, is_reserved: false };
            by_queue.entry(run.queue).or_default().push(staged);
        }
    }
    by_queue
}

/// Parts the first message of a run with a key from the others, which need no room where they are duplicates.
fn split_duplicates(mut run: StagedRun) -> impl Iterator<Item = StagedRun> {
    let mut rest = None;
    if run.options.key.is_some() && run.sizes.len() > 1 {
        rest = Some(StagedRun { first_slot: run.first_slot + 1, sizes: run.sizes[1..].into(), ..run });
        run.sizes = run.sizes[..1].into();
    }
    std::iter::once(run).chain(rest)
}

fn part_mut<'a>(machine: &'a mut Machine, queue: QueueId, header: &Arc<TransactionHeader>) -> &'a mut Part {
    let part = machine.parts.entry((queue, header.id));
    Arc::make_mut(part.or_insert_with(|| Arc::new(Part::new(Arc::clone(header), machine.time))))
}
