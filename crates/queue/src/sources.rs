//! The dead letters of other queues that this group has taken in, so that none is taken in twice. The marks of streams
//! are rows of the same table.

use std::collections::{BTreeMap, BTreeSet};

use types::QueueId;

/// How many refused numbers are remembered for each source: more than are on their way at once.
const REFUSED_MAX: usize = 1024;

/// All queues whose dead letters this group has taken in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sources {
    queues: BTreeMap<QueueId, Source>,
}

/// How far the group has taken in the dead letters of one queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Source {
    /// The greatest number that came.
    pub(crate) up_to: u64,
    /// Numbers up to `up_to` that a full queue rejected. They come again if the answer is lost.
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

    /// Notes that a dead letter came; `refused` says that a full queue rejected it.
    pub(crate) fn note(&mut self, queue: QueueId, number: u64, refused: bool) {
        let source = self.queues.entry(queue).or_default();
        source.up_to = source.up_to.max(number);
        if !refused {
            source.refused.remove(&number);
        } else if source.refused.insert(number) && source.refused.len() > REFUSED_MAX {
            source.refused.pop_first();
        }
    }

    /// Drops what is known of a queue that is over.
    pub(crate) fn forget(&mut self, queue: QueueId) {
        self.queues.remove(&queue);
    }

    /// All sources with their queues, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (QueueId, &Source)> {
        self.queues.iter().map(|(queue, source)| (*queue, source))
    }

    /// Adds a source from a snapshot. Returns false when it is out of order.
    pub(crate) fn restore(&mut self, queue: QueueId, source: Source) -> bool {
        let is_next = self.queues.last_key_value().is_none_or(|(last, _)| *last < queue);
        self.queues.insert(queue, source);
        is_next
    }
}
