//! The messages of purged, trimmed and deleted queues and streams whose log entries are not released yet.
//!
//! Releasing ten million takes longer than an election, so a command releases one step, and ticks do the rest (ADR 0081).

use std::collections::VecDeque;

use crate::{Reference, frozen::STEP_MESSAGES, letters::Letters, live::Releaser, number, pile::Pile};

/// Messages that no queue has any more, in the order in which they are released.
#[derive(Clone, Debug, Default)]
pub(crate) struct Remains(VecDeque<Part>);

#[derive(Clone, Debug)]
enum Part {
    Messages(Pile),
    /// The pending dead letters from that number on.
    Letters(Box<Letters>, u64),
    Stream(Box<stream::Index>),
    Run(Reference),
}

impl Remains {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn add(&mut self, messages: Pile) {
        if messages.count() > 0 {
            self.0.push_back(Part::Messages(messages));
        }
    }

    /// Adds the pending ones of these dead letters.
    pub(crate) fn add_letters(&mut self, letters: Letters) {
        if letters.pending().next().is_some() {
            self.0.push_back(Part::Letters(Box::new(letters), 0));
        }
    }

    /// Adds the runs of a stream; not none.
    pub(crate) fn add_runs(&mut self, runs: stream::Index) {
        self.0.push_back(Part::Stream(Box::new(runs)));
    }

    /// Adds what a snapshot has.
    pub(crate) fn restore(&mut self, messages: Reference) {
        self.0.push_back(Part::Run(messages));
    }

    /// Releases one step.
    pub(crate) fn release(&mut self, releaser: &mut Releaser<'_>) {
        self.take(STEP_MESSAGES.get(), |messages| {
            crate::steps::step();
            releaser.release(messages.index, messages.count);
        });
    }

    /// Calls `on_reference` with runs that are as long as can be, so that equal machines give equal ones. They have no sizes.
    pub(crate) fn for_each_reference(&self, mut on_reference: impl FnMut(Reference)) {
        let mut run: Option<Reference> = None;
        self.clone().take(u64::MAX, |next| match &mut run {
            Some(run) if run.index == next.index && run.first_slot.checked_add(run.count) == Some(next.first_slot) => {
                run.count += next.count;
            }
            _ => run.replace(Reference { bytes: 0, ..next }).into_iter().for_each(&mut on_reference),
        });
        run.into_iter().for_each(on_reference);
    }

    /// Takes up to `most` messages.
    fn take(&mut self, mut most: u64, mut on_reference: impl FnMut(Reference)) {
        while most > 0
            && let Some(part) = self.0.front_mut()
        {
            let is_over = match part {
                Part::Messages(pile) => {
                    let messages = pile.take(most, |portion| portion.reference()).expect("no part is empty");
                    most -= u64::from(messages.count);
                    on_reference(messages);
                    pile.count() == 0
                }
                Part::Letters(letters, next) => {
                    let mut rest = letters.pending_from(*next);
                    for (number, letter) in rest.by_ref().take(usize::try_from(most).unwrap_or(usize::MAX)) {
                        (most, *next) = (most - 1, number + 1);
                        on_reference(Reference::one(letter.index, letter.slot, letter.size));
                    }
                    rest.next().is_none()
                }
                Part::Stream(runs) => {
                    let first = runs.pop().map(|run| Part::Run(Reference::of_run(&run)));
                    if runs.messages() == 0 {
                        self.0.pop_front();
                    }
                    first.into_iter().for_each(|run| self.0.push_front(run));
                    false
                }
                Part::Run(run) => {
                    let taken = Reference { count: number::narrow(most.min(run.count.into())), ..*run };
                    run.first_slot = run.first_slot.wrapping_add(taken.count);
                    run.count -= taken.count;
                    most -= u64::from(taken.count);
                    on_reference(taken);
                    run.count == 0
                }
            };
            if is_over {
                self.0.pop_front();
            }
        }
    }
}
