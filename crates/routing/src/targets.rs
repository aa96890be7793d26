//! The destinations of bindings.

use types::{GroupId, QueueId, ShortStr};

use crate::sorted_list::SortedList;

/// A queue, and the group that its messages are in.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QueueRef {
    /// The queue's id.
    pub queue: QueueId,
    /// The id of the group that the queue is in.
    pub group: GroupId,
}

/// A sorted list of destinations. A destination that was bound twice (with arguments that do not matter here) is there
/// twice, and stays until it was unbound twice.
#[derive(Clone, Debug, Default)]
pub(crate) struct Targets {
    queues: SortedList<QueueRef>,
    exchanges: SortedList<ShortStr>,
}

/// A destination as the table keeps it: a queue with its group, or an exchange.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Target {
    Queue(QueueRef),
    Exchange(ShortStr),
}

impl Targets {
    pub(crate) fn add(&mut self, target: &Target) {
        match target {
            Target::Queue(queue) => self.queues.insert(*queue),
            Target::Exchange(name) => self.exchanges.insert(name.clone()),
        }
    }

    /// Removes a destination once. Returns whether it was there.
    pub(crate) fn remove(&mut self, target: &Target) -> bool {
        match target {
            Target::Queue(queue) => self.queues.remove(queue),
            Target::Exchange(name) => self.exchanges.remove(name),
        }
    }

    /// Removes a destination, however often it is there.
    pub(crate) fn forget(&mut self, target: &Target) {
        while self.remove(target) {}
    }

    pub(crate) fn contains(&self, target: &Target) -> bool {
        match target {
            Target::Queue(queue) => self.queues.contains(queue),
            Target::Exchange(name) => self.exchanges.contains(name),
        }
    }

    /// How many destinations there are, with repeats.
    pub(crate) fn len(&self) -> usize {
        self.queues.len() + self.exchanges.len()
    }

    /// Returns the destination at this place, in an order that depends only on which destinations are there.
    pub(crate) fn get(&self, at: usize) -> Option<Target> {
        match self.queues.get(at) {
            Some(queue) => Some(Target::Queue(*queue)),
            None => self.exchanges.get(at - self.queues.len()).cloned().map(Target::Exchange),
        }
    }

    /// All destinations, with repeats.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Target> {
        let queues = self.queues.iter().map(|queue| Target::Queue(*queue));
        queues.chain(self.exchanges.iter().cloned().map(Target::Exchange))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queues.is_empty() && self.exchanges.is_empty()
    }

    /// The queues, sorted, with repeats.
    pub(crate) fn queues(&self) -> &SortedList<QueueRef> {
        &self.queues
    }

    /// The exchanges, sorted, with repeats.
    pub(crate) fn exchanges(&self) -> &SortedList<ShortStr> {
        &self.exchanges
    }
}
