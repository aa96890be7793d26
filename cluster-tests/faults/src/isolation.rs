//! S38: a client of each protocol misbehaves in each way, and another virtual host must not notice. S39: quotas hold.
//!
//! Each `cell` gets a tenant of its own on a `rig` of three nodes. The tenant's clients are a `crowd` of `connection`s,
//! each with a `client` of one protocol. `subscribers`, `senders` and `state` have the behaviours of S38, the last
//! beside heavy `workers`. `quotas` has S39.
//! This file checks what all cells share, with a `probe` as the bystander and a watch on the nodes' `memory`.
//!
//! The broker may slow, refuse or disconnect the offender. A cell fails if:
//!
//! - the bystander gets an error, is blocked by an alarm, or in a timed run waits more than 1 s for a confirm;
//! - a node's resident memory exceeds the watermark by a quarter;
//! - a node still lists anything of the offender 15 s after it has gone. Publishers end with a TCP reset, since a FIN
//!   would wait behind their unread data;
//! - the offender achieves too little for a test.

mod cell;
mod client;
mod connection;
mod crowd;
mod memory;
mod probe;
mod quotas;
mod rig;
mod senders;
mod state;
mod subscribers;
mod verdict;
mod workers;

use std::time::Instant;

use anyhow::Result;

pub use self::cell::{Cell, cells};
use self::{
    cell::{Behaviour, Case},
    probe::Probe,
    rig::{BYSTANDER, HOME, Rig, WATERMARK_MIB},
    verdict::Verdict,
};
use crate::{stage::Setting, world};

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;
/// The bytes that an offender tries to make a node hold.
const LOAD_BYTES: usize = 2 * WATERMARK_MIB * MIB;
/// The most resident memory that a node may have.
const RESIDENT_MIB_MAX: usize = WATERMARK_MIB + WATERMARK_MIB / 4;

/// Runs cells, prints a line for each, and returns the number of those that have passed.
pub(crate) fn run(cells: &[Cell], setting: &Setting) -> usize {
    if cells.is_empty() {
        return 0;
    }
    println!("\nS38, S39 isolation and quotas: {} cells", cells.len());
    // The last scenario's networks and disks are still there.
    world::sweep(&setting.world);
    let began = Instant::now();
    let (mut spare, mut passed) = (None, 0);
    for cell in cells {
        let mut verdict = Verdict::new(*cell, setting.is_timed);
        let result = run_cell(&mut spare, *cell, setting, &mut verdict);
        verdict.record(result);
        println!("   {verdict}");
        passed += usize::from(verdict.holds());
    }
    println!("   {passed} of {} cells hold, in {} s", cells.len(), began.elapsed().as_secs());
    passed
}

/// Runs a cell on the spare rig or on a new one. The rig becomes the spare if the cell has left no trace on it.
fn run_cell(spare: &mut Option<Rig>, cell: Cell, setting: &Setting, verdict: &mut Verdict) -> Result<()> {
    let mut rig = spare.take().map_or_else(|| Rig::build(setting), Ok)?;
    let result = observe(&mut rig, cell, verdict);
    verdict.record(result);
    if !verdict.holds() {
        return rig.keep_logs(&setting.folder.join(format!("{cell}-{}", setting.seed)));
    }
    if rig.is_reusable() {
        rig.api().delete_vhost(&rig.tenant)?;
        *spare = Some(rig);
    }
    Ok(())
}

/// Watches the bystander and the nodes from before the tenant's first connection until all is released.
fn observe(rig: &mut Rig, cell: Cell, verdict: &mut Verdict) -> Result<()> {
    rig.prepare(&cell.to_string())?;
    let memory = memory::Watch::start(&rig.world);
    let bystander = Probe::start(rig.world.amqp(HOME), BYSTANDER, vec![BYSTANDER.to_owned()])?;
    let result = act(rig, cell, verdict);
    verdict.record(result);
    let result = rig.wait_for_release().map(|time| verdict.note(format!("released in {} ms", time.as_millis())));
    verdict.record(result);
    bystander.finish("bystander", verdict);
    let peaks = memory.finish()?;
    verdict.note(format!("resident {peaks:?} MiB"));
    if peaks.iter().any(|peak| *peak > RESIDENT_MIB_MAX) {
        verdict.fail(format!("a node exceeds {RESIDENT_MIB_MAX} MiB"));
    }
    rig.check_nodes()
}

fn act(rig: &mut Rig, cell: Cell, verdict: &mut Verdict) -> Result<()> {
    match cell.0 {
        Case::Offence(protocol, behaviour) => match behaviour {
            Behaviour::NeverReads => subscribers::never_read(rig, protocol, verdict),
            Behaviour::NeverAcks => subscribers::never_ack(rig, protocol, verdict),
            Behaviour::Floods => senders::flood(rig, protocol, verdict),
            Behaviour::Holds => senders::hold(rig, protocol, verdict),
            Behaviour::Declares => senders::declare(rig, protocol, verdict),
            Behaviour::Reconnects => senders::reconnect(rig, protocol, verdict),
            Behaviour::Vanishes => subscribers::vanish(rig, protocol, verdict),
            Behaviour::Frozen => subscribers::freeze(rig, protocol, verdict),
        },
        Case::Rate(rate, spread) => quotas::rate(rig, rate, spread, verdict),
        Case::State(kind) => state::grow(rig, kind, verdict),
        Case::Stored(leader) => quotas::stored_bytes(rig, leader, verdict),
    }
}
