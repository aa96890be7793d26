//! The periodic duties of the metadata group's leader: it plans changes of members and placements, one step at a time,
//! and removes the queues that lived in the memory of nodes that are gone.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use metadata::{Cluster, ClusterCommand, Observed, Plan};
use replication_core::{
    config::Timers,
    meta::{
        machine::MetaMachine,
        supervisor::{Chores, Supervisor},
    },
    peers::{
        health::Health,
        liveness::{Liveness, Verdict},
        room::DiskSpace,
    },
};
use tokio::time::Instant;
use types::NodeId;

use crate::cluster::moves::Moves;

/// Pause between two steps of placing replicas.
const STEP_PAUSE: Duration = Duration::from_millis(500);
/// Pause before a step that only evens the load.
const BALANCE_PAUSE: Duration = Duration::from_secs(3);

type MetaSupervisor = Supervisor<MetaMachine, Moves>;

impl Chores<MetaMachine> for Moves {
    async fn lead(supervisor: &mut MetaSupervisor) {
        // First what clients wait for: a change of the voters may take seconds.
        forget_memory(supervisor).await;
        // Nodes that have no vote follow the metadata all the same.
        let members: BTreeSet<NodeId> = supervisor.meta.members().nodes().into_iter().collect();
        supervisor.reconfigure(|_| members.clone()).await;
        if !supervisor.group.health.awaits_format.load(std::sync::atomic::Ordering::Relaxed) {
            place(supervisor).await;
        }
    }
}

/// Takes the next step in changing members and placements, if one is due.
async fn place(supervisor: &mut MetaSupervisor) {
    let cluster = supervisor.meta.members().cluster();
    let observed = observe_as_leader(supervisor, &cluster);
    let zones = supervisor.meta.read().zones().clone();
    let Plan::Do(step) = cluster.plan_in(&zones, &observed) else { return };
    let pause = if step.is_balance { BALANCE_PAUSE } else { STEP_PAUSE };
    if supervisor.duty.stepped_at.is_some_and(|at| at.elapsed() < pause) {
        return;
    }
    supervisor.duty.stepped_at = Some(Instant::now());
    // The founders are recorded with the first change. The step is planned again then, or if there is no answer.
    if let Some(record) = supervisor.meta.members().record_command() {
        supervisor.meta.propose(&metadata::Command::Cluster(record)).await.ok();
        return;
    }
    let command = match step.command {
        ClusterCommand::Remove { node, .. } => {
            let heir = Some(metadata::Home { node: supervisor.node, boot: supervisor.boot });
            ClusterCommand::Remove { node, heir }
        }
        ClusterCommand::Abandon { node, to, .. } => {
            tracing::warn!(
                node = supervisor.meta.members().name(node),
                "the queues with their only replica on this lost disk start again without messages"
            );
            ClusterCommand::Abandon {
                node,
                to,
                heir: Some(metadata::Home { node: supervisor.node, boot: supervisor.boot }),
            }
        }
        command => command,
    };
    let change = in_words(&cluster, &command);
    match supervisor.meta.propose(&metadata::Command::Cluster(command)).await {
        Ok(metadata::Reply::Refused(refusal)) => {
            tracing::warn!(reason = refusal.reply_text(), "the metadata group refused a change of the cluster");
        }
        Ok(_) => tracing::info!(change, "changing the cluster"),
        // Unanswered, it is planned again.
        Err(_) => {}
    }
}

fn observe_as_leader(supervisor: &mut MetaSupervisor, cluster: &Cluster) -> Observed {
    let mut observed =
        observe(supervisor.node, cluster, &supervisor.liveness, &supervisor.group.health, &supervisor.timers);
    let caught_up = |node: &NodeId| *node == supervisor.node || supervisor.group.is_caught_up(*node);
    observed.caught_up = cluster.members.keys().copied().filter(caught_up).collect();
    observed.groups_per_node = supervisor.groups_per_node;
    supervisor.kept.look(cluster, &mut observed, Instant::now());
    observed
}

/// Removes from the metadata what lived in the memory of nodes that are gone or were started anew.
async fn forget_memory(supervisor: &MetaSupervisor) {
    let members: BTreeSet<NodeId> = supervisor.meta.members().nodes().into_iter().collect();
    let is_gone = |node| supervisor.meta.members().is_gone(node);
    let homes: Vec<metadata::Home> = {
        let machine = supervisor.meta.read();
        machine.local_homes().filter(|home| members.contains(&home.node) || is_gone(home.node)).collect()
    };
    for home in homes {
        let last = if home.node == supervisor.node {
            (home.boot < supervisor.boot).then(|| supervisor.boot.saturating_sub(1))
        } else if is_gone(home.node) {
            // It declared something while it was being removed.
            Some(home.boot)
        } else {
            match supervisor.liveness.verdict(home.node, supervisor.timers.peer_grace) {
                Verdict::Here { boot } if home.boot < boot => Some(boot.saturating_sub(1)),
                Verdict::Gone => Some(home.boot),
                Verdict::Here { .. } | Verdict::Unknown => None,
            }
        };
        let Some(boot) = last else { continue };
        let heir = Some(metadata::Home { node: supervisor.node, boot: supervisor.boot });
        let gone = metadata::NodeGone { home: metadata::Home { node: home.node, boot }, heir };
        let Ok(changed) = supervisor.meta.change(&metadata::Command::NodeGone(gone)).await else { return };
        tracing::info!(
            node = supervisor.meta.members().name(home.node),
            "deleted or emptied the non-durable queues of a node that stopped"
        );
        changed.spread.await;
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
    let disks: BTreeMap<NodeId, DiskSpace> = nodes().map(|node| (node, health.disk_of(own, node))).collect();
    let mut lacks_room = BTreeSet::new();
    for group in cluster.placements.keys() {
        let bytes = disks.values().filter_map(|disk| disk.replicas.get(group).copied()).max().unwrap_or(0);
        let short = disks.iter().filter(|(_, disk)| bytes > 0 && !disk.fits_replica(bytes));
        lacks_room.extend(short.map(|(node, _)| (*node, *group)));
    }
    Observed {
        lacks_room,
        full: nodes().filter(|node| !disks[node].fits_replica(0)).collect(),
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
