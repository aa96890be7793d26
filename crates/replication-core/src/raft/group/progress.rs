//! How far a replica is: what it reports to the other nodes, and whether a snapshot for it is advancing.

use std::{sync::atomic::Ordering, time::Duration};

use openraft::async_runtime::WatchReceiver;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Group;
use crate::{
    machine::Machine,
    peers::{health::ReplicaReport, history::Position},
};

/// This many transfers of a snapshot in a row count as progress from their start. Later ones count only when they get further
/// than those before them.
const ATTEMPTS_MAX: u32 = 3;
/// The installation of a snapshot counts as progress for this long.
const INSTALL_TIME_MAX: Duration = Duration::from_secs(300);

/// The progress of the snapshots that a replica receives.
#[derive(Debug, Default)]
pub(super) struct SnapshotProgress(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Grows with each part that counts as progress.
    steps: u64,
    /// Transfers that have begun since the last installation, and the most parts that one of them had.
    attempts: u32,
    parts_max: u64,
    installing_since: Option<Instant>,
}

impl SnapshotProgress {
    /// Notes that the part with this number, counted from 1, has arrived.
    pub(super) fn received(&self, part: u64) {
        let mut state = self.0.lock();
        state.attempts = state.attempts.saturating_add(u32::from(part == 1));
        state.steps += u64::from(state.attempts <= ATTEMPTS_MAX || part > state.parts_max);
        state.parts_max = state.parts_max.max(part);
    }

    /// Notes that a snapshot has arrived completely.
    pub(super) fn installing(&self) {
        self.0.lock().installing_since.get_or_insert_with(Instant::now);
    }

    /// Notes that a snapshot was installed.
    pub(super) fn installed(&self) {
        let mut state = self.0.lock();
        *state = State { steps: state.steps, ..State::default() };
    }

    /// Returns a number that grows from call to call while a snapshot is advancing.
    fn steps(&self, is_disk_stalled: bool) -> u64 {
        let mut state = self.0.lock();
        let is_installing = state.installing_since.is_some_and(|since| since.elapsed() < INSTALL_TIME_MAX);
        state.steps += u64::from(is_installing && !is_disk_stalled);
        state.steps
    }
}

impl<M: Machine> Group<M> {
    /// Returns what the other nodes are told of this replica.
    pub fn report(&self) -> ReplicaReport {
        let applied = self.raft.metrics().borrow_watched().last_applied;
        // Only a committed entry is never truncated, and an entry may be applied before it is durable here.
        let durable = self.raft.watch_log_progress().get().map_or_else(Position::default, |flushed| Position {
            term: flushed.vote.leader_id.term,
            log: flushed.last_log_id.min(applied),
        });
        let applied = applied.map_or(0, |id| id.index);
        ReplicaReport { durable, applied, last: self.log.last_log_id(), leads: self.has_quorum() }
    }

    /// Returns a number that grows from call to call while this replica receives or installs a snapshot.
    pub fn snapshot_steps(&self) -> u64 {
        self.snapshots.steps(self.health.is_stalled())
    }

    /// Returns whether this replica hears no leader, while other voters follow one and have more of the log.
    pub fn is_left_behind(&self) -> bool {
        self.is_left_behind.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn transfers_that_keep_failing_and_installations_that_never_end_are_no_progress() {
        let progress = SnapshotProgress::default();
        let transfer = |parts| {
            let before = progress.steps(true);
            (1..=parts).for_each(|part| progress.received(part));
            progress.steps(true) - before
        };
        assert_eq!([5, 5, 5, 5, 7].map(transfer), [5, 5, 5, 0, 2]);
        progress.installing();
        assert!(progress.steps(false) < progress.steps(false));
        assert_eq!(progress.steps(true), progress.steps(true), "the disk hangs");
        tokio::time::advance(INSTALL_TIME_MAX).await;
        assert_eq!(progress.steps(false), progress.steps(false));
        progress.installed();
        assert_eq!(transfer(2), 2);
    }
}
