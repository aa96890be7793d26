//! The runs of a stream of data format 2, as numbers. Offset, index and time count from those of the run before.

use stream::{Index, Run};
use types::Timestamp;

use super::values::{COUNTER_MAX, Parsed, Values};

/// Returns the numbers of a run.
pub(super) fn to_values(run: &Run, before: Option<&Run>) -> [u64; 7] {
    let (offset, index, time) = base(before);
    let (first_slot, count, begins_segment) = (run.first_slot.into(), run.count.into(), run.begins_segment.into());
    [run.offset - offset, run.index - index, run.time.0 - time, first_slot, count, run.bytes, begins_segment]
}

/// Reads the run that follows those of the stream. `now` is the machine's time.
pub(super) fn from_values(values: &mut Values<'_>, stream: &Index, now: Timestamp) -> Parsed<Run> {
    let before = stream.runs().next_back();
    let (offset, index, time) = base(before);
    let run = Run {
        offset: offset + values.counter()?,
        index: index.saturating_add(values.value()?),
        time: Timestamp(time.saturating_add(values.value()?)),
        first_slot: values.small()?,
        count: values.small()?,
        bytes: values.counter()?,
        begins_segment: values.flag()?,
    };
    if run.count == 0 || run.first_slot.checked_add(run.count - 1).is_none() || stream.bytes() > COUNTER_MAX {
        return Err("a run does not fit its blob");
    }
    if (before.is_some() && run.offset != offset) || run.time > now {
        return Err("a stream has a gap, or messages of a time to come");
    }
    Ok(run)
}

fn base(before: Option<&Run>) -> (u64, u64, u64) {
    before.map_or((0, 0, 0), |run| (run.end(), run.index, run.time.0))
}
