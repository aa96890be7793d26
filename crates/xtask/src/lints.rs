//! Format and lints of the workspace, and of the fault injection library, which is a workspace of its own.
//!
//! `verify`, `fix` and `test` all use the functions here, so that they check and repair the same files.

use std::{
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};

use crate::{cargo, faults, paths, python, shell, tools};

/// The workspaces of the checkout.
pub(crate) const MANIFESTS: [&str; 2] = ["Cargo.toml", faults::SHIM];
/// The benchmark's load generator for NATS, in Go.
pub(crate) const NATS_LOAD: &str = "cluster-tests/nats";

/// The Python programs that are linted and type-checked.
const PYTHON_FOLDERS: &[&str] = &[
    "clients/python",
    "cluster-tests/compatibility",
    "cluster-tests/conformance/amqp10/python",
    "cluster-tests/conformance/monitoring",
    "cluster-tests/conformance/protocols",
    "cluster-tests/conformance/python/conversions",
    "cluster-tests/containers",
    "cluster-tests/golden",
    "cluster-tests/harness",
    "cluster-tests/installers",
    "cluster-tests/links",
    "cluster-tests/manual",
    "cluster-tests/openstack",
];

/// The folders with [`PYTHON_FOLDERS`], what they import, and the versions of the tools.
pub(crate) const PYTHON_INPUTS: [&str; 2] = ["clients/python", "cluster-tests"];

/// Checks the format, the lints and the types of [`PYTHON_FOLDERS`].
pub(crate) fn check_python(root: &Path) -> Result<()> {
    let (interpreter, _lock) = python::client_environment(root)?;
    let mut has_failed = false;
    for check in ["ruff check", "ruff format --check", "mypy"] {
        for folder in PYTHON_FOLDERS {
            let mut command = Command::new(&interpreter);
            command.args(["-B", "-m"]).args(check.split(' ')).current_dir(root.join(folder));
            command.env("MYPY_CACHE_DIR", paths::cache()?.join("mypy").join(folder)).env("RUFF_NO_CACHE", "true");
            match shell::quiet(&mut command) {
                Ok(()) => println!("ok - {folder} passes {check}"),
                Err(error) => {
                    println!("not ok - {folder} passes {check}: {error:#}");
                    has_failed = true;
                }
            }
        }
    }
    ensure!(!has_failed, "the Python code has findings; see above");
    Ok(())
}

/// Checks the format and the lints of [`NATS_LOAD`].
pub(crate) fn check_go(root: &Path) -> Result<()> {
    if shell::which("go").is_none() {
        println!("skipped: no go");
        return Ok(());
    }
    let changes = shell::capture(Command::new("gofmt").args(["-l", NATS_LOAD]).current_dir(root))?;
    ensure!(changes.trim().is_empty(), "a file is not formatted: run gofmt -w {NATS_LOAD}");
    shell::run(Command::new("go").arg("vet").current_dir(root.join(NATS_LOAD)))
}

/// Checks the workflows of GitHub Actions.
///
/// # Errors
/// When actionlint has a finding, or cannot be installed.
pub fn check_workflows(root: &Path) -> Result<()> {
    shell::run(Command::new(tools::ACTIONLINT.program()?).current_dir(root))?;
    println!("ok - the workflows pass actionlint");
    Ok(())
}

/// Checks the format.
///
/// # Errors
/// When a file is not formatted.
pub fn check_format(root: &Path) -> Result<()> {
    MANIFESTS
        .iter()
        .try_for_each(|manifest| cargo::run(root, &["fmt", "--all", "--manifest-path", manifest, "--check"]))
}

/// Formats all files.
///
/// # Errors
/// When a file cannot be parsed or written.
pub fn format(root: &Path) -> Result<()> {
    MANIFESTS.iter().try_for_each(|manifest| cargo::run(root, &["fmt", "--all", "--manifest-path", manifest]))
}

/// Compiles all code for the tests, and fails if rustc or clippy warns.
///
/// # Errors
/// When there is a warning, or clippy is not installed.
pub fn check(root: &Path) -> Result<()> {
    ensure!(cargo::has_clippy(), "clippy is not installed: rustup component add clippy");
    // Warnings are not denied, so that one run shows them all. Cargo repeats those of crates that it does not rebuild.
    let mut build = cargo::for_tests(root, "build")?;
    build.args(["--all-targets", "--keep-going", "--color", "never"]).stderr(Stdio::piped());
    let mut build = build.spawn().context("cannot start cargo")?;
    let mut has_warnings = false;
    for line in BufReader::new(build.stderr.take().context("cargo has no output")?).lines() {
        let line = line?;
        has_warnings |= counts_warnings(&line);
        println!("{line}");
    }
    ensure!(build.wait()?.success(), "the code does not compile");
    ensure!(!has_warnings, "there are warnings; `cargo xtask fix` repairs some of them");
    let shim = ["clippy", "--release", "--locked", "--manifest-path", faults::SHIM, "--all-targets"];
    cargo::run(root, &[&shim[..], &["--", "-D", "warnings"]].concat())
}

/// Applies what clippy suggests.
///
/// # Errors
/// When something does not compile.
pub fn fix(root: &Path) -> Result<()> {
    let fix = ["clippy", "--all-targets", "--fix", "--allow-dirty", "--allow-staged"];
    cargo::run(root, &[&fix, cargo::TEST_PACKAGES].concat())?;
    cargo::run(root, &[&fix[..], &["--release", "--locked", "--manifest-path", faults::SHIM]].concat())
}

/// Returns whether this is the line in which cargo sums up a crate's warnings.
fn counts_warnings(line: &str) -> bool {
    line.starts_with("warning: `") && line.contains(") generated ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_about_code_count_and_those_about_the_network_do_not() {
        assert!(counts_warnings("warning: `queue` (lib test) generated 1 warning (1 duplicate)"));
        assert!(counts_warnings("warning: `page` (build script) generated 2 warnings"));
        assert!(!counts_warnings("warning: spurious network error (3 tries remaining): [28] Timeout was reached"));
    }
}
