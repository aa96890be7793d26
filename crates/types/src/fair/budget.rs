//! A shared amount of memory that no owner can deny to the others.

use std::collections::BTreeMap;

/// The reserve is the limit divided by this. With two owners, each is guaranteed an eighth of the limit.
const RESERVE_DIVISOR: usize = 4;

/// Counts the bytes that each owner holds against a soft limit.
///
/// Below the limit, every owner has room. Above it, an owner has room while it holds less than an equal part of a reserve,
/// which is a quarter of the limit. Nothing is taken back, so `n` owners that stall one after the other can exceed the
/// limit by `ln(n)` reserves, and by the last item of each.
#[derive(Debug)]
pub struct FairBudget<O> {
    limit: usize,
    total: usize,
    /// Has only the owners that hold something.
    held: BTreeMap<O, usize>,
}

impl<O: Clone + Ord> FairBudget<O> {
    /// Returns an unused budget.
    pub fn new(limit: usize) -> Self {
        FairBudget { limit, total: 0, held: BTreeMap::new() }
    }

    /// Returns whether the owner may take more, beside the `uncounted` bytes that it is about to add.
    pub fn has_room(&self, owner: &O, uncounted: usize) -> bool {
        if self.total + uncounted < self.limit {
            return true;
        }
        let held = self.held.get(owner).copied();
        let owners = self.held.len() + usize::from(held.is_none());
        held.unwrap_or(0) + uncounted < self.limit.div_ceil(RESERVE_DIVISOR * owners)
    }

    /// Counts bytes for the owner, whether or not it has room.
    pub fn add(&mut self, owner: &O, bytes: usize) {
        self.total += bytes;
        if let Some(held) = self.held.get_mut(owner) {
            *held += bytes;
        } else if bytes > 0 {
            self.held.insert(owner.clone(), bytes);
        }
    }

    /// Releases bytes that were added for the owner.
    pub fn release(&mut self, owner: &O, bytes: usize) {
        let Some(held) = self.held.get_mut(owner) else { return };
        *held -= bytes;
        self.total -= bytes;
        if *held == 0 {
            self.held.remove(owner);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_owner_can_take_the_limit_and_later_ones_still_get_a_share() {
        let mut budget = FairBudget::new(1200);
        let shares = [(1, 1200), (2, 150), (3, 100)];
        for (owner, share) in shares {
            assert!(budget.has_room(&owner, share - 1) && !budget.has_room(&owner, share));
            budget.add(&owner, share);
            assert!(!budget.has_room(&owner, 0));
        }
        for (owner, share) in shares {
            budget.release(&owner, share);
        }
        budget.add(&4, 0);
        assert_eq!((budget.total, budget.held.len()), (0, 0));
    }
}
