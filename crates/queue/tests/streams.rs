//! Offsets and retention of streams. The group checks the machine's invariants after each entry.
#![allow(clippy::unwrap_used, reason = "tests")]

use bytes::Bytes;
use capabilities::DataFormat;
use queue::{Command, Machine, Mark, QueueConfig, Reply, Retention, StreamStart};
use types::Timestamp;

#[path = "support/group.rs"]
#[allow(dead_code, unreachable_pub, clippy::as_conversions, reason = "shared by tests only")]
mod group;

use group::*;

const ALL: Retention = Retention { age_ms: None, bytes: None, segment_bytes: 1000 };

/// Format 2 has streams of its own, which the stream machine replaces.
const FORMATS: [DataFormat; 2] = [DataFormat::V2, DataFormat::LATEST];

fn stream(format: DataFormat, retention: Retention) -> Group {
    let mut group = Group { machine: Machine::in_format(format), index: 0, now: 1000 };
    group.run(Command::CreateQueue { queue: QUEUE, config: QueueConfig::of_stream(retention) });
    group
}

/// Returns offset, entry and slot of each message from a place on.
fn read(machine: &Machine, start: StreamStart) -> Vec<(u64, u64, u32)> {
    let parts = machine.read_stream(QUEUE, start);
    parts.flat_map(|part| (part.offset..).zip(part.slots).map(move |(at, slot)| (at, part.index, slot))).collect()
}

fn first(machine: &Machine, start: StreamStart) -> Option<u64> {
    machine.read_stream(QUEUE, start).next().map(|part| part.offset)
}

fn configure(group: &mut Group, retention: Retention) {
    group.run(Command::ConfigureQueue { queue: QUEUE, config: QueueConfig::of_stream(retention) });
}

#[test]
fn offsets_keep_their_meaning_through_retention_and_snapshots() {
    for format in FORMATS {
        let retention = Retention { age_ms: Some(3000), bytes: Some(100_000), ..ALL };
        let [mut group, mut restored] = [(); 2].map(|()| stream(format, retention));
        let mut model = Vec::new();
        for step in 0..900 {
            let count = if step < 600 { 1 } else { 1 + step % 40 };
            for group in [&mut group, &mut restored] {
                group.now += 10;
                group.publish(count);
            }
            model.extend(
                (u64::try_from(model.len()).unwrap()..).zip(0..count).map(|(at, slot)| (at, group.index, slot)),
            );
            restored.machine = Machine::restore(restored.machine.snapshot()).unwrap();
            assert_eq!(restored.machine.digest(), group.machine.digest());
            let kept = read(&group.machine, StreamStart::Offset(0));
            assert!(model.ends_with(&kept) && !kept.is_empty());
            let half = &kept[kept.len() / 2..];
            assert_eq!(read(&restored.machine, StreamStart::Offset(half[0].0)), half);
        }
        let stats = group.machine.stats(QUEUE).unwrap();
        assert!(stats.expired > 0 && stats.dropped > 0 && stats.ready_bytes <= 100_000, "{stats:?}");
    }
}

#[test]
fn a_reader_begins_at_the_same_place_however_far_its_replica_is() {
    for format in FORMATS {
        let mut group = stream(format, ALL);
        group.publish(3);
        let behind = group.machine.clone();
        group.now += 10;
        group.publish(2);
        let (since, end) = (Timestamp(group.now), 5);
        assert_eq!(group.run(attach(1, credit(0))), Reply::Depth { messages: end, consumers: 1 });
        group.publish(4);
        for (start, offset) in [
            (StreamStart::Last { end }, 3),
            (StreamStart::Time { since, end }, 3),
            (StreamStart::Time { since: since.plus_ms(1), end }, 5),
            (StreamStart::Offset(4), 4),
        ] {
            assert_eq!((first(&behind, start), first(&group.machine, start)), (None, Some(offset)), "{start:?}");
        }
    }
}

#[test]
fn new_limits_hold_for_old_messages_and_only_age_drops_the_last_segment() {
    for format in FORMATS {
        let mut group = stream(format, ALL);
        let [_, last] = [100, 100].map(|count| group.publish(count));
        group.run(Command::Purge { queue: QUEUE });
        group.wait(1_000_000);
        assert_eq!(group.ready(QUEUE), 200);
        configure(&mut group, Retention { bytes: Some(0), ..ALL });
        assert_eq!(group.machine.live_indexes(), [last]);
        configure(&mut group, Retention { age_ms: Some(1_000_001), ..ALL });
        assert_eq!((group.wait(0).dead, group.wait(1000).dead), (vec![], vec![last]));
        group.publish(1);
        assert_eq!(first(&group.machine, StreamStart::Offset(0)), Some(200));
    }
}

#[test]
fn a_stream_of_format_2_is_read() {
    let mut group = stream(DataFormat::V2, ALL);
    group.publish(2);
    let header = Bytes::from_static(b"\x02\xe8\x07\x03\x01\x02\0");
    let items = Bytes::from_static(
        b"\x01\x01\x02\0\0\0\0\0\xe8\x07\x02\0\0\0\0\0\x07\0\0\0\0\0\0\0\0\0\x01\0\x01\xe8\x07\0\0\0\0\0\0\
          \x0f\0\x02\xe8\x07\0\x02\x14\0",
    );
    let stored = Machine::restore([(0, header), (1, items)]).unwrap();
    assert_eq!(read(&stored, StreamStart::Offset(0)), [(0, 2, 0), (1, 2, 1)]);
    assert_eq!(stored.digest(), group.machine.digest());
}

#[test]
fn a_snapshot_with_any_byte_changed_is_refused_or_sound() {
    for format in FORMATS {
        let mut group = stream(format, Retention { age_ms: Some(100), bytes: Some(300), segment_bytes: 50 });
        for count in [2, 1, 3] {
            group.publish(count);
        }
        let whole = group.machine.snapshot();
        for (at, byte) in (0..whole[1].1.len()).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
            let mut items = whole[1].1.to_vec();
            items[at] = byte;
            let Ok(machine) = Machine::restore([whole[0].clone(), (1, items.into())]) else { continue };
            assert_eq!(Machine::restore(machine.snapshot()).unwrap().snapshot(), machine.snapshot());
            let mut group = Group { machine, index: 1 << 40, now: group.now };
            group.wait(5000);
            group.run(Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false });
        }
    }
}

fn only_mark(machine: &Machine) -> Option<u64> {
    let all = stream::Query::Entries { kind: stream::EntryKind::Offset, after: None, limit: 10 };
    let stream::Answer::Entries(page) = machine.query_stream(QUEUE, &all) else { panic!("the stream is there") };
    page.entries.first().map(|entry| entry.value)
}

#[test]
fn a_mark_of_format_2_holds_any_value_through_snapshots_and_ends_with_its_stream() {
    let (mut group, mark, other) = (stream(DataFormat::V2, ALL), Mark::new(2), Mark::new(u64::MAX));
    group.run(mark.keep_with(QUEUE));
    assert_eq!(only_mark(&group.machine), None);
    for value in [0, u64::MAX, 5] {
        mark.set(value).into_iter().for_each(|command| drop(group.run(command)));
        assert_eq!(only_mark(&Machine::restore(group.machine.snapshot()).unwrap()), Some(value));
    }
    assert_eq!(group.machine.orphaned_marks().count(), 0);
    group.run(Command::DeleteQueue { queue: QUEUE, if_unused: false, if_empty: false });
    other.set(1).into_iter().for_each(|command| drop(group.run(command)));
    group.run(Command::Forget { queues: group.machine.orphaned_marks().collect() });
    assert_eq!(group.machine.sources().count(), 0);
}
