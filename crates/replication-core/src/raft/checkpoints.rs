//! Decides when a group writes a checkpoint of its state, and how much of its log it purges.
//!
//! Three needs compete: a restart applies the log from the last checkpoint on, so that part must not be long; a
//! follower that is behind needs the log from where it is, or else a whole snapshot; and the log takes up disk space.

use std::time::Duration;

use crate::{config::Checkpoints, raft::log_size::Size};

/// A checkpoint writes the whole state, so it waits until the log has this many times the state's size in commands.
const STATE_PARTS: u64 = 4;
/// The same with message bodies, which a restart does not read.
const STATE_PARTS_WITH_BODIES: u64 = 32;
/// A smaller state is written by the number or the age of the entries alone. Unit: bytes.
const SMALL_STATE_BYTES: u64 = 256 * 1024;
/// Whatever its size, a state is written after this many times the usual entries, since a restart applies them all.
const ENTRIES_CEILING: u64 = 20;
/// A follower keeps this fraction of the bytes that a leader keeps: it does not know which other replicas are behind.
const FOLLOWER_PARTS: u64 = 8;

/// The figures of a group that decide about checkpoints and purges. Those without a unit are log indexes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Standing {
    pub applied: u64,
    /// The last entry that the checkpoint that was requested last covers.
    pub checkpoint: u64,
    /// The last entry that the current checkpoint covers.
    pub snapshot: u64,
    pub purged: u64,
    /// Index up to which the slowest follower has the log; `None` on a follower.
    pub slowest: Option<u64>,
    /// Size of the last checkpoint. Unit: bytes.
    pub state_bytes: u64,
    /// The last checkpoint's age.
    pub age: Duration,
    /// The last purge's age.
    pub purge_age: Duration,
}

impl Checkpoints {
    /// Returns whether a checkpoint is due. `since` is the size of the log after the last one.
    pub(crate) fn is_checkpoint_due(&self, at: &Standing, since: Size) -> bool {
        let entries = at.applied.saturating_sub(at.checkpoint);
        let outweighs_state = since.heads >= at.state_bytes.saturating_mul(STATE_PARTS)
            || since.all >= at.state_bytes.saturating_mul(STATE_PARTS_WITH_BODIES);
        let is_long = since.all >= self.bytes && outweighs_state;
        let is_cheap = outweighs_state || at.state_bytes < SMALL_STATE_BYTES;
        let is_old = is_cheap && (entries >= self.entries || at.age > self.age);
        entries > 0 && (is_long || is_old || entries >= self.entries.saturating_mul(ENTRIES_CEILING))
    }

    /// Returns the index up to which the log is to be purged now, if it is. `after` gives the size of the log after an
    /// index; `within` gives the lowest index after which commands have at most so many bytes.
    pub(crate) fn purge(&self, at: &Standing, after: impl Fn(u64) -> Size, within: impl Fn(u64) -> u64) -> Option<u64> {
        let keep = match at.slowest {
            Some(slowest) => {
                slowest.max(at.applied.saturating_sub(self.lag_entries_max)).max(within(self.lag_bytes_max))
            }
            // It may lead next.
            None => {
                let entries = at.snapshot.saturating_sub(self.entries);
                entries.max(within(self.lag_bytes_max / FOLLOWER_PARTS))
            }
        };
        let up_to = at.snapshot.min(keep);
        if up_to <= at.purged {
            return None;
        }
        let entries = up_to - at.purged;
        let heads = after(at.purged).heads.saturating_sub(after(up_to).heads);
        // Few and large: each leaves a tombstone that reads have to pass until it is compacted away.
        let is_worth_it = entries >= self.entries / 2 || heads >= self.bytes / 4;
        (is_worth_it || at.purge_age > self.age).then_some(up_to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Checkpoints = Checkpoints {
        entries: 1000,
        bytes: 1 << 20,
        age: Duration::from_secs(10),
        lag_entries_max: 5000,
        lag_bytes_max: 1 << 20,
    };
    const OLD: Duration = Duration::from_secs(11);

    fn size(bytes: u64) -> Size {
        Size { heads: bytes / 10, all: bytes }
    }

    fn purge(at: Standing, heads_per_entry: u64) -> Option<u64> {
        let after = |index: u64| Size { heads: at.applied.saturating_sub(index) * heads_per_entry, all: 0 };
        let within = |bytes: u64| at.applied.saturating_sub(bytes / heads_per_entry);
        LIMITS.purge(&at, after, within)
    }

    #[test]
    fn a_checkpoint_is_due_for_entries_for_bytes_or_for_age() {
        let at = Standing { applied: 500, ..Standing::default() };
        assert!(!LIMITS.is_checkpoint_due(&at, size(1000)));
        assert!(LIMITS.is_checkpoint_due(&Standing { applied: 1000, ..at }, size(0)));
        assert!(LIMITS.is_checkpoint_due(&at, size(1 << 20)));
        assert!(LIMITS.is_checkpoint_due(&Standing { age: OLD, ..at }, size(0)));
        let idle = Standing { checkpoint: 500, age: OLD, ..at };
        assert!(!LIMITS.is_checkpoint_due(&idle, size(2 << 20)), "nothing new is to be written down");
        let large = Standing { state_bytes: 1 << 20, ..at };
        assert!(!LIMITS.is_checkpoint_due(&large, size(2 << 20)), "a large state is not written all the time");
        assert!(!LIMITS.is_checkpoint_due(&Standing { applied: 19_999, age: OLD, ..large }, size(1000)));
        assert!(LIMITS.is_checkpoint_due(&Standing { applied: 20_000, ..large }, size(1000)));
        assert!(LIMITS.is_checkpoint_due(&large, Size { heads: 4 << 20, all: 4 << 20 }));
        assert!(!LIMITS.is_checkpoint_due(&large, Size { heads: 1 << 20, all: 31 << 20 }));
        assert!(LIMITS.is_checkpoint_due(&large, Size { heads: 1 << 20, all: 32 << 20 }));
    }

    #[test]
    fn a_leader_keeps_what_a_live_follower_needs_but_not_for_ever() {
        let at = Standing { applied: 4000, snapshot: 4000, slowest: Some(1000), ..Standing::default() };
        assert_eq!(purge(at, 10), Some(1000));
        assert_eq!(purge(Standing { slowest: Some(0), ..at }, 10), None);
        assert_eq!(purge(Standing { applied: 9000, snapshot: 8900, slowest: Some(0), ..at }, 10), Some(4000));
        let heavy = purge(Standing { slowest: Some(0), ..at }, 1000);
        assert_eq!(heavy, Some(4000 - (1 << 20) / 1000), "commands are large");
    }

    #[test]
    fn nothing_is_purged_that_no_checkpoint_covers() {
        let at = Standing { applied: 9000, snapshot: 2000, slowest: Some(9000), ..Standing::default() };
        assert_eq!(purge(at, 10), Some(2000));
        assert_eq!(purge(Standing { snapshot: 0, ..at }, 10), None);
    }

    #[test]
    fn a_follower_keeps_a_tail() {
        let at = Standing { applied: 9000, snapshot: 9000, purged: 2000, ..Standing::default() };
        assert_eq!(purge(at, 10), Some(8000));
        assert_eq!(purge(at, 1000), Some(9000 - (1 << 17) / 1000));
    }

    #[test]
    fn little_is_purged_after_a_while() {
        let at = Standing { applied: 9000, snapshot: 9000, purged: 8990, slowest: Some(9000), ..Standing::default() };
        assert_eq!(purge(at, 10), None);
        assert_eq!(purge(Standing { purge_age: OLD, ..at }, 10), Some(9000));
    }
}
