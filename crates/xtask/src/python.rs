//! Python programs with their packages, in a virtual environment of their own.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{paths, shell};

/// Returns the interpreter of an environment with the checkout's package `clients/python`, its tests' requirements and the
/// linters. All checkouts install their package there, so it comes with a lock that the caller keeps while it uses it.
///
/// # Errors
/// As [`environment`].
pub fn client_environment(root: &Path) -> Result<(PathBuf, File)> {
    let cache = paths::cache()?.join("conformance");
    fs::create_dir_all(&cache).with_context(|| format!("cannot make {}", cache.display()))?;
    let lock = File::create(cache.join("senders.lock")).context("cannot create the lock of the Python environment")?;
    lock.lock().context("cannot wait for another user of the Python environment")?;
    let package = root.join("clients/python");
    let requirements =
        fs::read_to_string(package.join("requirements-test.txt")).context("cannot read the requirements")?;
    let own = package.to_string_lossy();
    let packages: Vec<_> = requirements.lines().chain([&*own]).collect();
    Ok((environment(&cache.join("senders"), &packages)?, lock))
}

/// Makes the virtual environment unless it is there with the version in `.python-version`, installs the packages, and
/// returns its interpreter.
///
/// # Errors
/// When that Python is missing, or a package cannot be had.
pub fn environment(folder: &Path, packages: &[&str]) -> Result<PathBuf> {
    let version = fs::read_to_string(paths::root()?.join(".python-version")).context("cannot read .python-version")?;
    environment_with(&format!("python{}", version.trim()), folder, packages)
}

/// Does the same as [`environment`] with the interpreter of this name.
pub(crate) fn environment_with(program: &str, folder: &Path, packages: &[&str]) -> Result<PathBuf> {
    let python = folder.join("bin/python3");
    // An environment has its interpreter under this name too, unless another version has made it.
    if shell::quiet(Command::new(folder.join("bin").join(program)).args(["-m", "pip", "--version"])).is_err() {
        shell::quiet(Command::new(program).args(["-m", "venv", "--clear"]).arg(folder))
            .with_context(|| format!("cannot make an environment with {program}"))?;
    }
    let mut pip = Command::new(&python);
    pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check"]).args(packages);
    shell::quiet(&mut pip).with_context(|| format!("cannot install {}", packages.join(" ")))?;
    Ok(python)
}
