//! Counts by name over all nodes. Each node adds up its own, tells the others what has changed, and keeps what each of
//! them told last.
//!
//! Changes are gathered for [`PAUSE`] before they are told, so that clients which come and go by the thousand cost a
//! few messages a second. The counts of a node that cannot be reached are left out: its clients are gone, or nothing
//! can be learnt of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use proto::generated::peer as p;
use tokio::sync::Notify;
use types::NodeId;

use crate::{
    api,
    peers::{Peers, liveness::Liveness, wire},
};

/// Pause between two messages with changes. It is short compared with the time that somebody needs to open connections
/// to more than one node.
const PAUSE: Duration = Duration::from_millis(50);
/// Most counts of one message. Even with the longest names that is far below the size limit of messages.
const MESSAGE_COUNTS_MAX: usize = 4096;

/// The first byte of the names under which gauges travel as counts. Their topic follows.
const GAUGE: u8 = 0;

/// The counts of this node, and those that its peers have told it.
pub struct Counts {
    node: NodeId,
    peers: Arc<Peers>,
    liveness: Arc<Liveness>,
    state: Mutex<State>,
    has_news: Notify,
}

#[derive(Debug, Default)]
struct State {
    /// The counts of each node by name, this one included. Counts of zero are not kept.
    nodes: BTreeMap<NodeId, BTreeMap<Bytes, u64>>,
    /// Names of this node's counts that have changed since the peers were told.
    news: BTreeSet<Bytes>,
}

impl Counts {
    pub(crate) fn new(node: NodeId, peers: Arc<Peers>, liveness: Arc<Liveness>) -> Self {
        Counts { node, peers, liveness, state: Mutex::default(), has_news: Notify::new() }
    }

    /// Tells the peers what has changed, until the future is dropped.
    pub(crate) async fn run(&self) {
        loop {
            self.has_news.notified().await;
            self.tell();
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Tells a peer all counts of this node: its control link has just come up, so it may have missed some.
    pub(crate) fn link_up(&self, peer: NodeId) {
        let state = self.state.lock();
        let own = state.own(self.node).iter().map(|(name, count)| (name.clone(), *count)).collect();
        for message in messages(own, true) {
            self.peers.control(peer, message);
        }
    }

    /// Notes the counts that a peer reports.
    pub fn heard(&self, peer: NodeId, said: p::Counts) {
        let mut state = self.state.lock();
        let counts = state.nodes.entry(peer).or_default();
        if said.afresh {
            counts.clear();
        }
        for p::Count { name, count } in said.counts {
            set(counts, name, count);
        }
    }

    /// Returns whether any count of this node is above zero.
    pub fn is_any_here(&self) -> bool {
        self.state.lock().own(self.node).last_key_value().is_some_and(|(name, _)| name.first() != Some(&GAUGE))
    }

    fn tell(&self) {
        let mut state = self.state.lock();
        let news = std::mem::take(&mut state.news);
        let own = state.own(self.node);
        let counts = news.into_iter().map(|name| (name.clone(), own.get(&name).copied().unwrap_or(0))).collect();
        // Under the lock, so that the last word is the last that peers hear.
        for message in messages(counts, false) {
            self.peers.control_all(&message);
        }
    }
}

impl State {
    fn own(&self, node: NodeId) -> &BTreeMap<Bytes, u64> {
        static NONE: BTreeMap<Bytes, u64> = BTreeMap::new();
        self.nodes.get(&node).unwrap_or(&NONE)
    }
}

impl api::Counts for Counts {
    fn report(&self, topic: u8, gauges: &BTreeMap<Bytes, u64>) {
        let State { nodes, news } = &mut *self.state.lock();
        let own = nodes.entry(self.node).or_default();
        let ended: Vec<Bytes> =
            gauges_of(own, topic).map(|(name, _)| name).filter(|name| !gauges.contains_key(name)).collect();
        for (name, value) in ended.iter().map(|name| (name, &0)).chain(gauges) {
            let name = Bytes::from([&[GAUGE, topic], &name[..]].concat());
            if own.get(&name).unwrap_or(&0) != value {
                set(own, name.clone(), *value);
                news.insert(name);
            }
        }
        if !news.is_empty() {
            self.has_news.notify_one();
        }
    }

    fn reports_of_peers(&self, topic: u8) -> Vec<(Bytes, u64)> {
        let state = self.state.lock();
        let peers = state.nodes.iter().filter(|(node, _)| **node != self.node && self.liveness.is_up(**node));
        peers.flat_map(|(_, counts)| gauges_of(counts, topic)).collect()
    }

    fn add(&self, name: &[u8], by: i64) {
        let mut state = self.state.lock();
        let own = state.nodes.entry(self.node).or_default();
        let name = Bytes::copy_from_slice(name);
        let count = own.get(&name).copied().unwrap_or(0).saturating_add_signed(by);
        set(own, name.clone(), count);
        state.news.insert(name);
        drop(state);
        self.has_news.notify_one();
    }

    fn total(&self, name: &[u8]) -> u64 {
        let state = self.state.lock();
        let there = state.nodes.iter().filter(|(node, _)| **node == self.node || self.liveness.is_up(**node));
        there.filter_map(|(_, counts)| counts.get(name)).fold(0, |sum, count| sum.saturating_add(*count))
    }
}

fn gauges_of(counts: &BTreeMap<Bytes, u64>, topic: u8) -> impl Iterator<Item = (Bytes, u64)> {
    let prefix = [GAUGE, topic];
    let named = counts.range(Bytes::copy_from_slice(&prefix)..).take_while(move |(name, _)| name.starts_with(&prefix));
    named.map(move |(name, value)| (name.slice(prefix.len()..), *value))
}

fn set(counts: &mut BTreeMap<Bytes, u64>, name: Bytes, count: u64) {
    if count == 0 {
        counts.remove(&name);
    } else {
        counts.insert(name, count);
    }
}

/// Splits counts into messages. There is at least one when `afresh` is set, since it also clears what the peer knew
/// before.
fn messages(counts: Vec<(Bytes, u64)>, afresh: bool) -> Vec<p::Message> {
    let count = |(name, count): &(Bytes, u64)| p::Count { name: name.clone(), count: *count };
    let parts = counts.chunks(MESSAGE_COUNTS_MAX).map(|part| part.iter().map(count).collect());
    let mut parts: Vec<Vec<p::Count>> = parts.collect();
    if parts.is_empty() && afresh {
        parts.push(Vec::new());
    }
    let numbered = parts.into_iter().enumerate();
    let message = |(at, counts)| p::Counts { afresh: afresh && at == 0, counts };
    numbered.map(|part| wire::message(p::message::Kind::Counts(message(part)))).collect()
}

#[cfg(test)]
mod tests;
