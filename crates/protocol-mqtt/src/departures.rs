//! The connections whose sockets are closed while their last packets are still carried out.
//!
//! A client may send DISCONNECT behind packets that take some commits, close its socket and connect again at once. If its new
//! CONNECT overtook the DISCONNECT, its will would be published and its last packets dropped. So a CONNECT waits briefly for
//! the departures from its address. It waits longer for one with its own client id that a rate holds back.

use std::{
    collections::BTreeSet,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use types::{ShortStr, Timestamp};

/// The longest wait. Unit: milliseconds.
const WAIT_MS_MAX: u64 = 250;
/// The time between two looks. Unit: milliseconds.
const POLL_MS: u64 = 5;
/// The same while a rate holds the other connection back.
const HELD_POLL_MS: u64 = 100;
/// The further wait for such a connection, beyond which the device would be offline for too long. Unit: milliseconds.
const HELD_WAIT_MS_MAX: u64 = 30_000;

/// Shared by the connections of a node.
#[derive(Clone, Debug, Default)]
pub struct Departures(Arc<Mutex<Leaving>>);

/// A virtual host, and the hash of a client id.
type ClientId = (ShortStr, u64);

#[derive(Debug, Default)]
struct Leaving {
    by_address: BTreeSet<(IpAddr, u64)>,
    held: BTreeSet<ClientId>,
}

/// One connection's part in the departures.
#[derive(Debug)]
pub(crate) struct Departure {
    all: Departures,
    /// The client's address, and the connection's serial number.
    key: (IpAddr, u64),
    waits_until: Timestamp,
    has_begun: bool,
    id: Option<ClientId>,
    is_held: bool,
}

impl Departure {
    pub(crate) fn new(all: Departures, address: IpAddr, serial: u64, now: Timestamp) -> Self {
        Departure {
            all,
            key: (address, serial),
            waits_until: now.plus_ms(WAIT_MS_MAX),
            has_begun: false,
            id: None,
            is_held: false,
        }
    }

    /// Has later connections wait until this is dropped.
    pub(crate) fn begin(&mut self) {
        if !std::mem::replace(&mut self.has_begun, true) {
            self.lock().by_address.insert(self.key);
        }
    }

    pub(crate) fn identify(&mut self, vhost: ShortStr, client_id_hash: u64) {
        self.id = Some((vhost, client_id_hash));
    }

    /// Has the next connection of its client id wait until this is dropped.
    pub(crate) fn begin_held(&mut self) {
        if !self.is_held
            && let Some(id) = self.id.clone()
        {
            let is_first = self.lock().held.insert(id);
            self.is_held = is_first;
        }
    }

    /// Returns when to ask again, if a new connection has to wait for earlier ones.
    pub(crate) fn wait(&self, now: Timestamp) -> Option<Timestamp> {
        if now < self.waits_until.plus_ms(HELD_WAIT_MS_MAX)
            && self.id.as_ref().is_some_and(|id| self.lock().held.contains(id))
        {
            return Some(now.plus_ms(HELD_POLL_MS));
        }
        (now < self.waits_until && self.lock().by_address.range((self.key.0, 0)..self.key).next().is_some())
            .then(|| now.plus_ms(POLL_MS))
    }

    fn lock(&self) -> MutexGuard<'_, Leaving> {
        self.all.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Departure {
    fn drop(&mut self) {
        if self.is_held
            && let Some(id) = &self.id
        {
            self.lock().held.remove(id);
        }

        if self.has_begun {
            self.lock().by_address.remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_own_client_id_waits_for_a_held_connection() {
        let all = Departures::default();
        let [mut leaving, same, other_id, other_vhost] = [("a", 1), ("a", 1), ("a", 2), ("b", 1)].map(|(vhost, id)| {
            let mut one = Departure::new(all.clone(), [10, 0, 0, 1].into(), 1, Timestamp(0));
            one.identify(ShortStr::from_static(vhost), id);
            one
        });
        leaving.begin_held();
        let late = Timestamp(30_000);
        assert_eq!(same.wait(Timestamp(31_000)), None);
        assert_eq!([&same, &other_id, &other_vhost].map(|one| one.wait(late).is_some()), [true, false, false]);
        drop(leaving);
        assert_eq!(same.wait(late), None);
    }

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
