//! S18, S19 and S20: files are damaged, cut short, gone, or replaced by an old copy, on one node while the others are well.
//! The other part of S18 is [`disk_sweep`].

use std::time::Duration;

use anyhow::{Result, ensure};
use rand::RngExt;

use super::Scenario;
use crate::{
    disk_sweep::{self, Family, Harm, Kind},
    host::Need,
    stage::Stage,
};

pub(super) const UNDER_LOAD: Scenario = Scenario {
    variables: &[disk_sweep::QUICK_REPLACEMENT],
    ..Scenario::new("S18-load", "a node's files are damaged, and it recovers by itself", Need::Processes, under_load)
};
pub(super) const TORN: Scenario = Scenario::new("S19", "a node's log ends with a torn write", Need::Processes, torn);
pub(super) const WIPED: Scenario =
    Scenario::new("S20", "a node comes back with an empty disk, or with another's", Need::Processes, wiped);
pub(super) const REVERTED: Scenario =
    Scenario::new("S20-old", "a node comes back with an old copy of its data", Need::Processes, reverted);

/// How long the replacement of a disk may take: its old member has to be silent for 30 s first.
const REPLACEMENT_MAX: Duration = Duration::from_secs(120);
/// How long a node with the wrong data may take to refuse it, or to become ready.
const VERDICT_MAX: Duration = Duration::from_secs(20);

/// The damage of each round of `S18-load`, to files that a node has from its first restart on.
const ROUNDS: [(Kind, Harm); 4] = [
    (Kind::Wal, Harm::Flip),
    (Kind::Manifest, Harm::Truncate),
    (Kind::Table(Family::Default), Harm::Zero),
    (Kind::Current, Harm::Delete),
];

/// Damages a node's files while clients work. The node has to come back by itself, with whole replicas.
fn under_load(stage: &mut Stage) -> Result<()> {
    for (kind, harm) in stage.rounds(ROUNDS) {
        let node = stage.any_node();
        stage.fault(format!("node{node} restarts, and so writes tables"), None, |stage| {
            stage.world.kill(&[node])?;
            stage.world.restart(&[node])
        })?;
        stage.fault(format!("{kind} of node{node} is damaged: {harm}"), None, |stage| {
            stage.world.kill(&[node])?;
            harm.apply(&mut stage.world, node, kind, &[], &mut stage.rng)?;
            stage.world.start(&[node])?;
            disk_sweep::wait_until_whole(&stage.world, node)?;
            stage.world.forget_recoveries(node)
        })?;
    }
    Ok(())
}

/// Starts a node with an empty disk. Its files are put back unless it becomes ready.
fn come_back(stage: &mut Stage, node: usize) -> Result<()> {
    stage.world.start(&[node])?;
    stage.wait(VERDICT_MAX, |stage| !stage.world.is_running(node) || stage.world.api(node).is_ready());
    if stage.world.api(node).is_ready() {
        return Ok(());
    }
    if stage.world.is_running(node) {
        stage.world.kill(&[node])?;
    }
    stage.world.put_back(node)?;
    stage.world.restart(&[node])
}

/// Adds noise behind the end of a node's log, as a crash in the middle of a write leaves it.
fn torn(stage: &mut Stage) -> Result<()> {
    for bytes in stage.rounds([1, 512, 4096]) {
        let node = stage.any_node();
        stage.fault(format!("{bytes} torn bytes are behind node{node}'s log"), None, |stage| {
            stage.world.kill(&[node])?;
            let seed = stage.rng.random();
            stage.world.tear(node, ".log", bytes, seed)?;
            stage.world.restart(&[node])
        })?;
    }
    Ok(())
}

fn wiped(stage: &mut Stage) -> Result<()> {
    while stage.goes_on() {
        let node = stage.any_node();
        stage.fault(format!("node{node}'s disk is empty"), None, |stage| {
            stage.world.kill(&[node])?;
            stage.world.save(node)?;
            stage.world.wipe(node)?;
            come_back(stage, node)
        })?;
        let others = stage.world.others(&[node]);
        let (one, other) = (others[0], others[1]);
        stage.fault(format!("node{one} has node{other}'s disk"), None, |stage| {
            stage.world.kill(&[one, other])?;
            stage.world.save(one)?;
            stage.world.exchange(one, other)?;
            stage.world.start(&[one])?;
            stage.wait(VERDICT_MAX, |stage| !stage.world.is_running(one) || stage.world.api(one).is_ready());
            if stage.world.is_running(one) {
                stage.world.kill(&[one])?;
            }
            stage.world.exchange(one, other)?;
            stage.world.restart(&[one, other])
        })?;
    }
    Ok(())
}

/// Puts an old copy of a node's data back. The node has to set it aside and return as a new member by itself. Every other
/// time the other nodes are restarted first, so that no leader remembers what the node has acknowledged.
fn reverted(stage: &mut Stage) -> Result<()> {
    let mut restarts_others = false;
    while stage.goes_on() {
        let node = stage.any_node();
        stage.fault(format!("node{node} is stopped for a backup"), None, |stage| {
            stage.world.stop(node)?;
            stage.world.save(node)?;
            stage.world.restart(&[node])
        })?;
        stage.work_for(Duration::from_secs(3));
        stage.fault(format!("node{node} has its backup again"), None, |stage| {
            stage.world.kill(&[node])?;
            stage.world.put_back(node)?;
            if restarts_others {
                let others = stage.world.others(&[node]);
                others.iter().try_for_each(|other| stage.world.stop(*other))?;
                stage.world.restart(&others)?;
            }
            stage.world.start(&[node])?;
            let is_set_aside = |stage: &Stage| !stage.world.stores_set_aside(node).is_empty();
            ensure!(stage.wait(VERDICT_MAX, is_set_aside), "node{node} goes on with an old copy");
            let all = stage.world.all();
            let is_back =
                |stage: &Stage| all.iter().all(|n| stage.world.api(*n).is_settled(all.len()).unwrap_or(false));
            ensure!(stage.wait(REPLACEMENT_MAX, is_back), "node{node} does not come back as a new member");
            ensure!(is_set_aside(stage), "the old copy is not kept");
            stage.world.forget_recoveries(node)
        })?;
        restarts_others = !restarts_others;
    }
    Ok(())
}
