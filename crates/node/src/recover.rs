//! `quorate recover-lost-majority`: offline, loud, and only when it was accepted.
#![expect(clippy::print_stdout, reason = "a command line tool")]

use std::{process::ExitCode, sync::Arc};

use anyhow::{Context, bail};
use replication::{Environment, Founder, Recovered};
use storage::{LogStore, RocksStore, damage};
use types::GroupId;

use crate::{
    config::Config,
    keys::Flags,
    predecessor::{self, Held},
};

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
            "this makes node '{}' a cluster of its own with the data in {}. Confirmed messages that only other nodes have are LOST, and those \
             nodes can join again only with empty data directories. If a majority of nodes can still be started, start them instead. \
             To continue, add --i-accept-data-loss",
            config.node.name,
            config.node.data_dir.display()
        );
    }
    let path = damage::store(&config.node.data_dir);
    if !path.exists() {
        bail!("{} contains no store", config.node.data_dir.display());
    }
    damage::refuse_known(&config.node.data_dir)?;
    predecessor::wait(&[Held::Store(config.node.data_dir.clone())], |what| println!("{what}"))?;
    let options = storage::Options::new(Arc::new(|error: &storage::Error| tracing::error!(%error, "storage failed")));
    let store = RocksStore::open(&path, options)
        .with_context(|| format!("cannot open {}: is the node still running? Stop it first", path.display()))?;
    let store: Arc<dyn LogStore> = store;
    refuse_if_not_lost(&config, &store)?;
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

/// While a majority runs nothing is lost: there would be two clusters that confirm, and one of them would have to be thrown away.
fn refuse_if_not_lost(config: &Config, store: &Arc<dyn LogStore>) -> anyhow::Result<()> {
    let nodes = config.cluster.nodes.iter();
    let founders: Vec<Founder> =
        nodes.map(|node| Founder { name: node.name.clone(), address: node.peer.clone() }).collect();
    let network = Environment::default().network;
    let asking = replication::members_up_in(&config.cluster.name, store, &founders, &*network);
    let (up, members) = tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(asking)?;
    if 2 * (up.len() + 1) > members {
        bail!(
            "the majority is not lost: of {members} nodes, these are running: {}. Start node '{}' normally instead, and remove permanently \
             lost nodes with 'quorate ctl cluster forget'",
            up.join(", "),
            config.node.name
        );
    }
    Ok(())
}
