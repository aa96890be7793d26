//! Runs the loads that train a broker with counters, for profile-guided optimisation.

use std::{net::TcpListener, path::Path};

use anyhow::{Context, Result};

use super::{Broker, PORT_OFFSET, end, load::Generator, work::Load};
use crate::cluster::{Cluster, ClusterSpec};

/// Offsets from the benchmark's ports. The training takes the first whose ports are free, so that checkouts can train at once.
const PORT_STEPS: [u16; 6] = [40, 50, 60, 70, 80, 90];
/// The nodes are sized for a usual server, whatever the machine that builds has.
const CORES: u8 = 8;

/// The loads, with their seconds. The compiler favours the code that ran most, so single messages get more time than bulk.
const LOADS: [(&str, Load, u32); 5] = [
    ("many", Load::Many, 15),
    ("rpc", Load::Rpc, 15),
    ("1 KiB", Load::Run("--size 1024"), 5),
    ("AMQP 1.0, 1 KiB", Load::Run("--size 1024 --protocol amqp10"), 3),
    ("1 MiB", Load::Run("--size 1M --confirm-window 16 --prefetch 16 --ack-every 1"), 3),
];

/// Runs the loads on a new cluster of `binary`, and stops it. Returns the process ids that its nodes had.
pub(crate) fn train(root: &Path, binary: &Path) -> Result<Vec<u32>> {
    let spec = ClusterSpec { cores: Some(CORES), ..on_free_ports(root)? };
    let (cluster, mut pids) = (Cluster::new(spec), Vec::new());
    let result = Broker::found(&cluster, binary, false).and_then(|broker| {
        pids.clone_from(&broker.pids);
        LOADS.into_iter().try_for_each(|(name, load, seconds)| {
            println!(
                "training with {name}: {}",
                Generator { broker: &broker, cluster: &cluster, seconds }.measure(load)?
            );
            Ok(())
        })
    });
    end(&cluster, &result).and(result).map(|()| pids)
}

fn on_free_ports(root: &Path) -> Result<ClusterSpec> {
    let mut specs = PORT_STEPS.into_iter().map(|step| ClusterSpec::beside(root, "training", PORT_OFFSET + step));
    let free = specs.find(|spec| {
        let mut addresses = spec.nodes().into_iter().flat_map(|node| [node.amqp, node.http, node.peer]);
        addresses.all(|address| TcpListener::bind(address).is_ok())
    });
    free.context("all ports for the training are taken; stop the other local clusters")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_training_avoids_a_port_that_is_taken() {
        let root = Path::new("/nowhere");
        let first = on_free_ports(root).unwrap();
        let _taken = TcpListener::bind(first.node(3).peer).unwrap();
        assert_ne!(on_free_ports(root).unwrap().port_offset, first.port_offset);
    }
}
