//! The dead letters of other queues that this group has taken in, so that none is taken in twice. In data format 2,
//! the marks of streams are rows of the same table.

use std::collections::{BTreeMap, BTreeSet};

use types::{QueueId, SeqRange};

use crate::{Mark, frozen::REFUSED_LETTERS_MAX, steps::step};

/// All queues whose dead letters this group has taken in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sources {
    queues: BTreeMap<QueueId, Source>,
    /// The number of marks of each stream that has any, and under `None` of those that name no stream.
    marks: BTreeMap<Option<QueueId>, u64>,
}

/// How far the group has taken in the dead letters of one queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Source {
    /// The greatest number that came.
    pub(crate) up_to: u64,
    /// Numbers up to `up_to` that the group still takes: a queue has refused them, or greater ones came first.
    pub(crate) refused: BTreeSet<u64>,
}

impl Sources {
    /// Whether the group has not taken in this dead letter before.
    pub(crate) fn is_new(&self, queue: QueueId, number: u64) -> bool {
        self.queues.get(&queue).is_none_or(|source| number > source.up_to || source.refused.contains(&number))
    }

    /// Returns the greatest number that came.
    pub(crate) fn up_to(&self, queue: QueueId) -> Option<u64> {
        self.queues.get(&queue).map(|source| source.up_to)
    }

    /// Prepares for dead letters with numbers up to `last`. Those that the source has in flight and that have not come
    /// stay new. All others are done with in the source.
    pub(crate) fn advance(&mut self, queue: QueueId, last: u64, in_flight: &[SeqRange]) {
        let numbers = in_flight.iter().flat_map(|range| range.first..=range.last.min(last));
        let numbers: BTreeSet<u64> = numbers.take(REFUSED_LETTERS_MAX).collect();
        self.change(queue, |queues| {
            let Source { up_to, refused } = queues.entry(queue).or_default();
            refused.retain(|number| *number > last || numbers.contains(number));
            refused.extend(numbers.into_iter().filter(|number| number > up_to));
            *up_to = last.max(*up_to);
        });
    }

    /// Notes that a dead letter came; `refused` says that it has to be taken when it comes again.
    pub(crate) fn note(&mut self, queue: QueueId, number: u64, refused: bool) {
        self.change(queue, |queues| {
            let source = queues.entry(queue).or_default();
            source.up_to = source.up_to.max(number);
            if !refused {
                source.refused.remove(&number);
            } else if source.refused.insert(number) && source.refused.len() > REFUSED_LETTERS_MAX {
                source.refused.pop_first();
            }
        });
    }

    /// Drops what is known of a queue that is over.
    pub(crate) fn forget(&mut self, queue: QueueId) {
        self.change(queue, |queues| drop(queues.remove(&queue)));
    }

    /// Drops what is known of the queues that `exists` does not hold for. There must be no marks.
    pub(crate) fn retain(&mut self, exists: impl Fn(QueueId) -> bool) {
        self.queues.retain(|queue, _| exists(*queue));
    }

    pub(crate) fn len(&self) -> usize {
        self.queues.len()
    }

    /// Takes over what another table knows of a queue.
    pub(crate) fn copy_row(&mut self, other: &Sources, queue: QueueId) {
        if let Some(source) = other.queues.get(&queue) {
            self.restore(queue, source.clone());
        }
    }

    /// Drops all marks.
    pub(crate) fn forget_marks(&mut self) {
        self.queues.retain(|row, _| !Mark::is_row(*row));
        self.marks.clear();
    }

    /// Returns the streams that have marks, and `None` if a mark names no stream.
    pub(crate) fn owners(&self) -> impl Iterator<Item = Option<QueueId>> {
        self.marks.keys().copied()
    }

    /// All sources with their queues, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (QueueId, &Source)> {
        self.queues.iter().inspect(|_| step()).map(|(queue, source)| (*queue, source))
    }

    /// Adds a source from a snapshot. Returns false when it is out of order.
    pub(crate) fn restore(&mut self, queue: QueueId, source: Source) -> bool {
        let is_next = self.queues.last_key_value().is_none_or(|(last, _)| *last < queue);
        self.change(queue, |queues| drop(queues.insert(queue, source)));
        is_next
    }

    /// Changes one row, and keeps the numbers of marks right.
    fn change(&mut self, row: QueueId, change: impl FnOnce(&mut BTreeMap<QueueId, Source>)) {
        let Some(mark) = Mark::of_row(row) else { return change(&mut self.queues) };
        let before = self.counted_under(mark);
        change(&mut self.queues);
        if let Some(owner) = self.counted_under(mark) {
            *self.marks.entry(owner).or_default() += 1;
        }
        if let Some(owner) = before {
            let count = self.marks.get_mut(&owner).expect("the mark was counted");
            *count -= 1;
            if *count == 0 {
                self.marks.remove(&owner);
            }
        }
    }

    /// Returns the key in `marks` under which a mark counts; `None` when it has no row.
    fn counted_under(&self, mark: Mark) -> Option<Option<QueueId>> {
        let owner = self.up_to(mark.owner()).map(QueueId);
        (owner.is_some() || self.queues.contains_key(&mark.value())).then_some(owner)
    }
}
