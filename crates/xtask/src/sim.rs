//! `cargo xtask sim`: builds the simulation and runs many seeds, or one seed with a trace of all events, or the
//! deliberate bugs, or the measurements of scale.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::{cargo, paths, shell};

/// The manifest of the simulation.
pub const MANIFEST: &str = "cluster-tests/sim/Cargo.toml";
/// The page with the table of deliberate bugs and the seeds that find them.
const TABLE: &str = "docs/dev/TESTING.md";
/// Number of seeds of `cargo xtask test`. Sixteen consecutive seeds cover every kind of plan.
const TEST_SEEDS: &str = "16";
/// Number of seeds of `cargo xtask test --full`.
const FULL_SEEDS: &str = "512";
/// Number of seeds that a step of the tests runs twice, to compare the traces.
const TWICE: &str = "1";
/// The first of them. Seed 40 has streams, switches their data format, and has clients of AMQP 1.0.
const TWICE_FROM: &str = "40";

/// The first seeds with a follower: beside backups, moves, disasters and the bank.
const ROUNDS_FROM: [&str; 4] = ["1500000", "2500000", "3500000", "4500000"];
/// The first seed whose plan has backups.
const BACKUPS_FROM: &str = "1000000";
/// The first seed whose plan moves queues.
const MOVES_FROM: &str = "2000000";
/// The first seed whose plan ends in a forced recovery or a restore.
const DISASTERS_FROM: &str = "3000000";
/// The first seed whose plan has the bank.
const BANK_FROM: &str = "4000000";
/// The first seed whose plan has MQTT devices.
const MQTT_FROM: &str = "5000000";
/// The first seed whose plan has message groups and selectors.
const MESSAGE_GROUPS_FROM: &str = "6000000";
/// The first seed of the swarm test.
const SWARM_FROM: &str = "7000000";
/// A short seed that moves both queues and streams.
const MOVES_SEED: &str = "2000005";
/// A seed of the bank with moves, in which leaders have to finish a transaction.
const BANK_SEED: &str = "4000004";
/// A short seed with MQTT devices, moves, partitions and kills.
const MQTT_SEED: &str = "5000014";
/// A short seed with message groups, moves and backups.
const MESSAGE_GROUPS_SEED: &str = "6000002";
/// A seed in which a shovel reorders messages unless its new owner waits for the old one.
const HANDOVER_SEED: &str = "334";
/// A seed in which the only good copy of a body passes to another replica while a third looks for it.
const PASSING_COPY_SEED: &str = "5000599";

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
    /// Check that each bug on purpose is caught by its invariant, with the seed that the documentation names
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
    let root = paths::root()?;
    build(&root)?;
    if args.mutations {
        return mutations(&root);
    }
    if args.scale {
        return shell::run(sim()?.arg("scale"));
    }
    let mut sim = sim()?;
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

/// Runs the part that every change must pass, with the unoptimised binary of the tests' build: some seeds twice, one of
/// each kind of plan, and the deliberate bugs.
///
/// # Errors
/// When the simulation is not built, or a run breaks an invariant.
pub fn bounded(root: &Path) -> Result<()> {
    ordinary_seeds().and_then(|()| special_seeds(root))
}

/// Runs the first part of [`bounded`]: the cost of a message, the check of determinism, and one seed of each kind of plan.
pub(crate) fn ordinary_seeds() -> Result<()> {
    shell::run(sim()?.arg("costs"))?;
    shell::run(sim()?.args(["batch", "--twice", "--from", TWICE_FROM, "--seeds", TWICE, "--jobs", "1"]))?;
    shell::run(sim()?.args(["batch", "--seeds", TEST_SEEDS, "--jobs", "1"]))
}

/// Runs the second part of [`bounded`]: the seeds with backups, moves, the bank, MQTT, message groups, the swarm,
/// a link's handover, and the deliberate bugs.
pub(crate) fn special_seeds(root: &Path) -> Result<()> {
    shell::run(sim()?.args(["batch", "--from", BACKUPS_FROM, "--seeds", "1", "--jobs", "1"]))?;
    shell::run(sim()?.args(["batch", "--from", MOVES_SEED, "--seeds", "1", "--jobs", "1"]))?;
    shell::run(sim()?.args(["batch", "--from", BANK_SEED, "--seeds", "1", "--jobs", "1"]))?;
    shell::run(sim()?.args(["run", "--seed", ROUNDS_FROM[3]]))?;
    shell::run(sim()?.args(["run", "--seed", MQTT_SEED]))?;
    shell::run(sim()?.args(["run", "--seed", MESSAGE_GROUPS_SEED]))?;
    shell::run(sim()?.args(["batch", "--from", DISASTERS_FROM, "--seeds", "2", "--jobs", "1"]))?;
    shell::run(sim()?.args(["run", "--seed", SWARM_FROM]))?;
    shell::run(sim()?.args(["run", "--seed", HANDOVER_SEED]))?;
    mutations(root)
}

/// Builds the optimised simulation, and runs the seeds of a release.
pub(crate) fn full(root: &Path) -> Result<()> {
    build(root)?;
    shell::run(sim()?.args(["batch", "--from", BACKUPS_FROM, "--seeds", "64"]))?;
    shell::run(sim()?.args(["batch", "--from", MOVES_FROM, "--seeds", "128"]))?;
    shell::run(sim()?.args(["batch", "--from", DISASTERS_FROM, "--seeds", "128"]))?;
    shell::run(sim()?.args(["batch", "--from", BANK_FROM, "--seeds", "128"]))?;
    for from in ROUNDS_FROM {
        shell::run(sim()?.args(["batch", "--from", from, "--seeds", "125"]))?;
    }
    shell::run(sim()?.args(["batch", "--from", MQTT_FROM, "--seeds", "128"]))?;
    shell::run(sim()?.args(["run", "--seed", PASSING_COPY_SEED]))?;
    shell::run(sim()?.args(["batch", "--from", MESSAGE_GROUPS_FROM, "--seeds", "128"]))?;
    shell::run(sim()?.args(["batch", "--from", SWARM_FROM, "--seeds", "256"]))?;
    shell::run(sim()?.args(["batch", "--seeds", FULL_SEEDS]))
}

/// Builds the simulation optimised, with overflow checks and debug assertions.
fn build(root: &Path) -> Result<()> {
    let checks = ["--config", "profile.dev.overflow-checks=true", "--config", "profile.dev.debug-assertions=true"];
    cargo::run(root, &[&["build", "--bin", "sim"], cargo::TEST_PACKAGES, &checks].concat())
}

fn sim() -> Result<Command> {
    Ok(Command::new(cargo::binary("sim")?))
}

/// Checks that each deliberate bug is caught by its own invariant, with its seed.
fn mutations(root: &Path) -> Result<()> {
    let text = fs::read_to_string(root.join(TABLE)).with_context(|| format!("cannot read {TABLE}"))?;
    let known = shell::capture(sim()?.arg("mutations"))?;
    for (mutation, invariant) in known.lines().filter_map(|line| line.split_once(' ')) {
        let Some(seed) = seed_of(&text, mutation, invariant) else {
            bail!("{TABLE} does not say with which seed the invariant {invariant} catches the bug {mutation}");
        };
        let output = sim()?.args(["run", "--seed", &seed.to_string(), "--mutation", mutation]).output()?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let Some(found) = text.lines().find(|line| line.contains("CAUGHT")) else {
            bail!(
                "{text}the invariant {invariant} does not catch the bug {mutation} with seed {seed} any more: name another in \
                 {TABLE} (cargo xtask sim --mutation {mutation} --seeds 100 looks for one)"
            );
        };
        println!("ok - {mutation}: {found}");
    }
    Ok(())
}

/// Returns the seed in the table's row for a bug and its invariant.
fn seed_of(text: &str, mutation: &str, invariant: &str) -> Option<u64> {
    let start = format!("| `{mutation}` | `{invariant}` | ");
    let (seed, _) = text.lines().find_map(|line| line.strip_prefix(&start))?.split_once(' ')?;
    seed.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_counts_only_in_a_row_with_the_bug_and_its_invariant() {
        let text = "| Step | What |\n|---|---|\n| format | text |\n\n| `skip-fsync` | `monotonic` | 17 | lost |\n";
        assert_eq!(seed_of(text, "skip-fsync", "monotonic"), Some(17));
        assert_eq!(seed_of(text, "skip-fsync", "fifo"), None);
    }
}
