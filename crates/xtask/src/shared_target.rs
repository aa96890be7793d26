//! Keeps the checkouts that share a target folder from running each other's code.
//!
//! Cargo identifies a workspace's crate by its relative path, and takes it for built if its files are older than the
//! output. So the folder records which checkout built last. A task of another one waits until that checkout's tasks have
//! ended, and then removes cargo's builds of our crates. Third-party crates stay shared.

use std::{
    collections::BTreeSet,
    fs::{self, File, TryLockError},
    io::ErrorKind,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    thread,
    time::Duration,
};

use anyhow::{Context, Result};
use cargo_metadata::MetadataCommand;

use crate::{lints, paths};

/// Names the checkout whose crates are in the folder.
const OWNER: &str = "checkout";
/// Running tasks of the owner share this lock. A change of owner takes it exclusively.
const LOCK: &str = "checkout.lock";
/// The pause between two attempts to get the folder.
const POLL: Duration = Duration::from_millis(500);

/// This program is built before it can claim anything, in the shared folder if `CARGO_TARGET_DIR` names that. Reading the
/// checkout's path, which `.cargo/config.toml` sets, makes cargo rebuild it in another checkout.
const _: Option<&str> = option_env!("XTASK_CHECKOUT");
/// The folder of this program's own profile.
const OWN_PROFILE: &str = "xtask";

/// Reserves the target folder for the checkout at `root` until this process ends.
pub(crate) fn claim(root: &Path) -> Result<()> {
    static CLAIM: Mutex<Option<File>> = Mutex::new(None);
    let mut claim = CLAIM.lock().unwrap_or_else(PoisonError::into_inner);
    let target = paths::target()?;
    let mut has_reported = false;
    while claim.is_none() {
        *claim = try_claim(&target, root, || own_packages(root))?;
        if claim.is_some() {
            break;
        }
        if !has_reported {
            let owner = owner(&target)?;
            let other = owner.lines().next().unwrap_or("another checkout");
            println!(
                "waiting for the tasks of {other}, which use {}; to build elsewhere, set CARGO_TARGET_DIR",
                target.display()
            );
            has_reported = true;
        }
        thread::sleep(POLL);
    }
    Ok(())
}

/// Returns the lock that keeps other checkouts out, or `None` while one of them has the folder.
fn try_claim(target: &Path, root: &Path, packages: impl FnOnce() -> Result<BTreeSet<String>>) -> Result<Option<File>> {
    fs::create_dir_all(target).with_context(|| format!("cannot make {}", target.display()))?;
    let lock = File::create(target.join(LOCK)).with_context(|| format!("cannot write to {}", target.display()))?;
    let identity = identity(root)?;
    if owner(target)? != identity {
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error).context("cannot lock the target folder"),
        }
        // Without an owner first, so that an interrupted change leaves the folder to nobody.
        fs::write(target.join(OWNER), "")?;
        remove_builds(target, &packages()?)?;
        fs::write(target.join(OWNER), &identity)?;
    }
    lock.lock_shared().context("cannot lock the target folder")?;
    // Another checkout may have taken the folder before the lock was granted.
    Ok((owner(target)? == identity).then_some(lock))
}

fn owner(target: &Path) -> Result<String> {
    match fs::read_to_string(target.join(OWNER)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        read => read.with_context(|| format!("cannot read {}", target.join(OWNER).display())),
    }
}

/// Identifies a checkout. The path alone would not do, since another checkout can be moved or unpacked there.
fn identity(root: &Path) -> Result<String> {
    let folder = fs::metadata(root).with_context(|| format!("cannot read {}", root.display()))?;
    Ok(format!("{}\n{} {:?}\n", root.display(), folder.ino(), folder.created().ok()))
}

fn own_packages(root: &Path) -> Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for manifest in lints::MANIFESTS {
        let metadata = MetadataCommand::new().manifest_path(root.join(manifest)).no_deps().exec()?;
        names.extend(metadata.packages.iter().map(|package| package.name.to_string()));
    }
    Ok(names)
}

/// Makes cargo rebuild these packages, in every profile and for every platform.
fn remove_builds(target: &Path, packages: &BTreeSet<String>) -> Result<()> {
    let mut profiles = folders(target)?;
    profiles.retain(|folder| !folder.ends_with(OWN_PROFILE));
    // The profiles of a build with `--target` are one level further down.
    for platform in profiles.clone() {
        profiles.extend(folders(&platform)?);
    }
    for profile in profiles {
        for package in packages {
            let builds = profile.join("build").join(package);
            if builds.is_dir() {
                fs::remove_dir_all(&builds).with_context(|| format!("cannot remove {}", builds.display()))?;
            }
        }
    }
    Ok(())
}

/// Returns the folders in a folder, which may be missing.
fn folders(parent: &Path) -> Result<Vec<PathBuf>> {
    if !parent.is_dir() {
        return Ok(Vec::new());
    }
    let mut folders = Vec::new();
    for entry in fs::read_dir(parent).with_context(|| format!("cannot read {}", parent.display()))? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            folders.push(entry.path());
        }
    }
    Ok(folders)
}

#[cfg(test)]
mod tests {
    use std::{process::Command, time::SystemTime};

    use super::*;
    use crate::shell;

    /// Makes a checkout whose program prints its name. Its files are older than any build.
    fn checkout(parent: &Path, name: &str) -> PathBuf {
        let root = parent.join(name);
        fs::create_dir_all(root.join("src")).unwrap();
        let manifest = "[workspace]\n[package]\nname = \"toy\"\nversion = \"0.1.0\"\nedition = \"2024\"\n";
        fs::write(root.join("Cargo.toml"), manifest).unwrap();
        fs::write(root.join("src/main.rs"), format!("fn main() {{ print!(\"{name}\") }}")).unwrap();
        File::open(root.join("src/main.rs")).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        root
    }

    fn claim_toy(target: &Path, root: &Path) -> Option<File> {
        try_claim(target, root, || Ok(BTreeSet::from(["toy".to_owned()]))).unwrap()
    }

    fn run(target: &Path, root: &Path) -> String {
        let lock = claim_toy(target, root).unwrap();
        let mut cargo = Command::new("cargo");
        cargo.args(["run", "--quiet", "--offline"]).current_dir(root).env("CARGO_TARGET_DIR", target);
        let output = shell::capture(&mut cargo).unwrap();
        // Closing is not enough: a child that another test is starting may hold a copy of the file.
        lock.unlock().unwrap();
        output
    }

    #[test]
    fn each_checkout_runs_its_own_code_also_after_it_has_taken_another_s_place() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().join("target");
        let [a, b, c] = ["a", "b", "c"].map(|name| checkout(folder.path(), name));
        assert_eq!(run(&target, &a), "a");
        assert_eq!(run(&target, &b), "b");
        fs::remove_dir_all(&b).unwrap();
        fs::rename(c, &b).unwrap();
        assert_eq!(run(&target, &b), "c");
    }

    #[test]
    fn tasks_of_one_checkout_share_the_folder_and_another_checkout_waits_for_all_of_them() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().join("target");
        let [a, b] = ["a", "b"].map(|name| checkout(folder.path(), name));
        for task in [claim_toy(&target, &a).unwrap(), claim_toy(&target, &a).unwrap()] {
            assert!(claim_toy(&target, &b).is_none());
            task.unlock().unwrap();
        }
        assert!(claim_toy(&target, &b).is_some());
    }

    #[test]
    fn only_our_crates_are_forgotten_and_only_when_the_checkout_changes() {
        let folder = tempfile::tempdir().unwrap();
        let target = folder.path().join("target");
        let [a, b] = ["a", "b"].map(|name| checkout(folder.path(), name));
        claim_toy(&target, &a).unwrap().unlock().unwrap();
        let ours = ["dist/build/toy/01", "aarch64-unknown-linux-gnu/dist/build/toy/01"];
        let others = ["dist/build/toy-parser/01", "dist/build/tokio/01"];
        for unit in ours.iter().chain(&others) {
            fs::create_dir_all(target.join(unit)).unwrap();
        }
        claim_toy(&target, &a).unwrap().unlock().unwrap();
        assert!(ours.iter().all(|unit| target.join(unit).exists()));
        claim_toy(&target, &b).unwrap();
        assert!(ours.iter().all(|unit| !target.join(unit).exists()));
        assert!(others.iter().all(|unit| target.join(unit).exists()));
    }
}
