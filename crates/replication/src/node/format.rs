//! Switches the cluster's data format, and follows the switch on this node (ADR 0012).
//!
//! A node serves only in the previous format and in its own. With an older one it follows and votes, but leads no shard group
//! and admits no client until the cluster has switched to the previous format. [`super::upgrade`] decides when the latest is due.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use capabilities::{DataFormat, Level};
use replication_core::blocking;
use tokio::time::{Instant, sleep};
use types::NodeId;

use super::{Inner, Replication, UpgradeStatus};

/// The time between two looks at a cluster that has yet to switch. Every new cluster has, and its first clients wait.
const LOOK: Duration = Duration::from_millis(20);
/// The time after which the log says what the node waits for.
const PATIENCE: Duration = Duration::from_secs(10);

impl UpgradeStatus {
    /// Returns what keeps a cluster with an older format from switching to the previous one; `None` if nothing does. A dead
    /// member must not keep the data closed for good, so a majority of this version is enough.
    fn obstacle_to_serving(&self, voters: &[NodeId]) -> Option<String> {
        if let Some(holder) = self.members.iter().find(|member| member.holds_upgrade) {
            let name = &holder.name;
            return Some(format!(
                "node {name} holds it with cluster.hold_upgrade: run `quorate ctl upgrade finish` on this node"
            ));
        }
        let upgraded =
            self.members.iter().filter(|member| member.level.is_some_and(|level| level.includes(Level::OWN)));
        let has_majority = upgraded.filter(|member| voters.contains(&member.node)).count() * 2 > voters.len();
        let down = self.members.iter().find(|member| !member.is_up).filter(|_| !has_majority)?;
        Some(format!("node {} is down: start it, or a majority of the nodes with this version", down.name))
    }
}

impl Replication {
    /// Switches the cluster to a data format if all members read it. Returns whether the cluster has that format.
    ///
    /// Any node may call it, any number of times. Each shard group follows at an index of its own log.
    pub async fn adopt(&self, format: DataFormat) -> bool {
        let inner = &self.0;
        let is_adopted = || inner.host.meta.read().data_format().includes(format);
        if !is_adopted() && inner.member_without(format).is_none() && !self.upgrade_status().would_split(format) {
            // Without an answer the caller tries again.
            inner.host.meta.propose(&metadata::Command::adopt(format)).await.ok();
        }
        inner.mark_data_format().await;
        is_adopted()
    }

    /// Says why this node serves no client because of the cluster's data format; `None` if it may.
    pub fn unserved_format(&self) -> Option<String> {
        if self.0.is_served() {
            return None;
        }
        let waiting = format!("waiting for the cluster to switch to data format {}", DataFormat::PREVIOUS);
        let obstacle = self.obstacle_to_serving().map(|obstacle| format!(" ({obstacle})"));
        Some(waiting + &obstacle.unwrap_or_default())
    }

    /// Waits until the cluster has a format in which this node serves.
    pub async fn format_served(&self) {
        while !self.0.is_served() {
            sleep(LOOK).await;
        }
    }

    /// Says what to do about a member whose release this one does not talk to.
    pub fn too_old(&self, node: NodeId) -> Option<&'static str> {
        self.0.host.liveness.too_old(node)
    }

    /// Switches a cluster with an older format to the previous one, as soon as that is due. Never returns.
    pub(super) async fn reach_served_format(self) {
        let mut report_at = Instant::now() + PATIENCE;
        loop {
            self.0.mark_data_format().await;
            if self.0.is_served() {
                return std::future::pending().await;
            }
            if Instant::now() >= report_at {
                tracing::warn!(why = self.unserved_format(), "this node admits no clients");
                report_at = Instant::now() + PATIENCE * 6;
            }
            let is_due = !self.0.is_behind() && self.obstacle_to_serving().is_none();
            let switch = metadata::Command::adopt(DataFormat::PREVIOUS);
            let has_switched = || self.0.host.meta.read().has(DataFormat::PREVIOUS);
            // Without an answer it is proposed again.
            if !is_due || has_switched() || self.0.host.meta.change(&switch).await.is_err() {
                sleep(LOOK).await;
            }
        }
    }

    fn obstacle_to_serving(&self) -> Option<String> {
        let voters = self.0.host.meta_group.get().map(|group| Vec::from_iter(group.voters()));
        self.upgrade_status().obstacle_to_serving(&voters.unwrap_or_default())
    }
}

impl Inner {
    /// Returns whether the store says that the cluster has a format in which this node serves. Unlike the metadata, it says so
    /// from the node's start on.
    pub(super) fn is_served(&self) -> bool {
        self.marked_format.lock().includes(DataFormat::PREVIOUS)
    }

    /// See [`Metadata::member_without`](crate::Metadata::member_without).
    pub(super) fn member_without(&self, format: DataFormat) -> Option<String> {
        if self.host.meta.read().has(format) {
            return None;
        }
        // A silent member counts too: if it came back with an older version, it could not read the data.
        let reads = |node| self.host.liveness.announced(node).is_some_and(|peer| peer.level.includes(format.level()));
        let old = self.host.members.nodes().into_iter().find(|node| *node != self.identity.node && !reads(*node))?;
        Some(format!("node {old} ({})", self.host.members.name(old)))
    }

    /// Raises the format of the data directory once the cluster has switched. What fails is tried again by the next call.
    pub(super) async fn mark_data_format(&self) {
        let format = self.host.meta.read().data_format();
        if self.marked_format.lock().includes(format) {
            return;
        }
        let store = Arc::clone(&self.host.store);
        let raised = blocking::read(store.is_in_memory(), move || store.raise_format(format)).await;
        if !matches!(raised, Ok(Ok(()))) {
            return;
        }
        if format.includes(DataFormat::PREVIOUS) {
            self.host.health.awaits_format.store(false, Ordering::Relaxed);
        }
        let mut marked = self.marked_format.lock();
        if !marked.includes(format) {
            *marked = format;
            tracing::info!(format = format.number(), "the data directory has a format that older versions cannot open");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::upgrade::tests::cluster, *};

    #[test]
    fn an_old_format_ends_when_all_are_up_or_a_majority_is_upgraded_unless_it_is_held() {
        let (voters, last) = ([1, 2, 3].map(NodeId), DataFormat::PREVIOUS.level());
        for (levels, is_third_up, is_due) in [
            ([Level::OWN, last, last], true, true),
            ([Level::OWN, last, last], false, false),
            ([Level::OWN, Level::OWN, last], false, true),
        ] {
            let mut status = cluster(DataFormat::V4, levels);
            status.members[2].is_up = is_third_up;
            assert_eq!(status.obstacle_to_serving(&voters).is_none(), is_due, "{status:?}");
            status.members[2].holds_upgrade = true;
            assert!(status.obstacle_to_serving(&voters).unwrap().starts_with("node n3 holds it"));
        }
    }
}
