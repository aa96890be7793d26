//! `cargo xtask bench --senders`: measures each view of senders beside a cluster that records none.

use std::{path::Path, process::Command};

use anyhow::Result;

use super::{BenchArgs, Broker, Series, cluster_spec, end, table, work::Work};
use crate::{
    cluster::{Cluster, ClusterSpec},
    shell,
};

/// The views. `None` is the other cluster.
const TURNS: [Option<&str>; 4] = [Some("off"), Some("headers"), Some("signed"), None];

/// Runs the loads, and prints the tables of each.
pub(super) fn run(root: &Path, binary: &Path, args: &BenchArgs, works: &[&'static Work]) -> Result<()> {
    let settings = "\n[senders]\nrecord = false\n".to_owned();
    let without = Cluster::new(ClusterSpec { settings, ..cluster_spec(root, "bench-without") });
    let with = Cluster::new(cluster_spec(root, "bench"));
    let result = works.iter().try_for_each(|work| compare([&with, &without], binary, args, work));
    [end(&with, &result), end(&without, &result), result].into_iter().collect()
}

fn compare([with, without]: [&Cluster; 2], binary: &Path, args: &BenchArgs, work: &'static Work) -> Result<()> {
    let mut outcomes = TURNS.map(|_| Vec::new());
    let brokers = [Broker::found(with, binary, false)?, Broker::found(without, binary, false)?];
    for round in (0..TURNS.len()).cycle().take(args.rounds.try_into()?) {
        // A Williams square: each turn follows each other equally often, and so finds its work on the disk.
        for turn in [0, 1, 3, 2].map(|turn| (turn + round) % TURNS.len()) {
            let (cluster, broker) = if TURNS[turn].is_some() { (with, &brokers[0]) } else { (without, &brokers[1]) };
            let broker = Broker { name: TURNS[turn].unwrap_or("not recorded").to_owned(), ..broker.clone() };
            if let Some(view) = TURNS[turn] {
                let mut ctl = Command::new(binary);
                ctl.args(["ctl", "--user", "guest", "--password", "guest", "--node", &broker.http[0]]);
                shell::quiet(ctl.args([
                    "policies",
                    "set",
                    "view",
                    ".*",
                    &format!(r#"{{"sender-identity":"{view}"}}"#),
                ]))?;
            }
            outcomes[turn].push(broker.measure(cluster, work, args.seconds)?);
        }
    }
    let [off, headers, signed, none] = outcomes;
    for (view, ours) in [("off", off), ("headers", headers), ("signed", signed)] {
        println!(
            "\n{}",
            table::render(
                &[Series { ours, theirs: none.clone(), ..Series::new(work) }],
                &format!("{view} : not recorded")
            )
        );
    }
    Ok(())
}
