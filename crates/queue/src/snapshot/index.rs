//! Writes and reads a queue's index.

use bytes::Bytes;

use super::{
    TAG_COLUMN, TAG_GROUP_BACKLOG, TAG_INDEX, TAG_LABELLED, TAG_LABELS, TAG_NOT_READY, TAG_SELECTOR, VERSION,
    decode::{message, refer},
    encode::Segments,
    values::{Parsed, Values},
    varint,
};
use crate::{
    LabelRound, Machine,
    index::{Column, DeliveryIndex, GroupBacklog, LabelledMessage, MessageKey, NotReady, Subscriber},
    queue::Queue,
};

/// Format 4 stores a message's priority and whether it is declined in one number: the low byte, and this bit.
const DECLINED_BIT: u64 = 1 << u8::BITS;

pub(super) fn write(out: &mut Segments<'_>, queue: &Queue) {
    // A queue without groups and selectors has no index, and none of these items.
    let Some(index) = &queue.index else { return };
    out.item(TAG_INDEX, &[index.round.epoch, index.round.number, index.version, index.next_turn]);
    for (number, column) in &index.columns {
        out.bytes(TAG_COLUMN, &column.definition);
        out.values(&[u64::from(*number), column.scanned_to, column.consumers, column.ends_at.0.wrapping_add(1)]);
        out.values(&[column.salt]);
    }
    for (order, subscriber) in &index.subscribers {
        out.item(TAG_SELECTOR, &[*order]);
        out.consumer(subscriber.key);
        out.values(&[varint::zigzag(subscriber.priority), subscriber.turn]);
        out.values(&subscriber.column.map_or([0, 0], |column| [1, column.into()]));
        out.list(subscriber.match_keys.iter().copied(), Segments::word);
    }
    for (&id, backlog) in index.group_backlogs.iter() {
        out.item(
            TAG_GROUP_BACKLOG,
            &[
                id,
                backlog.turn,
                backlog.match_key.is_some().into(),
                backlog.match_key.unwrap_or(0),
                backlog.is_draining.into(),
            ],
        );
    }
    for LabelledMessage { position, priority, group, is_declined } in index.labelled.iter() {
        let priority_and_flag = u64::from(priority) | if is_declined { DECLINED_BIT } else { 0 };
        out.item(TAG_LABELS, &[position, priority_and_flag, group]);
        out.list(Vec::from_iter(index.match_keys_of(position)), Segments::word);
    }
    for (&position, state) in index.not_ready.iter() {
        out.item(TAG_NOT_READY, &[position, state.version, state.is_owned.into()]);
    }
    for message in index.ready.descending().flat_map(|lane| lane.loose.iter()) {
        out.item(TAG_LABELLED, &[]);
        out.message(&message);
    }
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, queue: &mut Queue, machine: &mut Machine) -> Parsed<()> {
    if tag == TAG_INDEX {
        let epoch = values.value()?;
        let number = values.counter()?;
        let round = LabelRound { epoch, number };
        let index = queue.index.insert(Box::new(DeliveryIndex::new(round, queue.config.grouping.as_deref())));
        index.version = values.counter()?;
        index.next_turn = values.counter()?;
        return Ok(());
    }
    let index = queue.index.as_mut().ok_or("labels without an index")?;
    let is_new = match tag {
        TAG_COLUMN => read_column(values, index)?,
        TAG_SELECTOR => read_subscriber(values, index)?,
        TAG_GROUP_BACKLOG => read_group_backlog(values, index)?,
        TAG_LABELS => read_labels(values, index)?,
        TAG_NOT_READY => read_not_ready(values, index)?,
        _ => {
            let message = message(values, VERSION)?;
            refer(machine, message.index, 1)?;
            index.ready.insert(message)
        }
    };
    if is_new { Ok(()) } else { Err("a part of an index is there twice") }
}

// Each of the following functions reads one item into the index, and returns false if the index had it already.
// The order of their reads is the stored format.

fn read_column(values: &mut Values<'_>, index: &mut DeliveryIndex) -> Parsed<bool> {
    let definition = Bytes::copy_from_slice(values.bytes()?);
    let number = values.byte()?;
    let scanned_to = values.value()?;
    let consumers = values.counter()?;
    let ends_at = values.expiry()?;
    let salt = values.value()?;
    Ok(index.columns.insert(number, Column { definition, scanned_to, consumers, ends_at, salt }).is_none())
}

fn read_subscriber(values: &mut Values<'_>, index: &mut DeliveryIndex) -> Parsed<bool> {
    let order = values.counter()?;
    let key = values.consumer()?;
    let priority = varint::unzigzag(values.value()?);
    let turn = values.value()?;
    let column = values.option()?.map(u8::try_from).transpose().map_err(|_| "a number is too large")?;
    let match_keys = values.list(Values::word)?;
    Ok(index.subscribers.insert(order, Subscriber { key, priority, turn, column, match_keys }).is_none())
}

fn read_group_backlog(values: &mut Values<'_>, index: &mut DeliveryIndex) -> Parsed<bool> {
    let id = values.value()?;
    let turn = values.value()?;
    let match_key = values.option()?;
    let is_draining = values.flag()?;
    Ok(index.group_backlogs.insert(id, GroupBacklog::new(turn, match_key, is_draining)))
}

fn read_labels(values: &mut Values<'_>, index: &mut DeliveryIndex) -> Parsed<bool> {
    let position = values.counter()?;
    let priority_and_flag = values.value()?;
    let priority = u8::try_from(priority_and_flag & !DECLINED_BIT).map_err(|_| "a number is too large")?;
    let is_declined = priority_and_flag & DECLINED_BIT != 0;
    let group = values.value()?;
    if !index.labelled.insert(LabelledMessage { position, priority, group, is_declined }) {
        return Ok(false);
    }
    let match_keys = values.list(Values::word)?;
    Ok(match_keys.into_iter().all(|match_key| index.match_keys.insert(MessageKey { position, match_key })))
}

fn read_not_ready(values: &mut Values<'_>, index: &mut DeliveryIndex) -> Parsed<bool> {
    let position = values.value()?;
    let version = values.value()?;
    let is_owned = values.flag()?;
    Ok(index.not_ready.insert(position, NotReady { version, is_owned }))
}
