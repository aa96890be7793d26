//! S37: two or three nodes are lost for good under load, and the others recover. Each group has a queue of its own.

mod clients;

use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use rand::seq::IndexedRandom;
use types::FieldTable;

use self::clients::{Confirm, Publisher, Publishers};
use super::{Scenario, bounds};
use crate::{
    amqp::Client,
    api::groups::{Group, Move},
    host::Need,
    plan::Plan,
    stage::{RECOVERY_MAX, Stage},
};

pub(super) const FIVE: Scenario = Scenario {
    nodes: 5,
    plan: Plan::default,
    variables: &[("QUORATE_CLUSTER_SHARDS", "7"), ("QUORATE_CLUSTER_REPLACE_AFTER_MS", "3000")],
    ..Scenario::new("S37-five", "two or three nodes are lost for good", Need::Processes, run)
};
pub(super) const SEVEN: Scenario = Scenario { id: "S37-seven", nodes: 7, ..FIVE };

/// How long the copying of replicas may take, one group at a time.
const CHANGE_MAX: Duration = Duration::from_secs(180);

/// The times of one disaster.
struct Times {
    /// Every replica had the messages that were confirmed before this.
    replicated: Instant,
    lost: Instant,
    recovered: Instant,
}

fn run(stage: &mut Stage) -> Result<()> {
    loop {
        for count in [2, 3] {
            let lost: Vec<usize> = stage.world.all().sample(&mut stage.rng, count).copied().collect();
            disaster(stage, &lost).with_context(|| format!("after the loss of nodes {lost:?}"))?;
            replace(stage, &lost)?;
        }
        if !stage.goes_on() {
            return Ok(());
        }
    }
}

fn disaster(stage: &mut Stage, lost: &[usize]) -> Result<()> {
    let survivors = stage.world.others(lost);
    let groups = place_queues(stage)?;
    let nodes = survivors.iter().cycle().map(|node| stage.world.amqp(*node));
    let publishers = Publishers::start(nodes.zip(groups.iter().map(queue_of)));
    let times = lose_and_recover(stage, lost);
    let publishers = publishers.finish()?;
    let times = times?;
    let mut summary = BTreeMap::<usize, (usize, usize)>::new();
    for (group, publisher) in groups.iter().zip(&publishers) {
        let replicas = group.members().iter().filter(|node| survivors.contains(node)).count();
        let missing = check(stage, publisher, replicas, &times).with_context(|| format!("{group:?}"))?;
        let sums = summary.entry(replicas).or_default();
        *sums = (sums.0 + publisher.confirmed.len(), sums.1 + missing);
    }
    let took = times.recovered - times.lost;
    println!("   without {lost:?}: recovered in {took:.1?}; (confirmed, lost) by surviving replicas: {summary:?}");
    Ok(())
}

fn queue_of(group: &Group) -> String {
    format!("group{}", group.id)
}

fn place_queues(stage: &mut Stage) -> Result<Vec<Group>> {
    settle(stage, &stage.world.all())?;
    let (api, mut client) = (stage.world.api(1), Client::open(stage.world.amqp(1), "declarer")?);
    for group in api.shards()? {
        client.declare(&queue_of(&group), FieldTable::default(), false)?;
        api.order_move(&Move { name: queue_of(&group), to: group.id })?;
    }
    client.close()?;
    ensure!(stage.wait(CHANGE_MAX, |_| api.pending_moves().is_ok_and(|moves| moves.is_empty())), "queues do not move");
    api.shards()
}

fn lose_and_recover(stage: &mut Stage, lost: &[usize]) -> Result<Times> {
    let survivors = stage.world.others(lost);
    stage.work_for(Duration::from_secs(2));
    let replicated = Instant::now();
    wait_for_replicas(stage)?;
    stage.world.kill(lost)?;
    let lost_at = Instant::now();
    let api = stage.world.api(*survivors.choose(&mut stage.rng).context("no node survives")?);
    // It is refused until the nodes have been silent for long enough.
    stage.work_for(Duration::from_secs(3));
    while let Err(error) = api.recover(lost) {
        ensure!(lost_at.elapsed() < 3 * RECOVERY_MAX, error);
        thread::sleep(Duration::from_millis(200));
    }
    let recovered = Instant::now();
    if api.staying()? > survivors.len() {
        // No group has lost its majority.
        lost.iter().try_for_each(|node| api.order(*node, "forget"))?;
        settle(stage, &survivors)?;
    }
    // They return with their disks, and have a majority of some old groups among themselves.
    stage.world.start(lost)?;
    stage.work_for(Duration::from_secs(2));
    settle(stage, &survivors)?;
    for group in api.shards()? {
        ensure!(group.members().len() == survivors.len().min(3), "{group:?} is not replicated again");
    }
    ensure!(!lost.iter().any(|node| stage.world.api(*node).is_ready()), "a lost node serves clients");
    Ok(Times { replicated, lost: lost_at, recovered })
}

/// Waits until each replica has applied what any has applied now.
fn wait_for_replicas(stage: &mut Stage) -> Result<()> {
    let mut applied = BTreeMap::new();
    for node in stage.world.all() {
        for replica in stage.world.api(node).replicas()? {
            let highest = applied.entry(replica.group).or_default();
            *highest = replica.applied.max(*highest);
        }
    }
    for node in stage.world.all() {
        let api = stage.world.api(node);
        let has_all = |_: &Stage| {
            api.replicas().is_ok_and(|all| all.iter().all(|one| Some(&one.applied) >= applied.get(&one.group)))
        };
        ensure!(stage.wait(RECOVERY_MAX, has_all), "node{node} lags");
    }
    Ok(())
}

/// Drains a queue of which so many replicas have survived. Returns the number of confirmed messages that are gone.
fn check(stage: &Stage, publisher: &Publisher, replicas: usize, times: &Times) -> Result<usize> {
    let delivered = publisher.drain()?;
    ensure!(delivered.is_sorted_by(|one, next| one < next), "messages are repeated or out of order");
    ensure!(
        publisher.confirmed.iter().any(|one| one.sent > times.recovered),
        "nothing is confirmed after the recovery"
    );
    let (missing, kept): (Vec<&Confirm>, Vec<&Confirm>) =
        publisher.confirmed.iter().partition(|one| delivered.binary_search(&one.number).is_err());
    for one in &missing {
        // A replica has a prefix of the log.
        let has_copy = one.at < times.replicated || kept.iter().any(|later| later.at > one.at && later.at < times.lost);
        let is_excused = one.sent < times.lost && (replicas == 0 || (replicas == 1 && !has_copy));
        ensure!(is_excused, "message {} is lost, with {replicas} surviving replicas", one.number);
    }
    if replicas > 1 {
        ensure!(publisher.errors.is_empty(), "a group with a majority failed its publisher: {:?}", publisher.errors);
        let gap = publisher.confirmed.iter().map(|one| one.at - one.sent).max().unwrap_or_default();
        ensure!(!stage.is_timed || gap < bounds::SILENCE, "a group with a majority confirmed nothing for {gap:?}");
    }
    Ok(missing.len())
}

fn replace(stage: &mut Stage, lost: &[usize]) -> Result<()> {
    stage.world.kill(lost)?;
    lost.iter().try_for_each(|node| stage.world.wipe(*node))?;
    stage.world.start(lost)?;
    settle(stage, &stage.world.all())
}

fn settle(stage: &mut Stage, members: &[usize]) -> Result<()> {
    let is_settled =
        |stage: &Stage| members.iter().all(|node| stage.world.api(*node).is_settled(members.len()).unwrap_or(false));
    ensure!(
        stage.wait(CHANGE_MAX, is_settled),
        "the cluster waits for: {:?}",
        stage.world.api(members[0]).pending_change()
    );
    Ok(())
}
