//! Logs of written scenes, for the rules and limits that random commands do not reach.
//!
//! A scene runs in each format that has its commands, so one log shows the old rule and another the new one. A scene for a limit
//! goes just to it and just beyond it.

mod bounds;
mod rules;
mod steps;
mod switches;

use capabilities::DataFormat;
use queue::{Command, DeadLetterStrategy, DeduplicationKey, EnqueueOptions, Grouping, QueueConfig};
use types::{QueueId, SeqRange, SessionId};

pub(super) use self::switches::write_missing as write_missing_switches;
use super::{
    group::{Group, LEADER, delete, session},
    text,
};
use crate::log::{Entry, write_if_missing};

/// The first format in which a scene is played, its title, and its entries.
type Scene = (DataFormat, &'static str, fn(&mut Group));

const A: QueueId = QueueId(1);
const B: QueueId = QueueId(2);
const C: QueueId = QueueId(3);
const ANN: SessionId = session(1);
const BOB: SessionId = session(2);

pub(super) fn write_missing(format: DataFormat) {
    let logs = [("rules", rules::SCENES), ("steps", steps::SCENES), ("bounds", bounds::SCENES)];
    for (name, scenes) in logs {
        let scenes: Vec<&Scene> = scenes.iter().filter(|(first, ..)| format.includes(*first)).collect();
        if !scenes.is_empty() {
            write_if_missing::<queue::Machine>(&format!("{format}-{name}"), || play(format, &scenes));
        }
    }
}

/// Each scene finds a group without queues.
fn play(format: DataFormat, scenes: &[&Scene]) -> Vec<Entry> {
    let mut group = Group::new(format);
    for (_, title, scene) in scenes {
        group.scene = Some((*title).to_owned());
        group.state_interval = 1;
        scene(&mut group);
        group.state_interval = usize::MAX;
        group.run(LEADER, Vec::from_iter(group.machine.queues().map(delete)));
        group.wait(0);
        group.run(LEADER, [Command::Forget { queues: group.machine.ended().collect() }]);
        group.note_state();
    }
    group.entries
}

fn plain() -> QueueConfig {
    QueueConfig::default()
}

fn with_letters() -> QueueConfig {
    QueueConfig { dead_letter: Some(DeadLetterStrategy::AtLeastOnce), ..plain() }
}

fn with_groups() -> QueueConfig {
    QueueConfig {
        grouping: Some(Box::new(Grouping { key: text("group-id"), is_ordered: false, is_fair: true })),
        ..plain()
    }
}

fn limit(queue: QueueId, max_length: u64, config: QueueConfig) -> Command {
    Command::ConfigureQueue { queue, config: QueueConfig { max_length: Some(max_length), ..config } }
}

fn with_key(key: u64) -> EnqueueOptions {
    EnqueueOptions { key: DeduplicationKey::from_halves([1, key]), ..EnqueueOptions::default() }
}

fn with_ttl(ms: u64) -> EnqueueOptions {
    EnqueueOptions { ttl_ms: Some(ms), ..EnqueueOptions::default() }
}

fn delayed() -> EnqueueOptions {
    EnqueueOptions { delay: queue::Delay::For(60_000), ..EnqueueOptions::default() }
}

fn seqs(first: u64, last: u64) -> Vec<SeqRange> {
    vec![SeqRange { first, last }]
}

fn decline(queue: QueueId, number: u32, first: u64, last: u64) -> Command {
    Command::Decline { queue, number, ranges: seqs(first, last), failed: false }
}

/// Attaches a consumer whose selector takes all messages.
fn select(queue: QueueId, number: u32, column: &str, initial_credit: u64) -> Command {
    let selector = Box::new(queue::Selector { column: column.to_owned().into(), values: vec![0, 1, 2] });
    let options = queue::ConsumerOptions { initial_credit, ..queue::ConsumerOptions::default() };
    Command::AttachSelective { queue, number, options, selector }
}

fn claim(id: &str) -> queue::Claim {
    let quota = queue::Quota { messages: 10_000, bytes: 1 << 30 };
    queue::Claim { id: text(id), expiry_ms: 5000, quota, ..queue::Claim::default() }
}

/// Returns the commands with which a client connects.
fn connect(number: u32, claim: queue::Claim) -> [Command; 3] {
    use super::group::{attach, create, keyed};
    [create(A, plain()), attach(A, number, 0), keyed(A, number, queue::KeyedCommand::Claim(claim))]
}

fn transaction(serial: u64) -> queue::TransactionId {
    queue::TransactionId { node: ANN.node, serial }
}

fn prepare(serial: u64, enqueue: queue::Enqueue, settlements: Vec<queue::Settlement>) -> Command {
    let groups = vec![types::GroupId(1)];
    let header = queue::TransactionHeader { id: transaction(serial), groups, generation: 0, timeout_ms: 9000 };
    queue::TransactionStep::Prepare(header, queue::Changes { enqueue, settlements, required: Vec::new() }).into()
}

fn finish(serial: u64, is_commit: bool, budget: usize) -> Command {
    let finish = queue::Finish { id: transaction(serial), is_commit, queues: vec![A], budget, keeps_locks: false };
    queue::TransactionStep::Finish(finish).into()
}

/// Returns messages that a link forwards to one queue.
fn forward(queue: QueueId, source: u64, positions: Vec<u64>) -> Command {
    let enqueue = super::group::messages(queue, vec![10; positions.len()], EnqueueOptions::default());
    Command::EnqueueOnce(enqueue, Box::new(queue::Provenance { source, tenant: 7, positions }))
}
