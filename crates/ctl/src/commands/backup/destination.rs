//! Where an archive goes. A file gets its name only when it is whole and durable, so a failure harms no older backup.

use std::{
    fs::{self, File},
    io::{self, IsTerminal, Write},
    num::NonZeroUsize,
    os::{fd::AsFd, unix::ffi::OsStrExt},
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use archive::{Lock, packing::SUFFIXES};

use crate::progress::utc;

/// Large amounts of unwritten data would delay the syncs of a node on the same disk. Unit: bytes.
const UNSYNCED_MAX: usize = 8 * 1024 * 1024;
/// An unfinished file is named `STEM.RANDOM.partial`, with this many random letters and digits.
const RANDOM_BYTES: usize = 12;
const PARTIAL: &str = ".partial";

pub(super) struct Destination {
    file: File,
    path: PathBuf,
    /// The file's name until it is complete; `None` for a pipe or a device.
    partial: Option<PathBuf>,
    /// The end of the name that the file gets in a directory.
    suffix: &'static str,
    size: u64,
    unsynced: usize,
    _lock: Option<Lock>,
}

impl Destination {
    pub(super) fn open(path: &Path, suffix: &'static str) -> Result<Self> {
        let in_place = |file: File, path: &Path| {
            ensure!(!file.is_terminal(), "that is a terminal; name a file, or use a pipe");
            Ok(Destination { file, path: path.to_owned(), partial: None, suffix, size: 0, unsynced: 0, _lock: None })
        };
        if path == Path::new("-") {
            return in_place(io::stdout().as_fd().try_clone_to_owned()?.into(), Path::new("standard output"));
        }
        if path.exists() && !path.is_file() && !path.is_dir() {
            return in_place(File::options().write(true).open(path)?, path);
        }
        let path = fs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
        let stem = if path.is_dir() { path.join("quorate") } else { path.clone() };
        // An unfinished backup of 0.5.0 has this name too, and so is deleted with the lock.
        let lock =
            Lock::take(&stem.with_added_extension("partial"))?.context("another backup is being written there")?;
        let (file, partial) = create_partial(&stem)?;
        Ok(Destination { file, path, partial: Some(partial), suffix, size: 0, unsynced: 0, _lock: Some(lock) })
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

/// Deletes the unfinished files of earlier commands, and creates one with a name of its own. So a command that has lost its
/// lock, as it can on NFS, fails, and never completes the file of another.
fn create_partial(stem: &Path) -> Result<(File, PathBuf)> {
    let (folder, name) = stem.parent().zip(stem.file_name()).context("that is no name of a file")?;
    let mut prefix = name.to_owned();
    prefix.push(".");
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        let rest = name.as_bytes().strip_prefix(prefix.as_bytes());
        let random = rest.and_then(|rest| rest.strip_suffix(PARTIAL.as_bytes())).unwrap_or_default();
        if random.len() == RANDOM_BYTES && random.iter().all(u8::is_ascii_alphanumeric) {
            fs::remove_file(folder.join(name))?;
        }
    }
    Ok(tempfile::Builder::new().prefix(&prefix).rand_bytes(RANDOM_BYTES).suffix(PARTIAL).tempfile_in(folder)?.keep()?)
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
    fn a_command_that_has_lost_its_lock_does_not_complete_the_file_of_another() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("nightly");
        let _other_name = Destination::open(&folder.path().join("nightly.backup"), "").unwrap();
        let first = Destination::open(&path, "").unwrap();
        fs::remove_file(folder.path().join("nightly.partial")).unwrap();
        let mut second = Destination::open(&path, "").unwrap();
        assert!(first.complete(0, true).is_err() && !path.exists());
        second.write_all(b"second").unwrap();
        assert_eq!(fs::read(second.complete(0, true).unwrap()).unwrap(), b"second");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 3, "the backup, and the other's file and lock");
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
