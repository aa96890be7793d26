//! The machine of one group: its queues with their consumers, the producers that it knows, and the log entries whose
//! blobs its queues need.
//!
//! Entries come in through [`Machine::apply_entry`]; each command of an entry has a file under `commands`. Clones share
//! what is large, so a clone for a checkpoint is cheap while the original goes on.

pub(crate) mod deadlines;
mod from_backup;
mod reissue;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use types::{NodeId, QueueId, SessionId, Timestamp};

use crate::{
    Chunk, ChunkReply, ChunkResult, ConsumerInfo, NodePresence, Outcome, Producer, QueueEnded, QueueStats,
    commands::{self, Scope},
    live::{LiveCounts, Releaser},
    moves::Moves,
    producers::Producers,
    queue::{Queue, Work},
    receipts::Receipts,
    sessions::Sessions,
    sources::Sources,
    streams,
};
use deadlines::Deadlines;
pub use reissue::HeldPart;

/// A time that never comes: stands for no deadline.
pub(crate) const NEVER: Timestamp = Timestamp(u64::MAX);

/// The most work that one tick does, in messages moved and queues looked at. It takes a few milliseconds.
const TICK_WORK_MAX: u64 = 10_000;

/// Where in the log an entry is, and when it was proposed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct At {
    /// The entry's log index. Grows from entry to entry, not always by one.
    pub index: u64,
    /// When the group's leader proposed the entry. An earlier time than that of the entry before does not turn the
    /// machine's time back.
    pub proposed_at: Timestamp,
}

/// The state of all queues and streams of one group. Where it speaks of queues by their ids, streams are among them.
///
/// It depends on the applied entries alone, never on the clock or on chance. It is cheap to clone (about a pointer for
/// each queue), so a checkpoint is taken of a clone while the original goes on.
#[derive(Clone, Debug, Default)]
pub struct Machine {
    pub(crate) time: Timestamp,
    /// The least log index that the next entry may have.
    pub(crate) next_index: u64,
    pub(crate) queues: BTreeMap<QueueId, Arc<Queue>>,
    /// Empty until the group adopts data format 3.
    pub(crate) streams: stream::Machine,
    pub(crate) has_stream_format: bool,
    pub(crate) sessions: Sessions,
    pub(crate) producers: Producers,
    pub(crate) live: LiveCounts,
    /// Tombstones: queues that the machine has ended, until metadata has forgotten them. Their ids are never used
    /// again.
    pub(crate) ended: BTreeSet<QueueId>,
    /// The queues whose dead letters this group has taken in, and how far.
    pub(crate) sources: Sources,
    pub(crate) receipts: Receipts,
    pub(crate) moves: Moves,
    pub(crate) deadlines: Deadlines,
    /// Queues that get attention at the end of the entry.
    pub(crate) waiting: Vec<QueueId>,
}

impl Machine {
    /// A machine without queues.
    pub fn new() -> Self {
        Machine::default()
    }

    /// Applies one log entry: its chunks in order, each with a reply; then gives messages to consumers. Adds the
    /// results to `out`.
    ///
    /// A chunk's slots begin in the entry's blob where those of the chunk before end, even if that chunk was refused.
    /// An entry whose blob no queue needs any more is reported dead once, which can be in the same outcome that
    /// delivers messages from it.
    ///
    /// # Panics
    /// When `at.index` is not greater than that of the entry before.
    pub fn apply_entry(&mut self, at: At, chunks: &[Chunk], out: &mut Outcome) {
        assert!(at.index >= self.next_index, "entry {} comes again: {} is expected", at.index, self.next_index);
        self.next_index = at.index.saturating_add(1);
        self.time = self.time.max(at.proposed_at);
        self.live.open(at.index);
        let mut slots = 0;
        for chunk in chunks {
            let scope = Scope { index: at.index, session: chunk.session, slots_before: slots, slots: chunk.slots };
            slots += u64::from(chunk.slots);
            let result = self.apply_chunk(&scope, chunk, out);
            let Chunk { producer, seq, session, .. } = *chunk;
            out.replies.push(ChunkReply { producer, seq, session, result });
        }
        self.serve_waiting(out);
        self.live.close(slots > 0, &mut out.dead);
    }

    /// When the next [`Command::Tick`](crate::Command::Tick) is due; `None` when nothing waits for time. The answer can
    /// be too early, which a tick then corrects; it is never too late.
    pub fn next_deadline(&self) -> Option<Timestamp> {
        self.deadlines.first().map(|(deadline, _)| deadline).into_iter().chain(self.streams.next_deadline()).min()
    }

    /// The ids of queues that the machine has ended, ascending. [`Command::Forget`](crate::Command::Forget) removes
    /// them.
    pub fn ended(&self) -> impl Iterator<Item = QueueId> + '_ {
        self.ended.iter().copied()
    }

    /// Whether the machine has ended this queue, and metadata has not forgotten it yet.
    pub fn has_ended(&self, queue: QueueId) -> bool {
        self.ended.contains(&queue)
    }

    /// The machine's time: the greatest `proposed_at` of all entries.
    pub fn time(&self) -> Timestamp {
        self.time
    }

    /// The least log index that the next entry may have.
    pub fn next_index(&self) -> u64 {
        self.next_index
    }

    /// The log indexes of entries whose blobs queues still need, ascending.
    pub fn live_indexes(&self) -> Vec<u64> {
        self.live.iter().map(|(index, _)| index).collect()
    }

    /// Number of entries whose blobs queues still need.
    pub fn live_entries(&self) -> u64 {
        self.live.entries()
    }

    /// Number of messages in all queues: ready, held, delayed, and waiting dead letters. A message in several queues
    /// counts in each.
    pub fn live_messages(&self) -> u64 {
        self.live.messages()
    }

    /// The ids of all queues, ascending.
    pub fn queues(&self) -> impl Iterator<Item = QueueId> + '_ {
        self.queues_after(None)
    }

    /// Returns the number of queues.
    pub fn queue_count(&self) -> usize {
        self.queues.len() + self.streams.iter().len()
    }

    /// A queue's depth and counters; `None` when it does not exist.
    pub fn stats(&self, queue: QueueId) -> Option<QueueStats> {
        self.queues.get(&queue).map(|state| state.stats()).or_else(|| self.streams.get(queue).map(streams::stats))
    }

    /// The queues, of this group or others, whose dead letters the group has taken in, ascending.
    /// [`Command::Forget`](crate::Command::Forget) removes them.
    pub fn sources(&self) -> impl Iterator<Item = QueueId> + '_ {
        self.sources.iter().map(|(queue, _)| queue)
    }

    /// The consumers of a queue that are attached or hold messages, and sessions that used `basic.get`, by key.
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

    /// The node incarnations whose chunks the machine accepts, at most one for each node, ascending.
    pub fn producers(&self) -> Vec<Producer> {
        let accepted = |(node, known): (NodeId, crate::producers::NodeProducer)| {
            known.current.map(|current| Producer { node, boot: current.boot })
        };
        self.producers.iter().filter_map(accepted).collect()
    }

    /// The nodes that have sessions or number chunks in this group, ascending.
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

    /// The sessions of a node, paired with each queue in which they have consumers or have fetched messages, ascending.
    pub fn sessions_of(&self, node: NodeId) -> impl Iterator<Item = (SessionId, QueueId)> + '_ {
        self.sessions.of_node(node)
    }

    /// Returns whether a session has consumers, or has fetched messages, in any queue.
    pub fn has_session(&self, session: SessionId) -> bool {
        self.sessions.contains(session)
    }

    /// Does what is due in a queue, then calls `work` with it. Releases what the queue gives up, and marks the queue
    /// for attention at the end of the entry if it needs any. `None` when the queue does not exist, or has just ended.
    pub(crate) fn with_queue<R>(
        &mut self,
        id: QueueId,
        out: &mut Outcome,
        work: impl FnOnce(&mut Queue, &mut Work<'_>) -> R,
    ) -> Option<R> {
        // What is due must not be seen by anybody any more, however much it is.
        self.with_queue_within(&mut u64::MAX.clone(), id, out, work)
    }

    fn with_queue_within<R>(
        &mut self,
        budget: &mut u64,
        id: QueueId,
        out: &mut Outcome,
        work: impl FnOnce(&mut Queue, &mut Work<'_>) -> R,
    ) -> Option<R> {
        let queue = Arc::make_mut(self.queues.get_mut(&id)?);
        let mut context = Work {
            id,
            now: self.time,
            releaser: Releaser::new(&mut self.live, &mut out.dead),
            sessions: &mut self.sessions,
            deliveries: &mut out.deliveries,
            cancelled: &mut out.cancelled,
            dead_letters: &mut out.dead_letters,
            dropped: &mut out.dropped,
        };
        if queue.due_at <= self.time {
            queue.due(&mut context, budget);
            queue.drop_overflow(&mut context);
        }
        let result = queue.end.is_none().then(|| work(queue, &mut context));
        queue.drop_overflow(&mut context);
        context.releaser.finish();
        if !queue.marked && queue.wants_attention() {
            queue.marked = true;
            self.waiting.push(id);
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
        let Some(queue) = self.queues.remove(&id) else { return 0 };
        let mut releaser = Releaser::new(&mut self.live, &mut out.dead);
        queue.release_all(&mut releaser);
        releaser.finish();
        out.cancelled.extend(queue.cancelled(id));
        for session in queue.sessions() {
            self.sessions.remove(session, id);
        }
        self.deadlines.change(id, queue.registered, NEVER);
        self.ended.insert(id);
        self.moves.tables.remove(&id);
        queue.depth()
    }

    /// Does what is due because time has passed, up to [`TICK_WORK_MAX`].
    pub(crate) fn tick(&mut self, out: &mut Outcome) {
        let mut budget = TICK_WORK_MAX;
        while budget > 0
            && let Some((deadline, id)) = self.deadlines.first()
            && deadline <= self.time
        {
            budget -= 1;
            self.with_queue_within(&mut budget, id, out, |_, _| ());
        }
        self.with_streams(&Scope::default(), out, |streams, cx| streams.tick(&mut budget, cx));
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

    /// Gives a queue's messages to its consumers now, before a command that looks at ready messages: what the command
    /// finds must not depend on which commands happened to share its entry.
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
            // A queue that was deleted meanwhile is passed over.
            self.with_queue(id, out, |queue, work| queue.attend(work));
        }
        self.waiting = waiting;
    }
}
