//! Switches the cluster to data format 3 or 4, and follows the switch on this node (ADR 0012).
//!
//! Older versions cannot read these formats, so a switch ends the possibility of a downgrade. Format 3 brings the commands of
//! streams, and target sets, the compact encoding of wide fan-out. Format 4 brings the commands for lost messages.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use storage::LogStore;

use super::{Inner, Replication};
use crate::{blocking, features::Features};

impl Replication {
    /// Switches the cluster to data format 3 if all members understand it. Returns whether the cluster has that format.
    ///
    /// Any node may call it, any number of times. Each shard group follows at an index of its own log.
    pub async fn adopt_stream_format(&self) -> bool {
        self.0.adopt(Features::STREAM_FORMAT, metadata::Command::adopt_stream_format()).await
    }

    /// Switches the cluster to data format 4, which includes format 3, as [`Replication::adopt_stream_format`] does.
    pub async fn adopt_format_4(&self) -> bool {
        self.0.adopt(Features::FORMAT_4, metadata::Command::adopt_format_4()).await
    }
}

impl Inner {
    async fn adopt(&self, level: Features, command: metadata::Command) -> bool {
        if !self.uses(level) && self.without_level(level).is_none() {
            // Without an answer the caller tries again.
            self.meta.propose(&command).await.ok();
        }
        self.mark_data_format().await;
        self.uses(level)
    }

    fn uses(&self, level: Features) -> bool {
        Features(self.meta.read().feature_level()) >= level
    }

    /// Describes a member that has not reported the level of format 3.
    pub(super) fn without_stream_format(&self) -> Option<String> {
        self.without_level(Features::STREAM_FORMAT)
    }

    /// Describes a member that has not reported a level that the cluster does not use yet. A silent one counts as old.
    pub(super) fn without_level(&self, level: Features) -> Option<String> {
        if self.uses(level) {
            return None;
        }
        let mut others = self.members.nodes().into_iter().filter(|node| *node != self.identity.node);
        let old = others.find(|node| !self.liveness.understands(*node, level))?;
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
        if self.uses(Features::TARGET_SETS) {
            self.mark(3, &self.router.is_format_marked, |store| store.mark_target_sets()).await;
        }
        if self.uses(Features::FORMAT_4) {
            self.mark(4, &self.has_format_4, |store| store.mark_format_4()).await;
        }
    }

    async fn mark(&self, format: u32, is_marked: &AtomicBool, raise: fn(&dyn LogStore) -> Result<(), storage::Error>) {
        if is_marked.load(Ordering::Relaxed) {
            return;
        }
        let store = Arc::clone(&self.store);
        let marked = blocking::read(store.is_in_memory(), move || raise(&*store)).await;
        let is_current = format == 4 || !self.uses(Features::FORMAT_4);
        if matches!(marked, Ok(Ok(()))) && !is_marked.swap(true, Ordering::Relaxed) && is_current {
            tracing::info!(format, "the data directory has a format that older versions cannot open");
        }
    }
}
