//! The starts of a node whose store is damaged, or is noted as such. They call `storage` in the order in which the node's
//! `recovery` does, without its pauses, and with a fixed answer in place of the other nodes'.

use std::{
    fs,
    ops::Range,
    path::Path,
    sync::{Arc, mpsc},
};

use anyhow::{Context, Result, bail, ensure};
use storage::{
    Checkpoint, Completion, Error, LogRecord, LogStore, Options, RocksStore,
    damage::{self, Finding},
};
use types::GroupId;

use crate::{
    disk::Disk,
    files::{self, Files},
    sweep::{Outcome, Subject},
};

const GROUP: GroupId = GroupId(1);
/// The confirmed entries. The first are in tables and a blob file, the others in three blocks of the write-ahead log.
const FLUSHED: Range<u64> = 1..30;
const LOGGED: Range<u64> = FLUSHED.end..55;
const ALL: Range<u64> = FLUSHED.start..LOGGED.end;
/// The names of two values of the node: one that the old store has, and one that is written after a start.
const IDENTITY: &str = "uuid";
const CONFIRMED: &str = "confirmed";

/// The kind of damage in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Harm {
    /// Nothing: a read has failed, and works again.
    Passed,
    /// A block of message bodies, which a rebuild empties. The other nodes have all data.
    BlockOfBodies,
    /// The footer of their table, which a rebuild removes. The file `SYNCED` is lost too, as a power failure may do.
    TableOfBodies,
    /// A table of Raft logs. The other nodes have all data.
    TableOfLog,
    /// A synced part of the write-ahead log, so that the node must never serve.
    WriteAheadLog,
}

pub(crate) struct Start {
    harm: Harm,
    /// The entries whose bodies the harm has destroyed.
    destroyed: Vec<u64>,
    /// The files of the damaged store.
    store: Files,
}

impl Start {
    pub(crate) fn prepare(harm: Harm, data: &Path) -> Result<Self> {
        let store = damage::store(data);
        for indexes in [FLUSHED, LOGGED] {
            fill(&*RocksStore::open(&store, options())?, indexes)?;
        }
        let (file, percent) = match harm {
            Harm::Passed | Harm::BlockOfBodies => (files::newest(&store, "sst", "rbody")?, 50),
            Harm::TableOfBodies => (files::newest(&store, "sst", "rbody")?, 100),
            Harm::TableOfLog => (files::newest(&store, "sst", "rlog")?, 1),
            Harm::WriteAheadLog => (files::newest(&store, "log", "head")?, 50),
        };
        if harm != Harm::Passed {
            files::flip(&file, percent)?;
        }
        if harm == Harm::TableOfBodies {
            fs::remove_file(store.join("SYNCED"))?;
        }
        if harm != Harm::WriteAheadLog {
            let what = if harm == Harm::Passed { "IO error: While pread" } else { "Corruption: checksum mismatch" };
            fs::write(data.join("DAMAGED"), format!("{what}: {}\n", file.display()))?;
        }
        let scratch = tempfile::tempdir()?;
        let readable = RocksStore::open_for_salvage(&store, scratch.path(), options())?;
        let destroyed = FLUSHED.filter(|index| readable.read_blob(GROUP, *index).is_err()).collect();
        Ok(Start { harm, destroyed, store: Files::read(&store)? })
    }

    /// Starts as a node does. Returns the store with which it serves.
    fn start(&self, data: &Path, outcome: &mut Outcome) -> Result<Arc<RocksStore>> {
        // A node tries one rebuild, and examines the store again while the other nodes do not agree to a replacement.
        for may_rebuild in [true, false] {
            damage::finish_replacement(data)?;
            let Err(known) = damage::refuse_known(data) else { break };
            match damage::reexamine(&known, &options())? {
                Finding::Sound => break,
                Finding::DamagedTables(_) if may_rebuild && rebuild(data).is_ok() => break,
                _ if matches!(self.harm, Harm::BlockOfBodies | Harm::TableOfLog) => {
                    outcome.is_replacing = true;
                    damage::set_aside(data, true)?;
                    break;
                }
                Finding::DamagedTables(error) | Finding::Unusable(error) => ensure!(may_rebuild, error.with_cause()),
            }
        }
        let opened = RocksStore::open(damage::store(data), options());
        if let Err(error) = &opened
            && error.is_damage()
        {
            damage::note(data, error);
        }
        Ok(opened?)
    }

    /// Checks that a store with which the node serves has all that the node has confirmed.
    fn check(&self, store: &dyn LogStore, outcome: &Outcome) -> Result<()> {
        let has_confirmed = store.read_node_value(CONFIRMED)?.is_some();
        ensure!(has_confirmed || !outcome.has_confirmed, "the node serves without what it confirmed after its repair");
        if store.read_node_value(IDENTITY)?.is_some() {
            return self.check_contents(store).context("the node serves with less than it has confirmed");
        }
        ensure!(outcome.is_replacing, "the node serves with an empty store, though no other node has its data");
        let is_kept = |old: &Arc<dyn LogStore>| self.intact().all(|index| has_body(&**old, index));
        ensure!(store.set_aside_stores().iter().any(is_kept), "no store that was set aside has the old messages");
        Ok(())
    }

    fn check_contents(&self, store: &dyn LogStore) -> Result<()> {
        let state = store.recover(GROUP)?;
        let last = state.last.map_or(0, |last| last.index);
        ensure!(last == ALL.end - 1, "its log ends at entry {last} of {}", ALL.end - 1);
        let heads = store.read_heads(GROUP, ALL, usize::MAX)?.into_iter().map(|record| record.head);
        ensure!(heads.eq(ALL.map(|index| record(index).head)), "its log has other entries");
        ensure!(state.vote == Some(vote(&LOGGED).into()), "it has another vote");
        ensure!(store.read_checkpoint(GROUP)? == Some(checkpoint(&LOGGED)), "it has another checkpoint");
        for index in ALL.filter(|index| !has_body(store, *index)) {
            // A body that is known to be unreadable is repaired from the old store, or else reported as lost.
            let is_known = matches!(store.read_blob(GROUP, index), Err(Error::Body { .. }));
            ensure!(is_known, "the body of entry {index} is wrong or missing, without an error");
            let is_kept = || store.set_aside_stores().iter().any(|old| has_body(&**old, index));
            ensure!(self.destroyed.contains(&index) || is_kept(), "the body of entry {index} is gone");
        }
        Ok(())
    }

    fn intact(&self) -> impl Iterator<Item = u64> {
        ALL.filter(|index| !self.destroyed.contains(index))
    }
}

impl Subject for Start {
    fn run(&self, disk: &Disk) -> Result<Outcome> {
        let mut outcome = Outcome::default();
        let started = self.start(disk.folder(), &mut outcome);
        // A write that meets the fault is not confirmed.
        let confirm = |store: &Arc<RocksStore>| store.write_node_value(CONFIRMED, "yes".into()).is_ok();
        outcome.has_confirmed = started.as_ref().is_ok_and(confirm);
        disk.heal()?;
        if let Ok(store) = started {
            outcome.has_succeeded = true;
            self.check(&*store, &outcome)?;
        }
        Ok(outcome)
    }

    fn run_again(&self, data: &Path, first: &Outcome) -> Result<()> {
        let mut outcome = *first;
        // A node that finds damage when it opens its store restarts.
        match self.start(data, &mut outcome).or_else(|_| self.start(data, &mut outcome)) {
            Ok(store) => self.check(&*store, &outcome).context("at the next start"),
            Err(_) if self.harm == Harm::WriteAheadLog => {
                ensure!(Files::read(&damage::store(data))? == self.store, "the store that is refused was changed");
                Ok(())
            }
            Err(error) => bail!("the node does not start once the fault has passed: {error:#}"),
        }
    }
}

fn options() -> Options {
    let mut options = Options::new(Arc::new(|_| {}));
    options.memory_bytes = Options::MEMORY_BYTES_MIN;
    options
}

fn rebuild(data: &Path) -> Result<u64, Error> {
    damage::rebuild(data, &options(), &|_, _| Some(Vec::new()))
}

fn fill(store: &dyn LogStore, indexes: Range<u64>) -> Result<()> {
    store.write_node_value(IDENTITY, "old".into())?;
    wait(|done| store.save_vote(GROUP, vote(&indexes).into(), done))?;
    wait(|done| store.write_checkpoint(GROUP, checkpoint(&indexes), done))?;
    indexes.into_iter().try_for_each(|index| wait(|done| store.append(GROUP, vec![record(index)], done)))
}

fn wait(queue: impl FnOnce(Completion)) -> Result<()> {
    let (sender, done) = mpsc::sync_channel(1);
    queue(Box::new(move |result| drop(sender.send(result))));
    Ok(done.recv()??)
}

/// Each tenth body is large enough for a blob file.
fn record(index: u64) -> LogRecord {
    let blob = index.to_le_bytes().repeat(if index.is_multiple_of(10) { 600 } else { 400 });
    LogRecord { index, head: format!("head of {index}").into(), blob: blob.into() }
}

fn vote(indexes: &Range<u64>) -> String {
    format!("vote before {}", indexes.start)
}

fn checkpoint(indexes: &Range<u64>) -> Checkpoint {
    Checkpoint { meta: "meta".into(), segments: vec![(1, format!("state before {}", indexes.start).into())] }
}

fn has_body(store: &dyn LogStore, index: u64) -> bool {
    store.read_blob(GROUP, index).is_ok_and(|blob| blob == Some(record(index).blob))
}
