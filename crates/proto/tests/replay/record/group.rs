//! A group whose entries are collected for a log, and short forms of the commands that most logs have.

use std::collections::BTreeMap;

use capabilities::DataFormat;
use queue::{
    At, Chunk, ChunkResult, Command, ConsumerOptions, Enqueue, EnqueueOptions, EnqueueRun, KeyedCommand, Label, Labels,
    Machine, Move, Outcome, Producer, QueueConfig,
};
use types::{MessageRef, NodeId, QueueId, SessionId, Timestamp};

use super::START;
use crate::log::{Entry, State};

/// The session of the commands that the group's leader proposes.
pub(super) const LEADER: SessionId = SessionId { node: NodeId(0), serial: 0 };

pub(super) struct Group {
    /// The state after the entries so far.
    pub(super) machine: Machine,
    /// The cluster's format.
    pub(super) format: DataFormat,
    /// The time of the next entry. Unit: milliseconds.
    pub(super) now: u64,
    /// The index of the last entry.
    pub(super) index: u64,
    /// The number of entries from one digest of the state to the next.
    pub(super) state_interval: usize,
    /// The title for the next entry.
    pub(super) scene: Option<String>,
    /// The incarnation of each node, and the number of its last chunk.
    pub(super) producers: BTreeMap<NodeId, (u64, u64)>,
    pub(super) entries: Vec<Entry>,
}

impl Group {
    pub(super) fn new(format: DataFormat) -> Self {
        let mut group = Group {
            machine: Machine::new(),
            format,
            now: START,
            index: 0,
            state_interval: 1,
            scene: None,
            producers: BTreeMap::new(),
            entries: Vec::new(),
        };
        group.follow(format);
        group
    }

    pub(super) fn is_from(&self, format: DataFormat) -> bool {
        self.format.includes(format)
    }

    /// Switches the cluster to a format, and the group with it.
    pub(super) fn follow(&mut self, format: DataFormat) {
        self.format = format;
        if let Some(command) = self.machine.command_to_follow(format) {
            self.run(LEADER, [command]);
            self.note_state();
        }
    }

    /// Returns the next chunk of a session's node.
    pub(super) fn chunk(&mut self, session: SessionId, commands: Vec<Command>) -> Chunk {
        let slots = commands.iter().map(slots_of).max().unwrap_or(0);
        if session == LEADER {
            return Chunk { commands, slots, ..Chunk::default() };
        }
        let (boot, seq) = self.producers.entry(session.node).or_insert((1, 0));
        *seq += 1;
        let producer = Producer { node: session.node, boot: *boot };
        Chunk { producer, seq: *seq, session, commands, slots, epoch: self.machine.epoch() }
    }

    /// Adds an entry with the commands of one session. Each that has messages ends a chunk.
    pub(super) fn run(&mut self, session: SessionId, commands: impl IntoIterator<Item = Command>) -> Outcome {
        let commands = Vec::from_iter(commands);
        let parts = commands.split_inclusive(|command| slots_of(command) > 0);
        let chunks: Vec<Chunk> = parts.map(|part| self.chunk(session, part.to_vec())).collect();
        self.apply(&chunks)
    }

    /// Adds an entry. The nodes of refused chunks go on as real ones do.
    pub(super) fn apply(&mut self, chunks: &[Chunk]) -> Outcome {
        self.index += 1;
        let has_sets = self.format.has(DataFormat::V3);
        let encode = if has_sets { proto::chunk::encode_with_target_sets } else { proto::chunk::encode };
        self.entries.push(Entry {
            index: self.index,
            proposed_at: self.now,
            commands: chunks.iter().map(encode).collect(),
            scene: self.scene.take(),
            ..Entry::default()
        });
        if self.entries.len().is_multiple_of(self.state_interval) {
            self.note_state();
        }
        let mut outcome = Outcome::default();
        self.machine.apply_entry(At { index: self.index, proposed_at: Timestamp(self.now) }, chunks, &mut outcome);
        for reply in &outcome.replies {
            let Producer { node, boot } = reply.producer;
            match reply.result {
                ChunkResult::Gap { expected } | ChunkResult::Outdated { expected, .. } => {
                    self.producers.insert(node, (boot, expected - 1));
                }
                ChunkResult::Fenced => _ = self.producers.insert(node, (boot + 1, 0)),
                ChunkResult::Applied(_) | ChunkResult::Duplicate => {}
            }
        }
        outcome
    }

    /// Has the last entry keep the digests of the state.
    pub(super) fn note_state(&mut self) {
        self.entries.last_mut().expect("there is an entry").state = Some(State::default());
    }

    pub(super) fn is_tick_due(&self) -> bool {
        self.machine.next_deadline().is_some_and(|deadline| deadline.0 <= self.now)
    }

    /// Lets time pass, and ticks until nothing is due.
    pub(super) fn wait(&mut self, ms: u64) {
        self.now += ms;
        for _ in 0..100 {
            self.run(LEADER, [Command::Tick]);
            if !self.is_tick_due() {
                return;
            }
        }
        panic!("ticks are still due after entry {}", self.index);
    }

    /// Returns the command that does a queue's next job. A message's group and values follow from its place in the log.
    pub(super) fn labels(&self, queue: QueueId) -> Option<Command> {
        let job = self.machine.label_job(queue)?;
        let label = |&(position, MessageRef { index, slot }): &(u64, MessageRef)| {
            let hash = index + u64::from(slot);
            let values = job.columns.iter().map(|(column, _)| (*column, hash % 3)).collect();
            Label { position, group: if job.group_key.is_some() { hash % 4 } else { 0 }, values }
        };
        let messages = job.messages.iter().map(label).collect();
        Some(Command::Label { queue, labels: Box::new(Labels { round: job.round, scan: job.scan.clone(), messages }) })
    }

    pub(super) fn label_all(&mut self, queue: QueueId) {
        while let Some(command) = self.labels(queue) {
            self.run(LEADER, [command]);
        }
    }

    /// Stages the records of a queue that moves here, and sends its state. `Prepare` comes next.
    pub(super) fn receive(&mut self, attempt: u64, export: queue::Export) {
        let runs = export.records_from(0);
        let slots = runs.iter().map(|run| run.count).sum();
        if slots > 0 {
            let stage = Move::Stage { attempt, bytes: runs.iter().map(|run| run.bytes).sum() };
            self.apply(&[Chunk { slots, commands: vec![Command::Move(stage)], ..Chunk::default() }]);
        }
        let index = self.index;
        let copy_of = |first: MessageRef, _| {
            let at = runs.iter().rposition(|run| (run.index, run.first_slot) <= (first.index, first.slot))?;
            let before: u32 = runs[..at].iter().map(|run| run.count).sum();
            Some(MessageRef { index, slot: before + first.slot - runs[at].first_slot })
        };
        let segments = export.encode(copy_of).expect("all records are staged");
        self.run(LEADER, segments.into_iter().map(|segment| Command::Move(Move::State { attempt, segment })));
    }
}

/// Returns the number of records that a command needs in its chunk.
fn slots_of(command: &Command) -> u32 {
    let sizes = match command {
        Command::Enqueue(enqueue) | Command::EnqueueOnce(enqueue, _) => enqueue.sizes.len(),
        Command::Transaction(step) => step.changes().map_or(0, |changes| changes.enqueue.sizes.len()),
        Command::Stream(stream::Command::Append(append)) => append.messages.sizes.len(),
        Command::Replace { .. } => 1,
        Command::Keyed { command, .. } => match &**command {
            KeyedCommand::Claim(claim) => claim.will.as_ref().map_or(0, |will| 1 + will.retained.iter().len()),
            KeyedCommand::Update { retained, .. } => retained.len(),
            _ => 0,
        },
        _ => 0,
    };
    sizes.try_into().expect("a chunk has few records")
}

/// Returns a session of one of three nodes.
pub(super) const fn session(serial: u64) -> SessionId {
    SessionId { node: NodeId(serial % 3 + 1), serial }
}

pub(super) fn create(queue: QueueId, config: QueueConfig) -> Command {
    Command::CreateQueue { queue, config }
}

pub(super) fn delete(queue: QueueId) -> Command {
    Command::DeleteQueue { queue, if_unused: false, if_empty: false }
}

/// Attaches a consumer that gets so many deliveries in all.
pub(super) fn attach(queue: QueueId, number: u32, initial_credit: u64) -> Command {
    Command::Attach { queue, number, options: ConsumerOptions { initial_credit, ..ConsumerOptions::default() } }
}

/// Returns messages of these sizes for one queue.
pub(super) fn messages(queue: QueueId, sizes: Vec<u32>, options: EnqueueOptions) -> Enqueue {
    let count = sizes.len().try_into().expect("a chunk has few records");
    Enqueue { sizes, runs: vec![EnqueueRun { queue, first_slot: 0, count, options }], ..Enqueue::default() }
}

pub(super) fn publish_with(queue: QueueId, count: usize, options: EnqueueOptions) -> Command {
    Command::Enqueue(messages(queue, vec![10; count], options))
}

pub(super) fn publish(queue: QueueId, count: usize) -> Command {
    publish_with(queue, count, EnqueueOptions::default())
}

pub(super) fn keyed(queue: QueueId, number: u32, command: KeyedCommand) -> Command {
    Command::Keyed { queue, number, command: Box::new(command) }
}
