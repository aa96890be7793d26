//! Tells which capabilities the cluster has, switches its data format, and follows the switch on this node (ADR 0012).
//!
//! Older versions cannot read a new format, so a switch ends the possibility of a downgrade. [`super::upgrade`] decides when
//! it is due.

use std::sync::{Arc, atomic::Ordering};

use capabilities::{Capability, DataFormat, Missing, Requirement};
use types::NodeId;

use super::{Inner, Replication};
use crate::{api, blocking};

impl Replication {
    /// Switches the cluster to a data format if all members read it, even if their settings hold the upgrade. Returns whether
    /// the cluster has that format.
    ///
    /// Any node may call it, any number of times. Each shard group follows at an index of its own log.
    pub async fn adopt(&self, format: DataFormat) -> bool {
        let inner = &self.0;
        let is_adopted = || inner.meta.read().data_format().includes(format);
        if !is_adopted() && inner.member_without(Requirement::Format(format)).is_none() {
            // Without an answer the caller tries again.
            inner.meta.propose(&metadata::Command::adopt(format)).await.ok();
        }
        inner.mark_data_format().await;
        is_adopted()
    }

    /// Returns whether another node has announced a level with this capability.
    pub fn peer_has(&self, node: NodeId, capability: Capability) -> bool {
        self.0.liveness.understands(node, capability)
    }
}

impl Inner {
    /// See [`Metadata::require`](api::Metadata::require).
    pub(super) fn require(&self, capability: Capability) -> Result<(), Missing> {
        let has_format = self.meta.read().has(capability);
        api::require(capability, has_format, |requirement| self.member_without(requirement))
    }

    /// See [`Metadata::member_without`](api::Metadata::member_without).
    pub(super) fn member_without(&self, requirement: Requirement) -> Option<String> {
        let level = requirement.level();
        let mut others = self.members.nodes().into_iter().filter(|node| *node != self.identity.node);
        let old = match requirement {
            Requirement::Level(_) => {
                others.find(|node| self.liveness.is_older(*node, level, self.config.timers.replace_after))
            }
            Requirement::Format(format) if self.meta.read().data_format().includes(format) => None,
            // A silent member counts too: if it came back with an older version, it could not read the data.
            Requirement::Format(_) => {
                others.find(|node| !self.liveness.announced(*node).is_some_and(|peer| peer.level.includes(level)))
            }
        }?;
        Some(format!("node {old} ({})", self.members.name(old)))
    }

    /// Returns the switch that has to come before this command, and can: it creates a stream in a format without streams.
    /// A declaration that is refused anyway must not end the possibility of a downgrade.
    pub(super) fn switch_due_before(&self, command: &metadata::Command) -> Option<metadata::Command> {
        if !command.declares_stream() || self.meta.read().takes_streams() {
            return None;
        }
        let creates_stream = self.meta.read().would_create_stream(command);
        let is_due = creates_stream && self.member_without(Capability::StreamMachine.requirement()).is_none();
        is_due.then(|| metadata::Command::adopt(Capability::StreamMachine.format()))
    }

    /// Raises the format of the data directory once the cluster has switched. What fails is tried again by the next call.
    pub(super) async fn mark_data_format(&self) {
        let format = self.meta.read().data_format();
        if self.marked_format.lock().includes(format) {
            return;
        }
        let store = Arc::clone(&self.store);
        let raised = blocking::read(store.is_in_memory(), move || store.raise_format(format)).await;
        if !matches!(raised, Ok(Ok(()))) {
            return;
        }
        if format.has(Capability::TargetSets) {
            self.router.is_format_marked.store(true, Ordering::Relaxed);
        }
        let mut marked = self.marked_format.lock();
        if !marked.includes(format) {
            *marked = format;
            tracing::info!(format = format.number(), "the data directory has a format that older versions cannot open");
        }
    }
}
