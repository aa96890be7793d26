//! Writes and reads the deduplication keys of a queue.

use types::MessageRef;

use super::{
    TAG_KEY, TAG_KEYS,
    encode::Segments,
    values::{Parsed, Values},
};
use crate::{number, queue::Queue};

pub(super) fn write(segments: &mut Segments<'_>, queue: &Queue) {
    let Some(keys) = &queue.keys else { return };
    segments.item(TAG_KEYS, &[keys.duplicates]);
    let mut before = 0;
    for [mut first, mut second, high, low] in keys.by_owner.iter() {
        if queue.has_keys_of_messages() {
            let copy = segments.relocated(MessageRef { index: first, slot: number::narrow(second) }, 1);
            (first, second) = (copy.index, copy.slot.into());
        }
        segments.item(TAG_KEY, &[first.wrapping_sub(before), second]);
        segments.word(high);
        segments.word(low);
        before = first;
    }
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, queue: &mut Queue) -> Parsed<()> {
    let keys = queue.keys.get_or_insert_default();
    if tag == TAG_KEYS {
        keys.duplicates = values.counter()?;
        return Ok(());
    }
    let before = keys.by_owner.last_key();
    let first = before.map_or(0, |(first, _)| first).wrapping_add(values.value()?);
    let second = u64::from(values.small()?);
    if before >= Some((first, second)) {
        return Err("deduplication keys are out of order");
    }
    keys.by_owner.insert([first, second, values.word()?, values.word()?]);
    Ok(())
}
