//! Directs a forced recovery from this node (ADR 0064). Each [`survivor`] does its part.
//!
//! 1. All survivors shut the lost nodes out. Groups without a majority cannot change after that.
//! 2. If the metadata group is one of them, it restarts from its best replica.
//! 3. The metadata names the best replica of each other such group, whose node restarts it.
//!
//! A recovery that is interrupted can be repeated from any node.

mod plan;
mod survivor;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use capabilities::DataFormat;
use futures_util::future::join_all;
use metadata::{ClusterCommand, Command, GroupRestart, MemberState, Recovery, Reply, Restart, term_of_round};
use proto::generated::peer::RecoveryRequest;
use replication_core::{api::BoxFuture, host::Host};
use tokio::{sync::Mutex, time::sleep};
use types::{GroupId, NodeId};

pub use self::plan::{GroupRecovery, RecoveryPlan};
pub(super) use self::survivor::answer;
use super::{ClusterError, Replication};
use crate::cluster::{recover::ORDER, survey::Survey};

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// This node's part in recoveries.
pub(super) struct Recoverer {
    host: Arc<Host>,
    /// Set until the order of `recover-lost-majority` is carried out.
    is_ordered: AtomicBool,
    /// Held while a request is served.
    serving: Mutex<()>,
}

/// The way in which the lost nodes are kept from returning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fence {
    ShutOut,
    /// This node has gone on alone under a new cluster id.
    ClusterId,
}

impl Recoverer {
    pub(super) fn new(host: Arc<Host>) -> Self {
        Recoverer { host, is_ordered: AtomicBool::new(false), serving: Mutex::default() }
    }

    pub(super) fn is_ordered(&self) -> bool {
        self.is_ordered.load(Ordering::Relaxed)
    }
}

impl Replication {
    /// Returns what a recovery would do if all members that are down now were lost for good. It changes nothing.
    ///
    /// # Errors
    /// When a member that is up does not answer.
    pub fn plan_recovery(&self) -> BoxFuture<Result<RecoveryPlan, ClusterError>> {
        let recovery = Arc::clone(&self.0.recovery);
        Box::pin(async move {
            let lost = recovery.members_down();
            let survey = recovery.survey(&lost, RecoveryRequest::default()).await?;
            Ok(recovery.describe(&lost, &survey))
        })
    }

    /// Gives up the members of these names for good, and restarts each group without a majority from its best surviving
    /// replica. Returns what was done. Messages that only the lost nodes have are lost.
    ///
    /// # Errors
    /// When these are not exactly the members that are down, one of them was heard a moment ago, another member does not
    /// answer, or the metadata group has no majority and `with_metadata` is not set.
    pub fn recover(
        &self,
        names: BTreeSet<String>,
        with_metadata: bool,
    ) -> BoxFuture<Result<RecoveryPlan, ClusterError>> {
        let recovery = Arc::clone(&self.0.recovery);
        Box::pin(async move {
            let lost = recovery.members_down();
            let down: BTreeSet<String> = lost.iter().map(|node| recovery.host.members.name(*node)).collect();
            if let Some(name) = down.difference(&names).next() {
                return refused(format!("node {name} is down too: start it, or name it as lost"));
            }
            let cluster = recovery.host.members.cluster();
            // A name that is no member's may be of a node that an earlier run has removed.
            if let Some(name) = names.difference(&down).find(|name| cluster.by_name(name.as_bytes()).is_some()) {
                return refused(format!("node {name} is running, so it is not lost"));
            }
            recovery.recover(&lost, Fence::ShutOut, with_metadata).await
        })
    }
}

impl Recoverer {
    /// Carries out the order of `recover-lost-majority`, once these survivors are up.
    pub(super) async fn recover_as_ordered(self: Arc<Self>, survivors: BTreeSet<NodeId>) {
        let mut logged = None;
        while let Err(error) = self.try_order(&survivors).await {
            if logged.as_ref() != Some(&error) {
                tracing::warn!(reason = %error, "the recovery from a lost majority has to wait");
            }
            logged = Some(error);
            sleep(RETRY_DELAY).await;
        }
        self.is_ordered.store(false, Ordering::Relaxed);
    }

    async fn try_order(&self, survivors: &BTreeSet<NodeId>) -> Result<(), ClusterError> {
        let lost = self.members_down();
        match lost.intersection(survivors).find(|node| !self.host.members.is_refused(**node)) {
            Some(node) => self.check_order_is_obsolete(*node, &lost).await?,
            None if survivors.len() == 1 => drop(self.recover(&lost, Fence::ClusterId, true).await?),
            None => drop(self.recover(&lost, Fence::ShutOut, true).await?),
        }
        self.store_nodes(ORDER, BTreeSet::new()).await.map_err(ClusterError::Refused)
    }

    /// Fails while the order has to wait for a survivor. It need not if the metadata has a majority again.
    async fn check_order_is_obsolete(&self, awaited: NodeId, down: &BTreeSet<NodeId>) -> Result<(), ClusterError> {
        let plan = self.describe(down, &self.survey(down, RecoveryRequest::default()).await?);
        let name = self.host.members.name(awaited);
        if self.host.silence_lacking(awaited).is_some() || plan.groups.iter().any(|group| group.group == GroupId::META)
        {
            return refused(format!("node {name} is down: start it, or run recover-lost-majority again without it"));
        }
        tracing::warn!(down = name, "the metadata has a majority again, so the ordered recovery is not carried out");
        Ok(())
    }

    async fn recover(
        &self,
        lost: &BTreeSet<NodeId>,
        fence: Fence,
        with_metadata: bool,
    ) -> Result<RecoveryPlan, ClusterError> {
        let survey = self.survey(lost, RecoveryRequest::default()).await?;
        let mut plan = self.describe(lost, &survey);
        if !plan.is_needed {
            return Ok(plan);
        }
        if fence == Fence::ShutOut {
            self.check_silence(lost, &survey)?;
        }
        self.checked_restarts(&survey, with_metadata)?;
        tracing::warn!(lost = plan.lost.join(", "), groups = plan.groups.len(), "recovering from the loss of nodes");

        let shut_out = if fence == Fence::ShutOut { lost.clone() } else { BTreeSet::new() };
        let request = RecoveryRequest { shut_out: shut_out.iter().map(|node| node.0).collect(), metadata_term: 0 };
        let survey = self.survey(lost, request.clone()).await?;
        let restarts = self.checked_restarts(&survey, with_metadata)?;
        if let Some(restart) = restarts.first().filter(|restart| restart.group == GroupId::META) {
            let metadata_term = term_of_round(Restart::round_after(restart.term));
            self.ask_survivor(restart.node, RecoveryRequest { metadata_term, ..request.clone() }).await?;
        }

        // The answer also shows that this node has the current placements.
        self.host.meta.propose(&Command::adopt(DataFormat::PREVIOUS)).await?;
        if let Some(record) = self.host.members.record_command() {
            self.host.meta.propose(&Command::Cluster(record)).await?;
        }
        for &node in lost.difference(&shut_out) {
            // No new group may be placed on it. One that is joining or leaving refuses this, and gets none either.
            let drain = ClusterCommand::SetState { node, state: MemberState::Draining, force: false };
            self.host.meta.propose(&Command::Cluster(drain)).await?;
        }
        let survey = self.survey(lost, request).await?;
        let groups = self.checked_restarts(&survey, false)?;
        plan.groups.retain(|group| group.group == GroupId::META);
        plan.groups.extend(self.describe(lost, &survey).groups);
        plan.metadata_behind = 0;
        let decision = Command::Cluster(ClusterCommand::Recover(Recovery { lost: shut_out, groups }));
        if let Reply::Refused(refusal) = self.host.meta.propose(&decision).await? {
            return refused(format!("{}: run the recovery again", refusal.reply_text()));
        }
        super::admin::until(|| {
            self.host.members.cluster().placements.values().all(|group| group.pending_restart().is_none())
        })
        .await;
        Ok(plan)
    }

    /// Returns the members that this node cannot reach.
    fn members_down(&self) -> BTreeSet<NodeId> {
        let is_down = |node: &NodeId| *node != self.host.node && !self.host.liveness.is_up(*node);
        self.host.members.nodes().into_iter().filter(is_down).collect()
    }

    async fn survey(&self, lost: &BTreeSet<NodeId>, request: RecoveryRequest) -> Result<Survey, ClusterError> {
        if self.host.expelled.load(Ordering::Relaxed) {
            return refused("this node is no longer a member of the cluster: ask one that is".to_owned());
        }
        let cluster = self.host.members.cluster();
        if cluster.placements.is_empty() {
            return refused("this node has not copied the metadata: use another of the remaining nodes".to_owned());
        }
        let survivors: Vec<NodeId> = cluster.members.keys().copied().filter(|node| !lost.contains(node)).collect();
        let answers = join_all(survivors.iter().map(|node| self.ask_survivor(*node, request.clone()))).await;
        let mut replies = BTreeMap::new();
        for (node, answer) in survivors.into_iter().zip(answers) {
            replies.insert(node, answer?);
        }
        let survey = Survey { cluster, replies };
        if let Some(node) = survey.stranger() {
            return refused(format!(
                "this node's list of members is outdated, and lacks the running node with id {node}: \
                 run the recovery on the survivor that joined last"
            ));
        }
        Ok(survey)
    }

    fn check_silence(&self, lost: &BTreeSet<NodeId>, survey: &Survey) -> Result<(), ClusterError> {
        for (witness, reply) in &survey.replies {
            if let Some(node) = lost.iter().find(|node| reply.heard.contains(&node.0)) {
                return refused(format!(
                    "node {} has not been silent for {} seconds (cluster.replace_after_ms), as node {} sees it: try again then",
                    self.host.members.name(*node),
                    self.host.config.timers.replace_after.as_secs(),
                    self.host.members.name(*witness)
                ));
            }
        }
        Ok(())
    }

    fn checked_restarts(&self, survey: &Survey, with_metadata: bool) -> Result<Vec<GroupRestart>, ClusterError> {
        let restarts = survey.restarts(self.host.meta.read().zones());
        for GroupRestart { group, node, .. } in &restarts {
            if *group == GroupId::META && !with_metadata {
                return refused(
                    "the metadata group has no majority either, so the missing nodes may be running as a cluster without these: \
                     make sure that they are gone, then add --metadata, or use `quorate recover-lost-majority`"
                        .to_owned(),
                );
            }
            if survey.replicas(*group).iter().any(|(there, replica)| there == node && replica.has_failed) {
                let name = self.host.members.name(*node);
                return refused(format!(
                    "the best replica of group {group}, on node {name}, has failed: restart that node first"
                ));
            }
        }
        Ok(restarts)
    }
}

fn refused<T>(why: String) -> Result<T, ClusterError> {
    Err(ClusterError::Refused(why))
}
