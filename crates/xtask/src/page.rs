//! The management page: its checks, and its tests in a browser. Both need Node.js, which nothing else here does.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{cargo, install, shell};

/// The oldest Node.js that the page's `package.json` allows.
const NODE_MIN: u32 = 26;

/// Checks the sources of the page, and that `dist/` is what they make.
///
/// # Errors
/// When a check fails.
pub fn check(root: &Path) -> Result<()> {
    let Some(folder) = ready(root)? else { return Ok(()) };
    for script in ["check", "fresh"] {
        shell::run(npm(&folder).args(["run", "--silent", script]))?;
    }
    Ok(())
}

/// Drives the page of a three-node cluster in Chromium, which is installed where that is possible. The broker must be
/// built. A full run also tests single sign-on.
///
/// # Errors
/// When a test fails.
pub fn browser(root: &Path, is_full: bool) -> Result<()> {
    let Some(folder) = ready(root)? else { return Ok(()) };
    if shell::which("chromium").is_none()
        && let Err(error) = install::install(&["chromium"])
    {
        println!("Chromium is not here and cannot be installed: {error:#}");
    }
    let broker = cargo::binary(cargo::BROKER)?;
    let mut path: Vec<_> = env::split_paths(&env::var_os("PATH").unwrap_or_default()).collect();
    match install::unpack("nginx", &[]) {
        Ok(nginx) => path.push(nginx.join("usr/sbin")),
        Err(error) => println!("nginx cannot be downloaded: {error:#}"),
    }
    let mut tests = npm(&folder);
    tests.args(["run", "--silent", "browser", "--", "--broker"]).arg(broker);
    if is_full {
        tests.arg("--full");
    }
    shell::run(tests.env("PATH", env::join_paths(path)?))
}

/// Returns the page's folder with its packages; `None`, and says why, when there is no Node.js for them.
fn ready(root: &Path) -> Result<Option<PathBuf>> {
    let version = Command::new("node").arg("--version").output().ok();
    let version = version.and_then(|output| major(&String::from_utf8_lossy(&output.stdout)));
    if version.is_none_or(|version| version < NODE_MIN) || shell::which("npm").is_none() {
        println!("skipped: the page is checked with Node.js {NODE_MIN} or later and npm, which are not on PATH");
        return Ok(None);
    }
    let folder = root.join("crates/page");
    let read = |path: &str| fs::read(folder.join(path));
    let lock = read("package-lock.json").context("cannot read the page's package-lock.json")?;
    // npm leaves no trace of the lock file by which it installed, so that this task does.
    let installed = "node_modules/.installed-by";
    if read(installed).ok().as_ref() != Some(&lock) {
        shell::quiet(npm(&folder).args(["ci", "--no-audit", "--no-fund"]))?;
        fs::write(folder.join(installed), lock).context("cannot write into node_modules")?;
    }
    Ok(Some(folder))
}

fn npm(folder: &Path) -> Command {
    let mut npm = Command::new("npm");
    npm.current_dir(folder);
    npm
}

/// Reads the first number of a version, such as `v20.19.1`.
fn major(version: &str) -> Option<u32> {
    version.trim().strip_prefix('v')?.split('.').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_number_of_a_version_is_read() {
        assert_eq!(major("v20.19.1\n"), Some(20));
        assert_eq!(major("v8"), Some(8));
        assert_eq!(major("not found"), None);
    }
}
