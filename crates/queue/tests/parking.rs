//! Messages that are parked instead of dropped.
#![allow(clippy::unwrap_used, clippy::as_conversions, reason = "tests")]

use capabilities::DataFormat;
use queue::{
    Command, DeadLetterStrategy, DeathReason, Machine, Outcome, Overflow, ParkCause, ParkedPlace, Place, QueueConfig,
    Reply,
};
use types::ConsumerKey;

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

fn default_limit() -> QueueConfig {
    QueueConfig { delivery_limit: Some(2), parks_at_limit: true, ..QueueConfig::default() }
}

/// Messages expire at once in such a queue.
fn expiring() -> QueueConfig {
    QueueConfig { dead_letter: Some(DeadLetterStrategy::Park), message_ttl_ms: Some(0), ..QueueConfig::default() }
}

fn configure(config: QueueConfig) -> Command {
    Command::ConfigureQueue { queue: QUEUE, config }
}

fn park(cause: ParkCause) -> Command {
    Command::ParkDead { queue: QUEUE, ranges: range(0, u64::MAX), cause }
}

/// Returns a queue that has parked that many messages of one entry.
fn with_parked(count: u32) -> Group {
    let mut group = Group::with(expiring());
    group.publish(count);
    while parked(&group) < count.into() {
        group.run(park(ParkCause::Unroutable));
    }
    group
}

fn parked(group: &Group) -> u64 {
    group.machine.stats(QUEUE).unwrap().dead_letters.parked
}

fn told_slots(out: &Outcome) -> Vec<u32> {
    out.dead_letters.iter().flat_map(|letters| &letters.messages).map(|letter| letter.message.slot).collect()
}

fn places(group: &mut Group) -> Vec<ParkedPlace> {
    let Reply::Peeked(page) = group.run(Command::Find { queue: QUEUE, from: Place::Parked(ParkedPlace::FIRST) }) else {
        panic!()
    };
    page.places
        .into_iter()
        .filter_map(|place| if let Place::Parked(place) = place { Some(place) } else { None })
        .collect()
}

fn restart(group: &mut Group) {
    let snapshot = group.machine.snapshot();
    group.machine = Machine::restore(snapshot.clone()).unwrap();
    assert_eq!(group.machine.snapshot(), snapshot);
}

/// Lets a worker without a prefetch get all messages and die, that many times.
fn crash(group: &mut Group, times: u64) {
    for serial in 1..=times {
        group.act_as(session(2, serial), attach(1, credit(1000)));
        group.act_as(session(2, serial), Command::CloseSession);
    }
}

#[test]
fn a_crashing_worker_parks_only_the_message_that_it_was_working_on() {
    let mut group = Group::with(default_limit());
    group.publish(500);
    crash(&mut group, 3);
    assert_eq!((group.ready(QUEUE), parked(&group)), (499, 1));
    let place = places(&mut group)[0];
    assert_eq!((place.reason, place.cause), (DeathReason::DeliveryLimit, ParkCause::NoExchange));
    let next = group.act(attach(1, prefetch(1))).1.deliveries.remove(0).messages[0];
    assert_eq!((next.message.slot, next.delivery_count, next.redelivered, next.is_interrupted), (1, 0, true, true));
}

#[test]
fn a_limit_that_a_user_has_set_drops() {
    let mut group = Group::with(QueueConfig { parks_at_limit: false, ..default_limit() });
    group.publish(5);
    crash(&mut group, 3);
    assert_eq!((group.ready(QUEUE), parked(&group), group.machine.live_messages()), (4, 0, 4));
}

#[test]
fn a_lost_connection_counts_against_all_messages_before_data_format_6() {
    let mut group = Group::in_format(DataFormat::V5);
    group.run(configure(QueueConfig { parks_at_limit: false, ..default_limit() }));
    group.publish(5);
    crash(&mut group, 3);
    assert_eq!(group.ready(QUEUE), 0);
}

#[test]
fn parked_messages_are_tried_in_order_and_keep_their_places() {
    let mut group = with_parked(3);
    let before = places(&mut group);
    let (_, out) = group.act(Command::TryParked { queue: QUEUE });
    assert_eq!((told_slots(&out), parked(&group)), (vec![0, 1, 2], 3));
    assert_eq!(out.dead_letters[0].messages[0].parked, Some(ParkCause::Unroutable));
    restart(&mut group);
    group.run(Command::SettleDead { queue: QUEUE, ranges: range(5, 5) });
    assert_eq!(told_slots(&group.act(park(ParkCause::Unroutable)).1), []);
    assert_eq!(Vec::from_iter(places(&mut group).iter().map(|place| place.key)), [before[0].key, before[2].key]);
}

#[test]
fn a_refusal_ends_the_tries_and_the_next_ones_continue_behind_it() {
    let mut group = with_parked(300);
    assert_eq!(told_slots(&group.act(Command::TryParked { queue: QUEUE }).1), Vec::from_iter(0..256));
    assert_eq!(told_slots(&group.act(park(ParkCause::Refused)).1), []);
    restart(&mut group);
    let next = told_slots(&group.act(Command::TryParked { queue: QUEUE }).1);
    assert_eq!(next, Vec::from_iter((256..300).chain(0..212)));
}

#[test]
fn letters_outlive_the_removal_of_their_exchange_and_go_to_the_next() {
    let mut group = Group::with(expiring());
    group.publish(300);
    group.run(configure(QueueConfig::default()));
    let (_, out) = group.act(park(ParkCause::NoExchange));
    assert!(out.dead_letters[0].in_flight.is_some(), "the rest must not be dropped either");
    group.run(park(ParkCause::NoExchange));
    assert_eq!(told_slots(&group.act(Command::TryParked { queue: QUEUE }).1), []);
    assert_eq!((told_slots(&group.act(configure(expiring())).1).len(), parked(&group)), (256, 300));
}

#[test]
fn a_new_leader_hears_of_parked_messages() {
    let mut out = Outcome::default();
    with_parked(1).machine.reissue(&mut out);
    assert_eq!(Vec::from_iter(out.dead_letters.iter().map(|told| (told.queue, told.messages.len()))), [(QUEUE, 0)]);
}

#[test]
fn only_drop_head_bounds_the_parked_messages_and_they_take_no_room() {
    let mut group = with_parked(5);
    let limited = QueueConfig { max_length: Some(2), message_ttl_ms: None, ..expiring() };
    group.run(configure(QueueConfig { overflow: Overflow::RejectPublish, ..limited.clone() }));
    group.publish(2);
    assert_eq!((group.ready(QUEUE), parked(&group)), (2, 5));
    let newest = places(&mut group).split_off(3);
    group.run(configure(limited));
    assert_eq!((group.ready(QUEUE), places(&mut group)), (2, newest));
}

#[test]
fn a_queue_with_parked_messages_does_not_expire() {
    let mut group = with_parked(1);
    group.run(configure(QueueConfig { expires_ms: Some(100), ..QueueConfig::default() }));
    assert_eq!(group.wait(200).ended, []);
    group.run(Command::Purge { queue: QUEUE });
    assert_eq!((group.wait(200).ended.len(), group.machine.live_messages()), (1, 0));
}

#[test]
fn a_message_that_an_operator_takes_is_gone_or_parked_as_before() {
    let mut group = with_parked(2);
    let before = places(&mut group);
    for place in &before {
        assert!(matches!(group.run(Command::Take { queue: QUEUE, place: Place::Parked(*place) }), Reply::Got(_)));
    }
    assert_eq!(group.run(Command::Take { queue: QUEUE, place: Place::Parked(before[0]) }), Reply::Empty);
    restart(&mut group);
    group.run(settle(ConsumerKey::GET, 1, 1));
    assert_eq!(group.act(Command::CloseSession).1.dead_letters.len(), 1, "it is tried again");
    assert_eq!((places(&mut group), group.ready(QUEUE), group.machine.live_messages()), (vec![before[1]], 0, 1));
}

#[test]
fn a_purge_and_a_deletion_count_the_parked_messages() {
    assert_eq!(with_parked(3).run(Command::Purge { queue: QUEUE }), Reply::Purged { messages: 3 });
    let delete = Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false };
    assert_eq!(with_parked(3).run(delete), Reply::Deleted { messages: 3 });
}

#[test]
fn a_listing_leaves_out_what_is_parked_after_it_has_begun() {
    let mut group = with_parked(2);
    let from = Place::Parked(places(&mut group)[1]);
    group.publish(1);
    group.run(park(ParkCause::Unroutable));
    let Reply::Peeked(page) = group.run(Command::Find { queue: QUEUE, from }) else { panic!() };
    assert_eq!(page.places, [from]);
}

#[test]
fn very_many_parked_messages_are_dropped_in_steps() {
    let purge = Command::Purge { queue: QUEUE };
    for command in [purge, configure(QueueConfig { max_length: Some(0), ..expiring() })] {
        let mut group = Group::with(expiring());
        group.publish(150_000);
        group.entry(&[]);
        while parked(&group) < 150_000 {
            // Without the checks after each entry, which look at every message.
            group.index += 1;
            let at = queue::At { index: group.index, proposed_at: types::Timestamp(group.now) };
            group.machine.apply_entry(at, &[chunk(me(), vec![park(ParkCause::Unroutable)])], &mut Outcome::default());
        }
        group.run(command);
        assert!(group.machine.live_messages() > 0);
        restart(&mut group);
        while group.machine.next_deadline().is_some() {
            group.wait(1);
        }
        assert_eq!(group.machine.live_messages(), 0);
    }
}
