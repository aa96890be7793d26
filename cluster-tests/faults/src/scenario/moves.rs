//! S35: queues move between groups while they are used.

mod backlog;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rand::seq::IteratorRandom;

use super::{Scenario, bounds, letters};
use crate::{
    api::{Api, groups::Move},
    host::Need,
    plan::Plan,
    stage::Stage,
};

pub(super) const BACKLOG: Scenario =
    Scenario::new("S35-backlog", "a queue with a large backlog moves", Need::Processes, backlog::run).with_defaults();
pub(super) const KILLS: Scenario = Scenario {
    plan,
    ..Scenario::new("S35-kill", "queues move while leaders are killed", Need::Processes, kills).quick()
};

/// How long a large backlog, or many queues, may take to move.
const APPLY_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a few short queues may take to move, with a failover and repeated attempts.
pub(super) const ROUND_TIMEOUT: Duration = Duration::from_secs(30);

/// Orders the moves, and waits until each queue is in its new group.
pub(super) fn apply(stage: &mut Stage, moves: &[Move]) -> Result<()> {
    let (api, begun) = (stage.world.api(1), Instant::now());
    moves.iter().try_for_each(|one| api.order_move(one))?;
    wait_for(stage, &api, moves, APPLY_TIMEOUT)?;
    println!("   queues moved: {} in {:.1?}", moves.len(), begun.elapsed());
    Ok(())
}

/// Waits until each queue is in its new group.
pub(super) fn wait_for(stage: &mut Stage, api: &Api, moves: &[Move], timeout: Duration) -> Result<()> {
    let is_missing = |one: &&Move| api.group_of(&one.name).ok() != Some(one.to);
    let is_done = stage.wait(timeout, |_| {
        api.pending_moves().is_ok_and(|pending| pending.is_empty()) && !moves.iter().any(|one| is_missing(&one))
    });
    ensure!(is_done, "not moved: {:?}; pending: {:?}", moves.iter().find(is_missing), api.pending_moves());
    Ok(())
}

/// Makes the plan: a queue that dead-letters, its target, and the usual queues.
fn plan() -> Plan {
    let mut plan = letters::letters();
    plan.queues.extend(Plan::standard().queues);
    plan
}

fn kills(stage: &mut Stage) -> Result<()> {
    let (queues, mut moved, mut interrupted) = (stage.plan.queues.clone(), 0, 0);
    for queue in queues.iter().cycle() {
        // A queue that has just paused for its move may have to wait for an election too.
        let bound = bounds::MOVE + bounds::KILL;
        stage.fault(format!("the leader of {} is killed while queues move", queue.name), bound, |stage| {
            let victim = stage.leader_of(&queue.name)?;
            let api = stage.world.api(stage.world.others(&[victim])[0]);
            let moves = order_round(stage, &api)?;
            stage.world.kill(&[victim])?;
            interrupted += api.pending_moves()?.len();
            wait_for(stage, &api, &moves, ROUND_TIMEOUT)?;
            moved += moves.len() + keep_moving(stage, &api)?;
            stage.world.start(&[victim])?;
            moved += keep_moving(stage, &api)?;
            stage.world.wait_ready(&[victim], ROUND_TIMEOUT)?;
            moved += keep_moving(stage, &api)?;
            Ok(())
        })?;
        if !stage.goes_on() {
            break;
        }
    }
    println!("   queues moved: {moved}, of which {interrupted} were pending after a kill");
    Ok(())
}

/// Moves all queues again and again for a short time. Returns the number of moves.
fn keep_moving(stage: &mut Stage, api: &Api) -> Result<usize> {
    let (until, mut count) = (Instant::now() + stage.random_ms(300, 900), 0);
    while count == 0 || Instant::now() < until {
        let moves = order_round(stage, api)?;
        wait_for(stage, api, &moves, ROUND_TIMEOUT)?;
        count += moves.len();
    }
    Ok(count)
}

/// Orders each queue to a random other group.
pub(super) fn order_round(stage: &mut Stage, api: &Api) -> Result<Vec<Move>> {
    let (groups, mut moves) = (api.shards()?, Vec::new());
    for queue in &stage.plan.queues {
        let from = api.group_of(&queue.name)?;
        let to = groups.iter().map(|group| group.id).filter(|id| *id != from).choose(&mut stage.rng);
        moves.push(Move { name: queue.name.clone(), to: to.context("there is only one group")? });
    }
    // In reverse, so that a kill finds the first queues, which have the dead letters, in the middle of their moves.
    moves.iter().rev().try_for_each(|one| api.order_move(one))?;
    Ok(moves)
}
