//! Lets cargo build RocksDB, which works everywhere and is slow.

use std::{
    fs,
    path::{Path, PathBuf},
    thread,
    time::{Duration, SystemTime},
};

use anyhow::{Context, Result, ensure};

use super::{LIBRARY, progress::Progress};
use crate::cargo;

/// The pause between two looks at cargo's progress.
const POLL: Duration = Duration::from_millis(200);
/// Number of source files; cargo makes one object file of each.
const FILES: u64 = 343;

/// Builds the library below `work`; returns its path.
pub(super) fn build(root: &Path, work: &Path) -> Result<PathBuf> {
    let target = work.join("cargo");
    let mut command = cargo::command(root, &["build", "--package", "storage"])?;
    command.env("CARGO_TARGET_DIR", &target).env_remove("ROCKSDB_LIB_DIR").env_remove("ROCKSDB_STATIC");
    let mut build = command.spawn().context("cannot start cargo")?;
    let builds = target.join("debug/build/librocksdb-sys");
    let mut progress = Progress::new(FILES);
    let status = loop {
        if let Some(status) = build.try_wait()? {
            break status;
        }
        progress.tell(objects(&builds));
        thread::sleep(POLL);
    };
    ensure!(status.success(), "cargo could not build RocksDB ({status})");
    newest(&builds).context("the build left no RocksDB library")
}

/// Number of object files that the build script has made so far.
fn objects(builds: &Path) -> u64 {
    let outputs = entries(builds).into_iter();
    let is_object = |file: &PathBuf| file.extension().is_some_and(|extension| extension == "o");
    let counts = outputs.map(|build| entries(&build.join("out")).iter().filter(|file| is_object(file)).count());
    u64::try_from(counts.max().unwrap_or(0)).unwrap_or(u64::MAX)
}

/// The youngest library below a folder of build scripts' outputs.
fn newest(builds: &Path) -> Option<PathBuf> {
    let outputs = entries(builds).into_iter().map(|build| build.join("out").join(LIBRARY));
    let dated = outputs.filter_map(|file| {
        let changed = fs::metadata(&file).ok()?.modified().unwrap_or(SystemTime::UNIX_EPOCH);
        Some((changed, file))
    });
    dated.max().map(|(_, file)| file)
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).map(|entries| entries.flatten().map(|entry| entry.path()).collect()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_library_and_its_objects_are_found_among_the_outputs() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!((objects(folder.path()), newest(folder.path())), (0, None));
        let out = folder.path().join("01").join("out");
        fs::create_dir_all(&out).unwrap();
        for file in ["a.o", "b.o", "bindings.rs", LIBRARY] {
            fs::write(out.join(file), "").unwrap();
        }
        assert_eq!((objects(folder.path()), newest(folder.path())), (2, Some(out.join(LIBRARY))));
    }
}
