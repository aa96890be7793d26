//! The groups of one node, and its links to the others: everything that a message passes.
//!
//! This module wires the earlier ones together. It must not know how the cluster is founded, changed or backed up.

mod groups;
mod leadership;
mod links;
mod looks;
mod memories;
mod pacing;
mod routes;
mod start;
mod stored;
mod streams;
mod subscribers;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock, Weak, atomic::AtomicBool},
    time::Duration,
};

use openraft::async_runtime::WatchReceiver;
use parking_lot::{Mutex, RwLock};
use storage::LogStore;
use types::{GroupId, NodeId};

pub use self::start::{Setup, spawn_until};
use self::{looks::Looks, memories::Memories, routes::Routes, streams::Streams};
use crate::{
    api::Sessions,
    clock::Clock,
    config::Config,
    meta::{
        machine::{MetaMachine, MetaState},
        members::Members,
    },
    peers::{Peers, PortBox, alarms::Alarms, ask::Asking, counts::Counts, health::Health, liveness::Liveness},
    queues::{client::GroupClient, effects::EffectQueue, router::Router, shard::ShardMachine, spill::LocalBodies},
    raft::{cache_budget::CacheBudget, group::Group, network::Asked},
    rounds::Rounds,
};

/// The groups of one running node. The broker uses it as [`Groups`](crate::api::Groups).
pub struct Host {
    /// The id of this node.
    pub node: NodeId,
    /// The number of this incarnation.
    pub boot: u64,
    /// The node's settings.
    pub config: Config,
    /// The node's wall clock.
    pub clock: Clock,
    /// The common rhythm of periodic work.
    pub rounds: Rounds,
    /// The store of all replicas.
    pub store: Arc<dyn LogStore>,
    /// The memory of all entry caches.
    pub caches: Arc<CacheBudget>,

    /// The members and placements, as far as this node knows them.
    pub members: Arc<Members>,
    /// Set when a peer refuses this node as a removed member.
    pub expelled: AtomicBool,
    /// The links to the other nodes.
    pub peers: Arc<Peers>,
    /// Which of them are up.
    pub liveness: Arc<Liveness>,
    /// The alarms of all nodes.
    pub alarms: Alarms,
    /// The counts that nodes report to each other.
    pub counts: Arc<Counts>,
    /// The nodes' health reports: disks, clocks and replicas.
    pub health: Arc<Health>,
    /// The requests for administration between nodes.
    pub asking: Arc<Asking>,

    /// This node's copy of the metadata.
    pub meta: Arc<MetaState>,
    /// Its replica of the metadata group, once that is open.
    pub meta_group: OnceLock<Arc<Group<MetaMachine>>>,
    /// Its replicas of shard groups.
    pub shards: RwLock<BTreeMap<GroupId, Arc<Group<ShardMachine>>>>,
    /// Sends commands to the group that has their queue.
    pub router: Arc<Router>,
    /// The queues in this node's memory.
    pub local_machine: Arc<Mutex<queue::Machine>>,
    /// The bodies of their messages.
    pub local_bodies: Arc<LocalBodies>,

    /// Gives futures that outlive a call their own handle.
    this: Weak<Host>,
    /// The number of shard groups at this node's start.
    first_shards: u32,
    asked: Arc<Asked>,
    routes: Arc<Routes>,
    sessions: Arc<dyn Sessions>,
    /// The recent messages per second of this node's replicas.
    rates: Mutex<BTreeMap<GroupId, u64>>,
    local_effects: Arc<EffectQueue>,
    peer_boots: Mutex<BTreeMap<NodeId, u64>>,
    memories: Memories,
    looks: Looks,
    streams: Streams,
    /// Peers that lead groups and were told of the pace of this node's sessions since the link to them came up.
    paced: Mutex<BTreeSet<NodeId>>,
}

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Host").field("node", &self.node).finish_non_exhaustive()
    }
}

impl Host {
    /// Returns this node's client of a group.
    pub fn client(&self, group: GroupId) -> Arc<GroupClient> {
        self.router.client(group)
    }

    /// Returns the leader of a group, as far as this node knows.
    pub fn leader(&self, group: GroupId) -> Option<NodeId> {
        match group {
            GroupId::META => self.meta.known_leader(),
            group => group.local_node().or_else(|| self.client(group).known_leader()),
        }
    }

    /// Returns the replica that takes Raft's requests for a group.
    pub fn port(&self, group: GroupId) -> Option<PortBox> {
        if group == GroupId::META {
            return Some(self.meta_group.get()?.clone());
        }
        Some(self.shards.read().get(&group)?.clone())
    }

    /// Returns the number of shard groups in the cluster.
    pub fn shard_count(&self) -> u32 {
        self.members.shard_count().max(self.first_shards)
    }

    /// Returns the index of the last entry of the metadata that this node has applied.
    pub fn meta_applied(&self) -> Option<u64> {
        let group = self.meta_group.get()?;
        group.raft.metrics().borrow_watched().last_applied.map(|id| id.index)
    }

    /// Returns how long a majority of all members takes for a sync.
    pub fn sync_of_cluster(&self) -> Duration {
        self.health.sync_of_majority(self.node, &self.members.nodes().into_iter().collect())
    }

    /// Returns for how many more seconds nothing may be heard of a node before it is taken for gone; `None` when it is.
    pub fn silence_lacking(&self, node: NodeId) -> Option<u64> {
        let silent_for = if node == self.node { Duration::ZERO } else { self.liveness.silent_for(node) };
        let lacking = self.config.timers.replace_after.checked_sub(silent_for)?;
        (!lacking.is_zero()).then(|| lacking.as_secs() + 1)
    }

    /// Updates the moving averages of the groups' message rates. To be called each second.
    fn sample_rates(&self) {
        let shards: Vec<_> = self.shards.read().values().cloned().collect();
        let before = self.rates.lock().clone();
        let rates = shards.iter().map(|group| {
            (
                group.id,
                (7 * before.get(&group.id).copied().unwrap_or(0) + group.machine.lock().take_message_count()) / 8,
            )
        });
        *self.rates.lock() = rates.collect();
    }

    fn shared(&self) -> Arc<Host> {
        self.this.upgrade().expect("a host exists only inside its Arc")
    }
}
