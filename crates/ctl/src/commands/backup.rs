//! `quorate ctl backup`: downloads an archive, and checks and packs it on the way (ADR 0060, 0069).

mod destination;
mod follow;

use std::{
    io::{self, BufReader, Read},
    num::NonZeroUsize,
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context, Result, anyhow, ensure};
use archive::{
    Item, Reader,
    packing::{Layers, Packer, Recipient},
};
use clap::Subcommand;

use self::destination::Destination;
pub(super) use self::follow::stored_round;
use crate::{
    bytes,
    client::{Client, Error},
    key_files,
    progress::{self, Progress},
    terminal,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Backup {
    /// Writes one consistent archive; `verify` checks it, and `restore` restores it
    Create {
        /// A file, a directory in which the file is named by its time, or - for standard output
        path: PathBuf,
        /// Most bytes per second, before compression; 0 for no limit
        #[arg(long, default_value = "20MiB", value_name = "BYTES", value_parser = bytes::parsed)]
        rate: u64,
        /// After a successful backup into a directory, delete all but this many of the newest there
        #[arg(long, value_name = "COUNT")]
        keep: Option<NonZeroUsize>,
        /// Time after which the command gives up, in seconds or such as 2h
        #[arg(long, default_value_t = 43_200, value_name = "SECONDS", value_parser = crate::units::seconds::<u32>)]
        timeout: u32,
        /// Leave out the messages of groups without a majority. Such a backup says so, and makes --keep delete nothing
        #[arg(long)]
        skip_unavailable: bool,
        #[command(flatten)]
        packing: Packing,
    },
    /// Keeps a directory up to date with rounds of backups, each of which fetches only what is new
    Follow(follow::Follow),
    /// Lists the rounds in such a directory, with their ages
    Rounds {
        /// The directory
        directory: PathBuf,
    },
    /// Tells the cluster that it has no follower any more, which ends the alert
    ForgetFollower,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Packing {
    /// Compress the backup with zstd
    #[arg(long)]
    compress: bool,
    /// Encrypt the backup to this public key of age (age1…); may be repeated
    #[arg(long, value_name = "KEY")]
    recipient: Vec<String>,
    /// Encrypt the backup to the public keys in this file, one on each line; may be repeated
    #[arg(long, value_name = "FILE")]
    recipients_file: Vec<PathBuf>,
}

/// Writes all that is read.
struct Copying<'a, 'b, R>(R, &'a mut Packer<'b>);

/// Prints nothing to standard output, where the archive may be.
pub(super) fn act(client: &Client, command: &Backup) -> Result<String> {
    let (path, rate, keep, timeout, skip_unavailable, packing) = match command {
        Backup::Create { path, rate, keep, timeout, skip_unavailable, packing } => {
            (path, rate, keep, timeout, skip_unavailable, packing)
        }
        Backup::Follow(follow) => return follow.run(client).map(|()| String::new()),
        Backup::Rounds { directory } => return follow::list(directory),
        Backup::ForgetFollower => return Ok(client.delete(follow::FOLLOWER, None).map(|()| String::new())?),
    };
    ensure!(keep.is_none() || path.is_dir(), "--keep needs a directory, and {} is none", path.display());
    let cannot_write = || format!("cannot write the backup to {}", path.display());
    let layers = Layers::new(packing.compress, &packing.recipients()?)?;
    let is_encrypted = layers.suffix().ends_with(".age");
    if !is_encrypted && path.extension().is_some_and(|ending| ending == "age") {
        terminal::complain("Warning: the backup is NOT encrypted; add --recipient or --recipients-file.");
    }
    let mut destination = Destination::open(path, layers.suffix()).with_context(cannot_write)?;
    let skip = if *skip_unavailable { "&skip_unavailable=true" } else { "" };
    let download = match client.download(
        &format!("quorate/backup?rate={rate}{skip}"),
        &[],
        Duration::from_secs((*timeout).into()),
    ) {
        Err(Error::NotFound(_)) => return Err(anyhow!("the node's version has no online backups: upgrade it")),
        download => download?,
    };
    let (mut progress, mut blobs) = (Progress::start(), 0);
    let mut packer = layers.write_to(&mut destination).with_context(cannot_write)?;
    let mut reader = Reader::open(BufReader::with_capacity(128 * 1024, Copying(download, &mut packer)))?;
    while let Some(item) = reader.next_item()? {
        blobs += u64::from(matches!(item, Item::Blob(..)));
        progress.update(reader.position(), blobs, reader.manifest().blobs);
    }
    let (manifest, size) = (reader.manifest().clone(), reader.position());
    drop(reader);
    packer.finish().with_context(cannot_write)?;
    let compressed = if packing.compress {
        format!(", compressed to {}", progress::size(destination.size()))
    } else {
        String::new()
    };
    let written = destination.complete(manifest.time_ms, manifest.left_out.is_empty()).with_context(cannot_write)?;
    let (summary, pause_ms) = (progress.summary(size), manifest.pause_us.div_ceil(1000));
    drop(progress);
    terminal::complain(&format!(
        "Wrote {}: {summary}{compressed}. Queues were paused for {pause_ms} ms.",
        written.display()
    ));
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

impl Packing {
    fn recipients(&self) -> Result<Vec<Recipient>> {
        let mut recipients = key_files::read(&self.recipients_file)?;
        // Parsed here, because clap would print a secret key that was given by mistake.
        for (number, key) in (1..).zip(&self.recipient) {
            recipients.push(key.trim().parse().with_context(|| format!("cannot use --recipient number {number}"))?);
        }
        Ok(recipients)
    }
}

impl<R: Read> Read for Copying<'_, '_, R> {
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
