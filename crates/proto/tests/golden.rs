//! Bytes that this version wrote, kept in files: later versions must read them, and write the same as long as the layout is the same.
//!
//! With `QUORATE_WRITE_GOLDEN` set, missing files are written. A new layout gets a new file: those of released formats never change,
//! which `cluster-tests/compatibility` checks.

#[expect(dead_code, reason = "only single commands are generated here")]
#[path = "../../metadata/tests/behaviour/generate.rs"]
mod generate;
#[path = "golden/index.rs"]
mod index;
#[path = "golden/moves.rs"]
mod moves;
#[path = "golden/quotas.rs"]
mod quotas;
#[path = "golden/recovery.rs"]
mod recovery;
#[path = "golden/sessions.rs"]
mod sessions;
#[path = "golden/streams.rs"]
mod streams;
#[path = "golden/transactions.rs"]
mod transactions;
#[path = "golden/upgrade.rs"]
mod upgrade;

use std::{fs, path::PathBuf};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use capabilities::DataFormat;
use proptest::{
    strategy::{Strategy, ValueTree},
    test_runner::TestRunner,
};
use proto::{chunk, metadata as meta};
use queue::{
    At, Chunk, Command, ConsumerOptions, DeadLetterSource, Delay, Enqueue, EnqueueOptions, EnqueueRun, Machine,
    Outcome, Producer, QueueConfig,
};
use types::{NodeId, QueueId, SeqRange, SessionId, ShortStr, Timestamp};

/// Metadata commands in the file, each of some kind.
const COMMANDS: usize = 300;
/// A field that no version has, with a value: what a later version may add.
const UNKNOWN: [u8; 3] = [0xc0, 0x3e, 7];

/// The file's place.
fn place(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

/// Compares with the file, or writes it; returns what is in it.
fn golden(name: &str, parts: &[Bytes]) -> Vec<Bytes> {
    let mut bytes = BytesMut::new();
    for part in parts {
        bytes.put_u32_le(u32::try_from(part.len()).expect("parts are small"));
        bytes.put_slice(part);
    }
    if std::env::var_os("QUORATE_WRITE_GOLDEN").is_some() && !place(name).exists() {
        fs::write(place(name), &bytes).expect("the file can be written");
    }
    let kept = read(name);
    assert!(kept == parts, "what is written is not what {name} has");
    kept
}

/// What is in the file.
fn read(name: &str) -> Vec<Bytes> {
    let mut bytes = Bytes::from(fs::read(place(name)).expect("the file is there"));
    let mut parts = Vec::new();
    while !bytes.is_empty() {
        let len = bytes.get_u32_le();
        parts.push(bytes.split_to(usize::try_from(len).expect("64-bit")));
    }
    parts
}

fn enqueue() -> Command {
    let run = |first_slot, options| EnqueueRun { queue: QueueId(5), first_slot, count: 1, options };
    let plain = EnqueueOptions::default();
    let runs = vec![
        EnqueueRun { count: 3, ..run(0, plain) },
        run(3, EnqueueOptions { ttl_ms: Some(60_000), priority: Some(3), ..plain }),
        run(4, EnqueueOptions { delay: Delay::For(500), ..plain }),
        run(5, EnqueueOptions { delay: Delay::Until(Timestamp(9_000)), ..plain }),
    ];
    Command::Enqueue(Enqueue { first_slot: 0, sizes: vec![10, 20, 30, 40, 50, 60], runs, source: None })
}

fn chunks() -> Vec<Chunk> {
    let queue = QueueId(5);
    let ranges = |first, last| vec![SeqRange { first, last }];
    let options = ConsumerOptions { prefetch: 2, priority: -1, timeout_ms: Some(90_000), ..ConsumerOptions::default() };
    let source = DeadLetterSource { queue: QueueId(77), numbers: vec![4], in_flight: Vec::new() };
    let letters = Enqueue {
        sizes: vec![5],
        runs: vec![EnqueueRun { queue, count: 1, ..EnqueueRun::default() }],
        source: Some(source),
        ..Enqueue::default()
    };
    let config = QueueConfig { max_length: Some(1000), expires_ms: Some(3_600_000), ..QueueConfig::default() };
    let commands = [
        vec![
            Command::CreateQueue { queue, config: config.clone() },
            Command::CreateQueue { queue: QueueId(6), config: QueueConfig::default() },
            Command::ConfigureQueue { queue, config },
        ],
        vec![enqueue(), Command::Attach { queue, number: 1, options }, Command::Enqueue(letters)],
        vec![
            Command::Settle { queue, number: 1, ranges: ranges(1, 1) },
            Command::Return { queue, number: 1, ranges: ranges(2, 2), failed: true },
            Command::Credit { queue, number: 1, up_to: 9 },
            Command::Get { queue, no_ack: false },
            Command::Inspect { queue },
            Command::Tick,
            Command::Touch { queue },
        ],
        vec![
            Command::Discard { queue, number: 1, ranges: ranges(3, 3) },
            Command::Purge { queue: QueueId(6) },
            Command::SettleDead { queue, ranges: ranges(1, 1) },
            Command::RetryDead { queue, ranges: ranges(2, 2) },
            Command::Detach { queue, number: 7 },
            Command::DeleteQueue { queue: QueueId(6), if_unused: true, if_empty: true },
            Command::Forget { queues: vec![QueueId(8)] },
            Command::NodeDown { node: NodeId(9), boot: 3, sessions_up_to: 100 },
        ],
    ];
    let chunk = |(seq, commands): (u64, Vec<Command>)| {
        let producer = Producer { node: NodeId(2), boot: 1_700_000_000_000 };
        let session = SessionId { node: NodeId(2), serial: 1 << 50 };
        let slots = if seq == 2 { 7 } else { 0 };
        Chunk { producer, seq, session, commands, slots, epoch: 0 }
    };
    (1..).zip(commands).map(chunk).collect()
}

#[test]
fn chunks_are_written_and_read_as_ever() {
    let all = chunks();
    let kept = golden("chunks.bin", &all.iter().map(chunk::encode).collect::<Vec<_>>());
    let read: Vec<Chunk> = kept.iter().map(|bytes| chunk::decode(bytes.clone()).unwrap()).collect();
    assert_eq!(read, all);
}

#[test]
fn checkpoints_of_queues_are_written_and_read_as_ever() {
    let mut machine = Machine::new();
    for (index, chunk) in (1..).zip(chunks()) {
        machine.apply_entry(At { index, proposed_at: Timestamp(index * 1000) }, &[chunk], &mut Outcome::default());
    }
    let segments = machine.snapshot();
    let keys: Bytes = segments.iter().flat_map(|(key, _)| key.to_le_bytes()).collect::<Vec<_>>().into();
    let parts: Vec<Bytes> = std::iter::once(keys).chain(segments.iter().map(|(_, segment)| segment.clone())).collect();
    let kept = golden("queues.bin", &parts);
    let keys = kept[0].chunks(8).map(|key| u64::from_le_bytes(key.try_into().unwrap()));
    let restored = Machine::restore(keys.zip(kept[1..].iter().cloned())).unwrap();
    assert_eq!(restored.snapshot(), segments);
    assert_eq!(restored.stats(QueueId(5)), machine.stats(QueueId(5)));
}

#[test]
fn metadata_is_written_and_read_as_ever() {
    let mut machine = metadata::Machine::new();
    let mut count = 0;
    for bytes in read("metadata-commands.bin") {
        let command = meta::decode_command(bytes.clone()).unwrap();
        assert_eq!(meta::encode_command(&command), bytes);
        count += 1;
        machine.apply(&command, Timestamp(count));
    }
    assert_eq!(count, u64::try_from(COMMANDS).unwrap());
    assert!(machine.queues().count() > 0, "the state has something to be kept");
    let segments = meta::encode_snapshot(&machine);
    let keys: Bytes = segments.iter().flat_map(|(key, _)| key.to_le_bytes()).collect::<Vec<_>>().into();
    let parts: Vec<Bytes> = std::iter::once(keys).chain(segments.iter().map(|(_, segment)| segment.clone())).collect();
    let kept = golden("metadata-snapshot.bin", &parts);
    let keys = kept[0].chunks(8).map(|key| u64::from_le_bytes(key.try_into().unwrap()));
    let restored = meta::decode_snapshot(keys.zip(kept[1..].iter().cloned())).unwrap();
    assert_eq!(meta::encode_snapshot(&restored), segments);
}

#[test]
fn password_hashes_of_argon2id_are_written_and_read_as_ever() {
    let text = "$argon2id$v=19$m=19456,t=2,p=1$BwcHBwcHBwcHBwcHBwcHBw$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc";
    let hash = || metadata::PasswordHash {
        algorithm: metadata::HashAlgorithm::Argon2id,
        salted: Bytes::from_static(text.as_bytes()),
    };
    let name = ShortStr::from_static;
    let commands = [
        metadata::Command::Bootstrap(metadata::Bootstrap {
            vhost: name("/"),
            user: name("guest"),
            password: hash(),
            defaults: metadata::VhostDefaults::default(),
        }),
        metadata::Command::PutUser(metadata::PutUser {
            user: name("app"),
            password: Some(hash()),
            tags: vec![name("management")],
        }),
        metadata::Command::SetPassword(metadata::SetPassword { user: name("app"), password: Some(hash()) }),
    ];
    let mut machine = metadata::Machine::new();
    for command in &commands {
        machine.apply(command, Timestamp(1));
    }
    let snapshot = meta::encode_snapshot(&machine);
    let written = commands.iter().map(meta::encode_command).chain(snapshot.iter().map(|(_, segment)| segment.clone()));
    let kept = golden("metadata-argon2id.bin", &written.collect::<Vec<_>>());
    for (bytes, command) in kept.iter().zip(&commands) {
        assert_eq!(meta::decode_command(bytes.clone()).as_ref(), Ok(command));
    }
    assert_eq!(meta::decode_snapshot(snapshot).unwrap(), machine);
}

fn member(node: u64) -> metadata::Member {
    metadata::Member {
        node: NodeId(node),
        name: ShortStr::truncated(&format!("n{node}")),
        uuid: Bytes::from(format!("disk {node}")),
        address: format!("host-{node}:1"),
        state: metadata::MemberState::Up,
        replaces: None,
    }
}

#[test]
fn zones_of_members_are_written_and_read_as_ever() {
    let zone = |node, zone| metadata::ClusterCommand::SetZone { node: NodeId(node), zone: ShortStr::from_static(zone) };
    let commands = [
        metadata::ClusterCommand::Record(metadata::Cluster::founded((1..=3).map(member), 2)),
        zone(1, "west-1"),
        zone(2, "west-2"),
        zone(2, ""),
        zone(3, "west-3"),
    ]
    .map(metadata::Command::Cluster);
    let mut machine = metadata::Machine::new();
    for command in &commands {
        machine.apply(command, Timestamp(1));
    }
    assert_eq!(machine.zones().iter().count(), 2);
    let snapshot = meta::encode_snapshot(&machine);
    let written = commands.iter().map(meta::encode_command).chain(snapshot.iter().map(|(_, segment)| segment.clone()));
    let kept = golden("metadata-zones.bin", &written.collect::<Vec<_>>());
    for (bytes, command) in kept.iter().zip(&commands) {
        assert_eq!(meta::decode_command(bytes.clone()).as_ref(), Ok(command));
    }
    assert_eq!(meta::decode_snapshot(snapshot).unwrap(), machine);
}

#[test]
fn target_sets_and_the_feature_level_that_allows_them_are_written_and_read_as_ever() {
    let run = |queue: u64, first_slot: u32| {
        let options = EnqueueOptions {
            priority: Some(3),
            ttl_ms: Some(u64::from(first_slot)),
            delay: Delay::For(9),
            ..EnqueueOptions::default()
        };
        EnqueueRun { queue: QueueId(queue * 5), first_slot, count: 1, options }
    };
    // The first 300 queues get both messages, the others the second.
    let runs = (1..=300).flat_map(|queue| [run(queue, 0), run(queue, 1)]).chain((301..400).map(|queue| run(queue, 1)));
    let source = Some(DeadLetterSource { queue: QueueId(2), numbers: vec![7, 8], in_flight: Vec::new() });
    let enqueue = Enqueue { first_slot: 0, sizes: vec![10, 20], runs: runs.collect(), source };
    let wide = Chunk { seq: 4, slots: 2, commands: vec![Command::Enqueue(enqueue)], ..Chunk::default() };
    let commands = [
        metadata::ClusterCommand::Record(metadata::Cluster::founded([member(1)], 2)),
        metadata::ClusterCommand::UseFeatureLevel { level: 8 },
        metadata::ClusterCommand::UseFeatureLevel { level: 3 },
    ]
    .map(metadata::Command::Cluster);
    let mut machine = metadata::Machine::new();
    for command in &commands {
        machine.apply(command, Timestamp(1));
    }
    assert_eq!(machine.level_in_use().number(), 8, "the level never falls");
    let snapshot = meta::encode_snapshot(&machine);
    let mut written = vec![chunk::encode_with_target_sets(&wide)];
    written.extend(commands.iter().map(meta::encode_command).chain(snapshot.iter().map(|(_, part)| part.clone())));
    let kept = golden("format-3.bin", &written);
    assert_eq!(chunk::decode(kept[0].clone()), Ok(wide));
    for (bytes, command) in kept[1..].iter().zip(&commands) {
        assert_eq!(meta::decode_command(bytes.clone()).as_ref(), Ok(command));
    }
    assert_eq!(meta::decode_snapshot(snapshot).unwrap(), machine);
}

#[test]
fn fields_of_later_versions_are_passed_over() {
    for one in chunks() {
        let bytes = Bytes::from([&chunk::encode(&one)[..], &UNKNOWN].concat());
        assert_eq!(chunk::decode(bytes), Ok(one));
    }
    let mut runner = TestRunner::deterministic();
    for _ in 0..50 {
        let command = generate::command().new_tree(&mut runner).unwrap().current();
        let bytes = Bytes::from([&meta::encode_command(&command)[..], &UNKNOWN].concat());
        assert_eq!(meta::decode_command(bytes), Ok(command));
    }
}

#[test]
fn commands_for_links_are_written_and_read_as_ever() {
    let (queue, number) = (QueueId(5), 2);
    let commands = vec![
        Command::StopDeliveries { queue, number, keep_up_to: u64::MAX },
        Command::PeekHeld { queue, number, seq: 7 },
        Command::Replace { queue, number, seq: 7, slot: 1, added_bytes: 0, retry_at: None },
    ];
    let written = Chunk { seq: 4, slots: 2, commands, ..Chunk::default() };
    let kept = golden("format-3-links.bin", &[chunk::encode_with_target_sets(&written)]);
    assert_eq!(chunk::decode(kept[0].clone()), Ok(written));
}

#[test]
fn client_ids_retained_messages_and_leases_are_written_and_read_as_ever() {
    use queue::{Claim, KeyedCommand, NewRetained, NewWill, Quota};
    let (queue, number, text) = (QueueId(5), 2, ShortStr::from_static);
    let retained = |slot| NewRetained { key: text("a.b"), slot, size: 7, ttl_ms: Some(900) };
    let will = Some(NewWill { slot: 0, size: 6, delay_ms: 30, retained: Some(retained(Some(1))) });
    let claim = |id, will| {
        KeyedCommand::Claim(Claim {
            id: text(id),
            is_clean: true,
            expiry_ms: 50,
            will,
            quota: Quota { messages: 8, bytes: 99 },
            ..Claim::default()
        })
    };
    let keyed = |number, command| Command::Keyed { queue, number, command: Box::new(command) };
    let attach = |number| Command::Attach { queue, number, options: Default::default() };
    let commands = vec![
        Command::CreateQueue { queue, config: QueueConfig::default() },
        attach(1),
        keyed(1, claim("away", None)),
        Command::Detach { queue, number: 1 },
        attach(number),
        keyed(number, claim("here", will)),
        keyed(
            number,
            KeyedCommand::Update {
                notes: vec![(text("n"), "v".into())],
                retained: vec![retained(None), retained(Some(2))],
            },
        ),
        keyed(number, KeyedCommand::Release { expiry_ms: 60, keeps_will: true }),
        keyed(number, KeyedCommand::Scan { pattern: text("a.#"), from: text("a") }),
        Command::Lease { queue, number, ms: 70, evicts: true, holder: None },
    ];
    let (written, mut machine) = ([Chunk { slots: 3, commands, ..Chunk::default() }], Machine::new());
    machine.apply_entry(At { index: 1, proposed_at: Timestamp(1000) }, &written, &mut Outcome::default());
    let segments = machine.snapshot().into_iter().map(|(_, segment)| segment);
    let kept = golden("format-3-keyed.bin", &Vec::from_iter([chunk::encode(&written[0])].into_iter().chain(segments)));
    assert_eq!(chunk::decode(kept[0].clone()).as_ref(), Ok(&written[0]));
    let restored = Machine::restore((0..).zip(kept[1..].to_vec())).unwrap();
    assert_eq!((restored.live_messages(), restored.digest()), (3, machine.digest()));
}

#[test]
fn commands_and_receipts_of_shovels_are_written_and_read_as_ever() {
    check_receipts("format-3-receipts.bin", 0);
    check_receipts("format-4-receipts.bin", 7);
}

#[cfg(test)]
fn check_receipts(file: &str, tenant: u64) {
    let (queue, config) = (QueueId(5), QueueConfig::default());
    let runs = vec![EnqueueRun { queue, count: 3, ..EnqueueRun::default() }];
    let provenance = queue::Provenance { source: u64::MAX - 1, tenant, positions: vec![9, 4, 5] };
    let mut commands = vec![
        Command::CreateQueue { queue, config },
        Command::Locate { queue, number: 2, range: SeqRange { first: 3, last: 7 } },
        Command::EnqueueOnce(Enqueue { sizes: vec![1, 2, 3], runs, ..Enqueue::default() }, Box::new(provenance)),
    ];
    if tenant != 0 {
        commands.insert(0, Command::AdoptFormat4);
    }
    let written = [Chunk { slots: 3, commands, ..Chunk::default() }];
    let apply = |machine: &mut Machine, index| {
        machine.apply_entry(At { index, proposed_at: Timestamp(1000) }, &written, &mut Outcome::default());
        machine.stats(queue).unwrap().ready
    };
    let mut machine = Machine::new();
    assert_eq!(apply(&mut machine, 1), 3);
    let segments = machine.snapshot().into_iter().map(|(_, segment)| segment);
    let parts: Vec<_> = [chunk::encode(&written[0])].into_iter().chain(segments).collect();
    let kept = golden(file, &parts);
    assert_eq!(chunk::decode(kept[0].clone()).as_ref(), Ok(&written[0]));
    assert_eq!(apply(&mut Machine::restore((0..).zip(kept[1..].to_vec())).unwrap(), 2), 3);
}

#[test]
fn dead_letters_in_flight_and_the_state_after_them_are_written_and_read_as_ever() {
    let (queue, mut machine) = (QueueId(5), Machine::new());
    let runs = vec![EnqueueRun { queue, count: 1, ..EnqueueRun::default() }];
    let in_flight = vec![SeqRange::one(1), SeqRange { first: 3, last: 5 }];
    let source = Some(DeadLetterSource { queue: QueueId(6), numbers: vec![4], in_flight });
    let commands = vec![
        Command::AdoptStreamFormat,
        Command::CreateQueue { queue, config: QueueConfig::default() },
        Command::Enqueue(Enqueue { first_slot: 0, sizes: vec![7], runs, source }),
    ];
    let written = [Chunk { slots: 1, commands, ..Chunk::default() }];
    machine.apply_entry(At { index: 1, proposed_at: Timestamp(1000) }, &written, &mut Outcome::default());
    let mut parts = vec![chunk::encode(&written[0]), chunk::encode_with_target_sets(&written[0])];
    parts.iter().for_each(|bytes| assert_eq!(chunk::decode(bytes.clone()).as_ref(), Ok(&written[0])));
    parts.extend(machine.snapshot().into_iter().map(|(_, segment)| segment));
    assert_eq!(golden("format-3-letters.bin", &parts), parts);
}

#[test]
fn commands_for_lost_messages_and_the_state_after_them_are_written_and_read_as_ever() {
    let (queue, stream, mut machine) = (QueueId(5), QueueId(6), Machine::new());
    let retention = queue::Retention { age_ms: None, bytes: None, segment_bytes: 1000 };
    let runs = [queue, stream].map(|queue| EnqueueRun { queue, count: 1, ..EnqueueRun::default() }).to_vec();
    let publish = Command::Enqueue(Enqueue { sizes: vec![7], runs, ..Enqueue::default() });
    let options = ConsumerOptions { prefetch: 3, ..ConsumerOptions::default() };
    let entries = [
        vec![
            Command::AdoptStreamFormat,
            Command::CreateQueue { queue, config: QueueConfig::default() },
            Command::CreateQueue { queue: stream, config: QueueConfig::of_stream(retention) },
            publish.clone(),
        ],
        vec![publish.clone()],
        vec![publish, Command::Attach { queue, number: 1, options }],
        vec![
            Command::Withhold { queue, number: 1, ranges: vec![SeqRange { first: 1, last: 2 }] },
            Command::ReleaseWithheld { queue, entries: vec![1] },
            Command::DropLost { queue: stream, entries: vec![2] },
            Command::NodeLoss,
        ],
    ];
    let written = entries.map(|commands| Chunk { slots: 1, commands, ..Chunk::default() });
    for (index, chunk) in (1..).zip(&written) {
        let at = At { index, proposed_at: Timestamp(1000) };
        machine.apply_entry(at, std::slice::from_ref(chunk), &mut Outcome::default());
    }
    let mut parts = vec![chunk::encode(&written[3]), meta::encode_command(&metadata::Command::adopt(DataFormat::V4))];
    parts.extend(machine.snapshot().into_iter().map(|(_, segment)| segment));
    let kept = golden("format-4-lost.bin", &parts);
    assert_eq!(chunk::decode(kept[0].clone()).as_ref(), Ok(&written[3]));
    let restored = Machine::restore((0..).zip(kept[2..].to_vec())).unwrap();
    assert_eq!(Vec::from_iter(restored.withheld()), [(queue, 2)]);
    let offsets = restored.read_stream(stream, queue::StreamStart::Offset(0)).map(|part| part.offset);
    assert_eq!(Vec::from_iter(offsets), [0, 2]);
}

#[test]
fn withheld_entries_with_dead_letters_are_written_and_read_as_ever() {
    let (queue, mut machine) = (QueueId(5), Machine::new());
    let dead_letter = Some(queue::DeadLetterStrategy::AtLeastOnce);
    let runs = vec![EnqueueRun { queue, count: 2, ..EnqueueRun::default() }];
    let commands = vec![
        Command::AdoptStreamFormat,
        Command::CreateQueue {
            queue,
            config: QueueConfig { dead_letter, max_length: Some(1), ..QueueConfig::default() },
        },
        Command::Enqueue(Enqueue { sizes: vec![7, 7], runs, ..Enqueue::default() }),
        Command::WithholdEntries { queue, entries: vec![1] },
    ];
    let written = Chunk { slots: 2, commands, ..Chunk::default() };
    let at = At { index: 1, proposed_at: Timestamp(1000) };
    machine.apply_entry(at, std::slice::from_ref(&written), &mut Outcome::default());
    let mut parts = vec![chunk::encode(&written)];
    parts.extend(machine.snapshot().into_iter().map(|(_, segment)| segment));
    let kept = golden("format-4-withheld.bin", &parts);
    assert_eq!(chunk::decode(kept[0].clone()), Ok(written));
    let restored = Machine::restore((0..).zip(kept[1..].to_vec())).unwrap();
    assert_eq!(Vec::from_iter(restored.withheld()), [(queue, 1); 2]);
    assert_eq!(restored.stats(queue).unwrap().delayed, 1, "the other is a dead letter");
}

#[test]
fn the_user_of_a_client_id_is_written_and_read_as_ever() {
    let (queue, number, text, mut machine) = (QueueId(5), 2, ShortStr::from_static, Machine::new());
    let user = Some(queue::SessionUser { name: text("ann"), will_key: text("a.b") });
    let claim = queue::Claim { id: text("id"), user, handover: queue::Handover::Discard, ..Default::default() };
    let commands = vec![
        Command::AdoptFormat4,
        Command::CreateQueue { queue, config: QueueConfig::default() },
        Command::Attach { queue, number, options: Default::default() },
        Command::Keyed { queue, number, command: Box::new(queue::KeyedCommand::Claim(claim)) },
    ];
    let written = [Chunk { commands, ..Chunk::default() }];
    machine.apply_entry(At { index: 1, proposed_at: Timestamp(1000) }, &written, &mut Outcome::default());
    let mut parts = vec![chunk::encode(&written[0])];
    parts.extend(machine.snapshot().into_iter().map(|(_, segment)| segment));
    let kept = golden("format-4-session-user.bin", &parts);
    assert_eq!(chunk::decode(kept[0].clone()).as_ref(), Ok(&written[0]));
    assert_eq!(Machine::restore((0..).zip(kept[1..].to_vec())).unwrap().snapshot(), machine.snapshot());
}

#[test]
fn a_session_that_another_user_has_discarded_is_written_and_read_as_ever() {
    let (queue, mut machine) = (QueueId(5), Machine::new());
    let mut commands = vec![Command::AdoptFormat4, Command::CreateQueue { queue, config: QueueConfig::default() }];
    for (number, name) in [(1, "ann"), (2, "bob")] {
        let user = Some(queue::SessionUser { name: ShortStr::from_static(name), ..Default::default() });
        let (id, handover) = (ShortStr::from_static("id"), queue::Handover::Discard);
        let claim = queue::Claim { id, user, handover, expiry_ms: 7000, ..Default::default() };
        commands.push(Command::Attach { queue, number, options: Default::default() });
        commands.push(Command::Keyed { queue, number, command: Box::new(queue::KeyedCommand::Claim(claim)) });
    }
    let (chunk, mut outcome) = (Chunk { commands, ..Chunk::default() }, Outcome::default());
    machine.apply_entry(At { index: 1, proposed_at: Timestamp(1000) }, &[chunk], &mut outcome);
    let queue::ChunkResult::Applied(replies) = &outcome.replies[0].result else { panic!("{outcome:?}") };
    let notes = vec![(ShortStr::from_static("d"), 7000_u64.to_be_bytes().to_vec().into())];
    assert_eq!(replies.last(), Some(&queue::Reply::Claimed { earlier: queue::Earlier::Ended, notes }));
    let parts: Vec<_> = machine.snapshot().into_iter().map(|(_, segment)| segment).collect();
    let kept = golden("format-4-discarded-session.bin", &parts);
    assert_eq!(Machine::restore((0..).zip(kept)).unwrap().snapshot(), machine.snapshot());
}

#[test]
fn the_commands_for_reserves_and_queue_types_stay_readable() {
    let queue = QueueId(1);
    let commands =
        vec![Command::Reserve { queue, number: 2, up_to: 300 }, Command::Recall { queue, number: 2, keep_up_to: 200 }];
    let written = Chunk { commands, ..Chunk::default() };
    let retype = metadata::Command::SetQueueType(metadata::SetQueueType {
        vhost: ShortStr::from_static("/"),
        name: ShortStr::from_static("q"),
        queue_type: metadata::QueueType::Quorum,
    });
    let kept = golden("format-4-reserves-and-types.bin", &[chunk::encode(&written), meta::encode_command(&retype)]);
    assert_eq!(chunk::decode(kept[0].clone()), Ok(written));
    assert_eq!(meta::decode_command(kept[1].clone()), Ok(retype));
}

#[test]
fn the_growth_of_an_annotated_message_stays_readable() {
    let commands =
        vec![Command::Replace { queue: QueueId(1), number: 2, seq: 3, slot: 0, added_bytes: 400, retry_at: None }];
    let written = Chunk { commands, slots: 1, ..Chunk::default() };
    let kept = golden("format-4-annotations.bin", &[chunk::encode(&written)]);
    assert_eq!(chunk::decode(kept[0].clone()), Ok(written));
}

#[test]
fn the_time_of_a_retry_and_a_message_that_needs_room_stay_readable() {
    let (queue, options) = (QueueId(1), EnqueueOptions { needs_room: true, ..EnqueueOptions::default() });
    let runs = vec![EnqueueRun { queue, first_slot: 0, count: 1, options }];
    let commands = vec![
        Command::AdoptFormat(DataFormat::V6),
        Command::CreateQueue { queue, config: QueueConfig::default() },
        Command::Enqueue(Enqueue { sizes: vec![7], runs, ..Enqueue::default() }),
        Command::Get { queue, no_ack: false },
        Command::Replace { queue, number: 0, seq: 1, slot: 1, added_bytes: 0, retry_at: Some(Timestamp(5000)) },
    ];
    let machine = golden_entry("format-6-retries.bin", Chunk { commands, slots: 2, ..Chunk::default() });
    assert_eq!(machine.stats(queue).map(|stats| stats.unacked), Some(1));
}

#[test]
fn parked_messages_stay_readable() {
    let queue = QueueId(1);
    let config = QueueConfig {
        dead_letter: Some(queue::DeadLetterStrategy::Park),
        parks_at_limit: true,
        message_ttl_ms: Some(0),
        ..QueueConfig::default()
    };
    let runs = vec![EnqueueRun { queue, first_slot: 0, count: 1, options: EnqueueOptions::default() }];
    let commands = vec![
        Command::CreateQueue { queue, config },
        Command::Enqueue(Enqueue { sizes: vec![7], runs, ..Enqueue::default() }),
        Command::ParkDead { queue, ranges: vec![SeqRange::one(1)], cause: queue::ParkCause::PartlyRefused },
        Command::TryParked { queue },
        Command::Find { queue, from: queue::Place::Parked(queue::ParkedPlace::FIRST) },
    ];
    let machine = golden_entry("format-6-parking.bin", Chunk { commands, slots: 1, ..Chunk::default() });
    assert_eq!(machine.data_format(), DataFormat::V6);
}

/// Compares a chunk, and the state that it gives a new machine, with a golden file. Returns that machine.
fn golden_entry(name: &str, written: Chunk) -> Machine {
    let mut machine = Machine::new();
    let at = At { index: 1, proposed_at: Timestamp(1000) };
    machine.apply_entry(at, std::slice::from_ref(&written), &mut Outcome::default());
    let mut parts = vec![chunk::encode(&written)];
    parts.extend(machine.snapshot().into_iter().map(|(_, segment)| segment));
    let kept = golden(name, &parts);
    assert_eq!(chunk::decode(kept[0].clone()), Ok(written));
    assert_eq!(
        Machine::restore((0..).zip(kept[1..].to_vec())).expect("the snapshot opens").snapshot(),
        machine.snapshot()
    );
    machine
}
