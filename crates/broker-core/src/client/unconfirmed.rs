//! Keeps acknowledgements behind the held publishes of their client, on all its sessions.
//!
//! A worker that publishes a result and then acknowledges its task relies on that order. If the acknowledgement passed and
//! the result were dropped, both would be gone, and the worker would not know.

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;

type Numbers = Arc<Mutex<BTreeSet<u64>>>;

/// Numbers the held requests of one client.
#[derive(Debug, Default)]
pub(super) struct Unconfirmed {
    /// Those of publishes that no acknowledgement may overtake, and of settlements.
    held: Option<Numbers>,
    last: u64,
    /// The number of the last acknowledgement that had to wait.
    pub(super) last_ack: u64,
    /// Set when requests of a client that has left were dropped, so that no later one may take effect.
    pub(super) has_dropped: bool,
}

/// The place of a held request, until it is dropped.
#[derive(Debug)]
pub(super) struct Place {
    pub(super) number: u64,
    listed_in: Option<Numbers>,
}

impl Unconfirmed {
    pub(super) fn place(&mut self, stops_acks: bool) -> Place {
        self.last += 1;
        let mut place = Place { number: self.last, listed_in: None };
        if stops_acks {
            let held = self.held.get_or_insert_default();
            held.lock().insert(place.number);
            place.listed_in = Some(Arc::clone(held));
        }
        place
    }

    /// Returns whether such a request with a lower number is held.
    pub(super) fn has_any_before(&self, number: u64) -> bool {
        self.held.as_ref().is_some_and(|held| held.lock().first().is_some_and(|first| *first < number))
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if let Some(held) = &self.listed_in {
            held.lock().remove(&self.number);
        }
    }
}
