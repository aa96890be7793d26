//! S34-grow: one node grows to three and to seven under load, is rebalanced, and shrinks back to one.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::{Scenario, bounds, moves};
use crate::{
    check::shares::Shares,
    host::Need,
    numbered::{self, BODY_BYTES, Expected},
    plan::Plan,
    stage::Stage,
};

pub(super) const GROW: Scenario = Scenario {
    nodes: NODES,
    joiners: NODES - 1,
    plan: || Plan::on_nodes(NODES),
    ..Scenario::new("S34-grow", "one node grows to three and seven, and shrinks back", Need::Processes, grow_and_shrink)
};

const NODES: usize = 7;
/// The queues with a backlog: two for each group where nodes have eight groups, which is the most.
const QUEUES: usize = 16 * NODES;
/// The backlog of each. Unit: messages.
const BACKLOG: usize = 256;
/// How long nodes may take to join or leave. Replicas move one at a time.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(300);
/// How long leaders may take to spread, and statistics to follow a change.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(60);

fn grow_and_shrink(stage: &mut Stage) -> Result<()> {
    let queues: Vec<String> = (0..QUEUES).map(|number| format!("backlog{number}")).collect();
    queues.iter().try_for_each(|queue| numbered::fill(stage.world.amqp(1), queue, BACKLOG))?;
    grow(stage, 3)?;
    grow(stage, NODES)?;
    check_shares(stage, group_shares)?;
    stage.fault("queues are rebalanced", bounds::MOVE, |stage| {
        let proposed = stage.world.api(1).proposed_moves()?;
        moves::apply(stage, &proposed)
    })?;
    check_shares(stage, queue_shares)?;
    shrink(stage, 3)?;
    shrink(stage, 1)?;
    queues.iter().try_for_each(|queue| Expected::new([BACKLOG]).drain(stage.world.amqp(1), queue))?;
    println!("   {QUEUES} backlogs of {BACKLOG} messages are complete and in order");
    Ok(())
}

/// Starts nodes until there are `count`, and waits until they have their replicas. Returns the groups that were added.
pub(super) fn grow(stage: &mut Stage, count: usize) -> Result<Vec<u32>> {
    let api = stage.world.api(1);
    let before = api.shards()?;
    stage.fault(format!("the cluster grows to size {count}"), bounds::FOLLOWER, |stage| {
        stage.world.grow_to(count)?;
        wait_until_settled(stage, count, Instant::now())
    })?;
    let ids = api.shards()?.into_iter().map(|group| group.id);
    let added: Vec<u32> = ids.filter(|id| before.iter().all(|group| group.id != *id)).collect();
    println!("   shard groups: {} before, {} added", before.len(), added.len());
    ensure!(!added.is_empty(), "no group was added for the new nodes");
    Ok(added)
}

fn shrink(stage: &mut Stage, count: usize) -> Result<()> {
    stage.fault(format!("the cluster shrinks to size {count}"), bounds::KILL, |stage| {
        let begun = Instant::now();
        stage.world.all()[count..].iter().try_for_each(|node| stage.world.api(1).decommission(*node, count < 3))?;
        wait_until_settled(stage, count, begun)?;
        stage.world.shrink_to(count)
    })
}

/// Waits until the first `count` nodes are the members, and none of them knows of a pending change.
fn wait_until_settled(stage: &mut Stage, count: usize, begun: Instant) -> Result<()> {
    let apis: Vec<_> = (1..=count).map(|node| stage.world.api(node)).collect();
    let is_settled = stage.wait(CHANGE_TIMEOUT, |_| apis.iter().all(|api| api.is_settled(count).unwrap_or(false)));
    ensure!(is_settled, "the cluster does not settle; it waits for: {}", apis[0].pending_change()?);
    println!("   size {count} is reached after {:.1?}", begun.elapsed());
    Ok(())
}

fn check_shares(stage: &mut Stage, measure: fn(&Stage) -> Result<[Shares; 2]>) -> Result<()> {
    let deadline = Instant::now() + SPREAD_TIMEOUT;
    let mut measured = measure(stage);
    while !measured.as_ref().is_ok_and(|all| all.iter().all(|one| one.check().is_none())) && Instant::now() < deadline {
        stage.work_for(Duration::from_millis(250));
        measured = measure(stage);
    }
    for shares in measured? {
        println!("   {shares}");
        stage.findings.extend(shares.check());
    }
    Ok(())
}

fn group_shares(stage: &Stage) -> Result<[Shares; 2]> {
    let (mut led, mut replicas) = (Vec::new(), Vec::new());
    for group in stage.world.api(1).shards()? {
        led.push((group.leader().context("a group has no leader")?, 1));
        replicas.extend(group.members().into_iter().map(|node| (node, 1)));
    }
    Ok([Shares::new("shard groups led", NODES, led), Shares::new("shard replicas", NODES, replicas)])
}

/// Counts the messages in the replicas that each node runs. At this size, its files would mostly be write-ahead logs.
fn queue_shares(stage: &Stage) -> Result<[Shares; 2]> {
    let api = stage.world.api(1);
    let (groups, queues) = (api.shards()?, api.queues()?);
    let total: u64 = queues.iter().map(|queue| queue.message_bytes).sum();
    ensure!(usize::try_from(total)? >= QUEUES * BACKLOG * BODY_BYTES, "the queues report only {total} bytes");
    let queues_of = |group: u32| queues.iter().filter(move |queue| queue.group == group);
    let (mut led, mut stored) = (Vec::new(), Vec::new());
    for group in groups {
        led.push((group.leader().context("a group has no leader")?, u64::try_from(queues_of(group.id).count())?));
    }
    for node in stage.world.all() {
        let held = stage.world.api(node).replicas()?.into_iter().flat_map(|replica| queues_of(replica.group));
        stored.extend(held.map(|queue| (node, queue.message_bytes)));
    }
    Ok([Shares::new("queues led", NODES, led), Shares::new("message bytes stored", NODES, stored)])
}
