//! `quorate backup salvage`: writes what can be read of a store into a backup, and says what is missing.

use std::{
    fs::{self, OpenOptions},
    io::{BufWriter, Write},
    os::unix::fs::OpenOptionsExt,
    path::PathBuf,
    sync::Arc,
};

use anyhow::{Context, Result, ensure};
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
        let store = self.open()?;
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&self.file);
        let file = file.with_context(|| format!("cannot create {}", self.file.display()))?;
        let report = write(&store, file).inspect_err(|_| drop(fs::remove_file(&self.file)))?;
        let mut missing = missing(&report);
        if let Err(error) = store.check_whole() {
            missing.insert(0, format!("Some writes or files, possibly the last messages: {}", error.with_cause()));
        }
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

    fn open(&self) -> Result<Arc<RocksStore>> {
        let path = Some(damage::store(&self.store)).filter(|path| path.is_dir()).unwrap_or_else(|| self.store.clone());
        ensure!(path.join("CURRENT").exists(), "{} is neither a data directory nor a store", self.store.display());
        // The operation that fails reports it.
        let mut options = storage::Options::new(Arc::new(|_: &storage::Error| {}));
        options.keys = config::read_seal_keys(&self.key_file.clone().unwrap_or_default())?;
        RocksStore::open_for_salvage(&path, options)
            .with_context(|| format!("cannot read the store in {}", path.display()))
    }
}

fn write(store: &RocksStore, file: fs::File) -> Result<Report> {
    let mut out = BufWriter::new(&file);
    let source = Source { store, heads: &|group, from| store.readable_heads(group, from) };
    let report = salvage::write(source, rand::random(), clock::now(), &mut out)?;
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
        let entries = format!("Log entries {} to {}", gap.start, gap.end - 1);
        lines.push(match *group {
            GroupId::META => format!("{entries} of the metadata, with the last declarations and changes of users"),
            group => format!("{entries} of group {group}, with the messages that were published in them"),
        });
    }
    for group in &report.absent {
        let queues = report.metadata.queues_in_group(*group).filter(|queue| !queue.is_history).count();
        lines.push(format!("All messages of the {queues} queues in group {group}, of which this store has no replica"));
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
