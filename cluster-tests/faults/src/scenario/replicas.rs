//! S34-five: queues with five replicas, and the metadata, survive the loss of two of five nodes.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::seq::IndexedRandom;
use types::{FieldTable, FieldValue};

use super::{Scenario, bounds};
use crate::{
    amqp::{Client, table},
    host::Need,
    plan::Plan,
    stage::{RECOVERY_MAX, Stage},
    steady,
};

pub(super) const FIVE: Scenario = Scenario {
    nodes: NODES,
    plan,
    ..Scenario::new("S34-five", "kill -9 of two of five replicas at once", Need::Processes, kill_pairs)
};

const NODES: usize = 5;
const GROUP_SIZE: &str = "x-quorum-initial-group-size";

fn plan() -> Plan {
    let mut plan = Plan::on_nodes(NODES);
    plan.queues.iter_mut().for_each(|queue| queue.arguments.push((GROUP_SIZE, FieldValue::I64(5))));
    plan
}

fn kill_pairs(stage: &mut Stage) -> Result<()> {
    steady::wait(RECOVERY_MAX, Duration::ZERO, || ensure_five_replicas(stage))?;
    for queue in stage.plan.queues.clone() {
        stage.fault(format!("the leaders of {} and the metadata are killed", queue.name), bounds::KILL, |stage| {
            let victims = choose_victims(stage, &queue.name)?;
            stage.world.kill(&victims)?;
            let survivors = stage.world.others(&victims);
            let five = declare(stage, &survivors, &table(GROUP_SIZE, FieldValue::I64(5)))?;
            // Longer than the bound, so that it is not the restart that ends a gap.
            stage.work_for(bounds::KILL);
            stage.flowing()?;
            let three = declare(stage, &survivors, &FieldTable::default())?;
            println!(
                "   without nodes {victims:?}, a new queue confirms within {five:.0?} (five replicas, at once) \
                 and {three:.0?} (three replicas, after the failover)"
            );
            stage.world.restart(&victims)
        })?;
    }
    Ok(())
}

fn ensure_five_replicas(stage: &Stage) -> Result<()> {
    let api = stage.world.api(1);
    let ids = stage.plan.queues.iter().map(|queue| api.group_of(&queue.name)).collect::<Result<Vec<_>>>()?;
    for group in api.shards()?.into_iter().filter(|group| ids.contains(&group.id)).chain([api.metadata_group()?]) {
        ensure!(group.members().len() == NODES, "{group:?} does not have five replicas");
    }
    Ok(())
}

/// Returns the leaders of the queue and of the metadata. If one node leads both, the second is any other node.
fn choose_victims(stage: &mut Stage, queue: &str) -> Result<[usize; 2]> {
    let deadline = Instant::now() + RECOVERY_MAX;
    loop {
        let leader = stage.leader_of(queue)?;
        let other = *stage.world.others(&[leader]).choose(&mut stage.rng).context("there is only one node")?;
        if let Some(metadata) = stage.world.api(leader).metadata_group()?.leader() {
            return Ok([leader, if metadata == leader { other } else { metadata }]);
        }
        ensure!(Instant::now() < deadline, "the metadata has no leader");
        stage.work_for(Duration::from_millis(50));
    }
}

/// Declares, uses and deletes a queue through each node. Returns the longest time until a confirm.
fn declare(stage: &Stage, nodes: &[usize], arguments: &FieldTable) -> Result<Duration> {
    let through = |node: usize| -> Result<Duration> {
        let (queue, begun) = (format!("declared{node}"), Instant::now());
        let mut client = Client::open(stage.world.amqp(node), &queue)?;
        client.declare(&queue, arguments.clone(), false)?;
        client.confirm_select()?;
        client.publish(&queue, true, None, b"first")?;
        client.wait_for_confirm()?;
        let elapsed = begun.elapsed();
        client.delete(&queue)?;
        client.close().map(|()| elapsed)
    };
    nodes.iter().try_fold(Duration::ZERO, |longest, node| {
        Ok(longest.max(through(*node).with_context(|| format!("a new queue with {arguments:?} at node{node}"))?))
    })
}
