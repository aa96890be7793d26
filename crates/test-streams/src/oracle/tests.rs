//! Histories that the oracle must accept, and histories that it must reject.

use super::*;

/// Publishes and confirms `count` messages of the publisher `p`.
fn with_messages(oracle: Oracle, count: u64) -> Oracle {
    (0..count).for_each(|_| oracle.confirmed("p", oracle.next_number("p")));
    oracle
}

/// Reads the messages of `p` with these numbers, from an offset on.
fn read(oracle: &Oracle, reader: &str, offset: u64, numbers: &[u64]) {
    (offset..).zip(numbers).for_each(|(offset, number)| oracle.read(reader, offset, &Oracle::body("p", *number)));
}

fn query(oracle: &Oracle, found: Option<u64>) -> Vec<Violation> {
    oracle.stored_offset(oracle.begin_query(), "name", found);
    oracle.take_violations()
}

#[test]
fn readers_that_agree_on_all_confirmed_messages_pass() {
    let oracle = with_messages(Oracle::default(), 3);
    oracle.next_number("p");
    read(&oracle, "a", 0, &[1, 2, 3]);
    oracle.seek("b", 1);
    read(&oracle, "b", 1, &[2, 3]);
    oracle.check_complete(oracle.end(), 3);
    assert_eq!(oracle.take_violations(), []);
    assert_eq!(oracle.progress(), Progress { sent: 4, confirmed: 3, read: 5, ..Progress::default() });
}

#[test]
fn a_message_that_is_invented_repeated_or_out_of_order_is_found() {
    let found = |numbers: &[u64]| {
        let oracle = with_messages(Oracle::default(), 2);
        read(&oracle, "a", 0, numbers);
        oracle.take_violations()
    };
    assert!(matches!(found(&[1, 3])[..], [Violation::Phantom { offset: 1, .. }]));
    assert!(matches!(found(&[1, 2, 2])[..], [Violation::Duplicate { first: 1, second: 2, .. }]));
    assert!(matches!(found(&[2, 1])[..], [Violation::Reordered { offset: 1, .. }]));
}

#[test]
fn readers_that_disagree_on_an_offset_are_found() {
    let oracle = with_messages(Oracle::default(), 2);
    read(&oracle, "a", 0, &[1]);
    read(&oracle, "b", 0, &[2]);
    assert!(matches!(oracle.take_violations()[..], [Violation::Diverged { offset: 0, .. }]));
}

#[test]
fn only_retention_explains_a_gap_and_nothing_explains_a_step_back() {
    let gaps = |oracle: Oracle, from: u64, offset: u64| {
        let oracle = with_messages(oracle, 10);
        oracle.seek("a", from);
        read(&oracle, "a", offset, &[offset + 1]);
        oracle.take_violations().iter().filter(|violation| matches!(violation, Violation::Gap { .. })).count()
    };
    assert_eq!(gaps(Oracle::default(), 0, 1), 1);
    assert_eq!(gaps(Oracle::with_retention(4), 0, 6), 0);
    assert_eq!(gaps(Oracle::with_retention(4), 0, 7), 1);
    assert_eq!(gaps(Oracle::with_retention(4), 3, 2), 1);
}

#[test]
fn a_confirmed_message_is_lost_unless_a_dropped_offset_can_have_held_it() {
    let found = |offset: u64, numbers: &[u64]| {
        let oracle = with_messages(Oracle::with_retention(0), 4);
        read(&oracle, "a", offset, numbers);
        oracle.check_complete(oracle.end(), oracle.end());
        oracle.take_violations()
    };
    assert_eq!(found(2, &[3, 4]), []);
    assert!(matches!(found(1, &[3, 4])[..], [Violation::Lost { count: 1, .. }]));
    assert!(matches!(found(0, &[1, 2])[..], [Violation::Lost { count: 2, .. }]));
}

#[test]
fn a_stream_that_has_become_shorter_is_found() {
    let oracle = with_messages(Oracle::default(), 2);
    read(&oracle, "a", 0, &[1, 2]);
    oracle.check_complete(oracle.end(), 1);
    assert_eq!(oracle.take_violations(), [Violation::Truncated { end: 1, known: 2 }]);
}

#[test]
fn a_named_publisher_resends_its_unconfirmed_and_its_last_confirmed_messages() {
    let oracle = with_messages(Oracle::default(), 5);
    assert_eq!(oracle.to_resend("p"), [4, 5]);
    oracle.next_number("p");
    assert_eq!(oracle.to_resend("p"), [4, 5, 6]);
    assert!(oracle.to_resend("new").is_empty());
    oracle.next_number("unnamed");
    assert_eq!(oracle.named_publishers(), ["new", "p"]);
}

#[test]
fn a_publishing_id_lies_between_the_last_confirmed_and_the_last_sent() {
    let oracle = with_messages(Oracle::default(), 2);
    oracle.next_number("p");
    let found = [1, 2, 3, 4].map(|id| {
        oracle.publishing_id("p", oracle.last_confirmed("p"), id);
        oracle.take_violations().len()
    });
    assert_eq!(found, [1, 0, 0, 1]);
}

#[test]
fn an_offset_that_was_read_back_is_not_lost() {
    let oracle = Oracle::default();
    oracle.storing("name", 1);
    assert_eq!(query(&oracle, None), [], "the write may be in flight");
    assert_eq!(query(&oracle, Some(1)), []);
    oracle.storing("name", 2);
    assert_eq!(query(&oracle, Some(2)), []);
    for found in [None, Some(1), Some(3)] {
        assert_eq!(query(&oracle, found), [Violation::StoredOffset { name: "name".to_owned(), found }]);
    }
}

#[test]
fn an_offset_that_was_not_read_back_may_arrive_late_but_only_once() {
    let oracle = Oracle::default();
    [1, 2, 3].into_iter().for_each(|offset| oracle.storing("name", offset));
    for found in [2, 1, 3] {
        assert_eq!(query(&oracle, Some(found)), []);
    }
    assert_eq!(query(&oracle, Some(1)).len(), 1);
}

#[test]
fn a_slow_query_may_return_the_offset_from_when_it_began() {
    let oracle = Oracle::default();
    let slow = oracle.begin_query();
    oracle.storing("name", 1);
    assert_eq!(query(&oracle, Some(1)), []);
    oracle.stored_offset(slow, "name", None);
    assert_eq!(query(&oracle, Some(1)), []);
}

#[test]
fn a_member_may_become_active_when_the_last_one_has_left_or_stepped_down() {
    let oracle = Oracle::default();
    let [first, second, third] = [1, 2, 3].map(|node| oracle.join(node));
    first.set_active(true);
    first.received();
    drop(first);
    second.set_active(true);
    second.set_active(false);
    third.set_active(true);
    assert_eq!(oracle.take_violations(), []);
    second.received();
    second.set_active(true);
    let expected = [Violation::Inactive { member: 2 }, Violation::TwoActive { member: 2, other: 3 }];
    assert_eq!(oracle.take_violations(), expected);
}

#[test]
fn only_a_disturbance_of_their_own_nodes_excuses_two_active_members() {
    let found = [1, 2, 3].map(|disturbed| {
        let oracle = Oracle::default();
        let members = [1, 2].map(|node| oracle.join(node));
        oracle.disturb(disturbed);
        members.iter().for_each(|member| member.set_active(true));
        oracle.take_violations().len()
    });
    assert_eq!(found, [0, 0, 1]);
}
