//! No message holds up the others for ever, and none is starved by a priority that nobody has asked for.
#![allow(clippy::unwrap_used, reason = "tests")]

use capabilities::DataFormat;
use queue::{Command, Enqueue, EnqueueOptions, EnqueueRun, Machine, QueueConfig};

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

fn quorum() -> QueueConfig {
    QueueConfig { is_quorum: true, ..QueueConfig::default() }
}

fn restart(group: &mut Group) {
    group.machine = Machine::restore(group.machine.snapshot()).unwrap();
}

/// Publishes messages with these priorities, and returns the numbers of those that are then delivered.
fn order(config: QueueConfig, priorities: &[Option<u8>]) -> Vec<u64> {
    let mut group = Group::with(config);
    let first = group.index + 1;
    for priority in priorities {
        let options = EnqueueOptions { priority: *priority, ..EnqueueOptions::default() };
        let runs = vec![EnqueueRun { queue: QUEUE, first_slot: 0, count: 1, options }];
        group.run(Command::Enqueue(Enqueue { sizes: vec![10], runs, ..Enqueue::default() }));
        restart(&mut group);
    }
    let (_, out) = group.act(attach(1, prefetch(100)));
    out.deliveries[0].messages.iter().map(|delivered| delivered.message.index - first).collect()
}

#[test]
fn priority_zero_and_none_stay_in_order_in_a_classic_queue() {
    let classic = QueueConfig::default;
    assert_eq!(order(classic(), &[Some(0), None, Some(0), None, Some(9)]), [4, 0, 1, 2, 3]);
    assert_eq!(order(classic(), &[None, Some(0), None, Some(9)]), [3, 0, 1, 2]);
    assert_eq!(order(QueueConfig { max_length: Some(2), ..classic() }, &[None, None, Some(0)]), [1, 2]);
    assert_eq!(order(quorum(), &[Some(0), None]), [1, 0]);
}

#[test]
fn a_program_with_only_one_of_them_keeps_its_priorities() {
    assert_eq!(order(QueueConfig::default(), &[Some(4), Some(0), Some(1), Some(4)]), [0, 3, 2, 1]);
    assert_eq!(order(QueueConfig::default(), &[Some(1), None, Some(5)]), [2, 1, 0]);
}

#[test]
fn neither_an_upgrade_nor_a_policy_lets_a_message_overtake_priority_zero() {
    let mut group = Group::in_format(DataFormat::V4);
    let options = EnqueueOptions { priority: Some(0), ..EnqueueOptions::default() };
    let runs = vec![EnqueueRun { queue: QUEUE, first_slot: 0, count: 1, options }];
    group.run(Command::Enqueue(Enqueue { sizes: vec![10], runs, ..Enqueue::default() }));
    group.run(Command::AdoptFormat(DataFormat::V5));
    group.publish(1);
    let config = QueueConfig { max_priority: Some(0), is_priority_by_policy: true, ..QueueConfig::default() };
    group.run(Command::ConfigureQueue { queue: QUEUE, config });
    group.publish(1);
    let (_, out) = group.act(attach(1, prefetch(100)));
    assert!(out.deliveries[0].messages.is_sorted_by_key(|delivered| delivered.message.index));
}

/// Returns how often the first of two messages is delivered before the second, up to ten times.
fn deliveries_before_the_next(config: QueueConfig, failed: bool) -> u64 {
    let mut group = Group::with(config);
    group.publish(2);
    group.run(attach(1, prefetch(1)));
    let is_passed = |seq: &u64| {
        restart(&mut group);
        let (_, out) = group.act(give_back(1, *seq, *seq, failed));
        group.machine.check().unwrap();
        out.deliveries[0].messages[0].message.slot == 1
    };
    (1..10).find(is_passed).unwrap_or(10)
}

#[test]
fn others_pass_a_message_that_keeps_coming_back_to_a_quorum_queue_without_a_limit_or_an_order() {
    for failed in [false, true] {
        assert_eq!(deliveries_before_the_next(quorum(), failed), 4);
        for config in [
            QueueConfig::default(),
            QueueConfig { delivery_limit: Some(20), ..quorum() },
            QueueConfig { single_active_consumer: true, ..quorum() },
        ] {
            assert_eq!(deliveries_before_the_next(config, failed), 10);
        }
    }
}
