//! `cargo xtask fuzz`: lets libFuzzer look for inputs that break the code that reads foreign bytes, starting from the corpora.
//!
//! The inputs that libFuzzer finds go to the cache folder, never to the checkout.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::{cargo, paths, shell};

/// The manifest of the fuzz targets.
pub const MANIFEST: &str = "cluster-tests/fuzz/Cargo.toml";
const BINARIES: &str = "cluster-tests/fuzz/fuzz_targets";
const CORPUS: &str = "cluster-tests/fuzz/corpus";
/// How long each target runs by default. Unit: seconds.
const SECONDS: u64 = 10;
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
    #[arg(long, default_value_t = SECONDS)]
    seconds: u64,
    /// Run the target on this file alone
    #[arg(long, requires = "target")]
    input: Option<PathBuf>,
}

impl Default for FuzzArgs {
    fn default() -> Self {
        FuzzArgs { target: None, seconds: SECONDS, input: None }
    }
}

/// Runs the targets that the command line names.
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
    let fuzzer = Fuzzer::build(&root, &targets)?;
    if let (Some(input), [target]) = (&args.input, targets.as_slice()) {
        return shell::run(fuzzer.target(target).arg(input));
    }
    fuzzer.run(&root, &targets, &paths::cache()?.join("fuzz").join("corpus"), args.seconds)
}

/// Compiles all targets.
pub(crate) fn build(root: &Path) -> Result<()> {
    Fuzzer::build(root, &targets(root)?).map(drop)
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

/// The targets, compiled with libFuzzer's instrumentation.
struct Fuzzer {
    /// The folder with their programs.
    folder: PathBuf,
}

impl Fuzzer {
    fn build(root: &Path, targets: &[String]) -> Result<Self> {
        let host = shell::capture(Command::new("rustc").args(["--print", "host-tuple"]))?;
        let mut args = vec!["build", "--profile", "fuzz", "--locked", "--package", "fuzz", "--features", "libfuzzer"];
        // With a target, even the default one, cargo does not instrument build scripts.
        args.extend(["--target", host.trim()]);
        args.extend(targets.iter().flat_map(|target| ["--bin", target]));
        let mut build = cargo::command(root, &args)?;
        // The stable compiler ships the sanitizer, but its flag is unstable. A nightly may be too old for the workspace.
        shell::run(build.env("RUSTC_BOOTSTRAP", "1").env("RUSTFLAGS", FLAGS.join(" ")))?;
        Ok(Fuzzer { folder: paths::target()?.join(host.trim()).join("fuzz") })
    }

    fn target(&self, name: &str) -> Command {
        let mut command = Command::new(self.folder.join(name));
        // Nothing here can leak but what is meant to live as long as the process.
        command.env("ASAN_OPTIONS", "detect_leaks=0").arg(format!("-timeout={INPUT_SECONDS_MAX}"));
        command
    }

    /// Runs each target for some seconds, with a seed that libFuzzer draws. New inputs go to a folder per target below `found`.
    fn run(&self, root: &Path, targets: &[String], found: &Path, seconds: u64) -> Result<()> {
        let mut broken = Vec::new();
        for target in targets {
            let folder = found.join(target);
            let crashes = paths::cache()?.join("fuzz").join("crashes").join(target);
            for folder in [&folder, &crashes] {
                fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
            }
            let mut command = self.target(target);
            command.arg(format!("-artifact_prefix={}/", crashes.display()));
            let limits = [format!("-max_total_time={seconds}"), format!("-max_len={INPUT_BYTES_MAX}")];
            command.args(limits);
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
    fn what_a_run_says_is_found() {
        let text = "#4 pulse\nartifact_prefix='/c/'; Test unit written to /c/crash-1\nBase64: AA==\n";
        assert_eq!(artifact(text), Some("/c/crash-1"));
        assert_eq!(summary("#8 DONE cov: 9\nDone 8 runs in 1 second(s)\n"), Some("Done 8 runs in 1 second(s)"));
        assert_eq!((artifact("Done"), summary("#1")), (None, None));
    }
}
