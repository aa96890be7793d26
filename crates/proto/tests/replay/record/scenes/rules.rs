//! Small scenes in which the formats differ.

use capabilities::DataFormat;
use queue::{
    Claim, Command, ConsumerOptions, Deduplication, EnqueueOptions, EnqueueRun, KeyedCommand, NewWill, Offline,
    Overflow, QueueConfig, SessionUser, Settlement, SettlementKind,
};
use types::ConsumerKey;

use super::{
    A, ANN, B, BOB, C, Scene, claim, connect, decline, delayed, finish, forward, limit, plain, prepare, select, seqs,
    with_key, with_letters, with_ttl,
};
use crate::record::{
    group::{Group, LEADER, attach, create, keyed, messages, publish, publish_with},
    text,
};

pub(super) const SCENES: &[Scene] = &[
    (DataFormat::V1, "a purge of delayed messages", purge_delayed),
    (DataFormat::V1, "deleting a queue if it is empty", delete_if_empty),
    (DataFormat::V1, "priority 0 beside no priority", priorities),
    (DataFormat::V1, "a consumer timeout", consumer_timeout),
    (DataFormat::V1, "arrival times", arrivals),
    (DataFormat::V1, "a late tick", late_tick),
    (DataFormat::V1, "an expiry with dead letters", expiry_with_letters),
    (DataFormat::V1, "a message that keeps coming back", returns),
    (DataFormat::V1, "the work of an entry", entry_work),
    (DataFormat::V1, "the work of a tick", tick_work),
    (DataFormat::V1, "a wide fan-out", fan_out),
    (DataFormat::V3, "takeovers of a client id", takeovers),
    (DataFormat::V3, "a lease that evicts", evicting_lease),
    (DataFormat::V3, "the tenant of a link", tenant),
    (DataFormat::V4, "an eviction, and the loss of a node", interruptions),
    (DataFormat::V4, "counts of messages that are not stored", unstored),
    (DataFormat::V4, "equal keys in a commit", equal_keys),
    (DataFormat::V4, "a slow commit", slow_commit),
    (DataFormat::V4, "many declined messages", many_declined),
    (DataFormat::V5, "delays while clocks disagree", doubted_delays),
    (DataFormat::V6, "parked messages", parking),
];

fn parking(g: &mut Group) {
    let at_limit = QueueConfig { delivery_limit: Some(0), parks_at_limit: true, ..plain() };
    g.run(ANN, [create(A, at_limit), attach(A, 1, 3), publish(A, 3)]);
    g.run(ANN, [Command::Return { queue: A, number: 1, ranges: seqs(1, 3), failed: true }]);
    let place = queue::Place::Parked(queue::ParkedPlace { key: 2, ..queue::ParkedPlace::FIRST });
    g.run(BOB, [Command::Find { queue: A, from: queue::Place::Ready(0) }, Command::Take { queue: A, place }]);
    g.run(BOB, [Command::CloseSession]);
    let parking = QueueConfig { dead_letter: Some(queue::DeadLetterStrategy::Park), ..plain() };
    g.run(LEADER, [limit(A, 3, parking.clone())]);
    g.run(LEADER, [Command::ParkDead { queue: A, ranges: seqs(4, 5), cause: queue::ParkCause::Refused }]);
    g.run(LEADER, [limit(A, 2, parking), Command::TryParked { queue: A }]);
}

fn doubted_delays(g: &mut Group) {
    let doubt = Command::DoubtClock { latest: types::Timestamp(g.now + 5000) };
    g.run(ANN, [doubt, create(A, plain()), publish_with(A, 1, delayed())]);
    g.run(ANN, [create(B, QueueConfig { message_ttl_ms: Some(1000), ..plain() }), publish_with(B, 1, delayed())]);
    g.wait(62_000);
    g.wait(5000);
}

fn purge_delayed(g: &mut Group) {
    g.run(ANN, [create(A, plain()), publish_with(A, 5, delayed())]);
    g.run(ANN, [Command::Purge { queue: A }]);
    g.wait(60_000);
    g.run(ANN, [attach(A, 1, 10)]);
}

fn delete_if_empty(g: &mut Group) {
    g.run(ANN, [create(A, plain()), attach(A, 1, 1), publish(A, 1)]);
    g.run(BOB, [Command::DeleteQueue { queue: A, if_unused: false, if_empty: true }]);
}

fn priorities(g: &mut Group) {
    let with = |priority| publish_with(A, 1, EnqueueOptions { priority, ..EnqueueOptions::default() });
    g.run(ANN, [create(A, plain()), with(Some(0)), with(None), with(Some(30)), with(Some(31)), with(Some(32))]);
    g.run(ANN, [attach(A, 1, 10)]);
}

fn consumer_timeout(g: &mut Group) {
    let options = ConsumerOptions { prefetch: 1, timeout_ms: Some(100), ..ConsumerOptions::default() };
    g.run(ANN, [create(A, plain()), Command::Attach { queue: A, number: 1, options }, publish(A, 1)]);
    g.wait(101);
}

/// The old marks are thinned, and those of fetched messages are dropped.
fn arrivals(g: &mut Group) {
    g.run(ANN, [create(A, plain()), publish(A, 1)]);
    for ms in [999, 1, 1000, 1000, 1000] {
        g.now += ms;
        g.run(ANN, [publish(A, 1), Command::Get { queue: A, no_ack: true }]);
    }
    g.state_interval = 5;
    for step in 0..150 {
        g.now += 1000 + step % 7 * 100;
        g.run(ANN, [publish(A, 1)]);
    }
}

fn late_tick(g: &mut Group) {
    for (queue, late_ms) in [(A, 1000), (B, 1001)] {
        g.run(ANN, [create(queue, QueueConfig { expires_ms: Some(2000), ..plain() })]);
        g.wait(2000 + late_ms);
    }
}

fn expiry_with_letters(g: &mut Group) {
    g.run(ANN, [create(A, QueueConfig { expires_ms: Some(500), ..with_letters() }), publish_with(A, 2, with_ttl(100))]);
    g.wait(500);
    g.run(LEADER, [Command::SettleDead { queue: A, ranges: seqs(1, 2) }]);
    g.wait(1);
}

fn returns(g: &mut Group) {
    let config = QueueConfig { is_quorum: g.is_from(DataFormat::V5), ..plain() };
    let options = ConsumerOptions { prefetch: 1, ..ConsumerOptions::default() };
    g.run(ANN, [create(A, config), Command::Attach { queue: A, number: 1, options }, publish(A, 2)]);
    for seq in 1..=5 {
        g.run(ANN, [Command::Return { queue: A, number: 1, ranges: seqs(seq, seq), failed: true }]);
    }
}

/// The commands and the tick after the new limit find no budget left.
fn entry_work(g: &mut Group) {
    g.run(ANN, [create(A, plain()), create(B, plain()), publish(A, 75_000), publish_with(B, 3, with_ttl(100))]);
    g.now += 100;
    g.run(LEADER, [limit(A, 1, plain()), Command::Inspect { queue: A }, Command::Tick]);
    g.wait(0);
}

/// The first tick also meets a deadline that is too early. A snapshot has the true one, so none is taken before that tick.
fn tick_work(g: &mut Group) {
    g.run(ANN, [create(A, plain()), create(B, plain()), create(C, plain()), publish_with(B, 25_000, with_ttl(200))]);
    g.state_interval = usize::MAX;
    g.run(ANN, [publish_with(A, 1, with_ttl(100)), Command::Get { queue: A, no_ack: true }]);
    g.state_interval = 1;
    g.wait(200);
    g.run(ANN, [publish_with(C, 65_000, with_ttl(100)), publish(C, 1)]);
    g.now += 100;
    g.run(ANN, [Command::Get { queue: C, no_ack: true }]);
    g.wait(0);
}

/// From format 3 on, the chunk names its queues in sets.
fn fan_out(g: &mut Group) {
    let queues = || (1..=32).map(types::QueueId);
    let mut enqueue = messages(A, vec![10; 16], EnqueueOptions::default());
    let run = |queue, first_slot| EnqueueRun { queue, first_slot, count: 1, options: with_ttl(9000) };
    enqueue.runs = queues().flat_map(|queue| (0..16).map(move |slot| run(queue, slot))).collect();
    g.run(ANN, queues().map(|queue| create(queue, plain())).chain([Command::Enqueue(enqueue)]));
}

fn takeovers(g: &mut Group) {
    let will = Some(NewWill { size: 5, ..NewWill::default() });
    let user = Some(SessionUser { name: text("ann"), will_key: text("gone") });
    g.run(ANN, connect(1, Claim { will, user, ..claim("lamp") }));
    g.run(
        ANN,
        [keyed(A, 1, KeyedCommand::Update { notes: vec![(text("sa/b"), "\x01".into())], retained: Vec::new() })],
    );
    let waiting = Claim { is_clean: true, awaited_nodes: vec![ANN.node], wait_ms: 9000, ..claim("lamp") };
    g.run(BOB, connect(1, waiting.clone()));
    g.run(ANN, [Command::CloseSession]);
    // The will is not routed.
    for (number, ms) in [(2, 999), (3, 1)] {
        g.now += ms;
        g.run(BOB, connect(number, waiting.clone()));
    }
    g.run(BOB, [Command::CloseSession]);
    for ms in [14_999, 1] {
        g.wait(ms);
    }
}

fn evicting_lease(g: &mut Group) {
    g.run(ANN, [create(A, QueueConfig { delivery_limit: Some(0), ..plain() }), attach(A, 1, 1), publish(A, 1)]);
    g.run(BOB, [attach(A, 1, 1), Command::Lease { queue: A, number: 1, ms: 500, evicts: true, holder: Some(3) }]);
}

fn tenant(g: &mut Group) {
    g.run(ANN, [create(A, plain()), forward(A, 1, vec![1])]);
}

fn interruptions(g: &mut Group) {
    let options = ConsumerOptions { exclusive: true, prefetch: 1, ..ConsumerOptions::default() };
    g.run(ANN, [create(A, plain()), Command::Attach { queue: A, number: 1, options }, publish(A, 1)]);
    g.run(BOB, [Command::Evict { queue: A }]);
    g.run(ANN, [create(B, plain()), attach(B, 2, 1), publish(B, 1)]);
    g.run(ANN, [Command::NodeLoss, Command::CloseSession]);
}

fn unstored(g: &mut Group) {
    g.run(ANN, [create(A, QueueConfig { offline: Offline::DropAll, ..plain() }), publish(A, 2)]);
    let config = QueueConfig { deduplication: Some(Deduplication::WhileQueued), ..plain() };
    g.run(ANN, [create(B, config), publish_with(B, 2, with_key(1))]);
    g.run(LEADER, [Command::ConfigureQueue { queue: B, config: plain() }]);
}

fn equal_keys(g: &mut Group) {
    let deduplication = Some(Deduplication::WhileQueued);
    g.run(
        ANN,
        [create(A, QueueConfig { deduplication, max_length: Some(9), overflow: Overflow::RejectPublish, ..plain() })],
    );
    let mut enqueue = messages(A, vec![10; 3], with_key(1));
    enqueue.runs =
        vec![EnqueueRun { count: 2, ..enqueue.runs[0] }, EnqueueRun { first_slot: 2, count: 1, ..enqueue.runs[0] }];
    g.run(ANN, [prepare(1, enqueue, Vec::new())]);
    g.run(ANN, [finish(1, true, 1 << 20)]);
}

/// The single active consumer loses the delivery that the commit acknowledges.
fn slow_commit(g: &mut Group) {
    let config = QueueConfig { expires_ms: Some(5000), single_active_consumer: true, ..plain() };
    g.run(ANN, [create(A, config), attach(A, 1, 1), publish(A, 2)]);
    let consumer = ConsumerKey { session: ANN, number: 1 };
    let settlement = Settlement { queue: A, consumer, kind: SettlementKind::Settle, ranges: seqs(1, 1) };
    g.run(ANN, [prepare(2, messages(A, vec![10], EnqueueOptions::default()), vec![settlement])]);
    g.run(ANN, [Command::CloseSession]);
    g.run(BOB, [attach(A, 1, 5)]);
    g.run(BOB, [Command::CloseSession]);
    g.now += 800;
    g.run(LEADER, [finish(2, true, 1 << 20)]);
}

fn many_declined(g: &mut Group) {
    g.state_interval = usize::MAX;
    g.run(ANN, [create(A, plain()), select(A, 1, "all", 1023), publish(A, 1025)]);
    g.label_all(A);
    g.wait(0);
    for (first, last) in [(1, 1023), (1024, 1024)] {
        g.run(ANN, [decline(A, 1, first, last), Command::Credit { queue: A, number: 1, up_to: last + 1 }]);
    }
    g.note_state();
}
