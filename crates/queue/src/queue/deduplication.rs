//! The keys by which a queue recognises messages that it has had (ADR 0076).

use types::{MessageRef, Timestamp};

use super::{Queue, Work};
use crate::{
    Deduplication, DeduplicationKey, Reference,
    format::Rule,
    frozen::{Budget, DROPPED_MAX, KEY_EXPIRY_STEP_MS},
    machine::NEVER,
    rows::{Key, Rows},
};

/// The keys of one queue. Each has an owner, which decides when it is dropped: in a window its time and its number
/// within that millisecond, and otherwise the index and slot of its message.
#[derive(Clone, Debug, Default)]
pub(crate) struct Keys {
    /// Key, owner.
    by_key: Rows<4>,
    /// Owner, key.
    pub(crate) by_owner: Rows<4>,
    pub(crate) duplicates: u64,
}

impl Keys {
    pub(crate) fn len(&self) -> u64 {
        self.by_owner.len()
    }

    /// Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        size_of::<Self>() + self.by_key.allocated() + self.by_owner.allocated()
    }

    /// Builds the index of keys after a snapshot has filled that of owners. Returns false if a key is there twice.
    pub(crate) fn restore_index(&mut self) -> bool {
        let mut rows: Vec<[u64; 4]> = self.by_owner.iter().map(swapped).collect();
        rows.sort_unstable();
        rows.into_iter().all(|row| self.by_key.insert(row))
    }

    fn owner_of(&self, key: DeduplicationKey) -> Option<Key> {
        let [high, low] = key.halves();
        self.by_key.get((high, low)).map(|[.., first, second]| (first, second))
    }

    fn insert(&mut self, owner: Key, [high, low]: [u64; 2]) {
        let row = [owner.0, owner.1, high, low];
        if !self.by_owner.insert(row) || self.by_key.insert(swapped(row)) {
            return;
        }
        // The key has expired, but was not dropped yet.
        if let Some([.., first, second]) = self.by_key.remove((high, low)) {
            self.by_owner.remove((first, second));
        }
        self.by_key.insert(swapped(row));
    }

    fn remove(&mut self, owner: Key) -> Option<[u64; 2]> {
        let [.., high, low] = self.by_owner.remove(owner)?;
        self.by_key.remove((high, low));
        Some([high, low])
    }

    fn remove_oldest(&mut self) {
        if let Some(oldest) = self.by_owner.first_key() {
            self.remove(oldest);
        }
    }
}

fn swapped([a, b, c, d]: [u64; 4]) -> [u64; 4] {
    [c, d, a, b]
}

fn owner(message: MessageRef) -> Key {
    (message.index, message.slot.into())
}

impl Queue {
    /// Returns whether each key is dropped when its message leaves the queue.
    pub(crate) fn has_keys_of_messages(&self) -> bool {
        self.config.deduplication == Some(Deduplication::WhileQueued)
    }

    pub(super) fn has_key(&self, key: DeduplicationKey, now: Timestamp) -> bool {
        let Some((added_at, _)) = self.keys.as_ref().and_then(|keys| keys.owner_of(key)) else { return false };
        match self.config.deduplication {
            Some(Deduplication::Window { ttl_ms: Some(ttl_ms), .. }) => now < Timestamp(added_at).plus_ms(ttl_ms),
            Some(_) | None => true,
        }
    }

    /// Remembers the key of a message that the queue has taken. While clocks disagree, its age counts from the earlier one,
    /// because a key that lasts too long drops messages.
    pub(super) fn add_key(&mut self, key: DeduplicationKey, message: MessageRef, now: Timestamp) {
        let keys = self.keys.get_or_insert_default();
        let Some(Deduplication::Window { keys_max, .. }) = self.config.deduplication else {
            return keys.insert(owner(message), key.halves());
        };
        let same_time = keys.by_owner.last_key().filter(|(time, _)| *time == now.0);
        keys.insert((now.0, same_time.map_or(0, |(_, number)| number + 1)), key.halves());
        if keys.len() > keys_max {
            keys.remove_oldest();
        }
        self.lower_due(self.keys_due());
    }

    /// Forgets all keys.
    pub(crate) fn forget_keys(&mut self, work: &Work<'_>) {
        if let Some(keys) = self.keys.take()
            && keys.duplicates > 0
            && work.format.has(Rule::WholeCounts)
        {
            self.unstored.get_or_insert_default().earlier_duplicates += keys.duplicates;
        }
    }

    /// Drops the keys of all messages but the unacknowledged ones, without looking at the others.
    pub(super) fn keep_keys_of_held(&mut self) {
        let Some(keys) = self.keys.as_ref().filter(|_| self.has_keys_of_messages()) else { return };
        let mut kept = Keys { duplicates: keys.duplicates, ..Keys::default() };
        for [first, second, high, low] in
            self.unacked_messages().filter_map(|held| keys.by_owner.get(owner(held.message())))
        {
            kept.insert((first, second), [high, low]);
        }
        self.keys = Some(Box::new(kept));
    }

    /// Gives a message's key to its new record.
    pub(crate) fn move_key(&mut self, from: MessageRef, to: MessageRef) {
        if self.has_keys_of_messages()
            && let Some(keys) = &mut self.keys
            && let Some(key) = keys.remove(owner(from))
        {
            keys.insert(owner(to), key);
        }
    }

    /// Drops the keys of the messages that have left the queue.
    #[inline]
    pub(crate) fn drop_departed_keys(&mut self, work: &mut Work<'_>) {
        let Some(departed) = work.releaser.take_departed() else { return };
        let Some(keys) = &mut self.keys else { return };
        for Reference { index, first_slot, count, .. } in departed {
            for at in 0..count {
                keys.remove(owner(MessageRef { index, slot: first_slot + at }));
            }
        }
    }

    /// Returns when the window has to drop its oldest key.
    pub(super) fn keys_due(&self) -> Timestamp {
        let Some(keys) = &self.keys else { return NEVER };
        let Some(Deduplication::Window { keys_max, ttl_ms }) = self.config.deduplication else { return NEVER };
        let Some((added_at, _)) = keys.by_owner.first_key() else { return NEVER };
        if keys.len() > keys_max {
            return Timestamp(added_at);
        }
        let expires_at = ttl_ms.map_or(NEVER, |ttl_ms| Timestamp(added_at).plus_ms(ttl_ms));
        expires_at.0.checked_next_multiple_of(KEY_EXPIRY_STEP_MS).map_or(NEVER, Timestamp)
    }

    pub(super) fn drop_old_keys(&mut self, budget: &mut Budget, now: Timestamp) {
        for _ in 0..DROPPED_MAX.get().min(budget.left()) {
            if self.keys_due() > now {
                return;
            }
            self.keys.iter_mut().for_each(|keys| keys.remove_oldest());
            budget.spend(1);
        }
    }
}
