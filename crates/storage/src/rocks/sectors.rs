//! Copies a file from a disk that cannot read all of it.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::Path,
};

/// The unit in which a disk fails to read. Unit: bytes.
const SECTOR_BYTES: usize = 4096;
/// A file is given up after this many failed reads. Each may take seconds.
const FAILURES_MAX: usize = 256;

/// The content of a file, with zeros for what cannot be read.
pub(super) struct Sectors {
    pub(super) content: Vec<u8>,
    /// The errors of the sectors that cannot be read.
    pub(super) errors: Vec<io::Error>,
}

impl Sectors {
    pub(super) fn read(path: &Path, size: usize) -> io::Result<Self> {
        let (file, mut content, mut errors) = (File::open(path)?, vec![0; size], Vec::new());
        for (sector, offset) in content.chunks_mut(SECTOR_BYTES).zip((0..).step_by(SECTOR_BYTES)) {
            errors.extend(file.read_exact_at(sector, offset).err());
            if errors.len() > FAILURES_MAX {
                break;
            }
        }
        Ok(Sectors { content, errors })
    }

    /// Returns whether the rest of the file was not tried.
    pub(super) fn is_given_up(&self) -> bool {
        self.errors.len() > FAILURES_MAX
    }

    /// Puts a file with this content in the place of a link, whose target stays as it is.
    pub(super) fn replace(&self, link: &Path) -> io::Result<()> {
        fs::remove_file(link)?;
        fs::write(link, &self.content)
    }
}
