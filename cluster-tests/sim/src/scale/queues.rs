//! Measures a given number of empty durable queues, each with one binding to `amq.direct`.
//!
//! Memory is measured on state machines that are driven directly. The snapshot and the idle traffic come from a
//! simulated cluster, which is too slow for the larger sizes.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use broker_core::Broker;
use futures_util::future::try_join_all;
use metadata::{Bind, Command, ConnectionId, DeclareQueue, Home, Target};
use queue::{At, Chunk, Outcome};
use replication::{Checkpoints, Metadata, MetadataObserver};
use storage::LogStore;
use types::{FieldTable, GroupId, NodeId, ShortStr, Timestamp};

use super::{
    Column, MIB, cell,
    cluster::{Cluster, GROUPS_PER_NODE},
    heap::heap_mib,
};
use crate::{client::short, node};

/// With three nodes, each has a replica of every queue.
const NODES: u32 = 3;
const GROUPS: u32 = NODES * GROUPS_PER_NODE;
const NODE: NodeId = NodeId(1);
const NOW: Timestamp = Timestamp(node::BEGIN_MS);
/// The most queues of a simulated cluster. The size of a larger snapshot is derived in proportion.
const SIMULATED_MAX: u32 = 10_000;
/// How long the groups are given to create the queues that the metadata has. They compare every 10 s.
const RECONCILE: Duration = Duration::from_secs(12);

pub(super) fn measure(queues: u32) -> Result<Column> {
    let mut column = memory(queues)?;
    let simulated = queues.min(SIMULATED_MAX);
    let (snapshot_mib, idle_messages) = simulate(simulated)?;
    let mut snapshot = cell("Metadata snapshot, MiB", snapshot_mib * f64::from(queues) / f64::from(simulated));
    let mut idle = cell("Idle, 3 nodes: messages/s", idle_messages);
    if simulated < queues {
        snapshot.1.push_str(" (derived)");
        idle.1 = "not run".to_owned();
    }
    column.extend([snapshot, idle]);
    Ok(column)
}

/// Returns a name of 20 bytes.
pub(super) fn queue_name(number: u32) -> ShortStr {
    short(&format!("queue-{number:014}"))
}

/// Returns the commands that declare and bind a queue.
fn commands(number: u32) -> [Command; 2] {
    let (vhost, connection) = (ShortStr::from_static("/"), ConnectionId { node: NODE, serial: 1 });
    let declare = DeclareQueue {
        vhost: vhost.clone(),
        name: queue_name(number),
        server_named: false,
        durable: true,
        auto_delete: false,
        exclusive: false,
        default_type: None,
        arguments: FieldTable::default(),
        connection,
        home: Home { node: NODE, boot: 1 },
        group: GroupId(1 + number % GROUPS),
        replicas: None,
    };
    let bind = Bind {
        vhost,
        source: ShortStr::from_static("amq.direct"),
        destination: Target::Queue(queue_name(number)),
        routing_key: queue_name(number),
        arguments: FieldTable::default(),
        connection,
    };
    [Command::DeclareQueue(declare), Command::Bind(bind)]
}

/// Builds the state of one node, and returns the heap that each part adds.
fn memory(queues: u32) -> Result<Column> {
    let broker = Broker::new(broker_core::Config::new(NODE, 1, 1));
    let mut metadata = metadata::Machine::new();
    metadata.apply(&node::bootstrap_command(), NOW);
    let empty = heap_mib();
    for command in (0..queues).flat_map(commands) {
        let (reply, events) = metadata.apply(&command, NOW);
        ensure!(!events.is_empty(), "the metadata did not change: {reply:?}");
    }
    let with_metadata = heap_mib();
    broker.replaced(&metadata);
    let with_routes = heap_mib();
    let machines: Vec<_> = (1..=GROUPS).map(|group| queue_machine(&metadata, GroupId(group))).collect();
    let with_queues = heap_mib();
    let created: usize = machines.iter().map(queue::Machine::queue_count).sum();
    ensure!(created == usize::try_from(queues)?, "only {created} queues were created");
    Ok(vec![
        cell("Metadata, MiB", with_metadata - empty),
        cell("Routing table, MiB", with_routes - with_metadata),
        cell("Queue machines, one replica of each, MiB", with_queues - with_routes),
    ])
}

fn queue_machine(metadata: &metadata::Machine, group: GroupId) -> queue::Machine {
    let mut machine = queue::Machine::new();
    for queue in metadata.queues_in_group(group) {
        let chunk = Chunk { commands: vec![replication::create_command(metadata, queue.id)], ..Chunk::default() };
        machine.apply_entry(At { index: machine.next_index(), proposed_at: NOW }, &[chunk], &mut Outcome::default());
    }
    machine
}

/// Declares the queues in a cluster. Returns the size of its metadata checkpoint in MiB, and its idle messages per second.
fn simulate(queues: u32) -> Result<(f64, f64)> {
    let mut cluster = Cluster::start(NODES, Checkpoints { age: RECONCILE / 2, ..Checkpoints::default() })?;
    cluster.run(0, async move |node| {
        try_join_all((0..queues).flat_map(commands).map(|command| node.replication.propose(command))).await?;
        Ok(())
    })?;
    cluster.wait(RECONCILE)?;
    let replication = &cluster.node(0)?.replication;
    let declared: Vec<_> = replication.read().queues().map(|queue| (queue.group, queue.id)).collect();
    let created = declared.into_iter().filter_map(|(group, queue)| replication.queue_stats(group, queue)).count();
    ensure!(created == usize::try_from(queues)?, "the cluster has created only {created} queues");
    let idle = cluster.count_idle()?;
    let checkpoint = cluster.store(0).read_checkpoint(GroupId::META)?.context("the metadata has no checkpoint")?;
    let bytes: usize = checkpoint.segments.iter().map(|(_, segment)| segment.len()).sum();
    Ok((bytes as f64 / MIB, idle.rate(|_| true).messages))
}
