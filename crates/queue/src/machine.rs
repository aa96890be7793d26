//! The state machine of one Raft group: its queues and their consumers, the nodes that submit chunks to it, and the log
//! entries whose blobs (message bodies) are still referenced.
//!
//! Committed entries enter through [`Machine::apply_entry`]. Each command has a file under `commands`.

pub(crate) mod closing;
mod deadlines;
mod offline;
mod reissue;
mod resume;
mod time;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use capabilities::DataFormat;
use stream::BlockMap;
use types::{NodeId, QueueId, SessionId, Timestamp};

use crate::{
    Chunk, ChunkReply, ChunkResult, ConsumerInfo, Garbage, NodePresence, Outcome, Producer, QueueEnded, QueueStats,
    commands::{self, Scope},
    format::Rule,
    frozen::{Budget, COMMAND_WORK_MIN, ENTRY_WORK_MAX, TICK_WORK_MAX},
    live::{LiveCounts, Releaser},
    moves::Moves,
    producers::Producers,
    queue::{Queue, Work},
    receipts::Receipts,
    remains::Remains,
    sessions::Sessions,
    sources::Sources,
    streams,
    transactions::{Decisions, Parts},
};
use deadlines::Deadlines;
pub use offline::OfflineMachine;
pub use reissue::HeldPart;

/// The deadline of a queue that has no timer.
pub(crate) const NEVER: Timestamp = Timestamp(u64::MAX);

/// The position and timestamp of a log entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct At {
    /// The entry's log index. It increases with each entry, not always by one.
    pub index: u64,
    /// When the group's leader proposed the entry. The machine's time never decreases, even if this is earlier than
    /// in the previous entry.
    pub proposed_at: Timestamp,
}

/// The state of all queues and streams of one group. A `QueueId` may also identify a stream.
///
/// It is deterministic: it depends only on the applied entries. A clone shares the queues, so a checkpoint is written
/// from a clone while the original keeps applying entries.
#[derive(Clone, Debug, Default)]
pub struct Machine {
    pub(crate) time: Timestamp,
    pub(crate) entry_time: time::EntryTime,
    /// The lowest log index that the next entry may have.
    pub(crate) next_index: u64,
    pub(crate) queues: BlockMap<QueueId, Arc<Queue>>,
    /// Empty until the group adopts data format 3.
    pub(crate) streams: stream::Machine,
    pub(crate) format: DataFormat,
    pub(crate) sessions: Sessions,
    /// The sessions that have ended but are still in a queue, each with whether its node was lost. They are not in `sessions`.
    pub(crate) closing: BTreeMap<(QueueId, SessionId), bool>,
    pub(crate) producers: Producers,
    pub(crate) live: LiveCounts,
    pub(crate) remains: Remains,
    pub(crate) garbage: Garbage,
    /// What the current entry has used of [`ENTRY_WORK_MAX`].
    pub(crate) entry_work: u64,
    /// Tombstones: the ids of deleted queues, kept until the metadata has removed them too. Ids are never reused.
    pub(crate) ended: BTreeSet<QueueId>,
    /// The queues that have sent dead letters to this group, with the numbers received, for deduplication.
    pub(crate) sources: Sources,
    pub(crate) receipts: Receipts,
    pub(crate) moves: Moves,
    pub(crate) parts: Parts,
    pub(crate) decisions: Decisions,
    pub(crate) deadlines: Deadlines,
    /// Queues with pending work, such as deliveries, which is done at the end of the current entry.
    pub(crate) waiting: Vec<QueueId>,
    /// Set from [`Command::NodeLoss`](crate::Command::NodeLoss) to the end of its chunk.
    pub(crate) is_node_loss: bool,
}

impl Machine {
    /// Creates a machine without queues.
    pub fn new() -> Self {
        Machine::default()
    }

    /// Applies one log entry: executes its chunks in order, then assigns messages to consumers. Adds a reply for each
    /// chunk, and all other results, to `out`.
    ///
    /// The chunks' slots are consecutive in the entry's blob, including those of refused chunks. An entry is reported as
    /// dead once, when no queue references its blob any more. The same outcome may still deliver messages from it.
    ///
    /// # Panics
    /// When `at.index` is not greater than that of the previous entry.
    pub fn apply_entry(&mut self, at: At, chunks: &[Chunk], out: &mut Outcome) {
        assert!(at.index >= self.next_index, "entry {} comes again: {} is expected", at.index, self.next_index);
        self.next_index = at.index.saturating_add(1);
        self.garbage = Garbage::default();
        self.advance_time(at.proposed_at);
        self.live.open(at.index);
        let mut slots = 0;
        for chunk in chunks {
            let scope = Scope { index: at.index, session: chunk.session, slots_before: slots, slots: chunk.slots };
            slots += u64::from(chunk.slots);
            let result = self.apply_chunk(&scope, chunk, out);
            self.is_node_loss = false;
            let Chunk { producer, seq, session, .. } = *chunk;
            out.replies.push(ChunkReply { producer, seq, session, result });
        }
        self.serve_waiting(out);
        self.live.close(slots > 0, &mut out.dead);
        self.entry_time = time::EntryTime::default();
        self.entry_work = 0;
    }

    /// Returns the large collections that the last entry has dropped. Otherwise the next entry frees them.
    pub fn take_garbage(&mut self) -> Option<Garbage> {
        self.garbage.take()
    }

    /// Returns when the next [`Command::Tick`](crate::Command::Tick) is due, or `None` if no timer is set. The deadline
    /// may be too early, which that tick corrects, but never too late.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        if !self.remains.is_empty() || !self.closing.is_empty() {
            return Some(Timestamp(0));
        }
        self.deadlines.first().map(|(deadline, _)| deadline).into_iter().chain(self.streams.next_deadline()).min()
    }

    /// Returns the ids that have a tombstone, ascending. [`Command::Forget`](crate::Command::Forget) removes
    /// them.
    pub fn ended(&self) -> impl Iterator<Item = QueueId> + '_ {
        self.ended.iter().copied()
    }

    /// Returns whether this queue has a tombstone.
    pub fn has_ended(&self, queue: QueueId) -> bool {
        self.ended.contains(&queue)
    }

    /// Returns the machine's time: the greatest `proposed_at` of all entries.
    pub fn time(&self) -> Timestamp {
        self.time
    }

    /// Returns the lowest log index that the next entry may have.
    pub fn next_index(&self) -> u64 {
        self.next_index
    }

    /// Returns the log indexes of the entries whose blobs are still referenced, ascending.
    pub fn live_indexes(&self) -> Vec<u64> {
        self.live.iter().map(|(index, _)| index).collect()
    }

    /// Returns the number of entries whose blobs are still referenced.
    pub fn live_entries(&self) -> u64 {
        self.live.entries()
    }

    /// Returns the number of ready, unacknowledged and delayed messages and pending dead letters. A message in several
    /// queues counts in each.
    pub fn live_messages(&self) -> u64 {
        self.live.messages()
    }

    /// Returns the ids of all queues, ascending.
    pub fn queues(&self) -> impl Iterator<Item = QueueId> + '_ {
        self.queues_after(None)
    }

    /// Returns the number of queues.
    pub fn queue_count(&self) -> usize {
        self.queues.len() + self.streams.iter().len()
    }

    /// Returns a queue's depth and counters, or `None` if it does not exist.
    pub fn stats(&self, queue: QueueId) -> Option<QueueStats> {
        self.queues.get(&queue).map(|state| state.stats()).or_else(|| self.streams.get(queue).map(streams::stats))
    }

    /// Returns the queues of any group that have sent dead letters to this one, ascending.
    /// [`Command::Forget`](crate::Command::Forget) removes them.
    pub fn sources(&self) -> impl Iterator<Item = QueueId> + '_ {
        self.sources.iter().map(|(queue, _)| queue)
    }

    /// Returns a queue's consumers that are attached or hold messages, and the sessions that used `basic.get`, by key.
    pub fn consumers(&self, queue: QueueId) -> impl Iterator<Item = ConsumerInfo> + '_ {
        let state = self.queues.get(&queue).into_iter();
        let of_queue = state.flat_map(|state| {
            let is_active = |key| !state.config.single_active_consumer || state.consumers.active() == Some(key);
            state.consumers.iter().map(move |consumer| ConsumerInfo {
                key: consumer.key,
                options: consumer.options,
                attached: consumer.attached,
                active: consumer.attached && is_active(consumer.key),
                held: consumer.held.count(),
            })
        });
        of_queue.chain(self.streams.get(queue).into_iter().flat_map(streams::consumers))
    }

    /// Returns the node incarnations whose chunks the machine accepts, at most one for each node, ascending.
    pub fn producers(&self) -> Vec<Producer> {
        let accepted = |(node, known): (NodeId, crate::producers::NodeProducer)| {
            known.current.map(|current| Producer { node, boot: current.boot })
        };
        self.producers.iter().filter_map(accepted).collect()
    }

    /// Returns the nodes that have sessions in this group or submit chunks to it, ascending.
    pub fn nodes(&self) -> Vec<NodePresence> {
        let mut nodes: BTreeMap<NodeId, NodePresence> = BTreeMap::new();
        for Producer { node, boot } in self.producers() {
            nodes.insert(node, NodePresence { node, boot: Some(boot), ..NodePresence::default() });
        }
        for (node, least, greatest) in self.sessions.nodes() {
            let presence = nodes.entry(node).or_insert_with(|| NodePresence { node, ..NodePresence::default() });
            presence.session_serial_min = Some(least);
            presence.session_serial_max = Some(greatest);
        }
        nodes.into_values().collect()
    }

    /// Returns a node's sessions, each with every queue in which it has consumers or fetched messages, ascending.
    pub fn sessions_of(&self, node: NodeId) -> impl Iterator<Item = (SessionId, QueueId)> + '_ {
        self.sessions.of_node(node)
    }

    /// Returns whether a session has consumers, or has fetched messages, in any queue.
    pub fn has_session(&self, session: SessionId) -> bool {
        self.sessions.contains(session)
    }

    /// Runs a queue's expired timers, then calls `work` with it. Releases the messages that the queue drops, and adds it
    /// to `waiting` if it has pending work. Returns `None` if the queue does not exist, or a timer has just deleted it.
    pub(crate) fn with_queue<R>(
        &mut self,
        id: QueueId,
        out: &mut Outcome,
        work: impl FnOnce(&mut Queue, &mut Work<'_>) -> R,
    ) -> Option<R> {
        // No command may see anything that has expired. From data format 5 on, `Work::budget` bounds the work for messages.
        self.with_queue_within(&mut Budget::unlimited(), id, out, work)
    }

    fn with_queue_within<R>(
        &mut self,
        budget: &mut Budget,
        id: QueueId,
        out: &mut Outcome,
        work: impl FnOnce(&mut Queue, &mut Work<'_>) -> R,
    ) -> Option<R> {
        self.finish_closing(id, out);
        let latest = self.latest_time();
        let allowed = if self.has(Rule::BoundedCommands) {
            Budget::of(ENTRY_WORK_MAX.get().saturating_sub(self.entry_work).max(COMMAND_WORK_MIN.get()))
        } else {
            Budget::unlimited()
        };
        let queue = Arc::make_mut(self.queues.get_mut(&id)?);
        let mut context = Work {
            id,
            now: self.time,
            latest,
            releaser: Releaser::new(&mut self.live, &mut out.dead),
            sessions: &mut self.sessions,
            deliveries: &mut out.deliveries,
            cancelled: &mut out.cancelled,
            dead_letters: &mut out.dead_letters,
            dropped: &mut out.dropped,
            is_node_loss: self.is_node_loss,
            format: self.format,
            duplicates: &mut out.duplicates,
            buried: queue.index.is_some().then(Vec::new),
            budget: allowed,
            has_more_to_deliver: false,
            remains: &mut self.remains,
            garbage: &mut self.garbage,
        };
        let has_prepared = || crate::transactions::parts_in(&self.parts, id).any(|(_, part)| !part.batches.is_empty());
        context.releaser.watch_departures(queue.has_keys_of_messages());
        if queue.due_at <= self.time {
            queue.due(&mut context, budget);
            queue.drop_overflow(&mut context);
            queue.drop_departed_keys(&mut context);
            queue.forget_buried(&mut context);
            queue.await_letters(&context, has_prepared);
        }
        let enqueued = queue.counters.enqueued;
        let result = queue.end.is_none().then(|| work(queue, &mut context));
        context.budget.add(queue.counters.enqueued - enqueued);
        queue.drop_overflow(&mut context);
        queue.note_progress(&context);
        self.entry_work += allowed.left().saturating_sub(context.budget.left());
        queue.drop_departed_keys(&mut context);
        queue.forget_buried(&mut context);
        queue.await_letters(&context, has_prepared);
        context.releaser.finish();
        if !queue.marked && queue.wants_attention() {
            queue.marked = true;
            self.waiting.push(id);
        }
        if queue.needs_labels() {
            out.unlabelled.insert(id);
        }
        if queue.due_at != queue.registered {
            self.deadlines.change(id, queue.registered, queue.due_at);
            queue.registered = queue.due_at;
        }
        if let Some(reason) = queue.end {
            self.remove_queue(id, out);
            out.ended.push(QueueEnded { queue: id, reason });
        }
        result
    }

    /// Removes a queue with its messages, and cancels its consumers. Returns how many messages were ready.
    pub(crate) fn remove_queue(&mut self, id: QueueId, out: &mut Outcome) -> u64 {
        let Some(mut queue) = self.queues.remove(&id) else { return 0 };
        let depth = queue.depth();
        let mut releaser = Releaser::new(&mut self.live, &mut out.dead);
        // A checkpoint may share it.
        Arc::make_mut(&mut queue).release_all(self.format, &mut releaser, &mut self.remains);
        releaser.finish();
        out.cancelled.extend(queue.cancelled(id));
        for session in queue.sessions() {
            self.sessions.remove(session, id);
        }
        self.take_closing(id);
        self.deadlines.change(id, queue.registered, NEVER);
        self.ended.insert(id);
        self.moves.forget(id);
        self.drop_parts(id, out);
        let labels = queue.index.as_ref().map_or(0, |index| index.labelled.len());
        self.garbage.add(labels + queue.keys.as_ref().map_or(0, |keys| keys.len()), queue);
        depth
    }

    /// Runs expired timers, up to [`TICK_WORK_MAX`].
    pub(crate) fn tick(&mut self, out: &mut Outcome) {
        let mut releaser = Releaser::new(&mut self.live, &mut out.dead);
        self.remains.release(&mut releaser);
        releaser.finish();
        self.continue_closing(ENTRY_WORK_MAX.get() / 2, out);
        let mut budget = Budget::of(TICK_WORK_MAX.get());
        while budget.has_some()
            && (self.entry_work < ENTRY_WORK_MAX.get() || !self.has(Rule::BoundedCommands))
            && let Some((_, id)) = self.first_due(self.time)
        {
            budget.spend(1);
            self.with_queue_within(&mut budget, id, out, |_, _| ());
        }
        self.with_streams(&Scope::default(), out, |streams, cx| streams.tick(budget.for_streams(), cx));
    }

    /// Returns the first deadline, if it is due by then, and its queue.
    ///
    /// A registered deadline may be too early, and a replica that was restored has the true one. From data format 5 on the
    /// difference would show in the state, so early ones are corrected first.
    pub(crate) fn first_due(&mut self, by: Timestamp) -> Option<(Timestamp, QueueId)> {
        loop {
            let (deadline, id) = self.deadlines.first().filter(|(deadline, _)| *deadline <= by)?;
            let queue = self.queues.get_mut(&id)?;
            if !self.format.has(Rule::BoundedCommands) || queue.next_due() <= deadline {
                return Some((deadline, id));
            }
            let queue = Arc::make_mut(queue);
            queue.consumers.refresh_timeouts();
            queue.due_at = queue.next_due();
            queue.registered = queue.due_at;
            self.deadlines.change(id, deadline, queue.due_at);
        }
    }

    /// Adds a queue from a snapshot.
    pub(crate) fn restore_queue(&mut self, id: QueueId, mut queue: Queue) {
        queue.due_at = queue.next_due();
        queue.registered = queue.due_at;
        self.deadlines.change(id, NEVER, queue.due_at);
        self.queues.insert(id, Arc::new(queue));
    }

    /// Checks that the deadline of each queue is registered, and early enough.
    pub(crate) fn check_deadlines(&self) -> Result<(), String> {
        let registered = self.queues.iter().map(|(id, queue)| (queue.registered, *id));
        if !self.deadlines.iter().eq(registered.filter(|(at, _)| *at != NEVER).collect::<BTreeSet<_>>()) {
            return Err("deadlines are not those of the queues".to_owned());
        }
        match self.queues.iter().find(|(_, queue)| queue.due_at > queue.next_due() || queue.registered != queue.due_at)
        {
            Some((id, _)) => Err(format!("queue {id}: its deadline is registered too late")),
            None => Ok(()),
        }
    }

    /// Assigns a queue's messages to its consumers before a command that reads its ready messages. Otherwise the
    /// command's result would depend on which other commands share its entry.
    pub(crate) fn serve_first(&mut self, id: QueueId, out: &mut Outcome) {
        self.with_queue(id, out, |queue, work| {
            if queue.wants_service() {
                queue.serve(work);
            }
        });
    }

    fn apply_chunk(&mut self, scope: &Scope, chunk: &Chunk, out: &mut Outcome) -> ChunkResult {
        if chunk.epoch < self.moves.epoch && chunk.producer.node != NodeId(0) {
            return match self.producers.expected(chunk.producer, chunk.seq) {
                Ok(expected) => ChunkResult::Outdated { expected, epoch: self.moves.epoch },
                Err(refused) => refused,
            };
        }
        if let Err(refused) = self.producers.admit(chunk.producer, chunk.seq) {
            return refused;
        }
        ChunkResult::Applied(chunk.commands.iter().map(|command| commands::apply(self, scope, command, out)).collect())
    }

    fn serve_waiting(&mut self, out: &mut Outcome) {
        let mut waiting = std::mem::take(&mut self.waiting);
        for id in waiting.drain(..) {
            // A queue that was deleted meanwhile is skipped.
            self.with_queue(id, out, |queue, work| queue.attend(work));
        }
        self.waiting = waiting;
    }
}
