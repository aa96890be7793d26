//! A follower takes rounds into one directory, through any node. Each is promoted, and must equal a full backup of the
//! same moment. In the bank's runs it must also balance.

use std::{io::Read, time::Duration};

use anyhow::{Result, ensure};
use archive::{
    Base, Item, Mark, Origin, Reader,
    rounds::{Follower, Memory, Packing, Whole},
};
use parking_lot::Mutex;
use rand::Rng;
use replication::{Replication, RequestHandlers};
use tokio::time::sleep;

use super::{
    Agent,
    backups::{download, restored_messages},
};
use crate::{invariants::Invariant, world::Phase};

/// The other site.
#[derive(Debug, Default)]
pub(crate) struct Standby {
    folder: tokio::sync::Mutex<Memory>,
    pub(crate) counts: Mutex<Counts>,
}

/// Numbers of rounds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) promoted: u64,
    /// Those for which the full backup met the same moment.
    compared: u64,
    audited: u64,
}

pub(super) async fn run(mut agent: Agent) {
    let Some(running) = agent.world.running(agent.at) else { return };
    if agent.plan.disaster.is_none() && agent.plan.links.is_none() {
        running.replication.serve_requests(RequestHandlers::default());
    }
    while agent.world.phase() == Phase::Work {
        sleep(Duration::from_millis(agent.random.random_range(0..4000))).await;
        let Ok(folder) = agent.world.standby.folder.try_lock() else { continue };
        if let Err(why) = round(&agent, &running.replication, &folder).await {
            agent.world.violation(Invariant::BackupIsWhole.broken(format_args!("a round: {why:#}")));
        }
    }
}

async fn round(agent: &Agent, replication: &Replication, folder: &Memory) -> Result<()> {
    let (bank, counts, mut damage) = (&agent.world.bank, &agent.world.standby.counts, Vec::new());
    let mut follower =
        Follower::open(Box::new(folder.clone()), Packing::new(false, Vec::new())?, &mut |one| damage.push(one))?;
    let (since, has_traded) = (bank.ledger.now(), bank.ledger.counts().commits_sent() > 0);
    // Their pauses overlap, so the two cuts mostly have the same state.
    let take = |base| download(replication.backup_round(base));
    let (round, full) = match tokio::join!(take(follower.base()), take(Base::default())) {
        (Ok(round), full) => (round, full.ok()),
        (Err(error), _) => {
            agent.event(format_args!("no round: {error}"));
            return Ok(());
        }
    };
    follower.store(&mut &round[..])?;
    follower.prune(&"all:3s".parse().map_err(anyhow::Error::msg)?)?;
    let mut joined = Vec::new();
    Whole::choose(Box::new(folder.clone()), Vec::new(), None, &mut |_, one| damage.push(one))?
        .read()
        .read_to_end(&mut joined)?;
    ensure!(damage.is_empty(), "the directory is damaged: {damage:?}");
    let messages = restored_messages(agent, &joined)?;
    counts.lock().promoted += 1;
    if agent.plan.has_bank && has_traded && bank.is_open() {
        bank.ledger.audit(since, &messages).map_err(anyhow::Error::msg)?;
        counts.lock().audited += 1;
    }
    let Some(full) = full else { return Ok(()) };
    let ((marks, state), (full_marks, full_state)) = (states(&joined)?, states(&full)?);
    if marks == full_marks && marks[0] != Mark::default() {
        ensure!(state == full_state, "its state differs from that of a full backup");
        let mut plain = Vec::new();
        let other = Memory::default();
        Follower::open(Box::new(other.clone()), Packing::new(false, Vec::new())?, &mut |_| {})?
            .store(&mut &full[..])?;
        Whole::choose(Box::new(other), Vec::new(), None, &mut |_, _| {})?.read().read_to_end(&mut plain)?;
        ensure!(messages == restored_messages(agent, &plain)?, "its messages differ from those of a full backup");
        counts.lock().compared += 1;
    }
    Ok(())
}

/// Returns the marks of an archive, and its segments. Blobs may differ in the dead records that were trimmed.
fn states(archive: &[u8]) -> Result<(Vec<Mark>, Vec<Item>)> {
    let (mut reader, mut items) = (Reader::open(archive)?, Vec::new());
    while let Some(item) = reader.next_item()? {
        items.extend(Some(item).filter(|item| matches!(item, Item::Segment(..) | Item::End)));
    }
    let Origin { marks, .. } = reader.manifest().origin.clone().unwrap_or_default();
    Ok((marks, items))
}
