//! The facts that explain why a queue's messages wait.

use queue::DelayedRetry;

use super::*;

#[test]
fn the_oldest_unacknowledged_message_is_listed_after_its_redelivery() {
    // The second is more than is examined.
    for count in [15, 30_000] {
        let mut group = Group::new();
        group.publish(count);
        group.run(attach(1, prefetch(count)));
        while group.ready(QUEUE) > 0 {
            group.wait(1);
        }
        group.run(give_back(1, 1, 1, true));
        let unacked = group.machine.progress(QUEUE).unwrap().unacked;
        assert_eq!(Vec::from_iter(unacked.iter().map(|held| held.message.slot)), Vec::from_iter(0..10), "{count}");
        assert!(unacked[0].redelivered, "{count}");
    }
}

#[test]
fn messages_wait_for_the_owner_of_their_group_and_then_for_a_retry() {
    for is_fair in [false, true] {
        let delayed_retry = Some(DelayedRetry { kind: queue::RetryKind::All, min_ms: 1000, max_ms: None });
        let mut rig = Rig::new(QueueConfig { delayed_retry, ..grouped(true, is_fair) });
        let key = consume(&mut rig, 1);
        send(&mut rig, &[1, 1, 1].map(of_group));
        let waiting = |rig: &Rig| rig.group.machine.progress(QUEUE).map(|it| (it.behind_owners, it.behind_delayed));
        assert_eq!(waiting(&rig), Some((2, 0)));
        settle_oldest(&mut rig, key, SettlementKind::Return { failed: true }, give_back(1, 1, 1, true));
        assert_eq!(waiting(&rig), Some((0, 2)));
    }
}
