//! The dead letters of one queue: numbered as their messages die, sent to the leader's node within a window, and kept
//! until they have reached all their target queues. Those that have nowhere to go are [parked].

mod parked;
mod runs;

use std::collections::VecDeque;

use capabilities::DataFormat;
use types::{MessageRef, QueueId, SeqRange, Timestamp};

use crate::{
    DeadLetter, DeadLetters, DeathReason, Reference,
    format::Rule,
    frozen::{Budget, LETTER_RETRY_MS, LETTER_WINDOW, LETTER_WINDOW_BYTES, STEP_MESSAGES},
    held::Taken,
    lanes::Portion,
    live::Releaser,
    machine::NEVER,
    number,
    remains::Remains,
    rows::Rows,
};
pub(crate) use parked::ParkedLetter;
use parked::{Parked, REASONS};
use runs::Run;

/// Shorter runs take less memory as rows.
const RUN_LETTERS_MIN: u32 = 4;

/// The dead letters of a queue.
#[derive(Clone, Debug)]
pub(crate) struct Letters {
    /// The number that the next letter gets.
    pub(crate) next_number: u64,
    /// The highest number of the letters that were sent to the leader's node.
    pub(crate) told_up_to: u64,
    /// Letters that are on their way or have yet to be sent, by number.
    pending: Rows<7>,
    /// More letters that have yet to be sent, by number, and how many they are.
    runs: VecDeque<Run>,
    in_runs: u64,
    /// Letters that could not be delivered, with the time at which they get a new number, ascending.
    pub(crate) retries: VecDeque<(Timestamp, Letter)>,
    /// Letters whose bodies are lost. They get new numbers when those are found.
    pub(crate) withheld: Vec<Letter>,
    pub(crate) parked: Parked,
    /// How often each thing has happened to the queue's dead letters.
    pub(crate) counters: LetterCounters,
    bytes: u64,
    withheld_bytes: u64,
    outstanding: u64,
    outstanding_bytes: u64,
}

/// How often each thing has happened to a queue's dead letters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LetterCounters {
    /// Letters that were made, by [`reason_index`].
    pub(crate) made: [u64; 4],
    /// Letters that have reached all their target queues, had none, or were taken by an operator.
    pub(crate) settled: u64,
    /// Letters that were purged, or were parked beyond a limit.
    pub(crate) dropped: u64,
}

/// A dead letter: a message that has died in the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Letter {
    /// Index of the message's log entry.
    pub(crate) index: u64,
    /// When the message died.
    pub(crate) died_at: Timestamp,
    /// The slot in the entry's blob.
    pub(crate) slot: u32,
    /// Size of the body. Unit: bytes.
    pub(crate) size: u32,
    /// Number of the message's deliveries that had failed.
    pub(crate) delivery_count: u32,
    /// Why the message died.
    pub(crate) reason: DeathReason,
}

const _: () = assert!(size_of::<Letter>() == 32);

impl Default for Letters {
    fn default() -> Self {
        Letters {
            next_number: 1,
            told_up_to: 0,
            pending: Rows::default(),
            runs: VecDeque::new(),
            in_runs: 0,
            retries: VecDeque::new(),
            withheld: Vec::new(),
            parked: Parked::default(),
            counters: LetterCounters::default(),
            bytes: 0,
            withheld_bytes: 0,
            outstanding: 0,
            outstanding_bytes: 0,
        }
    }
}

impl Letters {
    /// Allocated memory, with that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        size_of::<Self>()
            + self.pending.allocated()
            + self.parked.rows.allocated()
            + crate::stats::memory::sum(self.runs.iter(), Run::allocated)
            + self.retries.capacity() * size_of::<(Timestamp, Letter)>()
            + self.withheld.capacity() * size_of::<Letter>()
    }

    /// Number of letters, on their way, waiting or parked.
    pub(crate) fn count(&self) -> u64 {
        let unnumbered = number::count(self.retries.len() + self.withheld.len());
        self.pending.len() + self.in_runs + self.parked.rows.len() + unnumbered
    }

    /// Sum of the letters' body sizes. Unit: bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Number of letters that are neither withheld nor parked, and the sum of their body sizes.
    pub(crate) fn deliverable(&self) -> (u64, u64) {
        let count = self.count() - number::count(self.withheld.len()) - self.parked.count();
        (count, self.bytes - self.withheld_bytes - self.parked.bytes)
    }

    /// The letters that are on their way or have yet to be sent, with their numbers, ascending.
    pub(crate) fn pending(&self) -> impl Iterator<Item = (u64, Letter)> + '_ {
        self.pending_from(0)
    }

    /// Returns a letter that is on its way or has yet to be sent.
    pub(crate) fn get(&self, number: u64) -> Option<Letter> {
        let (found, letter) = self.pending_from(number).next()?;
        (found == number).then_some(letter)
    }

    /// Adds a letter from a snapshot. Returns false when its number is not above those of the others.
    pub(crate) fn restore(&mut self, number: u64, letter: &Letter) -> bool {
        self.pending.last_key().is_none_or(|(last, _)| last < number) && self.pending.insert(letter.to_row(number))
    }

    /// Makes dead letters of messages.
    pub(crate) fn add(&mut self, messages: &Portion<'_>, reason: DeathReason, now: Timestamp) {
        self.counters.made[reason_index(reason)] += messages.count();
        match messages {
            Portion::One(message) => self.push(letter(message, reason, now)),
            Portion::Piece(piece) if piece.count >= RUN_LETTERS_MIN => {
                self.runs.push_back(Run::new(self.next_number, letter(&Taken::of_piece(piece, 0), reason, now), piece));
                self.next_number += u64::from(piece.count);
                self.in_runs += u64::from(piece.count);
                self.bytes += piece.bytes();
            }
            Portion::Piece(piece) => {
                for at in 0..piece.count {
                    self.push(letter(&Taken::of_piece(piece, at), reason, now));
                }
            }
        }
    }

    /// Whether there are letters to send to the leader's node, and room for them in the window.
    pub(crate) fn has_news(&self) -> bool {
        let has_unsent = self.in_runs > 0 || self.pending.last_key().is_some_and(|(last, _)| last > self.told_up_to);
        (has_unsent || self.parked.has_one_to_try()) && self.has_room()
    }

    /// Adds to `out` the next letters to send to the leader's node, as far as the window goes. New ones come before parked
    /// ones. `are_kept` is set unless those that cannot be delivered are dropped.
    pub(crate) fn tell(&mut self, queue: QueueId, are_kept: bool, out: &mut Vec<DeadLetters>) {
        if !self.has_news() {
            return;
        }
        let window_end = self.unsent().take(number::narrow(LETTER_WINDOW)).last();
        self.unpack_runs(window_end.map_or(0, |(number, _)| number));
        let mut messages = Vec::new();
        for (number, letter) in self.pending.iter_from(self.told_up_to + 1).map(Letter::from_row) {
            if !self.has_room() {
                break;
            }
            messages.push(self.as_told(number, &letter));
            self.outstanding += 1;
            self.outstanding_bytes += u64::from(letter.size);
            self.told_up_to = number;
        }
        while self.has_room()
            && let Some((number, letter)) = self.begin_try()
        {
            messages.push(self.as_told(number, &letter));
            self.outstanding += 1;
            self.outstanding_bytes += u64::from(letter.size);
            self.told_up_to = number;
        }
        out.push(self.batch(queue, are_kept, messages));
    }

    /// The letters that were sent to the leader's node and not answered yet.
    pub(crate) fn told(&self, queue: QueueId, are_kept: bool) -> Option<DeadLetters> {
        let messages = Vec::from_iter(self.in_flight().map(|(number, letter)| self.as_told(number, &letter)));
        (!messages.is_empty()).then(|| self.batch(queue, are_kept, messages))
    }

    /// Removes letters that have reached all their target queues, or that have none, and calls `on_letter` with each.
    pub(crate) fn settle(&mut self, ranges: &[SeqRange], mut on_letter: impl FnMut(&Letter)) {
        for (number, letter) in self.answered(ranges) {
            self.parked.forget_try(number, &letter);
            self.counters.settled += 1;
            self.bytes -= u64::from(letter.size);
            on_letter(&letter);
        }
    }

    /// Takes back letters that could not be delivered, to be sent again later. Returns when the first of all such
    /// letters is due.
    pub(crate) fn retry(&mut self, ranges: &[SeqRange], now: Timestamp) -> Timestamp {
        let due = now.plus_ms(LETTER_RETRY_MS);
        for (number, letter) in self.answered(ranges) {
            self.parked.forget_try(number, &letter);
            self.retries.push_back((due, letter));
        }
        self.next_due()
    }

    /// When the first letter that could not be delivered gets a new number.
    pub(crate) fn next_due(&self) -> Timestamp {
        self.retries.front().map_or(NEVER, |(due, _)| *due)
    }

    /// Gives new numbers to letters that have waited long enough, at most `budget` of them.
    pub(crate) fn due(&mut self, now: Timestamp, budget: &mut Budget) {
        while budget.has_some()
            && self.next_due() <= now
            && let Some((_, letter)) = self.retries.pop_front()
        {
            budget.spend(1);
            self.bytes -= u64::from(letter.size);
            self.push(letter);
        }
    }

    /// Returns the letters that are neither in flight, nor withheld, nor parked.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = Letter> + '_ {
        self.unsent().map(|(_, letter)| letter).chain(self.retries.iter().map(|(_, letter)| *letter))
    }

    /// Withholds the waiting letters of the log entries for which `is_lost` holds.
    pub(crate) fn withhold(&mut self, is_lost: impl Fn(u64) -> bool) {
        self.unpack_runs(u64::MAX);
        self.withheld.extend(self.retries.iter().map(|(_, letter)| *letter).filter(|letter| is_lost(letter.index)));
        self.retries.retain(|(_, letter)| !is_lost(letter.index));
        let unsent: Vec<(u64, Letter)> = self.unsent().filter(|(_, letter)| is_lost(letter.index)).collect();
        for (number, letter) in unsent {
            self.pending.remove((number, letter.index));
            self.withheld.push(letter);
        }
        self.sum_withheld();
    }

    /// Gives new numbers to the withheld letters of the log entries for which `is_found` holds.
    pub(crate) fn release(&mut self, is_found: impl Fn(u64) -> bool) {
        for letter in std::mem::take(&mut self.withheld) {
            if is_found(letter.index) {
                self.bytes -= u64::from(letter.size);
                self.push(letter);
            } else {
                self.withheld.push(letter);
            }
        }
        self.sum_withheld();
    }

    /// Gives the pending letters new numbers from at least `first` on, and has them all sent again.
    pub(crate) fn renumber_from(&mut self, first: u64) {
        self.unpack_runs(u64::MAX);
        self.restart_tries();
        self.next_number = self.next_number.max(first);
        self.told_up_to = self.next_number - 1;
        for (_, letter) in std::mem::take(&mut self.pending).iter().map(Letter::from_row) {
            self.push(letter);
        }
        (self.bytes, self.outstanding, self.outstanding_bytes) = self.sums();
    }

    /// Drops all letters, and releases them. Very many are left to `remains`.
    pub(crate) fn clear(&mut self, format: DataFormat, releaser: &mut Releaser<'_>, remains: &mut Remains) {
        let counters = LetterCounters { dropped: self.counters.dropped + self.count(), ..self.counters };
        let (next_number, told_up_to) = (self.next_number, self.next_number - 1);
        let mut all = std::mem::replace(self, Letters { next_number, told_up_to, counters, ..Letters::default() });
        if all.count() <= STEP_MESSAGES.get() || !format.has(Rule::BoundedCommands) {
            return all.for_each_reference(|slots| releaser.release(slots.index, slots.count));
        }
        let unnumbered = all.retries.iter().map(|(_, letter)| letter).chain(&all.withheld);
        unnumbered.for_each(|letter| releaser.release(letter.index, 1));
        let parked = Letters { pending: std::mem::take(&mut all.parked.rows), ..Letters::default() };
        remains.add_letters(all);
        remains.add_letters(parked);
    }

    /// Drops the letters of the log entries for which `is_dropped` holds, and calls `release` with the index of each. Returns
    /// their number.
    pub(crate) fn drop_entries(&mut self, is_dropped: impl Fn(u64) -> bool, release: impl FnMut(u64)) -> u64 {
        self.unpack_runs(u64::MAX);
        let before = self.count();
        self.all().map(|letter| letter.index).filter(|index| is_dropped(*index)).for_each(release);
        let pending: Vec<(u64, Letter)> = self.pending().filter(|(_, letter)| is_dropped(letter.index)).collect();
        for (number, letter) in pending {
            self.pending.remove((number, letter.index));
            self.parked.forget_try(number, &letter);
        }
        for parked in Vec::from_iter(self.parked.iter_from(0).filter(|parked| is_dropped(parked.letter.index))) {
            self.parked.remove(parked.key);
        }
        self.retries.retain(|(_, letter)| !is_dropped(letter.index));
        self.withheld.retain(|letter| !is_dropped(letter.index));
        (self.bytes, self.outstanding, self.outstanding_bytes) = self.sums();
        self.sum_withheld();
        let dropped = before - self.count();
        self.counters.dropped += dropped;
        dropped
    }

    /// Calls `on_reference` with the slot of each letter.
    pub(crate) fn for_each_reference(&self, mut on_reference: impl FnMut(Reference)) {
        self.all().for_each(|letter| on_reference(Reference::one(letter.index, letter.slot, letter.size)));
    }

    /// Computes the sums that a snapshot leaves out.
    pub(crate) fn restored(mut self) -> Self {
        (self.bytes, self.outstanding, self.outstanding_bytes) = self.sums();
        self.sum_withheld();
        self.parked.bytes = self.sum_parked();
        self
    }

    /// Checks the sums, the counters and the numbers.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.pending.check()?;
        self.check_parked()?;
        if (self.bytes, self.outstanding, self.outstanding_bytes) != self.sums() {
            return Err("sums of dead letters are wrong".to_owned());
        }
        let counters = &self.counters;
        let parts = [self.count(), counters.settled, counters.dropped];
        let made = counters.made.into_iter().try_fold(0, u64::checked_add);
        if made.is_none() || made != parts.into_iter().try_fold(0, u64::checked_add) {
            return Err(format!("{made:?} dead letters came, but there are {parts:?}"));
        }
        let last = self.pending.last_key().map_or(0, |(last, _)| last);
        let has_zero = self.pending.first_key().is_some_and(|(first, _)| first == 0);
        if last >= self.next_number || self.told_up_to >= self.next_number || has_zero {
            return Err("a dead letter has a number that is still to come".to_owned());
        }
        if !self.retries.iter().is_sorted_by_key(|(due, _)| *due) {
            return Err("dead letters do not come again in order".to_owned());
        }
        Ok(())
    }

    fn has_room(&self) -> bool {
        self.outstanding < LETTER_WINDOW && self.outstanding_bytes < LETTER_WINDOW_BYTES
    }

    fn as_told(&self, number: u64, letter: &Letter) -> DeadLetter {
        let Letter { index, died_at, slot, delivery_count, reason, .. } = *letter;
        let parked = self.parked.tried.get(&number).map(|(_, cause)| *cause);
        DeadLetter { number, message: MessageRef { index, slot }, reason, died_at, delivery_count, parked }
    }

    fn batch(&self, queue: QueueId, are_kept: bool, messages: Vec<DeadLetter>) -> DeadLetters {
        DeadLetters { queue, messages, in_flight: are_kept.then(|| self.numbers_in_flight()) }
    }

    fn numbers_in_flight(&self) -> Vec<SeqRange> {
        let mut ranges: Vec<SeqRange> = Vec::new();
        for (number, _) in self.in_flight() {
            match ranges.last_mut() {
                Some(range) if range.last + 1 == number => range.last = number,
                Some(_) | None => ranges.push(SeqRange::one(number)),
            }
        }
        ranges
    }

    fn all(&self) -> impl Iterator<Item = Letter> + '_ {
        let kept = self.withheld.iter().copied().chain(self.parked.iter_from(0).map(|parked| parked.letter));
        self.in_flight().map(|(_, letter)| letter).chain(self.waiting()).chain(kept)
    }

    fn sum_withheld(&mut self) {
        self.withheld_bytes = self.withheld.iter().map(|letter| u64::from(letter.size)).sum();
    }

    fn unsent(&self) -> impl Iterator<Item = (u64, Letter)> + '_ {
        self.pending_from(self.told_up_to + 1)
    }

    /// Merges the rows and the runs from a number on.
    pub(crate) fn pending_from(&self, first: u64) -> impl Iterator<Item = (u64, Letter)> + '_ {
        let mut rows = self.pending.iter_from(first).map(Letter::from_row).peekable();
        let passed = self.runs.partition_point(|run| run.first_number + u64::from(run.count) <= first);
        let runs = self.runs.range(passed..).flat_map(Run::letters);
        let mut runs = runs.skip_while(move |(number, _)| *number < first).peekable();
        std::iter::from_fn(move || {
            let next_of_runs = runs.peek().map_or(u64::MAX, |(number, _)| *number);
            rows.next_if(|(number, _)| *number < next_of_runs).or_else(|| runs.next())
        })
    }

    /// Makes rows of the runs that begin at or before a number.
    fn unpack_runs(&mut self, up_to: u64) {
        while self.runs.front().is_some_and(|run| run.first_number <= up_to)
            && let Some(run) = self.runs.pop_front()
        {
            self.in_runs -= u64::from(run.count);
            for (number, letter) in run.letters() {
                self.pending.insert(letter.to_row(number));
            }
        }
    }

    fn in_flight(&self) -> impl Iterator<Item = (u64, Letter)> + '_ {
        self.pending().take_while(|(number, _)| *number <= self.told_up_to)
    }

    /// The body sizes of all letters, and the number and body sizes of those in flight.
    fn sums(&self) -> (u64, u64, u64) {
        let size = |letter: Letter| u64::from(letter.size);
        let in_flight_bytes = self.in_flight().map(|(_, letter)| size(letter)).sum();
        (self.all().map(size).sum(), number::count(self.in_flight().count()), in_flight_bytes)
    }

    fn push(&mut self, letter: Letter) {
        self.bytes += u64::from(letter.size);
        self.pending.insert(letter.to_row(self.next_number));
        self.next_number += 1;
    }

    /// Removes the letters in the ranges that were sent to the leader's node, and returns them with their numbers.
    fn answered(&mut self, ranges: &[SeqRange]) -> Vec<(u64, Letter)> {
        let mut answered = Vec::new();
        for range in ranges {
            let last = range.last.min(self.told_up_to);
            let (before, rows) = (answered.len(), self.pending.iter_from(range.first));
            answered.extend(rows.map(Letter::from_row).take_while(|(number, _)| *number <= last));
            for (number, letter) in &answered[before..] {
                self.pending.remove((*number, letter.index));
            }
        }
        self.outstanding -= number::count(answered.len());
        self.outstanding_bytes -= answered.iter().map(|(_, letter)| u64::from(letter.size)).sum::<u64>();
        answered
    }
}

impl Letter {
    fn to_row(self, number: u64) -> [u64; 7] {
        let Letter { index, died_at, slot, size, delivery_count, reason } = self;
        [number, index, died_at.0, slot.into(), size.into(), delivery_count.into(), number::count(reason_index(reason))]
    }

    fn from_row([number, index, died_at, slot, size, delivery_count, reason]: [u64; 7]) -> (u64, Self) {
        let [slot, size, delivery_count] = [slot, size, delivery_count].map(number::narrow);
        let reason = DeathReason::ALL[number::narrow::<usize>(reason % REASONS)];
        (number, Letter { index, died_at: Timestamp(died_at), slot, size, delivery_count, reason })
    }
}

/// The place of a reason in [`LetterCounters::made`], which is also its number in a snapshot.
pub(crate) fn reason_index(reason: DeathReason) -> usize {
    match reason {
        DeathReason::Rejected => 0,
        DeathReason::Expired | DeathReason::Will => 1,
        DeathReason::MaxLength => 2,
        DeathReason::DeliveryLimit => 3,
    }
}

/// Returns the letter for a message that has died.
pub(crate) fn letter(message: &Taken, reason: DeathReason, died_at: Timestamp) -> Letter {
    let Taken { index, slot, size, delivery_count, .. } = *message;
    Letter { index, died_at, slot, size, delivery_count, reason }
}
