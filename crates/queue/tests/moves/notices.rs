//! What a queue remembers of its consumers: their refusals, and that it has ended them.

use queue::{CancelReason, ConsumerOptions};

use super::*;

fn delivered(group: &mut Group, command: Command) -> Vec<(u32, u32)> {
    let (_, out) = restarting(group, command);
    out.deliveries.iter().map(|one| (one.consumer.number, one.messages[0].message.slot)).collect()
}

#[test]
fn a_declined_message_goes_once_to_each_consumer_and_holds_up_no_other() {
    let decline = |number| Command::Decline { queue: QUEUE, number, ranges: range(1, 1), failed: true };
    let mut group = Group::new();
    group.publish(2);
    group.run(attach(1, prefetch(1)));
    assert_eq!(delivered(&mut group, decline(1)), [(1, 1)]);
    assert_eq!(delivered(&mut group, settle(1, 2, 2)), []);
    assert_eq!(delivered(&mut group, attach(2, prefetch(1))), [(2, 0)]);
    assert_eq!(delivered(&mut group, decline(2)), []);
    assert_eq!(delivered(&mut group, Command::Detach { queue: QUEUE, number: 1 }), []);
    assert_eq!(group.ready(QUEUE), 1);
    assert_eq!(delivered(&mut group, attach(3, prefetch(1))), [(3, 0)]);
    assert_eq!(delivered(&mut group, give_back(3, 1, 1, false)), [(3, 0)]);
}

#[test]
fn declined_messages_count_against_the_length_limit() {
    let mut group = Group::with(QueueConfig { max_length: Some(2), ..QueueConfig::default() });
    group.run(attach(1, prefetch(9)));
    group.publish(9);
    group.run(Command::Decline { queue: QUEUE, number: 1, ranges: range(1, 9), failed: false });
    assert_eq!(group.ready(QUEUE), 2);
}

#[test]
fn a_restarted_leader_repeats_a_timeout_until_the_session_has_heard() {
    let mut group = Group::new();
    group.publish(1);
    group.run(attach(1, ConsumerOptions { timeout_ms: Some(10), ..prefetch(1) }));
    group.wait(5000);
    let timeout = vec![CancelReason::Timeout { after_ms: 10 }];
    for (command, expected) in [(Command::Tick, timeout), (Command::Detach { queue: QUEUE, number: 1 }, Vec::new())] {
        restarting(&mut group, command);
        let mut out = Outcome::default();
        group.machine.reissue(&mut out);
        assert_eq!(Vec::from_iter(out.cancelled.iter().map(|notice| notice.reason)), expected);
    }
}
