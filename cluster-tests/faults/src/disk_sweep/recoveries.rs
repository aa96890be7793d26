//! The cells in which one of three nodes is killed while it recovers, or has no room to.

use std::{
    collections::BTreeSet,
    fs, thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use rand::rngs::StdRng;

use super::{
    Family, Harm, Kind,
    cell::Recovery,
    replicated::{prove_whole, recover},
    rig::Rig,
    wait::{eventually, require},
};

const VICTIM: usize = 1;
/// Each sync takes this much longer, so that a kill comes before the next. A rebuild has many more of them.
const SYNC_DELAY: Duration = Duration::from_millis(80);
const REBUILD_SYNC_DELAY: Duration = Duration::from_millis(15);
const POLL: Duration = Duration::from_millis(1);
/// A node that makes no sync for this long is waiting for its peers.
const QUIET_MAX: Duration = Duration::from_secs(5);
/// The most starts of a recovery.
const STARTS_MAX: usize = 150;
/// The number of kills while the node opens its new store and copies what it lacks.
const KILLS_AFTERWARDS: u64 = 12;

/// The files and folders that show how far a recovery is.
type Step = BTreeSet<&'static str>;

/// Kills the node after one sync, then after two, and so on. It begins with one again whenever the recovery has reached another
/// step for good.
pub(super) fn killed(rig: &mut Rig, recovery: Recovery, rng: &mut StdRng) -> Result<()> {
    prepare(rig, recovery, rng)?;
    rig.world.shim(VICTIM)?.slow_syncs(if recovery == Recovery::Rebuild { REBUILD_SYNC_DELAY } else { SYNC_DELAY })?;
    let (mut seen, mut syncs) = (Vec::<Step>::new(), 1);
    let done = Step::from(["store", "store.damaged"]);
    while seen.last() != Some(&done) {
        ensure!(seen.len() < STARTS_MAX, "the recovery does not get beyond {:?}", seen.last());
        start_and_kill(rig, syncs)?;
        let now = step(rig);
        syncs = if seen.contains(&now) { syncs + 1 } else { 1 };
        seen.push(now);
    }
    (1..=KILLS_AFTERWARDS).try_for_each(|kill| start_and_kill(rig, 4 * kill))?;
    let steps = BTreeSet::from_iter(seen.iter().flatten().copied());
    rig.notes.push(format!("{} kills, in {:?}", seen.len(), BTreeSet::from_iter(&seen)));
    let expected: &[&str] = match recovery {
        Recovery::Rebuild => &["store.rebuilding", "store.rebuilt"],
        Recovery::Replacement => &["DAMAGED"],
        Recovery::OldCopy => &["reverted"],
    };
    ensure!(expected.iter().all(|name| steps.contains(name)), "no kill has come during one of {expected:?}");
    rig.world.shim(VICTIM)?.slow_syncs(Duration::ZERO)?;
    rig.world.start(&[VICTIM])?;
    recover(rig, VICTIM)?;
    prove_whole(rig, VICTIM)
}

/// The node must stop and keep its store, and must not block the publishers of the others.
pub(super) fn without_room(rig: &mut Rig, recovery: Recovery, rng: &mut StdRng) -> Result<()> {
    prepare(rig, recovery, rng)?;
    rig.world.start(&[VICTIM])?;
    eventually(|| {
        require(rig.world.stores_set_aside(VICTIM).is_empty(), || "the store is set aside without room".to_owned())?;
        rig.world.exit_status(VICTIM).context("the node still runs")
    })?;
    ensure!(rig.world.log(VICTIM).contains("a new store needs"), "the node does not say that it lacks room");
    rig.stock.publish(rig.world.amqp(2), 1).context("publishing without the node")?;
    rig.world.disk(VICTIM)?.free()?;
    rig.world.start(&[VICTIM])?;
    recover(rig, VICTIM).context("with room")?;
    prove_whole(rig, VICTIM)
}

/// Stops the victim, and gives it a reason for the recovery.
fn prepare(rig: &mut Rig, recovery: Recovery, rng: &mut StdRng) -> Result<()> {
    rig.fill_wal()?;
    eventually(|| rig.lead(2))?;
    rig.stock.publish(rig.world.amqp(2), 1)?;
    rig.wait_until_level()?;
    rig.world.kill(&[VICTIM])?;
    match recovery {
        Recovery::Rebuild => {
            // A compaction would write this note, but may not come at this start.
            let table = rig.damage(VICTIM, Kind::Table(Family::Bodies), Harm::Flip, rng)?;
            Ok(fs::write(rig.world.data_dir(VICTIM).join("DAMAGED"), format!("checksum mismatch in {table}\n"))?)
        }
        Recovery::Replacement => rig.damage(VICTIM, Kind::Wal, Harm::Flip, rng).map(drop),
        Recovery::OldCopy => rig.world.put_back(VICTIM),
    }
}

fn start_and_kill(rig: &mut Rig, syncs: u64) -> Result<()> {
    let first = rig.world.shim(VICTIM)?.syncs()?;
    rig.world.start(&[VICTIM])?;
    let (mut last, mut last_at) = (first, Instant::now());
    // The note of an old copy lasts only for a few syncs, and other tasks make theirs at any time.
    let note = rig.world.data_dir(VICTIM).join("reverted");
    let had_note = note.exists();
    while last < first + syncs && last_at.elapsed() < QUIET_MAX && (had_note || !note.exists()) {
        ensure!(
            rig.world.is_running(VICTIM),
            "the node ends in the step {:?}{}",
            step(rig),
            rig.world.log_tail(VICTIM)
        );
        thread::sleep(POLL);
        let now = rig.world.shim(VICTIM)?.syncs()?;
        if now != last {
            (last, last_at) = (now, Instant::now());
        }
    }
    rig.world.kill(&[VICTIM])
}

fn step(rig: &Rig) -> Step {
    let folder = rig.world.data_dir(VICTIM);
    let names = ["DAMAGED", "reverted", "store", "store.rebuilding", "store.rebuilt"];
    let mut step: Step = names.into_iter().filter(|name| folder.join(name).exists()).collect();
    step.extend(rig.world.stores_set_aside(VICTIM).first().map(|_| "store.damaged"));
    step
}
