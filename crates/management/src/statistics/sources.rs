//! What each node has told of itself.

use std::collections::{BTreeMap, HashMap, HashSet};

use broker_core::statistics::{Activity, Report};
use serde_json::Value;
use types::QueueId;

use super::{
    news::{self, Counts, News},
    series::DAY,
    tracked::{Tracked, Values},
};

/// A node that has not answered for so many ticks is shown as one that does not run.
const SILENT: u64 = 3;

/// News of so many ticks are repeated, so that nothing is missed when an answer is lost.
const REPEATED: u64 = 3;

/// What each node has told, by its id.
#[derive(Debug, Default)]
pub(crate) struct Sources(BTreeMap<u64, Source>);

/// What one node has told.
#[derive(Debug, Default)]
struct Source {
    heard_at: u64,
    total: Activity,
    churn: Tracked,
    clients: [u64; 3],
    vhosts: BTreeMap<String, Activity>,
    exchanges: HashMap<ExchangeName, Noted>,
    queues: BTreeMap<QueueId, Noted>,
    document: Value,
}

/// Vhost and name of an exchange.
pub(crate) type ExchangeName = (String, String);

/// What clients have done, and at which tick that last changed.
type Noted = (Activity, u64);

/// What a tick has changed.
#[derive(Debug, Default)]
pub(crate) struct Changed {
    pub(crate) queues: HashSet<QueueId>,
    pub(crate) exchanges: HashSet<ExchangeName>,
}

impl Sources {
    /// Takes what this node's clients have done.
    pub(crate) fn report(&mut self, node: u64, tick: u64, report: Report, clients: [u64; 3], changed: &mut Changed) {
        let source = self.0.entry(node).or_default();
        source.heard(tick, report.total, &news::churn(&report.churn), clients);
        source.vhosts = report.vhosts.into_iter().map(|(vhost, done)| (vhost.to_string(), done)).collect();
        for (queue, done) in &report.queues {
            source.note_queue(*queue, *done, tick, changed);
        }
        if source.queues.len() > report.queues.len() {
            source.queues.retain(|queue, _| report.queues.contains_key(queue));
        }
        for ((vhost, name), done) in report.exchanges {
            source.note_exchange((vhost.to_string(), name.to_string()), done, tick, changed);
        }
    }

    /// Takes what another node has told; `is_all`: what it does not name is gone.
    pub(crate) fn news(&mut self, node: u64, tick: u64, news: News, is_all: bool, changed: &mut Changed) {
        let source = self.0.entry(node).or_default();
        source.heard(tick, Activity::from(&news.total), &news.churn, news.clients);
        source.document = news.document;
        source.vhosts = news.vhosts.iter().map(|(vhost, done)| (vhost.clone(), Activity::from(done))).collect();
        if is_all {
            changed.queues.extend(std::mem::take(&mut source.queues).into_keys());
            changed.exchanges.extend(source.exchanges.drain().map(|(name, _)| name));
        }
        for (queue, done) in news.queues {
            source.note_queue(QueueId(queue), Activity::from(&done), tick, changed);
        }
        for (vhost, name, done) in news.exchanges {
            source.note_exchange((vhost, name), Activity::from(&done), tick, changed);
        }
    }

    /// Returns what this node tells another: all, or what has changed lately.
    pub(crate) fn tell(&self, node: u64, tick: u64, is_all: bool) -> News {
        let Some(source) = self.0.get(&node) else { return News::default() };
        let is_new = |(_, changed_at): &Noted| is_all || changed_at + REPEATED > tick;
        let queues = source.queues.iter().filter(|(_, noted)| is_new(noted));
        let exchanges = source.exchanges.iter().filter(|(_, noted)| is_new(noted));
        News {
            total: Counts::from(&source.total),
            churn: source.churn.now.to_vec(),
            clients: source.clients,
            vhosts: source.vhosts.iter().map(|(vhost, done)| (vhost.clone(), Counts::from(done))).collect(),
            exchanges: exchanges.map(|((vhost, name), (done, _))| (vhost.clone(), name.clone(), done.into())).collect(),
            queues: queues.map(|(queue, (done, _))| (queue.0, done.into())).collect(),
            ..News::default()
        }
    }

    /// Forgets nodes that are no members any more, and exchanges that are not there.
    pub(crate) fn retain(&mut self, is_member: impl Fn(u64) -> bool, is_there: impl Fn(&ExchangeName) -> bool) {
        self.0.retain(|node, _| is_member(*node));
        for source in self.0.values_mut() {
            source.exchanges.retain(|name, _| is_there(name));
        }
    }

    /// Forgets a queue that is gone.
    pub(crate) fn forget_queue(&mut self, queue: QueueId) {
        for source in self.0.values_mut() {
            source.queues.remove(&queue);
        }
    }

    /// Returns what clients of all nodes have done with a queue.
    pub(crate) fn queue(&self, queue: QueueId) -> Activity {
        sum(self.0.values().filter_map(|source| source.queues.get(&queue)).map(|(done, _)| done))
    }

    /// Returns what clients of all nodes have done with an exchange.
    pub(crate) fn exchange(&self, name: &ExchangeName) -> Activity {
        sum(self.0.values().filter_map(|source| source.exchanges.get(name)).map(|(done, _)| done))
    }

    /// Returns what clients of all nodes have done, by vhost.
    pub(crate) fn vhosts(&self) -> BTreeMap<&str, Activity> {
        let mut all: BTreeMap<&str, Activity> = BTreeMap::new();
        for (vhost, done) in self.0.values().flat_map(|source| &source.vhosts) {
            all.entry(vhost).or_default().merge(done);
        }
        all
    }

    /// Returns what clients of all nodes have done.
    pub(crate) fn total(&self) -> Activity {
        sum(self.0.values().map(|source| &source.total))
    }

    /// Returns how often things came and went on all nodes.
    pub(crate) fn churn(&self) -> Values {
        let mut all = Values::default();
        for source in self.0.values() {
            all.iter_mut().zip(source.churn.now).for_each(|(here, there)| *here += there);
        }
        all
    }

    /// Returns how often things came and went on one node.
    pub(crate) fn churn_of(&self, node: u64) -> Option<&Tracked> {
        self.0.get(&node).map(|source| &source.churn)
    }

    /// Returns how many connections, channels and consumers the other nodes have that answer.
    pub(crate) fn clients_elsewhere(&self, here: u64, tick: u64) -> [u64; 3] {
        let others = self.0.iter().filter(|(node, source)| **node != here && source.heard_at + SILENT > tick);
        others.fold([0; 3], |all, (_, source)| std::array::from_fn(|at| all[at] + source.clients[at]))
    }

    /// Returns what each other node has said of itself at that tick.
    pub(crate) fn documents(&self, tick: u64) -> impl Iterator<Item = (u64, &Value)> {
        let heard = self.0.iter().filter(move |(_, source)| source.heard_at == tick && source.document.is_object());
        heard.map(|(node, source)| (*node, &source.document))
    }

    /// Returns what another node has said of itself, if it answers.
    pub(crate) fn document_of(&self, node: u64, tick: u64) -> Option<Value> {
        let source = self.0.get(&node).filter(|source| source.heard_at + SILENT > tick)?;
        Some(source.document.clone()).filter(Value::is_object)
    }

    /// Returns whether another node was heard lately, so that it may tell only what is new.
    pub(crate) fn is_known(&self, node: u64, tick: u64) -> bool {
        self.0.get(&node).is_some_and(|source| source.heard_at + REPEATED > tick)
    }

    /// Ends a tick: what has not changed in it has no rate.
    pub(crate) fn end_tick(&mut self, tick: u64) {
        self.0.values_mut().for_each(|source| source.churn.end_tick(tick));
    }
}

impl Source {
    fn heard(&mut self, tick: u64, total: Activity, churn: &[u64], clients: [u64; 3]) {
        let mut values = Values::default();
        values.iter_mut().zip(churn).for_each(|(here, there)| *here = *there);
        self.churn.remember(DAY);
        self.churn.update(tick, values);
        (self.heard_at, self.total, self.clients) = (tick, total, clients);
    }

    fn note_queue(&mut self, queue: QueueId, done: Activity, tick: u64, changed: &mut Changed) {
        if self.queues.get(&queue).is_none_or(|(before, _)| *before != done) {
            self.queues.insert(queue, (done, tick));
            changed.queues.insert(queue);
        }
    }

    fn note_exchange(&mut self, name: ExchangeName, done: Activity, tick: u64, changed: &mut Changed) {
        if self.exchanges.get(&name).is_none_or(|(before, _)| *before != done) {
            changed.exchanges.insert(name.clone());
            self.exchanges.insert(name, (done, tick));
        }
    }
}

fn sum<'a>(all: impl Iterator<Item = &'a Activity>) -> Activity {
    all.fold(Activity::default(), |mut sum, one| {
        sum.merge(one);
        sum
    })
}
