//! Queues that move between two machines.
#![allow(clippy::unwrap_used, clippy::as_conversions, reason = "tests")]

use std::collections::BTreeMap;

use capabilities::DataFormat;
use proptest::prelude::*;
use queue::{
    Chunk, ChunkResult, Command, DeadLetterSource, Enqueue, Machine, Move, Outcome, Provenance, QueueConfig, Refusal,
    Reply, Retention, StreamStart,
};
use types::{MessageRef, QueueId};

#[path = "moves/deduplication.rs"]
mod deduplication;
#[path = "support/group.rs"]
#[allow(dead_code, unreachable_pub, clippy::wildcard_enum_match_arm, reason = "shared by tests only")]
mod group;
#[path = "moves/index.rs"]
mod index;
#[path = "moves/notices.rs"]
mod notices;
#[path = "support/plans.rs"]
#[allow(dead_code, unreachable_pub, reason = "shared by tests only")]
mod plans;
#[path = "moves/positions.rs"]
mod positions;
#[path = "moves/transactions.rs"]
mod transactions;

use group::*;

fn empty(now: u64) -> Group {
    Group { machine: Machine::latest(), index: 5000, now }
}

fn restart(group: &mut Group) {
    let snapshot = group.machine.snapshot();
    group.machine = Machine::restore(snapshot.clone()).unwrap();
    assert_eq!((group.machine.check(), group.machine.snapshot()), (Ok(()), snapshot));
}

/// Applies a command, and restarts the machine from a snapshot.
fn restarting(group: &mut Group, command: Command) -> (Reply, Outcome) {
    let result = group.act(command);
    restart(group);
    result
}

/// Applies a step, and restarts the machine from a snapshot.
fn step(group: &mut Group, step: Move, slots: u32) -> Reply {
    let mut out = group.entry(&[Chunk { slots, ..chunk(me(), vec![Command::Move(step)]) }]);
    restart(group);
    let ChunkResult::Applied(mut replies) = out.replies.remove(0).result else { panic!("not applied") };
    replies.remove(0)
}

fn end(group: &mut Group, attempt: u64, keep: bool) {
    assert_eq!(step(group, Move::End { attempt, keep }, 0), Reply::Done);
}

/// Freezes, copies and prepares a queue. Returns the last reply, and the copy of each record.
fn prepare(
    from: &mut Group,
    to: &mut Group,
    attempt: u64,
    queue: QueueId,
) -> (Reply, BTreeMap<MessageRef, MessageRef>) {
    assert_eq!(step(from, Move::Freeze { attempt, queue }, 0), Reply::Done);
    let (export, mut copies) = (from.machine.export_frozen(attempt).unwrap(), BTreeMap::new());
    for run in export.records_from(0) {
        // The first record stands for one that was consumed after it was copied.
        let Reply::Staged(first) = step(to, Move::Stage { attempt, bytes: run.bytes }, run.count + 1) else {
            panic!("not staged")
        };
        copies.extend((0..run.count).map(|at| {
            (MessageRef { index: run.index, slot: run.first_slot + at }, MessageRef { slot: 1 + at, ..first })
        }));
    }
    assert_eq!(export.clone().encode(|_, _| None).is_none(), !copies.is_empty());
    for segment in export.encode(|first, _| copies.get(&first).copied()).unwrap() {
        step(to, Move::State { attempt, segment }, 0);
    }
    (step(to, Move::Prepare { attempt }, 0), copies)
}

fn move_queue(from: &mut Group, to: &mut Group, attempt: u64, queue: QueueId) -> BTreeMap<MessageRef, MessageRef> {
    let (reply, copies) = prepare(from, to, attempt, queue);
    assert_eq!((reply, from.machine.stats(queue), to.machine.stats(queue)), (Reply::Done, None, None));
    end(to, attempt, true);
    end(from, attempt, false);
    copies
}

/// Ends all sessions, and consumes while time passes.
fn drain(group: &mut Group, queue: QueueId) -> Vec<Outcome> {
    let mut reissued = Outcome::default();
    group.machine.reissue(&mut reissued);
    let mut outcomes = vec![reissued, group.wait(150)];
    for consumer in group.machine.consumers(queue).collect::<Vec<_>>() {
        outcomes.push(group.act_as(consumer.key.session, Command::CloseSession).1);
    }
    outcomes.extend([
        group.wait(150),
        group.act(Command::Attach { queue, number: 99, options: prefetch(1000) }).1,
        group.wait(100_000),
    ]);
    outcomes.into_iter().map(|out| Outcome { dead: Vec::new(), ..out }).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, failure_persistence: None, rng_seed: prop::test_runner::RngSeed::Fixed(37), ..ProptestConfig::default() })]

    #[test]
    fn a_queue_that_has_moved_behaves_as_one_that_has_not(plan in plans::plans(30)) {
        let (mut from, mut numberer) = (Group { index: 0, ..empty(1_000_000) }, plans::Numberer::default());
        for entry in &plan {
            from.now += 100;
            from.entry(&numberer.entry(entry));
        }
        from.wait(0);
        let queues: Vec<_> = from.machine.queues().collect();
        for (attempt, &queue) in (1..).zip(&queues) {
            let (mut twin, mut to) = (Group { machine: from.machine.clone(), ..from }, empty(from.now));
            for &queue in queues.iter().filter(|other| **other != queue) {
                twin.run(Command::DeleteQueue { queue, if_unused: false, if_empty: false });
            }
            let copies = move_queue(&mut from, &mut to, attempt, queue);
            prop_assert_eq!(to.machine.live_messages(), twin.machine.live_messages());
            let mut expected = drain(&mut twin, queue);
            for out in &mut expected {
                let delivered = out.deliveries.iter_mut().flat_map(|all| &mut all.messages).map(|one| &mut one.message);
                let dead = out.dead_letters.iter_mut().flat_map(|all| &mut all.messages).map(|one| &mut one.message);
                delivered.chain(dead).for_each(|message| *message = copies[message]);
            }
            prop_assert_eq!(drain(&mut to, queue), expected);
            prop_assert_eq!(to.machine.stats(queue), twin.machine.stats(queue));
        }
        prop_assert_eq!(from.machine.live_entries(), 0);
    }
}

#[test]
fn a_stream_keeps_its_offsets_and_times() {
    let (mut from, mut to) = (Group::new(), empty(1500));
    let retention = Retention { age_ms: Some(5000), bytes: None, segment_bytes: 100 };
    from.run(Command::Stream(stream::Command::Create { stream: GONE, first_offset: 0, retention }));
    from.batch(me(), vec![publish(&[GONE, QUEUE], 3)]);
    from.batch(me(), vec![publish(&[GONE], 2)]);
    let state = from.machine.stream_state(GONE);
    move_queue(&mut from, &mut to, 1, GONE);
    assert_eq!((to.machine.stream_state(GONE), from.machine.live_messages()), (state, 3));
    let parts = to.machine.read_stream(GONE, StreamStart::Offset(1)).map(|part| (part.offset, part.index, part.slots));
    assert_eq!(parts.collect::<Vec<_>>(), [(1, 5001, 2..4), (3, 5002, 1..3)]);
    assert_eq!(to.wait(4500).dead, [5001, 5002]);
}

#[test]
fn an_aborted_attempt_leaves_nothing_and_its_late_steps_are_refused() {
    let (mut from, mut to) = (Group::new(), empty(1000));
    from.publish(3);
    prepare(&mut from, &mut to, 4, QUEUE);
    end(&mut from, 3, false);
    end(&mut from, 4, true);
    end(&mut to, 4, false);
    end(&mut to, 4, true);
    assert_eq!(step(&mut from, Move::Freeze { attempt: 4, queue: QUEUE }, 0), Reply::Refused(Refusal::Superseded));
    assert_eq!(step(&mut to, Move::Stage { attempt: 4, bytes: 0 }, 1), Reply::Refused(Refusal::Superseded));
    assert_eq!((from.ready(QUEUE), to.machine.queue_count(), to.machine.live_entries()), (3, 0, 0));
}

#[test]
fn a_state_with_unstaged_records_or_another_time_is_refused() {
    let (mut from, mut to) = (Group::new(), empty(1000));
    from.publish(3);
    for segment in from.machine.export(QUEUE).unwrap().encode(|first, _| Some(first)).unwrap() {
        step(&mut to, Move::State { attempt: 1, segment }, 0);
    }
    assert_eq!(step(&mut to, Move::Prepare { attempt: 1 }, 0), Reply::Refused(Refusal::Malformed));
    from.now += 2001;
    assert_eq!(prepare(&mut from, &mut to, 2, QUEUE).0, Reply::Refused(Refusal::TimesDiffer));
}

#[test]
fn chunks_of_an_older_epoch_keep_their_numbers_unused() {
    let mut group = Group::new();
    let chunk = |seq, epoch| Chunk { epoch, ..numbered(1, 1, seq, vec![publish(&[OTHER], 1)]) };
    group.entry(&[chunk(1, 0)]);
    step(&mut group, Move::Freeze { attempt: 7, queue: QUEUE }, 0);
    let replies = group.entry(&[chunk(1, 0), chunk(2, 6), chunk(3, 0), chunk(2, 7)]).replies;
    let outdated = ChunkResult::Outdated { expected: 2, epoch: 7 };
    let expected = [ChunkResult::Duplicate, outdated.clone(), outdated, ChunkResult::Applied(vec![Reply::Done])];
    assert_eq!(replies.into_iter().map(|reply| reply.result).collect::<Vec<_>>(), expected);
}

#[test]
fn dead_letters_and_messages_of_links_reach_a_moved_queue_and_its_new_neighbour_once() {
    let letter = |enqueue, number| {
        Command::Enqueue(Enqueue {
            source: Some(DeadLetterSource { queue: QueueId(9), numbers: vec![number], in_flight: Vec::new() }),
            ..enqueue
        })
    };
    let of_link = |enqueue, position| {
        Command::EnqueueOnce(enqueue, Box::new(Provenance { source: 9, tenant: 0, positions: vec![position] }))
    };
    let formats = |command| [DataFormat::V3, DataFormat::LATEST].map(|format| (command, format));
    for (command, format) in [letter, of_link].into_iter().flat_map(formats) {
        let offer = |group: &mut Group, offers: &[(QueueId, u64)]| {
            for (queue, number) in offers {
                let Command::Enqueue(enqueue) = publish(&[*queue], 1) else { unreachable!() };
                group.entry(&[Chunk { slots: 1, ..chunk(me(), vec![command(enqueue, *number)]) }]);
            }
        };
        let (mut from, mut to) =
            (Group::in_format(format), Group { machine: Machine::in_format(format), ..empty(1000) });
        to.run(Command::CreateQueue { queue: GONE, config: QueueConfig::default() });
        offer(&mut from, &[(QUEUE, 1)]);
        move_queue(&mut from, &mut to, 1, QUEUE);
        offer(&mut to, &[(GONE, 3), (QUEUE, 1), (QUEUE, 2), (QUEUE, 3), (QUEUE, 4), (QUEUE, 4), (GONE, 4)]);
        assert_eq!([to.ready(QUEUE), to.ready(GONE)], [4, 2]);
        to.run(Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false });
        offer(&mut to, &[(QUEUE, 5), (GONE, 5)]);
        assert_eq!(to.ready(GONE), 3);
    }
}

#[test]
fn a_move_copies_no_rows_of_other_queues_once_those_from_before_format_4_are_settled() {
    let size = |group: &Group| group.machine.export(QUEUE).unwrap().encode(|_, _| None).unwrap().concat().len();
    for is_upgraded in [false, true] {
        let mut group = Group::in_format(if is_upgraded { DataFormat::V3 } else { DataFormat::LATEST });
        for source in 100..600 {
            group.run(positions::letter(OTHER, QueueId(source), 1));
        }
        group.run(Command::AdoptFormat(DataFormat::LATEST));
        assert_eq!(size(&group) > 2000, is_upgraded);
        group.wait(300_000);
        assert!(size(&group) < 100);
    }
}

#[test]
fn a_cancelled_consumer_cannot_settle_what_the_destination_has_taken_back() {
    let (mut from, mut to) = (Group::new(), empty(1000));
    from.publish(2);
    from.run(attach(1, prefetch(2)));
    from.run(Command::Detach { queue: QUEUE, number: 1 });
    move_queue(&mut from, &mut to, 1, QUEUE);
    assert_eq!(to.run(settle(1, 1, 1)), Reply::Done);
    to.run(Command::NodeDown { node: me().node, boot: 0, sessions_up_to: me().serial });
    assert_eq!(to.run(settle(1, 2, 2)), Reply::Refused(Refusal::NoSuchConsumer));
}

#[test]
fn a_queue_does_not_expire_by_an_outage_in_the_middle_of_its_move() {
    let mut group = Group::with(QueueConfig { expires_ms: Some(5000), ..QueueConfig::default() });
    assert_eq!(step(&mut group, Move::Freeze { attempt: 1, queue: QUEUE }, 0), Reply::Done);
    group.now += 60_000;
    end(&mut group, 1, true);
    assert_eq!((group.wait(4999).ended.len(), group.wait(1).ended.len()), (0, 1));
}
