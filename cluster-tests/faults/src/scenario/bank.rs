//! S40: a bank processes every message exactly once, while nodes fail, its queues move and backups are taken.

use anyhow::{Context, Result};
use rand::seq::IndexedRandom;
use test_streams::bank::QUEUES;

use super::{Scenario, moves};
use crate::{
    api::groups::Move,
    bank::Bank,
    host::Need,
    plan::{ConsumerPlan, Plan, PublisherPlan, QueuePlan},
    stage::Stage,
};

pub(super) const KILL: Scenario =
    Scenario { plan, ..Scenario::new("S40-kill", "a bank whose nodes are killed", Need::Processes, kills).quick() };
pub(super) const PAUSE: Scenario =
    Scenario { plan, ..Scenario::new("S40-pause", "a bank whose nodes are paused", Need::Processes, pauses) };
pub(super) const PARTITION: Scenario =
    Scenario { plan, ..Scenario::new("S40-partition", "a bank whose nodes are cut off", Need::Network, partitions) };
pub(super) const ALL: Scenario = Scenario {
    plan,
    ..Scenario::new("S40-all", "a bank whose nodes are all killed at once", Need::Processes, kill_all)
};

/// The number of queues that are ordered to move just before each fault.
const MOVES: usize = 2;

/// Makes the plan of a bystander, which uses no transactions.
fn plan() -> Plan {
    let mut queue = QueuePlan::new("bystander").consumer(ConsumerPlan::default());
    queue.publishers.fill(PublisherPlan { rate: 10, ..PublisherPlan::default() });
    Plan { queues: vec![queue], ..Plan::default() }
}

fn kills(stage: &mut Stage) -> Result<()> {
    run(stage, "is killed", |stage, bank, node| {
        stage.world.kill(&[node])?;
        bank.wait_for_progress(stage)?;
        // The transactions of the killed node are still prepared.
        bank.back_up(&stage.world.api(stage.world.others(&[node])[0]))?;
        stage.world.restart(&[node])
    })
}

fn pauses(stage: &mut Stage) -> Result<()> {
    run(stage, "is paused", |stage, bank, node| {
        stage.world.pause(&[node])?;
        work_without(stage, bank, node)?;
        stage.world.resume(&[node])
    })
}

fn partitions(stage: &mut Stage) -> Result<()> {
    run(stage, "is cut off from the others", |stage, bank, node| {
        stage.world.partition(&[node], &stage.world.others(&[node]))?;
        work_without(stage, bank, node)?;
        stage.world.heal()
    })
}

fn kill_all(stage: &mut Stage) -> Result<()> {
    run(stage, "is killed with all others", |stage, bank, node| {
        let all = stage.world.all();
        stage.world.kill(&all)?;
        stage.world.restart(&all)?;
        bank.wait_for_progress(stage)?;
        bank.back_up(&stage.world.api(node))
    })
}

/// Lets the other nodes work and take a backup. The node may return before or after they resolve its transactions.
fn work_without(stage: &mut Stage, bank: &mut Bank, node: usize) -> Result<()> {
    let away = stage.random_ms(2_000, 14_000);
    stage.work_for(away);
    bank.wait_for_progress(stage)?;
    bank.back_up(&stage.world.api(stage.world.others(&[node])[0]))
}

/// Makes a fault on one node, and ends it.
type Fault = fn(&mut Stage, &mut Bank, usize) -> Result<()>;

fn run(stage: &mut Stage, what: &str, fault: Fault) -> Result<()> {
    let mut bank = Bank::start(stage)?;
    let mut done = round(stage, &mut bank, what, fault);
    while done.is_ok() && stage.goes_on() {
        done = round(stage, &mut bank, what, fault);
    }
    // The ledger is checked after a failure too, since it may explain it.
    let finished = bank.finish(stage);
    done.and(finished)
}

fn round(stage: &mut Stage, bank: &mut Bank, what: &str, fault: Fault) -> Result<()> {
    let node = stage.any_node();
    stage.fault(format!("node{node} {what}"), None, |stage| {
        let api = stage.world.api(node);
        let mut ordered = Vec::new();
        for queue in QUEUES.sample(&mut stage.rng, MOVES) {
            let from = api.group_of(queue.name)?;
            let others: Vec<u32> = api.shards()?.iter().map(|group| group.id).filter(|id| *id != from).collect();
            let to = *others.choose(&mut stage.rng).context("there is only one group")?;
            ordered.push(Move { name: queue.name.to_owned(), to });
        }
        ordered.iter().try_for_each(|one| api.order_move(one))?;
        fault(stage, bank, node)?;
        moves::wait_for(stage, &api, &ordered, moves::ROUND_TIMEOUT)
    })?;
    bank.wait_for_progress(stage)
}
