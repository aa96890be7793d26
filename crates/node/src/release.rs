//! In a pod: tells Kubernetes which cluster was founded, and removes nodes for which there are no pods any more.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use kubernetes::{Release, Size, ordinal};
use replication::{Metadata, Replication};
use telemetry::{Shutdown, task::TaskKind};
use types::{GroupId, NodeId};

use crate::config::KubernetesSection;

/// Pause between two looks at the members, and after a request that Kubernetes did not answer.
const ROUND: Duration = Duration::from_secs(10);

/// Starts what the settings ask for. Without Kubernetes the node works all the same, so what fails is only logged.
pub(crate) fn watch(settings: &KubernetesSection, cluster_id: &[u8], replication: &Replication, root: &Shutdown) {
    let KubernetesSection { config_map, stateful_set, remove_after_ms } = settings.clone();
    if config_map.is_empty() && stateful_set.is_empty() {
        return;
    }
    let release = match Release::new(&config_map, &stateful_set) {
        Ok(release) => release,
        Err(error) => {
            tracing::warn!(%error, "cannot use the Kubernetes API: the cluster's id is not recorded, and nodes without pods are not removed");
            return;
        }
    };
    if !config_map.is_empty() {
        let recording = record(release.clone(), hex(cluster_id), replication.clone(), root.clone());
        telemetry::task::spawn(TaskKind::Background, "cluster record", recording);
    }
    if !stateful_set.is_empty() && remove_after_ms > 0 {
        let surplus = Surplus {
            release,
            prefix: format!("{stateful_set}-"),
            patience: Duration::from_millis(remove_after_ms),
            silent: BTreeMap::new(),
        };
        let removing = surplus.watch(replication.clone(), root.clone());
        telemetry::task::spawn(TaskKind::Background, "surplus nodes", removing);
    }
}

/// The form of the cluster's id in `cluster.id`.
/// An id as text.
pub(crate) fn hex(id: &[u8]) -> String {
    id.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Writes the cluster's id into the ConfigMap, once this node works as a member of the cluster.
async fn record(release: Release, id: String, replication: Replication, shutdown: Shutdown) {
    replication.caught_up().await;
    let mut told = String::new();
    loop {
        let (release, cluster) = (release.clone(), id.clone());
        let recorded = tokio::task::spawn_blocking(move || release.record_cluster(&cluster)).await;
        match recorded {
            Ok(Ok(is_new)) => {
                if is_new {
                    tracing::info!(id, "wrote the cluster's id into its ConfigMap");
                }
                return;
            }
            Ok(Err(error)) if error.to_string() != told => {
                told = error.to_string();
                tracing::warn!(%error, "cannot write the cluster's id into its ConfigMap, trying again");
            }
            _ => {}
        }
        tokio::select! {
            () = tokio::time::sleep(ROUND) => {}
            () = shutdown.triggered() => return,
        }
    }
}

/// Returns whether forgetting a node would lose the messages of queues with one replica.
fn has_only_replica(replication: &Replication, name: &str) -> bool {
    replication.status().iter().any(|status| {
        matches!(status.members[..], [only] if replication.name_of(only).as_deref() == Some(name))
            && replication.read().queue_count_in_group(status.group) > 0
    })
}

/// Looks for members that are silent and have no pods.
struct Surplus {
    release: Release,
    /// The names of the set's pods without their numbers.
    prefix: String,
    /// How long a node must be silent.
    patience: Duration,
    /// Since when members have been silent.
    silent: BTreeMap<NodeId, Instant>,
}

impl Surplus {
    async fn watch(mut self, replication: Replication, shutdown: Shutdown) {
        loop {
            tokio::select! {
                () = tokio::time::sleep(ROUND) => {}
                () = shutdown.triggered() => return,
            }
            let due = self.due(&replication, Instant::now());
            // One node is enough to do it.
            if due.is_empty() || replication.leader(GroupId::META) != Some(replication.node()) {
                continue;
            }
            let release = self.release.clone();
            let Ok(Ok(Size::Pods(pods))) = tokio::task::spawn_blocking(move || release.size()).await else { continue };
            for name in due.iter().filter(|name| ordinal(name, &self.prefix).is_some_and(|number| number >= pods)) {
                if has_only_replica(&replication, name) {
                    tracing::warn!(
                        node = name,
                        "a node without a pod has the only replica of queues, start or forget it"
                    );
                    continue;
                }
                match replication.forget(name).await {
                    Ok(_) => tracing::warn!(node = name, pods, "removed an unreachable node that has no pod"),
                    Err(error) => tracing::warn!(node = name, %error, "cannot remove a node that has no pod"),
                }
            }
        }
    }

    /// The names of the members that have been silent for long enough.
    fn due(&mut self, replication: &Replication, now: Instant) -> Vec<String> {
        let nodes = replication.cluster_status().nodes;
        self.silent.retain(|silent, _| nodes.iter().any(|node| node.node == *silent && !node.live));
        let silent = nodes.into_iter().filter(|node| !node.live);
        let due = silent.filter(|node| now - *self.silent.entry(node.node).or_insert(now) >= self.patience);
        due.map(|node| node.name).collect()
    }
}
