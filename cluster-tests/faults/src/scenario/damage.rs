//! S18, S19 and S20: files are damaged, cut short, gone, or replaced by an old copy, on one node while the others are well.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use rand::Rng;

use super::Scenario;
use crate::{host::Need, stage::Stage};

pub(super) const FLIPPED: Scenario =
    Scenario::new("S18", "bits of a node's files are flipped", Need::Processes, flipped).quick();
pub(super) const TORN: Scenario = Scenario::new("S19", "a node's log ends with a torn write", Need::Processes, torn);
pub(super) const WIPED: Scenario =
    Scenario::new("S20", "a node comes back with an empty disk, or with another's", Need::Processes, wiped);
pub(super) const REVERTED: Scenario =
    Scenario::new("S20-old", "a node comes back with an old copy of its data", Need::Processes, reverted);

/// How long the replacement of a disk may take: its old member has to be silent for 30 s first.
const REPLACEMENT_MAX: Duration = Duration::from_secs(120);
/// How long a damaged node may take to refuse to start, or to become ready.
const VERDICT_MAX: Duration = Duration::from_secs(20);

/// Damages a node's files. The node refuses to start, or is well: it must not go on with something else. When it
/// refused, its files are put back.
fn flipped(stage: &mut Stage) -> Result<()> {
    for kind in [".log", "MANIFEST", ".sst", "CURRENT"].into_iter().cycle() {
        if !stage.goes_on() {
            break;
        }
        let node = stage.any_node();
        stage.fault(format!("{kind} of node{node} is damaged"), None, |stage| {
            stage.world.kill(&[node])?;
            stage.world.save(node)?;
            let seed = stage.rng.random();
            if kind == "CURRENT" {
                fs::remove_file(stage.world.file(node, kind)?.context("no CURRENT")?)?;
            } else if stage.world.corrupt(node, kind, seed).is_err() {
                // So early in a run there may be no such file.
                return stage.world.restart(&[node]);
            }
            come_back(stage, node)
        })?;
    }
    Ok(())
}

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
    for bytes in [1, 512, 4096].into_iter().cycle() {
        if !stage.goes_on() {
            break;
        }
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
            let is_set_aside = |stage: &Stage| set_aside(stage, node).is_some();
            ensure!(stage.wait(VERDICT_MAX, is_set_aside), "node{node} goes on with an old copy");
            let all = stage.world.all();
            let is_back =
                |stage: &Stage| all.iter().all(|n| stage.world.api(*n).is_settled(all.len()).unwrap_or(false));
            ensure!(stage.wait(REPLACEMENT_MAX, is_back), "node{node} does not come back as a new member");
            Ok(fs::remove_dir_all(set_aside(stage, node).context("the old copy is not kept")?)?)
        })?;
        restarts_others = !restarts_others;
    }
    Ok(())
}

/// Returns the path of a store that a node has set aside.
fn set_aside(stage: &Stage, node: usize) -> Option<PathBuf> {
    let mut entries = fs::read_dir(stage.world.data_dir(node)).ok()?.flatten();
    Some(entries.find(|entry| entry.file_name().to_string_lossy().starts_with("store.damaged"))?.path())
}
