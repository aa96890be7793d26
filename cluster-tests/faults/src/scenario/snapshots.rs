//! S17: a node is away until the others have thrown away the log that it needs, and gets snapshots while clients work.
//! The leader that sends one is killed meanwhile, and the node is cut off again in the middle.

use std::time::Duration;

use anyhow::{Result, ensure};
use rand::RngExt;

use super::{Scenario, bounds};
use crate::{
    host::Need,
    plan::{ConsumerPlan, Plan, PublisherPlan, QueuePlan},
    stage::Stage,
};

pub(super) const SNAPSHOTS: Scenario = Scenario {
    plan: busy,
    settings: SETTINGS,
    ..Scenario::new("S17", "a node gets snapshots under load", Need::Network, snapshots).quick()
};

/// The metric that counts how often a node got the state of another's replica.
const INSTALLED: &str = "quorate_replication_snapshots_installed_total";
/// Settings for a small store, and for a log that is soon too short for a node that is away.
const SETTINGS: &str = "memory_mb = 32\ncheckpoint_entries = 1000\nlag_entries_max = 2000\n";
/// By how many entries a node must be behind so that the log does not have the next one any more: those that are kept,
/// and those that are written until a purge is worth it. Unit: entries.
const BEHIND: u64 = 6000;
/// A busy machine makes fewer and larger entries, so the wait for [`BEHIND`] only needs progress: this many in [`STEP_MAX`].
const STEP: u64 = 500;
const STEP_MAX: Duration = Duration::from_secs(60);
/// How long a node that is reachable again may take to get a snapshot.
const LEVEL_MAX: Duration = Duration::from_secs(60);

/// Makes the plan: much is published, so that a log that is bounded by its bytes is soon cut; a part of it waits until
/// the end, so that snapshots are not small.
fn busy() -> Plan {
    let publisher = PublisherPlan { rate: 500, size: 16 * 1024, priority: None };
    let consumer = ConsumerPlan { prefetch: 200, ..ConsumerPlan::default() };
    let worked = QueuePlan { publishers: vec![publisher; 3], ..QueuePlan::new("worked") };
    let waiting = PublisherPlan { rate: 400, size: 200, priority: None };
    let kept = QueuePlan {
        publishers: vec![waiting; 2],
        late_consumers: vec![ConsumerPlan { prefetch: 500, ..ConsumerPlan::default() }; 3],
        ..QueuePlan::new("kept")
    };
    Plan { queues: vec![worked.consumer(consumer).consumer(consumer), kept], ..Plan::default() }
}

fn snapshots(stage: &mut Stage) -> Result<()> {
    // A short run has one of them, by its seed.
    let mut disturbance: usize = stage.rng.random_range(0..3);
    loop {
        let leader = stage.leader_of("worked")?;
        let late = stage.world.others(&[leader])[0];
        let name = ["", ", and is cut off meanwhile", ", and the leader is killed meanwhile"][disturbance % 3];
        stage.fault(format!("node{late} needs a snapshot{name}"), bounds::SILENCE, |stage| {
            let others = stage.world.others(&[late]);
            stage.world.partition(&[late], &others)?;
            let needed = applied(stage, late)?;
            for step in 1..=BEHIND / STEP {
                let is_done = |stage: &Stage| applied(stage, leader).is_ok_and(|index| index > needed + step * STEP);
                ensure!(stage.wait(STEP_MAX, is_done), "too little is published");
            }
            let before = stage.world.api(late).metric(INSTALLED)?;
            stage.world.heal()?;
            match disturbance % 3 {
                1 => {
                    let begun = stage.random_ms(50, 400);
                    stage.work_for(begun);
                    stage.world.partition(&[late], &others)?;
                    stage.work_for(Duration::from_secs(2));
                    stage.world.heal()?;
                }
                2 => {
                    let begun = stage.random_ms(50, 400);
                    stage.work_for(begun);
                    stage.world.kill(&[leader])?;
                    stage.world.restart(&[leader])?;
                }
                _ => {}
            }
            let has = |stage: &Stage| stage.world.api(late).metric(INSTALLED).is_ok_and(|now| now > before);
            ensure!(stage.wait(LEVEL_MAX, has), "node{late} got no snapshot");
            Ok(())
        })?;
        disturbance += 1;
        if !stage.goes_on() {
            break;
        }
    }
    stage.load.start_late()
}

/// The highest log index that a node has applied in any group.
fn applied(stage: &Stage, node: usize) -> Result<u64> {
    let replicas = stage.world.api(node).replicas()?;
    Ok(replicas.iter().map(|replica| replica.applied).max().unwrap_or_default())
}
