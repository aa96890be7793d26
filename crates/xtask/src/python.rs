//! Python programs with their packages, in a virtual environment of their own.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{install, paths, shell};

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

/// Makes the virtual environment when it is not there, installs the packages, and returns its interpreter.
///
/// # Errors
/// When there is no Python, or a package cannot be had.
pub fn environment(folder: &Path, packages: &[&str]) -> Result<PathBuf> {
    let python = folder.join("bin/python3");
    let pip_works = |python: &Path| shell::quiet(Command::new(python).args(["-m", "pip", "--version"])).is_ok();
    if !pip_works(&python) {
        let make = || shell::quiet(Command::new("python3").args(["-m", "venv", "--clear"]).arg(folder));
        if make().is_err() {
            // Debian keeps the module `venv` in a package of its own.
            install::install(&["python3", "python3-venv"])?;
            make().context("cannot make a Python environment")?;
        }
    }
    let mut pip = Command::new(&python);
    pip.args(["-m", "pip", "install", "--quiet", "--disable-pip-version-check"]).args(packages);
    shell::quiet(&mut pip).with_context(|| format!("cannot install {}", packages.join(" ")))?;
    Ok(python)
}
