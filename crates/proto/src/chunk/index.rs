//! Encodes and decodes selectors, labels and places.

use queue::{Command, Label, LabelRound, Labels, ParkedPlace, Place, Scan, Selector};
use types::{MessageRef, QueueId, Timestamp};

use super::{attach_from_wire, wire};

/// Returns the numbers that stand for a place.
pub fn place_to_wire(place: Place) -> Vec<u64> {
    match place {
        Place::Ready(position) => vec![position],
        Place::Delayed { due, nth, record } => vec![due.0, nth, record.index, record.slot.into()],
        Place::Parked(place) => place.to_numbers().to_vec(),
    }
}

/// Undoes [`place_to_wire`].
pub fn place_from_wire(numbers: &[u64]) -> Option<Place> {
    match *numbers {
        [position] => Some(Place::Ready(position)),
        [key, end, why] => ParkedPlace::from_numbers([key, end, why]).map(Place::Parked),
        [due, nth, index, slot] => {
            Some(Place::Delayed { due: Timestamp(due), nth, record: MessageRef { index, slot: slot.try_into().ok()? } })
        }
        _ => None,
    }
}

pub(super) fn selective_from_wire(
    wire::AttachSelective { attach, column, values }: wire::AttachSelective,
) -> Option<Command> {
    let Command::Attach { queue, number, options } = attach_from_wire(&attach?) else { return None };
    Some(Command::AttachSelective { queue, number, options, selector: Box::new(Selector { column, values }) })
}

pub(super) fn labels_to_wire(queue: QueueId, Labels { round, scan, messages }: &Labels) -> wire::Labels {
    let before = std::iter::once(0).chain(messages.iter().map(|label| label.position));
    let values = messages.iter().flat_map(|label| &label.values);
    wire::Labels {
        queue: queue.0,
        epoch: round.epoch,
        round: round.number,
        scan_turn: scan.as_ref().map_or(0, |scan| scan.turn),
        scan_end: scan.as_ref().map(|scan| scan.end),
        scan_columns: scan.iter().flat_map(|scan| &scan.columns).copied().collect(),
        position_steps: messages
            .iter()
            .zip(before)
            .map(|(label, before)| label.position.wrapping_sub(before))
            .collect(),
        groups: messages.iter().map(|label| label.group).collect(),
        value_counts: messages.iter().map(|label| label.values.len().try_into().unwrap_or(u64::MAX)).collect(),
        columns: values.clone().map(|(column, _)| *column).collect(),
        values: values.map(|(_, value)| *value).collect(),
    }
}

pub(super) fn labels_from_wire(labels: wire::Labels) -> Option<Command> {
    let mut values = labels.columns.into_iter().zip(labels.values);
    let mut position = 0_u64;
    let mut messages = Vec::with_capacity(labels.position_steps.len());
    for (at, step) in labels.position_steps.into_iter().enumerate() {
        position = position.wrapping_add(step);
        let values = (0..*labels.value_counts.get(at)?).map(|_| values.next()).collect::<Option<_>>()?;
        messages.push(Label { position, group: *labels.groups.get(at)?, values });
    }
    let round = LabelRound { epoch: labels.epoch, number: labels.round };
    let scan = labels.scan_end.map(|end| Scan { columns: labels.scan_columns.to_vec(), end, turn: labels.scan_turn });
    Some(Command::Label { queue: QueueId(labels.queue), labels: Box::new(Labels { round, scan, messages }) })
}
