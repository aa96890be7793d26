//! The place of the files of rounds: a directory, or memory for tests.

use std::{
    collections::BTreeMap,
    fmt,
    fs::{self, File},
    io::{self, BufWriter, Cursor, Read, Write},
    os::unix::fs::OpenOptionsExt,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;

use super::Error;

/// The name of a file until it is whole.
const PARTIAL: &str = "round.partial";

/// Files that are written once. There is one writer at a time.
pub trait Folder: fmt::Debug {
    /// Returns the names of all files.
    ///
    /// # Errors
    /// When the disk fails.
    fn names(&self) -> io::Result<Vec<String>>;

    /// Opens a file.
    ///
    /// # Errors
    /// When it is missing, or the disk fails.
    fn open(&self, name: &str) -> io::Result<Box<dyn Read>>;

    /// Adds a file, which has its name only when it is whole.
    ///
    /// # Errors
    /// When `fill` or the disk fails.
    fn create(&self, name: &str, fill: &mut dyn FnMut(&mut dyn Write) -> Result<(), Error>) -> Result<(), Error>;

    /// Deletes a file.
    ///
    /// # Errors
    /// When the disk fails.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes all changes so far outlast a loss of power.
    ///
    /// # Errors
    /// When the disk fails.
    fn sync(&self) -> io::Result<()>;
}

/// The directory at this path.
#[derive(Clone, Debug)]
pub struct Directory(pub PathBuf);

/// Files in memory. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Memory(Arc<Mutex<BTreeMap<String, Bytes>>>);

impl Folder for Directory {
    fn names(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.0)? {
            let entry = entry?;
            if !entry.file_type()?.is_dir() {
                names.push(entry.file_name().to_string_lossy().into_owned());
            }
        }
        Ok(names)
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        Ok(Box::new(File::open(self.0.join(name))?))
    }

    fn create(&self, name: &str, fill: &mut dyn FnMut(&mut dyn Write) -> Result<(), Error>) -> Result<(), Error> {
        let partial = self.0.join(PARTIAL);
        let mut file =
            BufWriter::new(File::options().write(true).create(true).truncate(true).mode(0o600).open(&partial)?);
        let written = fill(&mut file).and_then(|()| Ok(file.flush()?));
        if let Err(error) = written.and_then(|()| Ok(file.get_ref().sync_all()?)) {
            // The disk may be full. If this fails too, the next file takes its place.
            fs::remove_file(partial).ok();
            return Err(error);
        }
        Ok(fs::rename(partial, self.0.join(name))?)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.0.join(name))
            .map_err(|error| io::Error::new(error.kind(), format!("cannot delete {name}: {error}")))
    }

    fn sync(&self) -> io::Result<()> {
        File::open(&self.0)?.sync_all()
    }
}

impl Memory {
    /// Locks the files, by name.
    pub fn files(&self) -> MutexGuard<'_, BTreeMap<String, Bytes>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Folder for Memory {
    fn names(&self) -> io::Result<Vec<String>> {
        Ok(self.files().keys().cloned().collect())
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        Ok(Box::new(Cursor::new(self.files().get(name).cloned().ok_or(io::ErrorKind::NotFound)?)))
    }

    fn create(&self, name: &str, fill: &mut dyn FnMut(&mut dyn Write) -> Result<(), Error>) -> Result<(), Error> {
        let mut file = Vec::new();
        fill(&mut file)?;
        self.files().insert(name.to_owned(), file.into());
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.files().remove(name);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}
