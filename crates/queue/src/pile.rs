//! Messages that have left their places in a queue together, and are dealt with in steps (ADR 0081).

use std::{collections::VecDeque, sync::Arc};

use crate::{
    held::{STRETCH_MESSAGES, Stretch, Taken},
    lanes::{Lanes, Portion, Side},
    queue::Delayed,
};

/// Messages in the order in which they were added. Adding a collection does not look at its messages, and clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pile {
    /// None is empty.
    parts: VecDeque<Part>,
    count: u64,
}

#[derive(Clone, Debug)]
enum Part {
    Ready(Box<Lanes>),
    Delayed(Box<Delayed>),
    Held(Arc<Stretch>),
}

impl Part {
    fn count(&self) -> u64 {
        match self {
            Part::Ready(lanes) => lanes.messages(),
            Part::Delayed(delayed) => delayed.count(),
            Part::Held(stretch) => stretch.count(),
        }
    }
}

impl Pile {
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    pub(crate) fn add_ready(&mut self, lanes: Lanes) {
        self.add(Part::Ready(Box::new(lanes)));
    }

    pub(crate) fn add_delayed(&mut self, delayed: Option<Box<Delayed>>) {
        delayed.into_iter().for_each(|delayed| self.add(Part::Delayed(delayed)));
    }

    pub(crate) fn add_held(&mut self, stretch: Arc<Stretch>) {
        self.add(Part::Held(stretch));
    }

    pub(crate) fn append(&mut self, other: Pile) {
        other.parts.into_iter().for_each(|part| self.add(part));
    }

    pub(crate) fn push(&mut self, message: Taken) {
        if !matches!(self.parts.back(), Some(Part::Held(last)) if last.count() < STRETCH_MESSAGES) {
            self.parts.push_back(Part::Held(Arc::default()));
        }
        if let Some(Part::Held(last)) = self.parts.back_mut() {
            Arc::make_mut(last).push(message);
            self.count += 1;
        }
    }

    /// Takes up to `most` messages, as far as they lie together; `None` when there are none.
    pub(crate) fn take<R>(&mut self, most: u64, on_portion: impl FnOnce(Portion<'_>) -> R) -> Option<R> {
        let part = self.parts.front_mut()?;
        let before = part.count();
        let result = match part {
            Part::Ready(lanes) => lanes.take(Side::Highest, most, on_portion),
            Part::Delayed(delayed) => delayed.pop_any().map(|message| on_portion(Portion::One(&message))),
            Part::Held(stretch) => Arc::make_mut(stretch).pop_first().map(|message| on_portion(Portion::One(&message))),
        };
        self.count -= before - part.count();
        if part.count() == 0 {
            self.parts.pop_front();
        }
        result
    }

    /// Takes the first message.
    pub(crate) fn pop(&mut self) -> Option<Taken> {
        self.take(1, |portion| match portion {
            Portion::Piece(piece) => Taken::of_piece(piece, 0),
            Portion::One(message) => *message,
        })
    }

    /// Returns all messages, in the order in which they will be taken.
    pub(crate) fn messages(&self) -> impl Iterator<Item = Taken> + use<> {
        let mut rest = self.clone();
        std::iter::from_fn(move || rest.pop())
    }

    fn add(&mut self, part: Part) {
        if part.count() > 0 {
            self.count += part.count();
            self.parts.push_back(part);
        }
    }
}
