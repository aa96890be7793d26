//! The replication of one node: its groups, its links to other nodes, and what the broker sees of both.

mod admin;
mod backup;
mod disks;
mod figures;
mod format;
mod groups;
mod growth;
mod history;
mod inspect;
mod join;
mod metadata_lease;
mod mover;
mod peer_service;
mod progress;
mod quorum;
mod reconciler;
mod recovery;
mod replaceable;
mod replicas;
mod requests;
mod resolver;
mod resources;
mod scrub;
mod stall;
mod start;
mod upgrade;
mod zones;

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use capabilities::DataFormat;
use parking_lot::Mutex;
use replication_core::{
    api::{self, AlarmKind, AppliedChange, BoxFuture, Groups, Metadata, MetadataUnavailable},
    host::Host,
    meta::machine::MetaMachine,
    metrics,
    queues::shard::ShardMachine,
    raft::group::Group,
};
use types::{GroupId, NodeId, QueueId, ShortStr};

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
    upgrade::{MemberVersion, SecretStep, UpgradeStatus},
};
use crate::cluster::{
    founding::Identity,
    majority::{LostMajority, Majorities},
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

/// The node's groups, and the state of the operations that are rare.
struct Inner {
    host: Arc<Host>,
    identity: Identity,
    founding: Arc<crate::cluster::founding::Founding>,
    /// Where this node stands, as it was told; empty: nobody has said.
    zone: ShortStr,
    majorities: Arc<Majorities>,
    backups: backup::Tasks,
    recovery: Arc<recovery::Recoverer>,
    disks: Arc<disks::DiskService>,
    /// The format to which this run has raised the data directory.
    marked_format: Mutex<DataFormat>,
    has_caught_up: AtomicBool,
    metadata_lease: metadata_lease::MetadataLease,
}

impl Replication {
    /// Returns the leader of a group, as far as this node knows.
    pub fn leader(&self, group: GroupId) -> Option<NodeId> {
        self.0.host.leader(group)
    }

    /// Hands every group that this node leads to another live voter. Waits for at most `limit` until they have taken
    /// over.
    pub async fn hand_over(&self, limit: Duration) {
        self.0.host.hand_over(limit).await;
    }

    /// Deletes the subscriptions on silent nodes whose confirmed messages only this node has. To be called when it stops.
    pub async fn cancel_silent_subscribers(&self) {
        self.0.host.cancel_silent_subscribers().await;
    }

    /// Waits up to five seconds for the groups that have not been sent all messages yet. To be called when the clients are gone.
    pub async fn finish_held_requests(&self) {
        let router = &self.0.host.router;
        let (waiting, mut clients) = (router.waiting_for(), router.clients());
        clients.retain(|group, client| waiting.contains(group) || client.holds_requests());
        let unfinished = || {
            let mut groups = router.waiting_for();
            groups.extend(clients.iter().filter(|(_, client)| client.is_waiting()).map(|(group, _)| *group));
            groups
        };
        admin::until(|| unfinished().is_empty()).await;
        for group_id in unfinished() {
            tracing::warn!(%group_id, "stopping before the group has answered, unconfirmed messages may be lost");
        }
    }

    /// Returns the name of a member.
    pub fn name_of(&self, node: NodeId) -> Option<String> {
        self.0.host.members.get(node).map(|member| member.name.to_string())
    }

    /// Returns the groups of which this node knows no leader. The node is not ready while there are any. Groups
    /// that are being created, or are retired, and those of one replica, do not count.
    pub fn leaderless(&self) -> Vec<GroupId> {
        let mut groups: Vec<GroupId> = Vec::new();
        if self.0.host.meta.known_leader().is_none() {
            groups.push(GroupId::META);
        }
        groups.extend(
            self.shards().into_iter().filter(|group| !self.0.is_optional(*group) && self.leader(*group).is_none()),
        );
        groups
    }

    /// Waits until this node has finished the change of its metadata that is under way, but no longer than `limit`.
    pub async fn await_metadata_change(&self, limit: Duration) {
        self.0.host.meta.busy().await_own(limit).await;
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
        self.0.host.liveness.is_up(node)
    }

    /// Waits until the cluster is set up and this node has applied the metadata as far as its leader had when it last
    /// reported. A client that is let in earlier would not find queues that exist.
    pub async fn caught_up(&self) {
        self.levels_known().await;
        self.format_served().await;
        loop {
            if !self.0.recovery.is_ordered() && !self.0.is_behind() && self.0.host.meta.read().is_bootstrapped() {
                self.0.has_caught_up.store(true, Ordering::Relaxed);
                return;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Returns whether [`Replication::caught_up`] has completed.
    pub fn has_caught_up(&self) -> bool {
        self.0.has_caught_up.load(Ordering::Relaxed)
    }

    /// Raises or clears an alarm of this node, and tells all nodes.
    pub fn set_local_alarm(&self, kind: AlarmKind, stands: bool) {
        self.0.host.alarms.set_local(kind, stands);
    }

    /// Returns the alarms that stand on this node and on those that it can reach.
    pub fn alarms(&self) -> Vec<(NodeId, AlarmKind)> {
        self.0.host.alarms.standing()
    }

    /// Updates the gauge of the groups that this node leads.
    pub fn refresh_metrics(&self) {
        let led = self.0.host.shards.read().values().filter(|group| group.is_leader()).count();
        metrics::groups_led(u32::try_from(led).unwrap_or(u32::MAX));
    }
}

impl Replication {
    /// Returns the groups of which this node has a replica.
    #[expect(clippy::type_complexity, reason = "one of a kind, and many of another")]
    pub(crate) fn groups(&self) -> (Option<Arc<Group<MetaMachine>>>, Vec<Arc<Group<ShardMachine>>>) {
        (self.0.host.meta_group.get().cloned(), self.0.host.shards.read().values().cloned().collect())
    }
}

impl Inner {
    /// Returns whether the cluster is ready without this group.
    fn is_optional(&self, group: GroupId) -> bool {
        self.host.members.is_optional(group) || self.host.meta.read().is_retired(group)
    }

    /// Returns whether this node lacks metadata that its leader had applied when it last reported.
    fn is_behind(&self) -> bool {
        self.host.meta.known_leader().is_none_or(|leader| {
            let theirs = self.host.meta.spread_of(leader);
            leader != self.identity.node && theirs.is_none_or(|index| self.host.meta_applied() < Some(index))
        })
    }
}

impl Metadata for Replication {
    fn pauses(&self) -> u32 {
        self.0.host.health.pauses.count()
    }

    fn has_lease(&self) -> bool {
        self.0.has_metadata_lease()
    }

    fn change(&self, command: metadata::Command) -> BoxFuture<Result<AppliedChange, MetadataUnavailable>> {
        let meta = &self.0.host.meta;
        let bytes = || proto::metadata::encode_command(&command).len();
        if can_add_without_bound(&command) && !self.0.host.alarms.allowance.take_for_metadata(bytes) {
            let reply = metadata::Reply::Refused(metadata::Refusal::LimitReached(metadata::LimitReached::Disk));
            return Box::pin(async { Ok(AppliedChange { reply, spread: Box::pin(async {}) }) });
        }
        let first = match &command {
            metadata::Command::DeclareQueue(declare) if declare.replicas.is_some() => {
                self.0.host.members.record_command().map(metadata::Command::Cluster)
            }
            _ => None,
        };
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
        self.0.host.meta.read()
    }

    fn member_without(&self, format: DataFormat) -> Option<String> {
        self.0.member_without(format)
    }
}

/// Returns whether clients could fill a disk with commands of this kind.
fn can_add_without_bound(command: &metadata::Command) -> bool {
    use metadata::Command::{Attributed, Bind, DeclareExchange, DeclareQueue, PutParameter, PutPolicy, Rebind};
    match command {
        Attributed(_, command) => can_add_without_bound(command),
        Rebind(commands) => commands.iter().any(can_add_without_bound),
        Bind(_) | DeclareExchange(_) | DeclareQueue(_) | PutParameter(_) | PutPolicy(_) => true,
        _ => false,
    }
}

impl api::Counts for Replication {
    fn report(&self, topic: u8, gauges: &BTreeMap<Bytes, u64>) {
        self.0.host.counts.report(topic, gauges);
    }

    fn reports_of_peers(&self, topic: u8) -> Vec<(Bytes, u64)> {
        self.0.host.counts.reports_of_peers(topic)
    }

    fn add(&self, name: &[u8], by: i64) {
        self.0.host.counts.add(name, by);
    }

    fn total(&self, name: &[u8]) -> u64 {
        self.0.host.counts.total(name)
    }
}

/// Figures of single queues.
impl Replication {
    /// Calls `visit` with the figures of each queue of which this node has a replica, and of those in its memory. The
    /// groups go on meanwhile: their machines are locked for some hundred queues at a time.
    pub fn visit_queues(&self, visit: &mut dyn FnMut(GroupId, QueueId, &queue::QueueStats)) {
        visit_all(GroupId::local(self.0.identity.node), || self.0.host.local_machine.lock(), |machine| machine, visit);
        let shards: Vec<_> = self.0.host.shards.read().values().cloned().collect();
        for shard in shards {
            visit_all(shard.id, || shard.machine.lock(), |machine| machine.queues(), visit);
        }
    }

    /// Returns the figures of a queue, such as its ready and held messages; `None` when this node has no replica of it.
    pub fn queue_stats(&self, group: GroupId, queue: QueueId) -> Option<queue::QueueStats> {
        if group == GroupId::local(self.0.identity.node) {
            return self.0.host.local_machine.lock().stats(queue);
        }
        let group = self.0.host.shards.read().get(&group).cloned()?;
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
