//! Where an archive goes. A file gets its name only when it is whole and durable, so a failure harms no older backup.

use std::{
    fs::{self, File},
    io::{self, IsTerminal, Write},
    num::NonZeroUsize,
    os::{fd::AsFd, unix::fs::OpenOptionsExt},
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use archive::packing::SUFFIXES;
use rustix::fs::{FlockOperation, flock};

use crate::progress::utc;

/// Large amounts of unwritten data would delay the syncs of a node on the same disk. Unit: bytes.
const UNSYNCED_MAX: usize = 8 * 1024 * 1024;

pub(super) struct Destination {
    file: File,
    path: PathBuf,
    /// The file's name until it is complete; `None` for a pipe or a device.
    partial: Option<PathBuf>,
    /// The end of the name that the file gets in a directory.
    suffix: &'static str,
    size: u64,
    unsynced: usize,
}

impl Destination {
    pub(super) fn open(path: &Path, suffix: &'static str) -> Result<Self> {
        let in_place = |file: File, path: &Path| {
            ensure!(!file.is_terminal(), "that is a terminal; name a file, or use a pipe");
            Ok(Destination { file, path: path.to_owned(), partial: None, suffix, size: 0, unsynced: 0 })
        };
        if path == Path::new("-") {
            return in_place(io::stdout().as_fd().try_clone_to_owned()?.into(), Path::new("standard output"));
        }
        if path.exists() && !path.is_file() && !path.is_dir() {
            return in_place(File::options().write(true).open(path)?, path);
        }
        let path = fs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
        let mut partial = if path.is_dir() { path.join("quorate") } else { path.clone() };
        partial.as_mut_os_string().push(".partial");
        let lock = |file: &File| match flock(file, FlockOperation::NonBlockingLockExclusive) {
            Err(error @ rustix::io::Errno::WOULDBLOCK) => Err(error).context("another backup is being written there"),
            // Some file systems have no locks.
            _ => Ok(()),
        };
        if let Ok(left) = File::options().read(true).write(true).open(&partial) {
            lock(&left)?;
            fs::remove_file(&partial)?;
        }
        let file = File::options().write(true).create_new(true).mode(0o600).open(&partial)?;
        lock(&file)?;
        Ok(Destination { file, path, partial: Some(partial), suffix, size: 0, unsynced: 0 })
    }

    /// Returns the number of bytes that were written.
    pub(super) fn size(&self) -> u64 {
        self.size
    }

    /// Returns the final path. In a directory, a backup that leaves groups out gets a name that [`prune`] does not count.
    pub(super) fn complete(mut self, time_ms: u64, has_all_groups: bool) -> io::Result<PathBuf> {
        let Some(partial) = &self.partial else { return Ok(self.path.clone()) };
        let name = file_name(time_ms, self.suffix);
        let name = if has_all_groups { name } else { format!("incomplete-{name}") };
        let path = if self.path.is_dir() { self.path.join(name) } else { self.path.clone() };
        self.file.sync_all()?;
        fs::rename(partial, &path)?;
        self.partial = None;
        path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())?;
        Ok(path)
    }
}

impl Write for Destination {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.unsynced += bytes.len();
        if self.partial.is_some() && self.unsynced > UNSYNCED_MAX {
            self.file.sync_data()?;
            self.unsynced = 0;
        }
        // The header of age fails on a short write.
        self.file.write_all(bytes)?;
        self.size += u64::try_from(bytes.len()).expect("lengths fit in 64 bits");
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for Destination {
    fn drop(&mut self) {
        self.partial.take().map(fs::remove_file);
    }
}

fn file_name(time_ms: u64, suffix: &str) -> String {
    format!("quorate-{}.backup{suffix}", utc(time_ms).replace(['-', ':'], ""))
}

/// Deletes the oldest files that are named by their time. The one just written stays, whatever the clock says.
/// After a plain backup only plain ones count, since packed files beside them come from the operator's own tools.
pub(super) fn prune(folder: &Path, written: &Path, keep: NonZeroUsize) -> io::Result<()> {
    let form = |name: &str| name.replace(|letter: char| letter.is_ascii_digit(), "0");
    let is_plain = written.extension().is_some_and(|extension| extension == "backup");
    let suffixes: &[&str] = if is_plain { &[""] } else { &SUFFIXES };
    let forms: Vec<_> = suffixes.iter().map(|suffix| form(&file_name(0, suffix))).collect();
    let mut names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    names.retain(|name| forms.contains(&form(&name.to_string_lossy())) && !written.ends_with(name));
    names.sort();
    names.iter().rev().skip(keep.get() - 1).try_for_each(|name| fs::remove_file(folder.join(name)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_backups_are_deleted_only_after_a_packed_one() {
        let folder = tempfile::tempdir().unwrap();
        let files = [(1000, ".zst"), (2000, ""), (3000, ".zst.age")]
            .map(|(time, suffix)| Destination::open(folder.path(), suffix).unwrap().complete(time, true).unwrap());
        for (written, left) in [(&files[1], [true; 3]), (&files[2], [false, false, true])] {
            prune(folder.path(), written, NonZeroUsize::MIN).unwrap();
            assert_eq!(files.each_ref().map(|file| file.exists()), left);
        }
    }

    #[test]
    fn only_whole_backups_stay_and_only_the_oldest_are_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path();
        fs::write(path.join("quorate-mine.backup"), "").unwrap();
        let [.., last] =
            [2000, 3000, 1000].map(|time| Destination::open(path, "").unwrap().complete(time, true).unwrap());
        let incomplete = Destination::open(path, "").unwrap().complete(4000, false).unwrap();
        let failed = Destination::open(path, "").unwrap();
        assert!(Destination::open(path, "").is_err());
        drop(failed);
        prune(path, &last, NonZeroUsize::new(2).unwrap()).unwrap();
        fs::remove_file(incomplete).unwrap();
        let mut left: Vec<_> = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        left.sort();
        assert_eq!(left, ["quorate-19700101T000001Z.backup", "quorate-19700101T000003Z.backup", "quorate-mine.backup"]);
    }
}
