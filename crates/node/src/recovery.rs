//! The one way in which a node gives up its store without an operator (ADR 0011).
//!
//! A node that finds damage, or finds that it runs on an old copy, notes that and restarts. Before it opens the store again, it
//! examines it: the fault may have passed. Damaged tables are replaced. Otherwise the store is set aside, provided that the
//! other nodes have everything and a new store fits. If not, the node stops.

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
use storage::damage::{self, Finding};
use tokio::time::{Instant, sleep};

use crate::{certificates::Certificates, config::Config, rejoin, server};

/// How long the other nodes are asked before this one stops. It covers an election, and the start of a node.
const PEERS_TIMEOUT: Duration = Duration::from_secs(15);
/// How long an error that may pass is tried again before anything is given up.
const PASSING_MIN: Duration = Duration::from_secs(10);
/// How much longer it is tried again if the store cannot be replaced. The next start goes on with that.
const PASSING_MAX: Duration = Duration::from_secs(20);
const ASK_INTERVAL: Duration = Duration::from_millis(500);
const MIB: u64 = 1024 * 1024;

/// The reasons why a node joins as a new member.
const DAMAGED: &str = "this node's store was damaged";
const OLD_COPY: &str = "this node's store was an old copy";

/// Set when this process has found its store unfit, and is to restart for the recovery.
static WANTS_RESTART: AtomicBool = AtomicBool::new(false);

/// Notes damage in the data directory, and has the node restart if it is to recover by itself.
pub(crate) fn note_damage(data_dir: &Path, error: &storage::Error, recovers: bool) {
    damage::note(data_dir, error);
    match damage::refuse_known(data_dir) {
        Err(_) if recovers => restart_to_recover(),
        Err(damage) => tracing::error!(%damage, "storage.recover_from_damage is off, the node stops"),
        // Without the note, the next start would use the store again.
        Ok(()) => {}
    }
}

/// Has the process start again once it has stopped.
pub(crate) fn restart_to_recover() {
    WANTS_RESTART.store(true, Ordering::Relaxed);
}

/// Returns whether this process has found its store unfit, and is to restart.
pub(crate) fn wants_restart() -> bool {
    WANTS_RESTART.load(Ordering::Relaxed)
}

/// Deals with a store that is noted as damaged or as an old copy. Returns the reason if the node joins as a new member.
/// `waits_for` hears what it is doing.
///
/// # Errors
/// When the store cannot be used, and has to stay as it is.
pub(crate) async fn recover(
    config: &Config,
    certificates: &Certificates,
    waits_for: &(dyn Fn(String) + Sync),
) -> anyhow::Result<Option<&'static str>> {
    let dir = &config.node.data_dir;
    finish_replacement(dir)?;
    let recovery = Recovery { config, cluster: server::replication_config(config, certificates), waits_for };
    if let Err(damage) = damage::refuse_known(dir) {
        let is_new = recovery.repair().await.map_err(|why| {
            let mut text =
                format!("this node cannot recover by itself, and keeps its store: {why:#}. The damage: {damage}");
            if !config.cluster.restored.is_empty() {
                text += ". Nodes that wait for this one because of cluster.restored go on once its store is set aside";
            }
            anyhow::anyhow!(text)
        })?;
        if is_new {
            rejoin::forget_old_copy(dir)?;
            return Ok(Some(DAMAGED));
        }
    }
    if !rejoin::is_old_copy(dir, &config.cluster.restored)? {
        return Ok(None);
    }
    recovery.replace_old_copy().await.map_err(|why| {
        anyhow::anyhow!(
            "this node runs on an old copy of its data, and keeps its store: {why:#}. If the volumes of all nodes were restored, \
             set cluster.restored on all of them. Otherwise save what only this node has with `quorate backup salvage`, then run \
             `quorate set-aside --anyway --data-dir {}`",
            dir.display()
        )
    })?;
    Ok(Some(OLD_COPY))
}

/// Examines a store that is noted as damaged. May take minutes.
///
/// # Errors
/// When it cannot be examined.
pub(crate) fn examine(config: &Config) -> anyhow::Result<Finding> {
    // A rebuild may have failed between two renames.
    finish_replacement(&config.node.data_dir)?;
    let Err(damage) = damage::refuse_known(&config.node.data_dir) else { return Ok(Finding::Sound) };
    Ok(damage::reexamine(&damage, &store_options(config)?)?)
}

fn finish_replacement(dir: &Path) -> anyhow::Result<()> {
    damage::finish_replacement(dir).with_context(|| format!("cannot replace the store in {}", dir.display()))
}

struct Recovery<'a> {
    config: &'a Config,
    cluster: replication::Config,
    waits_for: &'a (dyn Fn(String) + Sync),
}

impl Recovery<'_> {
    /// Makes a damaged store usable, or sets it aside. Returns whether it has done the latter.
    async fn repair(&self) -> anyhow::Result<bool> {
        let (began, dir) = (Instant::now(), &self.config.node.data_dir);
        let (mut may_rebuild, mut asked_since) = (true, None);
        (self.waits_for)("examining the store, in which a read has failed".to_owned());
        loop {
            let (error, is_in_tables) = match self.blocking(examine).await? {
                Finding::Sound => {
                    tracing::warn!("the store can be read now, the node goes on with it");
                    return Ok(false);
                }
                Finding::DamagedTables(error) => (error, true),
                Finding::Unusable(error) => (error, false),
            };
            if error.may_pass() && began.elapsed() < PASSING_MIN {
                sleep(ASK_INTERVAL).await;
                continue;
            }
            ensure!(self.config.storage.recover_from_damage, "storage.recover_from_damage is off");
            if asked_since.is_none() && self.back_off(error.may_pass()).await {
                continue;
            }
            if is_in_tables && std::mem::take(&mut may_rebuild) && self.rebuild().await? {
                return Ok(false);
            }
            (self.waits_for)("the store is damaged; asking the other nodes whether they have its data".to_owned());
            let asked_since = *asked_since.get_or_insert_with(Instant::now);
            let refusal = match self.set_aside(DAMAGED).await? {
                Replaceable::Yes => return backoff::record(dir, replication::clock::now()).map(|()| true),
                refusal => refusal,
            };
            if !error.may_pass() || asked_since.elapsed() >= PASSING_MAX {
                give_up_if_final(refusal, asked_since)?;
            }
            // Only an error that may pass is worth reading the store again and again.
            sleep(if error.may_pass() { ASK_INTERVAL } else { ASK_INTERVAL.max(began.elapsed() / 8) }).await;
        }
    }

    async fn replace_old_copy(&self) -> anyhow::Result<()> {
        (self.waits_for)("the store is an old copy; asking the other nodes whether they have its data".to_owned());
        let asked_since = Instant::now();
        loop {
            match self.set_aside(OLD_COPY).await? {
                Replaceable::Yes => return rejoin::forget_old_copy(&self.config.node.data_dir),
                refusal => give_up_if_final(refusal, asked_since)?,
            }
            sleep(ASK_INTERVAL).await;
        }
    }

    /// Waits if the last recovery was a short time ago, and returns whether it has. An error that may pass ends that early.
    async fn back_off(&self, may_pass: bool) -> bool {
        let delay = backoff::delay(&self.config.node.data_dir, replication::clock::now());
        if delay.is_zero() {
            return false;
        }
        tracing::error!(
            seconds = delay.as_secs(),
            "the store is damaged again, check the disk; the node waits before it recovers"
        );
        (self.waits_for)(format!("the store is damaged again; waiting {} s before recovering", delay.as_secs()));
        sleep(if may_pass { delay.min(PASSING_MIN) } else { delay }).await;
        may_pass
    }

    /// Replaces the damaged tables. Returns whether that has worked.
    async fn rebuild(&self) -> anyhow::Result<bool> {
        (self.waits_for)("rebuilding the damaged store".to_owned());
        let rebuild = |config: &Config| {
            Ok(damage::rebuild(&config.node.data_dir, &store_options(config)?, &replication::references_of))
        };
        match self.blocking(rebuild).await? {
            Ok(entries_left_out) => {
                backoff::record(&self.config.node.data_dir, replication::clock::now())?;
                tracing::warn!(
                    entries_left_out,
                    "rebuilt the damaged store, the other replicas supply the message bodies that it lacks"
                );
                Ok(true)
            }
            Err(error) => {
                tracing::warn!(error = error.with_cause(), "the damaged store cannot be rebuilt");
                Ok(false)
            }
        }
    }

    /// Moves the store aside, if the other nodes have all that it has and a new one fits.
    async fn set_aside(&self, reason: &str) -> anyhow::Result<Replaceable> {
        let mut answer = replication::is_replaceable(&self.cluster).await;
        if let (Replaceable::Yes, Err(why)) = (&answer, check_room(self.config)) {
            answer = Replaceable::No(format!("{why:#}"));
        }
        if answer == Replaceable::Yes {
            let kept = damage::set_aside(&self.config.node.data_dir, true)?;
            tracing::warn!(kept = %kept.display(), reason, "the old store was moved aside, this node joins as a new node");
        }
        Ok(answer)
    }

    async fn blocking<T: Send + 'static>(&self, work: fn(&Config) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let config = self.config.clone();
        tokio::task::spawn_blocking(move || work(&config)).await?
    }
}

/// Fails with the reason of a refusal, unless the other nodes are worth asking again.
fn give_up_if_final(refusal: Replaceable, asked_since: Instant) -> anyhow::Result<()> {
    match refusal {
        Replaceable::No(why) => anyhow::bail!(why),
        Replaceable::NotNow(why) if asked_since.elapsed() >= PEERS_TIMEOUT => {
            anyhow::bail!("{why}; it asks again at its next start")
        }
        Replaceable::NotNow(_) | Replaceable::Yes => Ok(()),
    }
}

/// Checks that a second store fits beside the old one. A full disk would block the publishers of all nodes.
fn check_room(config: &Config) -> anyhow::Result<()> {
    let (size, free) = damage::size_and_free(&config.node.data_dir).context("cannot read the data directory")?;
    let memory = u64::try_from(server::store_memory_bytes(config))?;
    let reserve = config.storage.disk_free_limit_mb.saturating_mul(MIB).saturating_add(memory.min(free / 4));
    let needed = size.saturating_add(reserve);
    ensure!(free >= needed, "a new store needs {} MiB, but only {} MiB are free", needed / MIB, free / MIB);
    Ok(())
}

fn store_options(config: &Config) -> anyhow::Result<storage::Options> {
    // The operation that fails reports it.
    let mut options = storage::Options::new(Arc::new(|_: &storage::Error| {}));
    options.memory_bytes = server::store_memory_bytes(config);
    options.keys = config.seal_keys()?;
    Ok(options)
}
