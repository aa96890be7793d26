//! Tells whether this node's metadata has every change that any client has been told of (ADR 0037).
//!
//! A change is answered when all nodes have applied it, or after a second. So a node that had all changes less than a second ago,
//! and is still connected, has missed none that was answered.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;
use types::GroupId;

use super::{Groups, Inner};

/// The second for which a change waits, less the time that a heartbeat may have taken.
const LENGTH: Duration = Duration::from_millis(900);
/// Publishers ask for each message, and a result counts for this long.
const CHECKED_FOR: Duration = Duration::from_millis(20);

/// What the last checks have found.
#[derive(Debug)]
pub(super) struct MetadataLease {
    began: Instant,
    /// The time after `began` until which the last check counts. Unit: microseconds.
    checked_until: AtomicU64,
    progress: Mutex<Progress>,
}

/// How closely this node follows what the leader has applied.
#[derive(Debug, Default)]
struct Progress {
    /// The latest time whose changes this node has all applied.
    complete_at: Option<Instant>,
    /// An index that this node lacks, and a time at which the leader had no later one.
    awaited: Option<(u64, Instant)>,
}

impl Default for MetadataLease {
    fn default() -> Self {
        MetadataLease { began: Instant::now(), checked_until: AtomicU64::new(0), progress: Mutex::default() }
    }
}

impl Progress {
    /// Notes both indexes. Returns whether this node is less than [`LENGTH`] behind.
    fn follows(&mut self, own: u64, leaders: u64, now: Instant) -> bool {
        if let Some((_, at)) = self.awaited.take_if(|(index, _)| *index <= own) {
            self.complete_at = Some(at);
        }
        if own >= leaders {
            self.complete_at = Some(now);
        } else {
            self.awaited.get_or_insert((leaders, now));
        }
        self.complete_at.is_some_and(|at| now - at < LENGTH)
    }
}

impl Inner {
    pub(super) fn has_metadata_lease(&self) -> bool {
        let (lease, now) = (&self.metadata_lease, Instant::now());
        let micros = |time: Instant| u64::try_from((time - lease.began).as_micros()).unwrap_or(u64::MAX);
        if micros(now) < lease.checked_until.load(Ordering::Relaxed) {
            return true;
        }
        let holds = self.is_in_touch(now);
        if holds {
            lease.checked_until.store(micros(now + CHECKED_FOR), Ordering::Relaxed);
        }
        holds
    }

    fn is_in_touch(&self, now: Instant) -> bool {
        let host = &self.host;
        let Some(leader) = host.meta_group.get().and_then(|group| group.leader_within(LENGTH)) else { return false };
        // Nobody waits for a node whose links are down.
        if !host.is_node_up(leader) || !host.is_available(GroupId::META) {
            return false;
        }
        let own = host.meta_applied().unwrap_or(0);
        let leaders = if leader == self.identity.node { own } else { host.meta.spread_of(leader).unwrap_or(u64::MAX) };
        // A change waits longer for a node that is busy with an earlier one.
        self.metadata_lease.progress.lock().follows(own, leaders, now) || host.meta.busy().is_own()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_lags_briefly_keeps_its_lease_and_one_that_is_stuck_loses_it() {
        let (mut progress, start) = (Progress::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        assert!(!progress.follows(1, 2, at(0)), "nobody knows since when it lags");
        assert!((1..=20).all(|step| progress.follows(step + 1, step + 2, at(step * 100))));
        assert!(progress.follows(21, 25, at(2700)));
        assert!(!progress.follows(21, 25, at(2800)));
        assert!(progress.follows(25, 25, at(9000)));
    }
}
