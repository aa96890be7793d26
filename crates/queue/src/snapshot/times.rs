//! Writes and reads when a queue's messages have arrived, and when those are due that were taken during their delay.

use types::Timestamp;

use super::{
    TAG_ARRIVALS, TAG_EARLY,
    encode::Segments,
    values::{Parsed, Values},
};
use crate::queue::Queue;

pub(super) fn write(out: &mut Segments<'_>, queue: &Queue) {
    let marks = queue.arrivals.marks.as_deref().map_or(&[][..], Vec::as_slice);
    if !queue.is_empty() && (queue.arrivals.first.0 > 0 || !marks.is_empty()) {
        out.item(TAG_ARRIVALS, &[queue.arrivals.first.0]);
        out.list(marks, |out, (position, time)| out.values(&[*position, time.0]));
    }
    for (position, (due, is_new)) in queue.taken_early.iter().flat_map(|taken| taken.iter()) {
        out.item(TAG_EARLY, &[*position, due.0, u64::from(*is_new)]);
    }
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, queue: &mut Queue) -> Parsed<()> {
    if tag == TAG_EARLY {
        queue.taken_early.get_or_insert_default().insert(values.value()?, (Timestamp(values.value()?), values.flag()?));
        return Ok(());
    }
    queue.arrivals.first = Timestamp(values.value()?);
    let marks = values.list(|values| Ok((values.value()?, Timestamp(values.value()?))))?;
    queue.arrivals.marks = (!marks.is_empty()).then(|| Box::new(marks));
    Ok(())
}
