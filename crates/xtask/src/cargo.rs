//! Running cargo from a task: always in the checkout, always with the shared target folder.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{self, Command},
};

use anyhow::{Context, Result, bail};

use crate::{install, paths, rocksdb, shared_target, shell};

/// Variables that `cargo run` sets for the package of this task. They are removed, so that a cargo that the task starts
/// does not take them for its own.
const PACKAGE_VARIABLES: [&str; 4] =
    ["CARGO_MANIFEST_DIR", "CARGO_MANIFEST_PATH", "CARGO_PRIMARY_PACKAGE", "CARGO_CRATE_NAME"];

/// The name of the broker's binary.
pub const BROKER: &str = "quorate";

/// The packages whose features apply to the broker's build. With fewer, third-party crates would get other features than
/// in the tests and be compiled twice; `tidy` checks that. `fuzz` would enable features of our own crates.
pub(crate) const BROKER_PACKAGES: &[&str] = &["--locked", "--workspace", "--exclude", "fuzz"];
/// The packages and features of the tests' build.
pub(crate) const TEST_PACKAGES: &[&str] = &["--locked", "--workspace", "--features", "sim/injected-bugs"];
/// The subcommands that compile nothing, and so leave the target folder to whichever checkout has it.
const READ_ONLY: [&str; 4] = ["deny", "fmt", "metadata", "tree"];
/// The variable with which `tikv-jemalloc-sys` links a library instead of compiling its own.
const JEMALLOC: &str = "JEMALLOC_OVERRIDE";
/// rustc with clippy's lints.
const CLIPPY: &str = "clippy-driver";

/// Prepares a cargo command in the checkout's top folder, with the shared target folder and RocksDB's library. For a
/// command that compiles, it first waits until no task of another checkout uses that folder.
///
/// # Errors
/// When the target folder cannot be named or locked, or `Cargo.lock` cannot be read.
pub fn command(root: &Path, args: &[&str]) -> Result<Command> {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    if args.first().is_none_or(|subcommand| !READ_ONLY.contains(subcommand)) {
        shared_target::claim(root)?;
    }
    command.args(args).current_dir(root).env("CARGO_TARGET_DIR", paths::target()?);
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if PACKAGE_VARIABLES.contains(&&*text) || text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_BIN_") {
            command.env_remove(&name);
        }
    }
    // What users get is built from the sources that Cargo.lock names.
    let is_shipped = args.windows(2).any(|pair| matches!(pair, ["--profile", "dist" | "dist-test"]));
    if is_shipped {
        rocksdb::link_compiled(root, &mut command, env::consts::ARCH)?;
    } else {
        rocksdb::link(root, &mut command)?;
        link_system_libraries(&mut command);
    }
    Ok(command)
}

/// Links Debian's jemalloc and zstd where they are installed, which saves compiling them.
fn link_system_libraries(command: &mut Command) {
    if let Some(library) = install::JEMALLOC.find()
        && env::var_os(JEMALLOC).is_none()
    {
        command.env(JEMALLOC, library);
    }
    if install::ZSTD.find().is_some() && shell::which("pkg-config").is_some() {
        command.env("ZSTD_SYS_USE_PKG_CONFIG", "1");
    }
}

/// Runs cargo and shows what it writes.
///
/// # Errors
/// When cargo fails.
pub fn run(root: &Path, args: &[&str]) -> Result<()> {
    shell::run(&mut command(root, args)?)
}

/// Installs what the build needs, builds the broker of the local cluster and the tests, and returns its path.
///
/// # Errors
/// When something is missing and cannot be installed, or the build fails.
pub fn build_broker(root: &Path) -> Result<PathBuf> {
    rocksdb::ensure(root)?;
    run(root, &[&["build", "--bin", BROKER], BROKER_PACKAGES].concat())?;
    // Cargo puts the unoptimised broker of the unit tests at the same path, so this one is moved aside.
    let (built, broker) = (paths::target()?.join("debug").join(BROKER), broker_path()?);
    copy_executable(&built, &broker)?;
    Ok(broker)
}

/// Builds the broker with the profile `dist`, and returns its path.
///
/// # Errors
/// As [`build_broker`].
pub fn build_dist(root: &Path) -> Result<PathBuf> {
    rocksdb::compile(root, env::consts::ARCH)?;
    run(root, &["build", "--profile", "dist", "--locked", "--package", BROKER, "--bin", BROKER])?;
    Ok(paths::target()?.join("dist").join(BROKER))
}

/// Builds these binaries of the workspace: the broker as [`build_broker`] does, and tools with the profile `test`.
///
/// # Errors
/// As [`build_broker`].
pub fn build(root: &Path, binaries: &[&str]) -> Result<()> {
    rocksdb::ensure(root)?;
    let tools: Vec<_> = binaries.iter().filter(|name| **name != BROKER).flat_map(|name| ["--bin", *name]).collect();
    if !tools.is_empty() {
        shell::run(for_tests(root, "build")?.args(tools))?;
    }
    if binaries.contains(&BROKER) {
        build_broker(root)?;
    }
    Ok(())
}

/// Prepares a cargo subcommand for the whole workspace with the profile `test`.
///
/// Where clippy is installed it compiles our crates, so that linting needs no pass of its own over them and their
/// dependencies.
///
/// # Errors
/// As [`command`].
pub fn for_tests(root: &Path, subcommand: &str) -> Result<Command> {
    let mut cargo = command(root, &[&[subcommand, "--profile", "test"], TEST_PACKAGES].concat())?;
    if has_clippy() {
        cargo.env("RUSTC_WORKSPACE_WRAPPER", CLIPPY);
    }
    Ok(cargo)
}

/// Returns whether clippy is installed. rustup has the program on `PATH` even if it is not.
pub fn has_clippy() -> bool {
    shell::quiet(Command::new(CLIPPY).arg("--version")).is_ok()
}

/// Returns the path of a binary of the workspace after [`build`].
///
/// # Errors
/// When it was not built.
pub fn binary(name: &str) -> Result<PathBuf> {
    let file = if name == BROKER { broker_path()? } else { paths::target()?.join("debug").join(name) };
    if !file.is_file() {
        bail!("{} is not there after the build", file.display());
    }
    file.canonicalize().with_context(|| format!("cannot resolve {}", file.display()))
}

fn broker_path() -> Result<PathBuf> {
    Ok(paths::target()?.join("release").join(BROKER))
}

/// Copies an executable to `to`. An old file there is replaced atomically, so it may be running.
///
/// # Errors
/// When the file cannot be read or written.
pub fn copy_executable(from: &Path, to: &Path) -> Result<()> {
    let folder = to.parent().context("the executable has no folder")?;
    fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
    let fresh = to.with_extension(format!("{}.new", process::id()));
    fs::copy(from, &fresh).with_context(|| format!("cannot copy {} to {}", from.display(), fresh.display()))?;
    fs::rename(&fresh, to).with_context(|| format!("cannot write {}", to.display()))
}
