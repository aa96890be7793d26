//! A chunk in flight: what is to happen when its answers come.

use std::sync::Arc;

use queue::SlotRange;
use smallvec::SmallVec;
use tokio::time::Instant;
use types::{Blob, GroupId, QueueId, SeqRange, ShortStr};

use crate::message::route::Route;

/// What a channel remembers of a chunk that it submitted.
#[derive(Debug)]
pub(crate) struct PendingChunk {
    /// Who answers.
    pub(crate) group: GroupId,
    /// What it weighs in the connection's bytes in flight.
    pub(crate) bytes: usize,
    /// Publishes that this group alone was given.
    pub(crate) confirms: Vec<Numbered>,
    /// Publishes that several groups were given.
    pub(crate) shared: Vec<SharedPart>,
    /// The exchanges of the messages that are to be confirmed, by ascending sequence numbers.
    exchanges: SmallVec<(SeqRange, ShortStr), 1>,
    /// A queue that publishes go to,
    queue: Option<QueueId>,
    /// and the others; some may be there several times.
    more_queues: Vec<QueueId>,
    /// Messages that are to come back when no queue takes them: the first run,
    mandatory: Option<Mandatory>,
    /// and the others.
    more_mandatory: Vec<Mandatory>,
    /// The messages, for those that no queue has taken.
    pub(crate) blob: Blob,
    /// Some cannot be routed anew: other queues have them, too, or they are stored otherwise than they came.
    pub(crate) is_final: bool,
    /// It has plain changes of a transaction's commit.
    pub(crate) is_commit: bool,
    /// It is an atomic step of a commit.
    pub(crate) is_step: bool,
    /// The positions, ascending, of the commands whose answers operations of the channel wait for, and which
    /// operations.
    pub(crate) expected: Vec<(usize, u64)>,
    /// The positions of the commands that stop deliveries, each with the number of its consumer.
    pub(crate) stops: Vec<(usize, u32)>,
    /// Set if it only has acks, which may wait for the group's next entry.
    pub(crate) may_wait: bool,
    /// When it was submitted. Only sessions that consume measure their commits.
    pub(crate) submitted_at: Option<Instant>,
}

/// Messages in consecutive slots of a chunk that are to come back when no queue takes them.
#[derive(Clone, Debug)]
pub(crate) struct Mandatory {
    /// Where they are.
    pub(crate) slots: SlotRange,
    /// Where they went, in all groups.
    pub(crate) route: Arc<Route>,
}

/// Publishes in consecutive slots of a chunk, with consecutive confirm sequence numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Numbered {
    /// The slot of the first.
    pub(crate) first_slot: u32,
    /// Their numbers.
    pub(crate) numbers: SeqRange,
}

/// Publishes of a chunk that belong to a record of the channel's [`SharedConfirms`](super::publishing::SharedConfirms).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SharedPart {
    /// The record's id.
    pub(crate) id: u64,
    /// The publishes.
    pub(crate) publishes: Numbered,
}

impl PendingChunk {
    pub(crate) fn has_publishes(&self) -> bool {
        self.queue.is_some()
    }

    /// Makes a chunk of which nothing is expected yet.
    pub(crate) fn new(group: GroupId) -> Self {
        PendingChunk {
            group,
            bytes: 0,
            confirms: Vec::new(),
            shared: Vec::new(),
            exchanges: SmallVec::new(),
            queue: None,
            more_queues: Vec::new(),
            mandatory: None,
            more_mandatory: Vec::new(),
            blob: Blob::default(),
            is_final: false,
            is_commit: false,
            is_step: false,
            expected: Vec::new(),
            stops: Vec::new(),
            may_wait: false,
            submitted_at: None,
        }
    }

    /// Notes the exchange of a message that is to be confirmed.
    #[inline]
    pub(crate) fn note_exchange(&mut self, number: u64, exchange: &ShortStr) {
        match self.exchanges.last_mut() {
            Some((numbers, last)) if last == exchange => numbers.last = number,
            _ => self.exchanges.push((SeqRange::one(number), exchange.compact())),
        }
    }

    /// Returns how many of these messages were published to each exchange.
    pub(crate) fn exchanges_of(&self, numbers: SeqRange) -> impl Iterator<Item = (&ShortStr, u64)> {
        let start = self.exchanges.partition_point(|(run, _)| run.last < numbers.first);
        let runs = self.exchanges[start..].iter().take_while(move |(run, _)| run.first <= numbers.last);
        runs.map(move |(run, exchange)| {
            let end = run.last.min(numbers.last) + 1;
            (exchange, end.saturating_sub(run.first.max(numbers.first)))
        })
    }

    /// Notes where publishes go.
    pub(crate) fn note_queues(&mut self, queues: impl Iterator<Item = QueueId>) {
        for queue in queues {
            if self.queue.is_none() {
                self.queue = Some(queue);
            } else if self.queue != Some(queue) && self.more_queues.last() != Some(&queue) {
                self.more_queues.push(queue);
            }
        }
    }

    /// Notes a message that is to come back when no queue takes it.
    pub(crate) fn note_mandatory(&mut self, slot: u32, route: &Arc<Route>) {
        let last = self.more_mandatory.last_mut().or(self.mandatory.as_mut());
        if let Some(Mandatory { slots, route: last }) = last
            && Arc::ptr_eq(last, route)
            && slots.first + slots.count == slot
        {
            slots.count += 1;
            return;
        }
        let run = Mandatory { slots: SlotRange { first: slot, count: 1 }, route: Arc::clone(route) };
        match self.mandatory {
            None => self.mandatory = Some(run),
            Some(_) => self.more_mandatory.push(run),
        }
    }

    /// Returns the messages that are to come back when no queue takes them, by slot.
    pub(crate) fn mandatory(&self) -> impl Iterator<Item = &Mandatory> {
        self.mandatory.iter().chain(&self.more_mandatory)
    }

    /// Returns whether the message in a slot is to come back when no queue takes it.
    pub(crate) fn is_mandatory(&self, slot: u32) -> bool {
        let before = &self.more_mandatory[..self.more_mandatory.partition_point(|run| run.slots.first <= slot)];
        before.last().or(self.mandatory.as_ref()).is_some_and(|run| run.has(slot))
    }

    /// Returns whether somebody waits for what becomes of its messages.
    pub(crate) fn is_told(&self) -> bool {
        self.has_confirms() || self.mandatory.is_some() || self.is_commit
    }

    /// Returns the queue that its messages go to, when there is only one.
    pub(crate) fn only_queue(&self) -> Option<QueueId> {
        self.queue.filter(|_| self.more_queues.is_empty())
    }

    /// Returns the confirm number of the message in a slot.
    pub(crate) fn number_of(&self, slot: u32) -> Option<u64> {
        let at = [SlotRange { first: slot, count: 1 }];
        let entry = self.confirms[..self.confirms.partition_point(|entry| entry.first_slot <= slot)].last()?;
        entry.numbers_in(&at).next().map(|range| range.first)
    }

    /// Returns whether somebody waits for confirms.
    pub(crate) fn has_confirms(&self) -> bool {
        !self.confirms.is_empty() || !self.shared.is_empty()
    }

    /// Returns the queues that its publishes go to.
    pub(crate) fn queues(&self) -> impl Iterator<Item = QueueId> + '_ {
        self.queue.into_iter().chain(self.more_queues.iter().copied())
    }

    /// Notes a publish that this group alone is given.
    #[inline]
    pub(crate) fn number(&mut self, slot: u32, number: u64) {
        match self.confirms.last_mut() {
            Some(last) if last.is_continued_by(slot, number) => last.numbers.last = number,
            _ => self.confirms.push(Numbered { first_slot: slot, numbers: SeqRange::one(number) }),
        }
    }

    /// Notes a publish of a shared record.
    pub(crate) fn number_shared(&mut self, id: u64, slot: u32, number: u64) {
        match self.shared.last_mut() {
            Some(last) if last.id == id && last.publishes.is_continued_by(slot, number) => {
                last.publishes.numbers.last = number;
            }
            _ => {
                let publishes = Numbered { first_slot: slot, numbers: SeqRange::one(number) };
                self.shared.push(SharedPart { id, publishes });
            }
        }
    }
}

impl Mandatory {
    /// Returns whether the message in that slot is one of them.
    pub(crate) fn has(&self, slot: u32) -> bool {
        slot >= self.slots.first && slot - self.slots.first < self.slots.count
    }
}

impl Numbered {
    #[inline]
    fn is_continued_by(&self, slot: u32, number: u64) -> bool {
        number == self.numbers.last + 1 && u64::from(slot - self.first_slot) == self.numbers.count()
    }

    /// Returns the numbers of those that are in `slots`, which ascend and do not overlap.
    pub(crate) fn numbers_in<'a>(&'a self, slots: &'a [SlotRange]) -> impl Iterator<Item = SeqRange> + 'a {
        let first = u64::from(self.first_slot);
        let last = first + self.numbers.count() - 1;
        let from = slots.partition_point(|range| u64::from(range.first) + u64::from(range.count) <= first);
        slots[from..].iter().take_while(move |range| u64::from(range.first) <= last).map(move |range| {
            let (start, end) = (u64::from(range.first), u64::from(range.first) + u64::from(range.count) - 1);
            SeqRange {
                first: self.numbers.first + (start.max(first) - first),
                last: self.numbers.first + (end.min(last) - first),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slots(ranges: &[(u32, u32)]) -> Vec<SlotRange> {
        ranges.iter().map(|(first, count)| SlotRange { first: *first, count: *count }).collect()
    }

    #[test]
    fn publishes_in_a_row_are_one_entry() {
        let mut chunk = PendingChunk::new(GroupId(1));
        for (slot, number) in [(2, 7), (3, 8), (5, 9), (6, 11)] {
            chunk.number(slot, number);
        }
        let numbers: Vec<_> = chunk.confirms.iter().map(|entry| (entry.first_slot, entry.numbers.count())).collect();
        assert_eq!(numbers, [(2, 2), (5, 1), (6, 1)]);
    }

    #[test]
    fn rejected_slots_lead_to_their_numbers() {
        let numbered = Numbered { first_slot: 10, numbers: SeqRange { first: 101, last: 105 } };
        let rejected = slots(&[(0, 3), (8, 3), (12, 2), (14, 9), (30, 1)]);
        let numbers: Vec<_> = numbered.numbers_in(&rejected).map(|range| (range.first, range.last)).collect();
        assert_eq!(numbers, [(101, 101), (103, 104), (105, 105)]);
        assert_eq!(numbered.numbers_in(&slots(&[(0, 10), (15, 1)])).count(), 0);
    }
}
