//! The commands and the state of transactions, deduplication and declined messages.

use queue::{
    Changes, Decision, Deduplication, DeduplicationKey, Finish, Settlement, SettlementKind, TransactionHeader,
    TransactionId, TransactionStep,
};
use types::{ConsumerKey, GroupId};

use super::*;

#[test]
fn transactions_and_keys_are_written_and_read_as_ever() {
    let (queue, session) = (QueueId(5), SessionId { node: NodeId(1), serial: 2 });
    let id = |serial| TransactionId { node: NodeId(1), serial };
    let changes = |first_slot: u32| {
        let key = DeduplicationKey::from_halves([u64::MAX, first_slot.into()]);
        let options = EnqueueOptions {
            key,
            ttl_ms: Some(99),
            priority: Some(2),
            delay: Delay::For(0),
            ..EnqueueOptions::default()
        };
        let runs = vec![EnqueueRun { queue, first_slot, count: 1, options }];
        Changes {
            enqueue: Enqueue { first_slot, sizes: vec![7], runs, source: None },
            settlements: Vec::new(),
            required: vec![queue],
        }
    };
    let header = |serial| TransactionHeader {
        id: id(serial),
        groups: vec![GroupId(2), GroupId(1)],
        generation: 3,
        timeout_ms: 4,
    };
    let (first, second) = (vec![SeqRange::one(1)], vec![SeqRange::one(2)]);
    let consumer = ConsumerKey { session, number: 1 };
    let settlements = vec![Settlement { queue, consumer, kind: SettlementKind::Settle, ranges: first.clone() }];
    let deduplication = Some(Deduplication::Window { keys_max: 8, ttl_ms: Some(9) });
    let commands = vec![
        Command::CreateQueue { queue, config: QueueConfig { deduplication, ..QueueConfig::default() } },
        Command::Evict { queue },
        Command::Attach { queue, number: 1, options: ConsumerOptions { prefetch: 9, ..ConsumerOptions::default() } },
        TransactionStep::Commit(changes(0)).into(),
        TransactionStep::Prepare(header(1), changes(1)).into(),
        TransactionStep::Finish(Finish {
            id: id(1),
            is_commit: true,
            queues: vec![queue],
            budget: 100,
            keeps_locks: false,
        })
        .into(),
        TransactionStep::Forget(id(1)).into(),
        Command::Inspect { queue },
        TransactionStep::Resolve(id(2)).into(),
        TransactionStep::Prepare(header(3), Changes { settlements, ..changes(2) }).into(),
        TransactionStep::Decide(Decision { id: id(3), queues: [(GroupId(1), vec![queue])].into() }).into(),
        Command::Return { queue, number: 1, ranges: first, failed: true },
        Command::Decline { queue, number: 1, ranges: second, failed: true },
    ];
    let machine = golden_entry("format-4-transactions.bin", Chunk { slots: 3, session, commands, ..Chunk::default() });
    let stats = machine.stats(queue).unwrap();
    assert_eq!((stats.ready, stats.unacked, stats.deduplication_keys, machine.live_messages()), (1, 1, 2, 3));
}

#[test]
fn interruptions_doubts_and_kept_locks_are_written_and_read_as_ever() {
    let (queue, offline, session) = (QueueId(5), QueueId(6), SessionId { node: NodeId(1), serial: 2 });
    let id = TransactionId { node: NodeId(1), serial: 1 };
    let runs = [queue, offline].map(|queue| EnqueueRun { queue, count: 2, ..EnqueueRun::default() }).into();
    let consumer = ConsumerKey { session, number: 1 };
    let settlement = Settlement { queue, consumer, kind: SettlementKind::Settle, ranges: vec![SeqRange::one(1)] };
    let header = TransactionHeader { id, groups: vec![GroupId(1)], ..TransactionHeader::default() };
    let single = QueueConfig { single_active_consumer: true, message_ttl_ms: Some(7), ..QueueConfig::default() };
    let commands = vec![
        Command::AdoptFormat(DataFormat::V5),
        Command::Resume,
        Command::DoubtClock { latest: Timestamp(1 << 50) },
        Command::CreateQueue { queue, config: single },
        Command::CreateQueue {
            queue: offline,
            config: QueueConfig { offline: queue::Offline::DropAll, ..QueueConfig::default() },
        },
        Command::Attach { queue, number: 1, options: ConsumerOptions { prefetch: 9, ..ConsumerOptions::default() } },
        Command::Enqueue(Enqueue { first_slot: 0, sizes: vec![7, 7], runs, source: None }),
        Command::Inspect { queue },
        TransactionStep::Prepare(header, Changes { settlements: vec![settlement], ..Changes::default() }).into(),
        TransactionStep::Finish(Finish { id, is_commit: true, queues: vec![queue], budget: 9, keeps_locks: true })
            .into(),
        Command::NodeLoss,
        Command::CloseSession,
    ];
    let machine = golden_entry("format-5-doubts.bin", Chunk { slots: 2, session, commands, ..Chunk::default() });
    let stats = machine.stats(queue).unwrap();
    assert_eq!((stats.ready, stats.unacked, machine.stats(offline).unwrap().offline), (1, 1, 2));
    assert_eq!(machine.data_format(), DataFormat::V5);
}

#[test]
fn the_returns_of_a_quorum_queue_are_written_and_read_as_ever() {
    let (queue, session) = (QueueId(1), SessionId { node: NodeId(1), serial: 1 });
    let runs = vec![EnqueueRun { queue, count: 1, ..EnqueueRun::default() }];
    let commands = vec![
        Command::AdoptFormat(DataFormat::V5),
        Command::CreateQueue { queue, config: QueueConfig { is_quorum: true, ..QueueConfig::default() } },
        Command::Attach { queue, number: 1, options: ConsumerOptions { prefetch: 9, ..ConsumerOptions::default() } },
        Command::Enqueue(Enqueue { first_slot: 0, sizes: vec![7], runs, source: None }),
        Command::Inspect { queue },
        Command::Return { queue, number: 1, ranges: vec![SeqRange::one(1)], failed: false },
    ];
    let machine = golden_entry("format-5-returns.bin", Chunk { slots: 1, session, commands, ..Chunk::default() });
    assert!(machine.config(queue).unwrap().is_quorum);
    assert_eq!(machine.stats(queue).unwrap().returned, 1);
}
