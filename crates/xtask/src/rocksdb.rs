//! Provides RocksDB's library, once per machine.
//!
//! Cargo would compile it again for every set of features that its build script's own dependencies are resolved to, one
//! by one 343 files of which each reads the same headers. So the task puts it into a folder of its own, and every other
//! build links that library (`ROCKSDB_LIB_DIR`, which the rocksdb crate knows).
//!
//! The local cluster and the tests take conda-forge's build where they can (`prebuilt`). What is shipped is compiled from
//! source: in a few large pieces (`pieces`), or by cargo where the compiler's flags are not known (`by_cargo`).

mod by_cargo;
mod pieces;
mod prebuilt;
mod progress;

use std::{
    env, fmt,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{install, paths};

/// The version of the compiler's flags, a part of the folder's name. Raise it when the flags in `.cargo/config.toml`
/// change.
const RECIPE: u32 = 1;
const LIBRARY: &str = "librocksdb.a";
/// The variable that names the library's folder. A value from the user is left alone.
const FOLDER_VARIABLE: &str = "ROCKSDB_LIB_DIR";

/// The library that the local cluster and the tests link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Library {
    /// The one in the folder that the user has named.
    Named(PathBuf),
    /// conda-forge's build, in this folder.
    Prebuilt(PathBuf),
    /// The one that was compiled from source, in this folder.
    Compiled(PathBuf),
}

impl Library {
    /// Returns the library that this machine has, if any. The answer does not change when a build for shipping compiles
    /// RocksDB later, since cargo would then compile most crates again.
    ///
    /// # Errors
    /// When the cache folder cannot be named, or `Cargo.lock` cannot be read.
    pub fn find(root: &Path) -> Result<Option<Self>> {
        if let Some(folder) = env::var_os(FOLDER_VARIABLE) {
            return Ok(Some(Library::Named(folder.into())));
        }
        let version = version(root)?;
        let prebuilt = folder(&prebuilt_name(&version))?;
        if prebuilt::is_installed(&prebuilt) {
            return Ok(Some(Library::Prebuilt(prebuilt)));
        }
        let compiled = folder(&name(&version, env::consts::ARCH))?;
        Ok(compiled.join(LIBRARY).is_file().then_some(Library::Compiled(compiled)))
    }
}

impl fmt::Display for Library {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Library::Named(folder) => write!(formatter, "{}, as {FOLDER_VARIABLE} says", folder.display()),
            Library::Prebuilt(folder) => write!(formatter, "conda-forge's build, in {}", folder.display()),
            Library::Compiled(folder) => write!(formatter, "compiled from source, in {}", folder.display()),
        }
    }
}

/// Returns the conda tool with which [`ensure`] would install RocksDB instead of compiling it.
///
/// # Errors
/// When `Cargo.lock` cannot be read.
pub fn conda_tool(root: &Path) -> Result<Option<PathBuf>> {
    Ok(prebuilt::tool(&version(root)?))
}

/// Installs what the build needs, provides the library of the local cluster and the tests, and says which it is.
///
/// # Errors
/// When something is missing and cannot be installed, or the library cannot be built.
pub fn ensure(root: &Path) -> Result<()> {
    install::build_tools()?;
    if Library::find(root)?.is_none() && !install_prebuilt(root)? {
        compile(root, env::consts::ARCH)?;
    }
    println!("RocksDB: {}", Library::find(root)?.context("the RocksDB library is not there after its build")?);
    Ok(())
}

/// Returns whether conda-forge's build could be installed.
fn install_prebuilt(root: &Path) -> Result<bool> {
    let Some(tool) = conda_tool(root)? else { return Ok(false) };
    let name = prebuilt_name(&version(root)?);
    let folder = folder(&name)?;
    let (work, _turn) = work_folder(&name)?;
    if !prebuilt::is_installed(&folder) {
        println!("installing RocksDB from conda-forge with {}, once on this machine", tool.display());
        if let Err(why) = prebuilt::build(root, &tool, &folder, &work) {
            println!("conda-forge's RocksDB cannot be used here, so it is compiled from source: {why:#}");
        }
    }
    fs::remove_dir_all(&work).with_context(|| format!("cannot remove {}", work.display()))?;
    Ok(prebuilt::is_installed(&folder))
}

/// Installs what the build needs, and compiles the library from source for a processor, named as in `uname -m`, if it is
/// not there. An interrupted build leaves no library; the next one continues it.
///
/// # Errors
/// When something is missing and cannot be installed, or the library cannot be built for that processor here.
pub fn compile(root: &Path, arch: &str) -> Result<()> {
    install::build_tools()?;
    let version = version(root)?;
    let name = name(&version, arch);
    let folder = folder(&name)?;
    let library = folder.join(LIBRARY);
    if is_named(arch) || library.is_file() {
        return Ok(());
    }
    let (work, _turn) = work_folder(&name)?;
    if !library.is_file() {
        let built = match pieces::build(root, &version, &work, arch) {
            Ok(built) => built,
            Err(why) if arch != env::consts::ARCH => return Err(why),
            Err(why) => {
                println!(
                    "RocksDB cannot be compiled in pieces here ({why:#}); cargo does it file by file, which takes long"
                );
                by_cargo::build(root, &work)?
            }
        };
        // Whole or not at all: another build may be looking.
        fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
        fs::rename(&built, &library).context("cannot put the RocksDB library in its place")?;
    }
    fs::remove_dir_all(&work).with_context(|| format!("cannot remove {}", work.display()))
}

/// Makes a cargo command link the library of the local cluster and the tests, if it is there.
///
/// # Errors
/// As [`Library::find`].
pub fn link(root: &Path, command: &mut Command) -> Result<()> {
    match Library::find(root)? {
        Some(Library::Prebuilt(folder)) => command.env(FOLDER_VARIABLE, folder).env_remove("ROCKSDB_STATIC"),
        Some(Library::Compiled(folder)) => command.env(FOLDER_VARIABLE, folder).env("ROCKSDB_STATIC", "1"),
        Some(Library::Named(_)) | None => command,
    };
    Ok(())
}

/// Makes a cargo command link the library that [`compile`] has made for a processor, if it is there.
///
/// # Errors
/// As [`Library::find`].
pub fn link_compiled(root: &Path, command: &mut Command, arch: &str) -> Result<()> {
    let folder = folder(&name(&version(root)?, arch))?;
    if !is_named(arch) && folder.join(LIBRARY).is_file() {
        command.env(FOLDER_VARIABLE, folder).env("ROCKSDB_STATIC", "1");
    }
    Ok(())
}

/// Returns whether the user has named a library for this processor.
fn is_named(arch: &str) -> bool {
    arch == env::consts::ARCH && env::var_os(FOLDER_VARIABLE).is_some()
}

/// Waits for other builds of the same library, and returns the folder for its intermediate files with the lock.
fn work_folder(name: &str) -> Result<(PathBuf, File)> {
    let builds = paths::cache()?.join("rocksdb-build");
    fs::create_dir_all(&builds).with_context(|| format!("cannot make {}", builds.display()))?;
    let lock = turn(&builds.join(format!("{name}.lock")))?;
    let work = builds.join(name);
    fs::create_dir_all(&work).with_context(|| format!("cannot make {}", work.display()))?;
    Ok((work, lock))
}

/// Waits for the lock that lets one build run at a time, since clones share the cache. Dropping the returned file
/// releases it.
fn turn(file: &Path) -> Result<File> {
    let lock = File::create(file).with_context(|| format!("cannot write {}", file.display()))?;
    if lock.try_lock().is_err() {
        println!("another build compiles RocksDB, waiting for it");
        lock.lock().with_context(|| format!("cannot lock {}", file.display()))?;
    }
    Ok(lock)
}

fn name(version: &str, arch: &str) -> String {
    format!("{version}-{}-{arch}-{RECIPE}", env::consts::OS)
}

fn prebuilt_name(version: &str) -> String {
    format!("{}-conda-forge", name(version, env::consts::ARCH))
}

fn folder(name: &str) -> Result<PathBuf> {
    Ok(paths::cache()?.join("rocksdb").join(name))
}

fn version(root: &Path) -> Result<String> {
    let lock = fs::read_to_string(root.join("Cargo.lock")).context("cannot read Cargo.lock")?;
    Ok(version_in(&lock).context("Cargo.lock names no librocksdb-sys")?.to_owned())
}

/// The version of librocksdb-sys that a lock file names.
fn version_in(lock: &str) -> Option<&str> {
    let (_, rest) = lock.split_once("name = \"librocksdb-sys\"\nversion = \"")?;
    rest.split('"').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_read_from_the_lock_file() {
        let lock = "[[package]]\nname = \"librocksdb-sys\"\nversion = \"0.19.0+11.8.1\"\nsource = \"x\"\n";
        assert_eq!(version_in(lock), Some("0.19.0+11.8.1"));
        assert_eq!(version_in("[[package]]\n"), None);
    }

    #[test]
    fn builds_wait_for_each_other() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("lock");
        let first = turn(&file).unwrap();
        assert!(File::create(&file).unwrap().try_lock().is_err());
        drop(first);
        turn(&file).unwrap();
    }
}
