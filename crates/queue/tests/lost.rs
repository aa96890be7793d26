//! Messages whose bodies no replica has, and deliveries that end with their node.
#![allow(clippy::unwrap_used, reason = "tests")]

use queue::{
    Command, DeadLetterStrategy, Delivered, Machine, Outcome, Overflow, QueueConfig, Refusal, Reply, Retention,
    StreamStart,
};
use types::{NodeId, QueueId};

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

fn withhold(first: u64, last: u64) -> Command {
    Command::Withhold { queue: QUEUE, number: 1, ranges: range(first, last) }
}

fn drop_lost(queue: QueueId, entries: &[u64]) -> Command {
    Command::DropLost { queue, entries: entries.to_vec() }
}

fn delivered(out: &Outcome) -> Vec<Delivered> {
    out.deliveries.iter().flat_map(|delivery| delivery.messages.iter().copied()).collect()
}

fn restart(group: &mut Group) {
    let restored = Machine::restore(group.machine.snapshot()).unwrap();
    assert_eq!(restored.digest(), group.machine.digest());
    group.machine = restored;
}

#[test]
fn a_withheld_message_makes_room_and_returns_to_its_place_when_it_is_found() {
    let mut group = Group::with(QueueConfig { delivery_limit: Some(0), ..QueueConfig::default() });
    let [lost, still_lost, whole, last] = [1; 4].map(|count| group.publish(count));
    group.run(attach(1, prefetch(1)));
    assert_eq!(delivered(&group.act(withhold(1, 1)).1), [fresh(still_lost, 0)]);
    assert_eq!(delivered(&group.act(withhold(2, 2)).1), [fresh(whole, 0)]);
    group.wait(1 << 40);
    restart(&mut group);
    assert_eq!(Vec::from_iter(group.machine.withheld()), [(QUEUE, lost), (QUEUE, still_lost)]);

    group.run(Command::ReleaseWithheld { queue: QUEUE, entries: vec![lost] });
    assert_eq!(delivered(&group.act(settle(1, 3, 3)).1), [again(lost, 0, 0)]);
    assert_eq!(delivered(&group.act(settle(1, 4, 4)).1), [fresh(last, 0)]);
    assert_eq!(Vec::from_iter(group.machine.withheld()), [(QUEUE, still_lost)]);
}

#[test]
fn whole_entries_are_withheld_from_anywhere_in_a_queue_except_what_consumers_hold() {
    let mut group = Group::new();
    let [held, whole, lost, last] = [2, 1, 2, 1].map(|count| group.publish(count));
    group.run(attach(1, prefetch(1)));
    group.run(Command::WithholdEntries { queue: QUEUE, entries: vec![held, lost] });
    restart(&mut group);
    assert_eq!(Vec::from_iter(group.machine.withheld()), [(QUEUE, held), (QUEUE, lost), (QUEUE, lost)]);
    let mut waiting = Vec::new();
    group.machine.for_each_waiting(|_, index, count| waiting.push((index, count)));
    assert_eq!(waiting, [(whole, 1), (last, 1)]);

    group.run(Command::ReleaseWithheld { queue: QUEUE, entries: vec![lost] });
    let rest = delivered(&group.act(attach(2, prefetch(10))).1);
    assert_eq!(rest, [fresh(whole, 0), again(lost, 0, 0), again(lost, 1, 0), fresh(last, 0)]);
}

#[test]
fn withheld_dead_letters_are_not_retried_until_they_are_released() {
    let dead_letter = Some(DeadLetterStrategy::AtLeastOnce);
    let mut group = Group::with(QueueConfig { dead_letter, max_length: Some(0), ..QueueConfig::default() });
    let [found, dropped] = [2, 1000].map(|count| group.publish(count));
    let retry = Command::RetryDead { queue: QUEUE, ranges: range(1, 256) };
    group.batch(me(), vec![retry, Command::WithholdEntries { queue: QUEUE, entries: vec![found, dropped] }]);
    group.wait(10_000);
    restart(&mut group);
    assert_eq!(group.machine.withheld().count(), 1002);
    assert_eq!((group.machine.letters_in_flight().count(), group.machine.next_deadline()), (0, None));

    let (_, out) = group.act(Command::ReleaseWithheld { queue: QUEUE, entries: vec![found] });
    let letters = out.dead_letters[0].messages.iter().map(|letter| (letter.number, letter.message.slot));
    assert_eq!(Vec::from_iter(letters), [(1003, 0), (1004, 1)]);
    let (reply, out) = group.act(drop_lost(QUEUE, &[dropped]));
    assert_eq!((reply, out.dead), (Reply::Purged { messages: 1000 }, vec![dropped]));
}

#[test]
fn withheld_dead_letters_do_not_fill_a_length_limit() {
    let (dead_letter, overflow) = (Some(DeadLetterStrategy::AtLeastOnce), Overflow::RejectPublish);
    let limited = QueueConfig { dead_letter, overflow, max_length: Some(2), ..QueueConfig::default() };
    let mut group = Group::with(QueueConfig { message_ttl_ms: Some(5), ..limited });
    let lost = group.publish(2);
    group.wait(10);
    group.run(Command::RetryDead { queue: QUEUE, ranges: range(1, 2) });
    group.run(Command::WithholdEntries { queue: QUEUE, entries: vec![lost] });
    assert_eq!(group.run(publish(&[QUEUE], 2)), Reply::Done);
}

#[test]
fn a_drop_takes_ready_and_withheld_messages_of_one_queue_and_leaves_those_that_a_consumer_holds() {
    let mut group = Group::new();
    group.run(publish(&[QUEUE, OTHER], 4));
    let (lost, whole) = (group.index, group.publish(1));
    group.run(attach(1, prefetch(1)));
    group.run(withhold(1, 1));
    assert_eq!(group.run(drop_lost(QUEUE, &[lost])), Reply::Purged { messages: 3 });
    restart(&mut group);
    assert_eq!((group.ready(QUEUE), group.ready(OTHER)), (1, 4));
    assert_eq!(delivered(&group.act(settle(1, 2, 2)).1), [fresh(whole, 0)]);
    assert_eq!(group.act(drop_lost(OTHER, &[lost])).1.dead, [lost]);
    assert_eq!(group.run(drop_lost(GONE, &[lost])), Reply::Refused(Refusal::NoSuchQueue));
}

#[test]
fn a_purge_takes_withheld_messages() {
    let mut group = Group::new();
    let lost = group.publish(1);
    group.run(attach(1, prefetch(1)));
    group.run(withhold(1, 1));
    let (reply, out) = group.act(Command::Purge { queue: QUEUE });
    assert_eq!((reply, out.dead), (Reply::Purged { messages: 1 }, vec![lost]));
    restart(&mut group);
}

#[test]
fn a_drop_takes_dead_letters_and_makes_none() {
    let dead_letter = Some(DeadLetterStrategy::AtLeastOnce);
    let mut group = Group::with(QueueConfig { dead_letter, max_length: Some(1), ..QueueConfig::default() });
    let lost = group.publish(3);
    group.run(Command::RetryDead { queue: QUEUE, ranges: range(1, 1) });
    let (reply, out) = group.act(drop_lost(QUEUE, &[lost]));
    assert_eq!((reply, out.dead, out.dead_letters.len()), (Reply::Purged { messages: 3 }, vec![lost], 0));
    restart(&mut group);
}

#[test]
fn a_drop_leaves_the_other_messages_of_a_stream_at_their_offsets() {
    for dropped in 0..3 {
        let mut group = Group { machine: Machine::latest(), index: 0, now: 1000 };
        let config = QueueConfig::of_stream(Retention { age_ms: None, bytes: None, segment_bytes: 15 });
        group.run(Command::CreateQueue { queue: QUEUE, config });
        let mut expected = [0, 2, 4].map(|offset| (offset, group.publish(2))).to_vec();
        let (_, lost) = expected.remove(dropped);
        let (reply, out) = group.act(drop_lost(QUEUE, &[lost]));
        assert_eq!((reply, out.dead), (Reply::Purged { messages: 2 }, vec![lost]));
        restart(&mut group);
        expected.push((6, group.publish(1)));
        restart(&mut group);
        let parts = group.machine.read_stream(QUEUE, StreamStart::Offset(0));
        assert_eq!(Vec::from_iter(parts.map(|part| (part.offset, part.index))), expected);
    }
}

#[test]
fn the_loss_of_a_node_never_takes_a_message_beyond_the_delivery_limit() {
    let down = Command::NodeDown { node: NodeId(1), boot: 1, sessions_up_to: u64::MAX };
    for (commands, left) in [(vec![Command::NodeLoss, down.clone()], 1), (vec![down], 0)] {
        let mut group = Group::with(QueueConfig { delivery_limit: Some(0), ..QueueConfig::default() });
        group.publish(1);
        group.run(attach(1, prefetch(1)));
        group.batch(session(2, 1), commands);
        assert_eq!(group.ready(QUEUE), left);
    }
}

#[test]
fn the_loss_of_a_node_excuses_only_its_own_chunk() {
    let mut group = Group::with(QueueConfig { delivery_limit: Some(0), ..QueueConfig::default() });
    group.publish(1);
    group.run(attach(1, prefetch(1)));
    group.entry(&[chunk(session(2, 1), vec![Command::NodeLoss]), chunk(me(), vec![Command::CloseSession])]);
    assert_eq!(group.ready(QUEUE), 0);
}
