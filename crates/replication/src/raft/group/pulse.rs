//! Stops openraft's ticks while a group has no use for them, and sends the heartbeats of a quiet group together with those of the
//! node's other groups.
//!
//! openraft ticks five times per heartbeat, each group at times of its own. A follower needs that only when an election may become
//! due, which is a lease and an election timeout after it heard its leader. Its ticks run again before that, so that elections begin
//! when they would without this.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use openraft::{Instant as _, async_runtime::WatchReceiver, errors::Fatal};

use super::Group;
use crate::{machine::Machine, raft_types::C, rounds::Rounds};

/// A quiet group sends one of this many heartbeats. openraft refuses timers in which that is as long as an election timeout.
const QUIET_BEATS: u32 = 2;
/// The ticks run again when nothing was heard for this many heartbeats.
const MISSED_BEATS: u32 = QUIET_BEATS + 1;

impl<M: Machine> Group<M> {
    /// Runs until the replica ends.
    pub(super) async fn pulse(self: Arc<Self>, rounds: Rounds, heartbeat: Duration) {
        tokio::select! {
            // The supervisor reports a replica that has failed.
            _ = self.beat(rounds, heartbeat) => self.life.triggered().await,
            () = self.life.triggered() => {}
        }
    }

    async fn beat(&self, rounds: Rounds, heartbeat: Duration) -> Result<(), Fatal<C>> {
        let lately = heartbeat * MISSED_BEATS;
        let (mut last, mut was_calm) = (None, false);
        loop {
            rounds.next(heartbeat * QUIET_BEATS).await;
            let is_quiet = std::mem::replace(&mut last, self.log.last_log_id()) == last;
            let is_calm = if self.raft.is_leader() {
                if !self.is_silent.load(Ordering::Relaxed) {
                    self.raft.trigger().heartbeat().await?;
                }
                is_quiet && self.is_answered(lately)
            } else {
                self.hears_leader(lately).await?
            };
            if std::mem::replace(&mut was_calm, is_calm) != is_calm {
                self.raft.runtime_config().tick(!is_calm);
            }
        }
    }

    /// Returns whether a majority has answered this leader lately.
    fn is_answered(&self, lately: Duration) -> bool {
        let answered_at = self.raft.metrics().borrow_watched().last_quorum_acked;
        answered_at.is_some_and(|at| at.into_inner().elapsed() < lately) || self.voters().len() == 1
    }

    /// Returns whether this follower has heard a leader lately.
    async fn hears_leader(&self, lately: Duration) -> Result<bool, Fatal<C>> {
        let heard = |state: &openraft::RaftState<C>| state.vote_last_modified().filter(|_| state.vote_ref().committed);
        let heard_at = self.raft.with_raft_state(heard).await?;
        Ok(heard_at != self.began_at && heard_at.is_some_and(|at| at.elapsed() < lately))
    }
}
