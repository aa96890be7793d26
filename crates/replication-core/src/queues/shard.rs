//! The machine of a shard group: a queue machine, together with the code that passes on its outcomes while this node
//! leads.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use queue::{At, Chunk, Command, Mark, Move, Outcome, StreamStart};
use storage::LogStore;
use tokio::sync::{Notify, watch};
use types::{ConsumerKey, GroupId, NodeId, QueueId, Timestamp};

use crate::{
    api::Pace,
    bodies::BodyStore,
    machine::{Encoded, EntryAt, Frozen, Machine, Urgency},
    metrics,
    queues::{
        deadlines::{self, Deadlines},
        disconnected::Disconnected,
        effects::{Effect, EffectQueue, MESSAGE_OVERHEAD, PART_BYTES, PendingJob},
        reply_cache::ReplyCache,
        traffic::Traffic,
        trim::Ledger,
    },
    raft::{
        batcher::{self, Batcher, ClusterFormat, Preamble},
        entry_cache::EntryCache,
    },
    raft_types::Batch,
};

/// The replicated machine of a shard group: its queues, and the effects of their decisions.
pub struct ShardMachine {
    group: GroupId,
    queues: queue::Machine,
    batcher: Arc<Batcher>,
    effects: Arc<EffectQueue>,
    deadlines: Arc<Deadlines>,
    bodies: Arc<BodyStore>,
    cache: Arc<EntryCache>,
    /// The entries whose blobs may need trimming.
    ledger: Arc<Ledger>,
    /// The streams at whose ends readers wait. These wake when the sender is dropped.
    awaited: BTreeMap<QueueId, watch::Sender<()>>,
    /// The streams whose consumers are watched, in the same way.
    watched: BTreeMap<QueueId, watch::Sender<()>>,
    /// What the commands have cost since other tasks were last given the thread. Unit: bytes.
    cost: usize,
    disconnected: Disconnected,
    replies: ReplyCache,
    /// The number of messages in the entries since the last sample.
    messages: u64,
    urgency: Urgency,
    cluster_format: ClusterFormat,
}

/// A leader's answer about a stream.
pub(crate) enum Lookup<T> {
    Ready(T),
    /// The asker knows the answer. The channel closes when the stream's consumers may have changed.
    Unchanged(watch::Receiver<()>),
}

impl std::fmt::Debug for ShardMachine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ShardMachine").field("group", &self.group).finish_non_exhaustive()
    }
}

impl ShardMachine {
    pub(crate) fn new(
        group: GroupId,
        batcher: Arc<Batcher>,
        effects: Arc<EffectQueue>,
        deadlines: Arc<Deadlines>,
        store: Arc<dyn LogStore>,
        cache: Arc<EntryCache>,
    ) -> Self {
        ShardMachine {
            group,
            queues: queue::Machine::new(),
            batcher,
            effects,
            deadlines,
            bodies: Arc::new(BodyStore::new(group, store)),
            cache,
            ledger: Arc::default(),
            awaited: BTreeMap::new(),
            watched: BTreeMap::new(),
            cost: 0,
            messages: 0,
            urgency: Urgency::default(),
            disconnected: Disconnected::default(),
            replies: ReplyCache::default(),
            cluster_format: Arc::default(),
        }
    }

    /// Has the group adopt the cluster's data format ahead of any command that this node proposes after it has learnt of it.
    /// The supervisor comes too late for a new group, whose first commands or queues already rely on the format.
    pub(crate) fn following_format(self, cluster_format: ClusterFormat) -> Self {
        ShardMachine { cluster_format, ..self }
    }

    /// Returns a channel that closes when a stream may have grown; `None` when it has or had a message at that place.
    pub(crate) fn await_stream(&mut self, queue: QueueId, start: StreamStart) -> Option<watch::Receiver<()>> {
        let is_empty = self.queues.read_stream(queue, start).next().is_none();
        let is_gap = || self.queues.stream_state(queue).is_some_and(|state| start.is_before(state.next_offset));
        (is_empty && !is_gap()).then(|| self.awaited.entry(queue).or_default().subscribe())
    }

    /// Answers a query if this node leads. The answer waits while the asker knows it.
    pub(crate) fn query_stream(&mut self, queue: QueueId, query: &stream::Query) -> Option<Lookup<stream::Answer>> {
        let answer = self.batcher.leading().map(|_| self.queues.query_stream(queue, query))?;
        Some(if query.is_known(&answer) { self.watch_consumers(queue) } else { Lookup::Ready(answer) })
    }

    fn watch_consumers<T>(&mut self, queue: QueueId) -> Lookup<T> {
        Lookup::Unchanged(self.watched.entry(queue).or_default().subscribe())
    }

    fn wake_readers(&mut self, chunks: &[Chunk]) {
        for command in chunks.iter().flat_map(|chunk| &chunk.commands) {
            match command {
                Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _) => {
                    enqueue.runs.iter().for_each(|run| drop(self.awaited.remove(&run.queue)))
                }
                Command::Transaction(step) => step.queues().for_each(|queue| drop(self.awaited.remove(&queue))),
                Command::Stream(stream::Command::Append(append)) => drop(self.awaited.remove(&append.stream)),
                Command::Stream(
                    stream::Command::Subscribe { stream, .. } | stream::Command::Release { stream, .. },
                ) => {
                    self.watched.remove(stream);
                }
                // In data format 2 each stored offset forgets a mark, and must not cost a walk over all streams.
                Command::Forget { queues } if !queues.iter().copied().all(Mark::is_row) => {
                    self.awaited.retain(|_, readers| !readers.is_closed());
                }
                Command::Move(Move::Freeze { .. } | Move::End { .. }) => {
                    self.awaited.clear();
                    self.watched.clear();
                }
                Command::Move(Move::Leave { queue })
                | Command::Attach { queue, .. }
                | Command::Detach { queue, .. }
                | Command::Credit { queue, .. } => {
                    self.watched.remove(queue);
                }
                Command::CloseSession | Command::NodeDown { .. } => self.watched.clear(),
                _ => {}
            }
        }
    }

    /// Returns the number of messages that were applied since the last call.
    pub(crate) fn take_message_count(&mut self) -> u64 {
        std::mem::take(&mut self.messages)
    }

    /// Returns the queue machine, for reading.
    pub fn queues(&self) -> &queue::Machine {
        &self.queues
    }

    /// Returns the state of disconnected consumers, with the queue machine that it refers to.
    pub(crate) fn disconnected(&mut self) -> (&mut Disconnected, &queue::Machine) {
        (&mut self.disconnected, &self.queues)
    }

    /// Returns the message bodies.
    pub(crate) fn body_store(&self) -> &Arc<BodyStore> {
        &self.bodies
    }

    /// Returns what is known about the entries whose blobs may need trimming.
    pub(crate) fn ledger(&self) -> &Arc<Ledger> {
        &self.ledger
    }

    /// Sends everything that the sessions of `node` hold to that node again, because its link was down.
    pub(crate) fn reissue_to(&self, node: NodeId) {
        if self.batcher.leading().is_none() {
            return;
        }
        reissue(&self.queues, &self.effects, node);
    }

    /// Returns the next messages of a queue that are to be labelled, if this node leads the group.
    pub(crate) fn label_job(&self, queue: QueueId) -> Option<PendingJob> {
        self.batcher.leading()?;
        self.effects.label_job(&self.queues, queue)
    }

    /// Resumes the deliveries and dead letters that wait for a repair, if this node leads the group.
    pub(crate) fn resume_after_repair(&self) {
        if self.batcher.leading().is_some() {
            self.effects.push(Effect::Repaired(self.queues.letters_in_flight().collect()));
        }
    }

    /// Follows a session's report on whether it has room for more messages of its consumer, if this node leads the
    /// group.
    pub(crate) fn pace(&self, consumer: ConsumerKey, queue: QueueId, pace: Pace) {
        if self.batcher.leading().is_some() {
            follow_pace(&self.queues, &self.effects, consumer, queue, pace);
        }
    }
}

/// Sends everything that the sessions of `node` hold to that node again. Dead
/// letters are not part of that: the leader itself forwards them.
pub(crate) fn reissue(queues: &queue::Machine, effects: &EffectQueue, node: NodeId) {
    let mut outcome = Outcome::default();
    queues.reissue_to(node, &mut outcome);
    effects.push(Effect::Anew(node));
    effects.push(Effect::Outcome(outcome));
}

/// Follows a session's report on whether it has room for more messages of its consumer: if so, the next ones are sent.
pub(crate) fn follow_pace(
    queues: &queue::Machine,
    effects: &EffectQueue,
    consumer: ConsumerKey,
    queue: QueueId,
    pace: Pace,
) {
    effects.push(match pace {
        Pace::Pause => Effect::Pause(consumer, queue),
        Pace::From(seq) => {
            let weight_max = u64::try_from(PART_BYTES).unwrap_or(u64::MAX);
            Effect::More(consumer, queue, queues.held_from(queue, consumer, seq, weight_max, MESSAGE_OVERHEAD))
        }
    });
}

impl Machine for ShardMachine {
    fn apply(&mut self, at: EntryAt, batch: &Batch) {
        // Every replica reads the same bytes: what cannot be read stops this group everywhere (ADR 0011).
        let (proposed_at, chunks) =
            decode(batch).expect("a committed entry has the layout of a version this node knows");
        let mut outcome = Outcome::default();
        self.queues.apply_entry(At { index: at.index, proposed_at }, &chunks, &mut outcome);
        if let Some(garbage) = self.queues.take_garbage()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn_blocking(move || drop(garbage));
        }
        self.replies.record_and_fill(&chunks, &mut outcome.replies);
        self.disconnected.applied(&chunks, &self.queues);
        if !self.awaited.is_empty() || !self.watched.is_empty() {
            self.wake_readers(&chunks);
        }
        let costs = chunks.iter().flat_map(|chunk| &chunk.commands).map(Command::cost);
        self.cost = costs.fold(self.cost, usize::saturating_add);
        let slots = chunks.iter().fold(0, |slots, chunk| chunk.slots.saturating_add(slots));
        self.ledger.applied(at.index, slots, &batch.blob);
        if slots > 0 && batch.blob.slot_count() == 0 {
            self.bodies.applied_without_blob(at.index);
        }
        if chunks.iter().flat_map(|chunk| &chunk.commands).any(concerns_lost_messages) {
            self.bodies.review();
        }
        metrics::applied(slots);
        self.messages += u64::from(slots);
        if at.leading {
            metrics::duplicates(outcome.duplicates);
            for chunk in &chunks {
                if let Some(Command::Move(Move::Reissue { queue })) = chunk.commands.first() {
                    self.effects.push(Effect::Resume(chunk.session, *queue));
                }
            }
            let traffic = Traffic::of(&chunks, &self.queues);
            if traffic != Traffic::Queues {
                self.urgency.raise_to(at.index);
            }
            self.effects.push(match traffic {
                Traffic::Queues | Traffic::Streams => Effect::Confirming(outcome),
                Traffic::Other => Effect::Outcome(outcome),
            });
            self.batcher.applied();
            self.deadlines.applied(deadlines::due(&self.queues), chunks.iter().any(deadlines::is_tick));
        } else if !outcome.dead.is_empty() {
            self.cache.delete_blobs(&outcome.dead);
            self.bodies.store.delete_blobs(self.group, outcome.dead);
        }
    }

    fn lead(&mut self, term: u64) {
        // One that cannot reach a majority leads again and again, in the same term.
        if self.batcher.leading() != Some(term) {
            tracing::info!(group_id = %self.group, term, "this node became leader of the group");
            metrics::leadership();
        }
        let preamble = Preamble::new(Arc::clone(&self.cluster_format), self.queues.data_format());
        self.batcher.lead_with(term, self.queues.time(), Some(preamble));
        // The last leader may not have told of its last commits.
        self.urgency.raise_to(self.queues.next_index());
        let mut outcome = Outcome::default();
        self.queues.reissue(&mut outcome);
        self.effects.push(Effect::Lead(term));
        self.effects.push(Effect::Outcome(outcome));
        // A tick at once carries the preamble, which gives unused queues the time since the last entry.
        self.deadlines.lead(deadlines::due(&self.queues).map(|_| Timestamp::default()));
        // This replica may have the bodies of messages that were withheld under the last leader.
        self.bodies.review();
    }

    fn follow(&mut self) {
        tracing::info!(group_id = %self.group, "this node no longer leads the group");
        self.batcher.follow();
        self.deadlines.follow();
        self.watched.clear();
    }

    fn snapshot(&self) -> Vec<(u64, Bytes)> {
        self.queues.snapshot()
    }

    fn restore(&mut self, segments: Vec<(u64, Bytes)>) -> Result<(), proto::DecodeError> {
        self.queues = queue::Machine::restore(segments).map_err(|error| {
            tracing::error!(group_id = %self.group, %error, "cannot read the group's checkpoint");
            proto::DecodeError::new("queue machine checkpoint")
        })?;
        self.awaited.clear();
        self.replies = ReplyCache::default();
        self.disconnected.note_fenced(&self.queues);
        Ok(())
    }

    fn freeze(&self) -> Frozen {
        let (queues, ledger) = (self.queues.clone(), Arc::clone(&self.ledger));
        Box::new(move || Encoded { segments: queues.snapshot(), notes: ledger.notes(&queues.reference_counts()) })
    }

    fn restore_notes(&mut self, notes: &[u8]) {
        self.ledger = Arc::new(Ledger::restored(&self.queues.reference_counts(), notes));
    }

    fn digest(&self) -> u64 {
        self.queues.digest()
    }

    fn live(&self) -> Vec<u64> {
        self.queues.live_indexes()
    }

    fn is_referenced(&self, index: u64) -> Option<bool> {
        (index < self.queues.next_index()).then(|| self.queues.reference_count(index) > 0)
    }

    fn urgency(&self) -> Option<Urgency> {
        Some(self.urgency.clone())
    }

    fn may_defer(&self, queue: QueueId, until: Timestamp) -> bool {
        // The deadline may be the consumer timeout that an ack has just met.
        let is_due = self.queues.next_deadline().is_some_and(|deadline| deadline <= until);
        !is_due && self.queues.stats(queue).is_some_and(|stats| stats.ready == 0)
    }

    fn bodies(&self) -> Option<Arc<BodyStore>> {
        Some(Arc::clone(&self.bodies))
    }

    fn unsettled(&self) -> Option<Arc<Notify>> {
        self.effects.unsettled()
    }

    fn is_time_to_yield(&mut self) -> bool {
        let is_time = self.cost >= Command::BATCH_COST_MAX;
        if is_time {
            self.cost = 0;
        }
        is_time
    }

    fn congested(&self) -> Option<Arc<Notify>> {
        self.effects.congested()
    }
}

/// Returns whether a command may add withheld messages to the group, or remove lost ones.
fn concerns_lost_messages(command: &Command) -> bool {
    matches!(
        command,
        Command::Withhold { .. }
            | Command::WithholdEntries { .. }
            | Command::DropLost { .. }
            | Command::Move(Move::End { .. })
    )
}

/// Returns the time and the chunks of an entry.
pub fn decode(batch: &Batch) -> Result<(Timestamp, Vec<Chunk>), proto::DecodeError> {
    let (proposed_at, chunks) = batcher::disassemble(batch.head.clone())?;
    let chunks = chunks.into_iter().map(proto::chunk::decode).collect::<Result<_, _>>()?;
    Ok((proposed_at, chunks))
}

#[cfg(test)]
mod tests {
    use capabilities::DataFormat;
    use queue::{Enqueue, EnqueueRun, QueueConfig};
    use storage::sim::{SimStore, SyncMode};

    use super::*;
    use crate::{clock::ClusterTime, queues::chores::system_chunk};

    #[test]
    fn switches_outages_and_doubts_go_ahead_of_the_next_command() {
        let store = Arc::new(SimStore::new(SyncMode::Immediate));
        let cluster = ClusterFormat::default();
        let mut shard =
            ShardMachine::new(GroupId(1), Arc::default(), Arc::default(), Arc::default(), store, Arc::default())
                .following_format(Arc::clone(&cluster));
        shard.lead(1);
        let next_entry = |latest| -> Vec<Command> {
            shard.batcher.push(system_chunk(vec![Command::Tick]));
            let time = ClusterTime { earliest: Timestamp(0), latest: Timestamp(latest) };
            let (_, chunks) = decode(&shard.batcher.next(|| time).unwrap()).unwrap();
            shard.batcher.applied();
            chunks.into_iter().flat_map(|chunk| chunk.commands).collect()
        };
        assert_eq!(next_entry(0), [Command::AdoptFormat(DataFormat::PREVIOUS), Command::Resume, Command::Tick]);
        *cluster.lock() = DataFormat::LATEST;
        let doubt = Command::DoubtClock { latest: Timestamp(9) };
        assert_eq!(next_entry(9), [Command::AdoptFormat(DataFormat::LATEST), doubt, Command::Tick]);
        shard.batcher.note_lapse();
        assert_eq!(next_entry(0), [Command::Resume, Command::Tick]);
        assert_eq!(next_entry(0), [Command::Tick]);
    }

    #[test]
    fn acks_do_not_wait_in_a_queue_with_ready_messages_or_past_a_deadline() {
        let store = Arc::new(SimStore::new(SyncMode::Immediate));
        let mut shard =
            ShardMachine::new(GroupId(1), Arc::default(), Arc::default(), Arc::default(), store, Arc::default());
        let (empty, filled, missing) = (QueueId(1), QueueId(2), QueueId(3));
        let runs = vec![EnqueueRun { queue: filled, count: 1, ..EnqueueRun::default() }];
        let commands = vec![
            Command::CreateQueue {
                queue: empty,
                config: QueueConfig { expires_ms: Some(1000), ..QueueConfig::default() },
            },
            Command::CreateQueue { queue: filled, config: QueueConfig::default() },
            Command::Enqueue(Enqueue { sizes: vec![1], runs, ..Enqueue::default() }),
        ];
        let chunk = Chunk { commands, slots: 1, ..Chunk::default() };
        shard.queues.apply_entry(At { index: 1, proposed_at: Timestamp(0) }, &[chunk], &mut Outcome::default());
        assert_eq!([empty, filled, missing].map(|queue| shard.may_defer(queue, Timestamp(999))), [true, false, false]);
        assert!(!shard.may_defer(empty, Timestamp(1000)));
    }
}
