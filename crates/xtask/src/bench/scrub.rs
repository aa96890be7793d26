//! `cargo xtask bench --scrub`: measures loads while all nodes scrub at the default rate, and on the same cluster while none does.

use std::{path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use harness::http;

use super::{
    BenchArgs, Broker, Series, asking::LOGIN, cluster_spec, end, load::Generator, outcome::Outcome, table, work::Work,
};
use crate::{cluster::Cluster, shell};

/// The messages of 1 KiB that wait in a queue, for each second of a load. A scrub reads about 4,000 a second.
const BACKLOG_PER_SECOND: u64 = 20_000;

/// Runs the loads, and prints their table.
pub(super) fn run(root: &Path, binary: &Path, args: &BenchArgs, series: &mut [Series]) -> Result<()> {
    let cluster = Cluster::new(cluster_spec(root, "bench"));
    let result = compare(&cluster, binary, args, series);
    end(&cluster, &result)?;
    println!("\n{}", table::render(series, "scrub : no scrub"));
    result
}

fn compare(cluster: &Cluster, binary: &Path, args: &BenchArgs, series: &mut [Series]) -> Result<()> {
    let broker = Broker { name: "no scrub".to_owned(), ..Broker::found(cluster, binary, false)? };
    let messages = BACKLOG_PER_SECOND * u64::from(args.seconds);
    let fill = format!("run --size 1024 --messages {messages} --fill --queue-pattern backlog-%d");
    Generator { broker: &broker, cluster, seconds: args.seconds }.report(&fill, &broker.uris)?;
    for one in series {
        println!("\n{}", one.work.name);
        for round in 0..args.rounds {
            // The second may find a disk that is still busy with the work of the first.
            for scrubs in [round.is_multiple_of(2), !round.is_multiple_of(2)] {
                // No command stops a scrub, but a fast one replaces it.
                scrub(cluster, &broker, &["--rate", "10000", "--wait"])?;
                if scrubs {
                    one.ours.push(measure_with_scrub(cluster, &broker, one.work, args.seconds)?);
                } else {
                    one.theirs.push(broker.measure(cluster, one.work, args.seconds)?);
                }
            }
        }
    }
    Ok(())
}

fn measure_with_scrub(cluster: &Cluster, broker: &Broker, work: &Work, seconds: u32) -> Result<Outcome> {
    scrub(cluster, broker, &[])?;
    let outcome = Broker { name: "scrub".to_owned(), ..broker.clone() }.measure(cluster, work, seconds)?;
    let (_, text) = http::get_with(&broker.http[0], "/api/cluster/disks", &[LOGIN])?;
    let disks: serde_json::Value = serde_json::from_str(&text)?;
    let nodes = disks["nodes"].as_array().context("the report on the disks has no nodes")?;
    let read: Vec<u64> =
        nodes.iter().filter_map(|node| Some(node["scrub"]["running"]["bytes"].as_u64()? >> 20)).collect();
    ensure!(read.len() == broker.http.len(), "a scrub has ended before the load: raise --seconds for a larger backlog");
    println!("    the scrubs have read {read:?} MiB");
    Ok(outcome)
}

fn scrub(cluster: &Cluster, broker: &Broker, options: &[&str]) -> Result<()> {
    let mut ctl = Command::new(cluster.spec().binary());
    ctl.args(["ctl", "--user", "guest", "--password", "guest", "--node", &broker.http[0]]);
    shell::quiet(ctl.args(["disks", "scrub"]).args(options))
}
