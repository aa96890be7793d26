//! Dead letters: what dies in queues that this node leads goes on to the queues' dead letter exchanges.
//!
//! One task per node, started by the first dead letter. Its inbox is filled by replication, which it never holds up;
//! what it holds is bounded by the machines, which tell no more than a window of each queue's dead letters until some
//! are settled. The task [rewrites](message::Stored::dead_letter) and [routes](forward) them [in turns](waiting), submits them to the groups of their targets in
//! the order in which they died, and [settles](pending) them in their source when all targets have answered.
//!
//! Nothing here survives the node, and nothing has to: a new leader tells the window again, and a group passes over the
//! numbers that it has.

mod forward;
mod parked;
mod pending;
mod retry;
mod router;
mod settings;
mod targets;
mod waiting;

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use parking_lot::Mutex;
use replication::{ChunkReplies, DeadLetterBatch};
use telemetry::TaskKind;
use tokio::{sync::Notify, time::Instant};
use types::{GroupId, QueueId};

use self::forward::Worker;
use crate::{
    services::{Backend, registry::Listener},
    time_slice::TimeSlice,
};

/// What the task is told.
#[derive(Debug)]
pub(crate) enum Input {
    /// Messages have died.
    Letters(GroupId, DeadLetterBatch),
    /// A target group has answered.
    Replied(u64, ChunkReplies),
    /// Exchanges, queues or bindings have changed: what could not be routed perhaps can be.
    TopologyChanged,
    /// This node knows all that was declared before the oldest letters of a queue came.
    MetadataChecked(QueueId),
    /// The broker is gone.
    Closed,
}

/// What waits for the task. Letters are bounded by the windows of their queues, answers by the chunks in flight.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    inputs: Mutex<Vec<Input>>,
    wake: Notify,
    is_running: AtomicBool,
    /// Whether a change of topology matters to somebody.
    has_retries: AtomicBool,
}

impl Inbox {
    /// Adds what the task is told.
    pub(crate) fn push(&self, input: Input) {
        self.inputs.lock().push(input);
        self.wake.notify_one();
    }

    /// Returns whether anything waits for the task.
    pub(crate) fn has_any(&self) -> bool {
        !self.inputs.lock().is_empty()
    }

    /// Tells the task that metadata has changed, if that matters to somebody.
    pub(crate) fn topology_changed(&self) {
        if self.has_retries.swap(false, Ordering::AcqRel) {
            self.push(Input::TopologyChanged);
        }
    }

    /// Starts the task, if it does not run yet. It ends when it is told that the broker is gone.
    pub(crate) fn start(self: &Arc<Self>, backend: &Arc<Backend>) {
        if self.is_running.swap(true, Ordering::AcqRel) {
            return;
        }
        let (inbox, backend) = (Arc::clone(self), Arc::clone(backend));
        telemetry::spawn(TaskKind::Background, "dead-letters", async move { inbox.run(&backend).await });
    }

    async fn run(self: Arc<Self>, backend: &Backend) {
        let mut worker = Worker::new(backend.registry.open_listener(Arc::<Inbox>::clone(&self)));
        let mut slice = TimeSlice::default();
        loop {
            let inputs = std::mem::take(&mut *self.inputs.lock());
            if inputs.iter().any(|input| matches!(input, Input::Closed)) {
                return;
            }
            for input in inputs {
                worker.take(backend, input);
            }
            // A letter that is parked now may have missed a binding that comes right after its routing.
            self.has_retries.store(true, Ordering::Release);
            worker.forward(backend, &mut slice);
            for queue in worker.take_unchecked() {
                self.check_metadata(backend, queue);
            }
            worker.retry(backend, Instant::now());
            let due = worker.next_retry();
            self.has_retries.store(worker.awaits_topology(), Ordering::Release);
            if worker.can_forward() || slice.is_over() {
                slice.pass().await;
            } else if !self.has_any() {
                self.sleep_until(due).await;
                slice = TimeSlice::default();
            }
        }
    }

    fn check_metadata(self: &Arc<Self>, backend: &Backend, queue: QueueId) {
        let (inbox, barrier, metadata) =
            (Arc::clone(self), Arc::clone(&backend.barrier), Arc::clone(&backend.metadata));
        telemetry::spawn(TaskKind::Background, "dead-letter-route", async move {
            barrier.pass(&metadata).await;
            inbox.push(Input::MetadataChecked(queue));
        });
    }

    async fn sleep_until(&self, due: Option<Instant>) {
        // Both branches are cancel-safe: a permit of the wake-up stays until it is taken, and the timer is made anew.
        match due {
            Some(due) => tokio::select! {
                () = self.wake.notified() => {}
                () = tokio::time::sleep_until(due) => {}
            },
            None => self.wake.notified().await,
        }
    }
}

impl Listener for Inbox {
    fn replied(&self, token: u64, replies: ChunkReplies) {
        self.push(Input::Replied(token, replies));
    }
}
