//! Replaces a leader whose process is known to be gone at once, without waiting for the end of its lease.
//!
//! Raft's safety does not depend on the lease: it only keeps a slow follower from disturbing a leader that is there.

use std::time::Duration;

use openraft::{Instant as _, async_runtime::WatchReceiver, errors::Fatal, raft::TransferLeaderRequest};
use types::NodeId;

use super::Group;
use crate::{
    machine::Machine,
    raft_types::{C, Instant},
};

/// How long each candidate waits for the one before it to take a group over. With disks that work, an election takes
/// less.
const TURN: Duration = Duration::from_millis(100);

impl<M: Machine> Group<M> {
    /// Waits for this node's `turn`, and stands for election if nobody leads by then.
    pub(crate) async fn take_over(&self, node: NodeId, gone: NodeId, turn: usize) {
        let turns = u32::try_from(turn).unwrap_or(u32::MAX);
        let (mut outdone, term) = (self.outdone.subscribe(), self.term());
        tokio::select! {
            () = tokio::time::sleep(TURN.saturating_mul(turns)) => {}
            // The first in turn lacks entries, as a spare follower does. Of three voters it needs this one's vote, and gets none.
            _ = outdone.wait_for(|tried| *tried > term), if turn == 1 && self.voters().len() == 3 => {}
        }
        // Once it has voted for another it knows no leader: the other may win.
        if self.leader() != Some(gone) {
            return;
        }
        if self.stand(node).await && turn > 0 {
            tokio::time::sleep(TURN / 2).await;
            if self.leader().is_none() {
                // Another candidate of the same term may have been in the way, in vain itself. Or it leads by now: that a vote would be
                // given is asked first, so that nobody is disturbed.
                self.raft.trigger().elect(true).await.ok();
            }
        }
    }

    /// Stands for election, if this node may. Returns whether it did.
    pub(super) async fn stand(&self, node: NodeId) -> bool {
        if self.health.is_stalled() || !self.keeps_promise() {
            return false;
        }
        match self.try_to_stand(node).await {
            Ok(stands) => {
                if stands {
                    tracing::info!(group_id = %self.id, "starting an election, the leader's process has ended");
                }
                stands
            }
            Err(error) => {
                tracing::debug!(group_id = %self.id, %error, "cannot start an election");
                false
            }
        }
    }

    /// Stands for election within the old leader's lease, by a transfer of leadership to this node.
    ///
    /// openraft waits until the vote that this uses is on the disk, and knows that only of votes that it has written
    /// since it started. Where it has not, a vote for this node is written first, in an election that others refuse
    /// while the lease lasts.
    async fn try_to_stand(&self, node: NodeId) -> Result<bool, Fatal<C>> {
        let vote = |state: &openraft::RaftState<C>| (*state.vote_ref(), state.vote_last_modified());
        let (mut current, heard_at) = self.raft.with_raft_state(vote).await?;
        if !self.is_within_lease(heard_at) {
            return Ok(false);
        }
        let written = self.raft.metrics().borrow_watched().vote;
        if written != current {
            self.raft.trigger().elect(false).await?;
            (current, _) = self.raft.with_raft_state(vote).await?;
        }
        // The log is written before the vote for which it counts.
        Ok(self.raft.handle_transfer_leader(TransferLeaderRequest::new(current, node.0, None)).await?.is_ok())
    }

    /// Returns whether this replica has heard its leader lately. If not, it may have missed the next leader, and would
    /// end that one's term; and after the lease, an ordinary election comes as soon.
    fn is_within_lease(&self, heard_at: Option<Instant>) -> bool {
        heard_at != self.began_at && heard_at.is_some_and(|at| at.elapsed() < self.lease)
    }
}
