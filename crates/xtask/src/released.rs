//! The last release, from which tests upgrade.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

use crate::{cargo, paths, shell};

/// The commit of the last release, which has data format 5.
pub(crate) const LAST: &str = "9115acda";

/// How a release's broker is compiled.
#[derive(Clone, Copy)]
pub(crate) enum Build {
    /// Quick to compile, for tests without time bounds.
    Unoptimised,
    /// For tests with time bounds: unoptimised nodes under load need up to 0.3 s for one election.
    Optimised,
}

impl Build {
    fn file_name(self) -> &'static str {
        match self {
            Build::Unoptimised => cargo::BROKER,
            Build::Optimised => "quorate-optimised",
        }
    }

    /// Returns the arguments of `cargo build`. The settings are the release's own.
    fn arguments(self) -> &'static [&'static str] {
        match self {
            Build::Unoptimised => &[
                "--profile=test",
                "--workspace",
                "--features=tokio/full,tokio/test-util",
                "--config=profile.test.incremental=false",
                "--config=profile.test.debug-assertions=false",
                "--config=profile.test.overflow-checks=false",
            ],
            Build::Optimised => {
                &["--workspace", "--features=tokio/full,tokio/test-util", "--config=profile.dev.incremental=false"]
            }
        }
    }
}

/// Returns a release's broker, which is built once per machine. Without the commit, as in a shallow clone, it reports a
/// skip and returns `None`.
pub(crate) fn broker(root: &Path, commit: &str, build: Build) -> Result<Option<PathBuf>> {
    let broker = folder(commit)?.join(build.file_name());
    if broker.is_file() {
        return Ok(Some(broker));
    }
    let Some(sources) = sources(root, commit)? else { return Ok(None) };
    println!("building {commit}, once on this machine");
    compile(root, &sources, build)?;
    cargo::copy_executable(&paths::target()?.join("debug").join(cargo::BROKER), &broker)?;
    Ok(Some(broker))
}

/// Compiles the broker of a release into the shared target folder.
fn compile(root: &Path, sources: &Path, build: Build) -> Result<()> {
    // With today's profiles, versions and flags, most dependencies are compiled already.
    let read =
        |folder: &Path, file| fs::read_to_string(folder.join(file)).with_context(|| format!("cannot read {file}"));
    let (manifest, lock, config) = ("Cargo.toml", "Cargo.lock", ".cargo/config.toml");
    fs::write(sources.join(manifest), with_profiles_of(&read(sources, manifest)?, &read(root, manifest)?)?)?;
    fs::write(sources.join(lock), with_openraft_of(&read(root, lock)?, &read(sources, lock)?))?;
    fs::write(sources.join(config), read(root, config)?)?;
    let mut command = cargo::command(root, &["build", "--bin", cargo::BROKER])?;
    // The release's crates have the same names and relative paths as today's, and some the same versions. Cargo keeps apart what each
    // wrapper builds, including the output of build scripts, which other settings of the profile would not.
    command.env("RUSTC_WORKSPACE_WRAPPER", "env");
    shell::run(command.args(build.arguments()).current_dir(sources))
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

/// Replaces openraft's crates in a lock file by those of another. A release pins only `openraft` itself, whose
/// requirements would accept later versions of `openraft-rt` and the others. Cargo adds the dependencies that are missing.
fn with_openraft_of(lock: &str, other: &str) -> String {
    const PACKAGE: &str = "[[package]]\n";
    let is_openraft = |package: &&str| package.starts_with("name = \"openraft");
    let kept = lock.split(PACKAGE).filter(|package| !is_openraft(package));
    kept.chain(other.split(PACKAGE).filter(is_openraft)).collect::<Vec<_>>().join(PACKAGE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_keeps_its_own_versions_only_of_openraft() {
        let lock = |packages: [(&str, u8); 3]| {
            let packages =
                packages.map(|(name, version)| format!("[[package]]\nname = {name:?}\nversion = \"{version}\"\n"));
            format!("version = 4\n{}", packages.concat())
        };
        let all_at = |version| lock(["openraft", "openraft-rt", "tokio"].map(|name| (name, version)));
        assert_eq!(with_openraft_of(&all_at(2), &all_at(1)), lock([("tokio", 2), ("openraft", 1), ("openraft-rt", 1)]));
    }
}
