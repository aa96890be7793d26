//! No reader sees a large command half done, neither in a running group nor offline.

use super::{
    large_commands::{LONG, filled, finish, grouped, reply},
    *,
};
use crate::{OfflineMachine, Place, Restart};

/// More than one entry gives back to a queue with groups.
const GROUPED: u64 = 4000;

/// Returns a plain queue and one with groups, each with the number of messages that one consumer holds.
fn held() -> [(Group, u64); 2] {
    [(filled(LONG, own_ttl(0)), LONG), (grouped(GROUPED, 300), GROUPED)].map(|(mut group, count)| {
        group.attach(1, |_| prefetch(u32::MAX));
        finish(&mut group);
        assert_eq!(group.stats().unacked, count);
        (group, count)
    })
}

fn offline(group: &Group) -> OfflineMachine {
    OfflineMachine::new(Machine::restore(group.machine.snapshot()).unwrap(), |_| true)
}

/// Returns the number of messages that a restore lists, which must be the number that it counts.
fn listed(machine: &OfflineMachine) -> u64 {
    machine.check().unwrap();
    assert_eq!(machine.live_messages(), machine.messages_of(QUEUE).map(|_| 1).sum::<u64>());
    machine.live_messages()
}

#[test]
fn a_restore_has_no_message_that_was_acknowledged_rejected_purged_or_deleted() {
    let delete = Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false };
    for (group, _) in held() {
        for commands in [
            vec![Command::Settle { queue: QUEUE, number: 1, ranges: everything() }],
            vec![Command::Discard { queue: QUEUE, number: 1, ranges: everything() }],
            vec![Command::CloseSession, Command::Purge { queue: QUEUE }],
            vec![delete.clone()],
        ] {
            let mut group = Group { machine: group.machine.clone(), now: group.now };
            group.apply(1, commands.clone(), 0);
            assert!(commands[0] == delete || group.machine.live_messages() > 0, "{commands:?} takes no steps");
            assert_eq!(listed(&offline(&group)), 0, "{commands:?}");
        }
    }
}

#[test]
fn held_messages_are_ready_in_a_restore_and_none_expires_before_it_runs() {
    for (group, count) in held() {
        let mut machine = offline(&group);
        machine.leave_cluster(Timestamp(group.now + 2 * HOUR_MS));
        assert_eq!((listed(&machine), machine.stats(QUEUE).unwrap().returned), (count, count));
        assert_eq!(machine.overdue_messages(), if count == LONG { LONG } else { 0 });
    }
}

#[test]
fn a_salvage_drops_the_lost_messages_that_a_consumer_held() {
    for (group, count) in held() {
        let mut machine = offline(&group);
        let restart = Restart { queues: [QUEUE].into(), ..Restart::default() };
        machine.apply(vec![Command::Restart(Box::new(restart))], machine.time());
        let last = *machine.live_indexes().last().unwrap();
        let lost = u64::from(machine.reference_count(last));
        machine.apply(vec![Command::DropLost { queue: QUEUE, entries: vec![last] }], machine.time());
        assert_eq!((listed(&machine), machine.reference_count(last)), (count - lost, 0));
    }
}

#[test]
fn a_restore_gives_no_message_to_a_consumer_that_does_not_acknowledge() {
    for (mut group, count) in held() {
        let options = ConsumerOptions { no_ack: true, initial_credit: 100, ..ConsumerOptions::default() };
        group.run(2, Command::Attach { queue: QUEUE, number: 1, options });
        group.run(1, Command::CloseSession);
        assert_eq!(listed(&offline(&group)), count);
    }
}

#[test]
fn each_read_says_whether_the_queue_is_catching_up() {
    let is_half_done = |group: &Group, command: &Command| {
        let mut group = Group { machine: group.machine.clone(), now: group.now };
        let out = group.run(2, command.clone());
        reply(&out).is_half_done() || matches!(reply(&out), Reply::Stopped { is_catching_up: true, .. })
    };
    let reads = [
        Command::Get { queue: QUEUE, no_ack: false },
        Command::Peek { queue: QUEUE, from: 0, bytes_max: 0 },
        Command::Find { queue: QUEUE, from: Place::Ready(0) },
        Command::StopDeliveries { queue: QUEUE, number: 1, keep_up_to: 0 },
    ];
    for (mut group, _) in held() {
        group.run(1, Command::CloseSession);
        assert_eq!(reads.each_ref().map(|read| is_half_done(&group, read)), [true; 4]);
        finish(&mut group);
        assert_eq!(reads.each_ref().map(|read| is_half_done(&group, read)), [false; 4]);
    }
}
