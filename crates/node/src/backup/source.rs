//! Opens the archive in a file, a pipe or a directory of rounds, which may be encrypted and compressed (ADR 0069, 0080).
#![expect(clippy::print_stderr, reason = "a command line tool")]

use std::{
    env,
    fs::File,
    io::{self, Read, Seek},
    os::fd::AsFd,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use archive::{
    packing::{Identity, Spool, unpack},
    rounds::{Directory, Whole},
};
use ctl::{
    key_files,
    progress::{Progress, parse_utc, utc},
};

#[derive(Debug, clap::Args)]
pub(crate) struct Keys {
    /// File with a secret key of age that opens the backup, which must then be encrypted; may be repeated
    #[arg(long, value_name = "FILE")]
    identity: Vec<PathBuf>,
    /// In a directory of rounds, take the last one at or before this time, such as 2030-01-31T23:59:59Z
    #[arg(long, value_name = "TIME", value_parser = parse_utc)]
    at: Option<u64>,
}

/// A backup that can be read more than once.
pub(super) struct Rereadable {
    stored: Stored,
    identities: Vec<Identity>,
}

enum Stored {
    File(File),
    Pipe(Spool),
    Round(Whole),
}

/// A file that reports how far it is read.
struct Reporting {
    file: File,
    /// Zero for a pipe.
    size: u64,
    position: u64,
    progress: Option<Progress>,
}

/// Returns the archive, to be read once.
pub(super) fn open(path: &Path, keys: &Keys) -> Result<Box<dyn Read>> {
    let identities = key_files::read(&keys.identity)?;
    if is_directory(path) {
        return Ok(choose(path, identities, keys.at)?.read());
    }
    Ok(unpack(Box::new(Reporting::new(open_file(path, keys.at)?)?), &identities)?)
}

fn is_directory(path: &Path) -> bool {
    path != Path::new("-") && path.is_dir()
}

fn choose(path: &Path, identities: Vec<Identity>, at_ms: Option<u64>) -> Result<Whole> {
    let report =
        &mut |number, damage| eprintln!("Warning: round {number} is not whole, so an older one is used: {damage}.");
    let round = Whole::choose(Box::new(Directory(path.to_owned())), identities, at_ms, report);
    let round = round.with_context(|| format!("cannot use {}", path.display()))?;
    eprintln!("Using round {} of {} in {}.", round.number(), utc(round.manifest().time_ms), path.display());
    Ok(round)
}

fn open_file(path: &Path, at_ms: Option<u64>) -> Result<File> {
    ensure!(at_ms.is_none(), "a time needs a directory of rounds, and {} is none", path.display());
    let file = if path == Path::new("-") {
        io::stdin().as_fd().try_clone_to_owned().map(File::from)
    } else {
        File::open(path)
    };
    file.with_context(|| format!("cannot open {}", path.display()))
}

impl Rereadable {
    /// Opens a file or a round, or reads a pipe to its end.
    pub(super) fn open(path: &Path, keys: &Keys) -> Result<Self> {
        Self::open_at(path, keys, keys.at)
    }

    /// Does the same for another time than that in `keys`.
    pub(super) fn open_at(path: &Path, keys: &Keys, at_ms: Option<u64>) -> Result<Self> {
        let identities = key_files::read(&keys.identity)?;
        if is_directory(path) {
            return Ok(Rereadable { stored: Stored::Round(choose(path, identities, at_ms)?), identities: Vec::new() });
        }
        let file = open_file(path, at_ms)?;
        if file.metadata()?.is_file() {
            return Ok(Rereadable { stored: Stored::File(file), identities });
        }
        let spool = Spool::fill(&mut Reporting::new(file)?).with_context(|| {
            format!("cannot copy the piped backup into {} (name a file, or set TMPDIR)", env::temp_dir().display())
        })?;
        Ok(Rereadable { stored: Stored::Pipe(spool), identities })
    }

    /// Returns the archive from its start.
    pub(super) fn read(&mut self, shows_progress: bool) -> io::Result<Box<dyn Read + '_>> {
        let file: Box<dyn Read> = match &mut self.stored {
            Stored::Round(round) => return Ok(round.read()),
            Stored::Pipe(spool) => spool.read()?,
            Stored::File(file) => {
                file.rewind()?;
                if shows_progress { Box::new(Reporting::new(file.try_clone()?)?) } else { Box::new(file) }
            }
        };
        unpack(file, &self.identities)
    }
}

impl Reporting {
    fn new(file: File) -> io::Result<Self> {
        Ok(Reporting { size: file.metadata()?.len(), file, position: 0, progress: Some(Progress::start()) })
    }
}

impl Read for Reporting {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.position += u64::try_from(count).unwrap_or(0);
        self.progress.take_if(|_| count == 0);
        self.progress.iter_mut().for_each(|progress| progress.update(self.position, self.position, self.size));
        Ok(count)
    }
}
