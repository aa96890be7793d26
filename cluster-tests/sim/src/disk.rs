//! A node's disk: the store in memory, and the syncer, which makes what was written durable after a while, or fails to.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use storage::sim::{SimStore, SyncMode};
use tokio::time::{Instant, sleep};

use crate::{
    injected_bug::InjectedBug,
    world::{World, name},
};

/// How often the syncer looks whether there is something to do.
const LOOK: Duration = Duration::from_millis(1);
/// How long a node still runs after its disk has failed: what it does then must do no harm.
const AGONY: Duration = Duration::from_millis(50);

/// The disk of one node, which outlives the node's process.
#[derive(Debug)]
pub(crate) struct Disk {
    pub(crate) store: Arc<SimStore>,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    random: SmallRng,
    /// The simulated time before which no sync completes.
    stalled_until: Duration,
    /// The longest time that a sync takes when nothing is wrong. Unit: milliseconds.
    slowest_ms: u64,
    /// What is added to every sync.
    slow_by: Duration,
}

impl Disk {
    pub(crate) fn new(seed: u64, slowest_ms: u64) -> Self {
        let state = State {
            random: SmallRng::seed_from_u64(seed),
            stalled_until: Duration::ZERO,
            slowest_ms,
            slow_by: Duration::ZERO,
        };
        Disk { store: Arc::new(SimStore::new(SyncMode::Manual)), state: Mutex::new(state) }
    }

    /// Lets syncs hang until a point of simulated time.
    pub(crate) fn stall_until(&self, until: Duration) {
        self.state.lock().stalled_until = until;
    }

    /// Makes every sync that begins from now on take longer.
    pub(crate) fn slow_down(&self, by: Duration) {
        self.state.lock().slow_by = by;
    }

    /// Stops the machine: of what was not synced, a part is lost, which is drawn by chance.
    pub(crate) fn crash(&self) {
        let pending = self.store.pending();
        let keep = self.state.lock().random.random_range(0..=pending);
        self.store.crash(keep);
        self.store.set_stalled_ms(0);
    }

    /// Replaces the disk with a new one, which is empty.
    pub(crate) fn wipe(&self) {
        self.store.wipe();
    }

    fn sync_time(&self) -> Duration {
        let mut state = self.state.lock();
        let slowest = state.slowest_ms;
        Duration::from_millis(state.random.random_range(0..=slowest))
    }

    fn stalled_until(&self) -> Duration {
        self.state.lock().stalled_until
    }

    /// Runs the syncer of one incarnation of the node, until it is dropped or the disk has failed.
    pub(crate) async fn run(self: Arc<Self>, world: Arc<World>, at: usize) {
        loop {
            sleep(LOOK).await;
            let count = self.store.pending();
            if count == 0 && !self.store.has_failed() {
                continue;
            }
            sleep(self.sync_time()).await;
            self.wait_out_stall(&world, at).await;
            // What was queued meanwhile is for the next sync.
            if world.bug == Some(InjectedBug::SkipFsync) {
                self.store.pretend_sync(count);
            } else {
                self.store.sync_some(count);
            }
            if self.store.has_failed() {
                world.trace.event(&name(at), format_args!("disk failed"));
                sleep(AGONY).await;
                world.fail(at, "disk failed".to_owned());
                return;
            }
        }
    }

    async fn wait_out_stall(&self, world: &World, at: usize) {
        let begin = Instant::now();
        let slow_by = self.state.lock().slow_by;
        while begin.elapsed() < slow_by || world.trace.elapsed() < self.stalled_until() {
            world.trouble(at);
            sleep(Duration::from_millis(10)).await;
            self.store.set_stalled_ms(u64::try_from(begin.elapsed().as_millis()).unwrap_or(u64::MAX));
        }
        self.store.set_stalled_ms(0);
    }
}
