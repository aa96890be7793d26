//! Profile-guided optimisation: builds the broker with counters, trains it, and builds it again with the counts.
//!
//! The counts differ between runs, so two such builds of one commit differ too. Only Rust is covered: RocksDB and jemalloc are compiled
//! as without a profile.

mod profdata;
mod rustflag;

use std::{
    env, fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

pub(crate) use self::rustflag::Rustflag;
use crate::{bench, image::Optimisation, shell};

/// The flags of the tasks that build the broker that users get.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub(crate) struct PgoArgs {
    /// Build once, without profile-guided optimisation: in half the time, but the broker is slower
    #[arg(long)]
    pub(crate) no_pgo: bool,
}

impl PgoArgs {
    /// Returns how much the build is optimised.
    pub(crate) fn optimisation(self) -> Optimisation {
        if self.no_pgo { Optimisation::Full } else { Optimisation::Guided }
    }
}

/// Builds the broker for a CPU architecture with a profile of its own training, and returns its path. `build` compiles it with one
/// more flag for all crates. A broker for another CPU cannot be trained, and is built without a profile.
pub(crate) fn build(root: &Path, arch: &str, build: impl Fn(Option<&Rustflag>) -> Result<PathBuf>) -> Result<PathBuf> {
    if arch != env::consts::ARCH {
        println!("a broker for {arch} cannot be trained on {}, so it is built without a profile", env::consts::ARCH);
        return build(None);
    }
    let profdata = profdata::find(root).context("no profile can be made; `package --no-pgo` builds without one")?;
    let folder = root.join("target/pgo");
    let (raw, merged, trained) = (folder.join("raw"), folder.join("merged.profdata"), folder.join("trained"));
    println!("building the broker with counters");
    // Each process replaces `%p` by its id, and so has a folder of its own.
    let built = build(Some(&Rustflag::with_path("profile-generate", &raw.join("%p"))?))?;
    // It has the path of the broker that is shipped, and must not stay there if a step fails.
    let counting = folder.join("counting");
    fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
    fs::rename(built, &counting).context("cannot move the broker with counters")?;
    // With the same profile, cargo has nothing to compile, and packages, images and benchmarks get the same bytes.
    if !merged.exists() || fs::read(&trained).ok() != Some(fs::read(&counting)?) {
        train(root, &counting, &raw)?;
        // The load generator's counts are merged too: it is the same binary, and code without counts is optimised for size.
        shell::quiet(Command::new(profdata).args(["merge", "--output"]).arg(&merged).arg(&raw))?;
        fs::rename(&counting, &trained).context("cannot keep the broker with counters")?;
    }
    println!("building the broker with {}", merged.display());
    build(Some(&Rustflag::with_path("profile-use", &merged)?))
}

/// Runs the training, which leaves its counts in `raw`.
fn train(root: &Path, counting: &Path, raw: &Path) -> Result<()> {
    // A process adds its counts to a file that an earlier one with the same id has left.
    match fs::remove_dir_all(raw) {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        removed => removed.with_context(|| format!("cannot remove {}", raw.display()))?,
    }
    let nodes =
        bench::train(root, counting).context("the training has failed; `package --no-pgo` builds without it")?;
    check_profiles(raw, &nodes)
}

/// Checks that each of these processes has written its counts, which it does when it exits normally. Without this, a profile of the
/// load generator alone would mark the whole broker as rarely run.
fn check_profiles(folder: &Path, pids: &[u32]) -> Result<()> {
    for pid in pids {
        let mut files = fs::read_dir(folder.join(pid.to_string())).into_iter().flatten().flatten();
        ensure!(
            files.any(|file| file.metadata().is_ok_and(|metadata| metadata.len() > 0)),
            "the node with process id {pid} has left no counts in {}: it was killed, or LLVM_PROFILE_FILE is set",
            folder.display()
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_node_must_have_written_its_counts() {
        let folder = tempfile::tempdir().unwrap();
        for (pid, counts) in [(41, "counts"), (42, "counts"), (43, "")] {
            let own = folder.path().join(pid.to_string());
            fs::create_dir(&own).unwrap();
            fs::write(own.join("default_987_0.profraw"), counts).unwrap();
        }
        check_profiles(folder.path(), &[41, 42]).unwrap();
        for pid in [43, 44] {
            let error = check_profiles(folder.path(), &[41, pid]).unwrap_err().to_string();
            assert!(error.contains(&format!("process id {pid} ")), "{error}");
        }
    }

    #[test]
    fn a_broker_for_another_cpu_is_built_once_and_without_a_profile() {
        let built = build(Path::new("/nowhere"), "another", |flag| Ok(PathBuf::from(format!("{flag:?}"))));
        assert_eq!(built.unwrap(), Path::new("None"));
    }
}
