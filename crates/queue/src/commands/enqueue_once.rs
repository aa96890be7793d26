//! `EnqueueOnce` adds the messages of a shovel or a federation link, without those that have come before.

use std::ops::Range;

use types::QueueId;

use super::{
    Scope,
    enqueue::{NotTaken, apply_run, slot_in_entry},
};
use crate::{
    Enqueue, EnqueueRun, Machine, Outcome, Provenance, Reply, SlotRange,
    format::Rule,
    moves::{Row, for_each_table},
    number,
};

/// The outcome of one message in the queues of this group.
#[derive(Clone, Debug, Default)]
struct Fate {
    /// The number of existing queues to which it was offered.
    offers: usize,
    rejected_by: Vec<QueueId>,
}

pub(super) fn apply(
    machine: &mut Machine,
    scope: &Scope,
    enqueue: &Enqueue,
    provenance: &Provenance,
    out: &mut Outcome,
) -> Reply {
    let row = Row::Receipt(provenance.source);
    for_each_table(machine, enqueue, row, |machine, part| apply_part(machine, scope, part, provenance, out))
}

fn apply_part(
    machine: &mut Machine,
    scope: &Scope,
    enqueue: &Enqueue,
    Provenance { source, tenant, positions }: &Provenance,
    out: &mut Outcome,
) -> Reply {
    machine.adopt(Rule::Links, out);
    let tenant = if machine.has(Rule::TenantReceipts) { *tenant } else { 0 };
    let mut receipt = machine.receipts.take(*source, tenant, machine.time);
    let (mut not_taken, mut fates) = (NotTaken::default(), vec![Fate::default(); positions.len()]);
    let places = |SlotRange { first, count }| -> Option<Range<usize>> {
        let first = number::index(first.checked_sub(enqueue.first_slot)?);
        Some(first..first + number::index(count)).filter(|places| places.end <= positions.len())
    };
    for run in enqueue.runs.iter().filter(|run| slot_in_entry(scope, run).is_some()) {
        let Some(of_run) = places(SlotRange { first: run.first_slot, count: run.count }) else { continue };
        let are_new: Vec<bool> = positions[of_run].iter().map(|at| receipt.is_new(*at, run.queue)).collect();
        let mut first = run.first_slot;
        for part in are_new.chunk_by(|one, next| one == next) {
            let count: u32 = number::narrow(number::count(part.len()));
            let (rejected, missing) = (not_taken.rejected.len(), not_taken.missing.len());
            if part[0] {
                apply_run(
                    machine,
                    scope,
                    enqueue,
                    &EnqueueRun { first_slot: first, count, ..*run },
                    &mut not_taken,
                    out,
                );
            }
            if part[0] && not_taken.missing.len() == missing {
                places(SlotRange { first, count }).into_iter().flatten().for_each(|at| fates[at].offers += 1);
                let refused = not_taken.rejected[rejected..].iter().copied().filter_map(places);
                refused.flatten().for_each(|at| fates[at].rejected_by.push(run.queue));
            }
            first += count;
        }
    }
    for (position, Fate { offers, rejected_by }) in positions.iter().zip(fates) {
        if offers > rejected_by.len() {
            receipt.note(*position, &rejected_by);
        }
    }
    machine.receipts.put(*source, receipt);
    not_taken.into_reply()
}
