//! The periodic duties of the metadata group's leader: it plans changes of members and placements, one step at a time,
//! and removes the queues that lived in the memory of nodes that are gone.

use std::{collections::BTreeSet, time::Duration};

use capabilities::Capability;
use metadata::{Cluster, ClusterCommand, Observed, Plan};
use tokio::time::Instant;
use types::NodeId;

use crate::{
    cluster::moves::Moves,
    config::Timers,
    meta::{
        machine::MetaMachine,
        supervisor::{Chores, Supervisor},
    },
    peers::{
        health::Health,
        liveness::{Liveness, Verdict},
    },
};

/// Pause between two steps of placing replicas.
const STEP_PAUSE: Duration = Duration::from_millis(500);
/// Pause before a step that only evens the load.
const BALANCE_PAUSE: Duration = Duration::from_secs(3);

impl Chores for Supervisor<MetaMachine, Moves> {
    async fn lead(&mut self) {
        // First what clients wait for: a change of the voters may take seconds.
        self.forget_memory().await;
        // Nodes that have no vote follow the metadata all the same.
        let members: BTreeSet<NodeId> = self.meta.members().nodes().into_iter().collect();
        self.reconfigure(|_| members.clone()).await;
        self.place().await;
    }
}

impl Supervisor<MetaMachine, Moves> {
    /// Takes the next step in changing members and placements, if one is due.
    async fn place(&mut self) {
        let cluster = self.meta.members().cluster();
        let observed = self.observe(&cluster);
        let zones = self.meta.read().zones().clone();
        let Plan::Do(step) = cluster.plan_in(&zones, &observed) else { return };
        let pause = if step.is_balance { BALANCE_PAUSE } else { STEP_PAUSE };
        if self.duty.stepped_at.is_some_and(|at| at.elapsed() < pause) {
            return;
        }
        self.duty.stepped_at = Some(Instant::now());
        // The founders are recorded with the first change. The step is planned again then, or if there is no answer.
        if let Some(record) = self.meta.members().record_command() {
            self.meta.propose(&metadata::Command::Cluster(record)).await.ok();
            return;
        }
        let command = match step.command {
            ClusterCommand::Remove { node, .. } => {
                let heir = Some(metadata::Home { node: self.node, boot: self.boot });
                ClusterCommand::Remove { node, heir }
            }
            ClusterCommand::Abandon { node, to, .. } => {
                tracing::warn!(
                    node = self.meta.members().name(node),
                    "the queues with their only replica on this lost disk start again without messages"
                );
                ClusterCommand::Abandon { node, to, heir: Some(metadata::Home { node: self.node, boot: self.boot }) }
            }
            command => command,
        };
        let change = in_words(&cluster, &command);
        match self.meta.propose(&metadata::Command::Cluster(command)).await {
            Ok(metadata::Reply::Refused(refusal)) => {
                tracing::warn!(reason = refusal.reply_text(), "the metadata group refused a change of the cluster");
            }
            Ok(_) => tracing::info!(change, "changing the cluster"),
            // Unanswered, it is planned again.
            Err(_) => {}
        }
    }

    fn observe(&mut self, cluster: &Cluster) -> Observed {
        let mut observed = observe(self.node, cluster, &self.liveness, &self.group.health, &self.timers);
        let caught_up = |node: &NodeId| *node == self.node || self.group.is_caught_up(*node);
        observed.caught_up = cluster.members.keys().copied().filter(caught_up).collect();
        if self.meta.read().has(Capability::QueueMoves) {
            observed.groups_per_node = self.groups_per_node;
        }
        self.kept.look(cluster, &mut observed, Instant::now());
        observed
    }

    /// Removes from the metadata what lived in the memory of nodes that are gone or were started anew.
    async fn forget_memory(&self) {
        let members: BTreeSet<NodeId> = self.meta.members().nodes().into_iter().collect();
        let is_gone = |node| self.meta.members().is_gone(node);
        let homes: Vec<metadata::Home> = {
            let machine = self.meta.read();
            machine.local_homes().filter(|home| members.contains(&home.node) || is_gone(home.node)).collect()
        };
        for home in homes {
            let last = if home.node == self.node {
                (home.boot < self.boot).then(|| self.boot.saturating_sub(1))
            } else if is_gone(home.node) {
                // It declared something while it was being removed.
                Some(home.boot)
            } else {
                match self.liveness.verdict(home.node, self.timers.peer_grace) {
                    Verdict::Here { boot } if home.boot < boot => Some(boot.saturating_sub(1)),
                    Verdict::Gone => Some(home.boot),
                    Verdict::Here { .. } | Verdict::Unknown => None,
                }
            };
            let Some(boot) = last else { continue };
            let heir = Some(metadata::Home { node: self.node, boot: self.boot });
            let gone = metadata::NodeGone { home: metadata::Home { node: home.node, boot }, heir };
            let Ok(changed) = self.meta.change(&metadata::Command::NodeGone(gone)).await else { return };
            tracing::info!(
                node = self.meta.members().name(home.node),
                "deleted or emptied the non-durable queues of a node that stopped"
            );
            changed.spread.await;
        }
    }
}

/// Returns what this node knows of the members. It leaves out who has caught up with the metadata.
pub(crate) fn observe(
    own: NodeId,
    cluster: &Cluster,
    liveness: &Liveness,
    health: &Health,
    timers: &Timers,
) -> Observed {
    let nodes = || cluster.members.keys().copied();
    let silent_for = |node: NodeId, time: Duration| node != own && liveness.silent_for(node) >= time;
    Observed {
        live: nodes().filter(|node| *node == own || liveness.is_up(*node)).collect(),
        silent: nodes().filter(|node| silent_for(*node, timers.replace_after)).collect(),
        serving: nodes().filter(|node| liveness.is_up(*node) && health.may_have_clients(*node)).collect(),
        lost: nodes().filter(|node| !timers.heal_after.is_zero() && silent_for(*node, timers.heal_after)).collect(),
        ..Observed::default()
    }
}

/// Describes a step for operators.
pub(crate) fn in_words(cluster: &Cluster, command: &ClusterCommand) -> String {
    let name = |node: &NodeId| cluster.members.get(node).map_or_else(|| node.to_string(), |m| m.name.to_string());
    match command {
        ClusterCommand::Place { group, wanted, .. } => {
            let names: Vec<String> = wanted.iter().map(name).collect();
            format!("group {group} is about to move to {}", names.join(", "))
        }
        ClusterCommand::AddGroup { group, .. } => format!("group {group} is about to be added"),
        ClusterCommand::Abandon { node, .. } | ClusterCommand::Remove { node, .. } => {
            format!("node {} is about to be removed", name(node))
        }
        ClusterCommand::SetState { node, state, .. } => {
            format!("node {} is about to be {}", name(node), state.as_str())
        }
        ClusterCommand::Record(_)
        | ClusterCommand::Admit(_)
        | ClusterCommand::Forget(_)
        | ClusterCommand::Recover(_)
        | ClusterCommand::MetadataRestarted(_)
        | ClusterCommand::HoldUpgrade(_)
        | ClusterCommand::Move(_)
        | ClusterCommand::Moved { .. }
        | ClusterCommand::Prefer { .. }
        | ClusterCommand::SetZone { .. }
        | ClusterCommand::UseFeatureLevel { .. } => "the membership is about to change".to_owned(),
    }
}
