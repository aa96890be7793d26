//! `quorate ctl backup`: downloads an archive, and checks it on the way (ADR 0060).

mod destination;

use std::{
    io::{self, BufReader, Read},
    num::NonZeroUsize,
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context, Result, anyhow, ensure};
use archive::{Item, Reader};
use clap::Subcommand;

use self::destination::Destination;
use crate::{
    bytes,
    client::{Client, Error},
    progress::Progress,
    terminal,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Backup {
    /// Writes one consistent archive; `quorate backup verify` checks it, and `quorate restore` restores it
    Create {
        /// A file, a directory in which the file is named by its time, or - for standard output
        path: PathBuf,
        /// Most bytes per second; 0 for no limit
        #[arg(long, default_value = "20MiB", value_name = "BYTES", value_parser = bytes::parsed)]
        rate: u64,
        /// After a successful backup into a directory, delete all but this many of the newest there
        #[arg(long, value_name = "COUNT")]
        keep: Option<NonZeroUsize>,
        /// Seconds after which the command gives up
        #[arg(long, default_value_t = 43_200, value_name = "SECONDS")]
        timeout: u32,
        /// Leave out the messages of groups without a majority. Such a backup says so, and makes --keep delete nothing
        #[arg(long)]
        skip_unavailable: bool,
    },
}

/// Writes all that is read.
struct Copying<'a, R>(R, &'a mut Destination);

/// Prints nothing to standard output, where the archive may be.
pub(super) fn act(
    client: &Client,
    Backup::Create { path, rate, keep, timeout, skip_unavailable }: &Backup,
) -> Result<String> {
    ensure!(keep.is_none() || path.is_dir(), "--keep needs a directory, and {} is none", path.display());
    let cannot_write = || format!("cannot write the backup to {}", path.display());
    let mut destination = Destination::open(path).with_context(cannot_write)?;
    let skip = if *skip_unavailable { "&skip_unavailable=true" } else { "" };
    let download =
        match client.download(&format!("quorate/backup?rate={rate}{skip}"), Duration::from_secs((*timeout).into())) {
            Err(Error::NotFound(_)) => return Err(anyhow!("the node's version has no online backups: upgrade it")),
            download => download?,
        };
    let (mut progress, mut blobs) = (Progress::start(), 0);
    let mut reader = Reader::open(BufReader::with_capacity(128 * 1024, Copying(download, &mut destination)))?;
    while let Some(item) = reader.next_item()? {
        blobs += u64::from(matches!(item, Item::Blob(..)));
        progress.update(reader.position(), blobs, reader.manifest().blobs);
    }
    let (manifest, size) = (reader.manifest().clone(), reader.position());
    drop(reader);
    let written = destination.complete(manifest.time_ms, manifest.left_out.is_empty()).with_context(cannot_write)?;
    let (summary, pause_ms) = (progress.summary(size), manifest.pause_us.div_ceil(1000));
    drop(progress);
    terminal::complain(&format!("Wrote {}: {summary}. Queues were paused for {pause_ms} ms.", written.display()));
    if !manifest.left_out.is_empty() {
        terminal::complain(&format!(
            "INCOMPLETE: the unavailable groups {:?} are left out. `quorate backup verify --list` names their queues.",
            manifest.left_out
        ));
        return Ok(String::new());
    }
    keep.map(|keep| destination::prune(path, &written, keep)).transpose().context("cannot delete an old backup")?;
    Ok(String::new())
}

impl<R: Read> Read for Copying<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let explain = |what: &str, error: io::Error| io::Error::new(error.kind(), format!("{what}: {error}"));
        let count = self
            .0
            .read(buffer)
            .map_err(|error| explain("the backup was not completed: cannot read from the node", error))?;
        self.1.write(&buffer[..count]).map_err(|error| explain("cannot write the backup", error))?;
        Ok(count)
    }
}
