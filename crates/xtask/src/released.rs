//! The releases, which tests of upgrades and of compatibility compare with.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{cargo, paths, shell, tools};

/// The commit of the last release.
const LAST: &str = "60261bd";
/// The commit of the first release, which has data format 1.
const FIRST: &str = "f244fda";
/// The crates whose Rust API is stable.
const LIBRARIES: [&str; 6] = ["types", "amqp-codec", "amqp-connection", "stream-codec", "routing", "patterns"];

/// Returns the last release's broker, which is built unoptimised once per machine. Without the commit, as in a shallow
/// clone, it reports a skip and returns `None`.
pub(crate) fn broker(root: &Path) -> Result<Option<PathBuf>> {
    broker_of(root, LAST)
}

/// Returns the first release's broker, as [`broker`] does.
pub(crate) fn first_broker(root: &Path) -> Result<Option<PathBuf>> {
    broker_of(root, FIRST)
}

fn broker_of(root: &Path, commit: &str) -> Result<Option<PathBuf>> {
    let broker = folder(commit)?.join(cargo::BROKER);
    if broker.is_file() {
        return Ok(Some(broker));
    }
    let Some(sources) = sources(root, commit)? else { return Ok(None) };
    println!("building {commit}, once on this machine");
    // With today's profiles, versions and flags, most dependencies are compiled already.
    let read = |folder: &Path| fs::read_to_string(folder.join("Cargo.toml")).context("cannot read Cargo.toml");
    fs::write(sources.join("Cargo.toml"), with_profiles_of(&read(&sources)?, &read(root)?)?)?;
    for file in ["Cargo.lock", ".cargo/config.toml"] {
        fs::copy(root.join(file), sources.join(file)).with_context(|| format!("cannot copy {file}"))?;
    }
    let mut build = cargo::command(root, &["build", "--profile", "test", "--workspace", "--bin", cargo::BROKER])?;
    build.args(["--features", "tokio/full,tokio/test-util", "--config", "profile.test.incremental=false"]);
    // As in the release. This also keeps its crates apart from today's in the target folder.
    build.args(["--config", "profile.test.debug-assertions=false", "--config", "profile.test.overflow-checks=false"]);
    shell::run(build.current_dir(&sources))?;
    cargo::copy_executable(&paths::target()?.join("debug").join(cargo::BROKER), &broker)?;
    Ok(Some(broker))
}

/// Checks that programs written against the last release's library crates still compile.
pub(crate) fn check_rust_api(root: &Path) -> Result<()> {
    let Some(sources) = sources(root, LAST)? else { return Ok(()) };
    let mut check = cargo::command(root, &["semver-checks", "--release-type", "minor", "--baseline-root"])?;
    check.arg(sources).args(LIBRARIES.iter().flat_map(|name| ["--package", name]));
    shell::run(check.env("PATH", tools::SEMVER_CHECKS.search_path(root)?))
}

fn folder(commit: &str) -> Result<PathBuf> {
    Ok(paths::cache()?.join("releases").join(commit))
}

/// Unpacks a release's sources; reports a skip and returns `None` if the clone does not have them.
fn sources(root: &Path, commit: &str) -> Result<Option<PathBuf>> {
    let (sources, archive) = (folder(commit)?.join("sources"), folder(commit)?.join("sources.tar"));
    fs::create_dir_all(&sources).with_context(|| format!("cannot make {}", sources.display()))?;
    if shell::quiet(Command::new("git").current_dir(root).args(["archive", commit, "--output"]).arg(&archive)).is_err()
    {
        println!("skipped: this checkout does not have the release {commit} (git fetch --unshallow)");
        return Ok(None);
    }
    // With the current time, so that cargo does not take what it built of another release for up to date.
    shell::quiet(Command::new("tar").arg("-xmf").arg(&archive).arg("-C").arg(&sources))?;
    Ok(Some(sources))
}

/// Replaces the profiles, which are the end of a manifest, by those of another.
fn with_profiles_of(manifest: &str, other: &str) -> Result<String> {
    const PROFILE: &str = "\n[profile.";
    let (head, _) = manifest.split_once(PROFILE).context("the release's Cargo.toml has no profiles")?;
    let (_, profiles) = other.split_once(PROFILE).context("Cargo.toml has no profiles")?;
    Ok(format!("{head}{PROFILE}{profiles}"))
}
