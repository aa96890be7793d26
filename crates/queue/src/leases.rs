//! The times for which consumers want their queue to outlive them.

use std::collections::BTreeMap;

use types::{ConsumerKey, Timestamp};

/// A queue with leases ends when it has no consumer and all leases have run out.
#[derive(Clone, Debug, Default)]
pub(crate) struct Leases {
    /// The end of the longest lease whose consumer has ended.
    pub(crate) until: Timestamp,
    /// Those of attached consumers. Unit: milliseconds.
    pub(crate) waiting: BTreeMap<ConsumerKey, u64>,
}

impl Leases {
    /// Starts the lease of a consumer that has ended.
    pub(crate) fn start(&mut self, consumer: ConsumerKey, now: Timestamp) {
        if let Some(ms) = self.waiting.remove(&consumer) {
            self.until = self.until.max(now.plus_ms(ms));
        }
    }
}
