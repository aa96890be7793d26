//! Draws from a seed what happens in its run: how many nodes there are, which queues and clients, and which faults
//! when.
//!
//! Some of the ordinary seeds check more:
//!
//! - Every eighth sends bursts to 16 to 96 queues. Every sixteenth does so without faults: nothing may be refused, and
//!   bystanders get confirms within a second.
//! - 3 and 11 (mod 16) have syncs of up to 3 s and round trips of 200 ms. Every group must continue within 5 s plus six
//!   syncs.
//! - 7 (mod 16) reverts a disk, which must be detected. In no seed may an intact disk be taken for one.
//! - 12 and 14 (mod 16) have shovels and a federated exchange. A message arrives only once if a shovel's ends are
//!   local, and in 14, which has no failures, in its publisher's order.
//! - 15 (mod 16) stalls a disk for 28 s, which all nodes must report.
//! - 21 (mod 32) keeps the only good copies of some bodies away for 38 s. In no seed may they be reported as lost
//!   within 30 s.
//! - 1 (mod 4) requeues 300 messages at once, and 1 (mod 3) has clients of AMQP 1.0.
//! - Every fifth has two streams. Every tenth begins in the previous data format, and switches during the faults.

mod bank;
mod damage;
mod disaster;
mod disks;
mod fanout;
mod links;
mod mqtt;
mod streams;
pub(crate) mod swarm;

use std::time::Duration;

use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};
use types::{FieldTable, FieldValue, ShortStr};

pub(crate) use self::{
    damage::{RepairPlan, SILENT_TIMEOUT},
    disaster::{DisasterPlan, Remedy},
    fanout::FanoutPlan,
    links::{LinksPlan, Route, Source},
    streams::{Retention, StreamsPlan},
};
use crate::expectations::Expectation;

/// Makes the random numbers for changes of members differ from the others of the same seed.
const CHANGES: u64 = 0x6d65_6d62_6572_7321;

/// The latency of the slow link of a seed with backups. A round trip fits into the shortest pause of a backup.
const SLOW_LINK: Duration = Duration::from_millis(40);

const BACKUP_SEEDS: std::ops::Range<u64> = 1_000_000..2_000_000;
const MOVE_SEEDS: std::ops::Range<u64> = 2_000_000..3_000_000;
const DISASTER_SEEDS: std::ops::Range<u64> = 3_000_000..4_000_000;
const BANK_SEEDS: std::ops::Range<u64> = 4_000_000..5_000_000;
const MQTT_SEEDS: std::ops::Range<u64> = 5_000_000..6_000_000;
const MESSAGE_GROUP_SEEDS: std::ops::Range<u64> = 6_000_000..7_000_000;
const SWARM_SEEDS: std::ops::Range<u64> = 7_000_000..8_000_000;

/// The plan of one run.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    /// The number of nodes that found the cluster. Those after them join it.
    pub(crate) founders: usize,
    /// The number of all nodes.
    pub(crate) nodes: usize,
    pub(crate) shards: u32,
    pub(crate) queues: Vec<QueuePlan>,
    pub(crate) publishers: usize,
    pub(crate) consumers: usize,
    /// Set if each node also has a publisher and a consumer that speak AMQP 1.0.
    pub(crate) has_amqp10: bool,
    /// Set if the only clients are a ring of workers, and an operator who takes backups.
    pub(crate) has_backups: bool,
    /// Set if the only clients are those of the bank.
    pub(crate) has_bank: bool,
    /// Set if the only clients are MQTT devices.
    pub(crate) has_mqtt: bool,
    /// Set if the only clients are those of message groups and selectors.
    pub(crate) has_message_groups: bool,
    /// Set if operators keep moving queues and streams between groups.
    pub(crate) has_moves: bool,
    pub(crate) fanout: Option<FanoutPlan>,
    pub(crate) streams: Option<StreamsPlan>,
    pub(crate) links: Option<LinksPlan>,
    pub(crate) disaster: Option<DisasterPlan>,
    pub(crate) swarm: Option<swarm::SwarmPlan>,
    pub(crate) repair: RepairPlan,
    /// How long clients work before everything is repaired.
    pub(crate) work: Duration,
    /// The longest time that a message between nodes takes when nothing is wrong.
    pub(crate) latency_max: Duration,
    /// The longest time that a sync takes when nothing is wrong. Unit: milliseconds.
    pub(crate) sync_max_ms: u64,
    pub(crate) checkpoint_entries: u64,
    /// How long a node must be silent before its replicas are made elsewhere.
    pub(crate) heal_after: Duration,
    /// The faults in order, each with its time.
    pub(crate) faults: Vec<(Duration, Fault)>,
}

/// A queue that is there all the time.
#[derive(Clone, Debug)]
pub(crate) struct QueuePlan {
    pub(crate) name: String,
    pub(crate) single_active_consumer: bool,
}

impl QueuePlan {
    pub(crate) fn arguments(&self) -> FieldTable {
        let mut arguments = FieldTable::default();
        // Otherwise the queues that one node declares would share a group.
        arguments.push(ShortStr::from_static("x-queue-leader-locator"), FieldValue::LongStr("balanced".into()));
        if self.single_active_consumer {
            arguments.push(ShortStr::from_static("x-single-active-consumer"), FieldValue::Bool(true));
        }
        arguments
    }
}

/// How packets are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    /// They wait until the fault is over: TCP sends them again.
    Held,
    /// They are gone, and with them the connections.
    Dropped,
}

/// Something that goes wrong, or is repaired.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// These pairs of nodes do not reach each other.
    Cut { pairs: Vec<(usize, usize)>, loss: Loss },
    /// What the first says does not reach the second.
    CutOneWay { pairs: Vec<(usize, usize)> },
    /// The network is whole again.
    Mend,
    /// Messages between nodes take up to `latency`.
    Slow { latency: Duration },
    /// Every message between nodes takes `latency`.
    FixedLatency { latency: Duration },
    /// Every message between two nodes takes `latency`, until the run ends.
    SlowLink { pair: (usize, usize), latency: Duration },
    /// The process is killed; with the power, nobody is told, and connections break by silence alone.
    Kill { node: usize, power: bool },
    /// All processes are killed.
    KillAll,
    /// A process that is not there starts.
    Start { node: usize },
    /// No sync of the node completes until `lasts` is over.
    Stall { node: usize, lasts: Duration },
    /// The next sync fails.
    FailSync { node: usize },
    /// The node's clock is set.
    SetClock { node: usize, offset_ms: i64 },
    /// The node's process is killed, and its machine gets a new disk.
    Wipe { node: usize },
    /// An operator wants the node to leave.
    Decommission { node: usize },
    /// Every sync of every node takes longer by this.
    SlowSyncs { by: Duration },
    /// The node's disk is copied while it runs.
    Backup { node: usize },
    /// The node's process is killed, and its disk is replaced by the copy.
    Revert { node: usize },
    /// Message bodies become unreadable or vanish on several nodes. `keeper` names the node whose copies stay good.
    Damage { seed: u64, keeper: Option<usize> },
    /// No fault: something that has to hold from now on.
    Expect(Expectation),
}

impl Plan {
    pub(crate) fn draw(seed: u64) -> Plan {
        let mut plan = Plan::draw_without_backups(seed);
        if DISASTER_SEEDS.contains(&seed) {
            plan.draw_disaster();
            return plan;
        }
        if BANK_SEEDS.contains(&seed) {
            plan.draw_bank();
            return plan;
        }
        if MQTT_SEEDS.contains(&seed) {
            plan.draw_mqtt();
            return plan;
        }
        if MESSAGE_GROUP_SEEDS.contains(&seed) {
            plan.has_message_groups = true;
            plan.replace_usual_clients();
            return plan;
        }
        if SWARM_SEEDS.contains(&seed) {
            plan.draw_swarm();
            return plan;
        }
        if plan.has_moves {
            plan.shards = plan.shards.max(2);
            // A group that a queue returns to has been idle meanwhile.
            plan.faults.retain(|(_, fault)| !matches!(fault, Fault::Expect(Expectation::Progress { .. })));
        }
        if BACKUP_SEEDS.contains(&seed) || (plan.has_moves && seed.is_multiple_of(11)) {
            (plan.has_backups, plan.shards, plan.fanout, plan.streams) = (true, 3, None, None);
            // Expectations are about the confirms of the usual clients.
            plan.faults.retain(|(_, fault)| !matches!(fault, Fault::Expect(_)));
        }
        if BACKUP_SEEDS.contains(&seed) && seed.is_multiple_of(2) {
            // One leader then takes its cut several commits after the others.
            plan.faults.insert(0, (Duration::ZERO, Fault::SlowLink { pair: (0, 1), latency: SLOW_LINK }));
        }
        plan.draw_damage();
        plan.draw_links();
        plan
    }

    /// Returns whether a follower takes rounds. It does in the upper half of the seeds with backups, moves, disasters and the bank.
    pub(crate) fn has_follower(&self) -> bool {
        (BACKUP_SEEDS.start..BANK_SEEDS.end).contains(&self.seed) && self.seed % 1_000_000 >= 500_000
    }

    /// Returns whether one of the usual clients requeues hundreds of messages at once.
    pub(crate) fn has_hoarder(&self) -> bool {
        self.seed % 4 == 1
    }

    fn draw_without_backups(seed: u64) -> Plan {
        let mut random = SmallRng::seed_from_u64(seed);
        let random = &mut random;
        let founders = if random.random_bool(0.75) { 3 } else { 5 };
        // Of its own, so that seeds without such changes are what they were before there were any.
        let mut changes = SmallRng::seed_from_u64(seed ^ CHANGES);
        let spare = usize::from(changes.random_bool(0.3));
        let queues = (0..random.random_range(1..=3))
            .map(|at| QueuePlan { name: format!("q{at}"), single_active_consumer: random.random_bool(0.2) });
        let queues = queues.collect();
        let work = Duration::from_millis(random.random_range(4_000..12_000));
        let mut plan = Plan {
            seed,
            founders,
            nodes: founders + spare,
            shards: random.random_range(1..=3),
            queues,
            publishers: random.random_range(1..=2),
            consumers: random.random_range(1..=2),
            // Three shares no factor with the periods of the other kinds of plan, so AMQP 1.0 meets them all.
            has_amqp10: seed % 3 == 1,
            has_backups: false,
            has_bank: false,
            has_mqtt: false,
            has_message_groups: false,
            has_moves: MOVE_SEEDS.contains(&seed),
            fanout: FanoutPlan::draw(seed),
            streams: StreamsPlan::draw(seed, work),
            links: None,
            disaster: None,
            swarm: None,
            repair: RepairPlan::draw(seed),
            work,
            latency_max: Duration::from_millis(*[1, 2, 5, 20].choose(random).unwrap_or(&1)),
            sync_max_ms: *[0, 1, 3, 15].choose(random).unwrap_or(&0),
            checkpoint_entries: *[20, 60, 200, 100_000].choose(random).unwrap_or(&100_000),
            heal_after: *[Duration::from_secs(2), Duration::from_secs(8), Duration::from_secs(600)]
                .choose(&mut changes)
                .unwrap_or(&Duration::MAX),
            faults: Vec::new(),
        };
        if plan.draw_disk_story(random) {
            return plan;
        }
        if random.random_bool(0.95) {
            plan.draw_network_faults(random);
            plan.draw_node_faults(random);
        }
        plan.draw_changes(&mut changes);
        if plan.fanout.is_some_and(|fanout| fanout.is_undisturbed) {
            plan.faults.clear();
            plan.nodes = founders;
        }
        plan.faults.sort_by_key(|(at, _)| *at);
        plan
    }

    /// Draws network faults, one after the other.
    fn draw_network_faults(&mut self, random: &mut SmallRng) {
        let mut at = Duration::from_millis(random.random_range(0..3_000));
        let pauses = *[500_u64, 2_000, 6_000].choose(random).unwrap_or(&2_000);
        while at < self.work {
            let fault = self.network_fault(random);
            self.faults.push((at, fault));
            // Shorter and longer than elections, keep-alives and the time after which a node is given up.
            at += Duration::from_millis(*[100, 400, 1_000, 2_500, 5_000, 9_000].choose(random).unwrap_or(&400));
            self.faults.push((at, Fault::Mend));
            at += Duration::from_millis(random.random_range(0..pauses));
        }
    }

    fn network_fault(&self, random: &mut SmallRng) -> Fault {
        let loss = if random.random_bool(0.6) { Loss::Held } else { Loss::Dropped };
        let nodes = self.nodes;
        let one = random.random_range(0..nodes);
        let across = |side: &dyn Fn(usize) -> bool| {
            let pairs = (0..nodes).flat_map(|a| (a + 1..nodes).map(move |b| (a, b)));
            pairs.filter(|(a, b)| side(*a) != side(*b)).collect::<Vec<_>>()
        };
        match random.random_range(0..8) {
            // Halves, at any place of the ring.
            0 | 1 => {
                let size = random.random_range(1..nodes);
                Fault::Cut { pairs: across(&|node| (node + nodes - one) % nodes < size), loss }
            }
            // One node alone.
            2 => Fault::Cut { pairs: across(&|node| node == one), loss },
            // One pair.
            3 => {
                let other = (one + random.random_range(1..nodes)) % nodes;
                Fault::Cut { pairs: vec![(one, other)], loss }
            }
            // A bridge: one node sees both halves. (With three nodes: one pair.)
            4 => {
                let pairs = across(&|node| (node + nodes - one) % nodes <= nodes / 2);
                Fault::Cut { pairs: pairs.into_iter().filter(|(a, b)| *a != one && *b != one).collect(), loss }
            }
            // A ring in which each sees a majority, and no two the same.
            5 => {
                let apart = |a: usize, b: usize| ((b + nodes - a) % nodes).min((a + nodes - b) % nodes);
                let pairs = (0..nodes).flat_map(|a| (a + 1..nodes).map(move |b| (a, b)));
                Fault::Cut { pairs: pairs.filter(|(a, b)| apart(*a, *b) > nodes / 4).collect(), loss }
            }
            6 => {
                let heard = random.random_bool(0.5);
                let others = (0..nodes).filter(|node| *node != one);
                let pairs = others.map(|other| if heard { (one, other) } else { (other, one) });
                Fault::CutOneWay { pairs: pairs.filter(|_| random.random_bool(0.7)).collect() }
            }
            _ => Fault::Slow { latency: Duration::from_millis(random.random_range(20..300)) },
        }
    }

    /// Draws changes of members: nodes come, go, and lose their disks. No more than one disk is lost in a run: with
    /// two, all replicas that had a message may be gone.
    fn draw_changes(&mut self, random: &mut SmallRng) {
        let half = u64::try_from(self.work.as_millis() / 2).unwrap_or(u64::MAX);
        let mut time = |from| Duration::from_millis(random.random_range(from..from + half));
        let (joins, leaves, loses) = (time(300), time(1_000), time(1_000));
        let mut leaving = None;
        for node in self.founders..self.nodes {
            self.faults.push((joins, Fault::Start { node }));
            if random.random_bool(0.6) {
                let node = random.random_range(0..self.nodes);
                self.faults.push((joins + leaves, Fault::Decommission { node }));
                leaving = Some(node);
            }
        }
        if random.random_bool(0.2) {
            let mut node = random.random_range(0..self.founders);
            if leaving == Some(node) {
                // With a new disk it would come as somebody else, whom nobody wants to leave.
                node = (node + 1) % self.founders;
            }
            self.faults.push((loses, Fault::Wipe { node }));
            let down = Duration::from_millis(*[10, 1_000, 4_000].choose(random).unwrap_or(&10));
            self.faults.push((loses + down, Fault::Start { node }));
        }
    }

    /// Draws faults of nodes; each node is there again after a while.
    fn draw_node_faults(&mut self, random: &mut SmallRng) {
        let mut at = Duration::from_millis(random.random_range(200..4_000));
        let pauses = *[700_u64, 2_500, 8_000].choose(random).unwrap_or(&2_500);
        while at < self.work {
            let node = random.random_range(0..self.nodes);
            let down = Duration::from_millis(*[10, 300, 1_000, 4_000].choose(random).unwrap_or(&300));
            let power = random.random_bool(0.4);
            match random.random_range(0..10) {
                0..4 => {
                    self.faults.push((at, Fault::Kill { node, power }));
                    self.faults.push((at + down, Fault::Start { node }));
                }
                4 => {
                    self.faults.push((at, Fault::KillAll));
                    for node in 0..self.nodes {
                        let wait = Duration::from_millis(random.random_range(0..1_500));
                        self.faults.push((at + down + wait, Fault::Start { node }));
                    }
                }
                5 | 6 => {
                    let lasts = Duration::from_millis(*[200, 1_000, 3_000, 7_000].choose(random).unwrap_or(&200));
                    self.faults.push((at, Fault::Stall { node, lasts }));
                }
                7 => {
                    self.faults.push((at, Fault::FailSync { node }));
                    self.faults.push((at + Duration::from_millis(200) + down, Fault::Start { node }));
                }
                _ => {
                    let offset_ms = *[-3_600_000, -2_000, 0, 2_000, 3_600_000].choose(random).unwrap_or(&0);
                    self.faults.push((at, Fault::SetClock { node, offset_ms }));
                }
            }
            at += Duration::from_millis(random.random_range(50..pauses));
        }
    }
}
