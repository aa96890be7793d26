//! `cargo xtask sim`: builds the simulation and runs many seeds, or one seed with a trace of all events, or the
//! deliberate bugs, or the measurements of scale.

use std::{
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::Duration,
};

use anyhow::Result;
use clap::Args;

use crate::{cargo, paths, shell};

/// Number of seeds of `cargo xtask test`. Sixteen consecutive seeds cover every kind of plan.
const TEST_SEEDS: &str = "16";
/// Number of seeds that a step of the tests runs twice, to compare the traces.
const TWICE: &str = "1";
/// The first of them. Seed 40 has streams, switches their data format, and has clients of AMQP 1.0.
const TWICE_FROM: &str = "40";

/// The families of seeds, each with its first seed.
pub(crate) const FAMILIES: [(&str, u64); 12] = [
    ("queues", 1),
    ("the swarm", 7_000_000),
    ("backups", 1_000_000),
    ("moves", 2_000_000),
    ("disasters", 3_000_000),
    ("the bank", 4_000_000),
    ("MQTT", 5_000_000),
    ("message groups", 6_000_000),
    ("rounds and backups", 1_500_000),
    ("rounds and moves", 2_500_000),
    ("rounds and disasters", 3_500_000),
    ("rounds and the bank", 4_500_000),
];
/// Each family has at least this many seeds.
const FAMILY_SEEDS: u64 = 500_000;
/// The most seeds of one exploration.
const EXPLORED_MAX: u64 = 10_000;

/// What to run.
#[derive(Debug, Args)]
pub struct SimArgs {
    /// How many seeds
    #[arg(long, default_value_t = 200)]
    seeds: u64,
    /// The first of them
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Stop after so many seconds, however many seeds are left
    #[arg(long)]
    seconds: Option<u64>,
    /// Run each seed twice and compare the traces
    #[arg(long)]
    twice: bool,
    /// Run one seed, and print everything that happens (with RUST_LOG also what the nodes log)
    #[arg(long)]
    seed: Option<u64>,
    /// Put this bug into the nodes: with --seed into one run, otherwise look for a seed that finds it
    #[arg(long)]
    mutation: Option<String>,
    /// Check that each bug on purpose is caught by its invariant, with its named seed
    #[arg(long)]
    mutations: bool,
    /// Count how traffic and memory grow with up to 81 nodes and a million queues
    #[arg(long, exclusive = true)]
    scale: bool,
}

/// Builds the simulation and runs what the command line asks for.
///
/// # Errors
/// When the build fails, or a run breaks an invariant.
pub fn run(args: &SimArgs) -> Result<()> {
    let mut sim = Command::new(build(&paths::root()?)?);
    if args.mutations {
        return shell::run(sim.arg("mutations"));
    }
    if args.scale {
        return shell::run(sim.arg("scale"));
    }
    match args.seed {
        Some(seed) => sim.args(["run", "--trace", "--seed", &seed.to_string()]),
        None => sim.args(["batch", "--seeds", &args.seeds.to_string(), "--from", &args.from.to_string()]),
    };
    if let Some(mutation) = &args.mutation {
        sim.args(["--mutation", mutation]);
    }
    if let Some(seconds) = args.seconds.filter(|_| args.seed.is_none()) {
        sim.args(["--seconds", &seconds.to_string()]);
    }
    if args.twice && args.seed.is_none() {
        sim.arg("--twice");
    }
    shell::run(&mut sim)
}

/// Checks the cost of a message and determinism, and runs one seed of each kind of plan.
pub(crate) fn ordinary_seeds() -> Result<()> {
    shell::run(sim()?.arg("costs"))?;
    shell::run(sim()?.args(["batch", "--twice", "--from", TWICE_FROM, "--seeds", TWICE, "--jobs", "1"]))?;
    shell::run(sim()?.args(["batch", "--seeds", TEST_SEEDS, "--jobs", "1"]))
}

/// Runs the named seeds of each family, and those that have met a fault.
pub(crate) fn named_seeds() -> Result<()> {
    shell::run(sim()?.arg("named"))
}

/// Checks that each injected bug is caught by its own invariant.
pub(crate) fn injected_bugs() -> Result<()> {
    shell::run(sim()?.arg("mutations"))
}

/// Runs seeds of a family for some time, after [`build`]. `draw` decides with which it begins.
pub(crate) fn explore(first: u64, draw: u64, time: Duration) -> Result<()> {
    let from = first + draw % (FAMILY_SEEDS - EXPLORED_MAX);
    let jobs = thread::available_parallelism()?;
    let arguments = format!("batch --from {from} --seeds {EXPLORED_MAX} --seconds {} --jobs {jobs}", time.as_secs());
    println!("sim {arguments}");
    shell::run(Command::new(optimised()?).args(arguments.split(' ')))
}

/// Builds the simulation optimised, with overflow checks and debug assertions, and returns its path.
pub(crate) fn build(root: &Path) -> Result<PathBuf> {
    let checks = ["--config", "profile.dev.overflow-checks=true", "--config", "profile.dev.debug-assertions=true"];
    cargo::run(root, &[&["build", "--bin", "sim"], cargo::TEST_PACKAGES, &checks].concat())?;
    // The next build of the tests puts an unoptimised one at the same path.
    cargo::copy_executable(&cargo::binary("sim")?, &optimised()?)?;
    optimised()
}

fn optimised() -> Result<PathBuf> {
    Ok(paths::target()?.join("release/sim"))
}

/// Prepares the unoptimised simulation of the tests' build.
fn sim() -> Result<Command> {
    Ok(Command::new(cargo::binary("sim")?))
}
