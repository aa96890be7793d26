//! `cargo xtask faults`: breaks networks, disks and processes under load. The scenarios are in `cluster-tests/faults`.

use std::{
    path::{self, Path, PathBuf},
    process::Command,
};

use anyhow::Result;

use crate::{cargo, paths, shell};

/// The manifest of the library that is loaded into nodes to make system calls fail. It is a workspace of its own, since
/// it is no Rust library for others.
pub const SHIM: &str = "cluster-tests/shim/Cargo.toml";

/// What to run.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct FaultsArgs {
    /// Only this scenario, or those whose names begin so: S8, S8-leader; may be given several times
    #[arg(long, value_name = "NAME")]
    scenario: Vec<String>,
    /// Not this scenario, nor those whose names begin so; may be given several times
    #[arg(long, value_name = "NAME")]
    except: Vec<String>,
    /// What is by chance comes from this
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How long faults are made in each scenario
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Lists the scenarios; with --scenario S18-sweep, S38 or S39, also all cells of that one
    #[arg(long)]
    list: bool,
    /// Only the scenarios that every change must pass
    #[arg(long)]
    quick: bool,
    /// Binary of the broker to test, instead of building one
    #[arg(long, value_name = "FILE")]
    broker: Option<PathBuf>,
    /// Binary of the last release, from which nodes are upgraded; without it those scenarios are skipped
    #[arg(long, value_name = "FILE")]
    old_binary: Option<PathBuf>,
    /// Times without confirms are told, but not held against the bounds: others may use the machine meanwhile
    #[arg(long)]
    untimed: bool,
    /// TLS for clients and between nodes
    #[arg(long, conflicts_with = "old_binary")]
    tls: bool,
}

/// How long each scenario makes faults in `cargo xtask test`. Unit: seconds.
const TEST_SECONDS: u64 = 6;
/// The same in `cargo xtask test --full`, long enough for every round of a scenario. Unit: seconds.
const FULL_SECONDS: u64 = 25;
/// The seed of the tests, always the same: a change must not fail for a bug that was there before it.
const TEST_SEED: u64 = 1;
/// The scenarios whose quick ones are in the first level of the tests.
const PARTITIONS_AND_KILLS: [&str; 4] = ["S1", "S4", "S8", "S10"];

/// Runs the part that every change must pass, with the binaries that are built: some scenarios, a few seconds each. The
/// time without confirms is reported and not judged, since other tests share the machine.
///
/// # Errors
/// When a guarantee does not hold, or a scenario cannot be run.
pub fn bounded() -> Result<()> {
    start(&paths::root()?, &FaultsArgs { quick: true, ..untimed() })
}

/// Runs the partitions and kills of [`bounded`].
pub(crate) fn partitions_and_kills(root: &Path) -> Result<()> {
    start(root, &FaultsArgs { quick: true, scenario: PARTITIONS_AND_KILLS.map(str::to_owned).into(), ..untimed() })
}

/// Runs the other scenarios of [`bounded`], and the quick part of the repair sweep.
pub(crate) fn other_quick_scenarios(root: &Path) -> Result<()> {
    start(root, &FaultsArgs { quick: true, except: PARTITIONS_AND_KILLS.map(str::to_owned).into(), ..untimed() })?;
    sweep_repairs(root, &["--quick"])
}

/// Runs `cluster-tests/repairs`, which fails each file operation of repairs, salvages and restores.
fn sweep_repairs(root: &Path, args: &[&str]) -> Result<()> {
    let mut command = Command::new(cargo::binary("repairs")?);
    command.arg("--broker").arg(cargo::binary(cargo::BROKER)?).arg("--shim").arg(build_shim(root)?);
    shell::run(command.args(args))
}

/// Runs the rolling upgrade from this binary as [`bounded`] runs its scenarios.
pub(crate) fn upgrade(root: &Path, old_binary: PathBuf) -> Result<()> {
    start(root, &FaultsArgs { scenario: vec!["S21-upgrade".to_owned()], old_binary: Some(old_binary), ..untimed() })
}

/// Runs all scenarios with their time bounds, and the repair sweep, with the binaries that are built.
pub(crate) fn full(root: &Path, old_binary: PathBuf) -> Result<()> {
    let old_binary = Some(old_binary);
    start(root, &FaultsArgs { seconds: FULL_SECONDS, untimed: false, old_binary, ..untimed() })?;
    sweep_repairs(root, &[])
}

fn untimed() -> FaultsArgs {
    FaultsArgs { seed: TEST_SEED, seconds: TEST_SECONDS, untimed: true, ..FaultsArgs::default() }
}

/// Runs the tests of the library that makes system calls fail.
///
/// # Errors
/// When a test fails.
pub fn test_shim(root: &Path) -> Result<()> {
    cargo::run(root, &["test", "--release", "--locked", "--manifest-path", SHIM])
}

/// Builds the broker and the tools, and runs the scenarios.
///
/// # Errors
/// When a guarantee does not hold, or a scenario cannot be run.
pub fn run(args: &FaultsArgs) -> Result<()> {
    let root = paths::root()?;
    let binaries: &[&str] = if args.broker.is_some() { &["faults"] } else { &[cargo::BROKER, "faults"] };
    cargo::build(&root, binaries)?;
    start(&root, args)
}

/// Builds the library of [`SHIM`], and returns its path.
///
/// # Errors
/// When the build fails.
pub fn build_shim(root: &Path) -> Result<PathBuf> {
    cargo::run(root, &["build", "--release", "--locked", "--manifest-path", SHIM])?;
    Ok(paths::target()?.join("release/libshim.so"))
}

fn start(root: &Path, args: &FaultsArgs) -> Result<()> {
    let shim = build_shim(root)?;
    let broker = match &args.broker {
        Some(broker) => path::absolute(broker)?,
        None => cargo::binary(cargo::BROKER)?,
    };
    let mut command = Command::new(cargo::binary("faults")?);
    command.current_dir(root).arg("--broker").arg(broker).arg("--shim").arg(shim);
    command.args(["--seed", &args.seed.to_string(), "--seconds", &args.seconds.to_string()]);
    command.args(args.scenario.iter().flat_map(|name| ["--scenario", name]));
    command.args(args.except.iter().flat_map(|name| ["--except", name]));
    if let Some(binary) = &args.old_binary {
        command.arg("--old-binary").arg(binary);
    }
    for (flag, is_set) in
        [("--list", args.list), ("--quick", args.quick), ("--untimed", args.untimed), ("--tls", args.tls)]
    {
        if is_set {
            command.arg(flag);
        }
    }
    shell::run(&mut command)
}
