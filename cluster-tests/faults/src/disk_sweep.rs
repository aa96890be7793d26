//! S18-sweep: damages each kind of file in a data directory in each way, and checks what becomes of the messages.
//!
//! A `cell` is one combination of a kind of file (`files`), a `harm`, and a victim. It runs on a `rig`: a small cluster
//! that is filled with known `messages` once, and reset before each cell. Several rigs run at once. `replicated` has
//! the cells of three nodes, `single` those of one, `several` those with more than one fault,
//! `outage` those whose fault passes, and `recoveries` those in which a recovery is killed or has no room.

mod cell;
mod files;
mod harm;
mod messages;
mod outage;
mod recoveries;
mod replicated;
mod rig;
mod several;
mod single;
mod wait;

use std::{
    fs,
    sync::atomic::{AtomicUsize, Ordering},
    thread,
    time::Instant,
};

use anyhow::Result;
use rand::{SeedableRng, rngs::StdRng};
use sha2::{Digest, Sha256};

pub use self::cell::{Cell, cells};
use self::{
    cell::{Case, Disks},
    rig::Rig,
};
pub(crate) use self::{
    files::{Family, Kind},
    harm::Harm,
    replicated::wait_until_whole,
    rig::QUICK_REPLACEMENT,
    wait::eventually,
};
use crate::{stage::Setting, world};

/// The sizes and disks of the rigs' clusters, each with the most rigs of that kind. Cells mostly wait for timers of the nodes, so
/// these keep two cores busy.
const RIGS: [(usize, Disks, usize); 3] = [(3, Disks::Roomy, 6), (1, Disks::Roomy, 2), (3, Disks::Tight, 2)];
/// The number of cells for which it pays to fill another rig.
const CELLS_PER_RIG: usize = 3;

/// The cells that wait for a rig of one size.
struct Backlog {
    nodes: usize,
    disks: Disks,
    cells: Vec<Cell>,
    next: AtomicUsize,
}

/// Runs cells, prints a line for each, and returns the number of those that have passed.
pub(crate) fn run(cells: &[Cell], setting: &Setting) -> usize {
    if cells.is_empty() {
        return 0;
    }
    println!("\nS18-sweep each kind of file is damaged in each way: {} cells", cells.len());
    // The last scenario's networks and disks are still there.
    world::sweep(&setting.world);
    let began = Instant::now();
    let backlogs = RIGS.map(|(nodes, disks, _)| {
        let cells = cells.iter().copied().filter(|cell| cell.nodes() == nodes && cell.1 == disks).collect();
        Backlog { nodes, disks, cells, next: AtomicUsize::new(0) }
    });
    let passed = AtomicUsize::new(0);
    thread::scope(|scope| {
        let mut number = 0;
        for (backlog, (.., rigs_max)) in backlogs.iter().zip(RIGS) {
            for _ in 0..backlog.cells.len().div_ceil(CELLS_PER_RIG).min(rigs_max) {
                number += 1;
                let passed = &passed;
                scope.spawn(move || {
                    if let Err(error) = work(number, backlog, setting, passed) {
                        println!("   not ok - S18-sweep: rig {number} fails: {error:#}");
                    }
                });
            }
        }
    });
    let passed = passed.into_inner();
    println!("   {passed} of {} cells hold, in {} s", cells.len(), began.elapsed().as_secs());
    passed
}

/// Fills a rig, and runs cells on it until none is left.
fn work(number: u16, backlog: &Backlog, setting: &Setting, passed: &AtomicUsize) -> Result<()> {
    let mut rig = Rig::build(number, backlog.nodes, backlog.disks, setting)?;
    while let Some(cell) = backlog.cells.get(backlog.next.fetch_add(1, Ordering::Relaxed)) {
        let began = Instant::now();
        let result = run_cell(&mut rig, *cell, setting.seed);
        let story = format!("{} ({:.1} s)", rig.notes.join("; "), began.elapsed().as_secs_f64());
        match result {
            Ok(()) => {
                passed.fetch_add(1, Ordering::Relaxed);
                println!("   ok - {cell}: {story}");
            }
            Err(error) => {
                println!("   not ok - {cell}: {story}: {error:#}");
                keep_logs(&rig, *cell, setting)?;
            }
        }
    }
    rig.world.kill_running()
}

fn run_cell(rig: &mut Rig, cell: Cell, seed: u64) -> Result<()> {
    // A cell makes the same choices whichever others run.
    let rng = &mut StdRng::from_seed(Sha256::digest(format!("{cell} {seed}")).into());
    rig.reset()?;
    match cell.0 {
        Case::Replicated(damage, role) => replicated::run(rig, damage, role, rng),
        Case::Single(damage) => single::run(rig, damage, rng),
        Case::Bodies { kind, victims, finder } => several::different_bodies(rig, kind, victims, finder),
        Case::PeerDown(kind, harm) => several::while_a_peer_is_down(rig, kind, harm, rng),
        Case::Outage(outage) => outage::run(rig, outage, rng),
        Case::Killed(recovery) => recoveries::killed(rig, recovery, rng),
        Case::NoRoom(recovery) => recoveries::without_room(rig, recovery, rng),
    }
}

fn keep_logs(rig: &Rig, cell: Cell, setting: &Setting) -> Result<()> {
    let folder = setting.folder.join(format!("{cell}-{}", setting.seed));
    fs::create_dir_all(&folder)?;
    for node in rig.world.all() {
        fs::write(folder.join(format!("node{node}.log")), rig.world.log(node))?;
    }
    Ok(())
}
