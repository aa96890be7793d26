//! The cells in which the only node is damaged. It may lose messages, but never silently: it delivers all of them,
//! reports those that it cannot deliver, or stops and keeps its files.

use anyhow::{Context, Result, ensure};
use rand::rngs::StdRng;

use super::{
    Harm, Kind,
    cell::{Damage, State},
    files::{File, Files},
    messages::{Losses, Queue},
    rig::{self, Rig},
    wait::{eventually, require},
};

const NODE: usize = 1;

/// The node's response to the damage.
#[derive(Debug)]
enum Verdict {
    Ended,
    /// The numbers of the messages that each queue delivers. The rest is reported as lost.
    Delivers(Vec<Vec<usize>>),
}

pub(super) fn run(rig: &mut Rig, Damage { kind, harm, state }: Damage, rng: &mut StdRng) -> Result<()> {
    rig.fill_wal()?;
    if state == State::Stopped {
        rig.world.kill(&[NODE])?;
    }
    let path = rig.damage(NODE, kind, harm, rng)?;
    let mut before = rig.files(NODE)?;
    // A store that is open writes its WAL to tables and merges them. Blob files and a damaged table must stay.
    let is_immutable = matches!(kind, Kind::Blob | Kind::Table(_));
    let must_stay = |file: File<'_>| file.kind() == Some(Kind::Blob) || (is_immutable && file.path == path);
    if state == State::Running {
        judge(rig, false).context("before a scrub")?;
        let verdict = judge(rig, true).context("while it runs")?;
        if harm == Harm::Eio && kind.is_scrubbed() {
            rig.check_failed_reads(NODE, "scrub")?;
        }
        if let Verdict::Ended = verdict {
            ensure!(!kind.is_harmless(harm) && kind != Kind::Blob, "the node ends though its store can go on");
            return check_kept(rig, &before, &must_stay);
        }
        rig.world.kill_running()?;
        before = rig.files(NODE)?;
    }
    rig.world.start(&[NODE])?;
    let verdict = judge(rig, true).context("after its start")?;
    if harm == Harm::Eio && kind.is_data() {
        rig.check_failed_reads(NODE, "start")?;
    }
    ensure!(!kind.is_harmless(harm) || !rig.world.has_found_damage(NODE), "a harmless file counts as damage");
    match verdict {
        Verdict::Ended if is_immutable => check_kept(rig, &before, &must_stay),
        // Opening the store would replace these files, and with them the part that can still be read.
        Verdict::Ended => check_kept(rig, &before, &|file| file.is_data()),
        Verdict::Delivers(delivered) => drop_lost(rig, kind.is_harmless(harm), &delivered),
    }
}

/// Waits until the node has ended, or accounts for every message.
fn judge(rig: &Rig, scrubs: bool) -> Result<Verdict> {
    let (world, api) = (&rig.world, rig.world.api(NODE));
    eventually(|| {
        if !world.is_running(NODE) {
            return Ok(Verdict::Ended);
        }
        ensure!(api.is_ready(), "the node neither ends nor becomes ready");
        if scrubs {
            rig::scrub(world, NODE)?;
        }
        let mut delivered = Vec::new();
        for queue in Queue::ALL {
            delivered.push(rig.stock.read(world, NODE, queue, Losses::Reported)?);
        }
        let disks = api.disks()?;
        for (queue, numbers) in Queue::ALL.into_iter().zip(&delivered) {
            let (all, lost) = (rig.stock.numbers(queue).len(), disks.lost_in(queue.name()));
            ensure!(numbers.len() + lost == all, "{queue:?} delivers {} of {all}, and {lost} are lost", numbers.len());
        }
        ensure!(api.has_alarm()? != disks.lost.is_empty(), "the alarm does not match the losses {:?}", disks.lost);
        ensure!(!world.is_marked_damaged(NODE), "the node runs though it is marked as damaged");
        Ok(Verdict::Delivers(delivered))
    })
}

/// Checks that the node has ended for damage and kept the chosen files, and that another start changes no data at all.
fn check_kept(rig: &mut Rig, before: &Files, must_stay: &dyn Fn(File<'_>) -> bool) -> Result<()> {
    rig.notes.push("it ends".to_owned());
    rig.check_refusal(NODE)?;
    let ended = rig.files(NODE)?;
    let changes = before.changes(&ended, |file| before.iter().any(|old| old.path == file.path) && must_stay(file));
    ensure!(changes.is_empty(), "the node ends, but has changed {changes:?}");
    rig.world.start(&[NODE])?;
    eventually(|| {
        require(!rig.world.api(NODE).is_ready(), || "the node accepts at its next start what it refused".to_owned())?;
        rig.check_refusal(NODE)
    })?;
    let changes = ended.changes(&rig.files(NODE)?, |file| file.is_data());
    ensure!(changes.is_empty(), "the next start changes {changes:?}");
    Ok(())
}

/// Drops the lost messages. That must clear the alarm, and leave all other messages.
fn drop_lost(rig: &mut Rig, is_harmless: bool, delivered: &[Vec<usize>]) -> Result<()> {
    let api = rig.world.api(NODE);
    let mut total = 0;
    for (queue, numbers) in Queue::ALL.into_iter().zip(delivered) {
        let lost = rig.stock.numbers(queue).len() - numbers.len();
        if lost > 0 {
            let dropped = api.drop_lost(queue.name()).with_context(|| format!("dropping from {queue:?}"))?;
            ensure!(dropped == lost, "{dropped} messages are dropped from {queue:?}, but {lost} were lost");
            let left = eventually(|| rig.stock.read(&rig.world, NODE, queue, Losses::Dropped(lost)))?;
            ensure!(left == *numbers, "{queue:?} delivers other messages after the drop");
        }
        total += lost;
    }
    rig.notes.push(format!("it reports {total} lost and sets aside {}", rig.world.stores_set_aside(NODE).len()));
    ensure!(total == 0 || !is_harmless, "a harmless file costs messages");
    eventually(|| {
        let lost = rig::scrub(&rig.world, NODE)?.lost;
        ensure!(lost.is_empty() && !api.has_alarm()?, "the alarm stays after the drop, with the losses {lost:?}");
        Ok(())
    })?;
    rig.stock.publish(rig.world.amqp(NODE), 1).context("publishing after the damage")
}
