//! Makes sure that this node knows of everything that was answered before somebody asked: a command that changes
//! nothing is committed, and what comes before it in the metadata log is applied here. One commit is for all who have
//! asked when it begins, so that clients who look for what is not there are no burden to the cluster, however many they
//! are (ADR 0037).

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use metadata::{Command, Reply};
use parking_lot::Mutex;
use replication::{Metadata, MetadataUnavailable};
use telemetry::TaskKind;
use tokio::{sync::oneshot, time::Instant};
use types::QueueId;

use super::mailbox::{Address, Completion, Mail, Mailbox};

/// No queue has this number, so that deleting it changes nothing.
const NO_QUEUE: QueueId = QueueId(0);
/// Who asks that many others have asked before is told that it cannot be known: more than a node's busy clients ask in
/// a round trip.
const WAITING_MAX: usize = 16_384;
/// For so long after it has asked, a node counts as knowing what there is. A declaration waits longer than that for a
/// node that does not hear of it, unless its links were closed.
const FRESH_FOR: Duration = Duration::from_millis(500);
/// For so long after no majority has answered, who asks is told so at once: a channel with many messages of which
/// nobody knows whether a queue takes them would else wait for each.
const UNANSWERED_FOR: Duration = Duration::from_secs(1);

/// Who waits until this node knows of everything, and when it last did.
#[derive(Debug, Default)]
pub(crate) struct MetadataBarrier {
    state: Mutex<State>,
    /// The count of this node's pauses when the last one began that is over.
    pauses: AtomicU32,
}

#[derive(Debug, Default)]
struct State {
    is_under_way: bool,
    waiting: Vec<Waiting>,
    /// When the last one began that came through.
    passed: Option<Instant>,
    /// When the last one was given up, unless one has come through since.
    unanswered: Option<Instant>,
}

#[derive(Debug)]
enum Waiting {
    Session { mailbox: Arc<Mailbox>, to: Address, operation: u64 },
    Task(oneshot::Sender<bool>),
}

impl Waiting {
    fn tell(self, completion: Completion) {
        match self {
            Waiting::Session { mailbox, to, operation } => {
                mailbox.push(Mail::Completed { to, operation, completion, is_applied_everywhere: true });
            }
            // The task may have ended.
            Waiting::Task(sender) => _ = sender.send(completion.is_ok()),
        }
    }
}

impl MetadataBarrier {
    /// Returns whether this node has just known what there is.
    pub(crate) fn is_fresh(&self) -> bool {
        self.state.lock().passed.is_some_and(|passed| passed.elapsed() < FRESH_FOR)
    }

    /// Returns whether this node has stood still since it last asked. It may then lack bindings that others have been told of.
    pub(crate) fn has_paused(&self, metadata: &dyn Metadata) -> bool {
        metadata.pauses() != self.pauses.load(Ordering::Relaxed)
    }

    /// Tells the operation when this node knows what there is, or that no majority answers.
    pub(crate) fn wait(
        self: &Arc<Self>,
        metadata: &Arc<dyn Metadata>,
        mailbox: &Arc<Mailbox>,
        to: Address,
        operation: u64,
    ) {
        self.add(metadata, Waiting::Session { mailbox: Arc::clone(mailbox), to, operation });
    }

    /// Waits until this node knows what there is, however long no majority answers.
    pub(crate) async fn pass(self: &Arc<Self>, metadata: &Arc<dyn Metadata>) {
        loop {
            let (sender, has_passed) = oneshot::channel();
            self.add(metadata, Waiting::Task(sender));
            if has_passed.await == Ok(true) {
                return;
            }
            tokio::time::sleep(UNANSWERED_FOR).await;
        }
    }

    fn add(self: &Arc<Self>, metadata: &Arc<dyn Metadata>, waiting: Waiting) {
        let mut state = self.state.lock();
        let is_unanswered = state.unanswered.is_some_and(|at| at.elapsed() < UNANSWERED_FOR);
        if is_unanswered || state.waiting.len() >= WAITING_MAX {
            drop(state);
            return waiting.tell(Err(MetadataUnavailable));
        }
        state.waiting.push(waiting);
        let is_under_way = std::mem::replace(&mut state.is_under_way, true);
        drop(state);
        if !is_under_way {
            self.begin(metadata);
        }
    }

    /// Makes one commit after the other, until nobody waits.
    fn begin(self: &Arc<Self>, metadata: &Arc<dyn Metadata>) {
        let waiting = self.take();
        if waiting.is_empty() {
            return;
        }
        let (begun, pauses) = (Instant::now(), metadata.pauses());
        let change = metadata.change(Command::DeleteQueue { queue: NO_QUEUE });
        let (barrier, metadata) = (Arc::clone(self), Arc::clone(metadata));
        telemetry::spawn(TaskKind::Background, "metadata-barrier", async move {
            // Only this node has to know: nobody is waited for.
            let completion: Completion = change.await.map(|_| Reply::Deleted { existed: false, queues: Vec::new() });
            barrier.is_over(begun, &completion);
            // Also after a failure: queues that have a majority stay usable while the metadata has none.
            barrier.pauses.store(pauses, Ordering::Relaxed);
            waiting.into_iter().for_each(|waiting| waiting.tell(completion.clone()));
            barrier.begin(&metadata);
        });
    }

    /// One that began then is over.
    fn is_over(&self, begun: Instant, completion: &Completion) {
        let mut state = self.state.lock();
        match completion {
            Ok(_) => (state.passed, state.unanswered) = (Some(begun), None),
            Err(MetadataUnavailable) => state.unanswered = Some(Instant::now()),
        }
    }

    fn take(&self) -> Vec<Waiting> {
        let mut state = self.state.lock();
        state.is_under_way = !state.waiting.is_empty();
        std::mem::take(&mut state.waiting)
    }
}
