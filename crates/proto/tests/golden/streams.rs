//! Streams in data formats 2 and 3.
//!
//! The files of format 2 are checkpoints that release 60261bd wrote, with the private part of the signing key overwritten.
//! They have the streams `s` and `empty`, and a queue that shares a message with `s`.
#![allow(clippy::unwrap_used, reason = "a helper that fails fails its test")]

use bytes::Bytes;
use capabilities::DataFormat;
use metadata::QueueType;
use proto::{chunk, metadata as meta, stream_query};
use queue::{At, Chunk, Command, Machine, Outcome};
use stream::{
    Answer, Append, ConsumerGroup, EntryKind, Key, Membership, Messages, Name, NameHash, Query, Retention, Role,
    StreamStart,
};
use types::{ConsumerKey, NodeId, QueueId, SessionId, Timestamp};

use super::{golden, read};

const STREAM: QueueId = QueueId(1);
const SESSION: SessionId = SessionId { node: NodeId(2), serial: 5 };

fn name(text: &str) -> Name {
    Name::new(text.as_bytes()).unwrap()
}

fn segments(parts: &[Bytes]) -> Vec<(u64, Bytes)> {
    (0..).zip(parts.iter().cloned()).collect()
}

fn apply(machine: &mut Machine, chunk: Chunk) {
    let at = At { index: machine.next_index(), proposed_at: machine.time() };
    machine.apply_entry(at, &[chunk], &mut Outcome::default());
    machine.check().unwrap();
}

fn value(machine: &Machine, kind: EntryKind, text: &str) -> Option<u64> {
    let answer = machine.query_stream(STREAM, &Query::Entry { kind, name: name(text) });
    let Answer::Entry { value, .. } = answer else { panic!("{answer:?}") };
    value
}

fn only_group(machine: &Machine) -> ConsumerGroup {
    let Answer::Groups(groups) = machine.query_stream(STREAM, &Query::Groups { after: None }) else { panic!() };
    let [group] = <[ConsumerGroup; 1]>::try_from(groups).unwrap();
    group
}

fn assert_whole(machine: &Machine) {
    assert_eq!(machine.queues().map(|id| id.0).collect::<Vec<_>>(), [1, 2, 3]);
    let retention = Retention { age_ms: Some(7 * 86_400_000), bytes: Some(1_000_000), segment_bytes: 100 };
    assert_eq!(machine.stream_retention(STREAM), Some(retention));
    let parts = machine.read_stream(STREAM, StreamStart::Offset(0)).map(|part| (part.offset, part.index, part.slots));
    assert_eq!(parts.collect::<Vec<_>>(), [(0, 5, 0..3), (3, 6, 0..2), (5, 7, 2..3), (6, 19, 0..1)]);
    let state = machine.stream_state(STREAM).unwrap();
    assert_eq!((state.next_offset, state.bytes, state.segments), (7, 10, 2));
    assert_eq!(machine.stream_state(QueueId(2)).unwrap().next_offset, 0);
    assert_eq!((machine.reference_count(19), machine.stats(STREAM).unwrap().consumers), (2, 3));
    let offsets = ["reader", "far", "writer"].map(|text| value(machine, EntryKind::Offset, text));
    assert_eq!(offsets, [Some(3), Some(u64::MAX), None]);
    assert_eq!(["writer", "idle"].map(|text| value(machine, EntryKind::PublishingId, text)), [Some(7), None]);
    let group = only_group(machine);
    assert_eq!((group.key, group.members.len()), (Key::Hash(NameHash::of_group(STREAM, &name("workers"))), 2));
    assert_eq!(group.active, Some(group.members[0]));
}

#[test]
fn a_checkpoint_of_format_2_is_whole_before_and_after_the_switch() {
    let stored = segments(&read("format-2-streams.bin"));
    let mut machine = Machine::restore(stored.clone()).unwrap();
    assert_whole(&machine);
    assert_eq!(machine.snapshot(), stored, "older nodes read what is written before the switch");
    apply(&mut machine, Chunk { commands: vec![Command::AdoptStreamFormat], ..Chunk::default() });
    assert!(machine.has(DataFormat::V3) && machine.sources().next().is_none());
    assert_whole(&machine);
    assert_whole(&Machine::restore(machine.snapshot()).unwrap());
}

#[test]
fn streams_in_the_metadata_of_format_2_have_their_type_and_are_written_as_ever_until_the_switch() {
    let stored = segments(&read("format-2-streams-metadata.bin"));
    let mut machine = meta::decode_snapshot(stored.clone()).unwrap();
    let types: Vec<_> = machine.queues().map(|queue| queue.declared_type).collect();
    assert_eq!(types, [QueueType::Stream, QueueType::Stream, QueueType::Classic]);
    assert_eq!(meta::encode_snapshot(&machine), stored);
    machine.apply(&metadata::Command::adopt(DataFormat::V3), Timestamp(1));
    assert_eq!(meta::decode_snapshot(meta::encode_snapshot(&machine)).unwrap(), machine);
}

fn chunk_of_format_3() -> Chunk {
    let (stream, retention) = (STREAM, Retention { age_ms: None, bytes: Some(5000), segment_bytes: 200 });
    let append = |first_slot, sizes: &[u32], ids: &[u64]| {
        let messages = Messages { first_slot, sizes: sizes.to_vec(), ids: ids.to_vec(), batch_max: 2 };
        stream::Command::Append(Append { stream, publisher: name("writer"), messages })
    };
    let join = |number, text: &str| {
        let group = Some(Membership { name: name(text), partition: 2 });
        stream::Command::Subscribe { stream, number, exclusive: false, group }
    };
    let far = Key::Hash(NameHash::of_entry(stream, EntryKind::Offset, &name("far")));
    let commands = [
        stream::Command::Create {
            stream: QueueId(9),
            first_offset: 0,
            retention: Retention { age_ms: Some(9), ..retention },
        },
        stream::Command::Configure { stream, retention },
        append(0, &[4, 4, 4], &[7, 8, 8]),
        append(3, &[1, 2], &[9, u64::MAX]),
        stream::Command::StoreOffset { stream, name: name("new"), offset: 6 },
        stream::Command::DeleteEntry { stream, kind: EntryKind::Offset, key: far },
        stream::Command::DeleteEntry { stream, kind: EntryKind::PublishingId, key: Key::Name(name("none")) },
        join(1, "workers"),
        join(2, "others"),
        stream::Command::Release { stream, number: 2, epoch: 1 },
        stream::Command::Subscribe { stream: QueueId(9), number: 3, exclusive: true, group: None },
    ];
    let commands = std::iter::once(Command::AdoptStreamFormat).chain(commands.map(Command::Stream)).collect();
    Chunk { session: SESSION, slots: 5, commands, ..Chunk::default() }
}

#[test]
fn commands_and_checkpoints_of_format_3_are_written_and_read_as_ever() {
    let mut machine = Machine::restore(segments(&read("format-2-streams.bin"))).unwrap();
    apply(&mut machine, chunk_of_format_3());
    let mut written = vec![chunk::encode(&chunk_of_format_3())];
    written.extend(machine.snapshot().into_iter().map(|(_, segment)| segment));
    let kept = golden("format-3-streams.bin", &written);
    assert_eq!(chunk::decode(kept[0].clone()), Ok(chunk_of_format_3()));
    let restored = Machine::restore(segments(&kept[1..])).unwrap();
    assert_eq!(restored.digest(), machine.digest());
    assert_eq!(restored.stream_state(STREAM).unwrap().next_offset, 11);
    let offsets = ["reader", "new", "far"].map(|text| value(&restored, EntryKind::Offset, text));
    assert_eq!(offsets, [Some(3), Some(6), None]);
    assert_eq!(value(&restored, EntryKind::PublishingId, "writer"), Some(u64::MAX));
}

#[test]
fn queries_and_their_answers_come_back_as_they_were() {
    let mut machine = Machine::restore(segments(&read("format-2-streams.bin"))).unwrap();
    apply(&mut machine, chunk_of_format_3());
    let role = |number, known| Query::Role { consumer: ConsumerKey { session: SESSION, number }, known };
    let queries = [
        Query::State,
        Query::Offset(StreamStart::Offset(4)),
        Query::Offset(StreamStart::Last { end: 5 }),
        Query::Offset(StreamStart::Time { since: Timestamp(3), end: 5 }),
        Query::Entry { kind: EntryKind::PublishingId, name: name("writer") },
        Query::Entries { kind: EntryKind::Offset, after: None, limit: 1 },
        Query::Entries { kind: EntryKind::Offset, after: Some(Key::Name(name("new"))), limit: 5 },
        Query::Groups { after: Some(Key::Name(name("a"))) },
        role(1, None),
        role(2, Some(Role::Revoked { epoch: 4 })),
        role(3, Some(Role::Waiting)),
    ];
    for query in queries {
        assert_eq!(stream_query::decode_query(stream_query::encode_query(&query)).as_ref(), Ok(&query));
        for answer in [STREAM, QueueId(99)].map(|id| machine.query_stream(id, &query)) {
            assert_eq!(stream_query::decode_answer(stream_query::encode_answer(&answer)), Ok(answer));
        }
    }
}
