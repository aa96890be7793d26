//! Writes and reads the state that concerns moves.

use std::sync::Arc;

use bytes::Bytes;
use capabilities::DataFormat;
use types::{QueueId, Timestamp};

use super::{
    RestoreError, TAG_INACTIVE, TAG_MOVES, TAG_OFFERED, TAG_OFFERS, TAG_STAGED, TAG_STATE, TAG_TABLES,
    decode::{self, refer},
    encode::Segments,
    values::{Parsed, Values},
};
use crate::{
    Machine, Reference,
    format::Rule,
    moves::{Moves, Offers, Row, Transit},
    receipts::Receipts,
    sources::Sources,
};

pub(super) fn write(segments: &mut Segments<'_>, moves: &Moves) {
    if moves.attempt > 0 {
        segments.item(TAG_MOVES, &[moves.epoch, moves.attempt, u64::from(moves.transit.is_some())]);
    }
    if let Some(transit) = &moves.transit {
        for run in &transit.staged {
            segments.item(TAG_STAGED, &[run.index, run.first_slot.into(), run.count.into(), run.bytes]);
        }
        transit.segments.iter().for_each(|segment| segments.bytes(TAG_STATE, segment));
        for (_, segment) in transit.inactive.iter().flat_map(|inactive| inactive.snapshot()) {
            segments.bytes(TAG_INACTIVE, &segment);
        }
    }
    for (queue, tables) in &moves.tables {
        segments.item(TAG_TABLES, &[queue.0]);
        segments.tables(&tables.sources, &tables.receipts);
    }
    let Some(offers) = &moves.offers else { return };
    segments.item(TAG_OFFERS, &[offers.complete_at.0]);
    for (queue, rows) in &offers.rows {
        for row in rows.iter() {
            match *row {
                Row::Source(source) => segments.item(TAG_OFFERED, &[queue.0, 0, source.0]),
                Row::Receipt(source) => segments.item(TAG_OFFERED, &[queue.0, 1, source]),
            }
        }
    }
}

/// Reads one item. The segments of the inactive queue are gathered for [`finish`].
pub(super) fn read(tag: u8, values: &mut Values<'_>, machine: &mut Machine, inactive: &mut Vec<Bytes>) -> Parsed<()> {
    let moves = &mut machine.moves;
    match (tag, &mut moves.transit) {
        (TAG_MOVES, None) if moves.attempt == 0 => {
            (moves.epoch, moves.attempt) = (values.value()?, values.value()?);
            moves.transit = values.flag()?.then(Transit::default);
            if moves.attempt < moves.epoch.max(1) {
                return Err("the epoch is not that of an attempt");
            }
        }
        (TAG_STAGED, Some(transit)) => {
            let run = Reference {
                index: values.value()?,
                first_slot: values.small()?,
                count: values.small()?,
                bytes: values.value()?,
            };
            run.first_slot.checked_add(run.count).filter(|_| run.count > 0).ok_or("a run does not fit its blob")?;
            transit.staged.push(run);
            refer(machine, run.index, run.count)?;
        }
        (TAG_STATE, Some(transit)) => transit.segments.push(Bytes::copy_from_slice(values.bytes()?)),
        (TAG_INACTIVE, Some(_)) => inactive.push(Bytes::copy_from_slice(values.bytes()?)),
        (TAG_TABLES, _) => {
            let queue = QueueId(values.value()?);
            if moves.tables.last_key_value().is_some_and(|(last, _)| *last >= queue) {
                return Err("the tables of queues are out of order");
            }
            moves.tables.insert(queue, Arc::default());
        }
        (TAG_OFFERS, _) if moves.offers.is_none() => {
            moves.offers = Some(Offers { complete_at: Timestamp(values.value()?), ..Offers::default() });
            machine.format = machine.format.at_least(DataFormat::V4);
        }
        (TAG_OFFERED, _) => {
            let offers = moves.offers.as_mut().ok_or("an offer comes before data format 4")?;
            let rows = offers.rows.entry(QueueId(values.value()?)).or_default();
            let row =
                if values.flag()? { Row::Receipt(values.value()?) } else { Row::Source(QueueId(values.value()?)) };
            Arc::make_mut(rows).insert(row);
        }
        _ => return Err("the items of a move are out of order"),
    }
    Ok(())
}

/// Returns the tables to which the next source or receipt belongs.
pub(super) fn open_tables(machine: &mut Machine) -> (&mut Sources, &mut Receipts) {
    match machine.moves.tables.values_mut().next_back().map(Arc::make_mut) {
        Some(tables) => (&mut tables.sources, &mut tables.receipts),
        None => (&mut machine.sources, &mut machine.receipts),
    }
}

pub(super) fn finish(machine: &mut Machine, segments: Vec<Bytes>) -> Result<(), RestoreError> {
    if !segments.is_empty() {
        let mut inactive = restore_one(segments)?;
        for (index, count) in std::mem::take(&mut inactive.live).iter() {
            refer(machine, index, count).map_err(|what| RestoreError::Contradiction(what.to_owned()))?;
        }
        machine.moves.transit.get_or_insert_default().inactive = Some(Arc::new(inactive));
    }
    Ok(())
}

/// Restores a machine with one queue or stream. It has no moves of its own, so snapshots nest only once.
pub(crate) fn restore_one(segments: Vec<Bytes>) -> Result<Machine, RestoreError> {
    let machine = decode::restore(&mut (0..).zip(segments), false)?;
    if machine.queue_count() != 1 || !machine.has(Rule::QueueMoves) {
        return Err(RestoreError::Contradiction("a move must have one queue in data format 3".to_owned()));
    }
    Ok(machine)
}
