//! The cells of ADR 0065 that the queue machine decides: each kind of stored position meets each event.

use queue::{Claim, DeadLetterStrategy, KeyedCommand, Quota, Restart};
use types::{ShortStr, Timestamp};

use super::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Redeclare,
    Purge,
    Move,
    RecoveryFromLagging,
    RecoveryFromNothing,
    Restore,
}

const EVENTS: [Event; 6] = [
    Event::Redeclare,
    Event::Purge,
    Event::Move,
    Event::RecoveryFromLagging,
    Event::RecoveryFromNothing,
    Event::Restore,
];

/// The queue that gives numbers out, and another group that remembers them.
struct World {
    source: Group,
    queue: QueueId,
    config: QueueConfig,
    target: Group,
}

impl World {
    /// Acts twice, has the event happen, and returns the results of the second act and of a third. A lagging replica and a
    /// backup have only the first.
    fn around<T>(event: Event, config: &QueueConfig, mut act: impl FnMut(&mut World) -> T) -> [T; 2] {
        let mut world = World { source: empty(1000), queue: QUEUE, config: config.clone(), target: Group::new() };
        world.create();
        act(&mut world);
        let earlier = [world.source.machine.clone(), world.target.machine.clone()];
        let before = act(&mut world);
        world.happen(event, earlier);
        world.source.machine = Machine::restore(world.source.machine.snapshot()).unwrap();
        [before, act(&mut world)]
    }

    fn create(&mut self) {
        self.source.run(Command::CreateQueue { queue: self.queue, config: self.config.clone() });
    }

    fn happen(&mut self, event: Event, [source, target]: [Machine; 2]) {
        let queue = self.queue;
        match event {
            Event::Redeclare => {
                self.source.run(Command::DeleteQueue { queue, if_unused: false, if_empty: false });
                self.queue = GONE;
                self.create();
            }
            Event::Purge => drop(self.source.run(Command::Purge { queue })),
            Event::Move => {
                let mut to = empty(self.source.now);
                move_queue(&mut self.source, &mut to, 1, queue);
                self.source = to;
            }
            Event::RecoveryFromLagging | Event::RecoveryFromNothing => {
                self.source.machine = if event == Event::RecoveryFromLagging { source } else { Machine::latest() };
                self.create();
                self.source.run(restart(&[queue]));
            }
            Event::Restore => {
                for (group, machine) in [(&mut self.source, source), (&mut self.target, target)] {
                    let mut restored = queue::OfflineMachine::new(machine, |_| true);
                    restored.leave_cluster(Timestamp(group.now));
                    group.machine = Machine::clone(&restored);
                    group.index += 1;
                }
            }
        }
    }

    /// Offers a message to the other group twice, and returns how often that takes it.
    fn offer(&mut self, command: &Command) -> u64 {
        let before = self.target.ready(OTHER);
        self.target.entry(&[Chunk { slots: 1, ..chunk(me(), vec![command.clone(), command.clone()]) }]);
        self.target.ready(OTHER) - before
    }

    /// Publishes a message, and returns its delivery number in a `Get`.
    fn publish_and_get(&mut self) -> u64 {
        self.source.run(publish(&[self.queue], 1));
        let Reply::Got(got) = self.source.run(Command::Get { queue: self.queue, no_ack: false }) else {
            panic!("empty")
        };
        got.seq
    }
}

const GET: u32 = types::ConsumerKey::GET;

fn restart(queues: &[QueueId]) -> Command {
    let queues = queues.iter().copied().collect();
    Command::Restart(Box::new(Restart { generation: 1, next_queue: QueueId(9), queues, ..Restart::default() }))
}

fn one_for(queue: QueueId) -> Enqueue {
    let Command::Enqueue(enqueue) = publish(&[queue], 1) else { unreachable!() };
    enqueue
}

pub(super) fn letter(target: QueueId, queue: QueueId, number: u64) -> Command {
    let source = Some(DeadLetterSource { queue, numbers: vec![number], in_flight: Vec::new() });
    Command::Enqueue(Enqueue { source, ..one_for(target) })
}

fn dead_lettering() -> QueueConfig {
    QueueConfig { dead_letter: Some(DeadLetterStrategy::AtLeastOnce), ..QueueConfig::default() }
}

#[test]
fn a_new_dead_letter_is_taken_once_after_each_event() {
    for event in EVENTS {
        let taken = World::around(event, &dead_lettering(), |world| {
            let (queue, seq) = (world.queue, world.publish_and_get());
            let (_, out) = world.source.act(Command::Discard { queue, number: GET, ranges: range(seq, seq) });
            world.offer(&letter(OTHER, queue, out.dead_letters[0].messages[0].number))
        });
        assert_eq!(taken, [1, 1], "{event:?}");
    }
}

#[test]
fn a_new_message_of_a_link_is_taken_once_after_each_event() {
    for event in EVENTS {
        let taken = World::around(event, &QueueConfig::default(), |world| {
            let (queue, seq) = (world.queue, world.publish_and_get());
            let located = world.source.run(Command::Locate { queue, number: GET, range: range(seq, seq)[0] });
            let Reply::Positions(runs) = located else { panic!("not held") };
            world.source.run(Command::Settle { queue, number: GET, ranges: range(seq, seq) });
            let provenance = Provenance { source: queue.0, tenant: 0, positions: vec![runs[0].first] };
            world.offer(&Command::EnqueueOnce(one_for(OTHER), Box::new(provenance)))
        });
        assert_eq!(taken, [1, 1], "{event:?}");
    }
}

#[test]
fn a_new_chunk_is_never_taken_for_a_duplicate() {
    for event in EVENTS {
        let mut numbers = 1..;
        let [_, result] = World::around(event, &QueueConfig::default(), |world| {
            let chunk = numbered(1, 7, numbers.next().unwrap(), vec![publish(&[world.queue], 1)]);
            world.source.entry(&[Chunk { epoch: 1, ..chunk }]).replies.remove(0).result
        });
        let expected = match event {
            Event::Redeclare | Event::Purge => ChunkResult::Applied(vec![Reply::Done]),
            Event::RecoveryFromLagging => ChunkResult::Fenced,
            Event::Move | Event::RecoveryFromNothing | Event::Restore => ChunkResult::Gap { expected: 1 },
        };
        assert_eq!(result, expected, "{event:?}");
    }
}

#[test]
fn only_a_new_stream_and_a_restored_one_use_an_offset_again_and_neither_remembers_its_publishing_id() {
    let config = QueueConfig::of_stream(Retention { age_ms: None, bytes: None, segment_bytes: 100 });
    for (event, expected) in EVENTS.into_iter().zip([1, 2, 2, (1 << 44) + 1, (1 << 44) + 1, 2]) {
        // The publisher repeats its last message, which is a duplicate only if the stream still has it.
        let mut ids = [1, 2, 2].into_iter();
        let next_offsets = World::around(event, &config, |world| {
            let messages =
                stream::Messages { first_slot: 0, ids: vec![ids.next().unwrap()], sizes: vec![1], batch_max: 1 };
            let append = stream::Append { stream: world.queue, publisher: stream::Name::new(b"p").unwrap(), messages };
            let command = Command::Stream(stream::Command::Append(append));
            world.source.entry(&[Chunk { slots: 1, ..chunk(me(), vec![command]) }]);
            world.source.machine.stream_state(world.queue).unwrap().next_offset
        });
        assert_eq!(next_offsets, [2, expected], "{event:?}");
    }
}

#[test]
fn the_notes_of_unreleased_packet_ids_are_kept_only_by_a_state_that_is_current() {
    for (event, expected) in EVENTS.into_iter().zip(["", "io", "io", "o", "", "o"]) {
        let found = World::around(event, &QueueConfig::default(), |world| {
            let queue = world.queue;
            let keyed = |command| Command::Keyed { queue, number: 1, command: Box::new(command) };
            let quota = Quota { messages: 1, bytes: 1 };
            let claim = Claim { id: ShortStr::from_static("id"), expiry_ms: 9000, quota, ..Claim::default() };
            let notes = ["i", "o"].map(|name| (ShortStr::from_static(name), "1".into())).to_vec();
            let commands = vec![
                Command::Attach { queue, number: 1, options: credit(0) },
                keyed(KeyedCommand::Claim(claim)),
                keyed(KeyedCommand::Update { notes, retained: Vec::new() }),
                Command::CloseSession,
            ];
            let Reply::Claimed { notes, .. } = world.source.batch(me(), commands).0.remove(1) else {
                panic!("refused")
            };
            String::from_iter(notes.iter().map(|(name, _)| name.to_string()))
        });
        assert_eq!(found, ["io", expected], "{event:?}");
    }
}

#[test]
fn a_restart_returns_held_messages_unharmed_and_sends_dead_letters_under_new_numbers() {
    let mut group = Group::with(QueueConfig { delivery_limit: Some(0), auto_delete: true, ..dead_lettering() });
    group.publish(3);
    group.run(attach(1, prefetch(3)));
    group.run(Command::Discard { queue: QUEUE, number: 1, ranges: range(1, 1) });
    let (_, out) = group.act(restart(&[QUEUE]));
    let numbers = out.dead_letters.iter().flat_map(|letters| &letters.messages).map(|letter| letter.number);
    assert_eq!((group.ready(QUEUE), Vec::from_iter(numbers)), (2, vec![1 << 44]));
}

#[test]
fn a_restart_keeps_a_frozen_queue_only_if_it_belongs_here_and_leaves_no_tombstone() {
    for (kept, ready) in [(QUEUE, 3), (OTHER, 0)] {
        let mut group = Group::new();
        group.publish(3);
        step(&mut group, Move::Freeze { attempt: 1, queue: QUEUE }, 0);
        group.run(Command::CreateQueue { queue: kept, config: QueueConfig::default() });
        group.run(restart(&[kept]));
        assert_eq!((Vec::from_iter(group.machine.queues()), group.ready(kept)), (vec![kept], ready));
        assert_eq!((group.machine.transit(), group.machine.ended().count()), (None, 0));
    }
}

#[test]
fn the_last_batch_of_a_stream_is_the_one_before_the_gap() {
    let mut group = Group::new();
    let retention = Retention { age_ms: None, bytes: None, segment_bytes: 1000 };
    group.run(Command::Stream(stream::Command::Create { stream: GONE, first_offset: 0, retention }));
    [3, 2].into_iter().for_each(|count| drop(group.run(publish(&[GONE], count))));
    group.run(restart(&[GONE]));
    let end = group.machine.stream_state(GONE).unwrap().next_offset;
    group.run(publish(&[GONE], 1));
    let offsets = group.machine.read_stream(GONE, StreamStart::Last { end }).map(|part| part.offset);
    assert_eq!(
        (Vec::from_iter(offsets), group.machine.stream_state(GONE).unwrap().skipped_from),
        (vec![3, end], Some(5))
    );
}
