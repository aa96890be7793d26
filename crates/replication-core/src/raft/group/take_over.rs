//! Replaces a leader whose process is known to be gone at once, without waiting for the end of its lease.
//!
//! Raft's safety does not depend on the lease: it only keeps a slow follower from disturbing a leader that is there.

use std::time::Duration;

use types::NodeId;

use super::{Group, election::Cause};
use crate::machine::Machine;

/// How long each candidate waits for the request of the one before it, in addition to two round trips.
const TURN: Duration = Duration::from_millis(100);

impl<M: Machine> Group<M> {
    /// Waits for this node's `turn`, and stands for election if nobody else has by then.
    pub(crate) async fn take_over(&self, gone: NodeId, turn: usize) {
        // A replica that has not heard the leader recently may have missed the next one, and would end that one's term.
        let is_recent = |at: tokio::time::Instant| at.elapsed() < self.timers.election_max;
        let contact =
            self.contact().filter(|contact| contact.leader.leader_id.node_id == gone.0 && is_recent(contact.at));
        let Some(leader) = contact.map(|contact| contact.leader) else { return };
        let voters = self.voters();
        let wait = TURN + self.health.round_trip_to_majority(self.node, &voters) * 2;
        let mut outdone = self.outdone.subscribe();
        tokio::select! {
            () = tokio::time::sleep(wait.saturating_mul(u32::try_from(turn).unwrap_or(u32::MAX))) => {}
            // The first in turn lacks entries, as a spare follower does. Of three voters it needs this one's vote, and gets none.
            _ = outdone.wait_for(|tried| *tried > leader.leader_id.term), if turn == 1 && voters.len() == 3 => {}
        }
        // Once it has voted for another node, that one may win.
        if self.contact().is_none_or(|contact| contact.leader != leader) {
            return;
        }
        self.stand(Cause::LeaderGone).await;
        if turn > 0 {
            // Another candidate of the same term may have been in the way, and failed itself.
            tokio::time::sleep(TURN / 2 + self.vote_delay()).await;
            if !self.is_electing() {
                self.stand(Cause::Timeout).await;
            }
        }
    }

    /// Stands for election, if this node may and a majority would vote for it. Returns whether it did.
    pub(super) async fn stand(&self, cause: Cause) -> bool {
        if self.health.is_stalled() || !self.may_stand() {
            return false;
        }
        // The supervisor reports a replica that has failed.
        let stands = self.campaign(cause).await.unwrap_or(false);
        if stands {
            tracing::info!(group_id = %self.id, "starting an election, the leader's process has ended");
        }
        stands
    }
}
