//! What a channel has gathered since the last flush: for each group one chunk of commands.
//!
//! A batch of publishes becomes one `Enqueue` with a run per queue, a batch of acks one `Settle` per consumer, wherever
//! in the batch they stand: enqueuing, settling and granting credit do not depend on each other's order. Nothing moves
//! across any other command.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use queue::{Command, Delay, Enqueue, EnqueueOptions, Provenance};
use types::{BlobBuilder, ConsumerKey, GroupId, QueueId, RecordMeta, RecordParts, SeqRange};

use super::{
    pending::PendingChunk,
    request::{Disposition, ForwardId},
};
use crate::message::{batch::body_size, ranges, route::RoutePart, runs::OpenRuns};

/// How many of the latest commands are searched for one that an acknowledgement can join. Without a limit, a batch of
/// acknowledgements for many consumers would cost the square of their number.
const JOIN_DISTANCE_MAX: usize = 64;
/// Flow control adds this to the cost of each deduplication key. A lookup among millions of keys takes microseconds, and the
/// group's other clients wait behind all messages in flight. Unit: bytes.
const KEY_BYTES: usize = 4096;

/// The chunks in the making of one channel.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    /// In the order in which the groups were first named. Few: linear search is fastest.
    chunks: Vec<ChunkDraft>,
    /// Empty builders with memory, for the next chunks of a busy channel.
    spare: Vec<BlobBuilder>,
}

/// One chunk in the making.
#[derive(Debug)]
pub(crate) struct ChunkDraft {
    /// The group that gets it.
    pub(crate) group: GroupId,
    /// What the group is to do.
    pub(crate) commands: Vec<Command>,
    /// The messages that go with the commands.
    pub(crate) blob: BlobBuilder,
    /// What is to happen when the answers come.
    pub(crate) pending: Box<PendingChunk>,
    /// Commands before this one are complete: nothing is added to them.
    complete: usize,
    /// Where the `Enqueue` after those is.
    enqueue_at: Option<usize>,
    /// The runs of that `Enqueue` that the next message can extend.
    open_runs: OpenRuns,
    /// What the messages [cost](Command::cost) in their queues. Unit: bytes.
    pub(crate) publish_cost: usize,
    /// Set if one of its messages is delayed.
    has_delays: bool,
    /// Set if the client waits for its answers, whatever its commands are.
    is_awaited: bool,
    /// Set if it has a [`Command::NodeLoss`].
    is_excused: bool,
}

impl Outbox {
    /// Returns whether there is nothing to submit.
    pub(crate) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Returns whether any chunk has messages.
    pub(crate) fn has_publishes(&self) -> bool {
        self.chunks.iter().any(|chunk| !chunk.blob.is_empty())
    }

    /// Returns whether a chunk has to be submitted before more messages are added.
    pub(crate) fn is_full(&self) -> bool {
        self.chunks.iter().any(ChunkDraft::is_full)
    }

    /// Returns the group's chunk; makes it if there is none.
    pub(crate) fn chunk(&mut self, group: GroupId) -> &mut ChunkDraft {
        let at = match self.chunks.iter().position(|chunk| chunk.group == group) {
            Some(at) => at,
            None => {
                let blob = self.spare.pop().unwrap_or_default();
                self.chunks.push(ChunkDraft::new(group, blob));
                self.chunks.len() - 1
            }
        };
        &mut self.chunks[at]
    }

    /// Marks all that was gathered as part of a commit; returns how many chunks that is.
    pub(crate) fn mark_commit(&mut self) -> usize {
        for chunk in &mut self.chunks {
            chunk.pending.is_commit = true;
        }
        self.chunks.len()
    }

    /// Notes that the client waits for the answers to all that was gathered.
    pub(crate) fn mark_awaited(&mut self) {
        for chunk in &mut self.chunks {
            chunk.is_awaited = true;
        }
    }

    /// Takes all chunks.
    pub(crate) fn take(&mut self) -> Vec<ChunkDraft> {
        std::mem::take(&mut self.chunks)
    }

    /// Gives a chunk's builder back, emptied, for its memory.
    pub(crate) fn recycle(&mut self, blob: BlobBuilder) {
        debug_assert!(blob.is_empty(), "a builder is emptied before it is used again");
        if self.spare.is_empty() {
            self.spare.push(blob);
        }
    }

    /// Gives memory back that only a busy channel needs.
    pub(crate) fn trim(&mut self) {
        self.spare = Vec::new();
        if self.chunks.is_empty() {
            self.chunks = Vec::new();
        }
    }
}

impl ChunkDraft {
    fn new(group: GroupId, blob: BlobBuilder) -> Self {
        ChunkDraft {
            group,
            commands: Vec::new(),
            blob,
            pending: Box::new(PendingChunk::new(group)),
            complete: 0,
            enqueue_at: None,
            open_runs: OpenRuns::default(),
            publish_cost: 0,
            has_delays: false,
            is_awaited: false,
            is_excused: false,
        }
    }

    fn is_full(&self) -> bool {
        let is_large = self.has_delays && self.blob.record_bytes() >= Command::DELAYED_BATCH_BYTES;
        is_large || self.publish_cost >= Command::BATCH_COST_MAX
    }

    /// Adds a command that keeps its place; returns its position.
    pub(crate) fn push(&mut self, command: Command) -> usize {
        self.commands.push(command);
        self.complete = self.commands.len();
        self.enqueue_at = None;
        self.open_runs.close();
        self.complete - 1
    }

    /// Adds a message for the queues of one part of its route; returns its slot, and its record's size. What counts for
    /// the limits of queues is its body, as in RabbitMQ. Unit: bytes.
    #[inline]
    pub(crate) fn publish(
        &mut self,
        part: &RoutePart,
        record: &RecordParts<'_>,
        meta: &RecordMeta<&[u8]>,
        targets: impl Iterator<Item = (QueueId, EnqueueOptions)>,
        id: Option<ForwardId>,
    ) -> (u32, u32) {
        let slot = self.blob.push_with_meta(record, meta);
        let size = self.blob.record_len(slot).expect("the slot was just written");
        let at = self.enqueue_for(slot, id.map(|id| id.source));
        let enqueue = match &mut self.commands[at] {
            Command::Enqueue(enqueue) => enqueue,
            Command::EnqueueOnce(enqueue, provenance) => {
                provenance.positions.extend(id.map(|id| id.position));
                enqueue
            }
            _ => unreachable!("the position is that of an enqueue"),
        };
        enqueue.sizes.push(body_size(record.body));
        let runs_before = enqueue.runs.len();
        self.publish_cost += self.open_runs.add(&mut enqueue.runs, slot, targets);
        if enqueue.runs.len() > runs_before {
            self.pending.note_queues(part.destinations());
            self.has_delays |= enqueue.runs[runs_before..].iter().any(|run| run.options.delay != Delay::None);
        }
        (slot, size)
    }

    /// Returns the position of the command that takes the message in that slot, which may be forwarded from a source.
    #[inline]
    fn enqueue_for(&mut self, slot: u32, source: Option<u64>) -> usize {
        let fits = |at: &usize| match &self.commands[*at] {
            Command::EnqueueOnce(_, provenance) => source == Some(provenance.source),
            _ => source.is_none(),
        };
        if let Some(at) = self.enqueue_at.filter(fits) {
            return at;
        }
        let enqueue = Enqueue { first_slot: slot, ..Enqueue::default() };
        self.open_runs.close();
        self.commands.push(match source {
            Some(source) => {
                Command::EnqueueOnce(enqueue, Box::new(Provenance { source, tenant: 0, positions: Vec::new() }))
            }
            None => Command::Enqueue(enqueue),
        });
        *self.enqueue_at.insert(self.commands.len() - 1)
    }

    /// Keeps the next message behind the settlements so far, which may end the life of its deduplication key.
    pub(crate) fn order_next_message(&mut self) {
        self.enqueue_at.take_if(|at| *at + 1 < self.commands.len());
    }

    /// Adds to the size with which the last message counts in its queues. Unit: bytes.
    pub(crate) fn enlarge_last(&mut self, bytes: usize) {
        if let Some(at) = self.enqueue_at
            && let Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _) = &mut self.commands[at]
            && let Some(size) = enqueue.sizes.last_mut()
        {
            *size = size.saturating_add(u32::try_from(bytes).unwrap_or(u32::MAX));
        }
    }

    /// Marks the forwarded messages as those of a virtual host, so that their receipts evict those of no other.
    pub(crate) fn set_tenant(&mut self, vhost: &[u8]) {
        for command in &mut self.commands {
            if let Command::EnqueueOnce(_, provenance) = command {
                provenance.tenant = BuildHasherDefault::<DefaultHasher>::new().hash_one(vhost);
            }
        }
    }

    /// Adds deliveries that a client is done with.
    pub(crate) fn settle(&mut self, disposition: Disposition, queue: QueueId, number: u32, range: SeqRange) {
        let open = self.commands[self.complete..].iter_mut().rev().take(JOIN_DISTANCE_MAX);
        match open.filter_map(|command| ranges_of(command, disposition, queue, number)).next() {
            Some(ranges) => ranges::add(ranges, range),
            None => self.commands.push(settle_command(disposition, queue, number, vec![range])),
        }
    }

    /// Keeps the deliveries that fail from here on from being counted.
    pub(crate) fn excuse(&mut self) {
        if !std::mem::replace(&mut self.is_excused, true) {
            self.push(Command::NodeLoss);
        }
    }

    /// Adds credit that a consumer is granted.
    pub(crate) fn credit(&mut self, queue: QueueId, number: u32, up_to: u64) {
        self.commands.push(Command::Credit { queue, number, up_to });
    }

    /// Adds credit that a consumer is granted ahead of its client.
    pub(crate) fn reserve(&mut self, queue: QueueId, number: u32, up_to: u64) {
        self.commands.push(Command::Reserve { queue, number, up_to });
    }

    /// Returns whether it only has consumers' acks and credit, and no client waits for its answers.
    pub(crate) fn only_has_acks(&self) -> bool {
        let is_ack = |command: &Command| match command {
            Command::Settle { number, .. } => *number != ConsumerKey::GET,
            Command::Credit { .. } | Command::Reserve { .. } => true,
            _ => false,
        };
        let is_awaited = self.is_awaited || self.pending.is_commit || !self.pending.expected.is_empty();
        !is_awaited && self.commands.iter().all(is_ack)
    }

    /// Returns what the chunk will weigh in flight, besides its blob. Unit: bytes.
    pub(crate) fn command_bytes(&self) -> usize {
        self.commands.iter().map(|command| command.cost() + keyed_runs(command) * KEY_BYTES).sum()
    }
}

fn keyed_runs(command: &Command) -> usize {
    let Command::Enqueue(enqueue) = command else { return 0 };
    enqueue.runs.iter().filter(|run| run.options.key.is_some()).count()
}

fn settle_command(disposition: Disposition, queue: QueueId, number: u32, ranges: Vec<SeqRange>) -> Command {
    match disposition {
        Disposition::Ack => Command::Settle { queue, number, ranges },
        Disposition::Discard => Command::Discard { queue, number, ranges },
        Disposition::Decline { failed } => Command::Decline { queue, number, ranges, failed },
        Disposition::Requeue { failed } => Command::Return { queue, number, ranges, failed },
        Disposition::Abandon => Command::Return { queue, number, ranges, failed: true },
    }
}

/// The ranges of a command that says the same of the same consumer's deliveries.
fn ranges_of(
    command: &mut Command,
    disposition: Disposition,
    queue: QueueId,
    number: u32,
) -> Option<&mut Vec<SeqRange>> {
    let (q, n, ranges) = match (command, disposition) {
        (Command::Settle { queue, number, ranges }, Disposition::Ack)
        | (Command::Return { queue, number, ranges, failed: true }, Disposition::Abandon)
        | (Command::Discard { queue, number, ranges }, Disposition::Discard) => (queue, number, ranges),
        (Command::Return { queue, number, ranges, failed }, Disposition::Requeue { failed: f }) if *failed == f => {
            (queue, number, ranges)
        }
        _ => return None,
    };
    (*q == queue && *n == number).then_some(ranges)
}
