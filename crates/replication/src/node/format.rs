//! Switches the cluster to data format 3, and follows the switch on this node (ADR 0012).
//!
//! Older versions cannot read that format, so the switch ends the possibility of a downgrade. It brings the commands of
//! streams, and target sets, the compact encoding of wide fan-out.

use std::sync::{Arc, atomic::Ordering};

use super::{Inner, Replication};
use crate::{blocking, features::Features};

impl Replication {
    /// Switches the cluster to data format 3 if all members understand it. Returns whether the cluster has that format.
    ///
    /// Any node may call it, any number of times. Each shard group follows at an index of its own log.
    pub async fn adopt_stream_format(&self) -> bool {
        let inner = &self.0;
        let has_format = || inner.meta.read().has_stream_format();
        if !has_format() && inner.without_stream_format().is_none() {
            // Without an answer the caller tries again.
            inner.meta.propose(&metadata::Command::adopt_stream_format()).await.ok();
        }
        inner.mark_data_format().await;
        has_format()
    }
}

impl Inner {
    /// Describes a member that has not reported the level of format 3. A silent one counts as old.
    pub(super) fn without_stream_format(&self) -> Option<String> {
        if self.meta.read().has_stream_format() {
            return None;
        }
        let mut others = self.members.nodes().into_iter().filter(|node| *node != self.identity.node);
        let old = others.find(|node| !self.liveness.understands(*node, Features::STREAM_FORMAT))?;
        Some(format!("node {old} ({})", self.members.name(old)))
    }

    /// Returns whether the cluster has to switch before this command, and can: it creates a stream in data format 1.
    /// A declaration that is refused anyway must not end the possibility of a downgrade.
    pub(super) fn is_switch_due_before(&self, command: &metadata::Command) -> bool {
        if !command.declares_stream() || self.meta.read().takes_streams() {
            return false;
        }
        let creates_stream = self.meta.read().would_create_stream(command);
        creates_stream && self.without_stream_format().is_none()
    }

    /// Raises the format of the data directory once the cluster has switched. What fails is tried again by the next call.
    pub(super) async fn mark_data_format(&self) {
        let level = Features(self.meta.read().feature_level());
        if level < Features::TARGET_SETS || self.router.is_format_marked.load(Ordering::Relaxed) {
            return;
        }
        let store = Arc::clone(&self.store);
        let marked = blocking::read(store.is_in_memory(), move || store.mark_target_sets()).await;
        if matches!(marked, Ok(Ok(()))) && !self.router.is_format_marked.swap(true, Ordering::Relaxed) {
            tracing::info!("the data directory has format 3, older versions cannot open it");
        }
    }
}
