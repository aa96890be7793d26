//! Measures a cluster of a given number of nodes: idle, with a publisher, and with a client that declares queues.

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic, queue},
};
use anyhow::{Context, Result, anyhow, ensure};
use replication::{Checkpoints, Metadata};
use types::{FieldTable, GroupId};

use super::{
    Column, KIB, cell,
    cluster::Cluster,
    heap::heap_mib,
    queues::queue_name,
    traffic::{Count, Flow, Kind, Traffic},
};
use crate::client::{Client, Gone, short};

/// The queue that is published to.
const QUEUE: &str = "target";
const BODY_BYTES: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    Publish,
    Declaration,
}

/// The work of one client. In each round it sends `window` operations, and waits for all answers.
#[derive(Clone, Copy, Debug)]
struct Load {
    operation: Operation,
    rounds: u32,
    window: u32,
}

const LOADS: [Load; 4] = [
    Load { operation: Operation::Publish, rounds: 80, window: 1 },
    Load { operation: Operation::Publish, rounds: 10, window: 100 },
    Load { operation: Operation::Declaration, rounds: 20, window: 1 },
    Load { operation: Operation::Declaration, rounds: 2, window: 100 },
];

pub(super) fn measure(nodes: u32) -> Result<Column> {
    let heap_before = heap_mib();
    let mut cluster = Cluster::start(nodes, Checkpoints::default())?;
    let group = cluster.run(0, async |node| {
        let mut client = Client::connect(&node.broker).await.map_err(failed)?;
        client.declare(QUEUE, FieldTable::default()).await.map_err(failed)?;
        Ok(node.replication.read().queue(b"/", QUEUE.as_bytes()).context("the queue is missing")?.group)
    })?;
    let (leader, queue_leader) = (leader_of(&cluster, GroupId::META)?, leader_of(&cluster, group)?);
    let at = (0..3).find(|at| ![leader, queue_leader].contains(at)).context("no node is left for the clients")?;
    let mut clients = Vec::new();
    for _ in LOADS {
        clients.push(cluster.run(at, async |node| {
            let mut client = Client::connect(&node.broker).await.map_err(failed)?;
            client.select_confirms().await.map_err(failed)?;
            Ok(client)
        })?);
    }
    let leaders_before = cluster.leaders()?;
    let idle = cluster.count_idle()?;
    let at_leader = |flow: &Flow| flow.from == leader || flow.to == leader;
    let mut column = vec![
        cell("Connections", cluster.connections().into()),
        cell("Heap per node, MiB", (heap_mib() - heap_before) / f64::from(nodes)),
        cell("Idle: messages/s", idle.rate(|_| true).messages),
        cell("- health reports", idle.rate(|flow| flow.kind == Kind::Health).messages),
        cell("- for Raft's heartbeats", idle.rate(|flow| flow.kind == Kind::Append).messages),
        cell("- at the metadata leader", idle.rate(at_leader).messages),
        cell("Idle: KiB/s", idle.rate(|_| true).bytes / KIB),
        cell("- at the metadata leader", idle.rate(at_leader).bytes / KIB),
    ];
    for (load, mut client) in LOADS.into_iter().zip(clients) {
        let job = async move |_| {
            load.send(&mut client).await.map_err(failed)?;
            // Closing the connection would add traffic of its own.
            std::mem::forget(client);
            Ok(())
        };
        let traffic = cluster.count(|cluster| cluster.run(at, job))?;
        column.extend(load.cells(&traffic, &idle, at_leader));
    }
    ensure!(cluster.leaders()? == leaders_before, "a leader changed during the measurement");
    Ok(column)
}

impl Load {
    async fn send(self, client: &mut Client) -> Result<(), Gone> {
        for round in 1..=self.rounds {
            match self.operation {
                Operation::Publish => publish(client, self.window, (round * self.window).into()).await?,
                // The names of loads with different windows do not overlap.
                Operation::Declaration => declare(client, round * self.window, self.window).await?,
            }
        }
        Ok(())
    }

    /// Returns what one operation adds to the idle traffic. Health reports do not depend on load, and are left out.
    fn cells(self, traffic: &Traffic, idle: &Traffic, at_leader: impl Fn(&Flow) -> bool) -> Column {
        let per_second = f64::from(self.rounds * self.window) / traffic.seconds;
        let cost = |select: &dyn Fn(&Flow) -> bool| {
            let [busy, idle] =
                [traffic, idle].map(|period| period.rate(|flow| flow.kind != Kind::Health && select(flow)));
            Count {
                messages: (busy.messages - idle.messages) / per_second,
                bytes: (busy.bytes - idle.bytes) / per_second,
            }
        };
        let (all, leader) = (cost(&|_| true), cost(&at_leader));
        let title = format!("{:?}, {} in flight", self.operation, self.window);
        let (messages, bytes) =
            (cell(format!("{title}: messages"), all.messages), cell(format!("{title}: bytes"), all.bytes));
        match self.operation {
            Operation::Publish => vec![messages, bytes],
            Operation::Declaration => vec![
                messages,
                cell("- reports that it is applied", cost(&|flow| flow.kind == Kind::Applied).messages),
                cell("- at the metadata leader", leader.messages),
                bytes,
                cell("- at the metadata leader", leader.bytes),
            ],
        }
    }
}

/// Publishes `count` messages in one write, and waits for the confirm of the last, which has the number `last`.
async fn publish(client: &mut Client, count: u32, last: u64) -> Result<(), Gone> {
    let publish = basic::Publish { exchange: short(""), routing_key: short(QUEUE), mandatory: true, immediate: false };
    for _ in 0..count {
        client.push_message(&publish, &BasicProperties::default(), &"x".repeat(BODY_BYTES));
    }
    client.wait_for(|method| matches!(method, Method::BasicAck(ack) if ack.delivery_tag == last)).await.map(drop)
}

/// Declares `count` new durable queues, and waits for all answers.
async fn declare(client: &mut Client, first: u32, count: u32) -> Result<(), Gone> {
    for number in first..first + count {
        client.send(queue::Declare { queue: queue_name(number), durable: true, ..queue::Declare::default() });
    }
    for _ in 0..count {
        client.wait_for(|method| matches!(method, Method::QueueDeclareOk(_))).await?;
    }
    Ok(())
}

/// Returns the index of the node that leads a group.
fn leader_of(cluster: &Cluster, group: GroupId) -> Result<usize> {
    let leader = cluster.node(0)?.replication.leader(group);
    let mut nodes = (0..).map_while(|at| cluster.node(at).ok());
    nodes.position(|node| Some(node.replication.node()) == leader).context("the group has no leader")
}

pub(super) fn failed(gone: Gone) -> anyhow::Error {
    anyhow!("the client failed: {gone:?}")
}
