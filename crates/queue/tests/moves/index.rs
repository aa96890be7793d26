//! Ordered groups, fair queues, selectors and ages. The model also judges each step of the examples that use its rig.

#[path = "index/histories.rs"]
mod histories;
#[path = "index/model.rs"]
mod model;
#[path = "index/progress.rs"]
mod progress;
#[path = "index/rig.rs"]
mod rig;

use queue::{COLUMNS_MAX, EnqueueOptions, Grouping, Place, Selector, SettlementKind};
use types::{ConsumerKey, ShortStr};

use self::{
    model::{Body, Consumer},
    rig::Rig,
};
use super::*;

fn grouped(is_ordered: bool, is_fair: bool) -> QueueConfig {
    let grouping = Grouping { key: ShortStr::from_static("key"), is_ordered, is_fair };
    QueueConfig { grouping: (is_ordered || is_fair).then(|| Box::new(grouping)), ..QueueConfig::default() }
}

fn send(rig: &mut Rig, bodies: &[Body]) {
    let enqueue = rig.stage(bodies, EnqueueOptions::default());
    rig.run(me(), Command::Enqueue(enqueue));
    rig.label_all();
}

fn of_group(group: u64) -> Body {
    Body { group, ..Body::default() }
}

fn consume(rig: &mut Rig, limit: usize) -> ConsumerKey {
    rig.attach(Consumer { limit, ..Consumer::default() }, 0)
}

fn groups_with(rig: &Rig, key: ConsumerKey) -> Vec<u64> {
    rig.model.messages.values().filter(|message| message.is_held_by(key)).map(|message| message.body.group).collect()
}

fn settle_oldest(rig: &mut Rig, key: ConsumerKey, kind: SettlementKind, command: Command) {
    let record = rig.model.records(|message| message.is_held_by(key))[0];
    rig.model.settle(record, kind, None);
    rig.run(key.session, command);
}

#[test]
fn a_group_that_is_always_busy_passes_to_an_idle_consumer() {
    let mut rig = Rig::new(grouped(true, false));
    let first = consume(&mut rig, 99);
    send(&mut rig, &[1, 2].map(of_group));
    let second = consume(&mut rig, 99);
    send(&mut rig, &[1, 2, 1, 2].map(of_group));
    for seq in 1..=3 {
        assert_eq!(groups_with(&rig, second), []);
        settle_oldest(&mut rig, first, SettlementKind::Settle, settle(1, seq, seq));
    }
    assert_eq!([first, second].map(|key| groups_with(&rig, key)), [vec![2, 2], vec![1]]);
}

#[test]
fn a_group_stays_with_its_consumer_when_the_queue_becomes_fair() {
    let mut rig = Rig::new(grouped(true, false));
    let consumers = [1, 1].map(|limit| consume(&mut rig, limit));
    send(&mut rig, &[1, 1].map(of_group));
    rig.configure(grouped(true, true));
    rig.label_all();
    assert_eq!(consumers.map(|key| groups_with(&rig, key)), [vec![1], vec![]]);
}

#[test]
fn an_unacknowledged_message_holds_up_no_backlog_that_is_labelled_anew() {
    let mut rig = Rig::new(grouped(true, false));
    let consumers = [1, 1].map(|limit| consume(&mut rig, limit));
    send(&mut rig, &[1, 1, 1, 2].map(of_group));
    rig.configure(grouped(true, true));
    let first_step = rig.evaluate(1).unwrap();
    rig.label(first_step);
    settle_oldest(&mut rig, consumers[0], SettlementKind::Settle, settle(1, 1, 1));
    assert_eq!(consumers.map(|key| groups_with(&rig, key)), [vec![1], vec![2]]);
}

#[test]
fn a_quota_counts_a_fair_group_once_more_for_each_selector_that_matches_it() {
    let stored = |config| {
        let mut rig = Rig::new(config);
        rig.attach(Consumer { selector: Some((0, vec![2])), limit: 1, no_ack: false }, 0);
        send(&mut rig, &[1, 1, 2].map(|group| Body { group, properties: [1, 0, 0] }));
        rig.group.machine.stored_bytes(QUEUE)
    };
    let messages = 3 * (10 + 64 + 64);
    assert_eq!(stored(grouped(false, false)), messages);
    assert_eq!(stored(grouped(true, false)), messages + 2 * 128);
    assert_eq!(stored(grouped(false, true)), messages + 4 * 128);
}

#[test]
fn a_backlog_delays_no_other_tenant() {
    let mut rig = Rig::new(grouped(false, true));
    send(&mut rig, &[1, 1, 1, 1, 2, 2, 3].map(of_group));
    let key = consume(&mut rig, 3);
    assert_eq!(groups_with(&rig, key), [1, 2, 3]);
}

#[test]
fn a_message_stays_declined_when_the_index_ends() {
    let mut rig = Rig::new(grouped(true, false));
    let key = consume(&mut rig, 1);
    send(&mut rig, &[of_group(1)]);
    let decline = Command::Decline { queue: QUEUE, number: 1, ranges: range(1, 1), failed: false };
    settle_oldest(&mut rig, key, SettlementKind::Decline { failed: false }, decline);
    rig.configure(QueueConfig::default());
    assert_eq!(groups_with(&rig, key), []);
}

#[test]
fn a_declined_message_does_not_block_its_tenant() {
    let mut rig = Rig::new(grouped(false, true));
    let key = consume(&mut rig, 1);
    send(&mut rig, &[1, 1].map(of_group));
    let decline = Command::Decline { queue: QUEUE, number: 1, ranges: range(1, 1), failed: false };
    settle_oldest(&mut rig, key, SettlementKind::Decline { failed: false }, decline);
    assert_eq!(groups_with(&rig, key), [1]);
}

#[test]
fn a_selector_that_comes_back_gets_its_messages_in_order() {
    let mut rig = Rig::new(grouped(true, false));
    send(&mut rig, &[Body { group: 1, properties: [1, 1, 0] }, Body { group: 2, properties: [1, 0, 0] }]);
    let selecting = |property, value| Consumer { selector: Some((property, vec![value])), limit: 1, no_ack: false };
    for property in [0, 1] {
        let key = rig.attach(selecting(property, 2), 0);
        rig.label_all();
        rig.detach(key);
        rig.wait(60_000);
    }
    let key = rig.attach(selecting(0, 1), 0);
    rig.label_all();
    assert_eq!(groups_with(&rig, key), [1]);
}

fn select(group: &mut Group, number: u32, column: u8) -> Reply {
    let selector = Box::new(Selector { column: vec![column].into(), values: vec![1] });
    group.run(Command::AttachSelective { queue: QUEUE, number, options: prefetch(1), selector })
}

#[test]
fn a_column_beyond_the_limit_is_refused_until_another_is_idle() {
    let mut group = Group::new();
    for column in 1..=COLUMNS_MAX {
        assert_eq!(select(&mut group, column.into(), column), Reply::Done);
    }
    assert_eq!(select(&mut group, 200, 1), Reply::Done);
    for number in [1, 200] {
        assert_eq!(select(&mut group, 201, 0), Reply::Refused(Refusal::TooManyNames));
        restarting(&mut group, Command::Detach { queue: QUEUE, number });
    }
    assert_eq!(select(&mut group, 201, 0), Reply::Done);
}

#[test]
fn messages_need_labels_until_a_minute_after_the_last_selector() {
    let mut group = Group::new();
    select(&mut group, 1, 0);
    group.run(attach(2, prefetch(1)));
    let index = group.publish(1);
    restarting(&mut group, Command::Detach { queue: QUEUE, number: 1 });
    assert_eq!(group.wait(59_999).deliveries, []);
    assert_eq!(group.wait(1).deliveries[0].messages, [fresh(index, 0)]);
    assert_eq!(group.machine.label_job(QUEUE), None);
}

#[test]
fn the_age_of_the_oldest_message_is_at_most_a_second_or_a_32nd_too_high() {
    let mut group = Rig::new(QueueConfig::default()).group;
    let mut times = Vec::new();
    for count in 0..300 {
        group.now += 300 + count % 7 * 400;
        group.publish(1);
        times.push(group.now);
    }
    group.run(attach(1, prefetch(2)));
    restarting(&mut group, give_back(1, 1, 2, true));
    for (seq, time) in (3..).zip(times) {
        let error = time - group.machine.head_arrival(QUEUE).unwrap().0;
        assert!(error <= ((group.now - time) / 32).max(1000), "{error} ms at {time}");
        group.run(settle(1, seq, seq));
    }
    assert_eq!(group.machine.head_arrival(QUEUE), None);
}

#[test]
fn a_queue_that_never_runs_empty_keeps_no_times_of_messages_that_have_left() {
    let mut group = Rig::new(QueueConfig { max_length: Some(1), ..QueueConfig::default() }).group;
    let mut sizes = Vec::new();
    for _ in 0..20 {
        group.now += 20_000;
        group.publish(1);
        assert_eq!(group.machine.head_arrival(QUEUE).unwrap().0, group.now);
        sizes.push(group.machine.snapshot().iter().map(|(_, segment)| segment.len()).sum::<usize>());
    }
    assert_eq!(sizes[2..], [sizes[2]; 18]);
}

#[test]
fn a_message_deep_in_a_run_is_taken_in_steps() {
    let mut group = Group::new();
    let index = group.publish(9000);
    let take = Command::Take { queue: QUEUE, place: Place::Ready(8500) };
    assert_eq!(group.run(take.clone()), Reply::Unfinished);
    assert!(matches!(group.run(take), Reply::Got(got) if got.message == MessageRef { index, slot: 8500 }));
    assert_eq!(group.act(attach(1, prefetch(1))).1.deliveries[0].messages, [fresh(index, 0)]);
}

#[test]
fn a_message_is_taken_beside_a_single_active_consumer() {
    let mut group = Group::with(QueueConfig { single_active_consumer: true, ..QueueConfig::default() });
    group.publish(1);
    assert!(matches!(group.run(Command::Take { queue: QUEUE, place: Place::Ready(0) }), Reply::Got(_)));
    assert_eq!(group.machine.check(), Ok(()));
    group.run(Command::ConfigureQueue { queue: QUEUE, config: QueueConfig::default() });
    assert_eq!(group.machine.check(), Ok(()));
}

fn submit_labels(group: &mut Group, job: queue::LabelJob) {
    let messages = job.messages.iter().map(|&(position, _)| queue::Label { position, ..Default::default() }).collect();
    let labels = Box::new(queue::Labels { round: job.round, scan: job.scan, messages });
    group.run(Command::Label { queue: QUEUE, labels });
}

#[test]
fn a_length_limit_spares_the_messages_that_a_consumer_is_about_to_get() {
    for overflow in [queue::Overflow::DropHead, queue::Overflow::RejectPublish] {
        for limit in [0, 2] {
            let mut group = Group::with(QueueConfig { max_length: Some(limit), overflow, ..grouped(true, false) });
            group.run(attach(1, prefetch(10)));
            group.publish(20);
            let job = group.machine.label_job(QUEUE).unwrap();
            submit_labels(&mut group, job);
            let stats = group.machine.stats(QUEUE).unwrap();
            assert_eq!((stats.unacked, stats.ready), (10, limit));
        }
    }
}

#[test]
fn a_selector_that_comes_and_goes_voids_no_labels() {
    let mut group = Group::with(grouped(true, false));
    group.run(attach(1, prefetch(1)));
    group.publish(1);
    let job = group.machine.label_job(QUEUE).unwrap();
    let selector = Box::new(Selector { column: vec![0; 2000].into(), values: vec![1] });
    group.run(Command::AttachSelective { queue: QUEUE, number: 2, options: prefetch(1), selector });
    group.run(Command::Detach { queue: QUEUE, number: 2 });
    submit_labels(&mut group, job);
    assert_eq!(group.ready(QUEUE), 0);
}

fn label_all(group: &mut Group) {
    while let Some(job) = group.machine.label_job(QUEUE) {
        submit_labels(group, job);
    }
}

#[test]
fn a_length_limit_counts_the_capacity_of_every_consumer() {
    let mut group = Group::with(QueueConfig { max_length: Some(10), ..grouped(false, true) });
    for number in 1..=200 {
        group.run(attach(number, prefetch(1)));
    }
    group.publish(200);
    label_all(&mut group);
    assert_eq!(group.machine.stats(QUEUE).unwrap().unacked, 200);
}

#[test]
fn after_many_deaths_at_once_the_other_messages_are_labelled_anew() {
    let mut group = Group::with(QueueConfig { max_length: Some(17_000), ..grouped(true, false) });
    let index = group.publish(17_000);
    label_all(&mut group);
    group.publish(16_999);
    let survivor = MessageRef { index, slot: 16_999 };
    assert_eq!(group.machine.label_job(QUEUE).unwrap().messages[0].1, survivor);
    label_all(&mut group);
    assert_eq!(group.act(attach(1, prefetch(1))).1.deliveries[0].messages, [fresh(index, 16_999)]);
}
