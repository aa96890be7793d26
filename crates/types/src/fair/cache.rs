//! A bounded map that evicts from the owner with the most entries.

use std::{
    borrow::Borrow,
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

/// A bounded map in which each entry has an owner.
///
/// When it is full, it evicts the least recently used entry of the owner with the most entries. Idle entries are evicted
/// before that, so that owners that have left do not keep their shares. Operations take logarithmic time.
#[derive(Debug)]
pub struct FairCache<O, K, V> {
    len_max: usize,
    idle_after: Duration,
    entries: BTreeMap<K, Entry<O, V>>,
    /// The keys by the serial number of their last use.
    by_use: BTreeMap<u64, K>,
    by_owner: BTreeSet<(O, u64)>,
    counts: BTreeMap<O, usize>,
    by_count: BTreeSet<(usize, O)>,
    last_serial: u64,
}

#[derive(Debug)]
struct Entry<O, V> {
    owner: O,
    serial: u64,
    used_at: Instant,
    value: V,
}

impl<O: Clone + Ord, K: Clone + Ord, V> FairCache<O, K, V> {
    /// Returns an empty cache, in which an entry is idle when it has not been used for `idle_after`.
    pub fn new(len_max: usize, idle_after: Duration) -> Self {
        let (entries, by_use, by_owner, counts, by_count) = Default::default();
        FairCache { len_max, idle_after, entries, by_use, by_owner, counts, by_count, last_serial: 0 }
    }

    /// Returns a value without marking it as used.
    pub fn peek<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.entries.get(key).map(|entry| &entry.value)
    }

    /// Returns a value, and marks it as used.
    pub fn get(&mut self, key: &K, now: Instant) -> Option<&mut V> {
        let entry = self.entries.get_mut(key)?;
        self.by_use.remove(&entry.serial);
        self.by_owner.remove(&(entry.owner.clone(), entry.serial));
        self.last_serial += 1;
        (entry.serial, entry.used_at) = (self.last_serial, now);
        self.by_use.insert(entry.serial, key.clone());
        self.by_owner.insert((entry.owner.clone(), entry.serial));
        Some(&mut entry.value)
    }

    /// Adds or replaces an entry, and evicts another if the cache is full.
    pub fn insert(&mut self, owner: O, key: K, value: V, now: Instant) {
        self.remove(&key);
        if self.entries.len() >= self.len_max
            && let Some(evicted) = self.next_to_evict(&owner, now).cloned()
        {
            self.remove(&evicted);
        }
        self.last_serial += 1;
        self.by_use.insert(self.last_serial, key.clone());
        self.by_owner.insert((owner.clone(), self.last_serial));
        self.recount(&owner, |count| count + 1);
        self.entries.insert(key, Entry { owner, serial: self.last_serial, used_at: now, value });
    }

    /// Removes an entry, and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let Entry { owner, serial, value, .. } = self.entries.remove(key)?;
        self.recount(&owner, |count| count - 1);
        self.by_use.remove(&serial);
        self.by_owner.remove(&(owner, serial));
        Some(value)
    }

    /// Returns all entries in the order of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.entries.iter().map(|(key, entry)| (key, &entry.value))
    }

    /// Of several owners with the most entries, the inserting one loses first, and then the one with the oldest of all.
    fn next_to_evict(&self, inserter: &O, now: Instant) -> Option<&K> {
        let oldest_key = self.by_use.values().next()?;
        let oldest = self.entries.get(oldest_key)?;
        if now.saturating_duration_since(oldest.used_at) >= self.idle_after {
            return Some(oldest_key);
        }
        let (most, heaviest) = self.by_count.last()?;
        let tied = [inserter, &oldest.owner].into_iter().find(|owner| self.counts.get(owner) == Some(most));
        let (_, serial) = self.by_owner.range((tied.unwrap_or(heaviest).clone(), 0)..).next()?;
        self.by_use.get(serial)
    }

    fn recount(&mut self, owner: &O, change: impl FnOnce(usize) -> usize) {
        let before = self.counts.remove(owner).unwrap_or(0);
        self.by_count.remove(&(before, owner.clone()));
        let after = change(before);
        if after > 0 {
            self.counts.insert(owner.clone(), after);
            self.by_count.insert((after, owner.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE: Duration = Duration::from_secs(60);

    #[expect(clippy::disallowed_methods, reason = "an instant has no other constructor")]
    fn empty() -> (FairCache<u32, u32, ()>, Instant) {
        (FairCache::new(4, IDLE), Instant::now())
    }

    fn keys(cache: &FairCache<u32, u32, ()>) -> Vec<u32> {
        cache.iter().map(|(key, ())| *key).collect()
    }

    #[test]
    fn the_heaviest_owner_loses_its_least_recently_used_entry() {
        let (mut cache, now) = empty();
        cache.insert(2, 0, (), now);
        (10..20).for_each(|key| cache.insert(1, key, (), now));
        cache.get(&17, now);
        cache.insert(2, 1, (), now);
        assert_eq!(keys(&cache), [0, 1, 17, 19]);
        cache.insert(1, 20, (), now);
        assert_eq!(keys(&cache), [0, 1, 17, 20]);
    }

    #[test]
    fn owners_that_have_left_lose_their_shares_and_leave_nothing_behind() {
        let (mut cache, now) = empty();
        (0..10).for_each(|key| cache.insert(key, key, (), now));
        assert_eq!(keys(&cache), [6, 7, 8, 9]);
        cache.get(&6, now + IDLE);
        for key in [10, 11, 12, 13, 13] {
            cache.insert(10, key, (), now + IDLE);
        }
        assert_eq!(keys(&cache), [6, 11, 12, 13]);
        assert_eq!([cache.by_use.len(), cache.by_owner.len(), cache.counts.len(), cache.by_count.len()], [4, 4, 2, 2]);
    }
}
