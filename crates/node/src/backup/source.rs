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
    rounds::{Choice, Chosen},
};
use ctl::{
    key_files,
    progress::{Progress, exact_utc, parse_utc},
};

use super::opener::Opener;

/// Most rounds that are named when an older one is used.
const PASSED_OVER_MAX: usize = 5;

#[derive(Debug, clap::Args)]
pub(crate) struct Keys {
    /// File with a secret key of age that opens the backup, which must then be encrypted; may be repeated
    #[arg(long, value_name = "FILE")]
    pub identity: Vec<PathBuf>,
    /// In a directory of rounds, take the last one at or before this time, such as 2030-01-31T23:59:59Z
    #[arg(long, value_name = "TIME", value_parser = parse_utc)]
    pub at: Option<u64>,
    /// In a directory of rounds, also take one that is damaged, or that a Raft group has missed, and say what it lacks
    #[arg(long)]
    pub partial: bool,
}

/// A backup that can be read more than once.
pub(super) struct Rereadable {
    stored: Stored,
    identities: Vec<Identity>,
}

enum Stored {
    File(File),
    Pipe(Spool),
    Round(Chosen),
}

/// A file that reports how far it is read.
struct Reporting {
    file: File,
    /// Zero for a pipe.
    size: u64,
    position: u64,
    progress: Option<Progress>,
}

/// Returns the archive, to be read once, and the round that it is of.
pub(super) fn open(path: &Path, keys: &Keys) -> Result<(Box<dyn Read>, Option<Chosen>)> {
    if is_directory(path) {
        let round = choose(path, keys)?;
        return Ok((round.read(), Some(round)));
    }
    let identities = key_files::read(&keys.identity)?;
    Ok((unpack(Box::new(Reporting::new(open_file(path, keys)?)?), &identities)?, None))
}

/// Returns whether a path is taken for a directory of rounds.
pub(super) fn is_directory(path: &Path) -> bool {
    path != Path::new("-") && path.is_dir()
}

fn choose(path: &Path, keys: &Keys) -> Result<Chosen> {
    let (choice, mut passed_over) = (Choice { at_ms: keys.at, accepts_partial: keys.partial }, 0);
    let report = &mut |number, why| {
        passed_over += 1;
        if passed_over <= PASSED_OVER_MAX {
            eprintln!("Warning: round {number} is not whole, so an older one is used: {why}.");
        }
    };
    let round = Chosen::choose(Box::new(Opener::start(path)), key_files::read(&keys.identity)?, choice, report);
    let round = round.with_context(|| format!("cannot use {}", path.display()))?;
    let summary = round.summary();
    eprintln!("Using round {} of {} in {}.", summary.number, exact_utc(summary.manifest.time_ms), path.display());
    if passed_over > 0 && !keys.partial {
        eprintln!("Later rounds that are not whole: {passed_over}. --partial takes what the last of them has.");
    }
    let gaps = summary.gaps.iter().map(ToString::to_string);
    for lack in gaps.chain(round.damage().iter().map(ToString::to_string)) {
        eprintln!("Warning: the round is partial: {lack}.");
    }
    Ok(round)
}

fn open_file(path: &Path, keys: &Keys) -> Result<File> {
    ensure!(keys.at.is_none(), "a time needs a directory of rounds, and {} is none", path.display());
    ensure!(!keys.partial, "--partial needs a directory of rounds, and {} is none", path.display());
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
        if is_directory(path) {
            return Ok(Rereadable { stored: Stored::Round(choose(path, keys)?), identities: Vec::new() });
        }
        let identities = key_files::read(&keys.identity)?;
        let file = open_file(path, keys)?;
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
