//! What is done to the pods, each time with a new cluster and under load.

mod backup;
mod faults;
mod founding;
mod limits;
mod members;
mod upgrades;

use std::time::Duration;

use anyhow::{Context, Result};

use super::stage::{Setup, Stage};

/// One fault or change, and what has to hold.
pub(super) struct Scenario {
    pub name: &'static str,
    pub about: &'static str,
    /// It is among those that every change must pass.
    pub quick: bool,
    /// It needs the broker's earlier version.
    pub needs_old: bool,
    run: fn(&mut Stage) -> Result<()>,
}

/// How long a cluster may take to be ready and settled.
const PATIENCE: Duration = Duration::from_secs(90);

/// The longest times without confirms that are promised (docs/explanation/guarantees.md).
const FOLLOWER: Option<Duration> = Some(Duration::from_millis(500));
const LEADER: Option<Duration> = Some(Duration::from_secs(1));
const PAUSE: Option<Duration> = Some(Duration::from_secs(2));
const HAND_OVER: Option<Duration> = Some(Duration::from_millis(300));

/// All scenarios, in the order in which they run.
pub(super) const ALL: &[Scenario] = &[
    quick("install", "three pods with default values, and helm test", founding::install),
    quick("kill", "kill -9 of a follower and of the queue's leader", faults::kill),
    quick("lost-volume", "the volume of pod 0 is deleted: no second cluster", members::lost_volume),
    quick("backup", "a release starts from a backup, and its CronJob takes another", backup::restore_and_back_up),
    slow("encrypted-backup", "a release restores and takes encrypted backups", backup::with_encryption),
    slow("volume-snapshots", "all volumes are restored from snapshots of different moments", backup::from_snapshots),
    slow("restart-all", "all pods are killed at once", faults::restart_all),
    slow("pause", "the leader is stopped for a while", faults::pause),
    slow("partition", "the leader is cut off from the others", faults::partition),
    slow("founding-partition", "one pod hears nobody while the cluster is to be founded", founding::partition),
    slow("founding-split", "no pod hears another at first", founding::split),
    Scenario { needs_old: true, ..slow("upgrade", "a rolling upgrade from an earlier version", upgrades::from_old) },
    quick("settings", "a sync without lookup keeps the secrets and restarts pods one by one", upgrades::settings),
    slow("scale", "1, 3, 5, 3 and again 5 replicas", members::scale),
    slow("scale-by-sync", "from 3 replicas to 1, without lookup", members::scale_by_sync),
    slow("scale-by-hand", "fewer replicas by kubectl, without Helm's Job", members::scale_by_hand),
    slow("certificates", "the certificates between nodes are renewed", upgrades::certificates),
    slow("cluster-secret", "a release changes from certificates to a cluster secret", upgrades::to_cluster_secret),
    slow("out-of-memory", "the kernel kills the leader for its memory", limits::out_of_memory),
    slow("full-disk", "the volume of a pod runs full", limits::full_disk),
];

const fn slow(name: &'static str, about: &'static str, run: fn(&mut Stage) -> Result<()>) -> Scenario {
    Scenario { name, about, quick: false, needs_old: false, run }
}

const fn quick(name: &'static str, about: &'static str, run: fn(&mut Stage) -> Result<()>) -> Scenario {
    Scenario { quick: true, ..slow(name, about, run) }
}

/// Runs the scenario that a setup names, on the machine on which this program is.
pub(super) fn perform(setup: Setup) -> Result<()> {
    let scenario = ALL.iter().find(|scenario| scenario.name == setup.scenario).context("no such scenario")?;
    let mut stage = Stage::new(setup)?;
    (scenario.run)(&mut stage)
}
