//! The right to change a directory of rounds, which one follower has at a time.
//!
//! A lock keeps a second follower out, but is not enough: an NFS server ends the locks of a host that is cut off, and some
//! mounts keep locks to their own host. So each follower also has a workspace, a folder with a random name. Files come
//! into the directory and leave it by a rename from or to that folder, and a new follower first deletes all other
//! workspaces. From then on the file system itself refuses the changes of its predecessor.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, BufWriter, ErrorKind, Read, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
    sync::OnceLock,
};

use super::{Directory, Error, Folder, FolderMut};
use crate::Lock;

const LOCK: &str = "follower.lock";
/// The folder of the workspaces. A follower of 0.5.0 may have left a file of this name.
const WORKSPACES: &str = "round.partial";

/// A directory that this follower may change, until another claims it.
#[derive(Debug)]
pub struct Claim {
    directory: Directory,
    /// Empty while the disk has had no room for it.
    workspace: OnceLock<PathBuf>,
    _lock: Lock,
}

impl Claim {
    /// Claims the directory at this path, and creates it if it is missing.
    ///
    /// # Errors
    /// When another follower has it, it cannot be locked, or the disk fails.
    pub fn take(path: &Path) -> Result<Claim, Error> {
        create_private(path)?;
        let lock = Lock::take(&path.join(LOCK))?.ok_or(Error::OtherFollower)?;
        let workspaces = path.join(WORKSPACES);
        match fs::symlink_metadata(&workspaces) {
            Ok(left) if left.is_dir() => fs::remove_dir_all(&workspaces),
            Ok(_) => fs::remove_file(&workspaces),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            Err(error) => Err(error),
        }
        .map_err(|error| cannot_delete(WORKSPACES, &error))?;
        let claim = Claim { directory: Directory(path.to_owned()), workspace: OnceLock::new(), _lock: lock };
        // The follower has to start on a full disk, which it then prunes.
        match claim.workspace().map(drop) {
            Err(Error::Io(error)) if is_full(&error) => Ok(claim),
            made => made.map(|()| claim),
        }
    }

    /// Returns the workspace, and creates it at the first call that finds room.
    fn workspace(&self) -> Result<&Path, Error> {
        if let Some(workspace) = self.workspace.get() {
            return Ok(workspace);
        }
        let workspaces = self.directory.0.join(WORKSPACES);
        create_private(&workspaces)?;
        let workspace = tempfile::Builder::new().prefix("").rand_bytes(12).tempdir_in(&workspaces)?;
        // Of two that start at once, at least one sees the other's workspace, or has deleted it.
        if fs::read_dir(&workspaces)?.count() > 1 {
            return Err(Error::OtherFollower);
        }
        Ok(self.workspace.get_or_init(|| workspace.keep()))
    }

    /// Returns the reason why a change has failed.
    fn explain(&self, error: Error) -> Error {
        match self.workspace.get().and_then(|workspace| File::open(workspace).err()).map(|error| error.kind()) {
            Some(ErrorKind::NotFound | ErrorKind::StaleNetworkFileHandle) => Error::OtherFollower,
            _ => error,
        }
    }
}

impl Folder for Claim {
    fn names(&self) -> io::Result<Vec<String>> {
        self.directory.names()
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Read>> {
        self.directory.open(name)
    }
}

impl FolderMut for Claim {
    fn create(&self, name: &str, fill: &mut dyn FnMut(&mut dyn Write) -> Result<(), Error>) -> Result<(), Error> {
        let partial = self.workspace()?.join("new");
        let mut write = || {
            let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&partial)?;
            let mut file = BufWriter::new(file);
            fill(&mut file)?;
            file.flush()?;
            file.get_ref().sync_all()?;
            Ok(fs::rename(&partial, self.directory.0.join(name))?)
        };
        write().map_err(|error| {
            // The disk may be full. If this fails too, the next file takes its place.
            fs::remove_file(&partial).ok();
            self.explain(error)
        })
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.directory.0.join(name);
        let rename = |old: PathBuf| fs::rename(&path, &old).map(|()| old);
        let moved = match self.workspace() {
            Ok(workspace) => rename(workspace.join("old")),
            Err(Error::Io(error)) => Err(error),
            Err(error) => return Err(error),
        };
        let removed = match moved {
            Ok(old) => fs::remove_file(old),
            // There is no room for the workspace, or on a copy-on-write file system for a rename.
            Err(error) if is_full(&error) => fs::remove_file(&path),
            Err(error) => Err(error),
        };
        removed.map_err(|error| self.explain(cannot_delete(name, &error)))
    }

    fn sync(&self) -> io::Result<()> {
        File::open(&self.directory.0)?.sync_all()
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        // The next follower deletes what stays. A successor's workspace keeps the outer folder.
        let removed = self.workspace.get().map_or(Ok(()), fs::remove_dir_all);
        removed.and_then(|()| fs::remove_dir(self.directory.0.join(WORKSPACES))).ok();
    }
}

fn create_private(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

fn cannot_delete(name: &str, error: &io::Error) -> Error {
    io::Error::new(error.kind(), format!("cannot delete {name}: {error}")).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(claim: &Claim, name: &str, text: &str) -> Result<(), Error> {
        claim.create(name, &mut |file| Ok(file.write_all(text.as_bytes())?))
    }

    fn names(path: &Path) -> Vec<String> {
        fs::read_dir(path).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    }

    #[test]
    fn a_second_follower_is_refused_although_its_host_has_its_own_inode_of_the_directory() {
        let folder = tempfile::tempdir().unwrap();
        let [here, there] = ["here", "there"].map(|host| folder.path().join(host));
        let first = Claim::take(&here).unwrap();
        fs::create_dir(&there).unwrap();
        fs::hard_link(here.join(LOCK), there.join(LOCK)).unwrap();
        for path in [&here, &there] {
            assert!(matches!(Claim::take(path), Err(Error::OtherFollower)));
        }
        write(&first, "file", "first").unwrap();
    }

    #[test]
    fn a_follower_that_has_lost_its_lock_changes_nothing_of_its_successor() {
        let folder = tempfile::tempdir().unwrap();
        let (first, mut second) = (Claim::take(folder.path()).unwrap(), None);
        let overtaken = first.create("file", &mut |file| {
            fs::remove_file(folder.path().join(LOCK))?;
            write(second.insert(Claim::take(folder.path())?), "file", "second")?;
            Ok(file.write_all(b"first")?)
        });
        assert!(second.is_some());
        for refused in [overtaken, write(&first, "file", "first"), first.remove("file")] {
            assert!(matches!(refused, Err(Error::OtherFollower)), "{refused:?}");
        }
        drop(first);
        assert_eq!(fs::read_to_string(folder.path().join("file")).unwrap(), "second");
        second.unwrap().remove("file").unwrap();
    }

    #[test]
    fn what_a_killed_follower_has_left_is_deleted_and_one_that_ends_leaves_only_its_files() {
        for left in ["round.partial", "round.partial/workspace/new"] {
            let folder = tempfile::tempdir().unwrap();
            let left = folder.path().join(left);
            fs::create_dir_all(left.parent().unwrap()).unwrap();
            fs::write(left, "half").unwrap();
            let claim = Claim::take(folder.path()).unwrap();
            write(&claim, "whole", "").unwrap();
            assert!(matches!(claim.create("broken", &mut |_| Err(Error::Incomplete(0))), Err(Error::Incomplete(0))));
            assert!(matches!(claim.remove("missing"), Err(Error::Io(_))));
            drop(claim);
            assert_eq!(names(folder.path()), ["whole"]);
        }
    }
}
