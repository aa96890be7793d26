//! What clients do and how full queues are, over the whole cluster, with rates and a bounded past.
//!
//! Every five seconds each node counts its own and asks the others for what has changed there. Requests are answered from
//! what is here, however many queues there are.

mod coverage;
pub(crate) mod depths;
mod heads;
pub(crate) mod lag;
pub(crate) mod memory;
mod news;
mod partitions;
mod ranges;
mod rate;
pub(crate) mod recorded;
mod sampler;
mod series;
mod show;
mod sources;
mod state;
mod subscriptions;
pub(crate) mod tracked;
mod usage;
mod utilisation;

use std::{
    collections::{BTreeSet, HashMap},
    ops::Range,
    sync::Arc,
};

use api_documents::{Counters, MessageCounts, Overview, Queue};
use broker_core::Fullness;
use metadata::Machine;
use parking_lot::{Mutex, RwLock};
use serde_json::{Map, Value, json};
use types::{GroupId, QueueId};

use self::{
    coverage::Coverage,
    depths::Depth,
    memory::QueueMemory,
    show::{CHURN, CLUSTER, EXCHANGE, NODE, QUEUE, TRAFFIC, VHOST},
    state::State,
    subscriptions::SubscriptionCounts,
    usage::Meter,
};
use crate::{json::merge, rebalance::Load};

pub(crate) use self::{
    news::Levels,
    ranges::Ranges,
    sampler::{EMPTY_QUEUE_BYTES, SampledNode},
    show::{counter, details, message_stats},
    usage::MEMORY_FIELD,
};
pub(crate) use crate::json::float;

/// How long it is from one count to the next. Unit: seconds.
pub(crate) const TICK_S: u64 = 5;

/// What clients do and how full queues are, over the whole cluster.
#[derive(Debug)]
pub struct Statistics {
    pub(crate) subscriptions: SubscriptionCounts,
    state: RwLock<State>,
    meter: Mutex<Meter>,
    /// The version of RabbitMQ whose API this is: tools choose by it what they ask.
    rabbitmq_version: String,
    /// The mechanisms by which AMQP clients may log in.
    mechanisms: Vec<String>,
}

impl Statistics {
    /// The version of RabbitMQ whose API the server speaks.
    pub const RABBITMQ_VERSION: &str = "4.3.0";

    /// Makes statistics that are empty until a [`Server`](crate::Server) counts.
    pub fn new() -> Arc<Self> {
        Self::announcing(Self::RABBITMQ_VERSION.to_owned(), vec!["PLAIN".to_owned(), "AMQPLAIN".to_owned()])
    }

    /// As [`Statistics::new`], for a node that names this version of RabbitMQ, and these mechanisms for AMQP clients.
    pub fn announcing(rabbitmq_version: String, mechanisms: Vec<String>) -> Arc<Self> {
        Arc::new(Statistics {
            state: RwLock::default(),
            meter: Mutex::default(),
            subscriptions: SubscriptionCounts::default(),
            rabbitmq_version,
            mechanisms,
        })
    }

    /// Returns the version of RabbitMQ whose API this is.
    pub(crate) fn rabbitmq_version(&self) -> &str {
        &self.rabbitmq_version
    }

    /// Leaves out all message counts until [`Statistics::caught_up`] is called.
    pub fn starting(&self) {
        self.state.write().coverage = Coverage::Starting;
    }

    /// Notes that the node has caught up with the cluster. Sums are left out until the queues in `machine` are counted.
    pub fn caught_up(&self, machine: &Machine) {
        self.state.write().coverage = Coverage::of(machine);
    }

    /// Returns whether this node's replicas may still have the counts from before it stopped.
    pub(crate) fn is_starting(&self) -> bool {
        self.state.read().coverage == Coverage::Starting
    }

    /// Returns how full a queue was at the last count; `None` until its group has been counted.
    pub(crate) fn known_levels(&self, group: GroupId, queue: QueueId) -> Option<Levels> {
        let is_counted = self.state.read().coverage.has(group);
        is_counted.then(|| self.levels_of_queue(queue).unwrap_or_default())
    }

    /// Sets a queue's `message_stats` and its counts, as of the last sample.
    pub(crate) fn add_to_queue(&self, queue: QueueId, ranges: &Ranges, view: &mut Queue) {
        let state = self.state.read();
        let Some(entry) = state.queues.get(&queue) else {
            // Nothing has happened to it since this node started.
            view.counts = show::depths(&state.at(&tracked::Tracked::default()), ranges.lengths);
            return;
        };
        entry.look_at(ranges);
        let at = state.at(&entry.tracked);
        view.message_stats = Some(Counters(counter(&at, ranges.msg_rates, QUEUE)));
        view.counts = show::depths(&at, ranges.lengths);
    }

    /// Returns how full a queue was when it was last counted, also if this node has no replica of it.
    pub(crate) fn fullness_of_queue(&self, queue: QueueId) -> Option<Fullness> {
        let levels = self.state.read().queues.get(&queue)?.levels;
        Some(Fullness { ready: levels.ready, ready_bytes: levels.ready_bytes, consumers: levels.consumers })
    }

    /// Returns when something last happened to a queue. Unit: seconds since 1970. `None`: not since this node started.
    pub(crate) fn last_change_of_queue(&self, queue: QueueId) -> Option<u64> {
        self.state.read().queues.get(&queue).map(|entry| entry.tracked.changed_at * TICK_S)
    }

    /// Returns how full a queue was at the last count; `None`: it is idle and empty since this node started.
    pub(crate) fn levels_of_queue(&self, queue: QueueId) -> Option<Levels> {
        self.state.read().queues.get(&queue).map(|entry| entry.levels)
    }

    /// Returns the cluster's ready messages, by how many they have grown lately, and in how many seconds.
    pub(crate) fn backlog_growth(&self) -> (u64, (u64, u64)) {
        let state = self.state.read();
        (state.ready_trail.value(), state.ready_trail.growth())
    }

    /// Returns the queues with or without consumers that have a message above an age, each with that age. Unit: seconds.
    pub(crate) fn queues_older_than(&self, age_s: u64, has_consumers: bool) -> Vec<(QueueId, u64)> {
        let state = self.state.read();
        let queues = state.queues.iter().filter(|(_, entry)| !entry.is_stream);
        queues
            .filter(|(_, entry)| (entry.levels.consumers > 0) == has_consumers)
            .filter_map(|(queue, entry)| Some((*queue, entry.levels.head_age().filter(|age| *age > age_s)?)))
            .collect()
    }

    /// Returns the queues that have parked messages, each with their number.
    pub(crate) fn queues_with_parked(&self) -> Vec<(QueueId, u64)> {
        let state = self.state.read();
        state
            .queues
            .iter()
            .map(|(queue, entry)| (*queue, entry.levels.parked))
            .filter(|(_, parked)| *parked > 0)
            .collect()
    }

    /// Returns whether a sample has covered all queues.
    pub(crate) fn has_sampled(&self) -> bool {
        let state = self.state.read();
        state.own_depths.is_some() && state.has_sums()
    }

    /// Returns a queue's recent message rate and its stored bytes, also if this node has no replica of it.
    pub(crate) fn load_of_queue(&self, queue: QueueId) -> Load {
        let state = self.state.read();
        let (levels, rate) = state.queues.get(&queue).map(|entry| (entry.levels, entry.rate)).unwrap_or_default();
        Load { queues: 1, message_rate: rate.per_second(), bytes: levels.bytes() }
    }

    /// Returns the offsets that a stream retained at the last count; `None` if it has never had a message or consumer.
    pub(crate) fn offsets_of_stream(&self, stream: QueueId) -> Option<Range<u64>> {
        self.levels_of_queue(stream).map(|levels| levels.enqueued.saturating_sub(levels.ready)..levels.enqueued)
    }

    /// Returns the largest lag of this node's consumers of streams at the last count.
    pub(crate) fn largest_lag(&self) -> Option<u64> {
        self.state.read().largest_lag
    }

    /// Returns the fraction of the last minute in which a queue's consumers could take a new message at once. The present,
    /// given by `consumers` and the `waiting` messages, counts as the newest sample.
    pub(crate) fn utilisation_of_queue(&self, queue: QueueId, consumers: u32, waiting: u64) -> f64 {
        let mut samples = self.state.read().queues.get(&queue).map(|entry| entry.utilisation).unwrap_or_default();
        samples.sample(consumers, waiting);
        samples.fraction()
    }

    /// Returns the memory of this node's replicas; `None` until it was measured.
    pub(crate) fn queue_memory(&self) -> Option<QueueMemory> {
        self.state.read().own_depths.as_ref().map(|depths| depths.memory)
    }

    /// Adds the sampled fields to this node's own document.
    pub(crate) fn complete(&self, mut document: Value) -> Value {
        self.state.read().add_sampled(&mut document);
        document
    }

    /// Returns figures by which lists of queues are ordered: for each queue that is not idle and empty since this node
    /// started, what `field` says of it. The field's name is that in the JSON, with dots for inner fields; `None` when
    /// there is no such figure.
    pub(crate) fn queue_figures(&self, field: &[String]) -> Option<HashMap<QueueId, f64>> {
        let state = self.state.read();
        let (is_backlog, field) = match field {
            [first, rest @ ..] if first == "backlog" => (true, rest),
            _ => (false, field),
        };
        let figure = show::figure(field)?;
        let queues = state.queues.iter().filter(|(_, entry)| !(is_backlog && entry.is_stream));
        Some(queues.map(|(queue, entry)| (*queue, figure(&state.at(&entry.tracked), &entry.levels))).collect())
    }

    /// Returns the `message_stats` of an exchange; `None` if it has not been used.
    pub(crate) fn of_exchange(&self, vhost: &str, name: &str, ranges: &Ranges) -> Option<Counters> {
        let state = self.state.read();
        Some(Counters(counter(&state.at(state.exchange(vhost, name)?), ranges.msg_rates, EXCHANGE)))
    }

    /// Adds the numbers of messages, traffic and `message_stats` to a vhost's view.
    pub(crate) fn add_to_vhost(&self, vhost: &str, ranges: &Ranges, view: &mut Value) {
        let state = self.state.read();
        let nothing = tracked::Tracked::default();
        let at = state.at(state.vhosts.get(vhost).unwrap_or(&nothing));
        view["message_stats"] = counter(&at, ranges.msg_rates, VHOST).into();
        merge(view, counter(&at, ranges.data_rates, TRAFFIC).into());
        if !state.has_sums() {
            return;
        }
        merge(view, json!(show::depths(&at, ranges.lengths)));
        let retained = state.retained.get(vhost).copied().unwrap_or(0);
        view["backlog"] = json!(backlog(tracked::Messages::of(&at.tracked.now).without_retained(retained)));
    }

    /// Returns what the overview says of messages: `message_stats`, `queue_totals`, `backlog` and `churn_rates`.
    pub(crate) fn overview(&self, ranges: &Ranges) -> Overview {
        let state = self.state.read();
        let counts = |sum: &tracked::Tracked| {
            if state.has_sums() { show::depths(&state.at(sum), ranges.lengths) } else { MessageCounts::default() }
        };
        Overview {
            message_stats: Counters(counter(&state.at(&state.cluster), ranges.msg_rates, CLUSTER)),
            queue_totals: counts(&state.cluster),
            backlog: Some(counts(&state.backlog)),
            churn_rates: Counters(counter(&state.at(&state.churn), ranges.msg_rates, CHURN)),
            ..Overview::default()
        }
    }

    /// The same for some virtual hosts. Churn is not counted for each, so it is left out.
    pub(crate) fn overview_of(&self, vhosts: &[String], ranges: &Ranges) -> Overview {
        let state = self.state.read();
        let nothing = tracked::Tracked::default();
        let all: Vec<_> = vhosts.iter().map(|vhost| state.at(state.vhosts.get(vhost).unwrap_or(&nothing))).collect();
        let message_stats = Counters(show::counter_of_sum(&all, ranges.msg_rates, CLUSTER));
        if !state.has_sums() {
            return Overview { message_stats, backlog: Some(MessageCounts::default()), ..Overview::default() };
        }
        let queue_totals = show::depths_of_sum(&all, ranges.lengths);
        // The past of what streams retain is not kept for each virtual host.
        let waiting = match vhosts.iter().filter_map(|vhost| state.retained.get(vhost.as_str())).sum() {
            0 => queue_totals.clone(),
            retained => show::messages_of_sum(&all).without_retained(retained).shown_in(MessageCounts::default()),
        };
        Overview { message_stats, queue_totals, backlog: Some(waiting), ..Overview::default() }
    }

    /// Forgets how everything was before.
    pub(crate) fn forget_past(&self) {
        self.state.write().forget_past();
    }

    /// Adds to a node's view how often connections, channels and queues came and went there, the rates of its figures,
    /// and what this node knows of all.
    pub(crate) fn add_to_node(&self, node: u64, ranges: &Ranges, view: &mut Map<String, Value>) {
        let state = self.state.read();
        if let Some(tracked) = state.sources.churn_of(node) {
            view.extend(counter(&state.at(tracked), ranges.node_stats, CHURN));
        }
        if let Some(tracked) = state.nodes.get(&node) {
            let figures = counter(&state.at(tracked), ranges.node_stats, NODE).into_iter();
            view.extend(figures.filter(|(name, _)| name.ends_with("_details")));
        }
        let mechanisms = self.mechanisms.iter();
        let mechanisms = mechanisms.map(|name| json!({"name": name, "description": "", "enabled": true})).collect();
        view.insert("auth_mechanisms".to_owned(), mechanisms);
        view.insert("rabbitmq_version".to_owned(), json!(self.rabbitmq_version));
        for name in ["erlang_version", "erlang_full_version"] {
            view.insert(name.to_owned(), json!(""));
        }
        view.insert("crypto_lib_version".to_owned(), json!("rustls"));
        let applications = json!([{"name": "rabbit", "description": "", "version": self.rabbitmq_version}]);
        view.insert("applications".to_owned(), applications);
    }

    /// Returns how full the queues of some groups are together; `None` until they were counted.
    pub(crate) fn depths(&self, groups: &BTreeSet<GroupId>) -> Option<Depth> {
        let state = self.state.read();
        if !groups.iter().all(|group| state.coverage.has(*group)) {
            return None;
        }
        state.own_depths.as_ref().map(|depths| depths.of_groups(groups))
    }

    /// Returns how many connections, channels and consumers there are on the other nodes that answer.
    pub(crate) fn clients_elsewhere(&self, here: u64) -> [u64; 3] {
        let state = self.state.read();
        state.sources.clients_elsewhere(here, state.tick)
    }

    /// Returns what another node has last said of itself; `None` when it does not answer.
    pub(crate) fn document_of(&self, node: u64) -> Option<Value> {
        let state = self.state.read();
        state.sources.document_of(node, state.tick)
    }
}

/// Returns the field `backlog` of a queue or vhost: its messages without those that streams retain.
pub(crate) fn backlog(waiting: tracked::Messages) -> MessageCounts {
    MessageCounts { messages: Some(waiting.total()), messages_ready: Some(waiting.ready), ..MessageCounts::default() }
}
