//! The items of work that is done in steps.

use super::{
    TAG_BEHIND, TAG_GIVEN_UP, TAG_REMAINS, VERSION,
    decode::{message, refer},
    encode::Segments,
    values::{Parsed, Values},
};
use crate::{
    Machine, Reference, SettlementKind,
    held::HeldMessages,
    queue::{Batch, Queue},
};

pub(super) fn write_remains(segments: &mut Segments<'_>, machine: &Machine) {
    machine.remains.for_each_reference(|run| {
        segments.item(TAG_REMAINS, &[run.index, run.first_slot.into(), run.count.into()]);
    });
}

pub(super) fn read_remains(values: &mut Values<'_>, machine: &mut Machine) -> Parsed<()> {
    let (index, first_slot, count) = (values.value()?, values.small()?, values.small()?);
    if count == 0 || first_slot.checked_add(count).is_none() {
        return Err("a run does not fit its blob");
    }
    machine.remains.restore(Reference { index, first_slot, count, bytes: 0 });
    refer(machine, index, count)
}

pub(super) fn write(segments: &mut Segments<'_>, queue: &Queue) {
    let Some(behind) = &queue.behind else { return };
    segments.item(TAG_BEHIND, &[behind.has_expired.into()]);
    for batch in &behind.batches {
        for (_, message) in batch.messages.iter() {
            segments.item(TAG_GIVEN_UP, &[batch.kind.number().into(), batch.is_node_loss.into()]);
            segments.consumer(batch.consumer);
            segments.message(message);
        }
    }
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, queue: &mut Queue, machine: &mut Machine) -> Parsed<()> {
    if tag == TAG_BEHIND {
        queue.behind.get_or_insert_default().has_expired = values.flag()?;
        return Ok(());
    }
    let kind = SettlementKind::from_number(values.small()?).ok_or("an unknown kind of settlement")?;
    let (is_node_loss, consumer) = (values.flag()?, values.consumer()?);
    let message = message(values, VERSION)?;
    queue.restore_given_up(Batch { consumer, kind, is_node_loss, messages: HeldMessages::default() }, message);
    refer(machine, message.index, 1)
}
