//! Brings a node back whose store is damaged, without an operator (ADR 0011).
//!
//! The node that finds damage notes it and restarts. Before it opens the store again, it rebuilds the store if only message
//! bodies are hit. Otherwise it sets the store aside, provided that the other nodes have everything. If they do not, it stops.

mod backoff;

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, ensure};
use replication::Replaceable;
use storage::damage::{self, KnownDamage};
use tokio::time::{Instant, sleep};

use crate::{certificates::Certificates, config::Config, server};

/// How long the other nodes are asked before this one stops. It covers an election, and the start of a node.
const PEERS_TIMEOUT: Duration = Duration::from_secs(15);
const ASK_INTERVAL: Duration = Duration::from_millis(250);
const MIB: u64 = 1024 * 1024;

/// Set when this process has found damage, and is to restart for the recovery.
static WANTS_RESTART: AtomicBool = AtomicBool::new(false);

/// Notes damage in the data directory, and has the node restart if it is to recover by itself.
pub(crate) fn note_damage(data_dir: &Path, error: &storage::Error, recovers: bool) {
    damage::note(data_dir, error);
    match damage::refuse_known(data_dir) {
        Err(_) if recovers => WANTS_RESTART.store(true, Ordering::Relaxed),
        Err(damage) => tracing::error!(%damage, "storage.recover_from_damage is off, the node stops"),
        // Without the note, the next start would use the store again.
        Ok(()) => {}
    }
}

/// Returns whether this process has found damage, and is to restart.
pub(crate) fn wants_restart() -> bool {
    WANTS_RESTART.load(Ordering::Relaxed)
}

/// Rebuilds or sets aside a store that is marked as damaged. Returns the reason if the node joins as a new member. `waits_for`
/// hears what it is doing.
///
/// # Errors
/// When the store is damaged and has to stay as it is.
pub(crate) async fn recover(
    config: &Config,
    certificates: &Certificates,
    waits_for: &(dyn Fn(String) + Sync),
) -> anyhow::Result<Option<&'static str>> {
    let dir = &config.node.data_dir;
    damage::finish_replacement(dir).with_context(|| format!("cannot replace the store in {}", dir.display()))?;
    let Err(damage) = damage::refuse_known(dir) else { return Ok(None) };
    if !config.storage.recover_from_damage {
        return Err(damage.into());
    }
    let recovered = replace(config, certificates, &damage, waits_for).await;
    recovered.map_err(|why| {
        anyhow::anyhow!("this node cannot recover by itself, and keeps its store: {why:#}. The damage: {damage}")
    })
}

async fn replace(
    config: &Config,
    certificates: &Certificates,
    damage: &KnownDamage,
    waits_for: &(dyn Fn(String) + Sync),
) -> anyhow::Result<Option<&'static str>> {
    let dir = &config.node.data_dir;
    let delay = backoff::delay(dir, replication::clock::now());
    if !delay.is_zero() {
        tracing::error!(
            seconds = delay.as_secs(),
            "the store is damaged again, check the disk; the node waits before it recovers"
        );
        waits_for(format!("the store is damaged again; waiting {} s before recovering", delay.as_secs()));
        sleep(delay).await;
    }
    check_room(config)?;
    if damage.may_be_rebuilt() {
        waits_for("rebuilding the damaged store".to_owned());
        match rebuild(config).await? {
            Ok(entries_left_out) => {
                backoff::record(dir, replication::clock::now())?;
                tracing::warn!(
                    entries_left_out,
                    "rebuilt the damaged store, the other replicas supply the message bodies that it lacks"
                );
                return Ok(None);
            }
            Err(error) => tracing::warn!(error = error.with_cause(), "the damaged store cannot be rebuilt"),
        }
    }
    waits_for("the store is damaged; asking the other nodes whether they have its data".to_owned());
    await_replaceable(&server::replication_config(config, certificates)).await?;
    backoff::record(dir, replication::clock::now())?;
    let kept = damage::set_aside(dir, true)?;
    let reason = "this node's store was damaged";
    tracing::warn!(kept = %kept.display(), reason, "the old store was moved aside, this node joins as a new node");
    Ok(Some(reason))
}

/// Checks that a second store fits beside the damaged one. A full disk would block the publishers of all nodes.
fn check_room(config: &Config) -> anyhow::Result<()> {
    let (size, free) = damage::size_and_free(&config.node.data_dir).context("cannot read the data directory")?;
    let memory = u64::try_from(server::store_memory_bytes(config))?;
    let reserve = config.storage.disk_free_limit_mb.saturating_mul(MIB).saturating_add(memory.min(free / 4));
    let needed = size.saturating_add(reserve);
    ensure!(free >= needed, "a new store needs {} MiB, but only {} MiB are free", needed / MIB, free / MIB);
    Ok(())
}

async fn rebuild(config: &Config) -> anyhow::Result<Result<u64, storage::Error>> {
    // The operation that fails reports it.
    let mut options = storage::Options::new(Arc::new(|_: &storage::Error| {}));
    options.memory_bytes = server::store_memory_bytes(config);
    let dir = config.node.data_dir.clone();
    Ok(tokio::task::spawn_blocking(move || damage::rebuild(&dir, &options, &replication::references_of)).await?)
}

async fn await_replaceable(cluster: &replication::Config) -> anyhow::Result<()> {
    let deadline = Instant::now() + PEERS_TIMEOUT;
    loop {
        match replication::is_replaceable(cluster).await {
            Replaceable::Yes => return Ok(()),
            Replaceable::NotNow(_) if Instant::now() < deadline => sleep(ASK_INTERVAL).await,
            Replaceable::NotNow(why) => anyhow::bail!("{why}; it asks again at its next start"),
            Replaceable::No(why) => anyhow::bail!(why),
        }
    }
}
