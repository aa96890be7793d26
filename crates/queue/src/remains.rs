//! The messages of purged and deleted queues whose log entries are not released yet.
//!
//! Releasing ten million takes longer than an election, so a command releases one step, and ticks do the rest (ADR 0081).

use std::collections::VecDeque;

use crate::{
    Reference,
    lanes::{Lanes, Side},
    live::Releaser,
    queue::Delayed,
};

/// The messages that one command or tick releases.
pub(crate) const STEP_MESSAGES: u64 = 100_000;

/// Messages that no queue has any more, in the order in which they are released.
#[derive(Clone, Debug, Default)]
pub(crate) struct Remains(VecDeque<Part>);

#[derive(Clone, Debug)]
enum Part {
    Ready(Box<Lanes>),
    Delayed(Box<Delayed>),
    Restored(Reference),
}

impl Remains {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn add_ready(&mut self, lanes: Lanes) {
        if lanes.messages() > 0 {
            self.0.push_back(Part::Ready(Box::new(lanes)));
        }
    }

    pub(crate) fn add_delayed(&mut self, delayed: Option<Box<Delayed>>) {
        self.0.extend(delayed.filter(|delayed| delayed.count() > 0).map(Part::Delayed));
    }

    /// Adds what a snapshot has.
    pub(crate) fn restore(&mut self, messages: Reference) {
        self.0.push_back(Part::Restored(messages));
    }

    /// Releases one step.
    pub(crate) fn release(&mut self, releaser: &mut Releaser<'_>) {
        let mut left = STEP_MESSAGES;
        while left > 0
            && let Some(messages) = self.take(left)
        {
            crate::steps::step();
            left -= u64::from(messages.count);
            releaser.release(messages.index, messages.count);
        }
    }

    /// Calls `on_reference` with runs that are as long as can be, so that equal machines give equal ones. They have no sizes.
    pub(crate) fn for_each_reference(&self, mut on_reference: impl FnMut(Reference)) {
        let mut rest = self.clone();
        let mut run: Option<Reference> = None;
        while let Some(next) = rest.take(u64::MAX) {
            match &mut run {
                Some(run)
                    if run.index == next.index && run.first_slot.checked_add(run.count) == Some(next.first_slot) =>
                {
                    run.count += next.count;
                }
                _ => run.replace(Reference { bytes: 0, ..next }).into_iter().for_each(&mut on_reference),
            }
        }
        run.into_iter().for_each(on_reference);
    }

    /// Takes up to `most` messages, as far as they lie together.
    fn take(&mut self, most: u64) -> Option<Reference> {
        let (messages, left) = match self.0.front_mut()? {
            Part::Ready(lanes) => (lanes.take(Side::Highest, most, |portion| portion.reference()), lanes.messages()),
            Part::Delayed(delayed) => (delayed.pop_any().as_ref().map(Reference::of_message), delayed.count()),
            Part::Restored(run) => {
                let taken = Reference { count: run.count.min(u32::try_from(most).unwrap_or(u32::MAX)), ..*run };
                run.first_slot = run.first_slot.wrapping_add(taken.count);
                run.count -= taken.count;
                (Some(taken), run.count.into())
            }
        };
        if left == 0 {
            self.0.pop_front();
        }
        messages
    }
}
