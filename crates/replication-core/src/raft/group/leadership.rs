//! Finds out whether this node's replica leads for sure, and offers the lead to another.

use std::time::Duration;

use types::NodeId;

use super::Group;
use crate::{machine::Machine, raft::batcher};

/// How long nobody else can lead after a follower has heard the leader, with room for clocks that differ in speed: followers vote for
/// nobody else for `election_max`, which is longer.
const PART_OF_LEASE: f64 = 0.6;

impl<M: Machine> Group<M> {
    /// Returns whether this node's replica leads and nobody else can have led up to now. So whatever its machine had before this call
    /// was true then.
    pub(crate) fn leads_alone(&self, own: NodeId, is_up: impl Fn(NodeId) -> bool) -> bool {
        let Some(term) = self.batcher.leading().filter(|_| self.raft.is_leader()) else { return false };
        let length: Duration = self.timers.election_max.mul_f64(PART_OF_LEASE);
        self.leadership.holds(own, term, length, &self.voters_by_config(), is_up)
    }

    /// Returns whether this replica is transferring its leadership to that node. It accepts no writes meanwhile.
    pub(crate) fn is_offered_to(&self, heir: NodeId) -> bool {
        self.raft.is_leader() && self.leadership.is_offered(self.term(), heir)
    }

    /// Asks another voter to take over. Returns whether the group could be told to.
    pub(crate) async fn offer_to(&self, heir: NodeId) -> bool {
        self.leadership.offer(self.term(), heir);
        // Nothing is proposed until the heir has the whole log, with the proposals that are still on their way into it.
        let on_their_way = u64::try_from(batcher::DELAYED_IN_FLIGHT_MAX).unwrap_or(0);
        let last = self.log.last_log_id().map_or(0, |id| id.index) + on_their_way;
        if let Some(urgency) = self.machine.lock().urgency() {
            urgency.raise_to(last);
        }
        self.raft.trigger().transfer_leader(heir.0).await.is_ok()
    }
}
