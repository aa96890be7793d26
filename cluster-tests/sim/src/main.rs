//! Simulates a cluster of Quorate: three to six nodes with their clients, a network and disks that fail, all from one
//! seed.
//!
//! `sim run --seed S` runs one seed, `sim batch` many, each in a process of its own ([`determinism`]). [`plan`] draws
//! from the seed what happens, [`run`] carries it out, and [`invariants`] check what must hold. `sim scale` counts
//! traffic and memory in larger clusters ([`scale`]).
//!
//! Architecture invariant: the nodes are the product's own code. What is replaced is what a machine gives: network,
//! disk, clocks and random numbers.

mod agents;
mod amqp10;
mod bank;
mod batch;
mod buggy_parts;
mod client;
mod damage;
mod determinism;
mod disaster;
mod disk;
mod expectations;
mod injected_bug;
mod invariants;
mod links;
mod message_groups;
mod moves;
mod mqtt;
mod named_seeds;
mod net;
mod network;
mod node;
mod offline;
mod oracle;
mod plan;
mod run;
mod scale;
mod stream_connection;
mod streams;
mod swarm;
mod trace;
mod transactions;
mod witness;
mod world;

use std::{process::ExitCode, thread};

use anyhow::{Result, anyhow};
use clap::Parser;

use crate::injected_bug::InjectedBug;

/// The stack of the simulation's thread: as much as the first thread of a process has. Unit: bytes.
const STACK_BYTES: usize = 8 * 1024 * 1024;

/// Deterministic simulation of a cluster
#[derive(Debug, Parser)]
#[command(name = "sim", disable_help_subcommand = true)]
enum Command {
    /// One seed
    Run {
        /// The seed
        #[arg(long)]
        seed: u64,
        /// Print every event; with RUST_LOG also what the nodes log
        #[arg(long)]
        trace: bool,
        /// Put a bug into the nodes
        #[arg(long, value_enum)]
        mutation: Option<InjectedBug>,
    },
    /// Many seeds, side by side
    Batch(batch::BatchArgs),
    /// The named seeds of each family, and those that have met a fault
    Named,
    /// Checks that each injected bug is caught by its invariant
    Mutations,
    /// Counts how traffic and memory grow with nodes and queues
    Scale(scale::ScaleArgs),
    /// Checks how many entries, syncs and packets a message takes, and how many entries a commit
    Costs,
}

fn main() -> ExitCode {
    let done = match Command::parse() {
        Command::Run { seed, trace, mutation } => one(seed, trace, mutation),
        Command::Batch(args) => batch::run(&args),
        Command::Scale(args) => scale::run(&args).map(|()| true),
        Command::Costs => scale::costs::check(),
        Command::Named => named_seeds::run(),
        Command::Mutations => named_seeds::catch_bugs(),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a simulation on a new thread, whose hash maps begin with the seed: those of this one depend on whether there is a log.
fn on_own_thread<T: Send + 'static>(simulate: impl FnOnce() -> Result<T> + Send + 'static) -> Result<T> {
    let simulation = thread::Builder::new().stack_size(STACK_BYTES).spawn(simulate)?;
    simulation.join().map_err(|_| anyhow!("the simulation panicked"))?
}

/// Runs one seed and prints its outcome; returns `false` if something was found.
fn one(seed: u64, trace: bool, bug: Option<InjectedBug>) -> Result<bool> {
    if trace && std::env::var_os("RUST_LOG").is_some() {
        let filter = tracing_subscriber::EnvFilter::from_default_env();
        tracing_subscriber::fmt().with_env_filter(filter).without_time().with_ansi(false).init();
    }
    let outcome = on_own_thread(move || run::run(seed, bug, trace))?;
    let run::Outcome {
        violations,
        digest,
        events,
        simulated,
        counts: (sent, confirmed, heard),
        streams,
        backups,
        rounds,
        moves,
        damage,
        offline,
        forwarded,
        disaster,
        bank,
        mqtt,
        swarm,
    } = outcome;
    if let (attempts @ 1.., moved) = moves {
        println!("seed {seed}: {moved} moves in {attempts} attempts");
    }
    if damage.damaged > 0 {
        println!("seed {seed}: {damage}");
    }
    println!("seed {seed}: {offline}");
    if !forwarded.is_empty() {
        println!("seed {seed}: links forwarded {forwarded:?}");
    }
    if let Some(disaster) = disaster {
        println!("seed {seed}: {disaster}");
    }
    if let Some(bank) = bank {
        println!("seed {seed}: bank: {bank}");
    }
    if let Some(mqtt) = mqtt {
        println!("seed {seed}: MQTT: {mqtt}");
    }
    if let Some(swarm) = swarm {
        println!("seed {seed}: swarm: {swarm}");
    }
    if rounds.promoted > 0 {
        println!("seed {seed}: rounds: {rounds:?}");
    }
    if backups > 0 {
        println!("seed {seed}: {backups} backups restored");
    }
    for violation in &violations {
        println!("seed {seed}: VIOLATION {violation}");
    }
    // A run ends at its first violation. Later ones may only say that it has not delivered everything.
    if let Some(bug) = bug
        && let Some(violation) = violations.first().filter(|violation| bug.invariant().is_broken_by(violation))
    {
        println!("seed {seed}: {} {violation}", injected_bug::CAUGHT);
    }
    for (name, progress) in streams {
        println!("seed {seed}: stream {name}: {progress:?}");
    }
    let verdict = if violations.is_empty() { "ok" } else { "failed" };
    println!(
        "seed {seed}: {verdict} trace {digest:016x} of {events} events, {:.1} s simulated, {sent} sent, {confirmed} confirmed, \
         {heard} deliveries",
        simulated.as_secs_f64()
    );
    Ok(violations.is_empty())
}
