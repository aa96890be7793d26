//! S13: disks that take longer for every sync, on a leader, a follower, or all nodes. One group's slow disk holds up no
//! other, and a majority with slow disks elects a leader.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::{Scenario, bounds};
use crate::{
    host::Need,
    stage::{RECOVERY_MAX, Stage},
};

pub(super) const SLOW: Scenario =
    Scenario { shimmed: true, ..Scenario::new("S13", "disks are slow", Need::Processes, slow) };
pub(super) const KILL: Scenario = Scenario {
    shimmed: true,
    ..Scenario::new("S13-kill", "all disks are slow, and a leader is killed", Need::Processes, kill)
        .with_defaults()
        .quick()
};

/// How long the disks are slow, at least and at most. Unit: milliseconds.
const TIME: (u64, u64) = (3000, 6000);
/// The time in which leaders move back to a restarted node. The bound is for one election, and a kill during such a
/// transfer causes a second one.
const REBALANCING: Duration = Duration::from_secs(7);

fn slow(stage: &mut Stage) -> Result<()> {
    while stage.goes_on() {
        let leader = stage.leader()?;
        let follower = stage.world.others(&[leader])[0];
        let all = stage.world.all();
        // Where a majority's disks are slow, each confirm takes two syncs that follow each other, and one that is under
        // way.
        for (nodes, name, bound) in [
            (vec![leader], format!("node{leader}, which leads"), bounds::SILENCE),
            (vec![follower], format!("node{follower}"), bounds::FOLLOWER),
            (all, "every node".to_owned(), bounds::SILENCE),
        ] {
            let delay = stage.random_ms(20, 200);
            let name = format!("{name} syncs {} ms longer", delay.as_millis());
            stage.fault(name, bound, |stage| {
                let before = syncs(stage, &nodes)?;
                slow_down(stage, &nodes, delay)?;
                let time = stage.random_ms(TIME.0, TIME.1);
                stage.work_for(time);
                slow_down(stage, &nodes, Duration::ZERO)?;
                ensure!(syncs(stage, &nodes)? > before, "nothing was synced");
                Ok(())
            })?;
        }
    }
    Ok(())
}

/// Kills a leader while every sync takes longer than the configured election timeouts.
fn kill(stage: &mut Stage) -> Result<()> {
    for delay in stage.rounds([400, 3000, 1000, 250].map(Duration::from_millis)) {
        let (leader, all) = (stage.leader()?, stage.world.all());
        // An election and the first confirm after it take three writes in a row, and each may wait for a sync in flight.
        // The gap may begin with one such write before the kill, and a store that begins a new log file syncs three files.
        let bound = bounds::SILENCE + delay * (6 + 2 + 3);
        let name = format!("every node syncs {} ms longer, and node{leader} is killed", delay.as_millis());
        stage.fault(name, bound, |stage| {
            // A confirm waits for a sync in flight and then its own, so the usual timeout would end every connection first.
            stage.load.extend_confirm_timeout(bound);
            slow_down(stage, &all, delay)?;
            stage.work_for(delay * 2);
            stage.world.kill(&[leader])?;
            // By then the last confirms of the old leader have arrived.
            stage.work_for(delay);
            let flowing = stage.flowing_within(RECOVERY_MAX + bound);
            slow_down(stage, &all, Duration::ZERO)?;
            flowing?;
            stage.world.restart(&[leader])
        })?;
        stage.work_for(REBALANCING);
    }
    Ok(())
}

fn slow_down(stage: &Stage, nodes: &[usize], delay: Duration) -> Result<()> {
    nodes.iter().try_for_each(|node| stage.world.shim(*node)?.slow_syncs(delay))
}

fn syncs(stage: &Stage, nodes: &[usize]) -> Result<u64> {
    nodes.iter().map(|node| stage.world.shim(*node)?.syncs()).sum()
}
