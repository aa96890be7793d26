//! The fingerprints of credentials that this node or another has verified. Changes are numbered, so that other nodes can
//! fetch only those that they lack.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    ops::Bound,
    time::{Duration, Instant},
};

use auth::Fingerprint;

/// How long a login is cached after its last use.
pub(super) const LIFETIME: Duration = Duration::from_secs(15 * 60);
/// The most cached logins: those of four nodes that have as many connections as they may by default.
pub(super) const ENTRIES_MAX: usize = 4 * 65_536;
/// Smaller extensions of a lifetime are ignored, so that frequent logins cause no traffic between nodes.
const EXTENSION_MIN: Duration = Duration::from_secs(60);

/// A bounded set of fingerprints that expire.
pub(super) struct Cache {
    entries: HashMap<Fingerprint, Entry>,
    by_change: BTreeMap<u64, Fingerprint>,
    by_expiry: BTreeSet<Entry>,
    last_change: u64,
    len_max: usize,
}

/// The state of a cached fingerprint. Entries are ordered by their expiry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Entry {
    pub(super) expires: Instant,
    /// The number of the change that added or last extended it, from 1.
    pub(super) change: u64,
}

impl Cache {
    /// Makes an empty cache.
    pub(super) fn new(len_max: usize) -> Self {
        Cache {
            entries: HashMap::new(),
            by_change: BTreeMap::new(),
            by_expiry: BTreeSet::new(),
            last_change: 0,
            len_max,
        }
    }

    /// Returns true if the fingerprint is cached and has not expired.
    pub(super) fn contains(&self, who: Fingerprint, now: Instant) -> bool {
        self.entries.get(&who).is_some_and(|entry| entry.expires > now)
    }

    /// Adds a fingerprint or extends its lifetime. A full cache evicts the entry that expires first.
    pub(super) fn keep_until(&mut self, who: Fingerprint, expires: Instant) {
        if let Some(&old) = self.entries.get(&who) {
            if expires < old.expires + EXTENSION_MIN {
                return;
            }
            self.remove(old);
        }
        self.last_change += 1;
        let entry = Entry { expires, change: self.last_change };
        self.entries.insert(who, entry);
        self.by_change.insert(entry.change, who);
        self.by_expiry.insert(entry);
        if self.entries.len() > self.len_max
            && let Some(&first) = self.by_expiry.first()
        {
            self.remove(first);
        }
    }

    /// Removes up to `count_max` entries that have expired.
    pub(super) fn remove_expired(&mut self, now: Instant, count_max: usize) {
        for _ in 0..count_max {
            match self.by_expiry.first() {
                Some(&first) if first.expires <= now => self.remove(first),
                _ => return,
            }
        }
    }

    /// Returns the entries that were added or extended after the given change, in the order of their changes.
    pub(super) fn changed_after(&self, change: u64) -> impl Iterator<Item = (Fingerprint, Entry)> {
        self.by_change.range((Bound::Excluded(change), Bound::Unbounded)).map(|(_, who)| (*who, self.entries[who]))
    }

    fn remove(&mut self, entry: Entry) {
        self.by_expiry.remove(&entry);
        if let Some(who) = self.by_change.remove(&entry.change) {
            self.entries.remove(&who);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entry_that_expires_first_is_evicted_and_leaves_nothing_behind() {
        let now = Instant::now();
        let mut cache = Cache::new(2);
        let [a, b, c] = [1, 2, 3].map(|byte| Fingerprint::from_bytes([byte; 32]));
        for (who, lifetimes) in [(a, 1), (b, 2), (a, 4), (c, 3), (b, 2)] {
            cache.keep_until(who, now + lifetimes * LIFETIME);
        }
        assert_eq!([a, b, c].map(|who| cache.contains(who, now)), [true, false, true]);
        cache.remove_expired(now + 3 * LIFETIME, 10);
        assert_eq!([cache.entries.len(), cache.by_change.len(), cache.by_expiry.len()], [1; 3]);
    }
}
