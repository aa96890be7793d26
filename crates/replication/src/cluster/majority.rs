//! Checks whether groups have the majority that they need, as this node sees it. Without it, nothing is confirmed,
//! delivered or declared.
//!
//! A group that has no leader for a moment has not lost its majority. It has when at least half of its voters have been
//! away for longer than an election takes. This is checked once a second: the state changes rarely, and all who read it
//! see the same.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use metadata::Cluster;
use parking_lot::Mutex;
use replication_core::{
    config::Timers,
    meta::members::Members,
    metrics,
    peers::{
        Peers,
        health::{Health, ROUND},
        liveness::Liveness,
    },
    rounds::Rounds,
};
use types::{GroupId, NodeId};

/// A voter counts as away when nothing was heard of it for this long. A failover takes no longer than two seconds.
const AWAY_AFTER: Duration = Duration::from_secs(3);
/// With slow timers, a voter counts as away only after this many leases: one lease, and two elections of which the
/// first fails.
const AWAY_AFTER_LEASES: u32 = 4;

/// The groups that have lost their majority, and the nodes that they lack.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LostMajority {
    /// The groups that have lost their majority.
    pub groups: BTreeSet<GroupId>,
    /// The names of the voters that take no part: nothing is heard of them, their replica has failed or is stuck, or
    /// their disk hangs.
    pub missing: Vec<String>,
    /// Number of all groups of the cluster.
    pub of: usize,
}

impl LostMajority {
    /// Returns whether more than half of all groups have lost their majority.
    ///
    /// Clients are then better off with another node, if there is one that reaches more of the cluster. A few groups
    /// that lack their majority everywhere must not take all nodes out of service.
    pub fn is_most(&self) -> bool {
        self.groups.len() * 2 > self.of
    }

    /// Describes the requests that fail until the majority is back.
    pub fn refused(&self) -> String {
        let shards: Vec<String> = self.groups.iter().filter(|g| **g != GroupId::META).map(GroupId::to_string).collect();
        let metadata = self
            .groups
            .contains(&GroupId::META)
            .then(|| "declaring and changing queues, exchanges, users and everything else".to_owned());
        let queues = match shards.len() {
            0 => None,
            // The metadata group has no queues.
            count if count + 1 >= self.of => Some("publishing to durable queues and consuming from them".to_owned()),
            _ => Some(format!(
                "publishing to the durable queues of groups {} and consuming from them",
                shards.join(", ")
            )),
        };
        metadata.into_iter().chain(queues).collect::<Vec<_>>().join("; ")
    }
}

impl fmt::Display for LostMajority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let missing = self.missing.join(", ");
        write!(
            f,
            "the majority is lost, nodes that do not answer: {missing}; unavailable until they are back: {}",
            self.refused()
        )
    }
}

/// Checks whether groups have their majority, and keeps the last result.
#[derive(Debug)]
pub(crate) struct Majorities {
    node: NodeId,
    away_after: Duration,
    members: Arc<Members>,
    liveness: Arc<Liveness>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    lost: Option<LostMajority>,
    /// The nodes that have a gauge.
    gauges: BTreeSet<String>,
}

impl Majorities {
    pub(crate) fn new(node: NodeId, timers: &Timers, members: Arc<Members>, liveness: Arc<Liveness>) -> Self {
        let away_after = AWAY_AFTER.max(timers.election_max * AWAY_AFTER_LEASES);
        Majorities { node, away_after, members, liveness, state: Mutex::default() }
    }

    /// Returns the result of the last check; `None` when no group has lost its majority.
    pub(crate) fn lost(&self) -> Option<LostMajority> {
        self.state.lock().lost.clone()
    }

    /// Checks all groups but the retired ones, and logs what has changed.
    pub(crate) fn look(&self, health: &Health, is_retired: impl Fn(GroupId) -> bool) {
        let mut cluster = self.members.cluster();
        cluster.placements.retain(|group, _| !is_retired(*group));
        let away: BTreeSet<NodeId> =
            cluster.members.keys().copied().filter(|node| self.is_away(*node, health)).collect();
        let takes_part = |node: NodeId, group| !away.contains(&node) && health.takes_part(self.node, node, group);
        let lost = lost(&cluster, takes_part);
        metrics::groups_without_majority(lost.as_ref().map_or(0, |lost| lost.groups.len()));
        let mut state = self.state.lock();
        let there = cluster.members.values().map(|member| (member.name.to_string(), !away.contains(&member.node)));
        state.tell_who_is_there(there);
        if state.lost == lost {
            return;
        }
        match &lost {
            Some(lost) => {
                let (missing, refused) = (lost.missing.join(", "), lost.refused());
                let (groups, of) = (lost.groups.len(), lost.of);
                tracing::error!(
                    missing,
                    refused,
                    groups,
                    of,
                    "the majority is lost, start or reconnect the missing nodes"
                );
            }
            None => tracing::info!("the majority is back, all groups work again"),
        }
        state.lost = lost;
    }

    fn is_away(&self, node: NodeId, health: &Health) -> bool {
        // Either way will do: it is enough for a vote that one of the two reaches the other.
        let silent_for = || self.liveness.silent_for(node).min(health.silent_for(node));
        node != self.node && silent_for() >= self.away_after
    }
}

/// Reports this node's health to the others and checks for lost majorities, each second, until the future is dropped.
pub(crate) async fn watch(
    health: Arc<Health>,
    peers: Arc<Peers>,
    majorities: Arc<Majorities>,
    rounds: Rounds,
    may_have_clients: impl Fn() -> bool,
    is_retired: impl Fn(GroupId) -> bool,
) {
    loop {
        rounds.next(ROUND).await;
        health.round(&peers, may_have_clients());
        majorities.look(&health, &is_retired);
    }
}

impl State {
    fn tell_who_is_there(&mut self, nodes: impl Iterator<Item = (String, bool)>) {
        // Two members with one name: one is about to replace the other.
        let mut there = BTreeMap::new();
        for (name, is_there) in nodes {
            *there.entry(name).or_insert(false) |= is_there;
        }
        self.gauges.iter().filter(|name| !there.contains_key(*name)).for_each(|name| metrics::node_left(name));
        there.iter().for_each(|(name, is_there)| metrics::node_up(name, *is_there));
        self.gauges = there.into_keys().collect();
    }
}

/// Returns the groups of which at least half of the voters take no part.
fn lost(cluster: &Cluster, takes_part: impl Fn(NodeId, GroupId) -> bool) -> Option<LostMajority> {
    let (mut groups, mut missing) = (BTreeSet::new(), BTreeSet::new());
    for (group, placement) in &cluster.placements {
        let (there, away): (Vec<NodeId>, Vec<NodeId>) =
            placement.voters.iter().copied().partition(|node| takes_part(*node, *group));
        if there.len() * 2 <= placement.voters.len() && !away.is_empty() {
            groups.insert(*group);
            missing.extend(away);
        }
    }
    let name = |node: &NodeId| cluster.members.get(node).map_or_else(|| node.to_string(), |m| m.name.to_string());
    let missing = missing.iter().map(name).collect();
    (!groups.is_empty()).then_some(LostMajority { groups, missing, of: cluster.placements.len() })
}

#[cfg(test)]
mod tests;
