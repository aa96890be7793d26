//! Opens the archive in a file or a pipe, which may be encrypted and compressed (ADR 0069).

use std::{
    env,
    fs::File,
    io::{self, Read, Seek},
    os::fd::AsFd,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use archive::packing::{Identity, Spool, unpack};
use ctl::{key_files, progress::Progress};

#[derive(Debug, clap::Args)]
pub(crate) struct Keys {
    /// File with a secret key of age that opens the backup, which must then be encrypted; may be repeated
    #[arg(long, value_name = "FILE")]
    identity: Vec<PathBuf>,
}

/// A backup that can be read more than once.
pub(super) struct Rereadable {
    stored: Stored,
    identities: Vec<Identity>,
}

enum Stored {
    File(File),
    Pipe(Spool),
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
    Ok(unpack(Box::new(Reporting::new(open_file(path)?)?), &identities)?)
}

fn open_file(path: &Path) -> Result<File> {
    ensure!(!path.is_dir(), "{} is a directory: name the backup in it", path.display());
    let file = if path == Path::new("-") {
        io::stdin().as_fd().try_clone_to_owned().map(File::from)
    } else {
        File::open(path)
    };
    file.with_context(|| format!("cannot open {}", path.display()))
}

impl Rereadable {
    /// Opens a file, or reads a pipe to its end.
    pub(super) fn open(path: &Path, keys: &Keys) -> Result<Self> {
        let identities = key_files::read(&keys.identity)?;
        let file = open_file(path)?;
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
