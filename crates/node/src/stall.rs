//! What stops the node from leading: a disk that hangs.
//!
//! A task of its own, which asks nothing of the disk: whatever did would hang with it.

use std::{sync::Arc, time::Duration};

use replication::Replication;
use storage::{LogStore, RocksStore};
use telemetry::Shutdown;

/// How often the task looks while the disk hangs.
const ROUND: Duration = Duration::from_millis(100);
/// How often it looks at least: the timeout becomes shorter when the other disks become faster.
const ROUND_MAX: Duration = Duration::from_secs(2);

/// Watches until the node stops.
pub(crate) async fn watch(store: Arc<RocksStore>, replication: Replication, shutdown: Shutdown) {
    let mut stalled = false;
    loop {
        let waited = Duration::from_millis(store.stalled_ms());
        let earliest = if stalled { Duration::ZERO } else { replication.disk_stall_timeout().saturating_sub(waited) };
        tokio::select! {
            () = tokio::time::sleep(earliest.clamp(ROUND, ROUND_MAX)) => {}
            () = shutdown.triggered() => return,
        }
        let stalled_ms = store.stalled_ms();
        let before =
            std::mem::replace(&mut stalled, Duration::from_millis(stalled_ms) > replication.disk_stall_timeout());
        if stalled || before {
            replication.set_disk_stalled(stalled).await;
        }
        // The log may go to the same disk, so it comes last.
        if stalled && !before {
            tracing::error!(stalled_ms, "the disk is stalled, this node transfers leadership to other nodes");
        } else if before && !stalled {
            tracing::warn!("the disk works again");
        }
    }
}
