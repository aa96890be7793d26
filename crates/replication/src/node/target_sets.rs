//! Enables target sets, the compact encoding of wide fan-out (ADR 0012).
//!
//! Older versions cannot read them, so enabling them ends the possibility of a downgrade. The cluster therefore enables
//! them only when it first has a use for them, and when all members understand them. Until then such chunks are written
//! as every version reads them, which takes more of the log.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use metadata::ClusterCommand;
use queue::Command;

use super::Inner;
use crate::{blocking, features::Features, queues::client::Encoding};

/// What this node has done about target sets.
#[derive(Debug, Default)]
pub(super) struct TargetSets {
    /// A chunk of this node would have been smaller with them.
    is_wanted: AtomicBool,
    /// The data directory has the format that allows them.
    is_marked: AtomicBool,
}

impl Inner {
    /// Returns how a chunk with these commands is encoded.
    pub(super) fn encoding(&self, commands: &[Command]) -> Encoding {
        if !proto::chunk::has_fan_out(commands) {
            return Encoding::Plain;
        }
        self.target_sets.is_wanted.store(true, Ordering::Relaxed);
        if self.target_sets.is_marked.load(Ordering::Relaxed) { Encoding::TargetSets } else { Encoding::Plain }
    }

    /// Enables target sets for the cluster if this node wants them, and raises the format of the data directory once they
    /// are enabled. What fails is tried again by the next call.
    pub(super) async fn enable_target_sets(&self) {
        if self.target_sets.is_marked.load(Ordering::Relaxed) {
            return;
        }
        let is_enabled = || Features(self.meta.read().feature_level()) >= Features::TARGET_SETS;
        if !is_enabled() && self.target_sets.is_wanted.load(Ordering::Relaxed) && self.may_enable_target_sets() {
            let enable = ClusterCommand::UseFeatureLevel { level: Features::TARGET_SETS.0 };
            if self.record().await.is_ok() && self.change(enable).await.is_ok() {
                tracing::info!(
                    "enabled the compact encoding of wide fan-out, nodes can no longer be downgraded to data format 2"
                );
            }
        }
        if is_enabled() {
            let store = Arc::clone(&self.store);
            let marked = blocking::read(store.is_in_memory(), move || store.mark_target_sets()).await;
            if matches!(marked, Ok(Ok(()))) {
                self.target_sets.is_marked.store(true, Ordering::Relaxed);
                tracing::info!("the data directory has format 3, older versions cannot open it");
            }
        }
    }

    /// A silent member counts as old. A cluster that does not record senders stays at data format 1.
    fn may_enable_target_sets(&self) -> bool {
        let mut others = self.members.nodes().into_iter().filter(|node| *node != self.identity.node);
        let all_understand = others.all(|node| self.liveness.understands(node, Features::TARGET_SETS));
        all_understand && self.meta.read().uses_senders()
    }
}
