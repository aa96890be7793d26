//! Connects a read of the log with the append stream that it is for.
//!
//! openraft gives its log readers no target, but it reads while the follower's append stream is polled. Both sides need that:
//! - A new leader probes each follower with entries that it usually has already. Those need no bodies, so a lost one must not
//!   stop them.
//! - A read must return an entry even if its bodies cannot be read. The stream then sends the request without it.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use types::{GroupId, NodeId};

use crate::peers::health::Health;

tokio::task_local! {
    static FOLLOWER: Follower;
}

/// The target of an append stream.
#[derive(Clone)]
pub(super) struct Follower {
    node: NodeId,
    health: Arc<Health>,
    /// Set when the stream's next request has an entry without its bodies.
    is_withheld: Arc<AtomicBool>,
}

impl Follower {
    pub(super) fn new(node: NodeId, health: Arc<Health>) -> Self {
        Follower { node, health, is_withheld: Arc::default() }
    }

    /// Runs a future whose reads of the log are for this follower.
    pub(super) fn scope<F: Future>(&self, future: F) -> impl Future<Output = F::Output> + use<F> {
        FOLLOWER.scope(self.clone(), future)
    }

    /// Returns the index up to which the current follower has applied the log; zero if that is not known.
    pub(super) fn applied_index(group: GroupId) -> u64 {
        let report = FOLLOWER.try_with(|follower| follower.health.report_of(follower.node, group)).ok().flatten();
        report.map_or(0, |report| report.applied)
    }

    /// Forbids the current stream to send what is being read. Returns `false` if the read is for no stream.
    pub(super) fn withhold() -> bool {
        FOLLOWER.try_with(|follower| follower.is_withheld.store(true, Ordering::Relaxed)).is_ok()
    }

    /// Returns whether the current stream must not send the entries of the request that it has just taken.
    pub(super) fn is_withheld() -> bool {
        FOLLOWER.try_with(|follower| follower.is_withheld.load(Ordering::Relaxed)).unwrap_or(false)
    }
}
