//! Messages whose bodies no replica has: they are withheld until a copy turns up, or an operator drops them.

use super::{Queue, Work};
use crate::{Reference, format::Rule, frozen::Budget, held::Taken, lanes::Portion, machine::NEVER};

impl Queue {
    /// Returns the log index of each withheld message and dead letter.
    pub(crate) fn withheld(&self) -> impl Iterator<Item = u64> + '_ {
        let messages = self.delayed.iter().flat_map(|delayed| delayed.withheld());
        let letters = self.letters.iter().flat_map(|letters| &letters.withheld);
        messages.map(|message| message.index).chain(letters.map(|letter| letter.index))
    }

    /// Calls `on_run` with the log index and the count of all that [`Queue::withhold_entries`] can take.
    pub(crate) fn for_each_waiting(&self, mut on_run: impl FnMut(u64, u32)) {
        for lanes in self.index.iter().map(|index| &index.ready).chain([&self.lanes]) {
            lanes.for_each_reference(|reference| on_run(reference.index, reference.count));
        }
        for letter in self.letters.iter().flat_map(|letters| letters.waiting()) {
            on_run(letter.index, 1);
        }
    }

    /// Withholds the ready messages and the waiting dead letters of the log entries for which `is_lost` holds.
    pub(crate) fn withhold_entries(&mut self, is_lost: impl Fn(u64) -> bool) {
        // A message that is found may come after later ones, which only a redelivery may do.
        let mut delayed = self.delayed.take();
        let mut park = |message: Taken| {
            delayed.get_or_insert_default().park(NEVER, Taken { redelivered: true, ..message }, false);
        };
        self.take_entries(&is_lost, |portion| match portion {
            Portion::One(message) => park(*message),
            Portion::Piece(piece) => (0..piece.count).for_each(|at| park(Taken::of_piece(piece, at))),
        });
        self.delayed = delayed;
        if let Some(letters) = &mut self.letters {
            letters.withhold(is_lost);
        }
    }

    /// Makes the withheld messages of the log entries for which `is_found` holds ready again.
    pub(crate) fn release_withheld(&mut self, is_found: impl Fn(u64) -> bool, work: &mut Work<'_>) {
        if let Some(letters) = &mut self.letters {
            letters.release(&is_found);
        }
        let Some(before) = self.delayed.take() else { return };
        let delayed = self.delayed.get_or_insert_default();
        for (due, message, is_new) in before.iter() {
            let is_released = due == NEVER && !is_new && is_found(message.index);
            delayed.park(if is_released { work.now } else { due }, message, is_new);
        }
        self.unpark(&mut Budget::unlimited(), work);
        self.lower_due(self.next_due());
    }

    /// Drops the delayed messages; before data format 5 only the withheld ones. Returns their number.
    pub(super) fn purge_delayed(&mut self, work: &mut Work<'_>) -> u64 {
        let purges_all = work.format.has(Rule::WholeCounts);
        if !purges_all && self.withheld().next().is_none() {
            return 0;
        }
        let mut purged = 0;
        for (due, message, is_new) in self.delayed.take().iter().flat_map(|delayed| delayed.iter()) {
            if purges_all || (due == NEVER && !is_new) {
                work.releaser.remove(Reference::of_message(&message));
                self.forget_labels(message.position);
                purged += 1;
            } else {
                self.delayed.get_or_insert_default().park(due, message, is_new);
            }
        }
        purged
    }

    /// Drops the messages of the log entries for which `is_lost` holds, except those that consumers hold. Returns their number.
    pub(crate) fn drop_lost(&mut self, is_lost: impl Fn(u64) -> bool, work: &mut Work<'_>) -> u64 {
        self.forget_refusals(|_| true);
        let mut queued = self.take_entries(&is_lost, |portion| work.releaser.remove(portion.reference()));
        for (due, message, is_new) in self.delayed.take().iter().flat_map(|delayed| delayed.iter()) {
            if is_lost(message.index) {
                work.releaser.remove(Reference::of_message(&message));
                self.forget_labels(message.position);
                queued += 1;
            } else {
                self.delayed.get_or_insert_default().park(due, message, is_new);
            }
        }
        self.counters.purged += queued;
        let mut dropped = queued;
        if let Some(letters) = &mut self.letters {
            dropped += letters.drop_entries(&is_lost, |index| work.releaser.release(index, 1));
        }
        if let Some(keyed) = &mut self.keyed {
            dropped += keyed.drop_entries(&is_lost, work);
        }
        self.lower_due(self.next_due());
        dropped
    }

    /// Takes the ready messages of some log entries, except declined ones that wait apart. Returns their number.
    fn take_entries(&mut self, is_taken: impl Fn(u64) -> bool, mut on_portion: impl FnMut(Portion<'_>)) -> u64 {
        let Some(index) = &mut self.index else { return self.lanes.take_entries(is_taken, on_portion) };
        let mut positions = Vec::new();
        let mut note = |portion: Portion<'_>| {
            if let Portion::One(message) = portion {
                positions.push(message.position);
            }
            on_portion(portion);
        };
        let count = index.ready.take_entries(&is_taken, &mut note) + self.lanes.take_entries(&is_taken, &mut note);
        positions.into_iter().for_each(|position| index.forget(position));
        index.mark_all_pending();
        count
    }
}
