//! Makes a group's log of random commands. They are chosen by the state, so that most of them change it.

mod clients;
mod leader;
mod queues;
mod streams;
mod transactions;

use capabilities::DataFormat;
use queue::{Chunk, Command, ConsumerInfo, Outcome};
use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};
use types::{QueueId, SeqRange, SessionId, Timestamp};

use super::group::{Group, LEADER, session};
use crate::log::Entry;

/// The commands of one chunk, if the state allows any.
type Proposal = Option<(SessionId, Vec<Command>)>;
/// The first format that has an action, its weight, and the action.
type Action = (DataFormat, u32, fn(&mut Seeded) -> Proposal);

/// The queue with the keyed state. Other queues have higher ids.
const STATE_QUEUE: QueueId = QueueId(1);

struct Seeded {
    group: Group,
    rng: SmallRng,
    /// The serials of the open sessions.
    sessions: Vec<u64>,
    last_queue: u64,
    /// Numbers sessions, consumers and transactions.
    last_serial: u32,
}

/// Returns about `entries` entries for each of the formats in turn.
pub(super) fn log(seed: u32, formats: &[DataFormat], entries: u32) -> Vec<Entry> {
    let mut seeded = Seeded {
        group: Group::new(formats[0]),
        rng: SmallRng::seed_from_u64(seed.into()),
        sessions: (1..=6).collect(),
        last_queue: STATE_QUEUE.0,
        last_serial: 6,
    };
    seeded.group.state_interval = 12;
    let tables = [queues::ACTIONS, leader::ACTIONS, streams::ACTIONS, clients::ACTIONS, transactions::ACTIONS];
    for format in formats {
        seeded.group.follow(*format);
        let actions: Vec<Action> = tables.concat().into_iter().filter(|(first, ..)| format.includes(*first)).collect();
        for _ in 0..entries {
            seeded.add_entry(&actions);
            if format.includes(DataFormat::V3) && seeded.one_in(120) {
                leader::move_queue(&mut seeded, &actions);
            }
        }
    }
    seeded.group.entries
}

impl Seeded {
    fn add_entry(&mut self, actions: &[Action]) {
        match self.number(200) {
            0 => self.group.now += 20_000,
            1..=8 => self.group.now += self.number(2500),
            9 | 10 => self.group.now -= 300,
            // The entry of a new leader has no commands.
            11 | 12 => self.group.index += 1,
            _ => self.group.now += 10 * self.number(8),
        }
        let mut chunks = self.leader_chunks();
        let count = chunks.len() + self.pick(&[1, 1, 2, 3]);
        while chunks.len() < count {
            let (.., action) = actions.choose_weighted(&mut self.rng, |action| action.1).expect("there are actions");
            if let Some((session, commands)) = action(self) {
                chunks.push(self.group.chunk(session, commands));
            }
        }
        let last = chunks.last().expect("an entry has chunks").clone();
        match self.number(100) {
            0 => chunks.push(last),
            1 if last.session != LEADER => chunks.push(Chunk { seq: last.seq + 2, ..last }),
            2 if last.epoch > 0 => chunks.push(Chunk { seq: last.seq + 1, epoch: last.epoch - 1, ..last }),
            _ => {}
        }
        self.group.apply(&chunks);
    }

    /// Returns what the leader puts ahead of the commands of sessions. Ticks and labels are late at times.
    fn leader_chunks(&mut self) -> Vec<Chunk> {
        let mut commands = Vec::new();
        if self.group.is_from(DataFormat::V5) {
            let latest = Timestamp(self.group.now + 700);
            commands.extend(self.one_in(30).then_some(Command::Resume));
            commands.extend(self.one_in(20).then_some(Command::DoubtClock { latest }));
        }
        if self.group.is_tick_due() && self.one_in(2) {
            commands.push(Command::Tick);
        }
        for queue in Vec::from_iter(self.group.machine.queues()) {
            commands.extend(self.group.labels(queue).filter(|_| self.one_in(3)));
        }
        if commands.is_empty() { Vec::new() } else { vec![self.group.chunk(LEADER, commands)] }
    }

    fn number(&mut self, end: u64) -> u64 {
        self.rng.random_range(0..end)
    }

    fn one_in(&mut self, count: u32) -> bool {
        self.rng.random_ratio(1, count)
    }

    /// Does as `one_in`, but never before a format.
    fn since(&mut self, format: DataFormat, count: u32) -> bool {
        self.group.is_from(format) && self.one_in(count)
    }

    fn any<T: Clone>(&mut self, values: &[T]) -> Option<T> {
        values.choose(&mut self.rng).cloned()
    }

    fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        self.any(values).expect("there are values")
    }

    /// Returns one of the values in one of `count` calls.
    fn rarely<T: Clone>(&mut self, count: u32, values: &[T]) -> Option<T> {
        self.one_in(count).then(|| self.pick(values))
    }

    fn serial(&mut self) -> u32 {
        self.last_serial += 1;
        self.last_serial
    }

    fn session(&mut self) -> SessionId {
        session(self.pick(&self.sessions.clone()))
    }

    fn by_anyone(&mut self, command: Command) -> Proposal {
        Some((self.session(), vec![command]))
    }

    fn new_queue(&mut self) -> QueueId {
        self.last_queue += 1;
        QueueId(self.last_queue)
    }

    fn all(&self, are_streams: bool) -> Vec<QueueId> {
        let machine = &self.group.machine;
        machine
            .queues()
            .filter(|id| *id != STATE_QUEUE && machine.stream_retention(*id).is_some() == are_streams)
            .collect()
    }

    fn queue(&mut self) -> Option<QueueId> {
        self.any(&self.all(false))
    }

    /// Returns a queue, a stream, or at times an id that is gone.
    fn target(&mut self) -> Option<QueueId> {
        if self.one_in(25) {
            return Some(QueueId(self.number(self.last_queue) + 2)).filter(|id| id.0 <= self.last_queue);
        }
        self.any(&[self.all(false), self.all(true)].concat())
    }

    fn consumer_of(&mut self, queue: QueueId) -> Option<ConsumerInfo> {
        self.any(&Vec::from_iter(self.group.machine.consumers(queue).filter(|consumer| consumer.attached)))
    }

    /// Returns a consumer with some deliveries that it holds.
    fn held(&mut self) -> Option<(QueueId, types::ConsumerKey, SeqRange)> {
        let mut outcome = Outcome::default();
        self.group.machine.reissue(&mut outcome);
        outcome.deliveries.retain(|delivery| !delivery.messages.is_empty());
        let delivery = self.any(&outcome.deliveries)?;
        let count = u64::try_from(delivery.messages.len()).expect("lengths fit in 64 bits");
        let first = if self.one_in(3) { self.number(count) } else { 0 };
        let last = first + self.number(count - first);
        let range = SeqRange { first: delivery.first_seq + first, last: delivery.first_seq + last };
        Some((delivery.queue, delivery.consumer, range))
    }
}
