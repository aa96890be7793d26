//! Makes a log of random metadata commands: those of the machine's own tests, and those that they leave out.

#[expect(dead_code, reason = "only single commands are generated here")]
#[path = "../../../../metadata/tests/behaviour/generate.rs"]
mod generate;

use bytes::Bytes;
use capabilities::DataFormat;
use metadata::{
    Bootstrap, Cluster, ClusterCommand, Command, ConnectionId, DeclareExchange, DeclareQueue, GroupRestart,
    HashAlgorithm, Home, Machine, Member, MemberState, MoveCommand, PasswordHash, Phase, PutGlobalParameter, PutPolicy,
    PutVhost, QueueType, Recovery, Replicas, SetQueueType, VhostDefaults, senders,
};
use proptest::{
    strategy::{Strategy, ValueTree},
    test_runner::{Config, RngAlgorithm, TestRng, TestRunner},
};
use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IteratorRandom};
use types::{FieldTable, FieldValue, GroupId, NodeId, ShortStr, Timestamp};

use super::{START, text};
use crate::log::{Entry, State};

pub(crate) const VHOST: ShortStr = ShortStr::from_static("/");

/// Settings that are a policy's key, and with `x-` a queue's argument. Each has a valid value.
const SETTINGS: [(&str, &str); 20] = [
    ("message-ttl", "500"),
    ("expires", "9000"),
    ("max-length", "7"),
    ("max-length-bytes", "700"),
    ("max-priority", "3"),
    ("overflow", "reject-publish"),
    ("dead-letter-exchange", "a"),
    ("dead-letter-routing-key", "k"),
    ("dead-letter-strategy", "at-least-once"),
    ("delivery-limit", "4"),
    ("consumer-timeout", "60000"),
    ("delayed-retry-type", "all"),
    ("delayed-retry-min", "100"),
    ("queue-leader-locator", "balanced"),
    ("target-group-size", "5"),
    ("max-age", "7D"),
    ("message-groups", "ordered"),
    ("cache-size", "100"),
    ("message-deduplication", "true"),
    ("rabbitmq-classic", "true"),
];

struct Definitions {
    machine: Machine,
    format: DataFormat,
    rng: SmallRng,
    runner: TestRunner,
    entries: Vec<Entry>,
}

/// Returns about `entries` entries for each of the formats in turn.
pub(super) fn log(seed: u32, formats: &[DataFormat], entries: usize) -> Vec<Entry> {
    let rng = TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(8));
    let mut log = Definitions {
        machine: Machine::new(),
        format: DataFormat::V1,
        rng: SmallRng::seed_from_u64(seed.into()),
        runner: TestRunner::new_with_rng(Config::default(), rng),
        entries: Vec::new(),
    };
    log.add(&bootstrap());
    log.add(&Command::Cluster(ClusterCommand::Record(Cluster::founded((1..=5).map(member), 3))));
    for format in formats {
        log.switch(*format);
        let end = log.entries.len() + entries;
        while log.entries.len() < end {
            if let Some(command) = log.command().filter(|command| is_written(*format, command)) {
                log.add(&command);
            }
        }
    }
    log.entries
}

fn is_written(format: DataFormat, command: &Command) -> bool {
    let first = match command {
        Command::Cluster(ClusterCommand::HoldUpgrade(_)) => DataFormat::V5,
        Command::Attributed(..)
        | Command::Rebind(_)
        | Command::SetQueueArguments { .. }
        | Command::Cluster(ClusterCommand::Recover(_) | ClusterCommand::MetadataRestarted(_)) => DataFormat::V4,
        Command::DeclareQueue(DeclareQueue { replicas: Some(_), .. })
        | Command::Cluster(
            ClusterCommand::Move(_)
            | ClusterCommand::AddGroup { .. }
            | ClusterCommand::Abandon { .. }
            | ClusterCommand::Forget(_),
        ) => DataFormat::V3,
        Command::Cluster(ClusterCommand::SetZone { .. }) => DataFormat::V2,
        _ => DataFormat::V1,
    };
    format.includes(first)
}

/// The machine's own tests make few of these.
fn is_administration(command: &Command) -> bool {
    matches!(
        command,
        Command::PutVhost(_)
            | Command::PutUser(_)
            | Command::DeleteUser { .. }
            | Command::SetPassword(_)
            | Command::SetTags(_)
            | Command::SetPermissions(_)
            | Command::ClearPermissions(_)
            | Command::SetVhostLimit(_)
            | Command::SetUserLimit(_)
            | Command::SetTopicPermissions(_)
            | Command::ClearTopicPermissions(_)
            | Command::PutParameter(_)
            | Command::DeleteParameter(_)
            | Command::PutGlobalParameter(_)
            | Command::DeleteGlobalParameter { .. }
    )
}

impl Definitions {
    fn add(&mut self, command: &Command) {
        let index = u64::try_from(self.entries.len()).expect("lengths fit in 64 bits") + 1;
        let proposed_at = START + index * 50;
        self.machine.apply(command, Timestamp(proposed_at));
        let commands = vec![proto::metadata::encode_command(command)];
        let state = index.is_multiple_of(8).then(State::default);
        self.entries.push(Entry { index, proposed_at, commands, state, ..Entry::default() });
    }

    /// Format 2 begins with a policy for senders, and takes streams only from its first signing key on.
    fn switch(&mut self, format: DataFormat) {
        self.format = format;
        if format == DataFormat::V6 {
            self.add_delayed_exchange("before");
            self.add(&Command::adopt(format));
            self.add_delayed_exchange("after");
        } else if format == DataFormat::V2 {
            self.add(&Command::PutPolicy(policy("senders", "^s", [(senders::VIEW, word("user-id"))])));
            self.add_formats_witnesses();
            self.add(&signing_key());
        } else if format != DataFormat::V1 {
            self.add(&Command::adopt(format));
        }
        self.add_formats_witnesses();
    }

    fn add_delayed_exchange(&mut self, name: &str) {
        self.add(&Command::DeclareExchange(DeclareExchange {
            vhost: VHOST,
            name: text(name),
            kind: text("x-delayed-message"),
            durable: true,
            auto_delete: false,
            internal: false,
            arguments: table([("x-delayed-type", word("direct"))]),
            history: None,
        }));
        self.entries.last_mut().expect("there is an entry").state = Some(State::default());
    }

    /// Declares the stream and the exchange that early formats refuse, or store differently.
    fn add_formats_witnesses(&mut self) {
        let name = text(&format!("witness-{}", self.entries.len()));
        let stream = self.queue(name.clone(), table([("x-queue-type", word("stream"))]));
        self.add(&Command::DeclareQueue(stream));
        self.add(&Command::DeclareExchange(DeclareExchange {
            vhost: VHOST,
            name,
            kind: text("x-federation-upstream"),
            durable: true,
            auto_delete: false,
            internal: true,
            arguments: FieldTable::default(),
            history: None,
        }));
        self.entries.last_mut().expect("there is an entry").state = Some(State::default());
    }

    fn pick<T>(&mut self, values: impl IntoIterator<Item = T>) -> T {
        values.into_iter().choose(&mut self.rng).expect("there are values")
    }

    fn command(&mut self) -> Option<Command> {
        if self.machine.vhost(VHOST.as_bytes()).is_none() {
            return Some(Command::PutVhost(PutVhost { vhost: VHOST, ..PutVhost::default() }));
        }
        match self.pick(0..25) {
            0 | 1 => Some(self.declare()),
            2 => {
                let (name, pattern) = (self.pick(["one", "three"]), self.pick(["", "^d[0-4]", "^(?!d1)"]));
                let operator = self.rng.random_ratio(1, 4);
                Some(Command::PutPolicy(PutPolicy { operator, ..policy(name, pattern, [self.setting()]) }))
            }
            3 => self.change_queue(),
            4 | 5 => self.change_cluster().map(Command::Cluster),
            6..=8 => self.move_step().map(|step| Command::Cluster(ClusterCommand::Move(step))),
            9..=13 => std::iter::repeat_with(|| self.generated()).find(is_administration),
            _ => {
                let command = self.generated();
                // Little would be left to change.
                Some(command).filter(|command| !matches!(command, Command::DeleteVhost { .. }) || self.pick(0..6) == 0)
            }
        }
    }

    fn generated(&mut self) -> Command {
        generate::command().new_tree(&mut self.runner).expect("the strategy has no filter").current()
    }

    fn setting(&mut self) -> (&'static str, FieldValue) {
        let (key, valid) = self.pick(SETTINGS);
        let value = self.pick([valid, valid, valid, valid, "-1", "wrong"]);
        let typed = value.parse().map(FieldValue::I64).or_else(|_| value.parse().map(FieldValue::Bool));
        (key, typed.unwrap_or_else(|_| word(value)))
    }

    fn arguments(&mut self) -> FieldTable {
        let (key, value) = self.setting();
        table([("x-queue-type", word(self.pick(["classic", "quorum", "stream"]))), (&format!("x-{key}"), value)])
    }

    fn queue(&mut self, name: ShortStr, arguments: FieldTable) -> DeclareQueue {
        let node = NodeId(self.pick(1..=3));
        DeclareQueue {
            vhost: VHOST,
            name,
            server_named: false,
            durable: true,
            auto_delete: false,
            exclusive: false,
            default_type: None,
            arguments,
            connection: ConnectionId { node, serial: 1 },
            home: Home { node, boot: 1 },
            group: GroupId(self.pick(1..=3)),
            replicas: None,
        }
    }

    fn declare(&mut self) -> Command {
        let (name, arguments) = (text(&format!("d{}", self.pick(0..30))), self.arguments());
        let replicas = Replicas::new(self.pick([0, 0, 0, 1, 5]));
        Command::DeclareQueue(DeclareQueue { replicas, ..self.queue(name, arguments) })
    }

    fn change_queue(&mut self) -> Option<Command> {
        let queue = self.machine.queues().choose(&mut self.rng)?.clone();
        Some(match self.pick(0..5) {
            0 => Command::PauseQueue { queue: queue.id, is_paused: self.rng.random_ratio(2, 3) },
            1 => Command::SetQueueArguments { queue: queue.id, arguments: table([("x-expires", FieldValue::I64(70))]) },
            2 => {
                let queue_type = self.pick([QueueType::Classic, QueueType::Quorum]);
                Command::SetQueueType(SetQueueType { vhost: queue.vhost, name: queue.name, queue_type })
            }
            3 => {
                let changes = (0..8).map(|_| self.generated());
                Command::Rebind(
                    changes.filter(|change| matches!(change, Command::Bind(_) | Command::Unbind(_))).collect(),
                )
            }
            _ => Command::DeleteQueue { queue: queue.id },
        })
    }

    fn change_cluster(&mut self) -> Option<ClusterCommand> {
        let cluster = self.machine.cluster().clone();
        let (node, other) = (*self.pick(cluster.members.keys()), *self.pick(cluster.members.keys()));
        let (&group, placement) = self.pick(&cluster.placements);
        let (round, index) = (placement.round, placement.moved_at + 1);
        Some(match self.pick(0..14) {
            0 => ClusterCommand::SetZone { node, zone: text(self.pick(["", "west", "east"])) },
            1 => cluster.next_group(Replicas::new(self.pick([1, 3, 5]))?, self.machine.zones(), |_| true)?,
            2 => ClusterCommand::Abandon { node, to: other, heir: None },
            3 => ClusterCommand::Forget(node),
            4 if self.pick(0..3) == 0 => {
                let (term, wanted) = (metadata::term_of_round(round + 1), [other].into());
                let restart =
                    GroupRestart { group, round, term, node: other, is_empty: self.pick([false, true]), wanted };
                ClusterCommand::Recover(Recovery { lost: [node].into(), groups: vec![restart] })
            }
            5 => ClusterCommand::MetadataRestarted(node),
            // A hold would keep the log from its next format.
            6 if self.format == DataFormat::LATEST => ClusterCommand::HoldUpgrade(self.pick([false, true])),
            7 => ClusterCommand::SetState {
                node,
                state: self.pick([MemberState::Up, MemberState::Leaving]),
                force: false,
            },
            8..=10 => ClusterCommand::Place { group, wanted: [node, other].into(), round },
            _ => ClusterCommand::Moved { group, voters: placement.wanted.clone(), round, index },
        })
    }

    fn move_step(&mut self) -> Option<MoveCommand> {
        let moves = self.machine.moves().clone();
        let (queue, to) = (self.machine.queues().choose(&mut self.rng)?.id, GroupId(self.pick(1..=4)));
        let attempt = moves.attempts.first_key_value().map(|(number, attempt)| (*number, attempt.phase));
        Some(match (self.pick(0..14), attempt, moves.wanted.keys().next()) {
            (0, ..) => MoveCommand::Resize { queue, replicas: Replicas::new(self.pick([1, 3, 5]))?, node: NodeId(1) },
            (1, _, Some(wanted)) => MoveCommand::Cancel(*wanted),
            (2, None, _) => MoveCommand::CatchUp { group: to, epoch: moves.last_attempt, attempt: moves.last_attempt },
            (2 | 3, Some((number, _)), _) => MoveCommand::Abort(number, "no room".to_owned()),
            (_, Some((number, Phase::Copying)), _) => MoveCommand::HandOver(number),
            (_, Some((number, Phase::HandingOver)), _) => MoveCommand::Commit(number),
            (_, Some((number, _)), _) => MoveCommand::End(number),
            (_, None, Some(wanted)) => MoveCommand::Begin { attempt: moves.last_attempt + 1, queue: *wanted },
            (_, None, None) => MoveCommand::Request { queue, to },
        })
    }
}

pub(crate) fn word(text: &str) -> FieldValue {
    FieldValue::LongStr(Bytes::copy_from_slice(text.as_bytes()))
}

fn table<'a>(fields: impl IntoIterator<Item = (&'a str, FieldValue)>) -> FieldTable {
    FieldTable(fields.into_iter().map(|(name, value)| (text(name), value)).collect())
}

pub(crate) fn policy(name: &str, pattern: &str, definition: [(&str, FieldValue); 1]) -> PutPolicy {
    PutPolicy {
        vhost: VHOST,
        name: text(name),
        pattern: pattern.to_owned(),
        priority: 0,
        apply_to: text("all"),
        definition: table(definition),
        operator: false,
    }
}

pub(crate) fn bootstrap() -> Command {
    let password = PasswordHash { algorithm: HashAlgorithm::Sha256, salted: "salted".into() };
    Command::Bootstrap(Bootstrap { vhost: VHOST, user: text("guest"), password, defaults: VhostDefaults::default() })
}

pub(crate) fn signing_key() -> Command {
    let name = ShortStr::from_bytes([senders::KEY_PREFIX, b"1"].concat().into()).expect("the name is short");
    Command::PutGlobalParameter(PutGlobalParameter { name, value: "{}".to_owned() })
}

pub(crate) fn member(node: u64) -> Member {
    Member {
        node: NodeId(node),
        name: text(&format!("n{node}")),
        uuid: format!("disk {node}").into(),
        address: format!("host-{node}:1"),
        state: MemberState::Up,
        replaces: None,
    }
}
