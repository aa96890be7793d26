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
    /// Only the other scenarios
    #[arg(long, conflicts_with = "quick")]
    slow: bool,
    /// Only cells that cover the disk sweep's dimensions pairwise, and each protocol and behaviour of S38; the seed chooses them
    #[arg(long)]
    sample: bool,
    /// Only this part of the chosen scenarios, such as 2/3; the others can run beside it
    #[arg(long)]
    shard: Option<String>,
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

/// How long each quick scenario makes faults in the tests. Unit: seconds.
const QUICK_SECONDS: u64 = 6;
/// The same for the other scenarios of the release gate.
const GATE_SECONDS: u64 = 10;
/// The same in `cargo xtask long`, enough for every round of a scenario.
const LONG_SECONDS: u64 = 25;
/// The seed of the tests, always the same: a change must not fail for a bug that was there before it.
pub(crate) const TEST_SEED: u64 = 1;
/// The scenarios whose quick ones are in the first level of the tests.
const PARTITIONS_AND_KILLS: [&str; 4] = ["S1", "S4", "S8", "S10"];
const UPGRADE: &str = "S21-upgrade";
const DISK_SWEEP: &str = "S18-sweep";
const ISOLATION: [&str; 2] = ["S38", "S39"];
/// It needs most of the memory.
const LARGE_MOVE: &str = "S35-backlog";
/// Its bursts end in time only on a machine that does nothing else, so it runs with the time bounds.
const WIDE_FAN_OUT: &str = "S32-wide";
/// A scenario for each promised bound: a follower's fault, a kill, a silent leader, a stalled disk, a handover and a move.
const BOUNDS: [&str; 6] = ["S15", "S8-leader", "S2-leader", "S12", "S21", LARGE_MOVE];

/// Runs the quick partitions and kills. Like all steps that share the machine, it reports the time without confirms and does not
/// judge it.
pub(crate) fn partitions_and_kills(root: &Path) -> Result<()> {
    start(root, &FaultsArgs { quick: true, scenario: names(&PARTITIONS_AND_KILLS), ..untimed() })
}

/// Runs the other quick scenarios, and the tests of the library that makes system calls fail.
pub(crate) fn other_quick_scenarios(root: &Path) -> Result<()> {
    cargo::run(root, &["test", "--release", "--locked", "--manifest-path", SHIM])?;
    start(root, &FaultsArgs { quick: true, except: names(&PARTITIONS_AND_KILLS), ..untimed() })
}

/// Runs `cluster-tests/repairs`, which fails each file operation of repairs, salvages and restores, or each fourth.
pub(crate) fn sweep_repairs(root: &Path, is_quick: bool) -> Result<()> {
    let mut command = Command::new(cargo::binary("repairs")?);
    command.arg("--broker").arg(cargo::binary(cargo::BROKER)?).arg("--shim").arg(build_shim(root)?);
    shell::run(command.args(is_quick.then_some("--quick")))
}

/// Runs the rolling upgrade from this binary.
pub(crate) fn upgrade(root: &Path, old_binary: PathBuf) -> Result<()> {
    start(root, &FaultsArgs { scenario: names(&[UPGRADE]), old_binary: Some(old_binary), ..untimed() })
}

/// Runs a part of the scenarios that no other step of the gate has.
pub(crate) fn slow_scenarios(root: &Path, old_binary: PathBuf, shard: &str) -> Result<()> {
    let except = [names(&[UPGRADE, DISK_SWEEP, LARGE_MOVE, WIDE_FAN_OUT]), names(&ISOLATION)].concat();
    let (old_binary, shard) = (Some(old_binary), Some(shard.to_owned()));
    start(root, &FaultsArgs { slow: true, except, old_binary, shard, seconds: GATE_SECONDS, ..untimed() })
}

/// Runs cells that cover the disk sweep pairwise.
pub(crate) fn sweep_disks(root: &Path, seed: u64) -> Result<()> {
    start(root, &FaultsArgs { scenario: names(&[DISK_SWEEP]), sample: true, seed, ..untimed() })
}

/// Checks each promised bound once, the widest fan-out, and a sample of the cells of isolation and quotas.
pub(crate) fn time_bounds(root: &Path) -> Result<()> {
    let (scenario, except) = ([names(&BOUNDS), names(&[WIDE_FAN_OUT]), names(&ISOLATION)].concat(), names(&[UPGRADE]));
    start(root, &FaultsArgs { scenario, except, sample: true, seconds: GATE_SECONDS, ..timed(TEST_SEED) })
}

/// Runs a part of all scenarios with their time bounds.
pub(crate) fn timed_scenarios(root: &Path, old_binary: PathBuf, shard: &str, seed: u64) -> Result<()> {
    let except = [names(&[DISK_SWEEP]), names(&ISOLATION)].concat();
    start(root, &FaultsArgs { except, old_binary: Some(old_binary), shard: Some(shard.to_owned()), ..timed(seed) })
}

/// Runs all cells of isolation and quotas with their time bounds.
pub(crate) fn isolation(root: &Path, seed: u64) -> Result<()> {
    start(root, &FaultsArgs { scenario: names(&ISOLATION), ..timed(seed) })
}

fn untimed() -> FaultsArgs {
    FaultsArgs { seed: TEST_SEED, seconds: QUICK_SECONDS, untimed: true, ..FaultsArgs::default() }
}

fn timed(seed: u64) -> FaultsArgs {
    FaultsArgs { seed, seconds: LONG_SECONDS, ..FaultsArgs::default() }
}

fn names(scenarios: &[&str]) -> Vec<String> {
    scenarios.iter().map(|name| (*name).to_owned()).collect()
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
    command.args(args.shard.iter().flat_map(|shard| ["--shard", shard]));
    if let Some(binary) = &args.old_binary {
        command.arg("--old-binary").arg(binary);
    }
    for (flag, is_set) in [
        ("--list", args.list),
        ("--quick", args.quick),
        ("--slow", args.slow),
        ("--sample", args.sample),
        ("--untimed", args.untimed),
        ("--tls", args.tls),
    ] {
        if is_set {
            command.arg(flag);
        }
    }
    shell::run(&mut command)
}
