//! Scenes of large commands, which format 4 does at once and format 5 in steps (ADR 0081).
//!
//! A snapshot of many single messages is slow, so these scenes take few.

use capabilities::DataFormat;
use queue::{Command, Deduplication, Overflow, QueueConfig, Retention};
use types::QueueId;

use super::{A, ANN, B, BOB, C, Scene, delayed, limit, plain, seqs, with_groups, with_letters};
use crate::record::group::{Group, LEADER, attach, create, delete, publish, publish_with, session};

pub(super) const SCENES: &[Scene] = &[
    (DataFormat::V4, "sessions that end in many queues", closing),
    (DataFormat::V4, "consumers that give up many messages", giving_up),
    (DataFormat::V4, "deliveries and returns with labels", labelled_deliveries),
    (DataFormat::V4, "releasing many messages", releasing),
    (DataFormat::V4, "a purge beside many labels or keys", purging),
    (DataFormat::V4, "many labelled messages that die", dying_labels),
];

/// Returns commands that use up the budget of their entry, in a queue of their own.
fn use_up_budget(queue: u64) -> [Command; 3] {
    let queue = QueueId(queue);
    [create(queue, plain()), publish(queue, 50_001), limit(queue, 1, plain())]
}

fn closing(g: &mut Group) {
    let queues = || (1..=900).map(QueueId);
    g.run(ANN, queues().flat_map(|queue| [create(queue, plain()), attach(queue, 1, 1)]));
    g.run(ANN, [publish(A, 1), publish(QueueId(899), 1), publish(QueueId(900), 1)]);
    g.run(LEADER, [Command::NodeLoss, Command::NodeDown { node: ANN.node, boot: 1, sessions_up_to: ANN.serial }]);
    g.producers.insert(ANN.node, (2, 0));
    g.run(BOB, [Command::Get { queue: QueueId(900), no_ack: true }]);
    g.wait(0);
    for (client, count) in [(session(5), 16), (session(6), 17)] {
        g.run(client, queues().take(count).map(|queue| attach(queue, 1, 0)));
        g.run(client, use_up_budget(1000 + client.serial).into_iter().chain([Command::CloseSession]));
    }
}

fn giving_up(g: &mut Group) {
    let rejecting = QueueConfig { max_length: Some(2000), overflow: Overflow::RejectPublish, ..plain() };
    for (queue, config, count) in [(A, plain(), 1000), (B, with_letters(), 1001), (C, rejecting, 3500)] {
        g.run(
            ANN,
            [create(queue, config), attach(queue, 1, count), publish(queue, count.try_into().expect("it is small"))],
        );
    }
    let give_up = [
        Command::Return { queue: A, number: 1, ranges: seqs(1, 1000), failed: true },
        Command::Discard { queue: B, number: 1, ranges: seqs(1, 1001) },
        Command::Settle { queue: C, number: 1, ranges: seqs(1, 3500) },
    ];
    g.run(ANN, use_up_budget(9).into_iter().chain(give_up).chain([publish(C, 1)]));
    g.wait(0);
}

fn labelled_deliveries(g: &mut Group) {
    g.run(ANN, [create(A, with_groups()), publish(A, 1400)]);
    g.label_all(A);
    g.run(ANN, [attach(A, 1, 1300)]);
    g.wait(0);
    let all = Command::Return { queue: A, number: 1, ranges: seqs(1, 1300), failed: false };
    g.run(ANN, use_up_budget(9).into_iter().chain([all]));
    g.wait(0);
}

fn releasing(g: &mut Group) {
    let fill = |g: &mut Group, queue| _ = g.run(ANN, [publish(queue, 120_000)]);
    for (queue, command) in [(A, Command::Purge { queue: A }), (B, delete(B))] {
        g.run(ANN, [create(queue, plain())]);
        fill(g, queue);
        g.run(ANN, [command]);
        g.wait(0);
    }
    let (stream, retention) = (QueueId(9), Retention { age_ms: None, bytes: None, segment_bytes: 1000 });
    g.run(ANN, [Command::Stream(stream::Command::Create { stream, first_offset: 0, retention })]);
    fill(g, stream);
    g.run(ANN, [delete(stream)]);
    g.wait(0);
    g.state_interval = usize::MAX;
    g.run(ANN, [create(C, QueueConfig { max_length: Some(1), ..with_letters() })]);
    fill(g, C);
    g.state_interval = 1;
    g.run(ANN, [Command::Purge { queue: C }]);
    g.wait(0);
}

/// While the purge goes on, a new message is not delivered.
fn purging(g: &mut Group) {
    g.state_interval = usize::MAX;
    let with_keys = QueueConfig { deduplication: Some(Deduplication::WhileQueued), ..plain() };
    let purge = |queue| [Command::Purge { queue }, publish(queue, 1), Command::Get { queue, no_ack: true }];
    for (queue, count) in [(A, 16_384), (B, 16_385)] {
        let credit = u64::try_from(count).expect("it is small");
        g.run(ANN, [create(queue, with_keys.clone()), attach(queue, 1, credit), publish(queue, count + 200)]);
        g.run(ANN, use_up_budget(10 + queue.0).into_iter().chain(purge(queue)));
        g.run(ANN, [delete(queue)]);
    }
    g.run(ANN, [create(C, with_groups()), publish_with(C, 16_385, delayed())]);
    g.run(ANN, purge(C));
    g.run(LEADER, [Command::Tick]);
    g.note_state();
}

/// The survivors lose their labels if too many others die at once. From format 5 on they keep them beside too many deliveries.
fn dying_labels(g: &mut Group) {
    g.state_interval = usize::MAX;
    let (is_bounded, mut left) = (g.is_from(DataFormat::V5), 2 * 16_385 + 5);
    g.run(ANN, [create(A, with_groups()), publish(A, left.try_into().expect("it is small"))]);
    g.label_all(A);
    if !is_bounded {
        g.run(ANN, [attach(A, 1, 16_385)]);
        left -= 16_385;
    }
    for count in if is_bounded { &[16_384, 16_385][..] } else { &[16_385] } {
        left -= count;
        g.run(LEADER, [limit(A, left, with_groups())]);
    }
}
