//! The parked messages of one queue: dead letters that have nowhere to go, kept out of delivery (ADR 0083).
//!
//! Each has the number of the letter that was parked first, and keeps it while it is tried again. So they stay in the order in
//! which they died, and an operator's search can name them.

use std::collections::BTreeMap;

use types::SeqRange;

use super::{Letter, Letters};
use crate::{ParkCause, number, rows::Rows};

/// The column of a row that has the letter's reason, and here the cause too.
const REASON: usize = 6;
/// The number of reasons. The cause counts in multiples of it.
pub(super) const REASONS: u64 = 4;

/// A parked message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ParkedLetter {
    /// Its number among the parked messages.
    pub(crate) key: u64,
    pub(crate) letter: Letter,
    pub(crate) cause: ParkCause,
}

/// The parked messages of a queue.
#[derive(Clone, Debug, Default)]
pub(crate) struct Parked {
    /// Those that are not being tried, by key.
    pub(super) rows: Rows<7>,
    /// The keys and causes of those that are in flight, by the numbers of their letters.
    pub(crate) tried: BTreeMap<u64, (u64, ParkCause)>,
    /// The key from which the next one is tried.
    pub(crate) next_try: u64,
    /// How many are still to be tried.
    pub(crate) tries_left: u64,
    /// Sum of the body sizes, with those in flight.
    pub(super) bytes: u64,
}

impl Parked {
    /// Returns their number, with those in flight.
    pub(crate) fn count(&self) -> u64 {
        self.rows.len() + number::count(self.tried.len())
    }

    /// Returns the sum of their body sizes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns those that are not in flight, from a key on.
    pub(crate) fn iter_from(&self, key: u64) -> impl Iterator<Item = ParkedLetter> + '_ {
        self.rows.iter_from(key).map(ParkedLetter::from_row)
    }

    /// Adds one from a snapshot. Returns false when its key is not above those of the others.
    pub(crate) fn restore(&mut self, parked: &ParkedLetter) -> bool {
        self.rows.last_key().is_none_or(|(last, _)| last < parked.key) && self.rows.insert(parked.to_row())
    }

    pub(super) fn has_one_to_try(&self) -> bool {
        self.tries_left > 0 && self.rows.len() > 0
    }

    /// Notes that a letter in flight is no longer parked, if it was.
    pub(super) fn forget_try(&mut self, number: u64, letter: &Letter) {
        if self.tried.remove(&number).is_some() {
            self.note_gone(letter);
        }
    }

    pub(super) fn remove(&mut self, key: u64) -> Option<ParkedLetter> {
        let parked = ParkedLetter::from_row(self.rows.remove_with_first(key)?);
        self.note_gone(&parked.letter);
        Some(parked)
    }

    fn note_gone(&mut self, letter: &Letter) {
        self.bytes -= u64::from(letter.size);
        self.tries_left = self.tries_left.min(self.count());
    }
}

impl Letters {
    /// Parks a message that has no letter, or none any more. Without a key it gets the next.
    pub(crate) fn park_new(&mut self, key: Option<u64>, letter: Letter, cause: ParkCause) {
        self.counters.made[super::reason_index(letter.reason)] += 1;
        self.bytes += u64::from(letter.size);
        self.add_parked(ParkedLetter { key: key.unwrap_or(self.next_number), letter, cause });
        self.next_number += u64::from(key.is_none());
    }

    /// Parks letters in flight. A refusal of one that was parked before ends the tries, since the next would be refused too.
    pub(crate) fn park(&mut self, ranges: &[SeqRange], cause: ParkCause) {
        for (number, letter) in self.answered(ranges) {
            let Some((key, _)) = self.parked.tried.remove(&number) else {
                self.add_parked(ParkedLetter { key: number, letter, cause });
                continue;
            };
            self.parked.rows.insert(ParkedLetter { key, letter, cause }.to_row());
            if cause.is_refusal() {
                self.parked.tries_left = 0;
            }
        }
    }

    /// Has each parked message tried once, beginning where the last tries have ended.
    pub(crate) fn try_parked(&mut self) {
        self.parked.tries_left = self.parked.count();
    }

    /// Removes a parked message that an operator takes.
    pub(crate) fn take_parked(&mut self, key: u64) -> Option<ParkedLetter> {
        let parked = self.parked.remove(key)?;
        self.counters.settled += 1;
        self.bytes -= u64::from(parked.letter.size);
        Some(parked)
    }

    /// Drops the oldest parked message that is not in flight.
    pub(crate) fn drop_oldest_parked(&mut self) -> Option<Letter> {
        let (oldest, _) = self.parked.rows.first_key()?;
        let ParkedLetter { letter, .. } = self.parked.remove(oldest)?;
        self.counters.dropped += 1;
        self.bytes -= u64::from(letter.size);
        Some(letter)
    }

    /// Makes a letter of the next parked message that is to be tried, and returns it with its number.
    pub(super) fn begin_try(&mut self) -> Option<(u64, Letter)> {
        if !self.parked.has_one_to_try() {
            return None;
        }
        let parked = &mut self.parked;
        let next = parked.iter_from(parked.next_try).next().or_else(|| parked.iter_from(0).next());
        let ParkedLetter { key, letter, cause } = next?;
        parked.rows.remove((key, letter.index));
        parked.next_try = if parked.iter_from(key).next().is_some() { key + 1 } else { 0 };
        parked.tries_left -= 1;
        let number = self.next_number;
        parked.tried.insert(number, (key, cause));
        self.pending.insert(letter.to_row(number));
        self.next_number += 1;
        Some((number, letter))
    }

    /// Parks the letters in flight again that were parked before, and has all tried anew.
    pub(super) fn restart_tries(&mut self) {
        for (number, (key, cause)) in std::mem::take(&mut self.parked.tried) {
            let Some(row) = self.pending.remove_with_first(number) else { continue };
            self.parked.rows.insert(ParkedLetter { key, letter: Letter::from_row(row).1, cause }.to_row());
            self.parked.tries_left = (self.parked.tries_left + 1).min(self.parked.count());
        }
    }

    /// Returns the sum of the parked messages' body sizes, computed anew.
    pub(super) fn sum_parked(&self) -> u64 {
        let tried = self.parked.tried.keys().filter_map(|number| self.get(*number));
        self.parked.iter_from(0).map(|parked| parked.letter).chain(tried).map(|letter| u64::from(letter.size)).sum()
    }

    pub(super) fn check_parked(&self) -> Result<(), String> {
        let Parked { rows, tried, tries_left, bytes, .. } = &self.parked;
        rows.check()?;
        if *bytes != self.sum_parked() || *tries_left > self.parked.count() {
            return Err("sums of parked messages are wrong".to_owned());
        }
        let is_in_flight = |number: &u64| *number <= self.told_up_to && self.get(*number).is_some();
        let last = rows.last_key().map(|(key, _)| key).into_iter().chain(tried.values().map(|(key, _)| *key)).max();
        if !tried.keys().all(is_in_flight) || last.is_some_and(|last| last >= self.next_number) {
            return Err("a parked message has a wrong number".to_owned());
        }
        Ok(())
    }

    fn add_parked(&mut self, parked: ParkedLetter) {
        self.parked.bytes += u64::from(parked.letter.size);
        self.parked.rows.insert(parked.to_row());
        // Or it would use up the try of an older one.
        self.parked.tries_left += u64::from(self.parked.tries_left > 0);
    }
}

impl ParkedLetter {
    fn to_row(self) -> [u64; 7] {
        let mut row = self.letter.to_row(self.key);
        row[REASON] += REASONS * u64::from(self.cause.number());
        row
    }

    fn from_row(row: [u64; 7]) -> Self {
        let (key, letter) = Letter::from_row(row);
        ParkedLetter { key, letter, cause: ParkCause::ALL[number::narrow::<usize>(row[REASON] / REASONS)] }
    }
}
