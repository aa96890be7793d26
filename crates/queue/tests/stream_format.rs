//! The switch of a group to data format 3. A group that never switches is the reference for one that does.
#![allow(clippy::unwrap_used, reason = "tests")]

use capabilities::DataFormat;
use proptest::{collection::vec, option, prelude::*, sample::select, test_runner::RngSeed};
use queue::{
    Chunk, ChunkResult, Command, ConsumerOptions, Enqueue, EnqueueRun, Machine, Mark, QueueConfig, Refusal, Reply,
    Retention, StreamStart,
};
use stream::{Answer, Append, EntryKind, Key, Membership, Messages, Name, NameHash, Query, Role};
use types::{ConsumerKey, NodeId, QueueId, SessionId};

#[path = "support/group.rs"]
#[allow(dead_code, unreachable_pub, clippy::as_conversions, reason = "shared by tests only")]
mod group;

use group::{Group, chunk, me, publish, session};

/// A queue lies between the two streams.
const STREAMS: [QueueId; 2] = [QueueId(1), QueueId(3)];
const QUEUE: QueueId = QueueId(2);
const KINDS: [EntryKind; 2] = [EntryKind::Offset, EntryKind::PublishingId];
const NAMES: [&str; 2] = ["a", "b"];
const BATCH_MAX: u32 = 2;
const ALL: Retention = Retention { age_ms: None, bytes: None, segment_bytes: 100 };

fn name(text: &str) -> Name {
    Name::new(text.as_bytes()).unwrap()
}

fn mark(stream: QueueId, kind: EntryKind, text: &str) -> Mark {
    NameHash::of_entry(stream, kind, &name(text)).into()
}

fn group_key(stream: QueueId, text: &str) -> i64 {
    NameHash::of_group(stream, &name(text)).bits().cast_signed()
}

fn attach_to_group(stream: QueueId, number: u32, text: &str) -> Command {
    let options = ConsumerOptions { priority: group_key(stream, text), ..ConsumerOptions::default() };
    Command::Attach { queue: stream, number, options }
}

fn group_with(retention: Retention) -> Group {
    let mut group = Group { machine: Machine::in_format(DataFormat::V2), index: 0, now: 1000 };
    group.run(Command::CreateQueue { queue: QUEUE, config: QueueConfig::default() });
    group.run(Command::CreateQueue { queue: STREAMS[0], config: QueueConfig::of_stream(retention) });
    group
}

#[derive(Clone, Debug)]
enum Action {
    /// A command that has one form.
    Shared(Command),
    Create(Retention),
    Configure(Retention),
    Publish(Vec<u64>),
    Store(u64),
    DeleteEntry(EntryKind),
}

#[derive(Clone, Debug)]
struct Step {
    stream: QueueId,
    session: SessionId,
    name: &'static str,
    action: Action,
    /// The proposer has not heard of the switch.
    is_late: bool,
    restarts: bool,
    wait_ms: u64,
}

impl Step {
    fn old_form(&self) -> Vec<Command> {
        let (queue, key) = (self.stream, |kind| mark(self.stream, kind, self.name));
        match self.action.clone() {
            Action::Shared(command) => vec![command],
            Action::Create(limits) => vec![Command::CreateQueue { queue, config: QueueConfig::of_stream(limits) }],
            Action::Configure(limits) => {
                vec![Command::ConfigureQueue { queue, config: QueueConfig::of_stream(limits) }]
            }
            Action::Publish(ids) => {
                let (mark, count) = (key(EntryKind::PublishingId), u32::try_from(ids.len()).unwrap());
                let run = |batch: u32| {
                    let first_slot = batch * BATCH_MAX;
                    EnqueueRun { queue, first_slot, count: BATCH_MAX.min(count - first_slot), ..EnqueueRun::default() }
                };
                let (sizes, runs) = (vec![10; ids.len()], (0..count.div_ceil(BATCH_MAX)).map(run).collect());
                let enqueue = Enqueue { first_slot: 0, sizes, runs, source: Some(mark.source(ids)) };
                vec![mark.keep_with(queue), Command::Enqueue(enqueue)]
            }
            Action::Store(offset) => {
                let mark = key(EntryKind::Offset);
                std::iter::once(mark.keep_with(queue)).chain(mark.set(offset)).collect()
            }
            Action::DeleteEntry(kind) => vec![key(kind).clear()],
        }
    }

    fn new_form(&self) -> Vec<Command> {
        let (stream, name) = (self.stream, name(self.name));
        vec![Command::Stream(match self.action.clone() {
            Action::Shared(command) => return vec![command],
            Action::Create(retention) => stream::Command::Create { stream, first_offset: 0, retention },
            Action::Configure(retention) => stream::Command::Configure { stream, retention },
            Action::Publish(ids) => {
                let messages = Messages { first_slot: 0, sizes: vec![10; ids.len()], ids, batch_max: BATCH_MAX };
                stream::Command::Append(Append { stream, publisher: name, messages })
            }
            Action::Store(offset) => stream::Command::StoreOffset { stream, name, offset },
            Action::DeleteEntry(kind) => stream::Command::DeleteEntry { stream, kind, key: Key::Name(name) },
        })]
    }
}

fn retention() -> impl Strategy<Value = Retention> {
    (option::of(1..4000_u64), option::of(0..900_u64), 0..300_u64).prop_map(|(age_ms, bytes, segment_bytes)| Retention {
        age_ms,
        bytes,
        segment_bytes,
    })
}

fn shared(queue: QueueId, text: &'static str, number: u32) -> impl Strategy<Value = Command> {
    let exclusive = ConsumerOptions { exclusive: true, ..ConsumerOptions::default() };
    let rare = vec![
        Command::Attach { queue, number, options: exclusive },
        Command::Attach { queue, number, options: ConsumerOptions::default() },
        Command::ConfigureQueue { queue, config: QueueConfig::default() },
        Command::DeleteQueue { queue, if_unused: true, if_empty: false },
        Command::DeleteQueue { queue, if_unused: false, if_empty: true },
        Command::Get { queue, no_ack: true },
        Command::Purge { queue },
        Command::Purge { queue: QUEUE },
        Command::Inspect { queue },
        Command::Peek { queue, from: 2, bytes_max: 35 },
        Command::Detach { queue, number },
        Command::CloseSession,
        Command::NodeDown { node: NodeId(2), boot: 1, sessions_up_to: 1 },
    ];
    prop_oneof![
        5 => select(rare),
        2 => Just(attach_to_group(queue, number, text)),
        2 => (1..5_u64).prop_map(move |up_to| Command::Credit { queue, number, up_to }),
        2 => (1..4_u32).prop_map(move |count| publish(&[queue, QUEUE], count)),
    ]
}

fn step() -> impl Strategy<Value = Step> {
    let who = (select(vec![STREAMS[0], STREAMS[0], STREAMS[1]]), select(NAMES.to_vec()), 1..3_u32);
    who.prop_flat_map(|(stream, name, number)| {
        let ids = vec(0..30_u64, 1..6).prop_map(|mut ids| {
            ids.sort_unstable();
            ids
        });
        let action = prop_oneof![
            12 => shared(stream, name, number).prop_map(Action::Shared),
            1 => retention().prop_map(Action::Create),
            1 => retention().prop_map(Action::Configure),
            4 => ids.prop_map(Action::Publish),
            3 => any::<u64>().prop_map(Action::Store),
            1 => select(KINDS.to_vec()).prop_map(Action::DeleteEntry),
        ];
        (action, 1..3_u64, 1..3_u64, any::<(bool, bool)>(), select(vec![0_u64, 10, 400])).prop_map(
            move |(action, node, serial, (is_late, restarts), wait_ms)| Step {
                stream,
                session: session(node, serial),
                name,
                action,
                is_late,
                restarts,
                wait_ms,
            },
        )
    })
}

/// Applies commands after a tick. Returns the last reply, and the dead entries and cancelled consumers in order.
fn run(group: &mut Group, step: &Step, commands: Vec<Command>) -> (Reply, Vec<u64>, Vec<ConsumerKey>) {
    group.now += step.wait_ms;
    let commands = std::iter::once(Command::Tick).chain(commands).collect();
    let mut out = group.entry(&[Chunk { slots: 8, ..chunk(step.session, commands) }]);
    let ChunkResult::Applied(mut replies) = out.replies.remove(0).result else { panic!("not applied") };
    out.dead.sort_unstable();
    (replies.pop().unwrap(), out.dead, out.cancelled.iter().map(|cancelled| cancelled.consumer).collect())
}

fn compare(machine: &Machine, reference: &Machine) {
    assert!(machine.queues().eq(reference.queues()) && machine.ended().eq(reference.ended()));
    assert_eq!((machine.queue_count(), machine.nodes()), (reference.queue_count(), reference.nodes()));
    assert!(machine.reference_counts().iter().eq(reference.reference_counts().iter()));
    for id in STREAMS {
        assert_eq!(machine.stats(id), reference.stats(id));
        assert_eq!(machine.stream_state(id), reference.stream_state(id));
        assert_eq!(machine.stream_retention(id), reference.stream_retention(id));
        assert!(machine.read_stream(id, StreamStart::Offset(0)).eq(reference.read_stream(id, StreamStart::Offset(0))));
        assert!(machine.consumers(id).map(|one| one.key).eq(reference.consumers(id).map(|one| one.key)));
        let groups = Query::Groups { after: None };
        assert_eq!(machine.query_stream(id, &groups), reference.query_stream(id, &groups));
        for text in NAMES {
            for kind in KINDS {
                let new = Query::Entry { kind, name: name(text) };
                assert_eq!(machine.query_stream(id, &new), reference.query_stream(id, &new));
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_switch_at_any_point_changes_nothing_that_clients_see(
        first in retention(),
        steps in vec(step(), 1..80),
        switch_at in 0..40_usize,
    ) {
        let (mut group, mut reference) = (group_with(first), group_with(first));
        for (at, step) in steps.iter().enumerate() {
            let names_an_entry = matches!(step.action, Action::Publish(_) | Action::Store(_) | Action::DeleteEntry(_));
            if names_an_entry && reference.machine.stats(step.stream).is_none() {
                // Clients check first that the stream exists.
                continue;
            }
            // A late deletion loses against a write by name, as the stream machine's model shows.
            let is_late = step.is_late && !matches!(step.action, Action::DeleteEntry(_));
            let commands = match (at >= switch_at, is_late) {
                (false, _) => step.old_form(),
                (true, true) => std::iter::once(Command::AdoptStreamFormat).chain(step.old_form()).collect(),
                (true, false) => step.new_form(),
            };
            let (got, expected) = (run(&mut group, step, commands), run(&mut reference, step, step.old_form()));
            prop_assert_eq!((&got.1, &got.2), (&expected.1, &expected.2));
            prop_assert!(got.0 == expected.0 || got.0 == Reply::Refused(Refusal::NoSuchEntry), "{:?}", step);
            if step.restarts {
                let digest = group.machine.digest();
                group.machine = Machine::restore(group.machine.snapshot()).unwrap();
                prop_assert_eq!(group.machine.digest(), digest);
            }
            compare(&group.machine, &reference.machine);
        }
    }
}

fn join(number: u32) -> Command {
    let group = Some(Membership { name: name("a"), partition: 1 });
    Command::Stream(stream::Command::Subscribe { stream: STREAMS[0], number, exclusive: false, group })
}

fn role(group: &Group, session: SessionId) -> Answer {
    group.machine.query_stream(STREAMS[0], &Query::Role { consumer: ConsumerKey { session, number: 1 }, known: None })
}

#[test]
fn the_active_member_of_format_2_stays_so_until_it_gives_up() {
    let (mut group, queue, new) = (group_with(ALL), STREAMS[0], session(2, 1));
    group.batch(me(), vec![attach_to_group(queue, 1, "a"), Command::Credit { queue, number: 1, up_to: 1 }]);
    assert_eq!(group.act_as(new, join(1)).0, Reply::Subscribed { next_offset: 0 });
    assert_eq!(role(&group, new), Answer::Role(Role::Waiting));
    group.run(Command::Credit { queue, number: 1, up_to: 2 });
    assert_eq!(role(&group, new), Answer::Role(Role::Active { epoch: 1 }));
}

#[test]
fn the_role_of_a_lost_node_or_a_closed_session_goes_to_the_next_member() {
    let (mut group, members) = (group_with(ALL), [session(1, 1), session(2, 1), session(3, 1)]);
    for member in members {
        group.act_as(member, join(1));
    }
    group.run(Command::NodeDown { node: NodeId(1), boot: 1, sessions_up_to: 1 });
    let roles = [Role::Absent, Role::Waiting, Role::Active { epoch: 2 }].map(Answer::Role);
    assert_eq!(members.map(|member| role(&group, member)), roles);
    group.act_as(members[2], Command::CloseSession);
    assert_eq!(role(&group, members[1]), Answer::Role(Role::Active { epoch: 3 }));
}

#[test]
fn an_id_is_a_queue_or_a_stream_and_is_used_once() {
    let mut group = group_with(ALL);
    let create = |stream| Command::Stream(stream::Command::Create { stream, first_offset: 0, retention: ALL });
    group.run(create(QUEUE));
    group.run(Command::CreateQueue { queue: STREAMS[0], config: QueueConfig::default() });
    assert_eq!([QUEUE, STREAMS[0]].map(|id| group.machine.stream_retention(id)), [None, Some(ALL)]);
    group.run(Command::DeleteQueue { queue: STREAMS[0], if_unused: false, if_empty: false });
    assert_eq!(group.run(create(STREAMS[0])), Reply::Refused(Refusal::NoSuchQueue));
}
