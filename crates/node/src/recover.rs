//! `quorate recover-lost-majority`: offline, loud, and only when it was accepted.
#![expect(clippy::print_stdout, reason = "a command line tool")]

use std::{process::ExitCode, sync::Arc};

use anyhow::{Context, bail};
use replication::Recovered;
use storage::{LogStore, RocksStore, damage};
use types::GroupId;

use crate::{
    certificates::Certificates,
    config::Config,
    data_dir,
    keys::Flags,
    predecessor::{self, Held},
    recovery, rejoin, server,
    state_dir::StateDir,
};

/// In a large cluster the metadata has five voters, so the loss of this many nodes may cost it its majority.
const METADATA_MAJORITY: usize = 3;

/// What the command takes.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    flags: Flags,
    /// Confirms that you accept the loss of all messages and declarations that only the lost nodes have
    #[arg(long)]
    i_accept_data_loss: bool,
}

/// Does it, on the data directory of a node that does not run.
pub(crate) fn main(args: &Args) -> anyhow::Result<ExitCode> {
    let config = Config::load(&args.flags)?;
    if !args.i_accept_data_loss {
        bail!(
            "this recovers the cluster from node '{}', with the data in {}, and from all other nodes that are running. Start every other \
             survivor first: nodes that are down can join again only with empty data directories, and confirmed messages that only they \
             have are LOST. If a majority of nodes can still be started, start them instead. To continue, add --i-accept-data-loss",
            config.node.name,
            config.node.data_dir.display()
        );
    }
    let path = damage::store(&config.node.data_dir);
    if !data_dir::has_store(&config.node.data_dir)? {
        bail!("{} contains no store", config.node.data_dir.display());
    }
    let certificates = Certificates::load(&config, &StateDir::find(&config.node)?)?;
    data_dir::act_as_owner(&config.node.data_dir)?;
    predecessor::wait(&[Held::Store(config.node.data_dir.clone())], |what| println!("{what}"))?;
    recovery::examine(&config)?;
    damage::refuse_known(&config.node.data_dir)?;
    let mut options =
        storage::Options::new(Arc::new(|error: &storage::Error| tracing::error!(%error, "storage failed")));
    options.keys = config.seal_keys()?;
    let store = RocksStore::open(&path, options);
    let advice = if matches!(store, Err(storage::Error::Locked { .. })) {
        ": is the node still running? Stop it first"
    } else {
        ""
    };
    let store = store.with_context(|| format!("cannot open {}{advice}", path.display()))?;
    let store: Arc<dyn LogStore> = store;
    let survivors = other_survivors(&config, &certificates, &store)?;
    // The operator has accepted the loss of whatever came later.
    rejoin::forget_old_copy(&config.node.data_dir)?;
    if !survivors.is_empty() {
        replication::recover_with_survivors(&store, &survivors)?;
        println!(
            "node {} recovers the cluster at its next start, together with {}",
            config.node.name,
            survivors.join(", ")
        );
        println!(
            "each group continues from its best replica on these nodes, and all nodes that are down then are removed"
        );
        println!("leave the others running and start this one; it is ready when the recovery is done");
        return Ok(ExitCode::SUCCESS);
    }
    let Recovered { node, kept, emptied } = replication::recover_lost_majority(&store)?;
    let list = |groups: &[GroupId]| groups.iter().map(GroupId::to_string).collect::<Vec<_>>().join(", ");
    println!("node {} (id {node}) is now a cluster of its own", config.node.name);
    println!("it keeps its replicas of groups {}", list(&kept));
    if !emptied.is_empty() {
        println!("it had no replica of groups {}: their queues are empty now", list(&emptied));
    }
    println!(
        "start it; then run 'quorate ctl cluster forget' for each lost node, and start other nodes with empty data directories to join it"
    );
    Ok(ExitCode::SUCCESS)
}

/// Returns the other members that are running. It fails if the metadata has a majority for certain.
fn other_survivors(
    config: &Config,
    certificates: &Certificates,
    store: &Arc<dyn LogStore>,
) -> anyhow::Result<Vec<String>> {
    let cluster = server::replication_config(config, certificates);
    let asking =
        replication::members_up_in(&config.cluster.name, store, &cluster.founders, &*cluster.environment.network);
    let (up, members) = tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(asking)?;
    if members == 1 {
        bail!("the majority is not lost: node '{}' is a cluster of its own. Start it normally", config.node.name);
    }
    let running = up.len() + 1;
    if 2 * running > members && members < running + METADATA_MAJORITY {
        bail!(
            "the majority is not lost: of {members} nodes, these are running: {}. Start node '{}' normally instead, and remove permanently \
             lost nodes with 'quorate ctl cluster forget', or with 'quorate ctl cluster recover' if some groups have no majority",
            up.join(", "),
            config.node.name
        );
    }
    Ok(up)
}
