//! A queue discards nothing because of an outage, a wrong clock, or a delivery that the broker has interrupted.
#![allow(clippy::unwrap_used, reason = "tests")]

use capabilities::DataFormat;
use queue::{
    Command, ConsumerOptions, DeadLetterStrategy, Delay, DelayedRetry, Machine, Offline, QueueConfig, Refusal, Reply,
};
use types::Timestamp;

#[path = "support/group.rs"]
#[allow(
    dead_code,
    unreachable_pub,
    clippy::as_conversions,
    clippy::wildcard_enum_match_arm,
    reason = "shared by tests only"
)]
mod group;

use group::*;

const HOUR: u64 = 3_600_000;
const DELETE_IF_EMPTY: Command = Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: true };

fn dead_lettering() -> QueueConfig {
    QueueConfig { dead_letter: Some(DeadLetterStrategy::AtMostOnce), ..QueueConfig::default() }
}

fn restart(group: &mut Group) {
    group.machine = Machine::restore(group.machine.snapshot()).unwrap();
}

fn exists(group: &Group) -> bool {
    group.machine.stats(QUEUE).is_some()
}

#[test]
fn an_interrupted_delivery_is_flagged_and_brings_a_message_no_closer_to_its_limit() {
    let mut group = Group::with(QueueConfig { delivery_limit: Some(1), ..QueueConfig::default() });
    let index = group.publish(1);
    for _ in 0..3 {
        group.run(attach(1, prefetch(1)));
        group.batch(me(), vec![Command::NodeLoss, Command::CloseSession]);
        restart(&mut group);
    }
    let (_, out) = group.act(attach(1, prefetch(1)));
    assert_eq!(out.deliveries[0].messages, [queue::Delivered { is_interrupted: true, ..again(index, 0, 0) }]);
    group.run(give_back(1, 1, 1, true));
    assert_eq!(group.machine.stats(QUEUE).unwrap().given_up, 0);
    group.run(give_back(1, 2, 2, true));
    assert_eq!(group.machine.stats(QUEUE).unwrap().given_up, 1);
}

#[test]
fn an_outage_does_not_count_as_unused_whether_it_is_announced_or_makes_a_tick_late() {
    for (outage_ms, command) in [(500, Command::Resume), (HOUR, Command::Resume), (HOUR, Command::Tick)] {
        let mut group = Group::with(QueueConfig { expires_ms: Some(1000), ..QueueConfig::default() });
        group.wait(400);
        group.now += outage_ms;
        group.run(command);
        group.wait(599);
        assert!(exists(&group), "{outage_ms}");
        group.wait(1);
        assert!(!exists(&group), "{outage_ms}");
    }
}

#[test]
fn a_queue_ends_by_itself_only_when_its_dead_letters_are_forwarded() {
    let expiring = QueueConfig { message_ttl_ms: Some(100), expires_ms: Some(200), ..dead_lettering() };
    let auto_delete = QueueConfig { auto_delete: true, delivery_limit: Some(0), ..dead_lettering() };
    for config in [expiring, auto_delete] {
        let mut group = Group::with(config.clone());
        group.publish(2);
        if config.auto_delete {
            group.run(attach(1, prefetch(1)));
            group.run(attach(2, prefetch(1)));
            group.run(Command::CloseSession);
        }
        group.wait(300);
        restart(&mut group);
        assert_eq!(group.machine.stats(QUEUE).unwrap().dead_letters.waiting, 2);
        assert_eq!(group.machine.next_deadline(), None, "nothing ticks meanwhile");
        assert_eq!(group.run(DELETE_IF_EMPTY), Reply::Refused(Refusal::NotEmpty));
        group.run(Command::SettleDead { queue: QUEUE, ranges: range(1, 2) });
        group.wait(0);
        assert!(!exists(&group));
    }
}

#[test]
fn lifetimes_begin_by_the_later_of_two_clocks() {
    let mut group =
        Group::with(QueueConfig { message_ttl_ms: Some(100), expires_ms: Some(500), ..QueueConfig::default() });
    let latest = Timestamp(group.now + HOUR);
    group.batch(me(), vec![Command::DoubtClock { latest }, publish(&[QUEUE], 1)]);
    group.wait(HOUR + 99);
    assert_eq!(group.ready(QUEUE), 1);
    group.wait(1);
    assert_eq!(group.machine.stats(QUEUE).unwrap().expired, 1);
    group.publish(1);
    group.wait(100);
    assert_eq!(group.machine.stats(QUEUE).unwrap().expired, 2, "the doubt was only of that entry");
}

fn doubt(group: &Group) -> Command {
    Command::DoubtClock { latest: Timestamp(group.now + HOUR) }
}

fn delayed(delay: Delay) -> Command {
    let Command::Enqueue(mut enqueue) = publish(&[QUEUE], 1) else { unreachable!() };
    enqueue.runs[0].options.delay = delay;
    Command::Enqueue(enqueue)
}

#[test]
fn a_delayed_message_gets_its_whole_time_to_live_however_the_clock_jumps() {
    for (is_due_in_doubt, is_absolute) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut group = Group::with(QueueConfig { message_ttl_ms: Some(1000), ..QueueConfig::default() });
        group.run(delayed(if is_absolute { Delay::Until(Timestamp(group.now + 100)) } else { Delay::For(100) }));
        if is_due_in_doubt {
            group.now += 100;
            group.batch(me(), vec![doubt(&group), Command::Tick]);
        }
        group.wait(HOUR);
        group.wait(999);
        assert_eq!(group.ready(QUEUE), 1);
        group.wait(1);
        assert_eq!(group.machine.stats(QUEUE).unwrap().expired, 1);
    }
}

#[test]
fn a_delay_begins_by_the_later_of_two_clocks_and_a_retry_by_the_earlier() {
    let delayed_retry = Some(DelayedRetry { min_ms: 100, ..DelayedRetry::default() });
    let mut group = Group::with(QueueConfig { delayed_retry, ..QueueConfig::default() });
    group.publish(1);
    group.run(attach(1, prefetch(1)));
    group.batch(me(), vec![doubt(&group), Command::CloseSession, delayed(Delay::For(100))]);
    group.wait(100);
    assert_eq!(group.ready(QUEUE), 1);
    group.wait(HOUR - 1);
    assert_eq!(group.ready(QUEUE), 1);
    group.wait(1);
    assert_eq!(group.ready(QUEUE), 2);
}

#[test]
fn a_consumer_timeout_begins_by_the_later_of_two_clocks() {
    let mut group = Group::new();
    group.run(attach(1, ConsumerOptions { timeout_ms: Some(100), ..prefetch(2) }));
    group.batch(me(), vec![doubt(&group), publish(&[QUEUE], 1)]);
    group.publish(1);
    restart(&mut group);
    assert_eq!(group.wait(HOUR + 99).cancelled, []);
    assert_eq!(group.wait(1).cancelled.len(), 1);
}

#[test]
fn a_purge_takes_delayed_messages_from_format_5_on() {
    for (mut group, purged) in [(Group::in_format(DataFormat::V4), 0), (Group::new(), 3)] {
        let Command::Enqueue(mut enqueue) = publish(&[QUEUE], 3) else { unreachable!() };
        enqueue.runs[0].options.delay = Delay::For(HOUR);
        group.run(Command::Enqueue(enqueue));
        assert_eq!(group.run(Command::Purge { queue: QUEUE }), Reply::Purged { messages: purged });
        assert_eq!(group.machine.live_messages(), 3 - purged);
    }
}

#[test]
fn a_queue_is_not_empty_while_another_session_holds_a_message() {
    let mut group = Group::new();
    group.publish(1);
    group.run(attach(1, prefetch(1)));
    assert_eq!(group.act_as(session(2, 1), DELETE_IF_EMPTY).0, Reply::Refused(Refusal::NotEmpty));
    assert_eq!(group.run(DELETE_IF_EMPTY), Reply::Deleted { messages: 0 });
}

#[test]
fn messages_for_an_offline_session_are_counted_as_discarded() {
    let mut group = Group::with(QueueConfig { offline: Offline::DropAll, ..QueueConfig::default() });
    group.publish(3);
    restart(&mut group);
    let stats = group.machine.stats(QUEUE).unwrap();
    assert_eq!((stats.published(), stats.held(), stats.unconsumed(), stats.offline), (3, 0, 3, 3));
}

#[test]
fn a_queue_outlasts_a_slow_commit_that_publishes_to_it() {
    use queue::{Changes, Finish, TransactionHeader, TransactionStep};

    for is_commit in [true, false] {
        let mut group = Group::with(QueueConfig { expires_ms: Some(600), ..QueueConfig::default() });
        let Command::Enqueue(enqueue) = publish(&[QUEUE], 1) else { unreachable!() };
        let prepare = TransactionStep::Prepare(TransactionHeader::default(), Changes { enqueue, ..Changes::default() });
        group.entry(&[queue::Chunk { slots: 1, ..chunk(me(), vec![prepare.into()]) }]);
        group.wait(900);
        restart(&mut group);
        let finish = Finish { is_commit, queues: vec![QUEUE], budget: 100, ..Finish::default() };
        group.run(TransactionStep::Finish(finish).into());
        group.wait(599);
        assert_eq!(group.machine.stats(QUEUE).map(|stats| stats.ready), is_commit.then_some(1));
        group.wait(1);
        assert!(!exists(&group));
    }
}
