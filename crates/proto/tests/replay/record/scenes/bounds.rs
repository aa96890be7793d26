//! Scenes that fill the bounded tables, windows and pages. No format differs in these bounds, so few formats play them.

use capabilities::DataFormat;
use queue::{
    Command, DeadLetterSource, Deduplication, EnqueueOptions, EnqueueRun, KeyedCommand, Move, NewRetained, Overflow,
    Place, QueueConfig,
};
use types::{QueueId, ShortStr};

use super::{
    A, ANN, B, BOB, C, Scene, claim, connect, decline, finish, forward, limit, plain, prepare, select, seqs,
    with_groups, with_key, with_letters, with_ttl,
};
use crate::record::{
    group::{Group, LEADER, attach, create, keyed, messages, publish, publish_with},
    text,
};

pub(super) const SCENES: &[Scene] = &[
    (DataFormat::V4, "the refusals of declined messages", refusals),
    (DataFormat::V4, "the budget of a commit's step", commit_budget),
    (DataFormat::V5, "the windows of dead letters", letter_windows),
    (DataFormat::V5, "old deduplication keys", old_keys),
    (DataFormat::V5, "the sets of consumers that have declined", declining_sets),
    (DataFormat::V5, "the columns of selectors", columns),
    (DataFormat::V5, "pages of messages", pages),
    (DataFormat::V5, "pages of retained messages and clients", keyed_pages),
    (DataFormat::V5, "the times of a queue that moves here", moving_times),
    (DataFormat::V5, "the receipts of links", receipts),
    (DataFormat::V5, "the recent commits", recent_commits),
];

const MIB: u32 = 1024 * 1024;

fn full() -> QueueConfig {
    QueueConfig { max_length: Some(0), overflow: Overflow::RejectPublish, ..plain() }
}

fn publish_sizes(queue: QueueId, sizes: Vec<u32>) -> Command {
    Command::Enqueue(messages(queue, sizes, EnqueueOptions::default()))
}

/// The last message is declined in a queue with an index.
fn refusals(g: &mut Group) {
    g.state_interval = usize::MAX;
    g.run(ANN, [create(A, plain()), attach(A, 1, 16_387), publish(A, 16_387)]);
    g.run(ANN, [decline(A, 1, 1, 16_386)]);
    g.run(ANN, [select(A, 2, "all", 0), decline(A, 1, 16_387, 16_387)]);
    g.note_state();
}

/// Each batch has a plain, a timed and a keyed message, and costs 388.
fn commit_budget(g: &mut Group) {
    let mut batch = messages(A, vec![10; 3], EnqueueOptions::default());
    let run = |(first_slot, options)| EnqueueRun { queue: A, first_slot, count: 1, options };
    batch.runs = (0..).zip([EnqueueOptions::default(), with_ttl(9000), with_key(1)]).map(run).collect();
    g.run(ANN, [create(A, plain())]);
    g.run(ANN, vec![prepare(1, batch, Vec::new()); 5]);
    for budget in [388, 389, 1 << 20] {
        g.run(ANN, [finish(1, true, budget)]);
    }
}

fn letter_windows(g: &mut Group) {
    g.run(ANN, [create(A, plain()), publish(A, 600), limit(A, 0, with_letters())]);
    g.run(LEADER, [Command::RetryDead { queue: A, ranges: seqs(1, 100) }]);
    g.run(LEADER, [Command::SettleDead { queue: A, ranges: seqs(101, 356) }]);
    g.wait(1000);
    g.run(ANN, [create(B, plain()), publish_sizes(B, vec![4 * MIB - 1, 1, 1]), limit(B, 0, with_letters())]);
    let mut letters = messages(C, vec![10; 1030], EnqueueOptions::default());
    letters.source = Some(DeadLetterSource { queue: A, numbers: (1..=1030).collect(), in_flight: Vec::new() });
    g.run(LEADER, [create(C, full()), Command::Enqueue(letters)]);
}

fn old_keys(g: &mut Group) {
    g.now = g.now.next_multiple_of(1000);
    g.run(ANN, [create(A, QueueConfig { deduplication: Some(Deduplication::new(Some(1000), Some(500))), ..plain() })]);
    g.run(ANN, (0..100).map(|key| publish_with(A, 1, with_key(key))));
    g.wait(999);
    g.now += 1;
    g.run(ANN, [Command::Touch { queue: A }]);
    g.wait(0);
}

fn declining_sets(g: &mut Group) {
    g.run(ANN, [create(A, plain()), publish(A, 66)].into_iter().chain((1..=66).map(|number| attach(A, number, 1))));
    g.run(ANN, (1..=66).map(|number| decline(A, number, 1, 1)));
}

fn columns(g: &mut Group) {
    g.run(
        ANN,
        [create(A, plain())].into_iter().chain((1..=129).map(|number| select(A, number, &number.to_string(), 0))),
    );
    g.run(BOB, [create(B, plain()), select(B, 1, &"a".repeat(1024), 0), select(B, 2, &"a".repeat(1025), 0)]);
    g.run(BOB, [Command::CloseSession]);
    g.run(BOB, [create(C, with_groups()), publish_with(C, 1, with_ttl(0))]);
    g.wait(60_000);
}

fn pages(g: &mut Group) {
    let find = |queue| Command::Find { queue, from: Place::Ready(0) };
    g.run(
        ANN,
        [create(A, plain()), publish(A, 9000), find(A), Command::Peek { queue: A, from: 0, bytes_max: 1 << 20 }],
    );
    g.run(ANN, [create(B, plain()), publish_sizes(B, vec![MIB - 1, 1, 1]), find(B)]);
    g.run(ANN, [Command::Take { queue: A, place: Place::Ready(8900) }]);
}

fn keyed_pages(g: &mut Group) {
    g.state_interval = usize::MAX;
    let retain = |slot: u32| {
        let size = if slot == 0 { MIB - 1 } else { 1 };
        NewRetained { key: text(&format!("{slot:04}")), slot: Some(slot), size, ttl_ms: None }
    };
    let notes = (0..998).map(|share| (text(&format!("s{share}")), "\x01".into())).collect();
    g.run(ANN, [connect(1, claim("a")), connect(2, claim("b")), connect(3, claim("c"))].concat());
    g.run(ANN, [keyed(A, 1, KeyedCommand::Update { notes, retained: (0..4100).map(retain).collect() })]);
    let from = || ShortStr::EMPTY;
    let pages = [
        KeyedCommand::List { from: from(), part: from(), limit: 10 },
        KeyedCommand::Scan { pattern: text("#"), from: from() },
        KeyedCommand::DeleteRetained { pattern: text("#"), from: from() },
    ];
    g.run(ANN, pages.map(|page| keyed(A, 1, page)));
    g.note_state();
}

fn moving_times(g: &mut Group) {
    for (attempt, source_time) in (1..).zip([g.now + 2001, g.now + 2000, g.now - 60_001, g.now - 60_000]) {
        let mut source = Group::new(DataFormat::V1);
        source.now = source_time;
        source.follow(g.format);
        source.run(ANN, [create(A, plain()), publish(A, 1)]);
        g.receive(attempt, source.machine.export(A).expect("the queue is there"));
        g.run(LEADER, [Move::Prepare { attempt }, Move::End { attempt, keep: false }].map(Command::Move));
    }
}

fn receipts(g: &mut Group) {
    g.state_interval = usize::MAX;
    let rejecting = || (10..138).map(QueueId);
    g.run(LEADER, rejecting().map(|queue| create(queue, full())).chain([create(A, plain())]));
    for (positions, count) in [(Vec::from_iter(0..128), 128), (vec![128], 1)] {
        let mut command = forward(A, 1, positions);
        if let Command::EnqueueOnce(enqueue, _) = &mut command {
            let run = enqueue.runs[0];
            enqueue.runs.extend(rejecting().take(count).map(|queue| EnqueueRun { queue, ..run }));
        }
        g.run(ANN, [command]);
    }
    g.now += 1;
    g.run(ANN, [forward(A, 2, (0..4100).map(|run| run * 2).collect())]);
    g.note_state();
    // The first source has been unused for a week, the second for a millisecond less.
    g.now += 7 * 24 * 60 * 60 * 1000 - 1;
    g.run(ANN, [forward(A, 3, vec![1])]);
    g.note_state();
    g.run(LEADER, (4..4100).map(|source| forward(A, source, vec![1])));
    g.note_state();
}

fn recent_commits(g: &mut Group) {
    g.state_interval = usize::MAX;
    g.run(ANN, [create(A, plain())]);
    let commit = |serial| {
        [prepare(serial, messages(A, vec![10], EnqueueOptions::default()), Vec::new()), finish(serial, true, 1)]
    };
    g.run(LEADER, (2..4100).flat_map(commit));
    g.note_state();
}
