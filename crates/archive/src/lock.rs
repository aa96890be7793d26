//! Locks that keep two commands from writing to one place, also on different hosts.
//!
//! NFS passes a lock to its server only if it is on a regular file that is open for writing. One on a directory succeeds on
//! every host.

use std::{
    fs::{self, File, TryLockError},
    io,
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

/// A locked file, which is deleted when this is dropped. One that a killed process has left is taken over.
#[derive(Debug)]
pub struct Lock {
    path: PathBuf,
    file: File,
}

impl Lock {
    /// Locks the file at this path, and creates it if it is missing. Returns `None` if it is locked already.
    ///
    /// # Errors
    /// When the file cannot be written, or the file system has no locks.
    pub fn take(path: &Path) -> io::Result<Option<Lock>> {
        let failed = |error: io::Error, advice| {
            io::Error::new(error.kind(), format!("cannot lock {}: {error}{advice}", path.display()))
        };
        // In two steps, so that no file is created at the end of a symbolic link.
        let file = match File::options().write(true).create_new(true).mode(0o600).open(path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => File::options().write(true).open(path),
            created => created,
        };
        let file = file.map_err(|error| {
            let is_foreign = error.kind() == io::ErrorKind::PermissionDenied && path.is_file();
            failed(
                error,
                if is_foreign { "; it belongs to another user, so delete it once that command has ended" } else { "" },
            )
        })?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(failed(error, "; use a file system that has locks")),
        }
        // Its holder may have deleted it since it was opened.
        Ok(is_at(&file, path)?.then(|| Lock { path: path.to_owned(), file }))
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        if is_at(&self.file, &self.path).unwrap_or(false) {
            // A file that stays keeps nobody out.
            fs::remove_file(&self.path).ok();
        }
    }
}

fn is_at(file: &File, path: &Path) -> io::Result<bool> {
    let own = file.metadata()?;
    match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        named => named.map(|named| (named.dev(), named.ino()) == (own.dev(), own.ino())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_has_one_holder_at_a_time_and_leaves_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lock");
        fs::write(&path, "left by a killed process").unwrap();
        for _ in 0..2 {
            let lock = Lock::take(&path).unwrap().unwrap();
            assert!(Lock::take(&path).unwrap().is_none() && path.is_file());
            drop(lock);
            assert!(!path.exists());
        }
    }

    #[test]
    fn a_holder_whose_file_was_replaced_leaves_the_new_lock_alone() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("lock");
        let first = Lock::take(&path).unwrap().unwrap();
        fs::remove_file(&path).unwrap();
        let _second = Lock::take(&path).unwrap().unwrap();
        drop(first);
        assert!(Lock::take(&path).unwrap().is_none());
    }

    #[test]
    fn a_lock_that_cannot_be_taken_is_an_error_that_names_its_file() {
        let folder = tempfile::tempdir().unwrap();
        let error = Lock::take(folder.path()).unwrap_err().to_string();
        assert!(error.starts_with(&format!("cannot lock {}", folder.path().display())), "{error}");
    }
}
