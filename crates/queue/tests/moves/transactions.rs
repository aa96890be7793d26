//! Atomic commits. The machine restarts from a snapshot after each step.

use queue::{
    Changes, Decision, Finish, Overflow, RollbackCause, Settlement, SettlementKind, TransactionHeader, TransactionId,
    TransactionStep,
};
use types::{GroupId, NodeId};

use super::*;

fn id(serial: u64) -> TransactionId {
    TransactionId { node: NodeId(1), serial }
}

/// Publishes to the queues, and acknowledges the first deliveries of consumer 1.
fn changes(queues: &[QueueId], count: u32, acks: u64) -> Changes {
    let Command::Enqueue(enqueue) = publish(queues, count) else { unreachable!() };
    let ack = Settlement { queue: QUEUE, consumer: consumer(1), kind: SettlementKind::Settle, ranges: range(1, acks) };
    Changes { enqueue, settlements: Vec::from_iter((acks > 0).then_some(ack)), required: vec![QUEUE] }
}

fn run(group: &mut Group, step: TransactionStep) -> Reply {
    restarting(group, step.into()).0
}

fn prepared(group: &mut Group, serial: u64, changes: Changes) -> Reply {
    let header =
        TransactionHeader { id: id(serial), groups: vec![GroupId(1), GroupId(2)], generation: 0, timeout_ms: 9 };
    run(group, TransactionStep::Prepare(header, changes))
}

/// Its budget suffices for one chunk in one queue.
fn finish(group: &mut Group, serial: u64, is_commit: bool) -> Reply {
    run(
        group,
        TransactionStep::Finish(Finish {
            id: id(serial),
            is_commit,
            queues: vec![QUEUE, OTHER, GONE],
            budget: 1,
            keeps_locks: false,
        }),
    )
}

fn holding(count: u32) -> Group {
    let mut group = Group::new();
    group.publish(count);
    group.run(attach(1, prefetch(count)));
    group
}

fn with_room_for(count: u64) -> Group {
    Group::with(QueueConfig { max_length: Some(count), overflow: Overflow::RejectPublish, ..QueueConfig::default() })
}

#[test]
fn a_commit_that_one_queue_cannot_take_changes_nothing() {
    let mut group = with_room_for(5);
    let before = [QUEUE, OTHER].map(|queue| group.machine.stats(queue));
    for (changes, queue, cause) in [
        (changes(&[OTHER, QUEUE], 6, 0), QUEUE, RollbackCause::Full),
        (changes(&[QUEUE, OTHER, GONE], 5, 0), GONE, RollbackCause::Missing),
        (changes(&[OTHER], 1, 1), QUEUE, RollbackCause::NotHeld),
    ] {
        assert_eq!(run(&mut group, TransactionStep::Commit(changes)), Reply::RolledBack { queue, cause });
        assert_eq!([QUEUE, OTHER].map(|queue| group.machine.stats(queue)), before);
        assert_eq!(group.machine.live_entries(), 0);
    }
    group.run(attach(1, prefetch(2)));
    assert_eq!(run(&mut group, TransactionStep::Commit(changes(&[QUEUE, OTHER], 7, 0))), Reply::Done);
    assert_eq!([group.ready(QUEUE), group.ready(OTHER)], [5, 7]);
}

#[test]
fn prepared_messages_are_invisible_and_keep_their_room() {
    for (is_commit, ready) in [(true, 5), (false, 2)] {
        let mut group = with_room_for(5);
        assert_eq!(prepared(&mut group, 1, changes(&[QUEUE], 3, 0)), Reply::Done);
        assert_eq!(group.machine.stored_bytes(QUEUE), 3 * (10 + queue::STORED_OVERHEAD));
        group.publish(9);
        assert_eq!(group.ready(QUEUE), 2);
        assert_eq!(finish(&mut group, 1, is_commit), Reply::Done);
        assert_eq!(group.ready(QUEUE), ready);
        group.publish(9);
        assert_eq!((group.ready(QUEUE), group.machine.prepared()), (5, Vec::new()));
    }
}

#[test]
fn locked_deliveries_wait_for_the_decision_through_the_end_of_their_session_and_a_move() {
    for (is_commit, ready) in [(true, 1 + 4), (false, 3)] {
        let (mut from, mut to) = (holding(3), empty(1000));
        prepared(&mut from, 1, changes(&[QUEUE], 4, 2));
        from.run(Command::CloseSession);
        move_queue(&mut from, &mut to, 1, QUEUE);
        assert_eq!((to.ready(QUEUE), from.machine.live_entries(), from.machine.prepared().len()), (1, 0, 0));
        finish(&mut to, 1, is_commit);
        assert_eq!((to.ready(QUEUE), to.machine.live_messages()), (ready, ready));
    }
}

#[test]
fn after_an_abort_the_consumer_still_holds_its_deliveries() {
    let mut group = holding(2);
    prepared(&mut group, 1, changes(&[], 0, 2));
    assert!(matches!(prepared(&mut group, 2, changes(&[], 0, 1)), Reply::RolledBack { .. }));
    finish(&mut group, 1, false);
    assert_eq!(run(&mut group, TransactionStep::Commit(changes(&[], 0, 2))), Reply::Done);
    assert_eq!(group.machine.live_messages(), 0);
}

#[test]
fn a_stream_gives_offsets_at_the_commit_which_may_take_several_steps() {
    let mut group = Group::new();
    let retention = Retention { age_ms: None, bytes: None, segment_bytes: 1000 };
    group.run(Command::Stream(stream::Command::Create { stream: GONE, first_offset: 0, retention }));
    let first = group.index + 1;
    prepared(&mut group, 1, changes(&[GONE], 2, 0));
    prepared(&mut group, 1, changes(&[GONE], 2, 0));
    group.run(publish(&[GONE], 1));
    assert_eq!([(); 3].map(|()| finish(&mut group, 1, true)), [Reply::Unfinished, Reply::Done, Reply::Done]);
    let parts = group.machine.read_stream(GONE, StreamStart::Offset(0)).map(|part| (part.offset, part.index));
    assert_eq!(Vec::from_iter(parts), [(0, first + 2), (1, first), (3, first + 1)]);
}

#[test]
fn a_deleted_queue_takes_its_prepared_changes_along() {
    let mut group = holding(1);
    prepared(&mut group, 1, changes(&[QUEUE, OTHER], 2, 1));
    let delete = |if_empty| Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty };
    assert_eq!(group.run(delete(true)), Reply::Refused(Refusal::NotEmpty));
    group.run(delete(false));
    finish(&mut group, 1, true);
    assert_eq!((group.ready(OTHER), group.machine.live_messages()), (2, 2));
}

#[test]
fn a_subscriber_that_has_just_left_is_passed_over() {
    let mut group = Group::new();
    let missing = Reply::RolledBack { queue: QUEUE, cause: RollbackCause::Missing };
    for (queue, reply) in [(OTHER, Reply::Done), (QUEUE, missing)] {
        group.run(Command::DeleteQueue { queue, if_unused: false, if_empty: false });
        assert_eq!(run(&mut group, TransactionStep::Commit(changes(&[QUEUE, OTHER], 1, 0))), reply);
    }
}

#[test]
fn the_loss_of_a_node_during_a_commit_does_not_count_against_the_delivery_limit() {
    let mut group = holding(1);
    group.run(Command::ConfigureQueue {
        queue: QUEUE,
        config: QueueConfig { delivery_limit: Some(0), ..QueueConfig::default() },
    });
    prepared(&mut group, 1, changes(&[], 0, 1));
    group.batch(me(), vec![Command::NodeLoss, Command::CloseSession]);
    finish(&mut group, 1, false);
    assert_eq!(group.ready(QUEUE), 1);
}

#[test]
fn a_transaction_is_either_decided_or_resolved_as_aborted() {
    let (mut group, aborted) = (Group::new(), Reply::Refused(Refusal::Aborted));
    let decide =
        |serial| TransactionStep::Decide(Decision { id: id(serial), queues: [(GroupId(1), vec![QUEUE])].into() });
    assert_eq!(run(&mut group, decide(1)), Reply::Done);
    assert_eq!(run(&mut group, TransactionStep::Resolve(id(2))), aborted);
    assert_eq!(run(&mut group, decide(2)), aborted);
    assert_eq!(run(&mut group, TransactionStep::Resolve(id(1))), Reply::Done);
    assert_eq!(run(&mut group, decide(3)), Reply::Done);
    run(&mut group, TransactionStep::Forget(id(1)));
    assert_eq!(Vec::from_iter(group.machine.decisions().map(|decision| decision.id)), [id(3)]);
}

#[test]
fn a_group_that_has_carried_out_a_commit_answers_for_one_that_has_lost_the_decision() {
    let (mut recovered, mut healthy) = (holding(1), Group::new());
    prepared(&mut recovered, 1, changes(&[], 0, 1));
    prepared(&mut healthy, 1, changes(&[OTHER], 1, 0));
    finish(&mut healthy, 1, true);
    recovered.run(Command::Restart(Box::default()));
    assert_eq!(recovered.ready(QUEUE), 0);
    assert_eq!(run(&mut healthy, TransactionStep::Resolve(id(1))), Reply::Done);
    let mut recovered = queue::OfflineMachine::new(recovered.machine, |_| true);
    recovered.end_transactions(|id| healthy.machine.known_commits().any(|known| known == id));
    assert_eq!(recovered.live_messages(), 0);
}

#[test]
fn the_successor_of_a_single_active_consumer_waits_until_its_inputs_are_released() {
    for (is_commit, first_slot) in [(true, 1), (false, 0)] {
        let mut group = Group::with(QueueConfig { single_active_consumer: true, ..QueueConfig::default() });
        group.publish(2);
        group.run(attach(1, prefetch(1)));
        group.act_as(session(2, 1), attach(1, prefetch(1)));
        assert_eq!(prepared(&mut group, 1, changes(&[OTHER], 1, 1)), Reply::Done);
        assert_eq!(restarting(&mut group, Command::CloseSession).1.deliveries, []);
        let step = |keeps_locks| {
            let queues = vec![QUEUE, OTHER];
            TransactionStep::Finish(Finish { id: id(1), is_commit, queues, budget: usize::MAX, keeps_locks }).into()
        };
        if is_commit {
            assert_eq!(restarting(&mut group, step(true)).1.deliveries, []);
            assert_eq!(group.ready(OTHER), 1);
        }
        let (_, out) = restarting(&mut group, step(false));
        assert_eq!(out.deliveries[0].messages[0].message.slot, first_slot);
        assert_eq!(group.machine.prepared(), []);
    }
}
