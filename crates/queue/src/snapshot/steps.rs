//! The items of work that is done in steps.

use types::{NodeId, QueueId, SessionId};

use super::{
    TAG_BEHIND, TAG_CLOSING, TAG_GIVEN_UP, TAG_PURGED, TAG_REMAINS, VERSION,
    decode::{message, refer},
    encode::Segments,
    values::{Parsed, Values},
};
use crate::{
    Machine, Reference, SettlementKind,
    held::Taken,
    queue::{Fate, Queue, TAIL},
};

pub(super) fn write_remains(segments: &mut Segments<'_>, machine: &Machine) {
    machine.remains.for_each_reference(|run| {
        segments.item(TAG_REMAINS, &[run.index, run.first_slot.into(), run.count.into()]);
    });
    for ((queue, session), is_node_loss) in &machine.closing {
        segments.item(TAG_CLOSING, &[queue.0, session.node.0, session.serial, (*is_node_loss).into()]);
    }
}

pub(super) fn read_closing(values: &mut Values<'_>, machine: &mut Machine) -> Parsed<()> {
    let queue = QueueId(values.value()?);
    let session = SessionId { node: NodeId(values.value()?), serial: values.value()? };
    machine.closing.insert((queue, session), values.flag()?);
    Ok(())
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
        for message in batch.messages.messages() {
            if let Fate::GivenUp { consumer, kind, is_node_loss } = batch.fate {
                segments.item(TAG_GIVEN_UP, &[kind.number().into(), is_node_loss.into()]);
                segments.consumer(consumer);
                segments.message(&message);
            } else {
                let is_new = message.position == TAIL;
                segments.item(TAG_PURGED, &[is_new.into()]);
                segments.message(&Taken { position: if is_new { 0 } else { message.position }, ..message });
            }
        }
    }
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, queue: &mut Queue, machine: &mut Machine) -> Parsed<()> {
    if tag == TAG_BEHIND {
        queue.behind.get_or_insert_default().has_expired = values.flag()?;
        return Ok(());
    }
    let is_new = tag == TAG_PURGED && values.flag()?;
    let fate = if tag == TAG_PURGED {
        Fate::Purged
    } else {
        let kind = SettlementKind::from_number(values.small()?).ok_or("an unknown kind of settlement")?;
        let (is_node_loss, consumer) = (values.flag()?, values.consumer()?);
        Fate::GivenUp { consumer, kind, is_node_loss }
    };
    let mut message = message(values, VERSION)?;
    if is_new {
        message.position = TAIL;
    }
    queue.restore_batched(fate, message);
    refer(machine, message.index, 1)
}
