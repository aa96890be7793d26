//! The work for a delivery from an index does not grow with the backlog, the groups or the selectors.

use bytes::Bytes;
use types::MessageRef;

use super::*;
use crate::{Grouping, Label, Labels, Selector};

/// The deliveries whose steps are counted.
const DELIVERIES: u64 = 300;

/// Returns the smaller size of a test. Ten times `full` is the size that `docs/dev/MEASUREMENTS.md` reports.
fn size(quick: u64, full: u64) -> u64 {
    if std::env::var_os("QUORATE_FULL_SIZES").is_some() { full } else { quick }
}

/// Returns a number that fills 64 bits, as hashes do: smaller ones would be packed into less memory.
pub(super) fn hash(key: u64) -> u64 {
    scattered(key + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

impl Group {
    fn grouped(is_ordered: bool, is_fair: bool) -> Self {
        let grouping = Some(Box::new(Grouping { is_ordered, is_fair, ..Grouping::default() }));
        Group::new(QueueConfig { grouping, ..QueueConfig::default() })
    }

    /// Publishes messages and does the leader's jobs. `key` gives the group, and the value in each column, for a position.
    pub(super) fn publish_labelled(&mut self, count: u64, key: impl Fn(u64) -> u64) {
        self.publish(count, |_| EnqueueOptions::default());
        while let Some(job) = self.machine.label_job(QUEUE) {
            let label = |&(position, _): &(u64, MessageRef)| Label {
                position,
                group: job.group_key.as_ref().map_or(0, |_| hash(key(position))),
                values: job.columns.iter().map(|(column, _)| (*column, hash(key(position)))).collect(),
            };
            let messages = job.messages.iter().map(label).collect();
            let labels = Box::new(Labels { round: job.round, scan: job.scan, messages });
            self.run(0, Command::Label { queue: QUEUE, labels });
        }
    }
}

/// Builds a queue of both sizes, and compares the steps for one more message. `next` publishes that, and returns the session
/// that then has one to acknowledge. `bytes_max` bounds the memory for each ready message.
#[track_caller]
fn assert_flat(size: u64, bytes_max: u64, build: impl Fn(u64) -> Group, next: impl Fn(&mut Group, u64) -> u64) {
    let [small, large] = [size, 10 * size].map(|size| {
        let (mut group, cost) = Cost::of(|| build(size));
        let bytes = cost.retained_bytes / group.stats().ready;
        let steps = steps::count(|| {
            for round in 0..DELIVERIES {
                let serial = next(&mut group, scattered(round) % size);
                group.run(serial, Command::Settle { queue: QUEUE, number: 1, ranges: everything() });
            }
        });
        assert_eq!(group.stats().settled, DELIVERIES);
        println!("size {size}: {} steps for a delivery, {bytes} bytes for a message", steps / DELIVERIES);
        assert!(bytes <= bytes_max, "{bytes} bytes for a message at {size}");
        steps
    });
    assert!(small > 0 && large <= small * 3 / 2, "{small} steps at {size}, and {large} at ten times that");
}

#[test]
fn the_backlog_of_a_blocked_group_costs_another_group_nothing() {
    let build = |count| {
        let mut group = Group::grouped(true, false);
        group.attach(2, |_| prefetch(1));
        group.publish_labelled(count, |_| 1);
        group
    };
    assert_flat(size(1000, 100_000), 24, build, |group, _| {
        group.publish_labelled(1, |_| 2);
        2
    });
}

#[test]
fn the_number_of_groups_costs_a_delivery_nothing() {
    for (is_ordered, is_fair) in [(true, false), (false, true), (true, true)] {
        let build = |count| {
            let mut group = Group::grouped(is_ordered, is_fair);
            group.attach(8, |_| prefetch(1));
            group.publish_labelled(count, |position| position);
            group
        };
        assert_flat(size(500, 10_000), 180, build, |group, key| {
            group.publish_labelled(1, |_| key);
            1 + key % 8
        });
    }
}

#[test]
fn other_selectors_and_unwanted_replies_cost_a_reply_nothing() {
    let build = |count| {
        let mut group = Group::new(QueueConfig::default());
        for key in 0..count {
            let selector = Box::new(Selector { column: Bytes::from_static(b"id"), values: vec![hash(key)] });
            group.run(1 + key, Command::AttachSelective { queue: QUEUE, number: 1, options: prefetch(1), selector });
        }
        group.publish_labelled(count * size(10, 200), |position| count + position);
        group
    };
    assert_flat(100, 112, build, |group, key| {
        group.publish_labelled(1, |_| key);
        1 + key
    });
}

#[test]
fn the_messages_of_another_consumer_cost_a_cancel_and_a_purge_nothing() {
    let [small, large] = [500, 5000].map(|held| {
        let mut group = Group::grouped(true, false);
        group.attach(1, |_| prefetch(held));
        group.publish_labelled(held.into(), |position| position + 1);
        let selector = Box::new(Selector { column: Bytes::from_static(b"id"), values: vec![hash(0)] });
        group.run(2, Command::AttachSelective { queue: QUEUE, number: 1, options: prefetch(1), selector });
        group.publish_labelled(2, |_| 0);
        large_commands::finish(&mut group);
        let steps = steps::count(|| {
            group.run(2, Command::Detach { queue: QUEUE, number: 1 });
            group.run(0, Command::Purge { queue: QUEUE });
        });
        assert_eq!((group.stats().unacked, group.stats().purged), (u64::from(held) + 1, 1));
        group.machine.check().unwrap();
        steps
    });
    assert!(small > 0 && large <= small * 3 / 2, "{small} steps, and {large} beside ten times as many messages");
}

#[test]
fn declined_messages_hold_up_no_other_and_cost_a_delivery_nothing() {
    let [small, large] = [2000, 20_000].map(|count| {
        let mut group = Group::new(QueueConfig::default());
        let selector = Box::new(Selector { column: Bytes::from_static(b"id"), values: vec![hash(0)] });
        group.run(1, Command::AttachSelective { queue: QUEUE, number: 1, options: prefetch(100), selector });
        group.publish_labelled(count, |_| 0);
        for _ in 0..count / 100 {
            group.run(1, Command::Decline { queue: QUEUE, number: 1, ranges: everything(), failed: false });
        }
        group.restart();
        let deliver = |group: &mut Group| {
            group.publish_labelled(1, |_| 0);
            group.run(1, Command::Return { queue: QUEUE, number: 1, ranges: everything(), failed: false });
            group.run(1, Command::Settle { queue: QUEUE, number: 1, ranges: everything() });
        };
        deliver(&mut group);
        let steps = steps::count(|| (0..DELIVERIES).for_each(|_| deliver(&mut group)));
        assert_eq!((group.stats().settled, group.stats().ready), (DELIVERIES + 1, count));
        steps
    });
    assert!(small > 0 && large <= small * 3 / 2, "{small} steps, and {large} behind ten times as many messages");
}
