//! The figures of everything, at the last tick.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use broker_core::statistics::{Activity, Count, Report};
use metadata::Machine;
use serde_json::{Value, json};
use types::{GroupId, QueueId};

use super::{
    Ranges, TICK_S,
    coverage::Coverage,
    depths::Depths,
    heads::Position,
    news::{Levels, News},
    partitions::Partitions,
    rate::AverageRate,
    series::{DAY, HOUR},
    show::{At, NODE},
    sources::{Changed, ExchangeName, Sources},
    tracked::{Messages, Tracked, Values, values},
    utilisation::Utilisation,
};
use crate::{json::merge, problems::trail::Trail};

/// The time over which the growth of the backlog is judged. Unit: seconds.
const BACKLOG_WINDOW_S: u64 = 1800;

/// Queues and exchanges whose past is kept. At most 26 KB each while they are busy. Those whose past somebody has asked
/// for come on top, up to as many again.
const HISTORIES_MAX: usize = 1000;

/// Vhosts whose past is kept.
const VHOST_HISTORIES_MAX: usize = 200;

/// After this many counts, sums do without the groups that do not answer. One queue must not hide all totals.
const INCOMPLETE_COUNTS_MAX: u32 = 6;
/// What is gone elsewhere is looked for every so many ticks.
const SWEPT_EACH: u64 = 12;

/// All figures.
#[derive(Debug, Default)]
pub(crate) struct State {
    pub(crate) tick: u64,
    /// Ticks between the last two counts; more than one after a stall.
    ticks_between: u64,
    pub(crate) coverage: Coverage,
    /// The counts since the node caught up at which some group was missing.
    incomplete_counts: u32,
    /// The groups that this node's last sample covers.
    pub(crate) own_groups: BTreeSet<u32>,
    pub(crate) cluster: Tracked,
    /// The cluster's messages without those that streams retain.
    pub(crate) backlog: Tracked,
    /// Its ready messages, since all groups have been counted.
    pub(crate) ready_trail: Trail,
    /// The messages that streams retain, by vhost.
    pub(crate) retained: HashMap<Arc<str>, u64>,
    pub(crate) churn: Tracked,
    pub(crate) vhosts: HashMap<String, Tracked>,
    /// Memory, disk and files of each node, in the order of [`NODE`].
    pub(crate) nodes: BTreeMap<u64, Tracked>,
    exchanges: HashMap<ExchangeName, Tracked>,
    /// Sorted, since each sample visits them by id. A hash map would miss the processor's cache for each.
    pub(crate) queues: BTreeMap<QueueId, QueueEntry>,
    /// Ready and held messages by vhost.
    depths: BTreeMap<Arc<str>, Messages>,
    pub(crate) sources: Sources,
    /// This node's view of itself.
    pub(crate) document: Value,
    /// The fields of that view that are sampled.
    pub(crate) usage: Value,
    partitions: Partitions,
    /// How full the queues of this node's replicas are together; `None` before the first tick.
    pub(crate) own_depths: Option<Depths>,
    /// The largest lag of this node's consumers of streams; `None` before the first tick.
    pub(crate) largest_lag: Option<u64>,
}

/// The figures of a queue that has been used since this node started, or is not empty.
#[derive(Debug)]
pub(crate) struct QueueEntry {
    group: GroupId,
    vhost: Arc<str>,
    pub(crate) is_stream: bool,
    pub(crate) levels: Levels,
    pub(crate) utilisation: Utilisation,
    pub(crate) rate: AverageRate,
    /// The tick at which the levels last changed.
    levels_changed_at: u64,
    pub(crate) tracked: Tracked,
    /// The tick at which this node's replica had it.
    seen_at: u64,
    /// Whether somebody has asked for its past.
    is_looked_at: AtomicBool,
}

/// What this node has counted at a tick.
#[derive(Debug, Default)]
pub(crate) struct Own {
    /// The groups that `levels` covers.
    pub(crate) groups: BTreeSet<u32>,
    /// The oldest message of each queue that has one.
    pub(crate) heads: Vec<Position>,
    pub(crate) report: Report,
    pub(crate) clients: [u64; 3],
    pub(crate) levels: Vec<(GroupId, QueueId, Levels)>,
    /// The node's view of itself.
    pub(crate) document: Value,
    pub(crate) depths: Depths,
    /// The nodes of the cluster. Metadata does not name them before one has come or gone.
    pub(crate) members: BTreeSet<u64>,
}

/// What another node has told at a tick.
#[derive(Debug)]
pub(crate) struct Other {
    pub(crate) node: u64,
    /// Whether it has told all, not only what is new.
    pub(crate) is_all: bool,
    pub(crate) news: News,
}

impl State {
    /// Takes the figures of a tick; `node` is this one.
    pub(crate) fn update(&mut self, machine: &Machine, tick: u64, node: u64, own: Own, others: Vec<Other>) {
        self.ticks_between = tick.saturating_sub(self.tick).max(1);
        self.tick = tick;
        self.own_depths = Some(own.depths);
        self.own_groups = own.groups;
        self.extend_coverage(machine, &others);
        let mut changed = Changed::default();
        self.sources.report(node, tick, own.report, own.clients, &mut changed);
        for (group, queue, levels) in own.levels {
            self.fill(machine, (group, queue), levels, &mut changed);
            if let Some(entry) = self.queues.get_mut(&queue).filter(|entry| entry.group == group) {
                entry.seen_at = tick;
            }
        }
        for Other { node, is_all, mut news } in others {
            for (queue, group, levels) in std::mem::take(&mut news.levels) {
                self.fill(machine, (GroupId(group), QueueId(queue)), levels, &mut changed);
            }
            self.sources.news(node, tick, news, is_all, &mut changed);
        }
        self.forget_gone(machine, &own.members);
        self.follow_queues(machine, &changed);
        for name in changed.exchanges {
            let done = self.sources.exchange(&name);
            self.exchanges.entry(name).or_default().update(tick, values(&done, Messages::default()));
        }
        self.add_up(tick);
        let mut document = own.document;
        let documents: Vec<&Value> = self.sources.documents(tick).map(|(_, document)| document).collect();
        self.partitions.update(&document, &documents);
        self.add_sampled(&mut document);
        let own_figures = figures(&document);
        self.document = document;
        let others: Vec<_> = self.sources.documents(tick).map(|(node, document)| (node, figures(document))).collect();
        for (node, figures) in others.into_iter().chain([(node, own_figures)]) {
            self.nodes.entry(node).or_default().update(tick, figures);
        }
        self.end_tick(tick);
    }

    /// Returns true once the sums over queues can be shown.
    pub(crate) fn has_sums(&self) -> bool {
        self.coverage == Coverage::Complete || self.incomplete_counts >= INCOMPLETE_COUNTS_MAX
    }

    fn extend_coverage(&mut self, machine: &Machine, others: &[Other]) {
        if self.coverage == Coverage::Complete {
            return;
        }
        self.coverage.add(machine, &self.own_groups);
        for counted in others.iter().filter_map(|other| other.news.counted.as_ref()) {
            self.coverage.add(machine, counted);
        }
        let had_sums = self.incomplete_counts >= INCOMPLETE_COUNTS_MAX;
        if matches!(self.coverage, Coverage::Lacking(_)) {
            self.incomplete_counts = self.incomplete_counts.saturating_add(1);
        }
        if !had_sums && self.has_sums() {
            // Earlier sums lack some queues. They would appear as a dip in the samples, and as a burst in the rates.
            self.cluster = Tracked::default();
            self.backlog = Tracked::default();
            self.vhosts.clear();
        }
    }

    /// Adds the sampled fields to this node's document.
    pub(crate) fn add_sampled(&self, document: &mut Value) {
        merge(document, self.usage.clone());
        merge(document, json!({"partitions": self.partitions.names()}));
    }

    /// Forgets all samples. Those of what is kept come again with the next ticks.
    pub(crate) fn forget_past(&mut self) {
        let State { cluster, backlog, churn, vhosts, exchanges, queues, .. } = self;
        let queues = queues.values_mut().map(|entry| &mut entry.tracked);
        for tracked in
            [cluster, backlog, churn].into_iter().chain(vhosts.values_mut()).chain(exchanges.values_mut()).chain(queues)
        {
            tracked.history = None;
        }
    }

    /// Returns the figures of something, as they are to be shown.
    pub(crate) fn at<'a>(&self, tracked: &'a Tracked) -> At<'a> {
        At { tracked, tick: self.tick, seconds: self.ticks_between * TICK_S }
    }

    /// Returns the figures of an exchange.
    pub(crate) fn exchange(&self, vhost: &str, name: &str) -> Option<&Tracked> {
        self.exchanges.get(&(vhost.to_owned(), name.to_owned()))
    }

    /// Returns how full the queues of some groups are, of which this node has replicas: all, or those that have changed
    /// lately.
    pub(crate) fn levels_of(&self, is_wanted: impl Fn(GroupId) -> bool, is_all: bool) -> Vec<(u64, u32, Levels)> {
        let entries = self.queues.iter().filter(|(_, entry)| entry.seen_at == self.tick && is_wanted(entry.group));
        let new = entries.filter(|(_, entry)| is_all || entry.levels_changed_at + 3 > self.tick);
        new.map(|(queue, entry)| (queue.0, entry.group.0, entry.levels)).collect()
    }

    /// Notes how full a queue is.
    fn fill(&mut self, machine: &Machine, (group, queue): (GroupId, QueueId), levels: Levels, changed: &mut Changed) {
        if levels == Levels::default() && !self.queues.contains_key(&queue) {
            return;
        }
        let is_known = self.queues.get(&queue).is_some_and(|entry| entry.group == group && entry.levels == levels);
        // A lagging replica may still report a queue that has moved.
        if is_known || machine.queue_by_id(queue).is_some_and(|queue| !queue.is_local() && queue.group != group) {
            return;
        }
        let tick = self.tick;
        let Some(entry) = self.entry(machine, group, queue) else { return };
        entry.group = group;
        let before = std::mem::replace(&mut entry.levels, levels);
        entry.levels_changed_at = tick;
        let vhost = Arc::clone(&entry.vhost);
        let depths = self.depths.entry(vhost).or_default();
        depths.add(levels.messages());
        depths.remove(before.messages());
        changed.queues.insert(queue);
    }

    /// Returns the entry of a queue, which is made if metadata knows the queue.
    fn entry(&mut self, machine: &Machine, group: GroupId, queue: QueueId) -> Option<&mut QueueEntry> {
        if !self.queues.contains_key(&queue) {
            let declared = machine.queue_by_id(queue)?;
            let (name, is_stream) = (declared.vhost.to_string(), declared.is_stream());
            let known = self.depths.get_key_value(name.as_str()).map(|(vhost, _)| Arc::clone(vhost));
            let vhost = known.unwrap_or_else(|| name.into());
            let (levels, tracked, is_looked_at) = (Levels::default(), Tracked::default(), AtomicBool::new(false));
            let entry = QueueEntry {
                group,
                vhost,
                is_stream,
                levels,
                utilisation: Utilisation::default(),
                rate: AverageRate::default(),
                levels_changed_at: 0,
                tracked,
                seen_at: 0,
                is_looked_at,
            };
            self.queues.insert(queue, entry);
        }
        self.queues.get_mut(&queue)
    }

    fn forget_gone(&mut self, machine: &Machine, members: &BTreeSet<u64>) {
        let State { queues, depths, sources, tick, .. } = self;
        queues.retain(|queue, entry| {
            if entry.seen_at == *tick || machine.queue_by_id(*queue).is_some() {
                return true;
            }
            if let Some(depths) = depths.get_mut(&entry.vhost) {
                depths.remove(entry.levels.messages());
            }
            sources.forget_queue(*queue);
            false
        });
        if self.tick.is_multiple_of(SWEPT_EACH) {
            let is_vhost = |name: &str| machine.vhost(name.as_bytes()).is_some();
            let is_there = |(vhost, name): &ExchangeName| {
                is_vhost(vhost) && (name.is_empty() || machine.exchange(vhost.as_bytes(), name.as_bytes()).is_some())
            };
            self.nodes.retain(|node, _| members.contains(node));
            self.sources.retain(|node| members.contains(&node), is_there);
            self.exchanges.retain(|name, _| is_there(name));
            self.vhosts.retain(|name, _| is_vhost(name));
            self.depths.retain(|name, _| is_vhost(name));
        }
    }

    fn follow_queues(&mut self, machine: &Machine, changed: &Changed) {
        let tick = self.tick;
        for queue in &changed.queues {
            let mut done = self.sources.queue(*queue);
            let Some(group) = machine.queue_by_id(*queue).map(|queue| queue.group) else { continue };
            let Some(entry) = self.entry(machine, group, *queue) else { continue };
            // The queue itself counts what comes in, whoever published it. A forced recovery restarts that count.
            done.add(Count::Publish, entry.levels.enqueued % stream::GENERATION_SIZE);
            entry.tracked.update(tick, values(&done, entry.levels.messages()));
        }
    }

    /// Adds up vhosts and the cluster.
    fn add_up(&mut self, tick: u64) {
        let done = self.sources.vhosts();
        let names = done.keys().copied().chain(self.depths.keys().map(|name| &**name));
        let names: BTreeSet<&str> = names.collect();
        let mut all = Messages::default();
        for name in names {
            let here = self.depths.get(name).copied().unwrap_or_default();
            all.add(here);
            let tracked = self.vhosts.entry(name.to_owned()).or_default();
            tracked.update(tick, values(&done.get(name).copied().unwrap_or_default(), here));
        }
        self.cluster.update(tick, values(&self.sources.total(), all));
        self.retained.clear();
        for stream in self.queues.values().filter(|entry| entry.is_stream) {
            *self.retained.entry(Arc::clone(&stream.vhost)).or_default() += stream.levels.ready;
        }
        let waiting = all.without_retained(self.retained.values().sum());
        self.backlog.update(tick, values(&Activity::default(), waiting));
        if self.has_sums() {
            self.ready_trail.push(tick * TICK_S, waiting.ready, BACKLOG_WINDOW_S);
        }
        self.churn.update(tick, self.sources.churn());
    }

    fn end_tick(&mut self, tick: u64) {
        for tracked in self.nodes.values_mut().chain([&mut self.cluster, &mut self.backlog, &mut self.churn]) {
            tracked.remember(DAY);
            tracked.end_tick(tick);
        }
        for (at, tracked) in self.vhosts.values_mut().enumerate() {
            if at < VHOST_HISTORIES_MAX {
                tracked.remember(DAY);
            }
            tracked.end_tick(tick);
        }
        let with_history = self.queues.values().map(|entry| &entry.tracked).chain(self.exchanges.values());
        let mut histories = with_history.filter(|tracked| tracked.history.is_some()).count();
        for entry in self.queues.values_mut() {
            entry.utilisation.sample(entry.levels.consumers, if entry.is_stream { 0 } else { entry.levels.ready });
            let is_looked_at = entry.is_looked_at.load(Ordering::Relaxed) && histories < 2 * HISTORIES_MAX;
            remember(&mut entry.tracked, tick, &mut histories, is_looked_at);
            entry.rate.sample(&entry.tracked, self.ticks_between * TICK_S);
        }
        for tracked in self.exchanges.values_mut() {
            remember(tracked, tick, &mut histories, false);
        }
        self.sources.end_tick(tick);
    }
}

impl QueueEntry {
    /// Notes that somebody asks for the queue's past, which is kept from now on.
    pub(crate) fn look_at(&self, ranges: &Ranges) {
        if *ranges != Ranges::default() {
            self.is_looked_at.store(true, Ordering::Relaxed);
        }
    }
}

/// The figures of a node's view of itself that have a rate.
fn figures(document: &Value) -> Values {
    let mut values = Values::default();
    for (value, (name, _)) in values.iter_mut().zip(NODE) {
        *value = document[*name].as_u64().unwrap_or(0);
    }
    values
}

/// Keeps the past of something that changes while there is room, and forgets that of something idle.
fn remember(tracked: &mut Tracked, tick: u64, histories: &mut usize, is_looked_at: bool) {
    /// An hour without change: its whole past is one figure.
    const IDLE: u64 = 3600 / TICK_S;
    if is_looked_at || (*histories < HISTORIES_MAX && tracked.changed_at == tick) {
        *histories += usize::from(tracked.history.is_none());
        tracked.remember(HOUR);
    } else if tracked.changed_at + IDLE < tick {
        tracked.history = None;
    }
    tracked.end_tick(tick);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statistics::{Statistics, tracked::READY};

    #[test]
    fn messages_that_streams_retain_are_not_in_the_backlog() {
        let statistics = Statistics::new();
        let mut state = statistics.state.write();
        let vhost: Arc<str> = "/".into();
        for (id, is_stream, ready) in [(1, false, 3), (2, true, 100)] {
            let mut tracked = Tracked::default();
            tracked.now[READY] = ready;
            let entry = QueueEntry {
                group: GroupId(1),
                vhost: Arc::clone(&vhost),
                is_stream,
                levels: Levels { ready, ..Levels::default() },
                utilisation: Utilisation::default(),
                rate: AverageRate::default(),
                levels_changed_at: 0,
                tracked,
                seen_at: 0,
                is_looked_at: AtomicBool::new(false),
            };
            state.queues.insert(QueueId(id), entry);
        }
        state.depths.insert(vhost, Messages { ready: 103, unacked: 2, set_aside: 0 });
        state.add_up(1);
        drop(state);

        let overview = json!(statistics.overview(&Ranges::default()));
        assert_eq!([&overview["queue_totals"]["messages"], &overview["backlog"]["messages"]], [105, 5]);
        let mut vhost = json!({});
        statistics.add_to_vhost("/", &Ranges::default(), &mut vhost);
        assert_eq!(vhost["backlog"], json!({"messages": 5, "messages_ready": 3}));
        let order = statistics.queue_figures(&["backlog".to_owned(), "messages_ready".to_owned()]);
        assert_eq!(order, Some(HashMap::from([(QueueId(1), 3.0)])));
    }

    /// Returns metadata whose only queue is in that group.
    fn with_queue_in(group: u32) -> Machine {
        let queue = json!({"vhost": "/", "name": "q", "durable": true, "auto_delete": false, "arguments": {}});
        let mut machine = Machine::latest();
        for mut command in crate::fuzzing::commands(&json!({"vhosts": [{"name": "/"}], "queues": [queue]})).unwrap() {
            if let metadata::Command::DeclareQueue(declare) = &mut command {
                declare.group = GroupId(group);
            }
            machine.apply(&command, types::Timestamp(0));
        }
        machine
    }

    #[test]
    fn counts_are_left_out_until_every_group_with_queues_is_counted() {
        let machine = with_queue_in(2);
        let queue = machine.queues().next().unwrap().id;
        let statistics = Statistics::new();
        let totals = || statistics.overview(&Ranges::default()).queue_totals;
        let sample = |tick, news| {
            let own = Own { groups: [1].into(), ..Own::default() };
            statistics.state.write().update(&machine, tick, 1, own, vec![Other { node: 2, is_all: true, news }]);
        };
        statistics.starting();
        assert_eq!(totals().messages, None);

        statistics.caught_up(&machine);
        sample(1, News { counted: Some(BTreeSet::new()), ..News::default() });
        assert_eq!(totals().messages, None);
        assert_eq!(statistics.known_levels(GroupId(2), queue), None);
        assert_eq!(statistics.depths(&[GroupId(2)].into()), None);
        let mut vhost = json!({});
        statistics.add_to_vhost("/", &Ranges::default(), &mut vhost);
        assert_eq!(vhost.get("messages"), None);

        let levels = Levels { ready: 7, ..Levels::default() };
        sample(2, News { counted: Some([2].into()), levels: vec![(queue.0, 2, levels)], ..News::default() });
        assert_eq!(totals().messages, Some(7));
        assert_eq!(totals().messages_details, Some(json!({"rate": 0.0})));
        assert_eq!(statistics.known_levels(GroupId(2), queue), Some(levels));
    }

    #[test]
    fn a_group_whose_queues_are_deleted_is_not_waited_for() {
        let mut state = State { coverage: Coverage::of(&with_queue_in(2)), ..State::default() };
        state.update(&Machine::latest(), 1, 1, Own::default(), Vec::new());
        assert_eq!(state.coverage, Coverage::Complete);
    }

    #[test]
    fn a_queue_that_moves_is_counted_once_and_reported_for_its_new_group() {
        let (mut state, before, after) = (State::default(), with_queue_in(1), with_queue_in(2));
        let queue = before.queues().next().unwrap().id;
        let levels = |ready| Levels { ready, enqueued: ready, ..Levels::default() };
        let own = |groups: &[(u32, u64)]| Own {
            levels: groups.iter().map(|(group, ready)| (GroupId(*group), queue, levels(*ready))).collect(),
            ..Own::default()
        };
        state.update(&before, 1, 1, own(&[(1, 100)]), Vec::new());
        state.update(&before, 2, 1, own(&[]), Vec::new());
        assert_eq!(state.cluster.now[READY], 100, "no group has it during the hand-over");
        state.update(&after, 3, 1, own(&[(2, 400), (1, 100)]), Vec::new());
        assert_eq!(state.cluster.now[READY], 400);
        assert_eq!(state.levels_of(|group| group == GroupId(2), false), [(queue.0, 2, levels(400))]);
        assert_eq!(state.queues[&queue].rate.per_second(), 10, "a sixth of 300 messages in 5 seconds");
    }
}
