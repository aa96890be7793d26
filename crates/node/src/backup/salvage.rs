//! `quorate backup salvage`: writes what can be read of a store into a backup, and says what is missing.

use std::{
    collections::BTreeMap,
    fs::{self, OpenOptions},
    io::{BufWriter, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context, Result, bail};
use replication::{
    clock,
    salvage::{self, Report, Source},
};
use storage::{RocksStore, damage};
use types::GroupId;

use crate::config;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The data directory of a stopped node, or one of its folders store.damaged-N; it is not changed
    store: PathBuf,
    /// The backup to write, which must not exist; it is not encrypted
    file: PathBuf,
    /// The file of storage.key_file, if the store is sealed
    #[arg(long, value_name = "FILE")]
    key_file: Option<PathBuf>,
}

impl Args {
    pub(super) fn run(&self) -> Result<()> {
        let store = self.find_store()?;
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&self.file);
        let file = file.with_context(|| format!("cannot create {}", self.file.display()))?;
        let (report, mut missing) = self.write(&store, file).inspect_err(|_| drop(fs::remove_file(&self.file)))?;
        missing.extend(self::missing(&report));
        println!("Wrote {} with {} messages.", self.file.display(), report.messages);
        if missing.is_empty() {
            println!("Nothing is missing of what this store had.");
        } else {
            println!("MISSING:\n  {}", missing.join("\n  "));
        }
        if report.gaps.iter().any(|(group, _)| *group != GroupId::META) {
            println!("Messages that were consumed after the unreadable entries may be delivered again.");
        }
        println!(
            "`quorate restore` starts a cluster from it, and `quorate backup restore-queue` adds a queue to a running one."
        );
        Ok(())
    }

    fn find_store(&self) -> Result<PathBuf> {
        for path in [damage::store(&self.store), self.store.clone()] {
            if path.is_dir() && damage::is_store(&path).with_context(|| format!("cannot read {}", path.display()))? {
                return Ok(path);
            }
        }
        bail!("{} is neither a data directory nor a store", self.store.display())
    }

    fn options(&self) -> Result<storage::Options> {
        // The operation that fails reports it.
        let mut options = storage::Options::new(Arc::new(|_: &storage::Error| {}));
        options.keys = config::read_seal_keys(&self.key_file.clone().unwrap_or_default())?;
        Ok(options)
    }

    /// Also returns a line if the store itself is not whole.
    fn write(&self, store: &Path, file: fs::File) -> Result<(Report, Vec<String>)> {
        let mut scratch = self.file.clone().into_os_string();
        scratch.push(".tables");
        let created = fs::DirBuilder::new().mode(0o700).create(&scratch);
        created.with_context(|| format!("cannot create {}", scratch.display()))?;
        let written = self.write_with(store, scratch.as_ref(), file);
        fs::remove_dir_all(&scratch).with_context(|| format!("cannot remove {}", scratch.display()))?;
        written
    }

    fn write_with(&self, path: &Path, scratch: &Path, file: fs::File) -> Result<(Report, Vec<String>)> {
        let store = RocksStore::open_for_salvage(path, scratch, self.options()?);
        let store = store.with_context(|| format!("cannot read the store in {}", path.display()))?;
        let report = write(&store, store.with_blanked_logs(scratch, self.options()?)?.as_deref(), file)?;
        let lacking = store.check_whole().err();
        let line =
            lacking.map(|error| format!("Some writes or files, possibly the last messages: {}", error.with_cause()));
        Ok((report, Vec::from_iter(line)))
    }
}

fn write(store: &RocksStore, blanked: Option<&RocksStore>, file: fs::File) -> Result<Report> {
    let mut out = BufWriter::new(&file);
    // Only the store itself shows whether the end of a log is among the damage.
    let heads = |group, from| {
        let mut heads = store.readable_heads(group, from);
        if let Some(blanked) = blanked {
            // A read that has failed only once has blanked entries which the store still has.
            let both = blanked.readable_heads(group, from).records.into_iter().chain(heads.records);
            heads.records = BTreeMap::from_iter(both.map(|record| (record.index, record))).into_values().collect();
        }
        heads
    };
    let report = salvage::write(Source { store, heads: &heads }, rand::random(), clock::now(), &mut out)?;
    out.flush().and_then(|()| file.sync_all()).context("cannot write the backup")?;
    Ok(report)
}

/// Returns a line for each thing that the backup lacks.
fn missing(report: &Report) -> Vec<String> {
    let name = |queue: &metadata::Queue| {
        format!("'{}' in vhost '{}'", queue.name.to_string().escape_debug(), queue.vhost.to_string().escape_debug())
    };
    let mut lines = Vec::new();
    for (group, gap) in &report.gaps {
        let entries = match gap.end {
            u64::MAX => format!("Any log entries from {} on", gap.start),
            end => format!("Log entries {} to {}", gap.start, end - 1),
        };
        lines.push(match *group {
            GroupId::META => format!("{entries} of the metadata, with the last declarations and changes of users"),
            group => format!("{entries} of group {group}, with the messages that were published in them"),
        });
    }
    for group in &report.absent {
        let queues = report.metadata.queues_in_group(*group).filter(|queue| !queue.is_history).count();
        lines.push(format!(
            "All messages of the {queues} queues in group {group}, of which this store has no readable replica"
        ));
    }
    for (queue, count) in &report.without_body {
        let queue = report.metadata.queue_by_id(*queue).map_or_else(|| queue.to_string(), name);
        lines.push(format!("{count} messages of {queue}, whose bodies cannot be read"));
    }
    if report.without_queue > 0 {
        lines.push(format!("{} messages of queues whose declarations cannot be read", report.without_queue));
    }
    lines
}
