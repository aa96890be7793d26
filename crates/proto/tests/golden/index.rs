//! The commands and the state of groups, selectors, ages and paused queues.

use queue::{Grouping, Label, LabelRound, Labels, Place, Scan, Selector};
use types::{FieldTable, GroupId, MessageRef};

use super::*;

const NAME: ShortStr = ShortStr::from_static("n");

#[test]
fn labels_selectors_and_places_are_written_and_read_as_ever() {
    let queue = QueueId(5);
    let grouping = Some(Box::new(Grouping { key: NAME, is_ordered: true, is_fair: true }));
    let config = QueueConfig { grouping, ..QueueConfig::default() };
    let delayed = EnqueueOptions { delay: Delay::For(50), ..EnqueueOptions::default() };
    let runs = vec![
        EnqueueRun { queue, first_slot: 0, count: 5, options: EnqueueOptions::default() },
        EnqueueRun { queue, first_slot: 5, count: 1, options: delayed },
    ];
    let labels = |number, scan, values: &[(u8, u64)]| {
        let label = |position| Label { position, group: u64::MAX - position % 2, values: values.to_vec() };
        let labels = Labels { round: LabelRound { epoch: 0, number }, scan, messages: (0..4).map(label).collect() };
        Command::Label { queue, labels: Box::new(labels) }
    };
    let selector = Box::new(Selector { column: Bytes::from_static(b"column"), values: vec![7, u64::MAX] });
    let options = ConsumerOptions { prefetch: 2, priority: -1, ..ConsumerOptions::default() };
    let place = Place::Delayed { due: Timestamp(1050), nth: 0, record: MessageRef { index: 1, slot: 5 } };
    let commands = vec![
        Command::AdoptFormat4,
        Command::CreateQueue { queue, config: config.clone() },
        Command::Enqueue(Enqueue { first_slot: 0, sizes: vec![7; 6], runs, source: None }),
        labels(0, None, &[]),
        Command::AttachSelective { queue, number: 1, options, selector },
        labels(1, Some(Scan { columns: vec![0], end: u64::MAX, turn: 99 }), &[(0, 7)]),
        Command::Find { queue, from: Place::Ready(1) },
        Command::Take { queue, place: Place::Ready(3) },
        Command::Take { queue, place },
        Command::ConfigureQueue { queue, config: QueueConfig { is_paused: true, ..config } },
        Command::Decline { queue, number: 1, ranges: vec![SeqRange::one(1)], failed: false },
    ];
    let machine = golden_entry("format-4-index.bin", Chunk { slots: 6, commands, ..Chunk::default() });
    let stats = machine.stats(queue).unwrap();
    assert_eq!((stats.ready, stats.unacked, stats.delayed), (3, 3, 0));
    assert_eq!(machine.head_arrival(queue), Some(Timestamp(1000)));
}

#[test]
fn marks_of_arrivals_are_written_and_read_as_ever() {
    let queue = QueueId(5);
    let runs = vec![EnqueueRun { queue, count: 1, ..EnqueueRun::default() }];
    let publish = Command::Enqueue(Enqueue { first_slot: 0, sizes: vec![7], runs, source: None });
    let create = Command::CreateQueue { queue, config: QueueConfig::default() };
    let entries =
        [vec![Command::AdoptFormat4, create, publish.clone()], vec![publish, Command::Get { queue, no_ack: true }]];
    let mut machine = Machine::new();
    for (index, commands) in (1..).zip(entries) {
        let at = At { index, proposed_at: Timestamp(5000 * index) };
        machine.apply_entry(at, &[Chunk { slots: 1, commands, ..Chunk::default() }], &mut Outcome::default());
    }
    let kept = golden("format-4-arrivals.bin", &Vec::from_iter(machine.snapshot().into_iter().map(|(_, part)| part)));
    assert_eq!(Machine::restore((0..).zip(kept)).unwrap().head_arrival(queue), Some(Timestamp(10_000)));
}

#[test]
fn a_paused_queue_is_written_and_read_as_ever() {
    let declare = metadata::DeclareQueue {
        vhost: NAME,
        name: NAME,
        default_type: None,
        replicas: metadata::Replicas::new(3),
        server_named: false,
        durable: true,
        auto_delete: false,
        exclusive: false,
        arguments: FieldTable::default(),
        connection: metadata::ConnectionId::default(),
        home: metadata::Home::default(),
        group: GroupId(1),
    };
    let vhost = metadata::PutVhost { vhost: NAME, ..metadata::PutVhost::default() };
    let pause = metadata::Command::PauseQueue { queue: QueueId(1), is_paused: true };
    let mut machine = metadata::Machine::new();
    for command in [metadata::Command::PutVhost(vhost), metadata::Command::DeclareQueue(declare), pause.clone()] {
        machine.apply(&command, Timestamp(1000));
    }
    let (keys, mut parts): (Vec<_>, Vec<_>) = meta::encode_snapshot(&machine).into_iter().unzip();
    parts.push(meta::encode_command(&pause));

    let mut kept = golden("format-4-paused.bin", &parts);

    assert_eq!(meta::decode_command(kept.pop().unwrap()), Ok(pause));
    let restored = meta::decode_snapshot(Vec::from_iter(keys.into_iter().zip(kept))).unwrap();
    assert!(restored.queue_by_id(QueueId(1)).unwrap().is_paused);
    assert_eq!(restored, machine);
}
