//! Counts every five seconds, here and on the other nodes.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use broker_core::Broker;
use metadata::Queue;
use metrics_exporter_prometheus::PrometheusHandle;
use replication::clock;
use serde_json::Value;
use tokio::task::{JoinError, spawn_blocking};
use types::{GroupId, NodeId, QueueId};

use super::{
    Statistics, TICK_S,
    depths::Depths,
    heads::{self, Heads, Position},
    lag,
    memory::QueueMemory,
    news::{Levels, News},
    state::{Other, Own},
};
use crate::view::{ClusterView, NodeAccess, StatisticsQuestion};

/// The memory of a queue that was never used. Unit: bytes.
#[expect(clippy::as_conversions, reason = "a small constant")]
pub(crate) const EMPTY_QUEUE_BYTES: u64 = queue::Machine::EMPTY_QUEUE_BYTES as u64;

/// The time between asking the other nodes and taking the own sample. All nodes ask at the same time, so each gets the
/// others' previous samples. A mix of previous and new ones would make steady rates jump.
const SAMPLE_DELAY: Duration = Duration::from_millis(500);

/// The parts of this node that the sampler reads.
#[derive(Clone)]
pub(crate) struct SampledNode {
    pub(crate) view: Arc<dyn NodeAccess>,
    pub(crate) broker: Arc<Broker>,
    pub(crate) prometheus: PrometheusHandle,
    /// The most client connections that the node accepts, if that is known.
    pub(crate) connections_max: Option<u64>,
}

impl Statistics {
    /// Counts until the process ends.
    pub(crate) async fn run(self: Arc<Self>, here: SampledNode) {
        let (this, first) = (Arc::clone(&self), here.clone());
        // Its only failure is a panic, which the runtime has reported.
        spawn_blocking(move || this.measure(&first, QueueMemory::default())).await.ok();
        let mut heads = Heads::default();
        loop {
            let now = clock::now().0;
            let next = (now / 1000 / TICK_S + 1) * TICK_S * 1000;
            tokio::time::sleep(Duration::from_millis(next - now)).await;
            heads = self.count(&here, heads).await.unwrap_or_default();
        }
    }

    /// Counts now. All work that grows with the queues is done on other threads than those of the clients. It fails only by a
    /// panic, which the runtime has reported.
    async fn count(self: &Arc<Self>, here: &SampledNode, mut heads: Heads) -> Result<Heads, JoinError> {
        let view = &here.view;
        let tick = clock::now().0 / 1000 / TICK_S;
        let question = StatisticsQuestion { known: self.known(view, tick), groups: missing_groups(view) };
        let (answers, ()) = tokio::join!(view.ask_statistics(question.clone()), tokio::time::sleep(SAMPLE_DELAY));
        let cluster = view.cluster();
        let node = view.node_id();
        let groups = if self.is_starting() { BTreeSet::new() } else { groups_of(&cluster, node) };
        let visited = here.clone();
        let visiting = spawn_blocking(move || {
            let own = own(&*visited.view, &visited.broker, groups);
            let due = heads.follow(&own.heads, tick);
            (own, heads, due)
        });
        let (mut own, mut heads, due) = visiting.await?;
        heads.read(due, tick, |position| heads::read(&here.broker, position)).await;
        let (this, here) = (Arc::clone(self), here.clone());
        let counting = spawn_blocking(move || {
            for (_, queue, levels) in &mut own.levels {
                levels.head_timestamp = heads.timestamp(*queue);
            }
            let others = others(answers, &question, &cluster);
            this.measure(&here, own.depths.memory);
            // In the order in which requests take them.
            let machine = here.broker.read_metadata();
            this.state.write().update(&machine, tick, node, own, others);
            drop(machine);
            this.measure_lag(&here.broker);
            heads
        });
        counting.await
    }

    /// Samples the node's resource usage. Blocks.
    fn measure(&self, here: &SampledNode, queues: QueueMemory) {
        let usage = self.meter.lock().read(here, queues);
        self.state.write().usage = usage;
    }

    /// Finds the largest lag of this node's consumers. They are not visited while no stream has a message. Blocks.
    fn measure_lag(&self, broker: &Broker) {
        let mut largest = 0;
        let has_messages = self.state.read().retained.values().any(|messages| *messages > 0);
        if has_messages {
            lag::visit(broker, self, |consumer| largest = consumer.lag.max(largest));
        }
        self.state.write().largest_lag = Some(largest);
    }

    /// Answers the question of another node.
    pub(crate) fn answer(&self, node: u64, question: &StatisticsQuestion) -> News {
        let state = self.state.read();
        let is_all = !question.known.contains(&node);
        let is_wanted = |group: GroupId| question.groups.contains(&group.0) || group.local_node().is_some();
        let levels = state.levels_of(is_wanted, is_all);
        let counted = Some(state.own_groups.iter().copied().filter(|group| is_wanted(GroupId(*group))).collect());
        News { levels, counted, document: state.document.clone(), ..state.sources.tell(node, state.tick, is_all) }
    }

    /// The nodes of which this one needs only what is new.
    fn known(&self, view: &Arc<dyn NodeAccess>, tick: u64) -> BTreeSet<u64> {
        let state = self.state.read();
        view.cluster().nodes.iter().map(|node| node.id).filter(|node| state.sources.is_known(*node, tick)).collect()
    }
}

/// Decodes the answers of the other nodes.
fn others(answers: Vec<(u64, Value)>, question: &StatisticsQuestion, cluster: &ClusterView) -> Vec<Other> {
    let others = answers.into_iter().filter_map(|(node, answer)| {
        let mut news: News = serde_json::from_value(answer).ok()?;
        news.counted.get_or_insert_with(|| groups_of(cluster, node));
        Some(Other { node, is_all: !question.known.contains(&node), news })
    });
    others.collect()
}

/// The groups of which this node has no replica.
fn missing_groups(view: &Arc<dyn NodeAccess>) -> BTreeSet<u32> {
    let cluster = view.cluster();
    let elsewhere = cluster.groups.iter().filter(|group| !group.members.contains(&cluster.node));
    elsewhere.map(|group| group.id).collect()
}

/// The groups of which a node has a replica, and that of its in-memory queues.
fn groups_of(cluster: &ClusterView, node: u64) -> BTreeSet<u32> {
    let mut groups = BTreeSet::from([GroupId::local(NodeId(node)).0]);
    if let Some(member) = cluster.nodes.iter().find(|member| member.id == node) {
        groups.extend(cluster.groups.iter().filter(|group| group.members.contains(&member.name)).map(|group| group.id));
    }
    groups
}

fn own(view: &dyn NodeAccess, broker: &Broker, groups: BTreeSet<u32>) -> Own {
    broker.measure_clients();
    let mut levels = Vec::new();
    let mut depths = Depths::new(&broker.read_metadata());
    view.visit_queues(&mut |group, queue, stats| {
        levels.push((group, queue, Levels::from(stats)));
        depths.add(group, queue, stats);
    });
    let mut heads = Vec::new();
    for (group, queue, levels) in &mut levels {
        if levels.ready + levels.unacked > 0
            && let Some(message) = broker.groups().head_message(*group, *queue)
        {
            heads.push(Position { queue: *queue, group: *group, message });
            levels.head_arrival = broker.groups().head_arrival(*group, *queue).map(|time| time.0);
            depths.note_age(*group, levels);
        }
        add_memory(view, broker, (*group, *queue), levels, &mut depths);
    }
    let members = view.cluster().nodes.iter().map(|node| node.id).collect();
    let (report, clients) = (broker.activity(), broker.client_counts());
    Own { groups, heads, depths, report, clients, levels, document: view.document(), members }
}

/// Measures a queue's memory, and adds it to that of its kind. Queues that were never used need no lock.
fn add_memory(
    view: &dyn NodeAccess,
    broker: &Broker,
    (group, queue): (GroupId, QueueId),
    levels: &mut Levels,
    depths: &mut Depths,
) {
    let is_used = *levels != Levels::default();
    let is_stream = is_used && broker.read_metadata().queue_by_id(queue).is_some_and(Queue::is_stream);
    if is_used {
        levels.memory = view.queue_memory(group, queue).unwrap_or(0);
    }
    let sum = if is_stream {
        depths.mark_stream(group, queue, levels.ready, levels.ready_bytes);
        &mut depths.memory.streams
    } else if group.local_node().is_some() {
        &mut depths.memory.transient
    } else {
        &mut depths.memory.replicated
    };
    *sum += levels.memory.max(EMPTY_QUEUE_BYTES);
}
