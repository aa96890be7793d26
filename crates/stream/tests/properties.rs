//! The machine under random commands in both forms: against a naive model, and against itself restored from a snapshot.
#![allow(clippy::as_conversions, clippy::unwrap_used, reason = "tests with small numbers")]

use std::collections::{BTreeMap, BTreeSet};

use proptest::{collection::vec, option, prelude::*, sample::select, test_runner::RngSeed};
use stream::{
    Answer, Append, Batch, Command, Context, Entry, EntryKind, Key, Machine, Membership, Messages, Name, NameHash,
    Query, Refusal, Reply, Retention, Role, StreamStart, legacy,
};
use types::{ConsumerKey, QueueId, Timestamp};

#[path = "support/host.rs"]
#[allow(dead_code, unreachable_pub, reason = "shared by tests only")]
mod host;
#[path = "support/model.rs"]
#[allow(unreachable_pub, reason = "shared by tests only")]
mod model;

use host::{Host, SLOTS_BEFORE, name, session};
use model::{Consumer, Model, Row};

const STREAMS: [QueueId; 2] = [QueueId(1), QueueId(2)];
const KINDS: [EntryKind; 2] = [EntryKind::Offset, EntryKind::PublishingId];
const NAMES: [&str; 3] = ["a", "b", "c"];

#[derive(Clone, Debug)]
enum Action {
    Create(Retention),
    Configure(Retention),
    Delete,
    Tick,
    Append(u32),
    Publish(Messages),
    Store(u64),
    DeleteEntry(EntryKind),
    Reserve(EntryKind),
    Clear(EntryKind),
    Subscribe {
        exclusive: bool,
    },
    Join {
        partition: u32,
    },
    Unsubscribe,
    CloseSession,
    /// Releases the epoch that the consumer holds, less this number.
    Release(u64),
    Claim,
}

#[derive(Clone, Debug)]
struct Step {
    stream: QueueId,
    consumer: ConsumerKey,
    name: Name,
    /// The action names its entry or group by a hash.
    is_old_form: bool,
    wait_ms: u64,
    restarts: bool,
    action: Action,
}

fn retention() -> impl Strategy<Value = Retention> {
    (option::of(1..4000_u64), option::of(0..900_u64), 0..300_u64).prop_map(|(age_ms, bytes, segment_bytes)| Retention {
        age_ms,
        bytes,
        segment_bytes,
    })
}

fn messages() -> impl Strategy<Value = Messages> {
    (0..3_u32, vec((0..40_u32, 0..30_u64), 1..6), 1..4_u32).prop_map(|(first_slot, all, batch_max)| {
        let (sizes, mut ids): (Vec<u32>, Vec<u64>) = all.into_iter().unzip();
        ids.sort_unstable();
        Messages { first_slot, sizes, ids, batch_max }
    })
}

fn action() -> impl Strategy<Value = Action> {
    let kind = || select(KINDS.to_vec());
    let of_messages = prop_oneof![
        4 => retention().prop_map(Action::Create),
        2 => retention().prop_map(Action::Configure),
        1 => Just(Action::Delete),
        4 => Just(Action::Tick),
        8 => (1..5_u32).prop_map(Action::Append),
        10 => messages().prop_map(Action::Publish),
        8 => prop_oneof![0..9_u64, Just(u64::MAX)].prop_map(Action::Store),
        5 => kind().prop_map(Action::DeleteEntry),
        4 => kind().prop_map(Action::Reserve),
        2 => kind().prop_map(Action::Clear),
    ];
    let of_consumers = prop_oneof![
        1 => any::<bool>().prop_map(|exclusive| Action::Subscribe { exclusive }),
        8 => (0..3_u32).prop_map(|partition| Action::Join { partition }),
        2 => Just(Action::Unsubscribe),
        1 => Just(Action::CloseSession),
        5 => select(vec![0_u64, 0, 0, 1]).prop_map(Action::Release),
        5 => Just(Action::Claim),
    ];
    prop_oneof![of_messages, of_consumers]
}

fn step() -> impl Strategy<Value = Step> {
    let stream = select(vec![STREAMS[0], STREAMS[0], STREAMS[0], STREAMS[1]]);
    let (names, waits) = (select(vec!["a", "a", "a", "b", "c"]), select(vec![0_u64, 0, 10, 400]));
    let consumer = (1..4_u64, 1..3_u32).prop_map(|(serial, number)| ConsumerKey { session: session(serial), number });
    (stream, consumer, names, any::<(bool, bool)>(), waits, action()).prop_map(
        |(stream, consumer, text, (is_old_form, restarts), wait_ms, action)| Step {
            stream,
            consumer,
            name: name(text),
            is_old_form,
            wait_ms,
            restarts,
            action,
        },
    )
}

impl Step {
    fn hash(&self, kind: EntryKind) -> NameHash {
        NameHash::of_entry(self.stream, kind, &self.name)
    }

    fn group(&self) -> NameHash {
        NameHash::of_group(self.stream, &self.name)
    }

    fn row(&self, kind: EntryKind, value: Option<u64>) -> Row {
        Row { hash: self.hash(kind), name: (!self.is_old_form).then(|| (kind, self.name.clone())), value }
    }

    /// Gives the step to a machine. `known` is the consumer as the model has it. `None` for a call without a reply.
    fn run(&self, known: Option<&Consumer>, machine: &mut Machine, cx: &mut Context<'_>) -> Option<Reply> {
        let (stream, number, name) = (self.stream, self.consumer.number, self.name.clone());
        let mut apply = |command: Command| Some(machine.apply(&command, cx));
        match (self.action.clone(), self.is_old_form) {
            (Action::Create(retention), _) => return apply(Command::Create { stream, first_offset: 0, retention }),
            (Action::Configure(retention), _) => return apply(Command::Configure { stream, retention }),
            (Action::Publish(messages), false) => {
                return apply(Command::Append(Append { stream, publisher: name, messages }));
            }
            (Action::Store(offset), false) => return apply(Command::StoreOffset { stream, name, offset }),
            (Action::DeleteEntry(kind), is_old_form) => {
                let key = if is_old_form { Key::Hash(self.hash(kind)) } else { Key::Name(name) };
                return apply(Command::DeleteEntry { stream, kind, key });
            }
            (Action::Subscribe { exclusive }, _) => {
                return apply(Command::Subscribe { stream, number, exclusive, group: None });
            }
            (Action::Join { partition }, false) => {
                let group = Some(Membership { name, partition });
                return apply(Command::Subscribe { stream, number, exclusive: false, group });
            }
            (Action::Release(less), _) => {
                let epoch = known.and_then(|known| known.epoch).unwrap_or(1) - less;
                return apply(Command::Release { stream, number, epoch });
            }
            (Action::Publish(messages), true) => {
                return Some(machine.append_by_hash(stream, self.hash(EntryKind::PublishingId), &messages, cx));
            }
            (Action::Join { .. }, true) => {
                let group = Some(self.group());
                let consumer = legacy::Consumer { key: self.consumer, exclusive: false, group, claims: 0 };
                return Some(machine.subscribe_by_hash(stream, consumer, cx));
            }
            (Action::Store(offset), true) => machine.store_by_hash(self.hash(EntryKind::Offset), offset, cx),
            (Action::Reserve(kind), _) => machine.reserve_hash(stream, self.hash(kind), cx),
            (Action::Clear(kind), _) => machine.clear_by_hash(self.hash(kind), cx),
            (Action::Claim, _) => {
                machine.claim(stream, self.consumer, known.and_then(|known| known.claims).unwrap_or(0) + 1, cx);
            }
            (Action::Append(count), _) => {
                machine.append(stream, Batch { first_slot: 0, count, bytes: 10 * u64::from(count) }, cx);
            }
            (Action::Delete, _) => drop(machine.delete(stream, cx.references)),
            (Action::Tick, _) => machine.tick(&mut 10_000, cx),
            (Action::Unsubscribe, _) => machine.unsubscribe(stream, self.consumer, cx),
            (Action::CloseSession, _) => machine.close_session(stream, self.consumer.session, cx),
        }
        None
    }

    /// Gives the step to the models, and returns the reply that a machine has to give if it gives one.
    fn predict(&self, models: &mut BTreeMap<QueueId, Model>, (index, now): (u64, u64)) -> Reply {
        match self.action {
            Action::Create(retention) => {
                models.entry(self.stream).or_insert_with(|| Model::new(retention));
            }
            Action::Delete => drop(models.remove(&self.stream)),
            Action::Tick => models.values_mut().for_each(|model| model.expire(now)),
            _ => {}
        }
        let Some(model) = models.get_mut(&self.stream) else { return Reply::Refused(Refusal::NoSuchStream) };
        let needed_row = match self.action {
            Action::Store(_) if self.is_old_form => Some(self.hash(EntryKind::Offset)),
            Action::Clear(kind) => Some(self.hash(kind)),
            _ => None,
        };
        if needed_row.is_some_and(|hash| model.row(hash).is_none()) {
            // These do not name their stream, so they do not reach it.
            return Reply::Done;
        }
        model.expire(now);
        self.change(model, (index, now)).unwrap_or_else(Reply::Refused)
    }

    fn change(&self, model: &mut Model, (index, now): (u64, u64)) -> Result<Reply, Refusal> {
        let consumer = Consumer { key: self.consumer, exclusive: false, group: None, claims: None, epoch: None };
        let subscribed = Reply::Subscribed { next_offset: model.next_offset };
        match self.action.clone() {
            Action::Create(_) | Action::Delete | Action::Tick => {}
            Action::Configure(retention) => {
                model.retention = retention;
                model.trim();
            }
            Action::Append(count) => model.append(index, now, &(0..count).map(|slot| (slot, 10)).collect::<Vec<_>>()),
            Action::Publish(messages) => {
                let row = self.row(EntryKind::PublishingId, None);
                model.publish(row, (index, now), SLOTS_BEFORE + messages.first_slot, &messages);
            }
            Action::Store(offset) => model.write(self.row(EntryKind::Offset, Some(offset))),
            Action::DeleteEntry(kind) => model.delete(self.hash(kind), !self.is_old_form)?,
            Action::Reserve(kind) if model.row(self.hash(kind)).is_some() => {}
            Action::Clear(kind) if model.row(self.hash(kind)).is_some_and(|row| row.name.is_some()) => {}
            Action::Reserve(kind) | Action::Clear(kind) => {
                model.write(Row { hash: self.hash(kind), name: None, value: None });
            }
            Action::Subscribe { exclusive } => {
                return model.subscribe(Consumer { exclusive, ..consumer }, None).map(|()| subscribed);
            }
            Action::Join { partition } => {
                let member = Consumer { group: Some(self.group()), claims: self.is_old_form.then_some(0), ..consumer };
                let membership = (!self.is_old_form).then(|| Membership { name: self.name.clone(), partition });
                return model.subscribe(member, membership.as_ref()).map(|()| subscribed);
            }
            Action::Unsubscribe => model.remove(self.consumer),
            Action::CloseSession => (1..3).for_each(|number| model.remove(ConsumerKey { number, ..self.consumer })),
            Action::Release(less) => model.change(self.consumer, |one| one.epoch = one.epoch.filter(|_| less > 0)),
            Action::Claim => model.change(self.consumer, |one| one.claims = one.claims.map(|claims| claims + 1)),
        }
        Ok(Reply::Done)
    }
}

/// Lists entries two at a time.
fn list(machine: &Machine, id: QueueId, kind: EntryKind) -> Vec<Entry> {
    let (mut entries, mut after) = (Vec::new(), None);
    loop {
        let Answer::Entries(page) = machine.query(id, &Query::Entries { kind, after, limit: 2 }) else { panic!() };
        assert!(page.entries.len() == 2 || (page.entries.len() < 2 && page.next.is_none()));
        entries.extend(page.entries);
        after = page.next;
        if after.is_none() {
            return entries;
        }
    }
}

fn compare_stream(host: &Host, id: QueueId, model: &Model) {
    let (machine, stream) = (&host.machine, host.machine.get(id).unwrap());
    assert_eq!(machine.query(id, &Query::State), Answer::State(model.state()));
    let mut read = Vec::new();
    for part in stream.index().read(StreamStart::Offset(0)) {
        read.push((part.index, (part.offset..).zip(part.slots).collect::<Vec<_>>()));
    }
    let places = |batch: &model::Batch| batch.messages.iter().map(|(at, slot, _)| (*at, *slot)).collect::<Vec<_>>();
    assert_eq!(read, model.batches().map(|batch| (batch.index, places(batch))).collect::<Vec<_>>());
    for kind in KINDS {
        assert_eq!(list(machine, id, kind), model.entries(kind));
        for name in NAMES.map(name) {
            let hash = NameHash::of_entry(id, kind, &name);
            let value = model.row(hash).and_then(|row| row.value);
            assert_eq!(machine.query(id, &Query::Entry { kind, name }), Answer::Entry { value, has_room: true });
        }
    }
    assert_eq!(machine.query(id, &Query::Groups { after: None }), Answer::Groups(model.groups()));
    assert_eq!(stream.consumers().len(), model.consumers.len());
    for consumer in &model.consumers {
        assert_eq!(host.role(id, consumer.key), model.role(consumer));
    }
}

fn compare(host: &Host, models: &BTreeMap<QueueId, Model>) {
    assert!(host.machine.ids_after(None).eq(models.keys().copied()));
    let mut live: BTreeMap<u64, u32> = BTreeMap::new();
    for (id, model) in models {
        compare_stream(host, *id, model);
        model.batches().for_each(|batch| *live.entry(batch.index).or_default() += batch.messages.len() as u32);
    }
    assert_eq!(host.counts.live, live);
    let deadlines = models.values().filter_map(|model| model.due_at(model.batches().next()?));
    assert_eq!(host.machine.next_deadline(), deadlines.min().map(Timestamp));
}

/// Returns the members of a group that may be getting messages, by what the machine has told them. `started` has those
/// of the old form that have seen their own claim and no other, and have not given it up.
fn receivers(host: &Host, id: QueueId, group: NameHash, started: &mut BTreeSet<ConsumerKey>) -> BTreeSet<ConsumerKey> {
    let members = host.machine.get(id).map(|stream| stream.claims_by_hash(group)).unwrap_or_default();
    let claimants: Vec<_> = members.iter().filter(|(_, claims)| !claims.is_multiple_of(2)).map(|one| one.0).collect();
    started.retain(|member| claimants.contains(member));
    if let [only] = claimants[..] {
        started.insert(only);
    }
    let holds = |member: &ConsumerKey| matches!(host.role(id, *member), Role::Active { .. } | Role::Revoked { .. });
    members.iter().map(|one| one.0).filter(holds).chain(started.iter().copied()).collect()
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 96,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn the_machine_agrees_with_the_model_however_often_it_is_restored(
        first in retention(),
        steps in vec(step(), 1..120),
    ) {
        let (mut host, mut restored) = (Host::default(), Host::default());
        let mut models: BTreeMap<QueueId, Model> = BTreeMap::new();
        let mut started: BTreeMap<NameHash, BTreeSet<ConsumerKey>> = BTreeMap::new();
        let create = Step { stream: STREAMS[0], action: Action::Create(first), ..steps[0].clone() };
        for step in std::iter::once(&create).chain(&steps) {
            let mut consumers = models.get(&step.stream).into_iter().flat_map(|model| &model.consumers);
            let known = consumers.find(|one| one.key == step.consumer).cloned();
            let expected = step.predict(&mut models, (host.index + 1, host.now + step.wait_ms));
            for one in [&mut host, &mut restored] {
                one.now += step.wait_ms;
                let reply = one.entry(step.consumer.session, |machine, cx| step.run(known.as_ref(), machine, cx));
                prop_assert!(reply.is_none_or(|reply| reply == expected), "{:?} to {:?}", reply, step);
            }
            if step.restarts {
                restored.restart();
            }
            compare(&restored, &models);
            prop_assert_eq!(host.machine.snapshot(), restored.machine.snapshot());
            for id in STREAMS {
                for group in NAMES.map(|text| NameHash::of_group(id, &name(text))) {
                    let active = receivers(&host, id, group, started.entry(group).or_default());
                    prop_assert!(active.len() <= 1, "{:?} are active", active);
                }
            }
        }
    }
}
