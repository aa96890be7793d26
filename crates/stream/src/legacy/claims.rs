//! The members of a group that have joined in data format 2, and follow its protocol until they leave.
//!
//! Such a member counts up once to claim the role, and once to give it up. It starts when it sees its own claim and no
//! other. The machine grants the role to a member that has joined by name only while there is no claim, and shows a grant
//! as a claim. So the two protocols exclude each other.

use std::collections::{BTreeMap, BTreeSet};

use types::ConsumerKey;

#[derive(Clone, Debug, Default)]
pub(crate) struct Claims {
    counts: BTreeMap<ConsumerKey, u64>,
    /// The members whose counts are odd.
    claimants: BTreeSet<ConsumerKey>,
}

impl Claims {
    /// Returns a member's count; `None` for a member that has joined by name.
    pub(crate) fn of(&self, member: ConsumerKey) -> Option<u64> {
        self.counts.get(&member).copied()
    }

    pub(crate) fn is_claimed(&self) -> bool {
        !self.claimants.is_empty()
    }

    /// Returns the member that may start. While two claim, the machine cannot tell which of them has started.
    pub(crate) fn sole_claimant(&self) -> Option<ConsumerKey> {
        self.claimants.first().copied().filter(|_| self.claimants.len() == 1)
    }

    pub(crate) fn insert(&mut self, member: ConsumerKey, count: u64) {
        self.counts.insert(member, count);
        if count.is_multiple_of(2) {
            self.claimants.remove(&member);
        } else {
            self.claimants.insert(member);
        }
    }

    pub(super) fn raise(&mut self, member: ConsumerKey, count: u64) {
        if self.of(member).is_some_and(|before| before < count) {
            self.insert(member, count);
        }
    }

    pub(crate) fn remove(&mut self, member: ConsumerKey) {
        self.counts.remove(&member);
        self.claimants.remove(&member);
    }
}
