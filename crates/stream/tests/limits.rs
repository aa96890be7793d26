//! Bounds, malformed commands and damaged snapshots.
#![allow(clippy::unwrap_used, reason = "tests")]

use bytes::Bytes;
use stream::{
    Answer, Append, Batch, Command, ENTRIES_MAX, EntryKind, Key, Machine, Membership, Messages, Name, NameHash,
    NameTooLong, PAGE_MAX, Query, Refusal, Reply, Retention, Role, legacy,
};
use types::{ConsumerKey, QueueId, Timestamp};

#[path = "support/host.rs"]
#[allow(dead_code, unreachable_pub, reason = "shared by tests only")]
mod host;

use host::{Host, SLOTS, name, session};

const STREAM: QueueId = QueueId(1);

fn host() -> Host {
    let mut host = Host::default();
    let retention = Retention { age_ms: Some(100), bytes: None, segment_bytes: 50 };
    host.apply(session(1), &Command::Create { stream: STREAM, first_offset: 0, retention });
    host
}

fn store(text: &str) -> Command {
    Command::StoreOffset { stream: STREAM, name: name(text), offset: 4 }
}

fn append(first_slot: u32, sizes: &[u32], ids: &[u64], batch_max: u32) -> Command {
    let messages = Messages { first_slot, sizes: sizes.to_vec(), ids: ids.to_vec(), batch_max };
    Command::Append(Append { stream: STREAM, publisher: name("p"), messages })
}

fn join(number: u32) -> Command {
    let group = Some(Membership { name: name("g"), partition: 1 });
    Command::Subscribe { stream: STREAM, number, exclusive: false, group }
}

#[test]
fn a_name_has_at_most_256_bytes() {
    assert_eq!(Name::new(&[0xff; 256]).unwrap().as_bytes().len(), 256);
    assert_eq!(Name::new(&[0xff; 257]), Err(NameTooLong));
}

#[test]
fn a_full_stream_takes_no_new_name_until_one_is_deleted() {
    let (mut host, full) = (Host::default(), Reply::Refused(Refusal::TooManyNames));
    let old = NameHash::of_entry(STREAM, EntryKind::Offset, &name("old"));
    let hashes = (1_u64..).map(|number| NameHash::new(number << 1)).take(ENTRIES_MAX - 2).chain([old]);
    let import = legacy::Import {
        retention: Retention { age_ms: None, bytes: None, segment_bytes: 50 },
        index: stream::Index::default(),
        next_offset: 0,
        expired: 0,
        entries: hashes.map(|hash| (hash, Some(1))).collect(),
        consumers: Vec::new(),
    };
    host.machine.import(STREAM, import);
    let replies = ["last", "last", "old", "new"].map(|text| host.apply(session(1), &store(text)));
    assert_eq!(replies, [Reply::Done, Reply::Done, Reply::Done, full]);
    assert_eq!(host.apply(session(1), &append(0, &[1], &[1], 1)), full);
    assert!(host.counts.live.is_empty() && host.machine.snapshot().len() > 1);
    host.restart();
    let entry = Query::Entry { kind: EntryKind::Offset, name: name("new") };
    assert_eq!(host.machine.query(STREAM, &entry), Answer::Entry { value: None, has_room: false });
    let all = Query::Entries { kind: EntryKind::Offset, after: None, limit: usize::MAX };
    assert!(matches!(host.machine.query(STREAM, &all), Answer::Entries(page) if page.entries.len() == PAGE_MAX));
    host.apply(
        session(1),
        &Command::DeleteEntry { stream: STREAM, kind: EntryKind::Offset, key: Key::Name(name("old")) },
    );
    assert_eq!(host.apply(session(1), &store("new")), Reply::Done);
}

#[test]
fn malformed_messages_are_refused_and_change_nothing() {
    let mut host = host();
    let before = host.machine.snapshot();
    for command in [
        append(SLOTS - 1, &[1, 1], &[1, 2], 9),
        append(u32::MAX, &[1], &[1], 9),
        append(0, &[1], &[1, 2], 9),
        append(0, &[1, 1], &[2, 1], 9),
        append(0, &[1], &[1], 0),
    ] {
        assert_eq!(host.apply(session(1), &command), Reply::Refused(Refusal::Malformed), "{command:?}");
    }
    assert_eq!(host.machine.snapshot(), before);
}

#[test]
fn a_tick_does_bounded_work_and_leaves_the_rest_due() {
    let mut host = host();
    for _ in 0..5 {
        host.entry(session(1), |machine, cx| machine.append(STREAM, Batch { first_slot: 0, count: 1, bytes: 1 }, cx));
    }
    host.now = 1000;
    host.entry(session(1), |machine, cx| machine.tick(&mut 4, cx));
    assert_eq!((host.counts.live.len(), host.machine.next_deadline()), (2, Some(Timestamp(1000))));
}

#[test]
fn a_revoked_member_holds_the_role_until_it_releases_its_epoch() {
    let mut host = host();
    let roles = |host: &Host| [1, 2].map(|number| host.role(STREAM, ConsumerKey { session: session(1), number }));
    let release = |epoch| Command::Release { stream: STREAM, number: 1, epoch };
    for command in [join(1), join(2), release(2)] {
        host.apply(session(1), &command);
    }
    assert_eq!(roles(&host), [Role::Revoked { epoch: 1 }, Role::Waiting]);
    for _ in 0..2 {
        host.apply(session(1), &release(1));
        assert_eq!(roles(&host), [Role::Waiting, Role::Active { epoch: 2 }]);
    }
}

/// Returns a machine with an item of each kind but the named group.
fn varied() -> Host {
    let mut host = host();
    let plain = Command::Subscribe { stream: STREAM, number: 5, exclusive: false, group: None };
    for command in [append(0, &[7, 9], &[3, 4], 9), store("o"), plain] {
        host.apply(session(1), &command);
    }
    let key = ConsumerKey { session: session(2), number: 1 };
    let claimant = legacy::Consumer { key, exclusive: false, group: Some(NameHash::new(6)), claims: 1 };
    host.entry(session(2), |machine, cx| {
        machine.reserve_hash(STREAM, NameHash::new(2), cx);
        machine.reserve_hash(STREAM, NameHash::new(4), cx);
        machine.store_by_hash(NameHash::new(4), 8, cx);
        machine.subscribe_by_hash(STREAM, claimant, cx)
    });
    host
}

#[test]
fn a_snapshot_has_the_documented_layout() {
    let mut host = varied();
    host.apply(session(1), &join(1));
    let hash = |low: u8| [0x80 | low, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 1];
    let items: [&[u8]; 15] = [
        &[1, 1, 1, 100, 0, 50, 2, 0, 1, 0],
        &[2, 0, 2, 0, 3, 2, 16, 0],
        &[3, 1, b'o', 4],
        &[4, 1, b'p', 4],
        &[5],
        &hash(4),
        &[8],
        &[6],
        &hash(2),
        &[7, 1, 1, 5],
        &[8, 1, b'g', 1],
        &[10, 1, 1, 1, 1],
        &[9],
        &hash(6),
        &[11, 1, 2, 1, 1],
    ];
    assert_eq!(host.machine.snapshot(), [Bytes::from(items.concat())]);
}

#[test]
fn a_snapshot_with_any_byte_changed_is_refused_or_sound() {
    let mut host = varied();
    for number in [1, 2] {
        host.apply(session(1), &join(number));
    }
    let whole = host.machine.snapshot().remove(0);
    for at in 0..whole.len() {
        for byte in (0..=12).chain([0x7f, 0x80, 0xff]) {
            let mut changed = whole.to_vec();
            changed[at] = byte;
            let Ok(machine) = Machine::restore([Bytes::from(changed)], Timestamp(5)) else { continue };
            assert_eq!(Machine::restore(machine.snapshot(), Timestamp(5)).unwrap().snapshot(), machine.snapshot());
            let mut host = Host { machine, ..host.clone() };
            for (id, serial) in host.machine.ids_after(None).flat_map(|id| [(id, 1), (id, 2)]).collect::<Vec<_>>() {
                host.entry(session(serial), |machine, cx| machine.close_session(id, session(serial), cx));
            }
        }
    }
}
