//! Runs fault scenarios on clusters of their own.
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a command line tool")]

use std::{fs, path::PathBuf, process::ExitCode, time::Duration};

use anyhow::{Context, Result};
use clap::Parser;
use faults::{Shard, Tour, disk_sweep, isolation, run, scenario, secure, slot};
use xtask::paths;

/// Faults of networks, disks and processes under load
#[derive(Debug, Parser)]
struct Args {
    /// Binary of the broker
    #[arg(long, required_unless_present = "list")]
    broker: Option<PathBuf>,
    /// Library of `cluster-tests/shim`, loaded before the broker where clocks are wrong, or syncs or reads fail
    #[arg(long, required_unless_present = "list")]
    shim: Option<PathBuf>,
    /// Binary of the last release, from which nodes are upgraded
    #[arg(long)]
    old_binary: Option<PathBuf>,
    /// Lists the scenarios; with --scenario S18-sweep, S38 or S39, also all cells of that one
    #[arg(long)]
    list: bool,
    /// Only this scenario, or those whose names begin so: S8, S8-leader; may be given several times
    #[arg(long, value_name = "NAME")]
    scenario: Vec<String>,
    /// Not this scenario, nor those whose names begin so; may be given several times
    #[arg(long, value_name = "NAME")]
    except: Vec<String>,
    /// Only the scenarios that every change must pass
    #[arg(long)]
    quick: bool,
    /// Only the other scenarios
    #[arg(long, conflicts_with = "quick")]
    slow: bool,
    /// Only cells that cover the disk sweep's dimensions pairwise, and each protocol and behaviour of S38; the seed chooses them
    #[arg(long)]
    sample: bool,
    /// Only this part of the chosen scenarios; the others can run beside it
    #[arg(long, default_value = "1/1")]
    shard: Shard,
    /// What is by chance comes from this
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How long faults are made in each scenario
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Times without confirms are told, but not held against the bounds: others may use the machine meanwhile
    #[arg(long)]
    untimed: bool,
    /// TLS for clients and between nodes. An earlier version, which may have none, is left out
    #[arg(long, conflicts_with = "old_binary")]
    tls: bool,
}

fn main() -> ExitCode {
    match start(Args::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn start(args: Args) -> Result<bool> {
    if args.list {
        for scenario in scenario::ALL {
            let mark = if scenario.is_quick { "*" } else { " " };
            println!("{mark} {:<16} {}", scenario.id, scenario.title);
        }
        let cells = disk_sweep::cells();
        println!("  {:<16} each kind of file is damaged in each way; {} cells, such as:", "S18-sweep", cells.len());
        let is_named = |name: &str| args.scenario.iter().any(|prefix| name.starts_with(prefix));
        for cell in cells.into_iter().filter(|cell| cell.is_quick() || is_named(&cell.to_string())) {
            println!("{} {cell}", if cell.is_quick() { "*" } else { " " });
        }
        println!("  {:<16} a client of each protocol misbehaves in each way", "S38");
        println!("  {:<16} quotas hold on three nodes", "S39");
        for cell in isolation::cells().into_iter().filter(|cell| cell.names().iter().any(|name| is_named(name))) {
            println!("  {cell}");
        }
        println!("\n* is among those that every change must pass");
        return Ok(true);
    }
    slot::claim()?;
    let tour = Tour {
        binary: args.broker.context("which broker?")?,
        shim: args.shim.context("which library?")?,
        old_binary: args.old_binary,
        folder: paths::root()?.join(slot::folder("target/faults")),
        scenarios: args.scenario,
        except: args.except,
        is_quick: (args.quick || args.slow).then_some(args.quick),
        is_sample: args.sample,
        shard: args.shard,
        seed: args.seed,
        faults_for: Duration::from_secs(args.seconds),
        is_timed: !args.untimed,
    };
    if args.tls {
        fs::create_dir_all(&tour.folder)?;
        secure::enable(&tour.binary, &tour.folder.join("certs"))?;
    }
    run(&tour)
}
