//! Dead letters and their sources as numbers in a snapshot.

use types::{QueueId, Timestamp};

use super::{
    TAG_PARKED_LETTER, TAG_TRIES,
    encode::Segments,
    values::{COUNTER_MAX, Parsed, Values},
};
use crate::{
    DeathReason, Mark, ParkCause,
    letters::{Letter, LetterCounters, Letters, ParkedLetter, reason_index},
    number,
    sources::{Source, Sources},
};

/// Writes the numbers and counters of a queue's dead letters, without the letters themselves.
pub(super) fn to_values(letters: &Letters) -> Vec<u64> {
    let LetterCounters { made, settled, dropped } = letters.counters;
    let mut values = vec![letters.next_number, letters.told_up_to];
    values.extend(made);
    values.extend([settled, dropped]);
    values
}

/// Reads what [`to_values`] has written.
pub(super) fn from_values(values: &mut Values<'_>) -> Parsed<Letters> {
    let mut letters = Letters::default();
    letters.next_number = values.counter()?;
    letters.told_up_to = values.counter()?;
    for made in &mut letters.counters.made {
        *made = values.counter()?;
    }
    letters.counters.settled = values.counter()?;
    letters.counters.dropped = values.counter()?;
    Ok(letters)
}

/// Writes one letter, after its number or the time at which it is due.
pub(super) fn letter_to_values(first: u64, letter: &Letter) -> [u64; 7] {
    let Letter { index, died_at, slot, size, delivery_count, reason } = *letter;
    let (slot, size, delivery_count) = (u64::from(slot), u64::from(size), u64::from(delivery_count));
    [first, index, slot, size, delivery_count, number::count(reason_index(reason)), died_at.0]
}

/// Reads what [`letter_to_values`] has written.
pub(super) fn letter_from_values(values: &mut Values<'_>) -> Parsed<(u64, Letter)> {
    let (first, index) = (values.value()?, values.value()?);
    let (slot, size, delivery_count) = (values.small()?, values.small()?, values.small()?);
    let reason = reason(values)?;
    let died_at = Timestamp(values.value()?);
    Ok((first, Letter { index, died_at, slot, size, delivery_count, reason }))
}

/// Reads why a message died.
pub(super) fn reason(values: &mut Values<'_>) -> Parsed<DeathReason> {
    let index = usize::try_from(values.value()?).unwrap_or(usize::MAX);
    DeathReason::ALL.get(index).copied().ok_or("an unknown reason of death")
}

/// Reads why a message is parked.
pub(super) fn cause(values: &mut Values<'_>) -> Parsed<ParkCause> {
    ParkCause::from_number(values.value()?).ok_or("a message is parked for an unknown cause")
}

/// Writes the parked messages, and which of them are being tried.
pub(super) fn write_parked(out: &mut Segments<'_>, Letters { parked, .. }: &Letters) {
    for ParkedLetter { key, letter, cause } in parked.iter_from(0) {
        out.letter(TAG_PARKED_LETTER, key, &letter);
        out.values(&[cause.number().into()]);
    }
    if parked.count() > 0 || parked.next_try > 0 {
        out.item(TAG_TRIES, &[parked.next_try, parked.tries_left]);
        out.list(&parked.tried, |out, (number, (key, cause))| out.values(&[*number, *key, cause.number().into()]));
    }
}

/// Reads a parked message, and returns the index of its log entry.
pub(super) fn read_parked(values: &mut Values<'_>, letters: &mut Letters) -> Parsed<u64> {
    let (key, letter) = letter_from_values(values)?;
    if !letters.parked.restore(&ParkedLetter { key, letter, cause: cause(values)? }) {
        return Err("parked messages are out of order");
    }
    Ok(letter.index)
}

/// Reads which parked messages are being tried.
pub(super) fn read_tries(values: &mut Values<'_>, Letters { parked, .. }: &mut Letters) -> Parsed<()> {
    (parked.next_try, parked.tries_left) = (values.counter()?, values.counter()?);
    let tried = values.list(|values| Ok((values.counter()?, (values.counter()?, cause(values)?))))?;
    parked.tried = tried.into_iter().collect();
    Ok(())
}

/// Writes how far a source's dead letters were taken in.
pub(super) fn source_to_values(queue: QueueId, source: &Source) -> Vec<u64> {
    let mut values = vec![queue.0, source.up_to, number::count(source.refused.len())];
    let mut last = 0;
    for number in &source.refused {
        values.push(number - last);
        last = *number;
    }
    values
}

/// Reads what [`source_to_values`] has written, and adds it to the sources.
pub(super) fn source_from_values(values: &mut Values<'_>, sources: &mut Sources) -> Parsed<()> {
    let queue = QueueId(values.value()?);
    let mut source = Source { up_to: values.value()?, ..Source::default() };
    let mut last = 0_u64;
    for _ in 0..values.value()? {
        last = last
            .checked_add(values.value()?)
            .filter(|number| *number <= source.up_to)
            .ok_or("a number is too large")?;
        source.refused.insert(last);
    }
    if (source.up_to > COUNTER_MAX && !Mark::is_row(queue)) || !sources.restore(queue, source) {
        return Err("sources of dead letters are out of order");
    }
    Ok(())
}
