//! The messages that one consumer holds, by delivery number.
//!
//! A consumer without a prefetch may hold millions. They lie in [stretches](stretch) that clones share, so that neither a
//! checkpoint nor a large return has to copy them.

mod stretch;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use types::{MessageRef, SeqRange, Timestamp};

pub(crate) use self::stretch::Stretch;
use crate::{Delivered, backlog::Piece, number, pile::Pile};

/// A stretch with this many messages takes no more. Copying one takes about a tenth of a millisecond.
pub(crate) const STRETCH_MESSAGES: u64 = 16 * 1024;

/// Marks an interrupted message in the column of its priority.
pub(crate) const INTERRUPTED: u64 = 256;
/// Is added to that column for each counted return.
pub(crate) const RETURNED: u64 = 512;

/// A message by itself: held by a consumer, or loose in its lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Taken {
    /// Index of the message's log entry.
    pub(crate) index: u64,
    /// The message's place in the queue: messages that came earlier have smaller positions.
    pub(crate) position: u64,
    /// The slot in the entry's blob.
    pub(crate) slot: u32,
    /// Size of the body. Unit: bytes.
    pub(crate) size: u32,
    /// When the message's time to live is over.
    pub(crate) expires_at: Timestamp,
    /// Number of the message's deliveries that failed.
    pub(crate) delivery_count: u32,
    /// The message's priority.
    pub(crate) priority: u8,
    /// Whether the message was delivered before.
    pub(crate) redelivered: bool,
    /// Set once the broker has interrupted a delivery, which is not counted. From data format 5 on.
    pub(crate) is_interrupted: bool,
    /// Its first returns, in a queue that then lets others pass it. From data format 5 on.
    pub(crate) returns: u8,
}

const _: () = assert!(size_of::<Option<Taken>>() == 40);

impl Taken {
    /// Number of columns in the row of a message.
    pub(crate) const COLUMNS: usize = 7;

    /// The message as a row: ordered by position, with the time of expiry plus one as its deadline.
    pub(crate) fn to_row(self) -> [u64; Self::COLUMNS] {
        let Taken { index, position, slot, size, expires_at, delivery_count, redelivered, .. } = self;
        let count_and_flag = u64::from(delivery_count) * 2 + u64::from(redelivered);
        [
            position,
            index,
            expires_at.0.wrapping_add(1),
            slot.into(),
            size.into(),
            count_and_flag,
            self.priority_and_flag(),
        ]
    }

    /// Returns the priority, plus [`INTERRUPTED`] if it is, and [`RETURNED`] for each return.
    pub(crate) fn priority_and_flag(&self) -> u64 {
        u64::from(self.priority) + u64::from(self.is_interrupted) * INTERRUPTED + u64::from(self.returns) * RETURNED
    }

    /// Undoes [`Taken::to_row`].
    pub(crate) fn from_row(
        [position, index, expiry, slot, size, count_and_flag, priority]: [u64; Self::COLUMNS],
    ) -> Self {
        Taken {
            index,
            position,
            slot: number::narrow(slot),
            size: number::narrow(size),
            expires_at: Timestamp(expiry.wrapping_sub(1)),
            delivery_count: number::narrow(count_and_flag / 2),
            priority: number::narrow(priority % INTERRUPTED),
            redelivered: count_and_flag % 2 == 1,
            is_interrupted: priority & INTERRUPTED != 0,
            returns: number::narrow(priority / RETURNED),
        }
    }

    /// The message of a piece that is `at` places after its first.
    pub(crate) fn of_piece(piece: &Piece<'_>, at: u32) -> Self {
        Taken {
            index: piece.index,
            position: piece.position + u64::from(at),
            slot: piece.first_slot + at,
            size: piece.size(at),
            expires_at: piece.expires_at,
            delivery_count: 0,
            priority: piece.priority,
            redelivered: false,
            is_interrupted: false,
            returns: 0,
        }
    }

    /// Where the message's record lies.
    pub(crate) fn message(&self) -> MessageRef {
        MessageRef { index: self.index, slot: self.slot }
    }

    /// The message as it is delivered to a consumer.
    pub(crate) fn delivered(&self) -> Delivered {
        let Taken { size, redelivered, delivery_count, is_interrupted, .. } = *self;
        Delivered { message: self.message(), size, redelivered, delivery_count, is_interrupted }
    }
}

/// The messages that one consumer holds, by delivery number.
#[derive(Clone, Debug, Default)]
pub(crate) struct HeldMessages {
    /// `None` while the latest stretch has all messages, as it has for any consumer with a usual prefetch.
    earlier: Option<Box<Earlier>>,
    latest: Stretch,
}

/// The stretches that take no more messages.
#[derive(Clone, Debug, Default)]
struct Earlier {
    /// Ascending. None is empty.
    stretches: VecDeque<Arc<Stretch>>,
    count: u64,
}

impl Earlier {
    /// Returns the place of the stretch in which a number would be.
    fn place_of(&self, seq: u64) -> usize {
        self.stretches.partition_point(|stretch| stretch.next_seq() <= seq)
    }

    /// Calls `change` with each stretch that may have messages in the range, and keeps what it returns unless that is empty.
    fn change(&mut self, range: SeqRange, mut change: impl FnMut(Arc<Stretch>) -> Arc<Stretch>) {
        let mut at = self.place_of(range.first);
        while let Some(stretch) = self.stretches.remove(at) {
            let is_last = stretch.next_seq() > range.last;
            self.count -= stretch.count();
            let stretch = change(stretch);
            self.count += stretch.count();
            if stretch.count() > 0 {
                self.stretches.insert(at, stretch);
                at += 1;
            }
            if is_last {
                break;
            }
        }
    }
}

impl HeldMessages {
    /// Allocated memory, beside that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        self.stretches_from(0).map(Stretch::allocated).sum()
    }

    /// The messages that a consumer held when a snapshot was taken. Their numbers must be below `next_seq`.
    pub(crate) fn restored(next_seq: u64, held: BTreeMap<u64, Taken>) -> Self {
        let mut restored = HeldMessages::default();
        let mut rest = held.into_iter();
        while number::count(rest.len()) > STRETCH_MESSAGES {
            let full: BTreeMap<u64, Taken> = rest.by_ref().take(number::narrow(STRETCH_MESSAGES)).collect();
            let end = full.last_key_value().map_or(0, |(last, _)| last + 1);
            restored.latest = Stretch::restored(end, full);
            restored.close_stretch();
        }
        restored.latest = Stretch::restored(next_seq, rest.collect());
        restored
    }

    /// The delivery number that the next message gets.
    pub(crate) fn next_seq(&self) -> u64 {
        self.latest.next_seq()
    }

    /// The lowest delivery number that is held.
    pub(crate) fn first(&self) -> Option<u64> {
        let earliest = self.earlier.as_ref().and_then(|earlier| earlier.stretches.front());
        earliest.map_or(&self.latest, Arc::as_ref).iter().next().map(|(seq, _)| seq)
    }

    /// Number of held messages.
    pub(crate) fn count(&self) -> u64 {
        self.latest.count() + self.earlier.as_ref().map_or(0, |earlier| earlier.count)
    }

    /// Number of held messages in a range.
    pub(crate) fn count_in(&self, range: SeqRange) -> u64 {
        let mut count = 0;
        for stretch in self.stretches_from(range.first) {
            if lies_in(stretch, range) {
                count += stretch.count();
            } else {
                count += number::count(stretch.from(range.first).take_while(|(seq, _)| *seq <= range.last).count());
            }
            if stretch.next_seq() > range.last {
                break;
            }
        }
        count
    }

    /// Makes room in memory for that many more messages.
    pub(crate) fn reserve(&mut self, more: usize) {
        self.latest.reserve(more.min(number::narrow(STRETCH_MESSAGES.saturating_sub(self.latest.count()))));
    }

    /// Adds a message under the next delivery number.
    #[inline]
    pub(crate) fn push(&mut self, message: Taken) {
        if self.latest.count() >= STRETCH_MESSAGES {
            self.close_stretch();
        }
        self.latest.push(message);
    }

    /// Uses up delivery numbers for messages that the consumer does not hold.
    pub(crate) fn skip(&mut self, count: u64) {
        self.latest.skip(count);
    }

    /// Removes the held messages in the range, and calls `on_message` with each. Numbers that are not held are passed
    /// over.
    pub(crate) fn release(&mut self, range: SeqRange, mut on_message: impl FnMut(&Taken)) {
        if let Some(earlier) = &mut self.earlier {
            earlier.change(range, |mut stretch| {
                Arc::make_mut(&mut stretch).release(range, &mut on_message);
                stretch
            });
            self.earlier.take_if(|earlier| earlier.count == 0);
        }
        self.latest.release(range, on_message);
    }

    /// Removes the held messages in the range, without looking at those of stretches that lie wholly in it.
    pub(crate) fn take(&mut self, range: SeqRange) -> Pile {
        let mut pile = Pile::default();
        if let Some(earlier) = &mut self.earlier {
            earlier.change(range, |mut stretch| {
                if lies_in(&stretch, range) {
                    pile.add_held(std::mem::take(&mut stretch));
                } else {
                    Arc::make_mut(&mut stretch).release(range, |message| pile.push(*message));
                }
                stretch
            });
            self.earlier.take_if(|earlier| earlier.count == 0);
        }
        if lies_in(&self.latest, range) {
            let next = Stretch::restored(self.latest.next_seq(), BTreeMap::new());
            pile.add_held(Arc::new(std::mem::replace(&mut self.latest, next)));
        } else {
            self.latest.release(range, |message| pile.push(*message));
        }
        pile
    }

    /// The held message with that delivery number.
    pub(crate) fn get_mut(&mut self, seq: u64) -> Option<&mut Taken> {
        let Some(earlier) = &mut self.earlier else { return self.latest.get_mut(seq) };
        let at = earlier.place_of(seq);
        earlier.stretches.get_mut(at).map_or(&mut self.latest, Arc::make_mut).get_mut(seq)
    }

    /// All held messages with their delivery numbers, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &Taken)> {
        self.from(0)
    }

    /// The held messages from a delivery number on, ascending.
    pub(crate) fn from(&self, first: u64) -> impl Iterator<Item = (u64, &Taken)> {
        self.stretches_from(first).flat_map(move |stretch| stretch.from(first))
    }

    /// Checks the counts and the bounds of each stretch.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.stretches_from(0).try_for_each(Stretch::check)?;
        if self.stretches_from(0).map(Stretch::count).sum::<u64>() != self.count() {
            return Err("the stretches of held messages are miscounted".to_owned());
        }
        Ok(())
    }

    fn stretches_from(&self, first: u64) -> impl Iterator<Item = &Stretch> {
        let earlier = self.earlier.iter().flat_map(move |earlier| earlier.stretches.range(earlier.place_of(first)..));
        earlier.map(Arc::as_ref).chain([&self.latest])
    }

    #[cold]
    fn close_stretch(&mut self) {
        let next = Stretch::restored(self.latest.next_seq(), BTreeMap::new());
        let earlier = self.earlier.get_or_insert_default();
        earlier.count += self.latest.count();
        earlier.stretches.push_back(Arc::new(std::mem::replace(&mut self.latest, next)));
    }
}

/// Returns whether the numbers of a stretch show that all its messages are in the range.
fn lies_in(stretch: &Stretch, range: SeqRange) -> bool {
    let first = stretch.iter().next().map(|(seq, _)| seq);
    first >= Some(range.first) && stretch.next_seq() - 1 <= range.last
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(position: u64) -> Taken {
        let expires_at = Timestamp(u64::MAX);
        let (slot, size, delivery_count, priority) = (0, 1, 0, 0);
        Taken {
            index: position,
            position,
            slot,
            size,
            expires_at,
            delivery_count,
            priority,
            redelivered: false,
            is_interrupted: false,
            returns: 0,
        }
    }

    fn holding(count: u64) -> HeldMessages {
        let mut held = HeldMessages::default();
        for position in 1..=count {
            held.push(message(position));
        }
        held
    }

    fn release(held: &mut HeldMessages, first: u64, last: u64) -> Vec<u64> {
        let mut released = Vec::new();
        held.release(SeqRange { first, last }, |message| released.push(message.position));
        held.check().unwrap();
        released
    }

    #[test]
    fn numbers_start_at_one_and_ranges_release_what_is_held_in_them() {
        let mut held = holding(10);
        assert_eq!(release(&mut held, 3, 5), [3, 4, 5]);
        assert_eq!(release(&mut held, 0, 4), [1, 2]);
        assert_eq!(release(&mut held, 5, 7), [6, 7]);
        assert_eq!(release(&mut held, 9, u64::MAX), [9, 10]);
        assert_eq!(release(&mut held, 0, u64::MAX), [8]);
        assert_eq!(release(&mut held, 0, u64::MAX), []);
        assert_eq!((held.count(), held.next_seq()), (0, 11));
    }

    #[test]
    fn a_range_that_ends_before_it_starts_releases_nothing() {
        let mut held = holding(3);
        assert_eq!(release(&mut held, 3, 1), []);
        assert_eq!(release(&mut held, u64::MAX, 0), []);
        assert_eq!(held.count(), 3);
    }

    #[test]
    fn one_message_held_for_ever_does_not_keep_memory_for_those_after_it() {
        let mut held = holding(1);
        for seq in 2..10_000 {
            held.push(message(seq));
            assert_eq!(release(&mut held, seq, seq), [seq]);
        }
        assert!(held.allocated() < 200 * size_of::<Taken>());
        assert_eq!(held.iter().map(|(seq, _)| seq).collect::<Vec<_>>(), [1]);
        assert_eq!(release(&mut held, 1, 1), [1]);
    }

    #[test]
    fn numbers_of_deliveries_that_are_not_held_are_passed_over() {
        let mut held = holding(2);
        held.skip(3);
        held.push(message(6));
        held.check().unwrap();
        assert_eq!(held.iter().map(|(seq, _)| seq).collect::<Vec<_>>(), [1, 2, 6]);
        assert_eq!(held.from(2).map(|(seq, _)| seq).collect::<Vec<_>>(), [2, 6]);
        assert_eq!(held.from(6).count() + held.from(7).count() + held.from(u64::MAX).count(), 1);
        assert_eq!(release(&mut held, 2, 6), [2, 6]);
        held.skip(1);
        assert_eq!(held.next_seq(), 8);
    }

    #[test]
    fn restored_messages_are_released_like_others() {
        let mut held = HeldMessages::restored(9, [(2, message(2)), (5, message(5))].into());
        held.push(message(9));
        held.check().unwrap();
        assert_eq!(release(&mut held, 3, 9), [5, 9]);
        assert_eq!(release(&mut held, 1, 2), [2]);
    }

    #[test]
    fn ranges_cross_stretches_and_a_clone_keeps_what_it_had() {
        let (one, all) = (STRETCH_MESSAGES, 4 * STRETCH_MESSAGES + 5);
        let mut held = holding(all);
        let restored = HeldMessages::restored(all + 1, held.iter().map(|(seq, message)| (seq, *message)).collect());
        for mut held in [held.clone(), restored] {
            assert_eq!(release(&mut held, one, one + 1), [one, one + 1]);
            assert_eq!(held.from(one - 1).map(|(seq, _)| seq).take(2).collect::<Vec<_>>(), [one - 1, one + 2]);
            assert_eq!(held.get_mut(2 * one).map(|message| message.position), Some(2 * one));
            let range = SeqRange { first: one - 1, last: all - 1 };
            assert_eq!(held.count_in(range), all - one - 1);
            let pile = held.take(range);
            assert!(pile.messages().map(|message| message.position).eq([one - 1].into_iter().chain(one + 2..all)));
            held.check().unwrap();
            assert!(held.iter().map(|(seq, _)| seq).eq((1..one - 1).chain([all])));
        }
        assert!(release(&mut held, 0, u64::MAX).into_iter().eq(1..=all));
    }
}
