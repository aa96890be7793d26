//! The replication of one node: its groups, its links to other nodes, and what the broker sees of both.

mod admin;
mod backup;
mod disks;
mod figures;
mod format;
mod growth;
mod history;
mod inspect;
mod join;
mod leadership;
mod links;
mod looks;
mod memories;
mod mover;
mod pacing;
mod peer_service;
mod progress;
mod quorum;
mod reconciler;
mod recovery;
mod released;
mod replaceable;
mod replicas;
mod requests;
mod resolver;
mod resources;
mod routes;
mod scrub;
mod stall;
mod start;
mod stored;
mod streams;
mod subscribers;
mod upgrade;
mod zones;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64},
    },
    time::Duration,
};

use bytes::Bytes;
use capabilities::{Capability, DataFormat, Requirement};
use parking_lot::{Mutex, RwLock};
use queue::Command;
use types::{Blob, ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SessionId, ShortStr};

pub use self::{
    admin::{ClusterError, ClusterStatus, GroupStatus, NodeStatus},
    backup::{Backup, BackupError},
    disks::{DiskReport, Disks, IncompleteReplicas, LostMessages},
    figures::LogFigures,
    growth::MoveTarget,
    inspect::ReplicaView,
    join::{Joined, StartError},
    progress::StuckReplicas,
    quorum::CriticalGroup,
    recovery::{GroupRecovery, RecoveryPlan},
    replicas::ReplicaState,
    resources::{Amount, LimitBytes, ResourceLimits, Resources},
    scrub::{ScrubProgress, ScrubStatus},
    upgrade::{MemberVersion, UpgradeStatus},
};
use self::{
    looks::{Looks, Request},
    memories::Memories,
    routes::Routes,
};
use crate::{
    api::{
        self, AlarmKind, AppliedChange, BoxFuture, Groups, Metadata, MetadataUnavailable, Pace, Sessions,
        StoredEntries, StreamBatches, StreamPage,
    },
    clock::Clock,
    cluster::{
        founding::Identity,
        majority::{LostMajority, Majorities},
    },
    config::Config,
    meta::{
        machine::{MetaMachine, MetaState},
        members::Members,
    },
    metrics,
    peers::{Peers, alarms::Alarms, ask::Asking, counts::Counts, health::Health, liveness::Liveness},
    queues::{
        chores::system_chunk, client::GroupClient, effects::EffectQueue, router::Router, shard::ShardMachine,
        timeout_cache::TimeoutCache,
    },
    raft::{cache_budget::CacheBudget, group::Group, network::Asked},
    rounds::Rounds,
};

/// So many queues are looked at while their machine does nothing else: some ten microseconds.
const VISITED_AT_ONCE: usize = 256;

/// The replication of one running node. Clones share it.
///
/// The broker uses it through the traits [`Groups`], [`Metadata`], [`Counts`](api::Counts) and [`PeerAsk`](api::PeerAsk). Its own
/// methods are for the node that runs it, and for administration.
#[derive(Clone)]
pub struct Replication(Arc<Inner>);

impl std::fmt::Debug for Replication {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replication").field("node", &self.0.identity.node).finish_non_exhaustive()
    }
}

struct Inner {
    config: Config,
    /// Where this node stands, as it was told; empty: nobody has said.
    zone: ShortStr,
    identity: Identity,
    members: Arc<Members>,
    /// Whether a peer has said that this node is no longer a member.
    expelled: AtomicBool,
    boot: u64,
    clock: Clock,
    peers: Arc<Peers>,
    asked: Arc<Asked>,
    liveness: Arc<Liveness>,
    alarms: Alarms,
    counts: Arc<Counts>,
    health: Arc<Health>,
    majorities: Arc<Majorities>,
    asking: Arc<Asking>,
    routes: Arc<Routes>,
    sessions: Arc<dyn Sessions>,
    store: Arc<dyn storage::LogStore>,
    meta: Arc<MetaState>,
    meta_group: OnceLock<Arc<Group<MetaMachine>>>,
    shards: RwLock<BTreeMap<GroupId, Arc<Group<ShardMachine>>>>,
    router: Arc<Router>,
    /// The recent messages per second of this node's replicas.
    rates: Mutex<BTreeMap<GroupId, u64>>,
    local_machine: Arc<Mutex<queue::Machine>>,
    local_timeouts: Arc<Mutex<TimeoutCache>>,
    local_effects: Arc<EffectQueue>,
    local_bodies: Arc<crate::queues::spill::LocalBodies>,
    leaders: Mutex<BTreeMap<GroupId, (NodeId, u64)>>,
    peer_boots: Mutex<BTreeMap<NodeId, u64>>,
    memories: Memories,
    forwarded: AtomicU64,
    looks: Looks,
    backups: backup::Tasks,
    recovery: recovery::State,
    streams: streams::Streams,
    scrubber: scrub::Scrubber,
    /// The format to which this run has raised the data directory.
    marked_format: Mutex<DataFormat>,
    caches: Arc<CacheBudget>,
    rounds: Rounds,
    /// Peers that lead groups and were told of the pace of this node's sessions since the link to them came up.
    paced: Mutex<BTreeSet<NodeId>>,
}

impl Replication {
    /// Returns the leader of a group, as far as this node knows.
    pub fn leader(&self, group: GroupId) -> Option<NodeId> {
        match group {
            GroupId::META => self.0.meta.known_leader(),
            group => group.local_node().or_else(|| self.0.client(group).known_leader()),
        }
    }

    /// Waits up to five seconds for the groups that have not been sent all messages yet. To be called when the clients are gone.
    pub async fn finish_held_requests(&self) {
        let mut clients = self.0.router.clients();
        clients.retain(|_, client| client.holds_requests());
        self.0.until(|_| !clients.values().any(|client| client.is_waiting())).await;
        for (group_id, _) in clients.iter().filter(|(_, client)| client.is_waiting()) {
            tracing::warn!(%group_id, "stopping before the group has answered, unconfirmed messages may be lost");
        }
    }

    /// Returns the name of a member.
    pub fn name_of(&self, node: NodeId) -> Option<String> {
        self.0.members.get(node).map(|member| member.name.to_string())
    }

    /// Returns the groups of which this node knows no leader. The node is not ready while there are any. Groups
    /// that are being created, or are retired, and those of one replica, do not count.
    pub fn leaderless(&self) -> Vec<GroupId> {
        let mut groups: Vec<GroupId> = Vec::new();
        if self.0.meta.known_leader().is_none() {
            groups.push(GroupId::META);
        }
        groups.extend(
            self.shards().into_iter().filter(|group| !self.0.is_optional(*group) && self.leader(*group).is_none()),
        );
        groups
    }

    /// Returns the groups that have lost the majority of their voters, as this node sees it; `None` when there are
    /// none.
    pub fn lost_majority(&self) -> Option<LostMajority> {
        self.0.majorities.lost()
    }

    /// Returns the id of this node.
    pub fn node(&self) -> NodeId {
        self.0.identity.node
    }

    /// Returns whether this node's link to another node is up.
    pub fn is_live(&self, node: NodeId) -> bool {
        self.0.liveness.is_up(node)
    }

    /// Waits until the cluster is set up and this node has applied the metadata as far as its leader had when it last
    /// reported. A client that is let in earlier would not find queues that exist.
    pub async fn caught_up(&self) {
        self.levels_known().await;
        loop {
            if !self.0.recovery.is_ordered() && !self.0.is_behind() && self.0.meta.read().is_bootstrapped() {
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Raises or clears an alarm of this node, and tells all nodes.
    pub fn set_local_alarm(&self, kind: AlarmKind, stands: bool) {
        self.0.alarms.set_local(kind, stands);
    }

    /// Returns the alarms that stand on this node and on those that it can reach.
    pub fn alarms(&self) -> Vec<(NodeId, AlarmKind)> {
        self.0.alarms.standing()
    }

    /// Updates the gauge of the groups that this node leads.
    pub fn refresh_metrics(&self) {
        let led = self.0.shards.read().values().filter(|group| group.is_leader()).count();
        metrics::groups_led(u32::try_from(led).unwrap_or(u32::MAX));
    }
}

impl Replication {
    /// Returns the groups of which this node has a replica.
    #[expect(clippy::type_complexity, reason = "one of a kind, and many of another")]
    pub(crate) fn groups(&self) -> (Option<Arc<Group<MetaMachine>>>, Vec<Arc<Group<ShardMachine>>>) {
        (self.0.meta_group.get().cloned(), self.0.shards.read().values().cloned().collect())
    }
}

impl Inner {
    fn client(&self, group: GroupId) -> Arc<GroupClient> {
        self.router.client(group)
    }

    /// Returns whether the cluster is ready without this group.
    fn is_optional(&self, group: GroupId) -> bool {
        self.members.is_optional(group) || self.meta.read().is_retired(group)
    }

    /// Returns whether this node lacks metadata that its leader had applied when it last reported.
    fn is_behind(&self) -> bool {
        self.meta.known_leader().is_none_or(|leader| {
            let theirs = self.meta.spread_of(leader);
            leader != self.identity.node && theirs.is_none_or(|index| self.meta_applied() < Some(index))
        })
    }

    fn meta_applied(&self) -> Option<u64> {
        use openraft::async_runtime::WatchReceiver;
        let group = self.meta_group.get()?;
        group.raft.metrics().borrow_watched().last_applied.map(|id| id.index)
    }
}

#[deny(clippy::missing_trait_methods)]
impl Groups for Replication {
    fn submit(&self, group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, blob: Blob) {
        let is_silent = self.0.is_silent_memory(group);
        if is_silent && let Some(replies) = self.0.abandon_subscribers(group, &commands) {
            return self.0.sessions.replied(session, group, token, replies);
        }
        let looked = if blob.slot_count() > 0 {
            Err(Request { group, session, token, commands })
        } else {
            self.0.look(Request { group, session, token, commands })
        };
        if let Err(Request { commands, .. }) = looked {
            self.0.router.submit(group, session, token, commands, blob);
        }
        if is_silent || group.local_node().is_some_and(|node| !self.is_node_up(node)) {
            self.0.memories.look();
        }
    }

    fn submit_acks(
        &self,
        group: GroupId,
        session: SessionId,
        token: u64,
        commands: Vec<Command>,
        order: api::AckOrder,
    ) {
        if group.local_node().is_some() {
            self.submit(group, session, token, commands, Blob::default());
        } else {
            self.0.router.submit_acks(group, session, token, commands, order);
        }
    }

    fn is_leader(&self, group: GroupId) -> bool {
        self.0.shards.read().get(&group).is_some_and(|group| group.is_leader())
    }

    fn is_preferred_leader(&self, group: GroupId) -> bool {
        self.is_leader(group) && self.0.members.preferred(group) == Some(self.0.identity.node)
    }

    fn group_of(&self, address: GroupId, queue: QueueId) -> GroupId {
        self.0.router.group_of(address, queue)
    }

    fn submit_as_leader(&self, group: GroupId, term: u64, session: SessionId, token: u64, command: Command) {
        if group.local_node().is_some() {
            self.submit(group, session, token, vec![command], Blob::default());
        } else if let Some(group) = self.0.shards.read().get(&group) {
            group.batcher.push_in_term(term, system_chunk(vec![command]));
        }
    }

    fn is_available(&self, group: GroupId) -> bool {
        self.0.members.has_majority(group, |node| self.is_node_up(node))
    }

    fn message_rate(&self, group: GroupId) -> Option<u64> {
        self.0.rates.lock().get(&group).copied()
    }

    fn leader_name(&self, group: GroupId) -> Option<String> {
        self.leader(group).map(|node| self.0.members.name(node))
    }

    fn replica_names(&self, group: GroupId) -> Vec<String> {
        let voters = self.0.members.cluster().placements.remove(&group).map(|placement| placement.voters);
        voters.into_iter().flatten().chain(group.local_node()).map(|node| self.0.members.name(node)).collect()
    }

    fn shards(&self) -> Vec<GroupId> {
        (1..=self.0.shard_count()).map(GroupId).collect()
    }

    fn read_stream(&self, group: GroupId, queue: QueueId, start: queue::StreamStart) -> BoxFuture<StreamPage> {
        let batches = Arc::clone(&self.0).read_stream(group, (queue, start));
        Box::pin(async { batches.await.page })
    }

    fn read_stream_or_gap(&self, group: GroupId, queue: QueueId, start: queue::StreamStart) -> BoxFuture<StreamPage> {
        let inner = Arc::clone(&self.0);
        Box::pin(async move { inner.read_stream_or_gap(group, (queue, start)).await.page })
    }

    fn read_stream_batches(
        &self,
        group: GroupId,
        queue: QueueId,
        start: queue::StreamStart,
    ) -> BoxFuture<StreamBatches> {
        Box::pin(Arc::clone(&self.0).read_stream(group, (queue, start)))
    }

    fn ask_stream(
        &self,
        group: GroupId,
        queue: QueueId,
        question: queue::StreamQuestion,
    ) -> BoxFuture<queue::StreamFacts> {
        Box::pin(Arc::clone(&self.0).ask_stream(group, queue, question))
    }

    fn query_stream(&self, group: GroupId, stream: QueueId, query: stream::Query) -> BoxFuture<stream::Answer> {
        Box::pin(Arc::clone(&self.0).query_stream(group, stream, query))
    }

    fn local_stream_state(&self, group: GroupId, stream: QueueId) -> Option<stream::StreamState> {
        let group = self.group_of(group, stream);
        let group = self.0.shards.read().get(&group).cloned()?;
        let machine = group.machine.lock();
        machine.queues().stream_state(stream)
    }

    fn stored_entries(&self, group: GroupId, from: u64) -> BoxFuture<Result<StoredEntries, String>> {
        self.read_stored(group, from)
    }

    fn replica_count(&self, group: GroupId) -> Option<usize> {
        self.0.members.replica_count(group)
    }

    fn label_job(&self, group: GroupId, queue: QueueId) -> BoxFuture<Option<(queue::LabelJob, crate::Answer)>> {
        let pending = if group == GroupId::local(self.0.identity.node) {
            self.0.local_effects.label_job(&self.0.local_machine.lock(), queue)
        } else {
            let shard = self.0.shards.read().get(&group).cloned();
            shard.and_then(|shard| shard.machine.lock().label_job(queue))
        };
        Box::pin(async move {
            let (job, records) = pending?;
            Some((job, records.await.ok()?))
        })
    }

    fn member_ids(&self) -> Vec<NodeId> {
        self.0.members.nodes()
    }

    fn has_peers(&self) -> bool {
        self.0.members.nodes().len() > 1
    }

    fn is_node_up(&self, node: NodeId) -> bool {
        node == self.0.identity.node || self.0.liveness.is_up(node)
    }

    fn pace(&self, group: GroupId, consumer: ConsumerKey, queue: QueueId, pace: Pace) {
        self.0.pace(self.group_of(group, queue), consumer, queue, pace);
    }

    fn active_consumer(&self, group: GroupId, queue: QueueId) -> Option<ConsumerKey> {
        self.read_replica(self.group_of(group, queue), |machine| {
            machine.consumers(queue).find(|there| there.active).map(|there| there.key)
        })
    }

    fn stored_bytes(&self, group: GroupId, after: Option<QueueId>) -> Vec<(QueueId, u64)> {
        /// The number of queues for which the machine is locked at once.
        const PAGE: usize = 1024;
        let page = self.read_replica(group, |machine| {
            Some(machine.queues_after(after).take(PAGE).map(|queue| (queue, machine.stored_bytes(queue))).collect())
        });
        page.unwrap_or_default()
    }

    fn head_arrival(&self, group: GroupId, queue: QueueId) -> Option<types::Timestamp> {
        self.read_replica(group, |machine| machine.head_arrival(queue))
    }

    fn head_message(&self, group: GroupId, queue: QueueId) -> Option<MessageRef> {
        self.read_replica(group, |machine| machine.head_message(queue))
    }

    fn read_message(&self, group: GroupId, message: MessageRef) -> BoxFuture<Option<Bytes>> {
        self.read_record(group, message)
    }

    fn backlog_of_pollers(&self, group: GroupId, queue: QueueId, within: Duration) -> Option<u64> {
        let now = crate::clock::now();
        self.read_replica(self.group_of(group, queue), |machine| {
            let age = Duration::from_millis(now.0.saturating_sub(machine.polled_at(queue)?.0));
            (age <= within).then_some(machine.stats(queue)?.ready)
        })
    }

    fn backlog_of_consumers(&self, group: GroupId, queue: QueueId) -> Option<u64> {
        self.read_replica(self.group_of(group, queue), |machine| {
            machine.consumers(queue).find(|there| there.active && there.options.priority >= 0)?;
            Some(machine.stats(queue)?.ready)
        })
    }
}

impl Replication {
    fn read_replica<T>(&self, group: GroupId, read: impl FnOnce(&queue::Machine) -> Option<T>) -> Option<T> {
        if group == GroupId::local(self.0.identity.node) {
            return read(&self.0.local_machine.lock());
        }
        let group = self.0.shards.read().get(&group).cloned()?;
        let machine = group.machine.lock();
        read(machine.queues())
    }
}

impl Metadata for Replication {
    fn change(&self, command: metadata::Command) -> BoxFuture<Result<AppliedChange, MetadataUnavailable>> {
        let meta = &self.0.meta;
        let first = self.0.switch_due_before(&command).or_else(|| match &command {
            metadata::Command::DeclareQueue(declare) if declare.replicas.is_some() => {
                self.0.members.record_command().map(metadata::Command::Cluster)
            }
            _ => None,
        });
        let first = first.map(|first| meta.change(&first));
        let change = meta.change(&command);
        Box::pin(async move {
            if let Some(first) = first {
                // The command's own answer tells whether it came after that.
                first.await.ok();
            }
            change.await
        })
    }

    fn read(&self) -> parking_lot::RwLockReadGuard<'_, metadata::Machine> {
        self.0.meta.read()
    }

    fn member_without(&self, requirement: Requirement) -> Option<String> {
        self.0.member_without(requirement)
    }

    fn without_look_around(&self) -> Option<String> {
        self.member_without(Capability::LookAround.requirement())
    }

    fn without_argon2id(&self) -> Option<String> {
        self.member_without(Capability::Argon2id.requirement())
    }

    fn without_senders(&self) -> Option<String> {
        self.member_without(Capability::Senders.requirement())
    }

    fn without_stream_format(&self) -> Option<String> {
        self.member_without(Capability::StreamMachine.requirement())
    }

    fn without_format_4(&self) -> Option<String> {
        self.member_without(Capability::LostMessages.requirement())
    }
}

impl api::Counts for Replication {
    fn report(&self, topic: u8, gauges: &BTreeMap<Bytes, u64>) {
        self.0.counts.report(topic, gauges);
    }

    fn reports_of_peers(&self, topic: u8) -> Vec<(Bytes, u64)> {
        self.0.counts.reports_of_peers(topic)
    }

    fn add(&self, name: &[u8], by: i64) {
        self.0.counts.add(name, by);
    }

    fn total(&self, name: &[u8]) -> u64 {
        self.0.counts.total(name)
    }
}

/// Figures of single queues.
impl Replication {
    /// Calls `visit` with the figures of each queue of which this node has a replica, and of those in its memory. The
    /// groups go on meanwhile: their machines are locked for some hundred queues at a time.
    pub fn visit_queues(&self, visit: &mut dyn FnMut(GroupId, QueueId, &queue::QueueStats)) {
        visit_all(GroupId::local(self.0.identity.node), || self.0.local_machine.lock(), |machine| machine, visit);
        let shards: Vec<_> = self.0.shards.read().values().cloned().collect();
        for shard in shards {
            visit_all(shard.id, || shard.machine.lock(), |machine| machine.queues(), visit);
        }
    }

    /// Returns the figures of a queue, such as its ready and held messages; `None` when this node has no replica of it.
    pub fn queue_stats(&self, group: GroupId, queue: QueueId) -> Option<queue::QueueStats> {
        if group == GroupId::local(self.0.identity.node) {
            return self.0.local_machine.lock().stats(queue);
        }
        let group = self.0.shards.read().get(&group).cloned()?;
        let machine = group.machine.lock();
        machine.queues().stats(queue)
    }
}

/// Visits all queues of a machine, which is locked anew after each [`VISITED_AT_ONCE`] of them.
fn visit_all<M, G: std::ops::Deref<Target = M>>(
    group: GroupId,
    lock: impl Fn() -> G,
    queues: impl Fn(&M) -> &queue::Machine,
    visit: &mut dyn FnMut(GroupId, QueueId, &queue::QueueStats),
) {
    let mut last = None;
    loop {
        let guard = lock();
        let machine = queues(&guard);
        let before = last;
        for queue in machine.queues_after(before).take(VISITED_AT_ONCE) {
            last = Some(queue);
            if let Some(stats) = machine.stats(queue) {
                visit(group, queue, &stats);
            }
        }
        if last == before {
            return;
        }
    }
}
