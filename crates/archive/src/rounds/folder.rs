//! The place of the files of rounds: a directory, or memory for tests.

use std::{
    collections::BTreeMap,
    fmt,
    fs::{self, File},
    io::{self, Cursor, Read, Write},
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;

use super::Error;

/// Files that never change.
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
}

/// A folder in the hands of its only writer.
pub trait FolderMut: Folder {
    /// Adds a file, which has its name only when it is whole.
    ///
    /// # Errors
    /// When `fill` or the disk fails, or another follower has taken over.
    fn create(&self, name: &str, fill: &mut dyn FnMut(&mut dyn Write) -> Result<(), Error>) -> Result<(), Error>;

    /// Deletes a file.
    ///
    /// # Errors
    /// When the disk fails, or another follower has taken over.
    fn remove(&self, name: &str) -> Result<(), Error>;

    /// Makes all changes so far outlast a loss of power.
    ///
    /// # Errors
    /// When the disk fails.
    fn sync(&self) -> io::Result<()>;
}

/// The directory at this path, for reading. A follower needs a [`Claim`](super::Claim).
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
}

impl FolderMut for Memory {
    fn create(&self, name: &str, fill: &mut dyn FnMut(&mut dyn Write) -> Result<(), Error>) -> Result<(), Error> {
        let mut file = Vec::new();
        fill(&mut file)?;
        self.files().insert(name.to_owned(), file.into());
        Ok(())
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        self.files().remove(name);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}
