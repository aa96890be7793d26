//! Dead letters that wait to be routed. Those of one queue keep their order; virtual hosts take turns, and so do
//! the queues of each, so that one whose letters are stalled or costly to route does not hold up the others.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use queue::DeadLetter;
use routing::Routes;
use types::{QueueId, SeqRange, ShortStr};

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
    /// Set once this node's metadata is known to be no older than the letters.
    pub(super) is_checked: bool,
}

/// All letters that wait. The windows of their queues bound them.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    /// The queues of each virtual host. No line is empty.
    lines: VecDeque<(ShortStr, VecDeque<QueueId>)>,
    /// Has the queues that are in `lines`, and none without letters.
    letters: HashMap<QueueId, VecDeque<Letters>>,
    /// The letters of the queues that wait for fresh metadata. They are in no line.
    held: HashMap<QueueId, (ShortStr, VecDeque<Letters>)>,
}

impl Waiting {
    /// Adds letters behind the others of their queue.
    pub(super) fn push(&mut self, vhost: &ShortStr, queue: QueueId, letters: Letters) {
        self.of(vhost, queue).push_back(letters);
    }

    /// Takes the oldest letters of the queue whose turn it is, among the virtual hosts that have room.
    pub(super) fn pop(&mut self, has_room: impl Fn(&ShortStr) -> bool) -> Option<(ShortStr, QueueId, Letters)> {
        let at = self.vhosts().position(has_room)?;
        let (vhost, mut line) = self.lines.remove(at)?;
        let queue = line.pop_front()?;
        if !line.is_empty() {
            self.lines.push_back((vhost.clone(), line));
        }
        let mut all = self.letters.remove(&queue)?;
        let oldest = all.pop_front()?;
        if !all.is_empty() {
            *self.of(&vhost, queue) = all;
        }
        Some((vhost, queue, oldest))
    }

    /// Puts back what is left of the letters that were taken last.
    pub(super) fn put_back(&mut self, vhost: &ShortStr, queue: QueueId, letters: Letters) {
        self.of(vhost, queue).push_front(letters);
    }

    /// Gives a queue no turn until it is released.
    pub(super) fn hold(&mut self, vhost: &ShortStr, queue: QueueId) {
        let letters = self.letters.remove(&queue).unwrap_or_default();
        self.lines.retain_mut(|(_, line)| {
            line.retain(|other| *other != queue);
            !line.is_empty()
        });
        self.held.insert(queue, (vhost.clone(), letters));
    }

    /// Lets a held queue go on, with its oldest letters checked.
    pub(super) fn release(&mut self, queue: QueueId) {
        let Some((vhost, mut letters)) = self.held.remove(&queue) else { return };
        if let Some(oldest) = letters.front_mut() {
            oldest.is_checked = true;
            *self.of(&vhost, queue) = letters;
        }
    }

    /// Returns the virtual hosts that have letters waiting.
    pub(super) fn vhosts(&self) -> impl Iterator<Item = &ShortStr> {
        self.lines.iter().map(|(vhost, _)| vhost)
    }

    fn of(&mut self, vhost: &ShortStr, queue: QueueId) -> &mut VecDeque<Letters> {
        if let Some((_, letters)) = self.held.get_mut(&queue) {
            return letters;
        }
        self.letters.entry(queue).or_insert_with(|| {
            match self.lines.iter_mut().rfind(|(known, _)| known == vhost) {
                Some((_, line)) => line.push_back(queue),
                None => self.lines.push_back((vhost.clone(), [queue].into())),
            }
            VecDeque::new()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn virtual_hosts_take_turns_and_one_without_room_is_skipped() {
        let mut waiting = Waiting::default();
        for (vhost, queue) in [("a", 1), ("a", 1), ("a", 2), ("b", 3), ("b", 4), ("c", 5)] {
            let letters = Letters { left: VecDeque::new(), in_flight: Vec::new(), paused: None, is_checked: false };
            waiting.push(&ShortStr::from_static(vhost), QueueId(queue), letters);
        }
        let mut drain = |stalled: &[u8]| -> Vec<u64> {
            let turns = std::iter::from_fn(|| waiting.pop(|vhost| vhost.as_bytes() != stalled));
            turns.map(|(_, queue, _)| queue.0).collect()
        };
        assert_eq!(drain(b"a"), [3, 5, 4]);
        assert_eq!(drain(b"b"), [1, 2, 1]);
        assert_eq!(waiting.vhosts().count(), 0);
    }
}
