//! A bounded map that forgets.

use std::{
    collections::{BTreeSet, HashMap},
    hash::Hash,
    time::{Duration, Instant},
};

/// Keeps each key for some time after it was put in last, and no more than so many keys: the oldest make room.
#[derive(Debug)]
pub(super) struct Recent<K, V> {
    items: HashMap<K, (Instant, V)>,
    by_time: BTreeSet<(Instant, K)>,
    keep: Duration,
    len_max: usize,
}

impl<K: Clone + Ord + Hash, V> Recent<K, V> {
    /// Makes an empty map.
    pub(super) fn new(keep: Duration, len_max: usize) -> Self {
        Recent { items: HashMap::new(), by_time: BTreeSet::new(), keep, len_max }
    }

    /// Returns what is kept under the key.
    #[cfg(test)]
    fn get(&self, key: &K, now: Instant) -> Option<&V> {
        let (at, value) = self.items.get(key)?;
        (now.saturating_duration_since(*at) < self.keep).then_some(value)
    }

    /// Keeps the value from now on.
    pub(super) fn put(&mut self, key: K, value: V, now: Instant) {
        self.take(&key, now);
        self.forget(now);
        self.by_time.insert((now, key.clone()));
        self.items.insert(key, (now, value));
    }

    /// Removes the key, and returns what was kept under it.
    pub(super) fn take(&mut self, key: &K, now: Instant) -> Option<V> {
        let (at, value) = self.items.remove(key)?;
        self.by_time.remove(&(at, key.clone()));
        (now.saturating_duration_since(at) < self.keep).then_some(value)
    }

    /// Makes room for one more, and drops what was kept long enough.
    fn forget(&mut self, now: Instant) {
        while let Some((at, _)) = self.by_time.first()
            && (self.items.len() >= self.len_max || now.saturating_duration_since(*at) >= self.keep)
        {
            if let Some((_, key)) = self.by_time.pop_first() {
                self.items.remove(&key);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn what_was_put_in_again_is_kept_for_longer() {
        let start = Instant::now();
        let mut recent = Recent::new(10 * SECOND, 100);
        recent.put("a", 1, start);
        recent.put("b", 2, start);
        recent.put("a", 3, start + 5 * SECOND);
        assert_eq!(recent.get(&"b", start + 9 * SECOND), Some(&2));
        assert_eq!(recent.get(&"b", start + 10 * SECOND), None);
        assert_eq!(recent.get(&"a", start + 14 * SECOND), Some(&3));
        assert_eq!(recent.take(&"a", start + 15 * SECOND), None);
    }

    #[test]
    fn the_oldest_make_room() {
        let start = Instant::now();
        let mut recent = Recent::new(1000 * SECOND, 3);
        for number in 0..100_u32 {
            recent.put(number, (), start + number * SECOND);
        }
        let now = start + 100 * SECOND;
        assert_eq!((0..100).filter(|number| recent.get(number, now).is_some()).collect::<Vec<_>>(), [97, 98, 99]);
        assert_eq!((recent.items.len(), recent.by_time.len()), (3, 3));
    }

    #[test]
    fn what_is_old_takes_no_memory_when_something_new_comes() {
        let start = Instant::now();
        let mut recent = Recent::new(SECOND, 1000);
        for number in 0..100 {
            recent.put(number, (), start);
        }
        recent.put(100, (), start + 2 * SECOND);
        assert_eq!((recent.items.len(), recent.by_time.len()), (1, 1));
    }
}
