//! Keeps clients out of a restored cluster until a confirm means more than one disk.

use std::time::Duration;

use metadata::{Command, Machine, PutGlobalParameter, Replicas};
use replication::{Metadata, Replication};
use types::{ShortStr, Timestamp};

use crate::{config::Config, supervisor};

/// A global parameter that a restore sets. All nodes wait while it is there, and the first that sees the replicas deletes it.
const PARAMETER: ShortStr = ShortStr::from_static(management::AWAITS_REPLICAS);
const INTERVAL: Duration = Duration::from_millis(100);

/// Notes in restored metadata whether clients have to wait, which they do if the settings name other nodes. Returns that.
pub(super) fn record(metadata: &mut Machine, config: &Config, serves_alone: bool) -> bool {
    let (nodes, seeds) = (&config.cluster.nodes, &config.cluster.seeds);
    // A single node may be its own seed.
    let is_other = |seed: &String| *seed != config.listen.peer && nodes.iter().all(|node| node.peer != *seed);
    let waits = !serves_alone && (nodes.len() > 1 || seeds.iter().any(is_other));
    let command = if waits {
        Command::PutGlobalParameter(PutGlobalParameter { name: PARAMETER, value: "true".to_owned() })
    } else {
        Command::DeleteGlobalParameter { name: PARAMETER }
    };
    metadata.apply(&command, Timestamp::default());
    waits
}

/// Waits until all groups of a restored cluster have a second replica, or an operator has deleted the parameter.
pub(crate) async fn await_second(replication: &Replication) {
    let is_awaited = || replication.read().global_parameter(PARAMETER.as_bytes()).is_some();
    if !is_awaited() {
        return;
    }
    let why = format!(
        "the restored data is on one disk, so clients wait until another node has copied it: start the other nodes, or \
         run `quorate ctl parameters clear-global {PARAMETER}`"
    );
    tracing::warn!("{why}");
    supervisor::status(&why);
    // The copy may take longer than systemd waits for a start.
    supervisor::started();
    while is_awaited() {
        let are_replicated = are_replicated(&replication.read());
        if are_replicated && replication.change(Command::DeleteGlobalParameter { name: PARAMETER }).await.is_ok() {
            return;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

fn are_replicated(metadata: &Machine) -> bool {
    let cluster = metadata.cluster();
    let is_exempt = |group| cluster.size_of(group) == Replicas::ONE || metadata.is_retired(group);
    !cluster.placements.is_empty()
        && cluster.placements.iter().all(|(group, placement)| placement.voters.len() > 1 || is_exempt(*group))
}
