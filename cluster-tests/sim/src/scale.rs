//! Counts how traffic and memory grow with the number of nodes and of queues, for `docs/dev/MEASUREMENTS.md`.
//!
//! The nodes run without faults and without a witness. RocksDB, TLS and the statistics of the management API are not
//! simulated.

mod cluster;
mod commits;
pub(crate) mod costs;
mod heap;
mod meter;
mod nodes;
mod queues;
mod traffic;

use anyhow::Result;
use clap::Args;

use crate::on_own_thread;

const KIB: f64 = 1024.0;
const MIB: f64 = 1024.0 * KIB;

/// The sizes to measure. An option without a value skips its table.
#[derive(Debug, Args)]
pub(crate) struct ScaleArgs {
    /// Numbers of nodes
    #[arg(long, num_args = 0.., default_values_t = [3, 9, 27, 81], value_parser = clap::value_parser!(u32).range(3..=512))]
    nodes: Vec<u32>,
    /// Numbers of queues
    #[arg(long, num_args = 0.., default_values_t = [1_000, 10_000, 100_000, 1_000_000], value_parser = clap::value_parser!(u32).range(1..))]
    queues: Vec<u32>,
}

/// The label and the value of each row, for one size.
type Column = Vec<(String, String)>;

/// Measures each size, and prints the tables in Markdown.
pub(crate) fn run(args: &ScaleArgs) -> Result<()> {
    // The first cluster allocates tables that all nodes of a process share, which must not count as heap per node.
    on_own_thread(|| cluster::Cluster::start(1, replication::Checkpoints::default()).map(drop))?;
    print_table("Nodes", &args.nodes, nodes::measure)?;
    print_table("Queues", &args.queues, queues::measure)
}

fn print_table(title: &str, sizes: &[u32], measure: fn(u32) -> Result<Column>) -> Result<()> {
    let mut columns = Vec::new();
    for &size in sizes {
        eprintln!("measuring {size} {}", title.to_lowercase());
        columns.push(on_own_thread(move || measure(size))?);
    }
    let Some(first) = columns.first() else { return Ok(()) };
    println!("\n| {title} | {} |", sizes.iter().map(u32::to_string).collect::<Vec<_>>().join(" | "));
    println!("|---|{}", "--:|".repeat(sizes.len()));
    for (row, (label, _)) in first.iter().enumerate() {
        let values: Vec<&str> = columns.iter().map(|column| column[row].1.as_str()).collect();
        println!("| {label} | {} |", values.join(" | "));
    }
    Ok(())
}

/// Formats a row's value with about three significant digits.
fn cell(label: impl Into<String>, value: f64) -> (String, String) {
    let decimals = if value.fract() == 0.0 { 0 } else { usize::from(value < 100.0) + usize::from(value < 10.0) };
    (label.into(), format!("{value:.decimals$}"))
}
