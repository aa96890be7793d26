//! `cargo xtask fuzz`: replays the corpora of all code that reads foreign bytes, and lets libFuzzer look for more
//! inputs that break it.
//!
//! libFuzzer needs a nightly compiler, which instruments the code; nothing else has to be installed. The inputs that it
//! finds go to the cache folder, never to the checkout.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::{cargo, paths, rocksdb, shell};

/// The manifest of the fuzz targets.
pub const MANIFEST: &str = "cluster-tests/fuzz/Cargo.toml";
const BINARIES: &str = "cluster-tests/fuzz/fuzz_targets";
const CORPUS: &str = "cluster-tests/fuzz/corpus";
/// How long each target runs in `cargo xtask test --full`. Unit: seconds.
const TEST_SECONDS: u64 = 10;
/// The seed of the tests, always the same: a change must not fail for a bug that was there before it.
const TEST_SEED: u32 = 1;
/// The seed that makes libFuzzer draw one of its own.
const BY_CHANCE: u32 = 0;
/// The longest input that libFuzzer makes; longer ones find nothing more. Unit: bytes.
const INPUT_BYTES_MAX: u32 = 4096;
/// How long one input may take before that counts as a finding. Unit: seconds.
const INPUT_SECONDS_MAX: u32 = 20;
/// Lines of a run's output that are shown when something was found.
const LINES_SHOWN: usize = 60;

/// The compiler flags that cargo-fuzz uses: libFuzzer's counters and comparisons, and the address sanitizer.
const FLAGS: [&str; 8] = [
    "-Cpasses=sancov-module",
    "-Cllvm-args=-sanitizer-coverage-level=4",
    "-Cllvm-args=-sanitizer-coverage-inline-8bit-counters",
    "-Cllvm-args=-sanitizer-coverage-pc-table",
    "-Cllvm-args=-sanitizer-coverage-trace-compares",
    "-Zsanitizer=address",
    "--cfg",
    "fuzzing",
];

/// What to run.
#[derive(Debug, Args)]
pub struct FuzzArgs {
    /// One target (the files of cluster-tests/fuzz/fuzz_targets); all, one after the other, when none is named
    target: Option<String>,
    /// How long each runs
    #[arg(long, default_value_t = 10)]
    seconds: u64,
    /// Run the target on this file alone
    #[arg(long, requires = "target")]
    input: Option<PathBuf>,
}

/// Runs the targets that the command line names, or replays their corpora if there is no nightly compiler.
///
/// # Errors
/// When the build fails, or an input breaks a target.
pub fn run(args: &FuzzArgs) -> Result<()> {
    let root = paths::root()?;
    let mut targets = targets(&root)?;
    if let Some(wanted) = &args.target {
        if !targets.contains(wanted) {
            bail!("there is no target {wanted}, but {}", targets.join(", "));
        }
        targets.retain(|target| target == wanted);
    }
    let Some(nightly) = Nightly::find()? else { return replay(&root) };
    nightly.build(&root, &targets)?;
    if let (Some(input), [target]) = (&args.input, targets.as_slice()) {
        return shell::run(nightly.target(target)?.arg(input));
    }
    nightly.run(&root, &targets, &paths::cache()?.join("fuzz").join("corpus"), args.seconds, BY_CHANCE)
}

/// Runs libFuzzer for some seconds on each target, from the same start on every machine. The corpora are replayed by
/// the unit tests.
///
/// # Errors
/// When the build fails, or an input breaks a target.
pub fn bounded(root: &Path) -> Result<()> {
    let Some(nightly) = Nightly::find()? else { return Ok(()) };
    let targets = targets(root)?;
    nightly.build(root, &targets)?;
    let found = paths::cache()?.join("fuzz").join("bounded");
    if found.exists() {
        fs::remove_dir_all(&found).with_context(|| format!("cannot remove {}", found.display()))?;
    }
    nightly.run(root, &targets, &found, TEST_SECONDS, TEST_SEED)
}

/// Runs the targets on every file of the corpora, and on changed copies of it, with the usual compiler.
fn replay(root: &Path) -> Result<()> {
    rocksdb::ensure(root)?;
    shell::run(cargo::for_tests(root, "test")?.args(["--test", "replay"]))
}

/// The names of all targets.
fn targets(root: &Path) -> Result<Vec<String>> {
    let folder = root.join(BINARIES);
    let files = fs::read_dir(&folder).with_context(|| format!("cannot read {}", folder.display()))?;
    let stem = |file: fs::DirEntry| file.path().file_stem().map(|stem| stem.to_string_lossy().into_owned());
    let mut targets: Vec<String> = files.flatten().filter_map(stem).collect();
    targets.sort();
    Ok(targets)
}

/// The nightly compiler that rustup has.
struct Nightly {
    /// The platform that the compiler runs on. It is passed as `--target` although it is the default, since cargo then
    /// does not instrument build scripts.
    host: String,
}

impl Nightly {
    /// Looks for the compiler; if there is none, prints how to install it and returns `None`.
    fn find() -> Result<Option<Nightly>> {
        let list =
            shell::which("rustup").map(|rustup| shell::capture(Command::new(rustup).args(["toolchain", "list"])));
        let Some(host) = list.transpose()?.as_deref().and_then(host) else {
            println!("skipped: libFuzzer needs a nightly compiler (rustup toolchain install nightly)");
            return Ok(None);
        };
        Ok(Some(Nightly { host }))
    }

    fn build(&self, root: &Path, targets: &[String]) -> Result<()> {
        let mut args = vec!["build", "--profile", "fuzz", "--locked", "--package", "fuzz", "--features", "libfuzzer"];
        args.extend(["--target", &self.host]);
        args.extend(targets.iter().flat_map(|target| ["--bin", target]));
        shell::run(cargo::nightly(root, &args)?.env("RUSTFLAGS", FLAGS.join(" ")))
    }

    fn target(&self, name: &str) -> Result<Command> {
        let mut command = Command::new(paths::target()?.join(&self.host).join("fuzz").join(name));
        // Nothing here can leak but what is meant to live as long as the process.
        command.env("ASAN_OPTIONS", "detect_leaks=0").arg(format!("-timeout={INPUT_SECONDS_MAX}"));
        Ok(command)
    }

    /// Runs each target for some seconds, beginning with libFuzzer's `seed`. New inputs go to a folder per target below
    /// `found`.
    fn run(&self, root: &Path, targets: &[String], found: &Path, seconds: u64, seed: u32) -> Result<()> {
        let mut broken = Vec::new();
        for target in targets {
            let folder = found.join(target);
            let crashes = paths::cache()?.join("fuzz").join("crashes").join(target);
            for folder in [&folder, &crashes] {
                fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
            }
            let mut command = self.target(target)?;
            command.arg(format!("-artifact_prefix={}/", crashes.display()));
            let limits = [format!("-max_total_time={seconds}"), format!("-max_len={INPUT_BYTES_MAX}")];
            command.args(limits).arg(format!("-seed={seed}"));
            let output = command.arg(&folder).arg(root.join(CORPUS).join(target)).output();
            let output = output.with_context(|| format!("cannot run the target {target}"))?;
            let text = String::from_utf8_lossy(&output.stderr);
            if output.status.success() {
                println!("ok - {target}: {}", summary(&text).unwrap_or_default());
                continue;
            }
            let lines: Vec<&str> = text.lines().collect();
            println!("{}", lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n"));
            let input = artifact(&text).unwrap_or_default();
            println!("\n{target}: run it again with\n    cargo xtask fuzz {target} --input {input}\n");
            broken.push(target.as_str());
        }
        if broken.is_empty() { Ok(()) } else { bail!("something is wrong with what reads {}", broken.join(", ")) }
    }
}

/// Finds the platform of the nightly compiler in rustup's list.
fn host(list: &str) -> Option<String> {
    let mut names = list.lines().filter_map(|line| line.split_whitespace().next());
    names.find_map(|name| name.strip_prefix("nightly-")).map(str::to_owned)
}

/// Finds the summary in libFuzzer's output, such as `Done 1000 runs in 11 second(s)`.
fn summary(text: &str) -> Option<&str> {
    text.lines().rev().find(|line| line.starts_with("Done "))
}

/// Finds the file with the input that broke the target, after `Test unit written to` in libFuzzer's output.
fn artifact(text: &str) -> Option<&str> {
    text.lines().rev().find_map(|line| line.split_once("Test unit written to ")).map(|(_, file)| file.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nightly_compiler_is_found_among_others() {
        let list = "stable-x86_64-unknown-linux-gnu (active, default)\nnightly-x86_64-unknown-linux-gnu (installed)\n";
        assert_eq!(host(list).as_deref(), Some("x86_64-unknown-linux-gnu"));
        assert_eq!(host("stable-aarch64-apple-darwin (default)\n"), None);
    }

    #[test]
    fn what_a_run_says_is_found() {
        let text = "#4 pulse\nartifact_prefix='/c/'; Test unit written to /c/crash-1\nBase64: AA==\n";
        assert_eq!(artifact(text), Some("/c/crash-1"));
        assert_eq!(summary("#8 DONE cov: 9\nDone 8 runs in 1 second(s)\n"), Some("Done 8 runs in 1 second(s)"));
        assert_eq!((artifact("Done"), summary("#1")), (None, None));
    }
}
