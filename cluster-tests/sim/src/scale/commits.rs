//! Counts the log entries of a commit: one within a group, and at most 2n + 2 over n groups.

use std::{collections::BTreeSet, time::Duration};

use amqp_codec::methods::{Method, basic, tx};
use anyhow::{Result, bail, ensure};
use replication::{Checkpoints, Metadata, RequestHandlers};
use types::FieldTable;

use super::{cluster::Cluster, costs::entries, nodes::failed};
use crate::{client::Client, node, plan::QueuePlan, transactions, world::Running};

const NODES: u32 = 3;
/// Each is in a group of its own. The worker consumes the first.
const QUEUES: [&str; 3] = ["first", "second", "third"];
/// The time after a commit in which entries still count for it.
const SETTLE: Duration = Duration::from_millis(500);

/// Prints the count for each number of groups. Returns `false` if one is above its bound.
pub(super) fn check() -> Result<bool> {
    let mut cluster = Cluster::start(NODES, Checkpoints::default())?;
    for at in 0..NODES.try_into()? {
        cluster.node(at)?.replication.serve_requests(RequestHandlers::default());
    }
    let mut worker = cluster.run(0, open_worker)?;
    let mut all_hold = true;
    // The first group has both the input and an output, and finishes them in two entries.
    for (groups, most) in [(1, 1), (2, 7), (3, 9)] {
        cluster.wait(SETTLE)?;
        let before = entries(&cluster)?;
        worker = cluster.run(0, async move |_| commit(worker, &QUEUES[..groups]).await)?;
        cluster.wait(SETTLE)?;
        let count = entries(&cluster)? - before;
        let unfinished = cluster.run(0, async |node| transactions::count_unfinished(&node.replication).await)?;
        ensure!(unfinished == 0, "a commit is not finished after {SETTLE:?}");
        let verdict = if count <= most { "ok" } else { "not ok" };
        println!("{verdict} - a commit in {groups} of the groups takes {count} of at most {most} entries");
        all_hold &= count <= most;
    }
    Ok(all_hold)
}

/// Declares the queues, and returns a transactional client that consumes one message.
async fn open_worker(node: Running) -> Result<Client> {
    node::adopt_format(node.replication.clone()).await;
    let mut client = Client::connect(&node.broker).await.map_err(failed)?;
    for name in QUEUES {
        let queue = QueuePlan { name: name.to_owned(), single_active_consumer: false };
        client.declare(name, queue.arguments()).await.map_err(failed)?;
    }
    let groups: BTreeSet<_> = node.replication.read().queues().map(|queue| queue.group).collect();
    ensure!(groups.len() == QUEUES.len(), "the queues share a group");
    client.publish(QUEUES[0], "input");
    client.consume(QUEUES[0], 1, FieldTable::default()).await.map_err(failed)?;
    client.select_transactions().await.map_err(failed)?;
    Ok(client)
}

/// Acknowledges a delivery and publishes to each target, in one transaction.
async fn commit(mut client: Client, targets: &[&str]) -> Result<Client> {
    let heard = client.wait_for(|_| true).await.map_err(failed)?;
    let Method::BasicDeliver(deliver) = heard.method else { bail!("instead of a delivery: {heard:?}") };
    client.send(basic::Ack { delivery_tag: deliver.delivery_tag, multiple: false });
    for target in targets {
        client.publish(target, "output");
    }
    client.call(tx::Commit {}, |method| matches!(method, Method::TxCommitOk(_))).await.map_err(failed)?;
    Ok(client)
}
