//! Reads a page of a stream from this node's replica: from the entry cache, or else from the store. A reader that is far
//! from the end replays: its pages are read ahead, and give way to publishers.

use std::{ops::Range, sync::Arc};

use queue::{StreamPart, StreamStart};
use storage::LogStore;
use telemetry::TaskKind;
use tokio::{
    sync::{Semaphore, oneshot},
    time::Instant,
};
use types::QueueId;

use super::{
    Place, READS_MAX,
    ahead::{Ahead, Coming},
    background::Background,
    pace::Pace,
    plan::Plan,
};
use crate::{
    api::{StreamBatches, StreamPage},
    blocking,
    bodies::{Body, BodyStore},
    metrics,
    queues::shard::ShardMachine,
    raft::group::Group,
};

/// A reader replays when it is more MiB than this from the end. Nearer ones find their messages in memory as a rule,
/// and must be able to catch up with any publisher.
const MIB_NEAR: u64 = 128;

/// Orders and bounds the reads of a node from its store.
#[derive(Debug)]
pub(super) struct Disk {
    /// Readers near the end have turns of their own, and so never wait for a replay.
    near: Semaphore,
    replays: Semaphore,
    pace: Pace,
    ahead: Ahead,
    background: Background,
}

impl Default for Disk {
    fn default() -> Self {
        let (near, replays) = (Semaphore::new(READS_MAX), Semaphore::new(READS_MAX));
        Disk { near, replays, pace: Pace::default(), ahead: Ahead::default(), background: Background::default() }
    }
}

#[derive(Clone)]
pub(super) struct Replica {
    pub group: Arc<Group<ShardMachine>>,
    pub store: Arc<dyn LogStore>,
    pub disk: Arc<Disk>,
}

impl Replica {
    /// Waits until the replica has applied a message at that place.
    pub(super) async fn wait(&self, (queue, start): Place) {
        loop {
            let Some(mut grown) = self.group.machine.lock().await_stream(queue, start) else { return };
            grown.changed().await.ok();
        }
    }

    /// Returns whether a reader at that place is far from the end.
    pub(super) fn is_replay(&self, (queue, start): Place) -> bool {
        let machine = self.group.machine.lock();
        let Some(state) = machine.queues().stream_state(queue) else { return false };
        let plan = Plan::new(machine.queues().read_stream(queue, start), u64::MAX);
        plan.is_some_and(|plan| plan.mib_until(state.next_offset) > MIB_NEAR)
    }

    /// Returns `None` when there is no message at that place yet, or its body is being repaired. The page is empty when
    /// all messages from there on are gone.
    pub(super) async fn read(&self, (queue, start): Place) -> Option<StreamBatches> {
        let until = if let StreamStart::Offset(at) = start { self.disk.ahead.next_after(queue, at) } else { u64::MAX };
        let (plan, state) = {
            let machine = self.group.machine.lock();
            // Messages that no replica has are reported, and must not hold up those behind them.
            let is_lost = |part: &StreamPart| self.group.bodies.faults().is_lost_everywhere(part.index);
            let plan = |until| Plan::new(machine.queues().read_stream(queue, start).skip_while(is_lost), until);
            let state = machine.queues().stream_state(queue)?;
            // Retention may have dropped everything before `until`.
            let Some(plan) = plan(until).or_else(|| plan(u64::MAX)) else {
                let page = StreamPage { offset: state.next_offset, records: Arc::default() };
                let gap = StreamBatches { page, ends: Arc::default(), last_batch: state.last_batch };
                return start.is_before(state.next_offset).then_some(gap);
            };
            (plan, state)
        };
        let page = match plan.gather(|index| self.group.log.cached_blob(index)) {
            Some(cached) => cached,
            None => self.load(queue, &plan, state.next_offset).await?,
        };
        Some(StreamBatches { page, ends: plan.ends().collect(), last_batch: state.last_batch })
    }

    /// Reads from the store. `end` is the stream's next offset.
    async fn load(&self, queue: QueueId, plan: &Plan, end: u64) -> Option<StreamPage> {
        let (ahead, is_far) = (&self.disk.ahead, plan.mib_until(end) > MIB_NEAR);
        let now = || is_far.then(|| (plan.offsets.end, self.replay(plan.clone())));
        if let Some((next, coming)) = ahead.take(queue, &plan.offsets).or_else(now) {
            if is_far {
                ahead.fill(queue, next, |within| self.plan(queue, within), |plan| self.replay(plan));
            }
            if let Ok(page) = coming.await {
                return page;
            }
        }
        let _turn = self.disk.near.acquire().await;
        let (bodies, plan) = (Arc::clone(&self.group.bodies), plan.clone());
        blocking::read(self.store.is_in_memory(), move || from_store(&bodies, &plan)).await.ok()?
    }

    fn plan(&self, queue: QueueId, within: Range<u64>) -> Option<Plan> {
        Plan::new(self.group.machine.lock().queues().read_stream(queue, StreamStart::Offset(within.start)), within.end)
    }

    /// Begins to read a page of a replay. No answer comes if the threads for replays cannot be started.
    fn replay(&self, plan: Plan) -> Coming {
        let (disk, store, bodies) = (Arc::clone(&self.disk), Arc::clone(&self.store), Arc::clone(&self.group.bodies));
        let (mut done, coming) = oneshot::channel();
        telemetry::spawn(TaskKind::Background, "stream-replay", async move {
            let turn = async { (disk.replays.acquire().await, disk.pace.wait().await) };
            let _turn = tokio::select! { biased; () = done.closed() => return, turn = turn => turn };
            let (mib, is_in_memory) = (plan.mib(), store.is_in_memory());
            let read = move || {
                let (begin, page) = (Instant::now(), from_store(&bodies, &plan));
                (page, begin.elapsed(), store.stalled_ms() > 0)
            };
            let read = if is_in_memory { Some(read()) } else { disk.background.run(read).await };
            let Some((page, took, writers_wait)) = read else { return };
            if writers_wait {
                metrics::replay_paused(disk.pace.read_beside_writers(took, mib));
            }
            metrics::replayed(page.as_ref().map_or(0, |page| page.records.len()));
            done.send(page).ok();
        });
        coming
    }
}

fn from_store(bodies: &BodyStore, plan: &Plan) -> Option<StreamPage> {
    plan.gather(|index| if let Body::Found(blob) = bodies.read(index) { Some(blob) } else { None })
}
