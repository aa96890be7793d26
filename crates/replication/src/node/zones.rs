//! Tells the cluster where its nodes stand, so that the voters of a group are placed in different zones.

use std::collections::BTreeMap;

use capabilities::Capability;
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
        if self.is_behind() || self.host.members.is_gone(node) {
            return;
        }
        let known = self.host.meta.read().zones().of(node).cloned().unwrap_or_default();
        if known != self.zone {
            self.set_zone(node, self.zone.clone()).await;
        }
    }

    /// Writes down the zone of a member. Until all members understand that, nothing happens; the member tells it again.
    pub(super) async fn set_zone(&self, node: NodeId, zone: ShortStr) {
        if !self.all_understand(Capability::Zones) || self.record().await.is_err() {
            return;
        }
        let name = self.host.members.name(node);
        if self.change(ClusterCommand::SetZone { node, zone: zone.clone() }).await.is_ok() {
            tracing::info!(node = name, zone = zone.to_string_lossy(), "recorded the zone of a node");
        }
    }

    /// Returns whether all members have reported a level with this capability. Those that have been silent for so long
    /// that another disk may take their place are not waited for.
    fn all_understand(&self, what: Capability) -> bool {
        let others = self.host.members.nodes().into_iter().filter(|node| *node != self.identity.node);
        let patience = self.host.config.timers.replace_after;
        let mut others = others.filter(|node| self.host.liveness.silent_for(*node) < patience);
        others.all(|node| self.host.liveness.understands(node, what))
    }
}
