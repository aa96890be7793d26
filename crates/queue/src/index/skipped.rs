//! Remembers how far each consumer has declined the offers under a match key, so that no delivery looks at them again.
//!
//! This is only a cache: a search finds the same offer without it. A snapshot does not have it.

use std::collections::{BTreeMap, BTreeSet};

/// By match key and consumer. Empty while no consumer has met an offer that it has declined.
#[derive(Clone, Debug, Default)]
pub(super) struct Skipped(BTreeMap<(u64, u64), Passed>);

/// The consumer has declined all offers with a rank below `below`, except perhaps those in `unseen`.
#[derive(Clone, Debug, Default)]
pub(super) struct Passed {
    pub(super) below: u64,
    pub(super) unseen: BTreeSet<u64>,
}

impl Skipped {
    pub(super) fn of(&mut self, match_key: u64, consumer: u64) -> &mut Passed {
        self.0.entry((match_key, consumer)).or_default()
    }

    pub(super) fn note_added(&mut self, match_key: u64, rank: u64) {
        for passed in self.under(match_key).filter(|passed| rank < passed.below) {
            passed.unseen.insert(rank);
        }
    }

    pub(super) fn note_removed(&mut self, match_key: u64, rank: u64) {
        for passed in self.under(match_key) {
            passed.unseen.remove(&rank);
        }
    }

    fn under(&mut self, match_key: u64) -> impl Iterator<Item = &mut Passed> {
        self.0.range_mut((match_key, 0)..=(match_key, u64::MAX)).map(|(_, passed)| passed)
    }
}
