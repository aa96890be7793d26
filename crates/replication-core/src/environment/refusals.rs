//! Why connections to and from other nodes have failed in their handshakes. Nodes try again several times a second.

use std::{collections::BTreeMap, time::Instant};

use parking_lot::Mutex;
use telemetry::Seldom;

/// The most addresses that are remembered. Strangers can have any number.
const ADDRESSES_MAX: usize = 256;

/// What was wrong in a handshake.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Refusal {
    /// A clause about the other side, with what to do.
    pub reason: String,
    /// Whether a process has answered. A proxy in front of a dead node just hangs up.
    pub is_answered: bool,
}

/// The last refusal for each address.
#[derive(Debug, Default)]
pub(super) struct Refusals(Mutex<BTreeMap<String, (Refusal, Seldom)>>);

impl Refusals {
    /// Notes a failure. If it is to be logged, returns how many there were since the last line.
    pub(super) fn note(&self, address: &str, reason: &str, is_answered: bool) -> Option<u64> {
        let mut all = self.0.lock();
        if all.len() >= ADDRESSES_MAX {
            all.clear();
        }
        let known = all.entry(address.to_owned()).or_default();
        if known.0.reason != reason {
            *known = (Refusal { reason: reason.to_owned(), is_answered }, Seldom::default());
        }
        known.1.happened(Instant::now())
    }

    pub(super) fn forget(&self, address: &str) {
        self.0.lock().remove(address);
    }

    pub(super) fn last(&self, address: &str) -> Option<Refusal> {
        self.0.lock().get(address).map(|(refusal, _)| refusal.clone())
    }
}
