//! The scenarios. Each says in a small file what it needs, what clients do meanwhile, and which faults it makes.

mod bank;
mod certificates;
mod clients;
mod clocks;
mod damage;
mod disks;
mod fanout;
mod growth;
mod herd;
mod kills;
mod letters;
mod links;
mod members;
mod message_groups;
mod mixed;
mod moves;
mod mqtt;
mod partitions;
mod pauses;
mod power;
mod races;
mod recovery;
mod replicas;
mod restarts;
mod single;
mod slow;
mod snapshots;
mod space;
mod streams;
pub(crate) mod upgrades;

use std::time::Duration;

use anyhow::Result;

use crate::{host::Need, plan::Plan, stage::Stage, world::Variables};

/// A cluster, its clients, and the faults that happen to them.
#[derive(Debug)]
pub struct Scenario {
    /// The scenario's name, such as `S8`, or `S8-follower` for a part of it.
    pub id: &'static str,
    /// What happens, in a few words.
    pub title: &'static str,
    /// What the scenario needs of the machine.
    pub need: Need,
    /// How many nodes the cluster has.
    pub nodes: usize,
    /// How many of them are not founders, and start when the scenario adds them.
    pub joiners: usize,
    /// Whether links between nodes go through proxies, which can make them slow.
    pub detours: bool,
    /// Whether nodes run with the shim, which can make their clocks wrong and their syncs slow or failing.
    pub shimmed: bool,
    /// Whether nodes listen for MQTT.
    pub has_mqtt: bool,
    /// Settings of the nodes' stores: keys of `[storage]`, as TOML. Empty for the default settings.
    pub settings: &'static str,
    /// Further settings of the nodes.
    pub variables: Variables,
    /// Set if the scenario starts its nodes with the last release.
    pub upgrades: bool,
    /// Whether the scenario is among those that every change must pass.
    pub is_quick: bool,
    /// Makes the plan of the clients.
    pub plan: fn() -> Plan,
    /// Makes the faults, most of them for as long as [`Stage::goes_on`].
    pub run: fn(&mut Stage) -> Result<()>,
}

/// Gives stores little memory, so that they write files though little is published.
pub(crate) const SMALL: &str = "memory_mb = 32\n";

impl Scenario {
    /// Makes a scenario with three nodes and the usual clients.
    const fn new(id: &'static str, title: &'static str, need: Need, run: fn(&mut Stage) -> Result<()>) -> Self {
        Scenario {
            id,
            title,
            need,
            nodes: 3,
            joiners: 0,
            detours: false,
            shimmed: false,
            has_mqtt: false,
            settings: SMALL,
            variables: &[],
            upgrades: false,
            is_quick: false,
            plan: Plan::standard,
            run,
        }
    }

    /// Gives nodes the product's default settings.
    const fn with_defaults(mut self) -> Self {
        self.settings = "";
        self
    }

    const fn with_mqtt(mut self) -> Self {
        self.has_mqtt = true;
        self
    }

    /// Starts the nodes with the last release. They listen for MQTT.
    const fn upgrading(mut self) -> Self {
        (self.upgrades, self.has_mqtt) = (true, true);
        self
    }

    const fn quick(mut self) -> Self {
        self.is_quick = true;
        self
    }
}

/// The longest times without confirms that are promised, by the kind of fault.
mod bounds {
    use super::Duration;

    /// A fault of a follower, or of a node that leads nothing that is asked for.
    pub(super) const FOLLOWER: Duration = Duration::from_millis(500);
    /// A leader's process is gone.
    pub(super) const KILL: Duration = Duration::from_secs(1);
    /// A leader is paused or cut off.
    pub(super) const SILENCE: Duration = Duration::from_secs(2);
    /// A leader's disk stalls.
    pub(super) const STALL: Duration = Duration::from_secs(10);
    /// A leader hands over and stops.
    pub(super) const HAND_OVER: Duration = Duration::from_millis(300);
    /// A queue moves to another group.
    pub(super) const MOVE: Duration = Duration::from_secs(1);
}

/// All scenarios, in the order of their numbers.
pub const ALL: &[Scenario] = &[
    partitions::MINORITY,
    partitions::DEPOSED,
    partitions::LEADER,
    partitions::FOLLOWER,
    partitions::RING,
    partitions::BRIDGE,
    links::DEAF,
    links::DUMB,
    links::CLIENTS,
    links::FLAPPING,
    links::LOSS,
    links::DELAY,
    pauses::LEADER,
    pauses::FOLLOWER,
    pauses::MAJORITY,
    pauses::LOCKS,
    kills::LEADER,
    kills::FOLLOWER,
    kills::ALL,
    kills::ROLLING,
    kills::STORM,
    power::ONE,
    power::TWO,
    power::ALL,
    power::PART_KILL,
    power::PAUSE_KILL,
    disks::EIO,
    disks::EIO_ONCE,
    disks::STALL,
    slow::SLOW,
    slow::KILL,
    disks::ALARM,
    disks::FULL,
    disks::FILLED,
    clocks::CLOCKS,
    members::MEMBERS,
    snapshots::SNAPSHOTS,
    damage::UNDER_LOAD,
    damage::TORN,
    damage::WIPED,
    damage::REVERTED,
    restarts::ROLLING,
    upgrades::WITH_DOWNGRADE,
    herd::HERD,
    clients::CLIENTS,
    letters::KILLS,
    letters::PARTITIONS,
    single::PAUSES,
    single::PARTITIONS,
    races::KILLS,
    races::PARTITIONS,
    mixed::MIXED,
    streams::MIXED,
    streams::PARTITIONS,
    streams::POWER,
    streams::SNAPSHOTS,
    restarts::COLD,
    certificates::TLS,
    space::SPACE,
    fanout::MIXED,
    fanout::WIDE,
    fanout::KILLS,
    upgrades::FROM_LAST,
    growth::GROW,
    replicas::FIVE,
    upgrades::then_growth::FROM_LAST,
    moves::BACKLOG,
    moves::KILLS,
    mqtt::KILL,
    mqtt::ROLLING,
    mqtt::PARTITION,
    recovery::FIVE,
    recovery::SEVEN,
    bank::KILL,
    bank::PAUSE,
    bank::PARTITION,
    bank::ALL,
    message_groups::ORDERED,
];
