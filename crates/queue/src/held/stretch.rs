//! The held messages of a stretch of delivery numbers.
//!
//! Recent deliveries lie in a dense deque, where a range of numbers is found without search. Holes at its front are
//! trimmed; when few messages stay held for long while many others pass, those few move to a tree, so that memory
//! follows how many messages are held and not how far apart their numbers are.

use std::collections::{BTreeMap, VecDeque};

use types::SeqRange;

use super::Taken;
use crate::number;

/// How many places the deque may have beyond twice its number of messages.
const HOLES_MAX: usize = 64;
/// A deque with more places than this gives its memory back when it is empty. Half a megabyte.
const KEPT_PLACES_MAX: usize = 16 * 1024;

/// Held messages by delivery number.
#[derive(Clone, Debug)]
pub(crate) struct Stretch {
    /// The messages with the latest numbers, one place for each; `None` where the message is not held any more. The
    /// last place is that of the number before `next_seq`.
    dense: VecDeque<Option<Taken>>,
    /// Held messages whose numbers come before those in the deque.
    sparse: BTreeMap<u64, Taken>,
    next_seq: u64,
    count: u64,
}

impl Default for Stretch {
    fn default() -> Self {
        Stretch { dense: VecDeque::new(), sparse: BTreeMap::new(), next_seq: 1, count: 0 }
    }
}

impl Stretch {
    /// Allocated memory, beside that of the value itself. Unit: bytes.
    pub(super) fn allocated(&self) -> usize {
        self.dense.capacity() * size_of::<Option<Taken>>() + self.sparse.len() * size_of::<(u64, Taken)>()
    }

    /// The messages that a consumer held when a snapshot was taken. Their numbers must be below `next_seq`.
    pub(super) fn restored(next_seq: u64, held: BTreeMap<u64, Taken>) -> Self {
        let count = number::count(held.len());
        Stretch { dense: VecDeque::new(), sparse: held, next_seq, count }
    }

    /// The delivery number that the next message gets.
    pub(super) fn next_seq(&self) -> u64 {
        self.next_seq
    }

    /// Number of held messages.
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    /// Makes room in memory for that many more messages.
    pub(super) fn reserve(&mut self, more: usize) {
        self.dense.reserve(more);
    }

    /// Adds a message under the next delivery number.
    pub(crate) fn push(&mut self, message: Taken) {
        self.dense.push_back(Some(message));
        self.next_seq += 1;
        self.count += 1;
    }

    /// Uses up delivery numbers for messages that the consumer does not hold.
    pub(super) fn skip(&mut self, count: u64) {
        self.next_seq += count;
        // The deque must end before `next_seq`: what it has becomes sparse.
        if !self.dense.is_empty() {
            self.spill_from(self.next_seq - count, 0);
        }
    }

    /// Removes the held messages in the range, and calls `on_message` with each. Numbers that are not held are passed
    /// over.
    pub(super) fn release(&mut self, range: SeqRange, mut on_message: impl FnMut(&Taken)) {
        if range.first > range.last || self.count == 0 {
            return;
        }
        let dense_start = self.dense_start();
        if range.first < dense_start {
            while let Some((&seq, _)) = self.sparse.range(range.first..=range.last).next() {
                let message = self.sparse.remove(&seq).expect("it was just found");
                self.count -= 1;
                on_message(&message);
            }
        }
        if range.last >= dense_start && range.first < self.next_seq && !self.dense.is_empty() {
            self.release_dense(range, dense_start, on_message);
        }
        self.tidy();
    }

    fn release_dense(&mut self, range: SeqRange, start: u64, mut on_message: impl FnMut(&Taken)) {
        let from = place(range.first.max(start) - start);
        let to = place(range.last.min(self.next_seq - 1) - start);
        let mut released = 0;
        if from == 0 {
            for message in self.dense.drain(..=to).flatten() {
                released += 1;
                on_message(&message);
            }
        } else {
            for message in self.dense.range_mut(from..=to).filter_map(Option::take) {
                released += 1;
                on_message(&message);
            }
        }
        self.count -= released;
    }

    /// Removes the message with the lowest number.
    pub(crate) fn pop_first(&mut self) -> Option<Taken> {
        let (seq, message) = self.iter().next().map(|(seq, message)| (seq, *message))?;
        self.release(SeqRange::one(seq), |_| ());
        Some(message)
    }

    /// The held message with that delivery number.
    pub(super) fn get_mut(&mut self, seq: u64) -> Option<&mut Taken> {
        match seq.checked_sub(self.dense_start()) {
            Some(at) => self.dense.get_mut(usize::try_from(at).ok()?)?.as_mut(),
            None => self.sparse.get_mut(&seq),
        }
    }

    /// All held messages with their delivery numbers, ascending.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &Taken)> {
        let dense = (self.dense_start()..).zip(&self.dense).filter_map(|(seq, held)| Some((seq, held.as_ref()?)));
        self.sparse.iter().map(|(seq, held)| (*seq, held)).chain(dense)
    }

    /// The held messages from a delivery number on, ascending.
    pub(super) fn from(&self, first: u64) -> impl Iterator<Item = (u64, &Taken)> {
        let start = self.dense_start();
        let skipped = place(first.saturating_sub(start)).min(self.dense.len());
        let places = (start + number::count(skipped)..).zip(self.dense.range(skipped..));
        let dense = places.filter_map(|(seq, held)| Some((seq, held.as_ref()?)));
        self.sparse.range(first..).map(|(seq, held)| (*seq, held)).chain(dense)
    }

    /// Checks the counts and the bounds of the deque.
    pub(super) fn check(&self) -> Result<(), String> {
        let held = number::count(self.iter().count());
        if held != self.count {
            return Err(format!("{} messages are counted as held, {held} are", self.count));
        }
        if let Some((last, _)) = self.sparse.last_key_value()
            && *last >= self.dense_start()
        {
            return Err(format!("sparse number {last} is not before the dense ones"));
        }
        if self.dense.len() > HOLES_MAX + 2 * self.dense_held() {
            return Err(format!("{} places for {held} held messages", self.dense.len()));
        }
        Ok(())
    }

    fn dense_start(&self) -> u64 {
        self.next_seq - number::count(self.dense.len())
    }

    fn dense_held(&self) -> usize {
        place(self.count) - self.sparse.len()
    }

    fn tidy(&mut self) {
        if self.count == 0 {
            self.dense.clear();
            if self.dense.capacity() > KEPT_PLACES_MAX {
                self.dense = VecDeque::new();
            }
            return;
        }
        while let Some(None) = self.dense.front() {
            self.dense.pop_front();
        }
        let held = self.dense_held();
        if self.dense.len() > HOLES_MAX + 2 * held {
            self.spill_from(self.next_seq, HOLES_MAX);
        }
    }

    /// Moves messages from the deque's front to the tree until the deque has at most `holes_max` places more than twice
    /// its messages. The deque ends before `end`.
    fn spill_from(&mut self, end: u64, holes_max: usize) {
        let mut held = self.dense_held();
        let mut seq = end - number::count(self.dense.len());
        while holes_max == 0 || self.dense.len() > holes_max + 2 * held {
            let Some(place) = self.dense.pop_front() else { break };
            if let Some(message) = place {
                self.sparse.insert(seq, message);
                held -= 1;
            }
            seq += 1;
        }
    }
}

fn place(offset: u64) -> usize {
    usize::try_from(offset).expect("a place in memory")
}
