//! One entry does the same work on a long queue as on one that is ten times as long, and ticks do the rest.

use bytes::Bytes;

use super::*;
use crate::{
    Changes, Deduplication, DeduplicationKey, Grouping, Overflow, Selector, TransactionStep, frozen::STEP_MESSAGES,
};

/// A little more than one step of a purge.
pub(super) const LONG: u64 = 120_000;

/// Fills a queue with runs of 1,000 equal messages.
pub(super) fn filled(count: u64, options: EnqueueOptions) -> Group {
    let mut group = Group::new(QueueConfig::default());
    for _ in 0..count / 1000 {
        let runs = vec![EnqueueRun { queue: QUEUE, first_slot: 0, count: 1000, options }];
        group.apply(0, vec![Command::Enqueue(Enqueue { runs, sizes: vec![16; 1000], ..Enqueue::default() })], 1000);
    }
    group
}

pub(super) fn reply(out: &Outcome) -> &Reply {
    let ChunkResult::Applied(replies) = &out.replies[0].result else { panic!("{out:?}") };
    &replies[0]
}

/// Ticks until nothing is due, beside a replica that was restored half way. Returns the number of delivered messages.
pub(super) fn finish(group: &mut Group) -> usize {
    let mut restored = Group { machine: Machine::restore(group.machine.snapshot()).unwrap(), now: group.now };
    let mut delivered = 0;
    while group.machine.next_deadline().is_some_and(|deadline| deadline.0 <= group.now) {
        let out = group.run(0, Command::Tick);
        assert_eq!(out, restored.run(0, Command::Tick));
        delivered += out.deliveries.iter().map(|delivery| delivery.messages.len()).sum::<usize>();
    }
    group.machine.check().unwrap();
    assert_eq!(group.machine.digest(), restored.machine.digest());
    delivered
}

#[test]
fn a_purge_and_a_deletion_are_seen_at_once_and_release_in_steps() {
    let delete = Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false };
    for (command, count) in [(Command::Purge { queue: QUEUE }, LONG), (delete.clone(), LONG), (delete, 10 * LONG)] {
        let mut group = filled(count, EnqueueOptions::default());
        let out = group.run(0, command);
        assert!(matches!(reply(&out), Reply::Purged { messages } | Reply::Deleted { messages } if *messages == count));
        assert_eq!(group.machine.stats(QUEUE).map_or(0, |stats| stats.ready), 0);
        assert_eq!(group.machine.live_messages(), count - STEP_MESSAGES.get());
        group.machine.check().unwrap();
        finish(&mut group);
        assert_eq!(group.machine.live_entries(), 0);
    }
}

#[test]
fn a_purge_of_delayed_messages_releases_in_steps() {
    let mut group = filled(LONG, own_delay(0));
    group.run(0, Command::Purge { queue: QUEUE });
    assert_eq!((group.stats().delayed, group.machine.live_messages()), (0, LONG - STEP_MESSAGES.get()));
    finish(&mut group);
    assert_eq!(group.machine.live_entries(), 0);
}

#[test]
fn a_new_limit_drops_in_steps_and_its_dead_letters_stay_runs() {
    let limited = QueueConfig {
        max_length: Some(10),
        dead_letter: Some(DeadLetterStrategy::AtMostOnce),
        ..QueueConfig::default()
    };
    let [mut group, longer] = [LONG, 10 * LONG].map(|count| {
        let mut group = filled(count, EnqueueOptions::default());
        group.run(0, Command::ConfigureQueue { queue: QUEUE, config: limited.clone() });
        group
    });
    assert_eq!(group.stats().dropped, longer.stats().dropped);
    assert!(group.stats().ready > 10);
    finish(&mut group);
    assert_eq!((group.stats().ready, group.stats().dead_letters.waiting), (10, LONG - 10));
    assert!(group.machine.memory(QUEUE).unwrap() < 2 * LONG);
}

#[test]
fn a_consumer_gets_no_expired_message_while_they_are_removed_in_steps() {
    let [mut group, longer] = [LONG, 10 * LONG].map(|count| {
        let mut group = filled(count, own_ttl(0));
        group.publish(3, |_| EnqueueOptions::default());
        group.now += 2 * HOUR_MS;
        assert!(group.run(1, Command::Attach { queue: QUEUE, number: 1, options: prefetch(10) }).deliveries.is_empty());
        group
    });
    assert_eq!(group.stats().expired, longer.stats().expired);
    assert_eq!(reply(&group.run(2, Command::Get { queue: QUEUE, no_ack: true })), &Reply::CatchingUp);
    let delivered_meanwhile = group.stats().delivered;
    assert_eq!(finish(&mut group) + usize::try_from(delivered_meanwhile).unwrap(), 3);
    assert_eq!(group.stats().expired, LONG);
}

#[test]
fn the_messages_of_a_departed_consumer_return_in_steps_and_in_order() {
    let mut group = filled(LONG, EnqueueOptions::default());
    group.attach(1, |_| prefetch(u32::MAX));
    assert_eq!(group.stats().unacked, LONG);
    group.run(1, Command::CloseSession);
    assert_eq!((group.stats().returned, group.stats().ready, group.stats().unacked), (1, LONG, 0));
    assert!(group.run(2, Command::Attach { queue: QUEUE, number: 1, options: prefetch(1) }).deliveries.is_empty());
    group.machine.check().unwrap();
    assert_eq!(finish(&mut group), 1);
    assert_eq!((group.stats().returned, group.stats().ready), (LONG, LONG - 1));
    assert_eq!(group.machine.head_message(QUEUE).map(|head| (head.index, head.slot)), Some((1, 0)));
}

#[test]
fn equal_keys_of_one_commit_count_once_and_can_be_forgotten() {
    let mut group = Group::new(QueueConfig {
        max_length: Some(1),
        overflow: Overflow::RejectPublish,
        deduplication: Some(Deduplication::Window { keys_max: 10, ttl_ms: None }),
        ..QueueConfig::default()
    });
    let options = EnqueueOptions { key: DeduplicationKey::from_halves([1, 2]), ..EnqueueOptions::default() };
    let runs = [(0, 2), (2, 1)].map(|(first_slot, count)| EnqueueRun { queue: QUEUE, first_slot, count, options });
    let enqueue = Enqueue { runs: runs.into(), sizes: vec![1; 3], ..Enqueue::default() };
    let changes = Changes { enqueue, settlements: Vec::new(), required: Vec::new() };
    group.apply(0, vec![Command::Transaction(TransactionStep::Commit(changes).into())], 3);
    assert_eq!((group.stats().ready, group.stats().duplicates, group.stats().deduplication_keys), (1, 2, 1));
    group.run(0, Command::ForgetKeys { queue: QUEUE });
    assert_eq!((group.stats().duplicates, group.machine.stored_parts(QUEUE)[1]), (2, 0));
}

#[test]
fn deadlines_that_are_too_early_change_nothing_that_a_restored_replica_would_not_do() {
    let mut group = filled(LONG, own_delay(0));
    let expiring = QueueConfig { expires_ms: Some(9 * HOUR_MS), ..QueueConfig::default() };
    for queue in (2..6).map(QueueId) {
        let options = EnqueueOptions { ttl_ms: Some(1000), ..EnqueueOptions::default() };
        let runs = vec![EnqueueRun { queue, first_slot: 0, count: 1, options }];
        let enqueue = Command::Enqueue(Enqueue { runs, sizes: vec![1], ..Enqueue::default() });
        group.apply(
            0,
            vec![Command::CreateQueue { queue, config: expiring.clone() }, enqueue, Command::Purge { queue }],
            1,
        );
    }
    for wait_ms in [5000, 2 * HOUR_MS] {
        let mut live = Group { machine: group.machine.clone(), now: group.now + wait_ms };
        let mut restored = Group { machine: Machine::restore(live.machine.snapshot()).unwrap(), now: live.now };
        for group in [&mut live, &mut restored] {
            group.run(0, Command::Tick);
            group.publish(1, |_| EnqueueOptions::default());
        }
        assert_eq!(live.machine.digest(), restored.machine.digest(), "after {wait_ms} ms");
    }
}

#[test]
fn a_large_return_drops_nothing_that_a_consumer_can_take_and_escapes_no_purge() {
    let mut group = filled(LONG, EnqueueOptions::default());
    group.attach(1, |_| prefetch(u32::MAX));
    let mut purged = Group { machine: group.machine.clone(), now: group.now };
    purged.run(1, Command::CloseSession);
    assert_eq!(reply(&purged.run(0, Command::Purge { queue: QUEUE })), &Reply::Purged { messages: LONG });

    let config = QueueConfig { max_length: Some(10), ..QueueConfig::default() };
    group.run(0, Command::ConfigureQueue { queue: QUEUE, config });
    group.run(2, Command::Attach { queue: QUEUE, number: 1, options: prefetch(u32::MAX) });
    group.run(1, Command::CloseSession);
    finish(&mut group);
    assert_eq!((group.stats().unacked, group.stats().dropped), (LONG, 0));
}

#[test]
fn a_queue_that_rejects_removes_no_more_expired_messages_than_a_new_one_needs() {
    let expired = [LONG, 10 * LONG].map(|count| {
        let mut group = filled(count, own_ttl(0));
        let config = QueueConfig {
            max_length: Some(count - 60_000),
            overflow: Overflow::RejectPublish,
            ..QueueConfig::default()
        };
        group.run(0, Command::ConfigureQueue { queue: QUEUE, config });
        group.now += 2 * HOUR_MS;
        group.publish(1, |_| EnqueueOptions::default());
        let expired = group.stats().expired;
        finish(&mut group);
        assert_eq!((group.stats().ready, group.stats().rejected), (1, 0));
        expired
    });
    assert_eq!(expired, [61_000; 2]);
}

#[test]
fn a_queue_that_rejects_takes_messages_during_a_large_return_only_if_they_fit_beside_it() {
    for (max_length, rejected) in [(LONG + 1, 0), (LONG, 1)] {
        let mut group = filled(LONG, EnqueueOptions::default());
        group.attach(1, |_| prefetch(u32::MAX));
        let config =
            QueueConfig { max_length: Some(max_length), overflow: Overflow::RejectPublish, ..QueueConfig::default() };
        group.run(0, Command::ConfigureQueue { queue: QUEUE, config });
        group.run(1, Command::CloseSession);
        group.publish(1, |_| EnqueueOptions::default());
        assert_eq!(group.stats().rejected, rejected);
        assert_eq!(group.machine.queues.get(&QUEUE).unwrap().is_catching_up(), rejected == 0);
    }
}

#[test]
fn the_key_of_a_message_that_has_expired_drops_no_new_one() {
    let mut group = filled(LONG, own_ttl(0));
    let config = QueueConfig { deduplication: Some(Deduplication::WhileQueued), ..QueueConfig::default() };
    group.run(0, Command::ConfigureQueue { queue: QUEUE, config });
    let keyed = |_| EnqueueOptions { key: DeduplicationKey::from_halves([1, 2]), ..own_ttl(0) };
    group.publish(1, keyed);
    group.now += 2 * HOUR_MS;
    group.publish(1, keyed);
    finish(&mut group);
    assert_eq!((group.stats().ready, group.stats().duplicates), (1, 0));
}

/// Returns the most allocated bytes and steps of the next entry, while a checkpoint shares the state.
fn cost_beside_checkpoint(group: &mut Group, serial: u64, command: Command) -> u64 {
    let _checkpoint = group.machine.clone();
    let (steps, cost) = Cost::of(|| steps::count(|| drop(group.run(serial, command))));
    steps + cost.allocated_bytes / 1000
}

#[test]
fn a_checkpoint_copies_no_list_of_all_queues_keys_or_live_entries() {
    let copied_bytes = |count: u64| {
        let deduplication = Some(Deduplication::Window { keys_max: u64::MAX, ttl_ms: None });
        let mut group = Group::new(QueueConfig { deduplication, ..QueueConfig::default() });
        let keyed =
            |number| EnqueueOptions { key: DeduplicationKey::from_halves([number, 1]), ..EnqueueOptions::default() };
        for number in 2..count {
            group.run(0, Command::CreateQueue { queue: QueueId(number), config: QueueConfig::default() });
            group.publish(1, |_| keyed(number));
        }
        let publish_beside_checkpoint = || {
            let _checkpoint = group.machine.clone();
            group.publish(1, |_| keyed(1));
        };
        Cost::of(publish_beside_checkpoint).1.allocated_bytes
    };
    let (few, many) = (copied_bytes(5000), copied_bytes(50_000));
    assert!(many < 2 * few, "{few} and {many} bytes");
}

pub(super) fn grouped(count: u64, groups: u64) -> Group {
    let grouping = Some(Box::new(Grouping { is_ordered: true, ..Grouping::default() }));
    let mut group = Group::new(QueueConfig { grouping, ..QueueConfig::default() });
    group.publish_labelled(count, |position| position % groups);
    group
}

#[test]
fn a_part_of_very_many_held_messages_is_given_up_in_steps() {
    let [small, large] = [LONG, 10 * LONG].map(|count| {
        let mut group = filled(count, EnqueueOptions::default());
        group.attach(1, |_| prefetch(u32::MAX));
        group.run(1, Command::Detach { queue: QUEUE, number: 1 });
        let ranges = vec![SeqRange { first: 2, last: count - 1 }];
        let cost =
            cost_beside_checkpoint(&mut group, 1, Command::Return { queue: QUEUE, number: 1, ranges, failed: false });
        assert_eq!((group.stats().ready, group.stats().unacked, group.stats().returned), (count - 2, 2, 0));
        if count == LONG {
            finish(&mut group);
            assert_eq!(group.stats().returned, count - 2);
        }
        cost
    });
    assert!(large < 2 * small, "{small}, and {large} for ten times as many");
}

#[test]
fn messages_of_groups_are_delivered_in_steps() {
    let [small, large] = [3000, 30_000].map(|count| {
        let mut group = grouped(count, 300);
        group.attach(1, |_| prefetch(u32::MAX));
        let at_once = group.stats().unacked;
        let stop = Command::StopDeliveries { queue: QUEUE, number: 1, keep_up_to: u64::MAX };
        let mut stopped = Group { machine: group.machine.clone(), now: group.now };
        let out = stopped.run(1, stop);
        assert!(matches!(reply(&out), Reply::Stopped { is_labelling: true, .. }), "{:?}", reply(&out));
        stopped.machine.check().unwrap();
        finish(&mut group);
        assert_eq!(group.stats().unacked, count);
        at_once
    });
    assert_eq!(small, large);
}

#[test]
fn a_command_that_uses_up_the_budget_does_not_end_the_deliveries_of_groups() {
    let mut group = grouped(10_000, 300);
    let attach = Command::Attach { queue: QUEUE, number: 1, options: prefetch(u32::MAX) };
    let look = Command::Inspect { queue: QUEUE };
    group.apply(1, vec![attach, look.clone(), look.clone(), look], 0);
    assert!(group.stats().unacked < 2000);
    finish(&mut group);
    assert_eq!(group.stats().unacked, 10_000);
}

#[test]
fn the_deliveries_of_groups_hold_up_no_timer_of_another_queue() {
    let (mut group, queue) = (grouped(30_000, 300), QueueId(QUEUE.0 + 1));
    let options = EnqueueOptions { ttl_ms: Some(2), ..EnqueueOptions::default() };
    let runs = vec![EnqueueRun { queue, first_slot: 0, count: 1, options }];
    let create = Command::CreateQueue { queue, config: QueueConfig::default() };
    group.apply(0, vec![create, Command::Enqueue(Enqueue { runs, ..Enqueue::default() })], 1);
    group.attach(1, |_| prefetch(u32::MAX));
    (0..3).for_each(|_| drop(group.run(0, Command::Tick)));
    assert!(group.stats().ready > 0);
    assert_eq!(group.machine.stats(queue).unwrap().expired, 1);
}

#[test]
fn the_backlog_of_one_selector_holds_up_no_other() {
    for (many, one) in [(1, 2), (2, 1)] {
        let mut group = Group::new(QueueConfig { is_paused: true, ..QueueConfig::default() });
        for key in [many, one] {
            let selector = Box::new(Selector { column: Bytes::from_static(b"id"), values: vec![index::hash(key)] });
            let options = prefetch(u32::MAX);
            group.run(key, Command::AttachSelective { queue: QUEUE, number: 1, options, selector });
        }
        group.publish_labelled(5000, |position| if position == 4999 { one } else { many });
        let out = group.run(0, Command::ConfigureQueue { queue: QUEUE, config: QueueConfig::default() });
        assert!(out.deliveries.iter().any(|delivery| delivery.consumer.session.serial == one));
        assert!(finish(&mut group) > 3000);
    }
}

#[test]
fn a_limit_drops_no_message_of_a_group_that_a_consumer_has_room_for() {
    let grouping = Some(Box::new(Grouping { is_ordered: true, ..Grouping::default() }));
    let mut group = Group::new(QueueConfig { grouping, max_length: Some(1), ..QueueConfig::default() });
    group.attach(1, |_| prefetch(u32::MAX));
    group.publish_labelled(5000, |position| position % 300);
    assert_eq!((group.stats().unacked, group.stats().dropped), (5000, 0));
}

#[test]
fn held_messages_of_groups_return_in_steps_and_pass_to_the_next_consumer() {
    let mut group = grouped(20_000, 3000);
    group.attach(1, |_| prefetch(u32::MAX));
    finish(&mut group);
    group.run(1, Command::CloseSession);
    assert_eq!((group.stats().returned, group.stats().ready), (1, 20_000));
    group.machine.check().unwrap();
    assert!(group.run(2, Command::Attach { queue: QUEUE, number: 1, options: prefetch(1) }).deliveries.is_empty());
    assert_eq!(finish(&mut group), 1);
    assert_eq!(group.stats().returned, 20_000);
}

#[test]
fn a_purge_beside_many_held_messages_of_groups_is_seen_at_once_and_spares_them() {
    let mut group = grouped(60_000, 7);
    group.attach(1, |_| prefetch(20_000));
    finish(&mut group);
    group.publish(10, own_delay);
    assert_eq!(reply(&group.run(0, Command::Purge { queue: QUEUE })), &Reply::Purged { messages: 40_010 });
    assert_eq!((group.stats().ready, group.stats().delayed, group.stats().unacked), (0, 0, 20_000));
    assert_eq!(group.machine.live_messages(), 60_010);
    group.machine.check().unwrap();
    group.publish_labelled(1, |_| 1);
    finish(&mut group);
    assert_eq!((group.stats().ready, group.machine.live_messages()), (1, 20_001));
    group.run(1, Command::Settle { queue: QUEUE, number: 1, ranges: everything() });
    assert_eq!(finish(&mut group), 1);
}

#[test]
fn a_checkpoint_makes_no_command_copy_the_groups() {
    let [small, large] = [2000, 20_000].map(|count| {
        let mut group = grouped(count, count);
        cost_beside_checkpoint(&mut group, 1, Command::Attach { queue: QUEUE, number: 1, options: prefetch(1) })
    });
    assert!(large < 4 * small, "{small}, and {large} for ten times as many");
}

#[test]
fn dead_letters_and_held_messages_are_released_in_steps() {
    let delete = Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false };
    let mut held = filled(LONG, EnqueueOptions::default());
    let mut dead = Group { machine: held.machine.clone(), now: held.now };
    held.attach(1, |_| prefetch(u32::MAX));
    let dead_letter = Some(DeadLetterStrategy::AtMostOnce);
    let config = QueueConfig { max_length: Some(0), dead_letter, ..QueueConfig::default() };
    dead.run(0, Command::ConfigureQueue { queue: QUEUE, config });
    finish(&mut dead);
    for (mut group, command) in [(held, delete), (dead, Command::Purge { queue: QUEUE })] {
        group.run(0, command);
        assert_eq!(group.machine.stats(QUEUE).map_or(0, |stats| stats.dead_letters.waiting), 0);
        assert!(group.machine.live_messages() >= LONG - STEP_MESSAGES.get());
        finish(&mut group);
        assert_eq!(group.machine.live_entries(), 0);
    }
}

#[test]
fn a_stream_that_is_trimmed_or_deleted_releases_in_steps() {
    let retention = Retention { age_ms: None, bytes: None, segment_bytes: 1 << 16 };
    let limited = Retention { bytes: Some(1 << 20), ..retention };
    let delete = Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false };
    for command in [Command::Stream(stream::Command::Configure { stream: QUEUE, retention: limited }), delete] {
        let mut group = Group::new(QueueConfig::of_stream(retention));
        group.publish(LONG, own_ttl);
        group.run(0, command);
        let left = group.machine.stats(QUEUE).map_or(0, |stats| stats.ready);
        assert!(left < 1000 && group.machine.live_messages() == LONG, "{left} messages are left");
        finish(&mut group);
        assert_eq!(group.machine.live_messages(), left);
    }
}

#[test]
fn a_session_ends_in_steps_and_no_command_finds_it_in_a_queue() {
    let [small, large] = [4000, 40_000].map(|count| {
        let mut group = Group::new(QueueConfig::default());
        let queues = || (2..2 + count).map(QueueId);
        let create = |queue| Command::CreateQueue { queue, config: QueueConfig::default() };
        group.apply(0, queues().map(create).collect(), 0);
        group.apply(1, queues().map(|queue| Command::Attach { queue, number: 1, options: prefetch(1) }).collect(), 0);
        group.run(1, Command::CloseSession);
        let consumers = |group: &Group| queues().map(|queue| group.machine.consumers(queue).count()).sum::<usize>();
        let ended = queues().count() - consumers(&group);
        group.machine.check().unwrap();
        let last = Command::DeleteQueue { queue: QueueId(1 + count), if_unused: true, if_empty: false };
        assert_eq!(reply(&group.run(0, last)), &Reply::Deleted { messages: 0 });
        finish(&mut group);
        assert_eq!(consumers(&group), 0);
        ended
    });
    assert!(small == large && small < 4000, "one entry ended it in {small} and {large} queues");
}

#[test]
fn a_large_acknowledgement_is_seen_at_once_and_deliveries_go_on_after_it() {
    let grouping = Some(Box::new(Grouping { is_fair: true, ..Grouping::default() }));
    let mut group = Group::new(QueueConfig { grouping, ..QueueConfig::default() });
    group.publish_labelled(20_000, |position| position % 3);
    group.attach(1, |_| prefetch(15_000));
    finish(&mut group);
    group.run(1, Command::Settle { queue: QUEUE, number: 1, ranges: everything() });
    assert_eq!((group.stats().unacked, group.stats().settled), (0, 15_000));
    let delivered_before = group.stats().delivered;
    finish(&mut group);
    assert_eq!((delivered_before, group.stats().delivered), (15_000, 20_000));
}

#[test]
fn a_snapshot_is_whole_while_a_session_is_to_end_in_a_queue_that_has_ended() {
    let mut group = Group::new(QueueConfig { auto_delete: true, ..QueueConfig::default() });
    let queues = || (2..4000).map(QueueId);
    group.apply(0, queues().map(|queue| Command::CreateQueue { queue, config: QueueConfig::default() }).collect(), 0);
    group.publish(1, |_| EnqueueOptions::default());
    group.run(2, Command::Get { queue: QUEUE, no_ack: false });
    let attach = |queue| Command::Attach { queue, number: 1, options: prefetch(1) };
    group.apply(1, queues().chain([QUEUE]).map(attach).collect(), 0);
    group.run(0, Command::NodeDown { node: NodeId(1), boot: 1, sessions_up_to: 2 });
    assert!(group.machine.has_ended(QUEUE) && group.machine.closing.keys().any(|(queue, _)| *queue == QUEUE));
    finish(&mut group);
}

#[test]
fn the_labels_of_a_long_queue_are_left_to_the_host() {
    let delete = Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false };
    let filled = grouped(STEP_MESSAGES.get(), 5);
    for command in [Command::Purge { queue: QUEUE }, delete] {
        let mut group = Group { machine: filled.machine.clone(), now: filled.now };
        group.run(0, command);
        assert!(group.machine.take_garbage().is_some() && group.machine.take_garbage().is_none());
    }
}
