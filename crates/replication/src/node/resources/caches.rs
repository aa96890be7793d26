//! How much memory the caches of a node get: one budget that follows from the memory limit, and that shrinks before the
//! limit is reached. So caches never cause a memory alarm, and never keep one up.

const MIB: u64 = 1024 * 1024;
/// The caches get this part of the memory limit.
const LIMIT_DIVISOR: u64 = 8;
/// The largest budget: more would hold messages that consumers have taken long ago. Unit: bytes.
const BUDGET_MAX: u64 = 512 * MIB;
/// The smallest budget, which still lets most messages go to followers and consumers without a read of the disk. Unit:
/// bytes.
const BUDGET_MIN: u64 = 4 * MIB;
/// The caches shrink so that this part of the memory limit stays free.
const HEADROOM_DIVISOR: u64 = 10;
/// The blocks of table files get at most this part of the budget.
const BLOCKS_DIVISOR: usize = 4;

/// Returns the budget of all caches, for a process with that memory limit that has `resident` bytes in use, `cached` of
/// them in caches. Unit: bytes.
pub(super) fn budget(limit: Option<u64>, resident: Option<u64>, cached: usize) -> usize {
    let budget = limit.map_or(BUDGET_MAX, |limit| {
        let needed = resident.unwrap_or(0).saturating_sub(u64::try_from(cached).unwrap_or(u64::MAX));
        (limit - limit / HEADROOM_DIVISOR).saturating_sub(needed).min(limit / LIMIT_DIVISOR)
    });
    usize::try_from(budget.clamp(BUDGET_MIN, BUDGET_MAX)).unwrap_or(usize::MAX)
}

/// Returns how much of the budget the store's cache of blocks may take. Log entries get what it does not use. Unit: bytes.
pub(super) fn for_blocks(budget: usize) -> usize {
    budget / BLOCKS_DIVISOR
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget_mib(limit: u64, resident: u64, cached: usize) -> usize {
        budget(Some(limit * MIB), Some(resident * MIB), cached << 20) >> 20
    }

    #[test]
    fn the_budget_follows_from_the_limit() {
        assert_eq!([budget_mib(640, 60, 0), budget_mib(2000, 60, 0), budget_mib(64_000, 60, 0)], [80, 250, 512]);
        assert_eq!(budget(None, None, 0) >> 20, 512);
    }

    #[test]
    fn caches_shrink_before_the_limit_is_reached() {
        assert_eq!(budget_mib(1000, 900, 125), 125);
        assert_eq!(budget_mib(1000, 950, 125), 75);
        assert_eq!(budget_mib(1000, 1100, 125), 4);
    }
}
