//! Looks after a group while it runs: writes checkpoints and purges the log, ends what belongs to nodes that are gone,
//! keeps the group in line with the metadata, and moves its leadership to the node that is meant to have it.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use metadata::{ClusterCommand, Placement};
use openraft::async_runtime::WatchReceiver;
use telemetry::Shutdown;
use tokio::time::Instant;
use types::NodeId;

use crate::{
    api::Sessions,
    config::{Checkpoints, Timers},
    machine::Machine,
    meta::{changes::GroupChanges, machine::MetaState},
    peers::liveness::Liveness,
    raft::{checkpoints::Standing, group::Group, reconfigure::Progress},
    rounds::{self, Rounds},
};

/// How often a group is looked after when nothing wakes its supervisor.
const ROUND: Duration = rounds::SHORT;
/// How long a leader that is not the preferred one leads a group before it hands it over.
const BALANCE_AFTER: Duration = Duration::from_secs(5);
/// Leaders are not balanced while syncs take longer than this: a group confirms nothing during the syncs of an election.
const BALANCE_SYNC_MAX: Duration = Duration::from_secs(1);
/// Most entries that the preferred node may be behind when it is given the leadership. A spare follower lacks up to 64.
const BALANCE_LAG_MAX: u64 = 80;
/// How long a supervisor waits for the metadata to accept its report: it has other duties.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Looks after one group.
pub struct Supervisor<M: Machine, K> {
    /// The replica.
    pub group: Arc<Group<M>>,
    /// The id of this node.
    pub node: NodeId,
    /// Which peers are up.
    pub liveness: Arc<Liveness>,
    /// The node's timeouts.
    pub timers: Timers,
    pub(crate) rounds: Rounds,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) shutdown: Shutdown,
    /// The number of this incarnation.
    pub boot: u64,
    /// See [`metadata::Observed::groups_per_node`].
    pub groups_per_node: usize,
    /// This node's copy of the metadata.
    pub meta: Arc<MetaState>,
    /// Queues of the group whose settings have changed.
    pub(crate) changes: Arc<GroupChanges>,
    pub(crate) sessions: Arc<dyn Sessions>,
    /// When its duties were done last.
    pub duty: Duty,
    /// What the group's [`Chores`] remember during one term.
    pub kept: K,
}

/// When the supervisor's duties were done last.
#[derive(Debug)]
pub struct Duty {
    checkpoint_at: Instant,
    checkpoint_index: u64,
    purge_at: Instant,
    leading_since: Option<Instant>,
    /// The term in which this node led in the last round.
    term: Option<u64>,
    /// When members or placements were changed last.
    pub stepped_at: Option<Instant>,
}

impl Default for Duty {
    fn default() -> Self {
        Duty {
            checkpoint_at: Instant::now(),
            checkpoint_index: 0,
            purge_at: Instant::now(),
            leading_since: None,
            term: None,
            stepped_at: None,
        }
    }
}

/// The duties that only one kind of group has.
pub trait Chores<M: Machine>: Default + Send {
    /// Called each round while this node leads.
    fn lead(supervisor: &mut Supervisor<M, Self>) -> impl Future<Output = ()> + Send;
}

impl<M: Machine, K: Chores<M>> Supervisor<M, K> {
    /// Runs until the node stops.
    pub async fn run(mut self) {
        self.duty.checkpoint_index = self.snapshot_index();
        loop {
            tokio::select! {
                () = self.rounds.next(ROUND) => {}
                () = self.liveness.changed() => {}
                () = self.changes.changed() => {}
                () = self.shutdown.triggered() => return,
            }
            self.look_for_failure().await;
            self.checkpoint().await;
            let term = self.group.batcher.leading();
            if term != self.duty.term || !self.group.is_leader() {
                // Whoever led in between may have left something undone; and what changes now is seen at the start of a term.
                self.duty.term = term;
                self.kept = K::default();
                self.changes.clear();
            }
            if self.group.is_leader() {
                self.duty.leading_since.get_or_insert_with(Instant::now);
                K::lead(&mut self).await;
                self.balance().await;
            } else {
                self.duty.leading_since = None;
            }
        }
    }

    /// Logs once that the replica has failed, and shuts it down. While the group has a majority without this replica,
    /// nobody else may notice. The replica answers nothing more.
    async fn look_for_failure(&self) {
        if let Some(error) = self.group.failure()
            && self.group.health.replica_fails(self.group.id)
        {
            let group_id = self.group.id;
            tracing::error!(%group_id, %error, "the group's replica on this node failed, restart the node to bring it back");
            self.group.raft.shutdown().await.ok();
        }
    }

    fn snapshot_index(&self) -> u64 {
        self.group.raft.metrics().borrow_watched().snapshot.map_or(0, |id| id.index)
    }

    /// Writes a checkpoint when one is due, and purges the log that is no longer needed.
    async fn checkpoint(&mut self) {
        crate::raft::long_work::publish();
        let at = self.standing();
        let (is_due, up_to) = {
            let size = self.group.log.size();
            let is_due = self.checkpoints.is_checkpoint_due(&at, size.after(at.checkpoint));
            (is_due, self.checkpoints.purge(&at, |index| size.after(index), |bytes| size.heads_within(bytes)))
        };
        if is_due && self.group.raft.trigger().snapshot().await.is_ok() {
            self.duty.checkpoint_index = at.applied;
            self.duty.checkpoint_at = Instant::now();
        }
        if let Some(up_to) = up_to {
            self.duty.purge_at = Instant::now();
            if let Err(error) = self.group.log.keep_terms(up_to).await {
                tracing::warn!(group_id = %self.group.id, %error, "cannot save the terms of the log, it is purged later");
                return;
            }
            // A failed group says so elsewhere.
            self.group.raft.trigger().purge_log(up_to).await.ok();
        }
    }

    fn standing(&self) -> Standing {
        let metrics = self.group.raft.metrics();
        let now = metrics.borrow_watched();
        let index = |id: Option<crate::raft_types::LogId>| id.map_or(0, |id| id.index);
        let matched = now.replication.iter().flatten();
        Standing {
            applied: index(now.last_applied),
            checkpoint: self.duty.checkpoint_index,
            snapshot: index(now.snapshot),
            purged: index(now.purged),
            slowest: matched.map(|(_, matched)| matched.as_ref().map_or(0, |id| id.index)).min(),
            state_bytes: self.group.log.state_bytes(),
            age: self.duty.checkpoint_at.elapsed(),
            purge_age: self.duty.purge_at.elapsed(),
        }
    }

    /// Hands the group to the node that is meant to lead it.
    async fn balance(&mut self) {
        let members = self.meta.members();
        let is_draining = !members.may_lead(self.node);
        let is_urgent = is_draining || members.is_pinned(self.group.id);
        let settled = self.duty.leading_since.is_some_and(|since| since.elapsed() > BALANCE_AFTER);
        let preferred = members.preferred(self.group.id).filter(|node| self.is_fit(*node));
        let is_quick = |node| self.group.health.sync_of(self.node, node) < BALANCE_SYNC_MAX;
        match preferred {
            Some(node) if node != self.node && ((settled && is_quick(node)) || is_urgent) => {
                self.lead_at(node).await;
            }
            Some(_) => {}
            None if is_draining => {
                // To one that should not lead either it would go back and forth.
                let heirs = self.group.voters().into_iter().filter(|node| members.may_lead(*node)).collect();
                self.lead_elsewhere(&heirs).await;
            }
            None => {}
        }
    }

    /// Returns whether a node is up and could lead: not while its disk hangs.
    fn is_fit(&self, node: NodeId) -> bool {
        self.liveness.is_up(node) && self.group.health.could_lead(node, self.group.id)
    }

    /// Hands the group to one of the `heirs` that is up, preferably to one that should lead groups, then to the one
    /// that has most of the log.
    pub(crate) async fn lead_elsewhere(&mut self, heirs: &BTreeSet<NodeId>) {
        let members = self.meta.members();
        for heir in self.group.heirs(&self.liveness, |node| members.may_lead(node)) {
            if heirs.contains(&heir) && self.lead_at(heir).await {
                break;
            }
        }
    }

    /// Transfers the leadership to a node if it keeps up with the log. Returns whether it does.
    async fn lead_at(&mut self, node: NodeId) -> bool {
        let caught_up = {
            let metrics = self.group.raft.metrics();
            let now = metrics.borrow_watched();
            let matched = now.replication.as_ref().and_then(|all| all.get(&node.0).cloned().flatten());
            matched.map_or(0, |id| id.index) + BALANCE_LAG_MAX >= now.last_log_index.unwrap_or(0)
        };
        let is_offered =
            caught_up && self.group.await_log_at(node).await && self.group.offer_to([node]).await.is_some();
        if is_offered {
            let to = self.meta.members().name(node);
            tracing::info!(group_id = %self.group.id, to, "transferring the group's leadership to another node");
            self.duty.leading_since = Some(Instant::now());
        }
        is_offered
    }

    /// Changes the group's voters towards those that the metadata wants, and reports to the metadata which they are.
    pub async fn reconfigure(&mut self, learners: impl Fn(&BTreeSet<NodeId>) -> BTreeSet<NodeId> + Send) {
        let placement = self.meta.members().placement(self.group.id);
        let wanted = placement.as_ref().map_or_else(|| self.group.voters(), |placement| placement.wanted.clone());
        if let Some(placement) = &placement {
            match self.group.stable() {
                // One after another: what comes next is done by somebody who has seen the last report written down.
                Some((voters, index)) if is_unreported(placement, &voters, index) => {
                    return self.report(placement.round, voters, index).await;
                }
                Some(_) | None => {}
            }
        }
        match self.group.reconfigure(self.node, &wanted, &learners(&wanted), &self.liveness).await {
            Progress::LeadElsewhere => self.lead_elsewhere(&wanted).await,
            Progress::Settled | Progress::UnderWay => {}
        }
    }

    /// Reports the group's voters to the metadata. If that fails, the next round reports them again.
    async fn report(&self, round: u64, voters: BTreeSet<NodeId>, index: u64) {
        // Who was replaced without knowing it must not speak for the group.
        if !self.group.still_leads(REPORT_TIMEOUT).await {
            return;
        }
        let group = self.group.id;
        let names: Vec<String> = voters.iter().map(|node| self.meta.members().name(*node)).collect();
        tracing::info!(group_id = %group, voters = names.join(", "), "recording the group's voters in the metadata");
        let moved = metadata::Command::Cluster(ClusterCommand::Moved { group, voters, round, index });
        tokio::time::timeout(REPORT_TIMEOUT, self.meta.propose(&moved)).await.ok();
    }
}

/// Returns whether the metadata has yet to learn the group's voters, or waits for a report before it lets replicas go
/// that are no longer wanted.
fn is_unreported(placement: &Placement, voters: &BTreeSet<NodeId>, index: u64) -> bool {
    placement.moved_at < index
        || placement.voters != *voters
        || (placement.wanted == *voters && !placement.is_settled())
}
