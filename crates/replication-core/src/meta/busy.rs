//! Which nodes are at work on their metadata, and apply no further entry meanwhile (ADR 0081).
//!
//! A large command, a checkpoint or a long reader can take seconds, during which the node serves clients from its old state. So it
//! tells the others, and they hold back their answers to changes. A node that says nothing is not waited for.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use telemetry::TaskKind;
use tokio::time::{Instant, sleep};
use types::NodeId;

const REPORT_INTERVAL: Duration = Duration::from_millis(250);
/// How long a report counts.
const REPORT_LIFETIME: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The work on the metadata of this node, and the reports of the others.
#[derive(Debug, Default)]
pub struct Busy {
    own: AtomicUsize,
    reports: Mutex<BTreeMap<NodeId, Instant>>,
}

/// Makes this node count as busy until it is dropped.
pub(super) struct Work {
    busy: Arc<Busy>,
    reporting: tokio::task::JoinHandle<()>,
}

impl Busy {
    /// Begins a piece of work, and calls `report` at intervals until it ends.
    pub(super) fn begin(self: &Arc<Self>, report: impl Fn() + Send + 'static) -> Work {
        self.own.fetch_add(1, Ordering::Relaxed);
        let reporting = telemetry::spawn(TaskKind::Background, "metadata-busy", async move {
            loop {
                sleep(REPORT_INTERVAL).await;
                report();
            }
        });
        Work { busy: Arc::clone(self), reporting }
    }

    pub(crate) fn heard_from(&self, node: NodeId) {
        self.reports.lock().insert(node, Instant::now());
    }

    /// Returns the other nodes that have just reported that they are busy.
    pub(super) fn others(&self) -> Vec<NodeId> {
        let mut reports = self.reports.lock();
        reports.retain(|_, at| at.elapsed() < REPORT_LIFETIME);
        reports.keys().copied().collect()
    }

    /// Waits until this node is not busy, but no longer than `limit`.
    pub async fn await_own(&self, limit: Duration) {
        await_false(limit, || self.is_own()).await;
    }

    /// Waits until no node is known to be busy, but no longer than `limit`.
    pub async fn await_all(&self, limit: Duration) {
        await_false(limit, || self.is_own() || !self.others().is_empty()).await;
    }

    /// Returns whether this node is at work.
    pub fn is_own(&self) -> bool {
        self.own.load(Ordering::Relaxed) > 0
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        self.busy.own.fetch_sub(1, Ordering::Relaxed);
        self.reporting.abort();
    }
}

async fn await_false(limit: Duration, holds: impl Fn() -> bool) {
    let deadline = Instant::now() + limit;
    while holds() && Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn others_wait_until_a_second_after_the_last_report() {
        let (here, there, start) = (Arc::<Busy>::default(), Arc::<Busy>::default(), Instant::now());
        let listener = Arc::clone(&there);
        let work = here.begin(move || listener.heard_from(NodeId(1)));
        here.await_own(Duration::from_millis(2100)).await;
        assert_eq!(there.others(), [NodeId(1)]);
        drop(work);
        here.await_own(Duration::from_secs(60)).await;
        assert_eq!(start.elapsed(), Duration::from_millis(2100));
        there.await_all(Duration::from_secs(60)).await;
        assert_eq!(start.elapsed(), Duration::from_secs(3));
    }
}
