//! Writes and reads prepared changes and decisions. They follow all queues.

use std::{collections::BTreeMap, sync::Arc};

use types::{GroupId, MessageRef, NodeId, QueueId, Timestamp};

use super::{
    TAG_BATCH, TAG_COMMITS, TAG_DECISION, TAG_FENCE, TAG_LOCK, TAG_PART, VERSION,
    decode::{message, refer},
    encode::Segments,
    values::{Parsed, Values},
};
use crate::{
    Decision, DeduplicationKey, Delay, EnqueueOptions, Machine, SettlementKind, TransactionHeader, TransactionId,
    backlog::SIZE_MAX,
    number,
    queue::Lock,
    transactions::{Part, StagedRun},
};

/// Marks a lock that halts its queue, beside its kind.
const HALTS: u32 = 8;

/// The last batch that was read with each first record, so that queues share equal ones again.
pub(super) type Batches = BTreeMap<(u64, u32), Arc<[StagedRun]>>;

pub(super) fn write(segments: &mut Segments<'_>, machine: &Machine) {
    for (&(queue, id), part) in &machine.parts {
        let TransactionHeader { groups, generation, timeout_ms, .. } = &*part.header;
        segments.item(TAG_PART, &[queue.0, id.node.0, id.serial, part.prepared_at.0, *generation, *timeout_ms]);
        segments.list(groups, |segments, group| segments.values(&[group.0.into()]));
        for batch in &part.batches {
            segments.item(TAG_BATCH, &[]);
            segments.list(&batch[..], write_run);
        }
        let Some(prepared) = machine.queues.get(&queue).and_then(|state| state.prepared.as_ref()) else { continue };
        for key @ (consumer, first) in &part.locks {
            let lock = &prepared.locks[key];
            segments.item(TAG_LOCK, &[*first, lock.last, (lock.kind.number() + HALTS * u32::from(lock.halts)).into()]);
            segments.consumer(*consumer);
            segments.list(&lock.orphans, Segments::message);
        }
    }
    for (id, decision) in &machine.decisions.open {
        segments.item(TAG_DECISION, &[id.node.0, id.serial]);
        segments.list(&decision.queues, |segments, (group, queues)| {
            segments.values(&[group.0.into()]);
            segments.list(queues, |segments, queue| segments.values(&[queue.0]));
        });
    }
    for (node, serial) in &machine.decisions.fences {
        segments.item(TAG_FENCE, &[node.0, *serial]);
    }
    for (group, recent) in &machine.decisions.recent {
        segments.item(TAG_COMMITS, &[group.0.into()]);
        segments.list(recent.iter(), |segments, id| segments.values(&[id.node.0, id.serial]));
    }
}

fn write_run(segments: &mut Segments<'_>, run: &StagedRun) {
    let first = segments.relocated(MessageRef { index: run.index, slot: run.first_slot }, run.reference().count);
    let EnqueueOptions { ttl_ms, priority, delay, key, is_qos0: _, needs_room: _ } = run.options;
    segments.values(&[first.index, first.slot.into(), run.is_reserved.into()]);
    segments.values(&ttl_ms.map_or([0, 0], |ms| [1, ms]));
    segments.values(&priority.map_or([0, 0], |priority| [1, priority.into()]));
    segments.values(&match delay {
        Delay::None => [0, 0],
        Delay::For(ms) => [1, ms],
        Delay::Until(time) => [2, time.0],
    });
    segments.values(&key.map_or([0, 0], DeduplicationKey::halves));
    segments.list(&run.sizes[..], |segments, size| segments.values(&[u64::from(*size)]));
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, machine: &mut Machine, batches: &mut Batches) -> Parsed<()> {
    match tag {
        TAG_PART => read_part(values, machine)?,
        TAG_BATCH => read_batch(values, machine, batches)?,
        TAG_LOCK => read_lock(values, machine)?,
        TAG_DECISION => {
            let id = read_id(values)?;
            let queues = values.list(|values| Ok((read_group(values)?, values.list(|it| it.value().map(QueueId))?)))?;
            machine.decisions.open.insert(id, Arc::new(Decision { id, queues: queues.into_iter().collect() }));
        }
        TAG_FENCE => {
            machine.decisions.fences.insert(NodeId(values.value()?), values.value()?);
        }
        _ => {
            machine.decisions.recent.insert(read_group(values)?, Arc::new(values.list(read_id)?.into()));
        }
    }
    Ok(())
}

fn read_id(values: &mut Values<'_>) -> Parsed<TransactionId> {
    Ok(TransactionId { node: NodeId(values.value()?), serial: values.value()? })
}

fn read_group(values: &mut Values<'_>) -> Parsed<GroupId> {
    values.small().map(GroupId)
}

fn read_part(values: &mut Values<'_>, machine: &mut Machine) -> Parsed<()> {
    let (queue, id) = (QueueId(values.value()?), read_id(values)?);
    let (prepared_at, generation, timeout_ms) = (Timestamp(values.value()?), values.value()?, values.value()?);
    let header = TransactionHeader { id, groups: values.list(read_group)?, generation, timeout_ms };
    if machine.parts.last_key_value().is_some_and(|(last, _)| *last >= (queue, id)) {
        return Err("prepared transactions are out of order");
    }
    machine.parts.insert((queue, id), Arc::new(Part::new(Arc::new(header), prepared_at)));
    Ok(())
}

fn read_batch(values: &mut Values<'_>, machine: &mut Machine, batches: &mut Batches) -> Parsed<()> {
    let runs = values.list(read_run)?;
    for run in &runs {
        refer(machine, run.index, run.reference().count)?;
    }
    let first = runs.first().ok_or("a batch has no messages")?;
    let batch = batches.entry((first.index, first.first_slot)).or_default();
    if **batch != *runs {
        *batch = runs.into();
    }
    let ((queue, _), part) = machine.parts.iter_mut().next_back().ok_or("messages without a transaction")?;
    if let Some(state) = machine.queues.get_mut(queue).map(Arc::make_mut) {
        batch.iter().for_each(|run| state.add_reserved(run));
    }
    Arc::make_mut(part).push(Arc::clone(batch));
    Ok(())
}

fn read_run(values: &mut Values<'_>) -> Parsed<StagedRun> {
    let index = values.value()?;
    let first_slot = values.small()?;
    let is_reserved = values.flag()?;
    let ttl_ms = values.option()?;
    let priority = values.option()?.map(u8::try_from).transpose().map_err(|_| "a priority is too large")?;
    let delay = match [values.value()?, values.value()?] {
        [0, 0] => Delay::None,
        [1, ms] => Delay::For(ms),
        [2, time] => Delay::Until(Timestamp(time)),
        _ => return Err("an unknown kind of delay"),
    };
    let key = DeduplicationKey::from_halves([values.value()?, values.value()?]);
    let sizes = values.list(Values::small)?;
    let end = u64::from(first_slot) + number::count(sizes.len());
    if sizes.is_empty() || end > u64::from(u32::MAX) || sizes.iter().any(|size| *size > SIZE_MAX) {
        return Err("a run does not fit its blob");
    }
    let options = EnqueueOptions { ttl_ms, priority, delay, key, is_qos0: false, needs_room: false };
    Ok(StagedRun { index, first_slot, sizes: sizes.into(), options, is_reserved })
}

fn read_lock(values: &mut Values<'_>, machine: &mut Machine) -> Parsed<()> {
    let (first, last) = (values.value()?, values.value()?);
    let kind_and_flag = values.small()?;
    let kind = SettlementKind::from_number(kind_and_flag & !HALTS).ok_or("an unknown kind of settlement")?;
    let key = (values.consumer()?, first);
    let orphans = values.list(|values| message(values, VERSION))?;
    for orphan in &orphans {
        refer(machine, orphan.index, 1)?;
    }
    let ((queue, _), part) = machine.parts.iter_mut().next_back().ok_or("a lock without a transaction")?;
    let state = machine.queues.get_mut(queue).ok_or("a lock without a queue")?;
    if !Arc::make_mut(state).add_lock(key, Lock { last, kind, orphans, halts: kind_and_flag & HALTS != 0 }) {
        return Err("locks overlap");
    }
    Arc::make_mut(part).locks.push(key);
    Ok(())
}
