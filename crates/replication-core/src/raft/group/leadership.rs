//! Finds out whether this node's replica leads for sure, and offers the lead to another.

use std::time::Duration;

use openraft::raft::VoteRequest;
use types::NodeId;

use super::Group;
use crate::{machine::Machine, peers::liveness::Liveness, raft::batcher, raft_types::Vote};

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
        self.raft.is_leader() && self.leadership.offer_in(self.term()).is_some_and(|(to, _)| to == heir)
    }

    /// Returns the other voters that are up and could lead: first those that should lead groups, then by how much of the log
    /// they have.
    pub(crate) fn heirs(&self, liveness: &Liveness, should_lead: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        // Learners have the log, too.
        let voters = self.voters();
        let is_fit = |node: NodeId| node != self.node && liveness.is_up(node) && self.health.could_lead(node, self.id);
        let mut heirs = Vec::from_iter(self.matched().into_iter().map(|(node, matched)| (NodeId(node), matched)));
        heirs.retain(|(node, _)| voters.contains(node) && is_fit(*node));
        heirs.sort_by_key(|(node, matched)| (should_lead(*node), *matched));
        heirs.into_iter().rev().map(|(node, _)| node).collect()
    }

    /// Transfers the leadership to the first of these voters whose replica answers now, and returns that voter.
    ///
    /// A transfer cannot be cancelled, and the group accepts no writes until somebody is elected. A node counts as up for seconds
    /// after it has hung, so each voter is asked first, while the group still accepts writes.
    pub(crate) async fn offer_to(&self, heirs: impl IntoIterator<Item = NodeId>) -> Option<NodeId> {
        let term = self.term();
        for heir in heirs {
            let has_answered = self.answers(heir).await;
            if !self.raft.is_leader() || self.term() != term {
                return None;
            }
            if has_answered && self.voters().contains(&heir) {
                self.leadership.offer(term, heir);
                // Nothing is proposed until the heir has the whole log, with the proposals that are still on their way into it.
                self.hurry(u64::try_from(batcher::DELAYED_IN_FLIGHT_MAX).unwrap_or(0));
                return self.raft.trigger().transfer_leader(heir.0).await.ok().map(|()| heir);
            }
        }
        None
    }

    /// Waits until a follower has stored what is in the log now. Returns `false` if it does not in the usual time: one whose
    /// disk has just hung still answers.
    pub(crate) async fn await_log_at(&self, node: NodeId) -> bool {
        let last = self.log.last_log_id();
        self.hurry(0);
        let usual = self.health.round_trip(node) + self.health.sync_of(self.node, node);
        let wait = self.raft.wait(Some(self.timers.election_max + usual * 2));
        let stored = wait.metrics(|now| now.replication.as_ref().and_then(|all| all.get(&node.0)) >= Some(&last), "");
        stored.await.is_ok()
    }

    /// Asks for a pre-vote, which changes nothing, and returns whether any answer comes.
    async fn answers(&self, voter: NodeId) -> bool {
        let request = VoteRequest::new(Vote::new(self.term() + 1, self.node.0), self.log.last_log_id());
        let timeout = self.timers.heartbeat + self.health.round_trip(voter) * 2;
        self.votes.ask(voter, &request, true, timeout).await.is_some()
    }

    /// Sends the log, and that many further entries, to spare followers at once.
    fn hurry(&self, further: u64) {
        let last = self.log.last_log_id().map_or(0, |id| id.index) + further;
        if let Some(urgency) = self.machine.lock().urgency() {
            urgency.raise_to(last);
        }
    }
}
