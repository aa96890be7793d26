//! Writes and reads the messages that consumers have declined.

use super::{
    TAG_DECLINED, TAG_EXCLUDED, TAG_REFUSAL, VERSION,
    decode::{message, refer},
    encode::Segments,
    values::{Parsed, Values},
};
use crate::{Machine, lanes::Lanes, queue::Queue};

pub(super) fn write(segments: &mut Segments<'_>, queue: &Queue) {
    let Some(declined) = &queue.declined else { return };
    for (position, consumer) in &declined.refusals {
        segments.item(TAG_REFUSAL, &[*position]);
        segments.consumer(*consumer);
    }
    for (excluded, lanes) in &declined.waiting {
        segments.item(TAG_EXCLUDED, &[]);
        segments.list(excluded.iter().copied(), Segments::consumer);
        for message in lanes.descending().flat_map(|lane| lane.loose.iter()) {
            segments.item(TAG_DECLINED, &[]);
            segments.message(&message);
        }
    }
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, queue: &mut Queue, machine: &mut Machine) -> Parsed<()> {
    let declined = queue.declined.get_or_insert_default();
    match tag {
        TAG_REFUSAL => {
            declined.refusals.insert((values.value()?, values.consumer()?));
        }
        TAG_EXCLUDED => {
            let excluded = values.list(Values::consumer)?;
            if excluded.is_empty() || declined.waiting.last_key_value().is_some_and(|(last, _)| *last >= excluded) {
                return Err("sets of consumers are out of order");
            }
            declined.waiting.insert(excluded, Lanes::default());
        }
        _ => {
            let message = message(values, VERSION)?;
            let lanes = declined.waiting.values_mut().next_back().ok_or("a declined message without consumers")?;
            if !lanes.insert(message) {
                return Err("a message is in two places");
            }
            refer(machine, message.index, 1)?;
        }
    }
    Ok(())
}
