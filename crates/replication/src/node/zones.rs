//! Tells the cluster where its nodes stand, so that the voters of a group are placed in different zones.

use std::collections::BTreeMap;

use metadata::ClusterCommand;
use types::{NodeId, ShortStr};

use super::{Inner, Replication};

impl Replication {
    /// Returns the zones of the members that have one, as far as this node has applied the metadata.
    pub fn zones(&self) -> BTreeMap<NodeId, String> {
        self.0.host.meta.read().zones().iter().map(|(node, zone)| (node, zone.to_string())).collect()
    }
}

impl Inner {
    /// Tells the cluster this node's zone when it knows another one.
    pub(super) async fn say_zone(&self) {
        let node = self.identity.node;
        if !self.is_served() || self.is_behind() || self.host.members.is_gone(node) {
            return;
        }
        let known = self.host.meta.read().zones().of(node).cloned().unwrap_or_default();
        if known != self.zone {
            self.set_zone(node, self.zone.clone()).await;
        }
    }

    /// Writes down the zone of a member. If that fails, the member tells it again.
    pub(super) async fn set_zone(&self, node: NodeId, zone: ShortStr) {
        if self.record().await.is_err() {
            return;
        }
        let name = self.host.members.name(node);
        if self.change(ClusterCommand::SetZone { node, zone: zone.clone() }).await.is_ok() {
            tracing::info!(node = name, zone = zone.to_string_lossy(), "recorded the zone of a node");
        }
    }
}
