//! The connections whose sockets are closed while their last packets are still carried out.
//!
//! A script may publish, close its socket, and subscribe under another client id at once. MQTT promises no order for that, but a
//! broker with one thread keeps it. So a CONNECT waits briefly for the closing connections from its address. The order within one
//! client id does not rest on this: from data format 4 on, a claim waits for the id's last connection (ADR 0062).

use std::{
    collections::BTreeSet,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use types::Timestamp;

/// The longest wait. Unit: milliseconds.
const WAIT_MS_MAX: u64 = 250;
/// The time between two looks. Unit: milliseconds.
const POLL_MS: u64 = 5;

/// Shared by the connections of a node.
#[derive(Clone, Debug, Default)]
pub struct Departures(Arc<Mutex<BTreeSet<(IpAddr, u64)>>>);

/// One connection's part in the departures.
#[derive(Debug)]
pub(crate) struct Departure {
    all: Departures,
    /// The client's address, and the connection's serial number.
    key: (IpAddr, u64),
    waits_until: Timestamp,
    has_begun: bool,
}

impl Departure {
    pub(crate) fn new(all: Departures, address: IpAddr, serial: u64, now: Timestamp) -> Self {
        Departure { all, key: (address, serial), waits_until: now.plus_ms(WAIT_MS_MAX), has_begun: false }
    }

    /// Has later connections wait until this is dropped.
    pub(crate) fn begin(&mut self) {
        if !std::mem::replace(&mut self.has_begun, true) {
            self.lock().insert(self.key);
        }
    }

    /// Returns when to ask again, if a new connection has to wait for earlier ones.
    pub(crate) fn wait(&self, now: Timestamp) -> Option<Timestamp> {
        (now < self.waits_until && self.lock().range((self.key.0, 0)..self.key).next().is_some())
            .then(|| now.plus_ms(POLL_MS))
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<(IpAddr, u64)>> {
        self.all.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Departure {
    fn drop(&mut self) {
        if self.has_begun {
            self.lock().remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_waits_only_briefly_and_only_for_earlier_ones_from_its_address() {
        let all = Departures::default();
        let [older, mut leaving, newer, other] = [(1, 1), (1, 2), (1, 3), (2, 4)]
            .map(|(host, serial)| Departure::new(all.clone(), [10, 0, 0, host].into(), serial, Timestamp(0)));
        leaving.begin();
        assert_eq!(
            [&older, &leaving, &newer, &other].map(|one| one.wait(Timestamp(0))),
            [None, None, Some(Timestamp(5)), None]
        );
        assert_eq!(newer.wait(Timestamp(250)), None);
        drop(leaving);
        assert_eq!(newer.wait(Timestamp(0)), None);
    }
}
