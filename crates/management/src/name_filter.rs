//! Filters names by a regular expression from a request.
//!
//! Matching is linear in the name, but the worst expressions take milliseconds for each. So the time that a request
//! spends on matching is limited, and the metadata is never locked meanwhile.

use std::{
    collections::HashSet,
    time::{Duration, Instant},
};

use broker_core::Broker;
use types::{QueueId, ShortStr};

/// Longest expression in a path or in the query of a scrape. Unit: bytes.
pub(crate) const EXPRESSION_BYTES_MAX: usize = 1024;

/// How long a request may spend on matching. An ordinary expression matches a million names in a tenth of it.
const MATCHING_TIME_MAX: Duration = Duration::from_secs(2);

/// How many names are copied while the metadata is locked.
const COPIED_AT_ONCE: usize = 2048;

/// The error of an expression that takes too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("matching the names took more than {} s: use a simpler expression", MATCHING_TIME_MAX.as_secs())]
pub(crate) struct TooSlow;

/// A predicate on names, and the time that it has left.
#[derive(Debug)]
pub(crate) struct NameFilter<F> {
    matches: F,
    left: Duration,
}

impl<F: Fn(&[u8]) -> bool> NameFilter<F> {
    pub(crate) fn new(matches: F) -> Self {
        NameFilter { matches, left: MATCHING_TIME_MAX }
    }

    /// Returns the items whose names match.
    pub(crate) fn select<T>(&mut self, items: Vec<T>, name: impl Fn(&T) -> &[u8]) -> Result<Vec<T>, TooSlow> {
        let (begin, mut selected) = (Instant::now(), Vec::new());
        for item in items {
            if begin.elapsed() >= self.left {
                return Err(TooSlow);
            }
            if (self.matches)(name(&item)) {
                selected.push(item);
            }
        }
        self.left = self.left.saturating_sub(begin.elapsed());
        Ok(selected)
    }

    /// Returns the queues of these vhosts whose names match. Blocks for a time in proportion to their number.
    pub(crate) fn queues(mut self, broker: &Broker, vhosts: &[ShortStr]) -> Result<HashSet<QueueId>, TooSlow> {
        let mut selected = HashSet::new();
        for vhost in vhosts {
            let mut last = None;
            loop {
                let queues: Vec<(ShortStr, QueueId)> = {
                    let machine = broker.read_metadata();
                    let queues = machine.queues_in_vhost_after(vhost.as_bytes(), last.as_ref()).take(COPIED_AT_ONCE);
                    queues.map(|queue| (queue.name.clone(), queue.id)).collect()
                };
                let Some((name, _)) = queues.last() else { break };
                last = Some(name.clone());
                selected.extend(self.select(queues, |(name, _)| name.as_bytes())?.into_iter().map(|(_, id)| id));
            }
        }
        Ok(selected)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_matched_until_the_time_is_used_up() {
        let mut filter = NameFilter { matches: |name: &[u8]| name == b"b", left: Duration::MAX };
        assert_eq!(filter.select(vec!["a", "b"], |name| name.as_bytes()), Ok(vec!["b"]));
        filter.left = Duration::ZERO;
        assert_eq!(filter.select(vec!["a", "b"], |name| name.as_bytes()), Err(TooSlow));
    }
}
