//! Changes the voters of a group, step by step, to those that the metadata wants. The group's leader does this: new
//! replicas learn first, then the voters change in one joint step.
//!
//! Changes are made one at a time, and none without a live majority of the voters before and after it. A new leader
//! goes on from where the last one stopped.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use openraft::{ChangeMembers, RaftMetrics, ReadPolicy, async_runtime::WatchReceiver, impls::EmptyNode};
use types::NodeId;

use crate::{machine::Machine, peers::liveness::Liveness, raft::group::Group, raft_types::C};

/// Most entries that a replica may be behind to count as caught up. A spare follower lacks up to 64.
const CAUGHT_UP_LAG_MAX: u64 = 128;
/// How long one change may take before it is looked at again.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);

/// How far a group is on the way to the wanted voters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The group has the wanted voters and learners.
    Settled,
    /// More steps are needed, or the last one is not complete.
    UnderWay,
    /// This node is to lose its vote, so another one should lead first.
    LeadElsewhere,
}

/// The current membership of a group.
struct Now {
    voters: BTreeSet<NodeId>,
    learners: BTreeSet<NodeId>,
    is_joint: bool,
    is_committed: bool,
    /// Index of the log entry that the membership comes from.
    index: u64,
}

impl<M: Machine> Group<M> {
    /// Takes the next step towards these voters and learners. To be called on the leader.
    pub(crate) async fn reconfigure(
        &self,
        node: NodeId,
        wanted: &BTreeSet<NodeId>,
        learners: &BTreeSet<NodeId>,
        liveness: &Liveness,
    ) -> Progress {
        let now = self.membership();
        if !now.is_committed {
            return Progress::UnderWay;
        }
        if !now.is_joint && now.voters == *wanted {
            return self.change_learners(&now, learners, liveness).await;
        }
        let is_up = |other: &NodeId| *other == node || liveness.is_up(*other);
        let newcomers: BTreeSet<NodeId> = wanted.difference(&now.voters).copied().collect();
        if let Some(newcomer) = newcomers.iter().find(|newcomer| !now.learners.contains(newcomer)) {
            if is_up(newcomer) {
                let add = ChangeMembers::AddNodes(BTreeMap::from([(newcomer.0, EmptyNode {})]));
                self.change(add, true, "adding a future voter as a learner").await;
            }
            return Progress::UnderWay;
        }
        let has_majority = |voters: &BTreeSet<NodeId>| 2 * voters.iter().filter(|v| is_up(v)).count() > voters.len();
        let is_safe = has_majority(&now.voters) && has_majority(wanted) && newcomers.iter().all(is_up);
        if !is_safe || !newcomers.iter().all(|newcomer| self.is_caught_up(*newcomer)) {
            return Progress::UnderWay;
        }
        let stays = wanted.iter().any(|other| *other != node && now.voters.contains(other) && is_up(other));
        if !wanted.contains(&node) && stays && !now.is_joint {
            return Progress::LeadElsewhere;
        }
        // A voter that leaves may have the only readable copy of an entry that its successor has yet to get.
        if !self.have_whole_log(&newcomers).await {
            return Progress::UnderWay;
        }
        // A single voter that is replaced first shares the group with its successor, so that it can hand over.
        let interim = (now.voters.len() == 1).then_some(&node);
        let voters = wanted.iter().chain(interim).map(|voter| voter.0).collect();
        // Who loses its vote learns on when it is meant to.
        let retain = now.voters.difference(wanted).any(|leaver| learners.contains(leaver));
        self.change(ChangeMembers::ReplaceAllVoters(voters), retain, "changing the voters").await;
        Progress::UnderWay
    }

    async fn change_learners(&self, now: &Now, learners: &BTreeSet<NodeId>, liveness: &Liveness) -> Progress {
        let surplus: BTreeSet<u64> = now.learners.difference(learners).map(|learner| learner.0).collect();
        if !surplus.is_empty() {
            self.change(ChangeMembers::RemoveNodes(surplus), false, "removing learners").await;
            return Progress::UnderWay;
        }
        let is_missing = |learner: &NodeId| !now.voters.contains(learner) && !now.learners.contains(learner);
        let missing = learners.iter().find(|learner| is_missing(learner) && liveness.is_up(**learner));
        if let Some(learner) = missing {
            let add = ChangeMembers::AddNodes(BTreeMap::from([(learner.0, EmptyNode {})]));
            self.change(add, true, "adding a learner").await;
            return Progress::UnderWay;
        }
        Progress::Settled
    }

    /// Returns the group's voters, and the index of the log entry that names them; `None` while they are being changed.
    pub(crate) fn stable(&self) -> Option<(BTreeSet<NodeId>, u64)> {
        let now = self.membership();
        (now.is_committed && !now.is_joint).then_some((now.voters, now.index))
    }

    /// Returns the group's voters; while they are being changed, first the old and then the new ones.
    pub fn voters_by_config(&self) -> Vec<BTreeSet<NodeId>> {
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        let configs = now.membership_config.membership().get_joint_config().iter();
        configs.map(|voters| voters.iter().copied().map(NodeId).collect()).collect()
    }

    /// Returns whether a node is a voter by the last membership in this replica's log, committed or not, and no change
    /// of voters is under way. That counts only if the metadata does not know of a later membership: `told_at` is the
    /// index of the one that it knows.
    pub fn is_plain_voter(&self, node: NodeId, told_at: u64) -> bool {
        let now = self.membership();
        !now.is_joint && now.voters.contains(&node) && now.index >= told_at
    }

    /// Returns whether this node is the group's only voter.
    pub fn is_alone(&self, node: NodeId) -> bool {
        let now = self.membership();
        !now.is_joint && now.voters == BTreeSet::from([node])
    }

    /// Returns whether a majority still follows this node.
    pub async fn still_leads(&self, timeout: Duration) -> bool {
        let confirmed = self.raft.ensure_linearizable(ReadPolicy::ReadIndex);
        matches!(tokio::time::timeout(timeout, confirmed).await, Ok(Ok(_)))
    }

    fn membership(&self) -> Now {
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        let membership = now.membership_config.membership();
        Now {
            voters: membership.voter_ids().map(NodeId).collect(),
            learners: membership.non_write_voter_ids().map(NodeId).collect(),
            is_joint: membership.get_joint_config().len() > 1,
            // What is applied is committed.
            index: now.membership_config.log_id().map_or(0, |id| id.index),
            is_committed: *now.membership_config.log_id() <= now.last_applied,
        }
    }

    /// Returns whether a replica has all of the log but for the last few entries.
    pub fn is_caught_up(&self, node: NodeId) -> bool {
        let metrics = self.raft.metrics();
        let now = metrics.borrow_watched();
        let matched = now.replication.as_ref().and_then(|all| all.get(&node.0).cloned().flatten());
        matched.is_some_and(|id| id.index + CAUGHT_UP_LAG_MAX >= now.last_log_index.unwrap_or(0))
    }

    /// Returns whether a majority of the voters is up, and has all entries that this leader has applied.
    pub(crate) fn has_current_majority(&self, liveness: &Liveness) -> bool {
        let applied = self.applied();
        let matched = BTreeMap::from_iter(self.matched());
        let is_current = |voter: NodeId| {
            Some(voter) == self.leader() || (liveness.is_up(voter) && matched.get(&voter.0) >= Some(&applied))
        };
        self.voters_by_config()
            .iter()
            .all(|voters| 2 * voters.iter().filter(|voter| is_current(**voter)).count() > voters.len())
    }

    /// Waits until these replicas have every entry that the log has now. Returns false if that takes too long.
    async fn have_whole_log(&self, nodes: &BTreeSet<NodeId>) -> bool {
        let last = self.raft.metrics().borrow_watched().last_log_index;
        let have_all = |now: &RaftMetrics<C>| {
            let matched = |node: &NodeId| now.replication.as_ref()?.get(&node.0)?.as_ref().map(|id| id.index);
            nodes.iter().all(|node| matched(node) >= last)
        };
        self.raft.wait(Some(CHANGE_TIMEOUT)).metrics(have_all, "new voters have the whole log").await.is_ok()
    }

    async fn change(&self, change: ChangeMembers<u64, EmptyNode>, retain: bool, what: &'static str) {
        // Who votes in the end is told by the names of the nodes, when the metadata group hears of it.
        tracing::debug!(group_id = %self.id, ?change, "{what}");
        // When it takes too long it goes on by itself, and the next round finds out what became of it.
        match tokio::time::timeout(CHANGE_TIMEOUT, self.raft.change_membership(change, retain)).await {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => tracing::warn!(group_id = %self.id, %error, "cannot change the voters of the group"),
            Err(_) => {
                tracing::warn!(group_id = %self.id, "changing the voters of the group takes longer than expected")
            }
        }
    }
}
