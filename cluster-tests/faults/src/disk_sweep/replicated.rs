//! The cells in which one of three nodes is damaged. No message may be lost or changed, and the victim must get whole
//! replicas again by itself.

use anyhow::{Context, Result, ensure};
use rand::{RngExt, rngs::StdRng};

use super::{
    Harm, Kind,
    cell::{Damage, Role, State},
    rig::{self, Rig},
    wait::{eventually, require},
};
use crate::{api::disks::DiskReport, world::World};

pub(super) fn run(rig: &mut Rig, Damage { kind, harm, state }: Damage, role: Role, rng: &mut StdRng) -> Result<()> {
    let victim = rng.random_range(1..=3);
    let healthy = victim % 3 + 1;
    eventually(|| rig.lead(if role == Role::Leader { victim } else { healthy }))?;
    rig.fill_wal()?;
    if state == State::Stopped {
        rig.world.kill(&[victim])?;
    }
    rig.damage(victim, kind, harm, rng)?;
    if state == State::Stopped {
        rig.world.start(&[victim])?;
    }
    if role == Role::Leader {
        read_through(rig, victim).context("reading through the damaged leader")?;
    }
    rig.stock.publish(rig.world.amqp(healthy), 1).context("publishing after the damage")?;
    if state == State::Running {
        recover(rig, victim).context("while it runs")?;
        if harm == Harm::Eio && kind.is_scrubbed() {
            rig.check_failed_reads(victim, "scrub")?;
        }
        ensure!(kind != Kind::Blob || !rig.world.has_found_damage(victim), "the bodies are not repaired in place");
        // Some files are read only at a start, and caches may have hidden the damage.
        rig.world.kill(&[victim])?;
        rig.world.start(&[victim])?;
    }
    recover(rig, victim).context("after its start")?;
    prove_whole(rig, victim)?;
    if harm == Harm::Eio && kind.is_data() {
        rig.check_failed_reads(victim, "start")?;
    }
    ensure!(
        !kind.is_harmless(harm) || !rig.world.has_found_damage(victim),
        "the store is set aside for a harmless file"
    );
    Ok(())
}

/// Makes a node lead, and reads all messages through it. It may restart meanwhile.
pub(super) fn read_through(rig: &Rig, node: usize) -> Result<()> {
    eventually(|| {
        require_running(&rig.world, node)?;
        rig.lead(node)?;
        rig.stock.read_all(&rig.world, node)
    })
}

/// Waits until a node is whole, and notes what that took.
pub(super) fn recover(rig: &mut Rig, node: usize) -> Result<()> {
    wait_until_whole(&rig.world, node)?;
    let repaired = eventually(|| Ok(rig.world.api(node).disks()?.of(node)?.repaired))?;
    let stores = rig.world.stores_set_aside(node).len();
    rig.notes.push(format!("node{node} has repaired {repaired} and set aside {stores}"));
    Ok(())
}

/// Waits until a node is a full member, and a scrub has left nothing unrepaired on it.
pub(crate) fn wait_until_whole(world: &World, node: usize) -> Result<()> {
    eventually(|| check_whole(world, node)).map(drop)
}

fn check_whole(world: &World, node: usize) -> Result<DiskReport> {
    check_members(world)?;
    let disks = rig::scrub(world, node)?;
    require(disks.lost.is_empty(), || format!("messages are reported lost: {:?}", disks.lost))?;
    let report = disks.of(node)?;
    ensure!(report.unrepaired == 0, "node{node} has unrepaired entries: {report:?}");
    ensure!(!world.is_marked_damaged(node), "node{node} is marked as damaged");
    check_members(world)?;
    Ok(report.clone())
}

/// Checks that all nodes are ready, and vote in all groups.
fn check_members(world: &World) -> Result<()> {
    let all = world.all();
    all.iter().try_for_each(|node| require_running(world, *node))?;
    for node in &all {
        let api = world.api(*node);
        ensure!(api.is_ready(), "node{node} is not ready");
        ensure!(api.is_settled(all.len())?, "node{node} waits for {}", api.pending_change()?);
        let groups = api.groups()?;
        ensure!(groups.iter().all(|group| group.members().len() == all.len()), "a replica is missing: {groups:?}");
    }
    Ok(())
}

fn require_running(world: &World, node: usize) -> Result<()> {
    let status = world.exit_status(node);
    require(status.is_none(), || format!("node{node} has ended with {}", status.unwrap_or_default()))
}

/// Proves that a node has its own copy of everything: it leads, and delivers all messages without another repair.
pub(super) fn prove_whole(rig: &Rig, node: usize) -> Result<()> {
    let (world, api) = (&rig.world, rig.world.api(node));
    let attempt = || {
        let stores = world.stores_set_aside(node).len();
        let before = check_whole(world, node)?;
        rig.lead(node)?;
        let read = rig.stock.read_all(world, node).and_then(|()| api.compare_stores());
        let after = api.disks()?.of(node)?.clone();
        // A compaction may meet the damage only now. The node's counters then start again.
        let has_restarted = world.is_marked_damaged(node) || world.stores_set_aside(node).len() != stores;
        ensure!(!has_restarted, "node{node} recovers again");
        let is_unchanged = (after.damaged, after.repaired, after.unrepaired) == (before.damaged, before.repaired, 0);
        require(is_unchanged, || format!("the scrub has missed damage: {before:?} became {after:?}"))?;
        read?;
        rig.check_leader(node)?;
        ensure!(!api.has_alarm()?, "the cluster has an alarm");
        Ok(())
    };
    eventually(attempt).and_then(|()| rig.wait_until_level()).with_context(|| format!("proving node{node}'s copy"))
}
