//! Tells the log for which follower it is read.
//!
//! A new leader probes each follower with entries that it usually has already. Those need no bodies, so a lost one must not
//! stop them. openraft gives its log readers no target, but it reads while the follower's append stream is polled.

use std::sync::Arc;

use types::{GroupId, NodeId};

use crate::peers::health::Health;

tokio::task_local! {
    static FOLLOWER: Follower;
}

/// The target of an append stream.
#[derive(Clone)]
pub(super) struct Follower {
    pub node: NodeId,
    pub health: Arc<Health>,
}

impl Follower {
    /// Runs a future whose reads of the log are for this follower.
    pub(super) fn scope<F: Future>(&self, future: F) -> impl Future<Output = F::Output> + use<F> {
        FOLLOWER.scope(self.clone(), future)
    }

    /// Returns the index up to which the current follower has applied the log; zero if that is not known.
    pub(super) fn applied_index(group: GroupId) -> u64 {
        let report = FOLLOWER.try_with(|follower| follower.health.report_of(follower.node, group)).ok().flatten();
        report.map_or(0, |report| report.applied)
    }
}
