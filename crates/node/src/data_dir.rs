//! Keeps the data directory from other users of the machine: the store holds password hashes, signing keys and messages.
//!
//! The permissions of the group are the operator's choice and stay as they are: backup tools and sidecars rely on them.

use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::Path,
};

use anyhow::Context;
use rustix::{
    fs::Mode,
    process::{Gid, Uid, geteuid, umask},
    thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid},
};
use storage::damage;

use crate::token;

const OTHERS: u32 = 0o007;

/// Returns whether the data directory has a store.
///
/// # Errors
/// When the disk fails to tell.
pub(crate) fn has_store(dir: &Path) -> anyhow::Result<bool> {
    damage::has_store(dir).with_context(|| format!("cannot read the data directory {}", dir.display()))
}

/// Returns whether a file exists. Unlike [`Path::exists`], it does not take a failing disk for a missing file.
///
/// # Errors
/// When the disk fails to tell.
pub(crate) fn exists(path: &Path) -> anyhow::Result<bool> {
    path.try_exists().with_context(|| format!("cannot look for {}", path.display()))
}

/// Makes private all files and directories that the process creates from now on.
pub(crate) fn create_files_private() {
    umask(umask(Mode::all()) | Mode::RWXO);
}

/// Has root go on as the owner of the store, or else of the data directory or its parent, so that the node can read what a
/// command writes there. It applies to this thread, and to those that it starts later.
///
/// # Errors
/// When the system refuses the change.
pub(crate) fn act_as_owner(dir: &Path) -> anyhow::Result<()> {
    let Some(owned) = of_other_owner(dir) else { return Ok(()) };
    let (user, group) = (Uid::from_raw(owned.uid()), Gid::from_raw(owned.gid()));
    set_thread_groups(&[group])
        .and_then(|()| set_thread_res_gid(group, group, group))
        .and_then(|()| set_thread_res_uid(user, user, user))
        .with_context(|| {
            format!("cannot act as the owner of {}: run this command as user {}", dir.display(), owned.uid())
        })
}

/// Returns the user as whom the node with this data directory runs.
pub(crate) fn user_of_node(dir: &Path) -> u32 {
    of_other_owner(dir).map_or_else(|| geteuid().as_raw(), |owned| owned.uid())
}

/// Returns the metadata of the store, or of the nearest folder above it, if root runs this command and another user owns that.
fn of_other_owner(dir: &Path) -> Option<fs::Metadata> {
    let store = damage::store(dir);
    let nearest = store.ancestors().take(3).find_map(|path| fs::metadata(path).ok());
    nearest.filter(|owned| geteuid().is_root() && owned.uid() != 0)
}

/// Makes private the secrets that are in the data directory already. A failure is logged, and does not stop the node.
pub(crate) fn make_secrets_private(dir: &Path) {
    if let Err(error) = restrict_secrets(dir) {
        let dir = dir.display();
        tracing::warn!(%dir, %error, "other users may be able to read the data directory: make the node's user its owner");
    }
}

/// Restricts the token, the store, and stores that were set aside. The directory itself may be shared, or a mount point.
fn restrict_secrets(dir: &Path) -> io::Result<()> {
    let store = damage::store(dir);
    let mut result = Ok(());
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.ends_with(token::FILE) || is_store(&path, &store) {
            let restricted = restrict(&path);
            result = result.and(restricted);
        }
    }
    result
}

fn is_store(path: &Path, store: &Path) -> bool {
    path.with_extension("") == store && path.is_dir()
}

/// Restricts a file, or a directory and the files in it.
fn restrict(path: &Path) -> io::Result<()> {
    let one = |path: &Path| match fs::metadata(path)?.permissions().mode() {
        mode if mode & OTHERS == 0 => Ok(()),
        mode => fs::set_permissions(path, Permissions::from_mode(mode & !OTHERS)),
    };
    one(path)?;
    for entry in fs::read_dir(path).into_iter().flatten().flatten() {
        match one(&entry.path()) {
            // The process before this one may still be deleting files.
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_that_others_could_read_become_private_and_nothing_else() {
        let folder = tempfile::tempdir().unwrap();
        let expected = [
            ("store/", 0o750),
            ("store/000001.log", 0o750),
            ("store.damaged-1/", 0o750),
            ("admin.token", 0o750),
            ("other/", 0o755),
        ];
        for (name, _) in expected {
            let path = folder.path().join(name);
            if name.ends_with('/') { fs::create_dir(&path) } else { fs::write(&path, "") }.unwrap();
            fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
        }
        restrict_secrets(folder.path()).unwrap();
        for (name, mode) in expected {
            assert_eq!(fs::metadata(folder.path().join(name)).unwrap().permissions().mode() & 0o777, mode, "{name}");
        }
    }
}
