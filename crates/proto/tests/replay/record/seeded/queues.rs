//! The random commands of publishers and consumers.

use capabilities::DataFormat;
use queue::{
    Command, ConsumerOptions, DeadLetterStrategy, Deduplication, DeduplicationKey, Delay, DelayedRetry, Enqueue,
    EnqueueOptions, EnqueueRun, Grouping, Move, Offline, Overflow, Place, Provenance, QueueConfig, RetryKind, Selector,
};
use types::{ConsumerKey, Timestamp};

use super::{Action, Proposal, Seeded};
use crate::record::{
    group::{create, session},
    text,
};

pub(super) const ACTIONS: &[Action] = &[
    (DataFormat::V1, 12, declare),
    (DataFormat::V1, 3, configure),
    (DataFormat::V1, 36, publish),
    (DataFormat::V1, 9, attach),
    (DataFormat::V1, 9, steer_consumer),
    (DataFormat::V1, 30, give_up),
    (DataFormat::V1, 14, use_queue),
    (DataFormat::V1, 2, close_session),
    (DataFormat::V3, 5, forward),
    (DataFormat::V3, 5, use_held),
    (DataFormat::V4, 4, search),
];

fn config(s: &mut Seeded) -> QueueConfig {
    let kind = s.pick(&[RetryKind::All, RetryKind::Failed, RetryKind::Returned]);
    let (is_ordered, is_fair) = s.pick(&[(true, false), (false, true), (true, true)]);
    let max_priority = s.rarely(5, &[2, 9]);
    QueueConfig {
        message_ttl_ms: s.rarely(4, &[0, 300, 2000, 9000]),
        expires_ms: s.rarely(4, &[1500, 6000]),
        max_length: s.rarely(3, &[0, 3, 8, 20]),
        max_length_bytes: s.rarely(6, &[150, 900]),
        overflow: s.pick(&[Overflow::DropHead, Overflow::RejectPublish, Overflow::RejectPublishDlx]),
        dead_letter: if s.since(DataFormat::V6, 3) {
            Some(DeadLetterStrategy::Park)
        } else {
            s.rarely(2, &[DeadLetterStrategy::AtMostOnce, DeadLetterStrategy::AtLeastOnce])
        },
        max_priority,
        is_priority_by_policy: max_priority.is_some() && s.since(DataFormat::V4, 2),
        single_active_consumer: s.one_in(5),
        auto_delete: s.one_in(6),
        delivery_limit: s.rarely(3, &[0, 1, 3]),
        delayed_retry: s.one_in(5).then(|| DelayedRetry { kind, min_ms: 200, max_ms: s.rarely(2, &[500]) }),
        deduplication: s.since(DataFormat::V4, 3).then(|| Deduplication::new(s.rarely(2, &[3]), s.rarely(2, &[900]))),
        offline: if s.since(DataFormat::V4, 6) {
            s.pick(&[Offline::DropQos0, Offline::DropAll])
        } else {
            Offline::Keep
        },
        grouping: s.since(DataFormat::V4, 3).then(|| Box::new(Grouping { key: text("group-id"), is_ordered, is_fair })),
        is_paused: s.since(DataFormat::V4, 15),
        is_quorum: s.since(DataFormat::V5, 2),
        parks_at_limit: s.since(DataFormat::V6, 2),
    }
}

fn declare(s: &mut Seeded) -> Proposal {
    let command = if s.all(false).len() < 6 {
        create(s.new_queue(), config(s))
    } else if s.one_in(4) {
        Command::DeleteQueue { queue: s.target()?, if_unused: s.one_in(3), if_empty: s.one_in(3) }
    } else {
        return None;
    };
    s.by_anyone(command)
}

/// A policy cannot change all settings.
fn configure(s: &mut Seeded) -> Proposal {
    let queue = s.queue()?;
    let QueueConfig { max_priority, is_priority_by_policy, single_active_consumer, auto_delete, .. } =
        *s.group.machine.config(queue)?;
    let config = QueueConfig { max_priority, is_priority_by_policy, single_active_consumer, auto_delete, ..config(s) };
    s.by_anyone(Command::ConfigureQueue { queue, config })
}

fn options(s: &mut Seeded) -> EnqueueOptions {
    let delays = [Delay::For(400), Delay::For(5000), Delay::Until(Timestamp(s.group.now + 900))];
    EnqueueOptions {
        ttl_ms: s.rarely(6, &[0, 250, 4000]),
        priority: s.rarely(3, &[0, 0, 1, 5, 200]),
        delay: s.rarely(7, &delays).unwrap_or_default(),
        key: s.since(DataFormat::V4, 3).then(|| s.number(5)).and_then(|low| DeduplicationKey::from_halves([1, low])),
        is_qos0: s.since(DataFormat::V4, 8),
        needs_room: s.since(DataFormat::V6, 4),
    }
}

/// Returns a few messages, of which a second queue may get the last ones.
pub(super) fn messages(s: &mut Seeded) -> Option<Enqueue> {
    let count = s.pick(&[1, 1, 2, 3, 5, 12]);
    let size = s.rarely(2, &[10, 100]);
    let sizes = (0..count).map(|_| size.unwrap_or_else(|| s.pick(&[0, 10, 70]))).collect();
    let first = EnqueueRun { queue: s.target()?, first_slot: 0, count, options: options(s) };
    let mut runs = vec![first];
    if let Some(queue) = s.target().filter(|queue| *queue != first.queue && s.one_in(3)) {
        runs.push(EnqueueRun { queue, first_slot: count / 2, count: count - count / 2, ..first });
    }
    Some(Enqueue { sizes, runs, ..Enqueue::default() })
}

fn publish(s: &mut Seeded) -> Proposal {
    let enqueue = messages(s)?;
    s.by_anyone(Command::Enqueue(enqueue))
}

/// Links name their tenant in format 3 too.
fn forward(s: &mut Seeded) -> Proposal {
    let enqueue = messages(s)?;
    let positions = (s.group.index / 4 + s.number(8)..).take(enqueue.sizes.len()).collect();
    let provenance = Provenance { source: s.number(3), tenant: s.pick(&[0, 7, 7]), positions };
    s.by_anyone(Command::EnqueueOnce(enqueue, Box::new(provenance)))
}

fn attach(s: &mut Seeded) -> Proposal {
    let (queue, number, no_ack) = (s.queue()?, s.serial(), s.one_in(6));
    let options = ConsumerOptions {
        no_ack,
        exclusive: s.one_in(10),
        prefetch: if no_ack { 0 } else { s.pick(&[0, 1, 2, 5]) },
        initial_credit: s.number(8),
        priority: s.pick(&[0, 0, 0, -1, 5]),
        timeout_ms: s.rarely(5, &[600, 3000]),
    };
    let mut commands = vec![Command::Attach { queue, number, options }];
    if s.since(DataFormat::V4, 4) {
        let selector = Box::new(Selector { column: s.pick(&["colour", "size"]).into(), values: vec![0, s.number(3)] });
        commands[0] = Command::AttachSelective { queue, number, options, selector };
    } else if s.since(DataFormat::V3, 5) {
        let (ms, holder) = (s.pick(&[0, 800, 30_000]), s.rarely(2, &[1, 2]));
        commands.push(Command::Lease { queue, number, ms, evicts: s.one_in(3), holder });
    }
    Some((s.session(), commands))
}

fn steer_consumer(s: &mut Seeded) -> Proposal {
    let queue = s.queue()?;
    let ConsumerKey { session, number } = s.consumer_of(queue)?.key;
    let up_to = s.number(40);
    let command = match s.number(10) {
        0..=2 => Command::Detach { queue, number },
        3 if s.group.is_from(DataFormat::V3) => Command::StopDeliveries { queue, number, keep_up_to: u64::MAX },
        4 if s.group.machine.has_moved(queue) => {
            let step = s.pick(&[Move::Reissue { queue }, Move::Check { queue, number }, Move::Leave { queue }]);
            Command::Move(step)
        }
        5 if s.group.is_from(DataFormat::V4) => Command::Reserve { queue, number, up_to },
        _ => Command::Credit { queue, number, up_to },
    };
    Some((session, vec![command]))
}

fn give_up(s: &mut Seeded) -> Proposal {
    let (queue, ConsumerKey { session, number }, range) = s.held()?;
    let (ranges, failed) = (vec![range], s.one_in(2));
    let command = match s.number(16) {
        0..=4 => Command::Return { queue, number, ranges, failed },
        5 | 6 => Command::Discard { queue, number, ranges },
        7 | 8 if s.group.is_from(DataFormat::V4) => Command::Decline { queue, number, ranges, failed },
        9 if s.since(DataFormat::V4, 2) => Command::Withhold { queue, number, ranges },
        _ => Command::Settle { queue, number, ranges },
    };
    Some((session, vec![command]))
}

fn use_held(s: &mut Seeded) -> Proposal {
    let (queue, ConsumerKey { session, number }, range) = s.held()?;
    let (seq, added_bytes) = (range.first, if s.since(DataFormat::V4, 2) { 30 } else { 0 });
    let command = match s.number(6) {
        0 => Command::PeekHeld { queue, number, seq },
        1 => Command::Locate { queue, number, range },
        2 => Command::StopDeliveries { queue, number, keep_up_to: seq },
        3 if s.group.is_from(DataFormat::V4) => Command::Recall { queue, number, keep_up_to: seq },
        _ => Command::Replace { queue, number, seq, slot: 0, added_bytes, retry_at: None },
    };
    Some((session, vec![command]))
}

fn use_queue(s: &mut Seeded) -> Proposal {
    let queue = s.target()?;
    let command = match s.number(14) {
        0 => Command::Purge { queue },
        1 | 2 => Command::Inspect { queue },
        3 => Command::Peek { queue, from: s.number(12), bytes_max: 200 },
        4 => Command::Touch { queue },
        5 if s.group.is_from(DataFormat::V4) => Command::Evict { queue },
        6 if s.group.is_from(DataFormat::V4) => Command::RevokeLease { queue, holder: s.pick(&[1, 2]) },
        7 if s.group.is_from(DataFormat::V5) => Command::ForgetKeys { queue },
        _ => Command::Get { queue, no_ack: s.one_in(3) },
    };
    s.by_anyone(command)
}

fn close_session(s: &mut Seeded) -> Proposal {
    let (closed, opened) = (s.session(), s.serial().into());
    s.sessions.retain(|serial| session(*serial) != closed);
    s.sessions.push(opened);
    let loss = s.since(DataFormat::V4, 3).then_some(Command::NodeLoss);
    Some((closed, loss.into_iter().chain([Command::CloseSession]).collect()))
}

/// Takes a message that a search finds, as an operator does.
fn search(s: &mut Seeded) -> Proposal {
    let queue = s.queue()?;
    let find = Command::Find { queue, from: Place::Ready(0) };
    let mut outcome = queue::Outcome::default();
    let at = queue::At { index: s.group.index + 1, proposed_at: Timestamp(s.group.now) };
    let chunk = queue::Chunk { commands: vec![find.clone()], ..queue::Chunk::default() };
    s.group.machine.clone().apply_entry(at, &[chunk], &mut outcome);
    let queue::ChunkResult::Applied(replies) = &outcome.replies[0].result else { return None };
    let queue::Reply::Peeked(page) = &replies[0] else { return None };
    let place = s.any(&page.places)?;
    Some((s.session(), vec![find, Command::Take { queue, place }]))
}
