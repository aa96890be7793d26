//! Writes and reads when a queue's messages have arrived, and when held ones are due if they come back.

use types::Timestamp;

use super::{
    TAG_ARRIVALS, TAG_EARLY,
    encode::Segments,
    letters,
    values::{Parsed, Values},
};
use crate::{
    letters::reason_index,
    number,
    queue::{HeldDelay, ParkedAs, Queue},
};

pub(super) fn write(out: &mut Segments<'_>, queue: &Queue) {
    let marks = queue.arrivals.marks.as_deref().map_or(&[][..], Vec::as_slice);
    if !queue.is_empty() && (queue.arrivals.first.0 > 0 || !marks.is_empty()) {
        out.item(TAG_ARRIVALS, &[queue.arrivals.first.0]);
        out.list(marks, |out, (position, time)| out.values(&[*position, time.0]));
    }
    for (position, delay) in queue.held_delays.iter().flat_map(|delays| delays.iter()) {
        let (due, kind) = match *delay {
            HeldDelay::Unfinished { due, is_new } => (due, u64::from(is_new)),
            HeldDelay::Retry(due) => (due, 2),
            HeldDelay::Parked(parked) => (parked.died_at, 3),
        };
        out.item(TAG_EARLY, &[*position, due.0, kind]);
        if let HeldDelay::Parked(ParkedAs { key, reason, cause, .. }) = *delay {
            out.values(&[key, number::count(reason_index(reason)), cause.number().into()]);
        }
    }
}

pub(super) fn read(tag: u8, values: &mut Values<'_>, queue: &mut Queue) -> Parsed<()> {
    if tag == TAG_EARLY {
        let (position, due) = (values.value()?, Timestamp(values.value()?));
        let delay = match values.value()? {
            kind @ (0 | 1) => HeldDelay::Unfinished { due, is_new: kind == 1 },
            2 => HeldDelay::Retry(due),
            3 => {
                let (key, reason, cause) = (values.counter()?, letters::reason(values)?, letters::cause(values)?);
                HeldDelay::Parked(ParkedAs { key, died_at: due, reason, cause })
            }
            _ => return Err("a held message has an unknown kind of delay"),
        };
        queue.held_delays.get_or_insert_default().insert(position, delay);
        return Ok(());
    }
    queue.arrivals.first = Timestamp(values.value()?);
    let marks = values.list(|values| Ok((values.value()?, Timestamp(values.value()?))))?;
    queue.arrivals.marks = (!marks.is_empty()).then(|| Box::new(marks));
    Ok(())
}
