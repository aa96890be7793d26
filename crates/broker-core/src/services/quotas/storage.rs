//! One account's quota of stored bytes.
//!
//! The measured size lags behind the publishers. So a node also counts what it has admitted in the last rounds of the
//! meter, and assumes that every other node has admitted as much.

use std::{collections::BTreeMap, time::Duration};

use metadata::Quota;
use queue::StoredParts;
use tokio::time::Instant;
use types::QueueId;

/// The number of rounds after which a committed message is in the measured size, with a margin.
const WINDOW: usize = 10;

/// The quota counts as full when less than this part of it is free. Each window only fills a share of the free part.
const FULL_DIVISOR: u64 = 100;

/// A node's allowance for publishes to a full quota that hold up acknowledgements. Unit: bytes.
const EXCUSED_BYTES_MAX: u64 = 64 * 1024;

/// Whether a quota admits another message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Room {
    Free,
    /// Not before more is measured.
    Unknown,
    Full,
}

#[derive(Debug)]
pub(super) struct Storage {
    pub(super) quota: Quota,
    pub(super) limit: u64,
    pub(super) stored: u64,
    pub(super) parts: StoredParts,
    /// The queues that its clients have published to, each with the number of rounds since then.
    pub(super) fed: BTreeMap<QueueId, usize>,
    /// The bytes admitted in each round, the current one first.
    admitted: [u64; WINDOW],
    /// The number of nodes that admit messages for it.
    nodes: u64,
    /// The rounds until the leaders of all groups have reported for it.
    rounds_to_wait: usize,
    logged_at: Option<Instant>,
    /// The bytes admitted since the quota became full.
    excused: u64,
}

impl Storage {
    pub(super) fn new(quota: Quota, limit: u64) -> Self {
        let rounds_to_wait = if quota.is_per_connection() { 0 } else { WINDOW / 2 };
        Storage {
            quota,
            limit,
            stored: 0,
            parts: StoredParts::default(),
            fed: BTreeMap::new(),
            admitted: [0; WINDOW],
            nodes: 1,
            rounds_to_wait,
            logged_at: None,
            excused: 0,
        }
    }

    pub(super) fn room(&self) -> Room {
        self.room_for(false)
    }

    /// A worker that publishes in its transactions may exceed the limit by half, since only its commits free anything.
    pub(super) fn room_for(&self, is_transacted_worker: bool) -> Room {
        let reserve = if is_transacted_worker { self.limit / 2 } else { 0 };
        let free = self.limit.saturating_add(reserve).saturating_sub(self.stored);
        if free <= self.limit / FULL_DIVISOR {
            Room::Full
        } else if self.rounds_to_wait > 0 || self.admitted.iter().sum::<u64>().saturating_mul(self.nodes) >= free {
            Room::Unknown
        } else {
            Room::Free
        }
    }

    /// Returns whether the stored bytes exceed the limit by half.
    pub(super) fn is_far_exceeded(&self) -> bool {
        self.stored > self.limit.saturating_add(self.limit / 2)
    }

    pub(super) fn admit(&mut self, bytes: u64) {
        self.admitted[0] += bytes;
    }

    pub(super) fn excuse(&mut self, bytes: u64) -> bool {
        if self.room() != Room::Full {
            return true;
        }
        // One message may exceed the allowance, or a large result would wait for the acknowledgement behind it for ever.
        let may_exceed = self.excused < EXCUSED_BYTES_MAX && bytes <= self.limit / 2;
        if self.excused + bytes > EXCUSED_BYTES_MAX && !may_exceed {
            return false;
        }
        self.excused += bytes;
        true
    }

    /// Forgets the queues that are empty and were not published to lately. Returns the size of the others.
    pub(super) fn measure_fed(&mut self, size_of: impl Fn(QueueId) -> u64) -> u64 {
        let mut total = 0;
        self.fed.retain(|queue, age| {
            let size = size_of(*queue);
            total += size;
            *age = if size > 0 { 0 } else { *age + 1 };
            *age < 4 * WINDOW
        });
        total
    }

    /// Returns true once a minute: behind a slow consumer, a quota fills again and again.
    pub(super) fn is_log_due(&mut self) -> bool {
        if self.logged_at.is_some_and(|at| at.elapsed() < Duration::from_secs(60)) {
            return false;
        }
        self.logged_at = Some(Instant::now());
        true
    }

    /// Ends a round of the meter.
    pub(super) fn measured(&mut self, stored: u64, nodes: u64) {
        // A tenant that frees space may go on doing so.
        self.excused = self.excused.saturating_sub(self.stored.saturating_sub(stored));
        self.stored = stored;
        self.nodes = if self.quota.is_per_connection() { 1 } else { nodes };
        self.admitted.rotate_right(1);
        self.admitted[0] = 0;
        if self.room() != Room::Full {
            self.excused = 0;
        }
        self.rounds_to_wait = self.rounds_to_wait.saturating_sub(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_full_quota_limits_the_allowance() {
        let mut storage = Storage::new(Quota::parse(b"max-stored-bytes").unwrap(), 1000);
        assert!(storage.excuse(2 * EXCUSED_BYTES_MAX));
        storage.measured(1000, 1);
        assert_eq!([storage.excuse(EXCUSED_BYTES_MAX), storage.excuse(1)], [true, false]);
    }

    #[test]
    fn one_message_of_up_to_half_the_quota_may_exceed_the_allowance_until_as_much_is_freed() {
        let mut storage = Storage::new(Quota::parse(b"max-stored-bytes").unwrap(), 1_000_000);
        storage.measured(2_000_000, 1);
        assert_eq!([500_001, 500_000, 1].map(|bytes| storage.excuse(bytes)), [false, true, false]);
        storage.measured(1_500_000, 1);
        assert!(storage.excuse(500_000));
    }

    #[test]
    fn three_nodes_with_late_measurements_fill_the_quota_and_overshoot_by_a_message_each_at_most() {
        const LIMIT: u64 = 1_000_000;
        const MESSAGE: u64 = 100;
        for (lag, stagger) in (0..WINDOW / 2).flat_map(|lag| (0..2 * WINDOW).map(move |stagger| (lag, stagger))) {
            let mut nodes = [(); 3].map(|()| Storage::new(Quota::parse(b"max-stored-bytes").unwrap(), LIMIT));
            let (mut stored, mut history) = (0, vec![0; lag]);
            for round in 0..300 {
                for (at, node) in nodes.iter_mut().enumerate() {
                    while round >= at * stagger && node.room() == Room::Free {
                        node.admit(MESSAGE);
                        stored += MESSAGE;
                    }
                }
                history.push(stored);
                nodes.iter_mut().for_each(|node| node.measured(history[round], 3));
            }
            assert!(nodes.iter().all(|node| node.room() == Room::Full));
            assert!(stored <= LIMIT + 3 * MESSAGE, "{stored} with a lag of {lag} and a stagger of {stagger}");
        }
    }
}
