//! Runs the loads that train a broker with counters, for profile-guided optimisation.

use std::path::Path;

use anyhow::Result;

use super::{Broker, end, load::Generator, work::Load};
use crate::cluster::{Cluster, ClusterSpec};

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
    let spec = ClusterSpec { cores: Some(CORES), ..ClusterSpec::beside(root, "training") };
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
