//! Counts what one acknowledged message costs three nodes, and fails above the bounds of ADR 0074.

use std::{cell::Cell, rc::Rc, time::Duration};

use amqp_codec::methods::{Method, basic};
use anyhow::Result;
use rand::RngExt;
use replication::Checkpoints;
use tokio::{task::spawn_local, time::Instant};
use types::{FieldTable, GroupId};

use super::{cluster::Cluster, commits, nodes::failed};
use crate::{
    client::{ANSWER_TIMEOUT, Client, Gone, short},
    on_own_thread,
};

const NODES: usize = 3;
const WARM_UP: Duration = Duration::from_secs(1);
const QUEUES_PER_NODE: usize = 10;
/// The mean pause of each node's publisher. All three send 100 messages a second.
const PAUSE: Duration = Duration::from_millis(30);

const LARGE_MESSAGES: u32 = 40;
const LARGE_BYTES: usize = 100_000;
/// One to the leader, and one to each follower (ADR 0082).
const BYTES_BETWEEN_NODES_MAX: f64 = 3.1;

/// The number of finished messages or calls.
type Done = Rc<Cell<u32>>;

/// Totals of all nodes, with their idle work.
#[derive(Clone, Copy, Debug)]
struct Counts {
    entries: f64,
    syncs: f64,
    packets: f64,
}

struct Load {
    name: &'static str,
    start: fn(&mut Cluster, &Done) -> Result<()>,
    period: Duration,
    /// For each message or call.
    most: Counts,
}

static LOADS: [Load; 2] = [
    Load {
        name: "a remote procedure call",
        start: start_calls,
        period: Duration::from_secs(2),
        most: Counts { entries: 2.3, syncs: 5.2, packets: 10.5 },
    },
    Load {
        name: "a message to one of many quiet queues",
        start: start_quiet_queues,
        period: Duration::from_secs(5),
        most: Counts { entries: 1.35, syncs: 3.0, packets: 7.5 },
    },
];

/// Prints the counts of each load, and of commits. Returns `false` if one is above its bound.
pub(crate) fn check() -> Result<bool> {
    let mut all_hold = true;
    for load in &LOADS {
        let Counts { entries, syncs, packets } = on_own_thread(|| measure(load))?;
        let holds = entries <= load.most.entries && syncs <= load.most.syncs && packets <= load.most.packets;
        let counts = format!("{} takes {entries:.2} entries, {syncs:.2} syncs and {packets:.2} packets", load.name);
        if holds {
            println!("ok - {counts}");
        } else {
            println!("not ok - {counts}, but the bounds are {:?}", load.most);
        }
        all_hold &= holds;
    }
    all_hold &= on_own_thread(commits::check)?;
    let bytes = on_own_thread(bytes_between_nodes)?;
    let holds = bytes <= BYTES_BETWEEN_NODES_MAX;
    println!(
        "{} - a byte from one follower to the other takes {bytes:.2} bytes between nodes",
        if holds { "ok" } else { "not ok" }
    );
    Ok(all_hold && holds)
}

/// Returns the bytes between the nodes for each byte of a message whose publisher and consumer are on the two followers.
fn bytes_between_nodes() -> Result<f64> {
    let mut cluster = Cluster::start(NODES.try_into()?, Checkpoints::default())?;
    cluster.vary_syncs();
    cluster.run(0, async |node| {
        let mut client = Client::connect(&node.broker).await.map_err(failed)?;
        client.declare("large", FieldTable::default()).await.map_err(failed)
    })?;
    let consumer = subscribe(&mut cluster, 2, vec!["large".to_owned()])?;
    let mut publisher = subscribe(&mut cluster, 1, Vec::new())?;
    let done = Done::default();
    let counted = Rc::clone(&done);
    spawn(&mut cluster, 2, consume(consumer, move |_| counted.set(counted.get() + 1)))?;
    let traffic = cluster.count(|cluster| {
        spawn(cluster, 1, async move {
            for _ in 0..LARGE_MESSAGES {
                publisher.publish("large", &"x".repeat(LARGE_BYTES));
                publisher.hear(ANSWER_TIMEOUT).await?;
            }
            Ok(())
        })?;
        cluster.wait(Duration::from_secs(2))
    })?;
    anyhow::ensure!(done.get() == LARGE_MESSAGES, "{} of {LARGE_MESSAGES} messages were delivered", done.get());
    Ok(traffic.rate(|_| true).bytes * traffic.seconds / f64::from(LARGE_MESSAGES) / LARGE_BYTES as f64)
}

fn measure(load: &Load) -> Result<Counts> {
    let mut cluster = Cluster::start(NODES.try_into()?, Checkpoints::default())?;
    cluster.vary_syncs();
    let done = Done::default();
    (load.start)(&mut cluster, &done)?;
    cluster.wait(WARM_UP)?;
    let before = totals(&cluster)?;
    done.set(0);
    cluster.wait(load.period)?;
    let after = totals(&cluster)?;
    let units = f64::from(done.get());
    Ok(Counts {
        entries: (after.entries - before.entries) / units,
        syncs: (after.syncs - before.syncs) / units,
        packets: (after.packets - before.packets) / units,
    })
}

fn totals(cluster: &Cluster) -> Result<Counts> {
    Ok(Counts { entries: entries(cluster)? as f64, syncs: cluster.syncs().into(), packets: cluster.packets().into() })
}

/// Returns the number of entries that the shard groups have applied.
pub(super) fn entries(cluster: &Cluster) -> Result<u64> {
    let mut entries = 0;
    for at in 0..NODES {
        let logs = cluster.node(at)?.replication.log_figures();
        entries +=
            logs.iter().filter(|log| log.leads && log.group != GroupId::META).map(|log| log.applied).sum::<u64>();
    }
    Ok(entries)
}

/// Starts a caller and a server on different nodes. Each consumes a queue of its own node.
fn start_calls(cluster: &mut Cluster, done: &Done) -> Result<()> {
    let server = subscribe(cluster, 1, vec!["requests".to_owned()])?;
    let mut caller = subscribe(cluster, 0, vec!["replies".to_owned()])?;
    spawn(cluster, 1, consume(server, |server| server.publish("replies", "reply")))?;
    let done = Rc::clone(done);
    spawn(cluster, 0, async move {
        caller.publish("requests", "request");
        let call_again = move |caller: &mut Client| {
            done.set(done.get() + 1);
            caller.publish("requests", "request");
        };
        consume(caller, call_again).await
    })
}

/// Starts a consumer of its own queues on each node, and a publisher to those of all nodes.
fn start_quiet_queues(cluster: &mut Cluster, done: &Done) -> Result<()> {
    for at in 0..NODES {
        let queues = (at * QUEUES_PER_NODE..).take(QUEUES_PER_NODE).map(|number| number.to_string()).collect();
        let consumer = subscribe(cluster, at, queues)?;
        let done = Rc::clone(done);
        spawn(cluster, at, consume(consumer, move |_| done.set(done.get() + 1)))?;
    }
    for at in 0..NODES {
        let publisher = subscribe(cluster, at, Vec::new())?;
        spawn(cluster, at, publish_at_random(publisher))?;
    }
    Ok(())
}

/// Returns a client in confirm mode that has declared these queues, and consumes them.
fn subscribe(cluster: &mut Cluster, at: usize, queues: Vec<String>) -> Result<Client> {
    cluster.run(at, async move |node| {
        let mut client = Client::connect(&node.broker).await.map_err(failed)?;
        client.select_confirms().await.map_err(failed)?;
        let qos = basic::Qos { prefetch_count: 100, ..basic::Qos::default() };
        client.call(qos, |method| matches!(method, Method::BasicQosOk(_))).await.map_err(failed)?;
        for queue in queues {
            client.declare(&queue, FieldTable::default()).await.map_err(failed)?;
            let consume = basic::Consume { queue: short(&queue), ..basic::Consume::default() };
            client.call(consume, |method| matches!(method, Method::BasicConsumeOk(_))).await.map_err(failed)?;
        }
        Ok(client)
    })
}

/// Runs a client on a node until the simulation ends.
fn spawn(cluster: &mut Cluster, at: usize, client: impl Future<Output = Result<(), Gone>> + 'static) -> Result<()> {
    cluster.run(at, async move |_| {
        spawn_local(async move { client.await.expect("no client fails without faults") });
        Ok(())
    })
}

/// Acknowledges each delivery by itself, and then calls `then`.
async fn consume(mut client: Client, mut then: impl FnMut(&mut Client)) -> Result<(), Gone> {
    loop {
        let heard = client.hear(ANSWER_TIMEOUT).await?.ok_or(Gone::Silence)?;
        if let Method::BasicDeliver(deliver) = heard.method {
            client.send(basic::Ack { delivery_tag: deliver.delivery_tag, multiple: false });
            then(&mut client);
        }
    }
}

/// Publishes to random queues, with exponentially distributed pauses.
async fn publish_at_random(mut client: Client) -> Result<(), Gone> {
    let mut due = Instant::now();
    loop {
        due += PAUSE.mul_f64(-(1.0 - rand::rng().random::<f64>()).ln());
        while Instant::now() < due {
            client.hear(due - Instant::now()).await?;
        }
        let queue = rand::rng().random_range(0..NODES * QUEUES_PER_NODE);
        client.publish(&queue.to_string(), "message");
    }
}
