//! Reports what a client holds to the node, which [stops](crate::services::pressure) the largest holders.

use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;

use super::Client;
use crate::{Charge, Failure, Holding};

/// The node's counters, which all threads share, follow a client in steps of this size. Unit: bytes.
const STEP_BYTES: usize = 64 * 1024;

/// A client's in-flight limit while the node is congested. Unit: bytes.
const CONGESTED_IN_FLIGHT_MAX: usize = 2 * STEP_BYTES;

/// The memory use that a client last reported to its node. Unit: bytes.
#[derive(Debug, Default)]
pub(super) struct Reported {
    held: usize,
    in_flight: usize,
    is_congested: bool,
    pub(super) login: Option<OwnedSemaphorePermit>,
}

impl Client {
    /// Counts memory against the client until the charge is dropped. Unit: bytes.
    pub fn charge(&self, kind: Holding, bytes: usize) -> Charge {
        self.listing.holdings.charge(kind, bytes)
    }

    /// Notes how many received bytes make no whole request yet.
    pub fn note_unfinished_input(&mut self, bytes: usize) {
        self.listing.holdings.set(Holding::Input, bytes);
        self.report_holdings();
    }

    /// Returns whether the client is being disconnected for what it holds.
    pub fn is_evicted(&self) -> bool {
        self.listing.holdings.is_stopped()
    }

    /// Returns whether its socket may be read in large batches: not before its login, while it is blocked, or while the
    /// clients that the node has just disconnected still hold their memory.
    pub fn may_read_in_bulk(&self) -> bool {
        self.is_open && !self.is_blocked && !self.services.pressure().is_recovering()
    }

    /// Returns whether it has published a small message with a deduplication key. A bulk read of those has thousands of keys.
    pub fn has_dense_keys(&self) -> bool {
        self.has_dense_keys
    }

    /// Reserves memory for a large request before the login, from a budget that all clients share. Returns whether the
    /// client has it. Unit: bytes.
    pub fn reserve_for_login(&mut self, bytes: u32) -> bool {
        if self.reported.login.is_none() {
            self.reported.login = Arc::clone(&self.services.pressure().logins).try_acquire_many_owned(bytes).ok();
        }
        self.reported.login.is_some()
    }

    /// Checks that the node has room for what was just charged, before that is allocated.
    ///
    /// # Errors
    /// When the client is being disconnected for what it holds.
    pub fn check_holdings(&mut self) -> Result<(), Failure> {
        self.report_holdings();
        if self.is_evicted() {
            return Err(Failure::not_allowed("the node is low on memory, and this connection holds too much of it"));
        }
        Ok(())
    }

    /// Returns how much the client may have in flight. Unit: bytes.
    #[inline]
    pub(crate) fn in_flight_max(&self) -> usize {
        let configured = self.services.config().in_flight_bytes_max;
        if self.reported.is_congested { configured.min(CONGESTED_IN_FLIGHT_MAX) } else { configured }
    }

    pub(super) fn report_holdings(&mut self) {
        let held = self.listing.holdings.total() / STEP_BYTES * STEP_BYTES;
        let before = std::mem::replace(&mut self.reported.held, held);
        if held > before {
            self.services.holdings_grew(held - before);
        }
    }

    pub(super) fn report_in_flight(&mut self, bytes: usize) {
        let (pressure, bytes) = (self.services.pressure(), bytes / STEP_BYTES * STEP_BYTES);
        let before = std::mem::replace(&mut self.reported.in_flight, bytes);
        if bytes != before {
            pressure.note_in_flight(before, bytes);
        }
        self.reported.is_congested = bytes > 0 && pressure.is_congested();
    }
}
