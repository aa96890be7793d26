//! Unsettled deliveries, stored as runs, so that a batch costs one entry and one disposition.

use std::collections::BTreeMap;

/// Maps keys to an owner and a value. Consecutive keys of one owner with consecutive values share an entry.
#[derive(Debug)]
pub(crate) struct Runs<T> {
    by_first_key: BTreeMap<u64, Run<T>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Run<T> {
    pub(crate) key: u64,
    pub(crate) value: u64,
    /// At least 1.
    pub(crate) count: u64,
    pub(crate) owner: T,
}

impl<T> Default for Runs<T> {
    fn default() -> Self {
        Runs { by_first_key: BTreeMap::new() }
    }
}

impl<T: Copy + Eq> Runs<T> {
    /// Adds keys that it does not have.
    #[inline]
    pub(crate) fn insert(&mut self, run: Run<T>) {
        if let Some(mut last) = self.by_first_key.last_entry()
            && let last = last.get_mut()
            && (last.key + last.count, last.value.checked_add(last.count), last.owner)
                == (run.key, Some(run.value), run.owner)
        {
            last.count += run.count;
        } else {
            self.by_first_key.insert(run.key, run);
        }
    }

    /// Removes and returns the first run within the keys from `first` to `last`.
    pub(crate) fn take_within(&mut self, first: u64, last: u64) -> Option<Run<T>> {
        if first > last {
            return None;
        }
        let before = self.by_first_key.range(..=first).next_back().filter(|(_, run)| first - run.key < run.count);
        let (&key, _) = before.or_else(|| self.by_first_key.range(first..=last).next())?;
        let mut run = self.by_first_key.remove(&key)?;
        if run.key < first {
            let rest = run.split_off(first - run.key);
            self.by_first_key.insert(key, run);
            run = rest;
        }
        if last - run.key < run.count - 1 {
            let rest = run.split_off(last - run.key + 1);
            self.by_first_key.insert(rest.key, rest);
        }
        Some(run)
    }

    /// Removes and returns the runs of the owners that are chosen.
    pub(crate) fn take_of(&mut self, is_chosen: impl Fn(T) -> bool) -> Vec<Run<T>> {
        let taken: Vec<_> = self.by_first_key.values().filter(|run| is_chosen(run.owner)).copied().collect();
        self.by_first_key.retain(|_, run| !is_chosen(run.owner));
        taken
    }
}

impl<T: Copy> Run<T> {
    /// Keeps the first `count` keys, and returns the others.
    fn split_off(&mut self, count: u64) -> Self {
        let rest = Run { key: self.key + count, value: self.value + count, count: self.count - count, ..*self };
        self.count = count;
        rest
    }

    pub(crate) fn last_value(&self) -> u64 {
        self.value + (self.count - 1)
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prelude::*, test_runner::RngSeed};

    use super::*;

    #[test]
    fn a_batch_is_one_run() {
        let mut runs = Runs::default();
        (0..1000).for_each(|key| runs.insert(Run { key, value: key + 7, count: 1, owner: () }));
        assert_eq!(runs.take_within(0, u64::MAX), Some(Run { key: 0, value: 7, count: 1000, owner: () }));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn runs_behave_as_a_map(entries in vec((0..2_u8, 1..3_u64), 0..40), ranges in vec((0..45_u64, 0..45_u64), 0..9)) {
            let (mut runs, mut model, mut value) = (Runs::default(), BTreeMap::new(), 0);
            for (key, (owner, step)) in (0..).zip(entries) {
                value += step;
                runs.insert(Run { key, value, count: 1, owner });
                model.insert(key, (owner, value));
            }
            let spread = |run: Run<u8>| (0..run.count).map(move |at| (run.key + at, (run.owner, run.value + at)));
            for (first, last) in ranges {
                let taken: BTreeMap<_, _> = std::iter::from_fn(|| runs.take_within(first, last)).flat_map(spread).collect();
                let (expected, left) = model.into_iter().partition(|(key, _)| (first..=last).contains(key));
                prop_assert_eq!(taken, expected);
                model = left;
            }
            for owner in 0..2 {
                let taken: Vec<_> = runs.take_of(|one| one == owner).into_iter().flat_map(spread).collect();
                let expected: Vec<_> = model.clone().into_iter().filter(|(_, (one, _))| *one == owner).collect();
                prop_assert_eq!(taken, expected);
            }
        }
    }
}
