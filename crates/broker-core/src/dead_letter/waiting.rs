//! Dead letters that wait to be routed. Those of one queue keep their order; the queues take turns, so that one whose
//! letters are costly to route does not hold up the others.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use queue::DeadLetter;
use routing::Routes;
use types::{QueueId, SeqRange};

use super::settings::Settings;

/// Holds the rest of one batch of dead letters. A chunk never mixes batches, since a later one may have lower numbers.
#[derive(Debug)]
pub(super) struct Letters {
    /// Each with its id among the pending letters, and its record.
    pub(super) left: VecDeque<(u64, DeadLetter, Bytes)>,
    /// What the targets are told of the source's letters: see [`queue::DeadLetterSource::in_flight`].
    pub(super) in_flight: Vec<SeqRange>,
    /// How far routing has come with the first, and the settings that it began with.
    pub(super) paused: Option<Box<(Routes, Settings)>>,
}

/// All letters that wait. The windows of their queues bound them.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    line: VecDeque<QueueId>,
    /// Has the queues that are in `line`, and none without letters.
    letters: HashMap<QueueId, VecDeque<Letters>>,
}

impl Waiting {
    /// Adds letters behind the others of their queue.
    pub(super) fn push(&mut self, queue: QueueId, letters: Letters) {
        self.of(queue).push_back(letters);
    }

    /// Takes the oldest letters of the queue whose turn it is.
    pub(super) fn pop(&mut self) -> Option<(QueueId, Letters)> {
        let queue = self.line.pop_front()?;
        let mut all = self.letters.remove(&queue)?;
        let oldest = all.pop_front()?;
        if !all.is_empty() {
            *self.of(queue) = all;
        }
        Some((queue, oldest))
    }

    /// Puts back what is left of the letters that were taken last.
    pub(super) fn put_back(&mut self, queue: QueueId, letters: Letters) {
        self.of(queue).push_front(letters);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.line.is_empty()
    }

    fn of(&mut self, queue: QueueId) -> &mut VecDeque<Letters> {
        self.letters.entry(queue).or_insert_with(|| {
            self.line.push_back(queue);
            VecDeque::new()
        })
    }
}
