//! Drops the messages of a queue that is purged or deleted. Very many go in steps (ADR 0081).

use capabilities::DataFormat;
use types::SeqRange;

use super::{Queue, Work};
use crate::{
    format::Rule,
    frozen::{INDEXED_STEP_MESSAGES, STEP_MESSAGES},
    lanes::Lanes,
    live::Releaser,
    number,
    pile::Pile,
    remains::Remains,
};

impl Queue {
    /// Drops all messages that no consumer holds and returns how many there were; drops waiting dead letters too.
    pub(crate) fn purge(&mut self, work: &mut Work<'_>) -> u64 {
        self.forget_refusals(|_| true);
        let is_bounded = work.format.has(Rule::BoundedCommands);
        let mut purged = self.purge_returning();
        if is_bounded && self.keeps_many_apart() {
            purged += self.purge_one_by_one();
        } else {
            purged += self.purge_wholesale(is_bounded && self.waiting() > STEP_MESSAGES.get(), work);
        }
        // The dead letters of keyed state are wills.
        if self.keyed.is_none()
            && let Some(letters) = &mut self.letters
        {
            letters.clear(work.format, &mut work.releaser, work.remains);
        }
        self.counters.purged += purged;
        purged
    }

    /// Releases the references of all messages to their log entries, when the queue is removed.
    pub(crate) fn release_all(&mut self, format: DataFormat, releaser: &mut Releaser<'_>, remains: &mut Remains) {
        self.letters.iter_mut().for_each(|letters| letters.clear(format, releaser, remains));
        if format.has(Rule::BoundedCommands) && self.waiting() + self.unacked > STEP_MESSAGES.get() {
            let mut messages = self.take_waiting();
            for slot in self.consumers.slots() {
                messages.append(self.consumers.get_mut(slot).held.take(SeqRange { first: 0, last: u64::MAX }));
            }
            let batches = self.behind.take().into_iter().flat_map(|behind| behind.batches);
            batches.for_each(|batch| messages.append(batch.messages));
            remains.add(messages);
            remains.release(releaser);
        }
        self.for_each_reference(|slots| releaser.release(slots.index, slots.count));
    }

    /// Returns the number of ready and delayed messages.
    fn waiting(&self) -> u64 {
        self.ready() + self.delayed.as_ref().map_or(0, |delayed| delayed.count())
    }

    /// Takes the ready and delayed messages, and leaves their labels and keys.
    fn take_waiting(&mut self) -> Pile {
        let mut messages = Pile::default();
        messages.add_ready(std::mem::take(&mut self.lanes));
        self.index.iter_mut().for_each(|index| messages.add_ready(std::mem::take(&mut index.ready)));
        messages.add_delayed(self.delayed.take());
        messages
    }

    /// Returns whether a wholesale purge would have to look at many messages, for their labels or keys.
    fn keeps_many_apart(&self) -> bool {
        let delayed = self.waiting() - self.ready();
        let labelled = self.index.as_ref().map_or(0, |index| number::count(index.not_ready.len()) + delayed);
        labelled > INDEXED_STEP_MESSAGES.get()
            || (self.has_keys_of_messages() && self.unacked > INDEXED_STEP_MESSAGES.get())
    }

    fn purge_one_by_one(&mut self) -> u64 {
        let delayed_bytes = self.delayed.as_ref().map_or(0, |delayed| delayed.bytes());
        let bytes = self.all_lanes().map(Lanes::bytes).sum::<u64>() + delayed_bytes;
        let messages = self.take_waiting();
        let count = messages.count();
        self.unacked += count;
        self.unacked_bytes += bytes;
        self.add_purged(messages);
        count
    }

    fn purge_wholesale(&mut self, is_large: bool, work: &mut Work<'_>) -> u64 {
        let mut purged = self.ready();
        let mut messages = Pile::default();
        if is_large && self.index.is_none() {
            purged = self.waiting();
            messages.add_delayed(self.delayed.take());
        }
        purged += self.purge_delayed(work);
        let labelled = self.index.as_mut().map(|index| index.purge(&self.lanes, &self.consumers, work.garbage));
        for mut lanes in labelled.into_iter().chain([std::mem::take(&mut self.lanes)]) {
            if is_large {
                messages.add_ready(lanes);
            } else {
                lanes.clear(|slots| work.releaser.remove(slots));
            }
        }
        if is_large {
            work.remains.add(messages);
            work.remains.release(&mut work.releaser);
            self.keep_keys_of_held();
        }
        purged
    }
}
