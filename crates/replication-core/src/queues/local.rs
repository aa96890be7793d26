//! The group of the queues that live in this node's memory: the same queue machine as in a shard, without Raft.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use bytes::Bytes;
use parking_lot::Mutex;
use queue::{At, Command, Outcome};
use tokio::sync::Notify;
use types::{Blob, GroupId, NodeId, Timestamp};

use crate::{
    api::Sessions,
    meta::{changes::GroupChanges, machine::MetaState},
    peers::{
        health::Health,
        liveness::{Liveness, Verdict},
    },
    queues::{
        chores::{node_over, system_chunk},
        deadlines::{self, Pace},
        effects::{Effect, EffectQueue},
        reconcile::Reconcile,
        reply_cache::ReplyCache,
        spill::LocalBodies,
        trim::Ledger,
    },
    raft::{batcher::Submission, group_time::GroupTime},
    rounds::Rounds,
};

/// Most chunks of one batch.
const BATCH_MAX: usize = 512;

/// The size of the messages at which a batch ends. Its blob is spilled and read in one piece. Unit: bytes.
const BATCH_BYTES: usize = 1024 * 1024;
/// A blob below this size gets memory of its own. As it comes it may be a slice of a much larger buffer, which it would
/// keep for as long as it waits. Unit: bytes.
const SHARED_BYTES_MIN: usize = 32 * 1024;

#[derive(Debug, Default)]
pub(crate) struct LocalQueue {
    waiting: Mutex<VecDeque<Submission>>,
    wake: Notify,
    time: GroupTime,
}

impl LocalQueue {
    pub(crate) fn push(&self, submission: Submission) {
        self.waiting.lock().push_back(submission);
        self.wake.notify_one();
    }
}

/// The task that applies chunks to the memory group's machine.
pub(crate) struct LocalGroup {
    pub queue: Arc<LocalQueue>,
    pub machine: Arc<Mutex<queue::Machine>>,
    pub bodies: Arc<LocalBodies>,
    pub ledger: Arc<Ledger>,
    pub effects: Arc<EffectQueue>,
    pub health: Arc<Health>,
}

impl LocalGroup {
    /// Runs until the future is dropped.
    pub(crate) async fn run(self) {
        let mut index = 0;
        let mut pace = Pace::default();
        let mut replies = ReplyCache::default();
        // What was applied since other tasks last had the thread.
        let mut cost = 0_usize;
        loop {
            let mut batch: Vec<Submission> = {
                let mut waiting = self.queue.waiting.lock();
                let mut bytes = 0;
                let is_in_batch = |submission: &&Submission| {
                    let has_room = cost < Command::BATCH_COST_MAX && bytes < BATCH_BYTES;
                    if has_room {
                        bytes += submission.blob.as_bytes().len();
                        cost = cost.saturating_add(proto::chunk::cost(&submission.chunk));
                    }
                    has_room
                };
                let count = waiting.iter().take(BATCH_MAX).take_while(is_in_batch).count();
                waiting.drain(..count).collect()
            };
            let due = deadlines::due(&self.machine.lock());
            let wait = due.map(|due| pace.wait(due, self.time()));
            if wait.is_some_and(|wait| wait.is_zero()) {
                pace.ticked();
                batch.push(system_chunk(vec![Command::Tick]));
            }
            if batch.is_empty() {
                let due = async {
                    match wait {
                        Some(wait) => tokio::time::sleep(wait).await,
                        None => std::future::pending().await,
                    }
                };
                tokio::select! {
                    () = self.queue.wake.notified() => {}
                    () = due => {}
                }
                continue;
            }
            index += 1;
            let has_messages = batch.iter().any(|submission| submission.blob.slot_count() > 0);
            self.apply(index, batch, &mut replies);
            if has_messages {
                self.bodies.wait_for_room().await;
            }
            if cost >= Command::BATCH_COST_MAX {
                cost = 0;
                tokio::task::yield_now().await;
            }
            while let Some(drained) = self.effects.congested() {
                drained.notified().await;
            }
        }
    }

    fn time(&self) -> Timestamp {
        self.queue.time.read(self.health.time())
    }

    fn apply(&self, index: u64, batch: Vec<Submission>, replies: &mut ReplyCache) {
        let mut chunks = Vec::with_capacity(batch.len());
        let mut blobs = Vec::new();
        for submission in batch {
            match proto::chunk::decode(submission.chunk) {
                Ok(chunk) => {
                    chunks.push(chunk);
                    if submission.blob.slot_count() > 0 {
                        blobs.push(submission.blob);
                    }
                }
                Err(error) => {
                    tracing::error!(%error, "dropped a request to a queue in this node's memory that cannot be decoded")
                }
            }
        }
        let blob = Blob::concat(&blobs);
        if blob.slot_count() > 0 {
            let bytes = blob.as_bytes();
            let is_copied = blobs.len() == 1 && bytes.len() < SHARED_BYTES_MIN;
            self.bodies.insert(index, if is_copied { Bytes::copy_from_slice(bytes) } else { bytes.clone() });
        }
        let mut outcome = Outcome::default();
        let time = self.health.cluster_time();
        let proposed_at = self.queue.time.read(time.earliest);
        // Whoever sees the new state finds its outcome in the queue of effects.
        let mut machine = self.machine.lock();
        if let Some(doubt) = time.doubt() {
            chunks.insert(0, queue::Chunk { commands: vec![doubt], ..queue::Chunk::default() });
        }
        machine.apply_entry(At { index, proposed_at }, &chunks, &mut outcome);
        replies.record_and_fill(&chunks, &mut outcome.replies);
        crate::metrics::duplicates(outcome.duplicates);
        self.ledger.applied(index, blob.slot_count(), &blob);
        self.effects.push(Effect::Outcome(outcome));
    }
}

/// The task that ends the sessions of nodes that are gone, and keeps the memory group in line with the metadata, as the
/// leader of a shard does for its group.
pub(crate) struct LocalSupervisor {
    pub queue: Arc<LocalQueue>,
    pub machine: Arc<Mutex<queue::Machine>>,
    pub node: NodeId,
    pub boot: u64,
    pub grace: Duration,
    pub rounds: Rounds,
    pub liveness: Arc<Liveness>,
    pub meta: Arc<MetaState>,
    /// Queues of the group whose settings have changed.
    pub changes: Arc<GroupChanges>,
    pub sessions: Arc<dyn Sessions>,
    pub bodies: Arc<LocalBodies>,
    pub effects: Arc<EffectQueue>,
}

/// How often the supervisor looks when nothing wakes it.
const SUPERVISOR_ROUND: Duration = Duration::from_secs(1);

impl LocalSupervisor {
    /// Runs until it is dropped.
    pub(crate) async fn run(self) {
        let group = GroupId::local(self.node);
        let mut reconcile = Reconcile::default();
        loop {
            tokio::select! {
                () = self.rounds.next(SUPERVISOR_ROUND) => {}
                () = self.liveness.changed() => {}
                () = self.changes.changed() => {}
            }
            if self.bodies.take_retry() {
                let machine = self.machine.lock();
                self.effects.push(Effect::Repaired(machine.letters_in_flight().collect()));
            }
            let known = self.machine.lock().nodes();
            let verdict = |node| match node == self.node {
                true => Verdict::Here { boot: self.boot },
                false => self.liveness.verdict(node, self.grace),
            };
            let mut commands: Vec<_> =
                known.into_iter().filter_map(|known| node_over(known, verdict(known.node))).collect();
            if !commands.is_empty() {
                commands.insert(0, Command::NodeLoss);
            }
            loop {
                let round = {
                    let meta = self.meta.read();
                    reconcile.round(group, &self.changes, &meta, &self.machine.lock())
                };
                commands.extend(round.commands);
                if !round.ended.is_empty() {
                    self.sessions.queues_ended(group, round.ended);
                }
                if !round.again {
                    break;
                }
                tokio::task::yield_now().await;
            }
            if !commands.is_empty() {
                self.queue.push(system_chunk(commands));
            }
        }
    }
}
