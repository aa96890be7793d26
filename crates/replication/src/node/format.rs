//! Switches the cluster's data format, and follows the switch on this node (ADR 0012).
//!
//! Older versions cannot read a new format, so a switch ends the possibility of a downgrade. [`super::upgrade`] decides when
//! it is due.

use std::sync::{Arc, atomic::Ordering};

use capabilities::{Capability, DataFormat, Requirement};
use replication_core::blocking;
use types::NodeId;

use super::{Inner, Replication};

impl Replication {
    /// Switches the cluster to a data format if all members read it, even if their settings hold the upgrade. Returns whether
    /// the cluster has that format.
    ///
    /// Any node may call it, any number of times. Each shard group follows at an index of its own log.
    pub async fn adopt(&self, format: DataFormat) -> bool {
        let inner = &self.0;
        let is_adopted = || inner.host.meta.read().data_format().includes(format);
        let is_read_by_all = inner.host.member_without(Requirement::Format(format)).is_none();
        if !is_adopted() && is_read_by_all && !self.upgrade_status().would_split(format) {
            // Without an answer the caller tries again.
            inner.host.meta.propose(&metadata::Command::adopt(format)).await.ok();
        }
        inner.mark_data_format().await;
        is_adopted()
    }

    /// Returns whether another node has announced a level with this capability.
    pub fn peer_has(&self, node: NodeId, capability: Capability) -> bool {
        self.0.host.liveness.understands(node, capability)
    }
}

impl Inner {
    /// Returns the switch that has to come before this command, and can: it creates a stream in a format without streams.
    /// A declaration that is refused anyway must not end the possibility of a downgrade.
    pub(super) fn switch_due_before(&self, command: &metadata::Command) -> Option<metadata::Command> {
        if !command.declares_stream() || self.host.meta.read().takes_streams() {
            return None;
        }
        let creates_stream = self.host.meta.read().would_create_stream(command);
        let is_due = creates_stream && self.host.member_without(Capability::StreamMachine.requirement()).is_none();
        is_due.then(|| metadata::Command::adopt(Capability::StreamMachine.format()))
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
        if format.has(Capability::TargetSets) {
            self.host.router.is_format_marked.store(true, Ordering::Relaxed);
        }
        let mut marked = self.marked_format.lock();
        if !marked.includes(format) {
            *marked = format;
            tracing::info!(format = format.number(), "the data directory has a format that older versions cannot open");
        }
    }
}
