//! `quorate backup salvage`: writes what can be read of a store into a backup, and says what is missing.

use std::{
    fs::{self, OpenOptions},
    io::{BufWriter, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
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
        let report = self.write(&store, file).inspect_err(|_| drop(fs::remove_file(&self.file)))?;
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
        RocksStore::open_for_salvage(&path, self.options()?)
            .with_context(|| format!("cannot read the store in {}", path.display()))
    }

    fn options(&self) -> Result<storage::Options> {
        // The operation that fails reports it.
        let mut options = storage::Options::new(Arc::new(|_: &storage::Error| {}));
        options.keys = config::read_seal_keys(&self.key_file.clone().unwrap_or_default())?;
        Ok(options)
    }

    fn write(&self, store: &RocksStore, file: fs::File) -> Result<Report> {
        let mut scratch = self.file.clone().into_os_string();
        scratch.push(".tables");
        let created = fs::DirBuilder::new().mode(0o700).create(&scratch);
        created.with_context(|| format!("cannot create {}", scratch.display()))?;
        let written = self.options().and_then(|options| {
            let blanked = store.with_blanked_logs(scratch.as_ref(), options)?;
            write(store, blanked.as_deref(), file)
        });
        fs::remove_dir_all(&scratch).with_context(|| format!("cannot remove {}", scratch.display()))?;
        written
    }
}

fn write(store: &RocksStore, blanked: Option<&RocksStore>, file: fs::File) -> Result<Report> {
    let mut out = BufWriter::new(&file);
    // Only the store itself shows whether the end of a log is among the damage.
    let heads = |group, from| {
        let mut heads = store.readable_heads(group, from);
        if let Some(blanked) = blanked {
            heads.records = blanked.readable_heads(group, from).records;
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
