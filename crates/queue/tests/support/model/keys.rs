//! Deduplication in a queue of the model.

use queue::{Deduplication, DeduplicationKey};

use super::Queue;

impl Queue {
    /// The keys in its memory. Those of a window may be too old to count.
    pub fn keys(&self) -> Vec<DeduplicationKey> {
        let of_messages = self.messages().filter_map(|message| message.key);
        of_messages.chain(self.window.iter().map(|(key, _)| *key)).collect()
    }

    pub fn is_duplicate(&self, key: DeduplicationKey) -> bool {
        let end = self.window.iter().find(|(known, _)| *known == key).and_then(|(_, since)| self.end_of(*since));
        self.keys().contains(&key) && end.is_none_or(|end| self.moment.now < end)
    }

    /// Puts the key of a message that has come in into the window, if there is one.
    pub fn remember(&mut self, key: DeduplicationKey) {
        let Some(Deduplication::Window { keys_max, .. }) = self.config.deduplication else { return };
        self.window.retain(|(known, _)| *known != key);
        // Unlike the time to live of a message, that of a key begins by the earlier clock.
        self.window.push((key, self.moment.now));
        if self.window.len() as u64 > keys_max {
            self.window.remove(0);
        }
    }

    /// Forgets the oldest keys while they are too many or too old.
    pub fn trim_window(&mut self) {
        while self.window_deadline().is_some_and(|at| at <= self.moment.now) {
            self.window.remove(0);
        }
    }

    /// When the oldest key is forgotten: at once if there are too many, and otherwise at a full second.
    pub fn window_deadline(&self) -> Option<u64> {
        let Deduplication::Window { keys_max, .. } = self.config.deduplication? else { return None };
        let (_, since) = *self.window.first()?;
        if self.window.len() as u64 > keys_max { Some(since) } else { Some(self.end_of(since)?.next_multiple_of(1000)) }
    }

    fn end_of(&self, since: u64) -> Option<u64> {
        let Deduplication::Window { ttl_ms, .. } = self.config.deduplication? else { return None };
        Some(since + ttl_ms?)
    }

    pub fn forget_keys(&mut self) {
        self.window.clear();
        let held = self.consumers.iter_mut().flat_map(|consumer| &mut consumer.held).map(|(_, message)| message);
        let parked = self.parked.iter_mut().map(|parked| &mut parked.message);
        for message in self.ready.iter_mut().chain(held).chain(parked).chain(&mut self.withheld) {
            message.key = None;
        }
    }
}
