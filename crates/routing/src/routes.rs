//! The queues that routing has found, together with the memory that routing needs. Both are used again for the next
//! message, so that routing does not allocate.

use types::ShortStr;

use crate::{
    sorted_list::SortedList,
    targets::{QueueRef, Target, Targets},
    topic::Scratch,
    walk::Pause,
};

/// How many queues are collected before repeats are removed for the first time; after that, whenever their number has
/// doubled. So a message with many routing keys that all lead to the same many queues costs memory for those queues
/// only.
const QUEUES_BEFORE_DEDUP: usize = 4_096;

/// The queues that a message goes to, as [`Table::route`](crate::Table::route) has found them.
#[derive(Debug, Default)]
pub struct Routes {
    queues: Stops,
    /// Queues behind an exchange that delays the message.
    delayed: Stops,
    /// The exchanges at which a delay begins.
    pub(crate) delaying: Vec<ShortStr>,
    /// Whether the exchange that is being visited is behind one that delays the message.
    is_delayed: bool,
    /// Queues in which exchanges keep their history, each once, and whether they are to get the message with a delay.
    histories: Vec<(QueueRef, bool)>,
    /// The same queues, sorted.
    kept: SortedList<QueueRef>,
    /// Exchanges that were found, in order. Each is there once, or twice if it was found both with and without a delay.
    exchanges: Vec<(ShortStr, bool)>,
    /// How many of these exchanges were visited.
    taken: usize,
    /// The same exchanges, sorted.
    seen: SortedList<(ShortStr, bool)>,
    /// How many destinations were found, repeats included.
    found: usize,
    /// The steps that were taken apart from finding destinations.
    steps: usize,
    /// Where routing goes on, if it has paused.
    pub(crate) pause: Option<Pause>,
    pub(crate) scratch: Scratch,
}

/// Queues in the order in which they were found.
#[derive(Debug, Default)]
struct Stops {
    queues: Vec<QueueRef>,
    /// How many there were when repeats were last removed.
    deduplicated: usize,
}

impl Routes {
    /// Returns an empty list of routes.
    pub fn new() -> Self {
        Routes::default()
    }

    /// The queues that get the message at once, each once, ordered by id.
    pub fn queues(&self) -> &[QueueRef] {
        &self.queues.queues
    }

    /// The queues that get the message after the delay that it asks for, each once, ordered by id. A queue may be among
    /// [`Routes::queues`] too, when the message gets there in both ways.
    pub fn delayed(&self) -> &[QueueRef] {
        &self.delayed.queues
    }

    /// The first exchange that delays the message on each of its ways. [`Routes::delayed`] lie behind those.
    pub fn delaying(&self) -> &[ShortStr] {
        &self.delaying
    }

    /// The queues in which exchanges on the way keep the message as history. The flag says whether a queue gets it only
    /// after the delay. These queues are no destinations: a message that is only kept counts as not routed.
    pub fn histories(&self) -> &[(QueueRef, bool)] {
        &self.histories
    }

    /// The exchanges that the message reaches behind the one that it was published to.
    pub fn further_exchanges(&self) -> impl Iterator<Item = &ShortStr> {
        self.exchanges.iter().map(|(name, _)| name)
    }

    /// Whether the message goes to no queue, neither now nor later.
    pub fn is_empty(&self) -> bool {
        self.queues.queues.is_empty() && self.delayed.queues.is_empty()
    }

    /// Returns whether routing has paused and has more queues to find.
    pub(crate) fn is_paused(&self) -> bool {
        self.pause.is_some()
    }

    pub(crate) fn clear(&mut self) {
        self.queues.clear();
        self.delayed.clear();
        self.delaying.clear();
        self.is_delayed = false;
        self.histories.clear();
        self.kept.clear();
        self.exchanges.clear();
        self.taken = 0;
        self.seen.clear();
        self.found = 0;
        self.steps = 0;
        self.pause = None;
    }

    /// Counts steps that were taken.
    pub(crate) fn count(&mut self, steps: usize) {
        self.steps += steps;
    }

    /// The steps that were taken for the message: nodes of tries, words and headers that were looked at, destinations
    /// that were found.
    pub(crate) fn steps(&self) -> usize {
        self.steps + self.found
    }

    /// Marks all queues that are found from now on as delayed, until the next exchange is visited.
    pub(crate) fn delay(&mut self) {
        self.is_delayed = true;
    }

    /// The exchanges that were found, in order, each with whether the message gets there with a delay.
    pub(crate) fn exchanges(&self) -> &[(ShortStr, bool)] {
        &self.exchanges
    }

    /// Whether queues that are found now get the message with a delay.
    pub(crate) fn is_delayed(&self) -> bool {
        self.is_delayed
    }

    /// Notes that an exchange keeps the message in the queue `history`.
    pub(crate) fn keep(&mut self, history: QueueRef) {
        if self.kept.insert_new(history) {
            self.histories.push((history, self.is_delayed));
        }
    }

    pub(crate) fn push(&mut self, queue: QueueRef) {
        self.found += 1;
        self.stops().push(&[queue]);
    }

    pub(crate) fn push_exchange(&mut self, name: &ShortStr) {
        self.found += 1;
        let exchange = (name.clone(), self.is_delayed);
        if self.seen.insert_new(exchange.clone()) {
            self.exchanges.push(exchange);
        }
    }

    pub(crate) fn push_target(&mut self, target: &Target) {
        match target {
            Target::Queue(queue) => self.push(*queue),
            Target::Exchange(name) => self.push_exchange(name),
        }
    }

    pub(crate) fn extend(&mut self, targets: &Targets) {
        self.found += targets.queues().len();
        for queues in targets.queues().chunks() {
            self.stops().push(queues);
        }
        for name in targets.exchanges().iter() {
            self.push_exchange(name);
        }
    }

    /// Returns the next exchange that was found and not visited yet. What is found from now on is behind it.
    pub(crate) fn next_exchange(&mut self) -> Option<ShortStr> {
        let (next, is_delayed) = self.exchanges.get(self.taken)?.clone();
        self.taken += 1;
        self.is_delayed = is_delayed;
        Some(next)
    }

    /// How many destinations were found, repeats included.
    pub(crate) fn found(&self) -> usize {
        self.found
    }

    /// Sorts the queues and removes repeats.
    pub(crate) fn finish(&mut self) {
        self.queues.finish();
        self.delayed.finish();
    }

    #[cfg(test)]
    pub(crate) fn capacity(&self) -> usize {
        self.queues.queues.capacity()
    }

    fn stops(&mut self) -> &mut Stops {
        if self.is_delayed { &mut self.delayed } else { &mut self.queues }
    }
}

impl Stops {
    fn push(&mut self, queues: &[QueueRef]) {
        self.queues.extend_from_slice(queues);
        if self.queues.len() > QUEUES_BEFORE_DEDUP.max(2 * self.deduplicated) {
            self.finish();
        }
    }

    fn finish(&mut self) {
        if !self.queues.is_sorted() {
            self.queues.sort_unstable();
        }
        self.queues.dedup();
        self.deduplicated = self.queues.len();
    }

    fn clear(&mut self) {
        self.queues.clear();
        self.deduplicated = 0;
    }
}
