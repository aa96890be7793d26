//! A follower takes rounds into one directory, through any node. Each is promoted, and must equal a full backup of the
//! same moment. In the bank's runs each whole round must also balance.

use std::{
    io::Read,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::{Result, ensure};
use archive::{
    Base, Item, Manifest, Mark, Reader,
    rounds::{Choice, Chosen, Follower, Memory, Packing, Summary},
};
use bytes::Bytes;
use parking_lot::Mutex;
use rand::RngExt;
use replication::RequestHandlers;
use storage::LogStore;
use tokio::time::sleep;
use types::{Blob, GroupId};

use super::{
    Agent,
    backups::{download, restored_messages},
};
use crate::{
    invariants::Invariant,
    world::{Phase, Running},
};

/// The other site.
#[derive(Debug, Default)]
pub(crate) struct Standby {
    folder: tokio::sync::Mutex<Memory>,
    /// Set from the kill of a node to the next stored round.
    has_missed_kill: AtomicBool,
    pub(crate) counts: Mutex<Counts>,
}

/// Numbers of rounds.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) promoted: u64,
    partial: u64,
    /// Those for which the full backup met the same moment.
    compared: u64,
    /// Those in which the bank has balanced.
    audited: u64,
    /// The first ones after a node was killed.
    after_kill: u64,
    /// Those of a cluster that has had a forced recovery, or a restore that lacked a group.
    after_recovery: u64,
    /// Those with a blob that the asked node has trimmed.
    trimmed: u64,
}

/// An archive in memory.
struct Parts {
    manifest: Manifest,
    /// The segments, and the end of each group.
    states: Vec<Item>,
    /// The group and the index of each blob. Copies of a blob may differ in their dead records.
    blobs: Vec<(GroupId, u64)>,
}

impl Standby {
    pub(crate) fn note_kill(&self) {
        self.has_missed_kill.store(true, Ordering::Relaxed);
    }
}

pub(super) async fn run(mut agent: Agent) {
    let Some(running) = agent.world.running(agent.at) else { return };
    if agent.plan.disaster.is_none() && agent.plan.links.is_none() {
        running.replication.serve_requests(RequestHandlers::default());
    }
    while agent.world.phase() == Phase::Work {
        sleep(Duration::from_millis(agent.random.random_range(0..4000))).await;
        let Ok(folder) = agent.world.standby.folder.try_lock() else { continue };
        if let Err(why) = round(&agent, &running, &folder).await {
            agent.world.violation(Invariant::BackupIsWhole.broken(format_args!("a round: {why:#}")));
        }
    }
}

async fn round(agent: &Agent, running: &Running, folder: &Memory) -> Result<()> {
    let (bank, standby) = (&agent.world.bank, &agent.world.standby);
    let base = follow(folder)?.base();
    let (since, has_traded) = (bank.ledger.now(), bank.ledger.counts().commits_sent() > 0);
    // Their pauses overlap, so the two cuts mostly have the same state.
    let take = |base| download(running.replication.backup_round(base));
    let (round, full) = match tokio::join!(take(base), take(Base::default())) {
        (Ok(round), full) => (round, full.ok()),
        (Err(error), _) => {
            agent.event(format_args!("no round: {error}"));
            return Ok(());
        }
    };
    let (summary, joined) = store_and_join(folder, &round)?;
    let (messages, parts) = (restored_messages(agent, &joined)?, Parts::of(&joined)?);
    let is_whole = summary.gaps.is_empty();
    let mut counts = standby.counts.lock();
    counts.promoted += 1;
    counts.partial += u64::from(!is_whole);
    counts.after_kill += u64::from(standby.has_missed_kill.swap(false, Ordering::Relaxed));
    counts.after_recovery += u64::from(summary.manifest.origin.is_some_and(|origin| origin.generation > 0));
    let is_trimmed =
        |(group, index): &(GroupId, u64)| running.store.read_blob(*group, *index).is_ok_and(has_empty_slot);
    counts.trimmed += u64::from(parts.blobs.iter().any(is_trimmed));
    if is_whole && agent.plan.has_bank && has_traded && bank.is_open() {
        bank.ledger.audit(since, &messages).map_err(anyhow::Error::msg)?;
        counts.audited += 1;
    }
    let Some(full) = full else { return Ok(()) };
    let (full_summary, full) = store_and_join(&Memory::default(), &full)?;
    let full_parts = Parts::of(&full)?;
    if is_whole && full_summary.gaps.is_empty() && parts.is_of_moment_of(&full_parts) {
        ensure!(parts.states == full_parts.states, "its state differs from that of a full backup");
        ensure!(messages == restored_messages(agent, &full)?, "its messages differ from those of a full backup");
        counts.compared += 1;
    }
    Ok(())
}

fn follow(folder: &Memory) -> Result<Follower> {
    let (packing, mut damage) = (Packing::new(false, Vec::new())?, Vec::new());
    let follower =
        Follower::open(Box::new(folder.clone()), packing, "all:3s".parse().ok(), &mut |one| damage.push(one))?;
    ensure!(damage.is_empty(), "the directory is damaged: {damage:?}");
    Ok(follower)
}

/// Stores a round, deletes the old ones, and returns the archive that the directory gives for it.
fn store_and_join(folder: &Memory, mut round: &[u8]) -> Result<(Summary, Vec<u8>)> {
    let mut follower = follow(folder)?;
    let summary = follower.store(&mut round)?.summary;
    follower.prune(u64::MAX)?;
    let choice = Choice { at_ms: Some(u64::MAX), accepts_partial: !summary.gaps.is_empty() };
    let chosen = Chosen::choose(Box::new(folder.clone()), Vec::new(), choice, &mut |_, _| {})?;
    ensure!(chosen.summary().number == summary.number && chosen.damage().is_empty(), "it is damaged");
    let mut joined = Vec::new();
    chosen.read().read_to_end(&mut joined)?;
    Ok((summary, joined))
}

fn has_empty_slot(blob: Option<Bytes>) -> bool {
    let blob = blob.and_then(|bytes| Blob::from_bytes(bytes).ok()).unwrap_or_default();
    (0..blob.slot_count()).any(|slot| blob.kept_record(slot).is_none())
}

impl Parts {
    fn of(archive: &[u8]) -> Result<Parts> {
        let (mut reader, mut group) = (Reader::open(archive)?, GroupId::META);
        let mut parts = Parts { manifest: reader.manifest().clone(), states: Vec::new(), blobs: Vec::new() };
        while let Some(item) = reader.next_item()? {
            group.0 += u32::from(item == Item::End);
            match item {
                Item::Blob(index, _) => parts.blobs.push((group, index)),
                other => parts.states.push(other),
            }
        }
        Ok(parts)
    }

    fn is_of_moment_of(&self, other: &Parts) -> bool {
        let (Some(own), Some(other)) = (&self.manifest.origin, &other.manifest.origin) else { return false };
        own.marks == other.marks && own.marks[0] != Mark::default()
    }
}
