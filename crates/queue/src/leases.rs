//! The times for which consumers want their queue to outlive them.

use std::collections::{BTreeMap, BTreeSet};

use types::{ConsumerKey, Timestamp};

/// A queue with leases ends when it has no consumer and all leases have run out.
#[derive(Clone, Debug, Default)]
pub(crate) struct Leases {
    /// The end of the longest lease without a holder whose consumer has ended.
    pub(crate) until: Timestamp,
    /// Those of attached consumers. Unit: milliseconds.
    pub(crate) waiting: BTreeMap<ConsumerKey, u64>,
    by_holder: BTreeMap<u64, Holding>,
    holder_of: BTreeMap<ConsumerKey, u64>,
    by_end: BTreeSet<(Timestamp, u64)>,
}

/// The state of a lease that its holder can replace or end from a later connection.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Holding {
    Attached(ConsumerKey),
    Until(Timestamp),
}

impl Leases {
    /// Returns when the last of the leases ends whose consumers have ended.
    pub(crate) fn end(&self) -> Timestamp {
        self.by_end.last().map_or(self.until, |(end, _)| self.until.max(*end))
    }

    pub(crate) fn holders(&self) -> impl Iterator<Item = (&u64, &Holding)> {
        self.by_holder.iter()
    }

    /// Replaces the lease of a holder.
    pub(crate) fn hold(&mut self, holder: u64, holding: Holding) {
        self.revoke(holder);
        self.by_holder.insert(holder, holding);
        match holding {
            Holding::Attached(consumer) => _ = self.holder_of.insert(consumer, holder),
            Holding::Until(end) => _ = self.by_end.insert((end, holder)),
        }
    }

    pub(crate) fn revoke(&mut self, holder: u64) {
        match self.by_holder.remove(&holder) {
            Some(Holding::Attached(consumer)) => {
                self.holder_of.remove(&consumer);
                self.waiting.remove(&consumer);
            }
            Some(Holding::Until(end)) => _ = self.by_end.remove(&(end, holder)),
            None => {}
        }
    }

    /// Starts the lease of a consumer that has ended, by the `latest` clock.
    pub(crate) fn start(&mut self, consumer: ConsumerKey, now: Timestamp, latest: Timestamp) {
        let Some(ms) = self.waiting.remove(&consumer) else { return };
        match self.holder_of.get(&consumer) {
            Some(&holder) => self.hold(holder, Holding::Until(latest.plus_ms(ms))),
            None => self.until = self.until.max(latest.plus_ms(ms)),
        }
        while let Some(&(end, holder)) = self.by_end.first()
            && end <= now
        {
            self.revoke(holder);
        }
    }

    /// Extends the leases that have started. Unit: milliseconds.
    pub(crate) fn postpone(&mut self, ms: u64) {
        self.until = self.until.plus_ms(ms);
        for (end, holder) in self.by_end.clone() {
            self.hold(holder, Holding::Until(end.plus_ms(ms)));
        }
    }
}
