//! The running node, as the HTTP server sees it.

pub(crate) mod document;
mod drained;

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Instant,
};

use metadata::{MemberState, Replicas};
use queue::QueueStats;
use replication::{
    ClusterError, CriticalGroup, LogFigures, LostMajority, Metadata, OwnState, ReplicaState, Replication,
    ResourceLimits, Resources, Secrets, Strangers, StuckReplicas,
};
use serde_json::Value;
use types::{GroupId, NodeId, QueueId};

use crate::{
    peers,
    view::{
        AlarmView, BoxFuture, ClusterOrder, ClusterView, Control, EventsQuestion, GroupView, Health, LocalProcess,
        LocalReplicas, LoginsOf, LostMajorityView, NodeView, OrderError, Peers, ProcessView, ProductView, QueueView,
        ReplicaView, StatisticsQuestion, StoredQuestion, Topology, Trouble, question::ClientsQuestion,
    },
};

/// The running node.
pub struct Node {
    /// Its replication.
    pub replication: Replication,
    /// Its memory and disk.
    pub resources: Arc<Resources>,
    /// The names and the version that it shows to clients.
    pub product: ProductView,
    /// Its process.
    pub process: Process,
    /// Whether AMQP clients can connect.
    pub is_serving: Arc<AtomicBool>,
    /// Brings the gauges of the node's store up to date.
    pub refresh_store_metrics: Box<dyn Fn() + Send + Sync>,
    /// Returns the format of the data directory.
    pub data_format: Box<dyn Fn() -> u32 + Send + Sync>,
    /// Returns what is wrong with its files of certificates and secrets.
    pub troubles: Box<dyn Fn() -> Vec<Trouble> + Send + Sync>,
}

/// The facts about the node's process that do not change while it runs.
#[derive(Clone, Debug)]
pub struct Process {
    /// When the process started.
    pub started: Instant,
    /// Path of the data directory.
    pub data_dir: String,
    /// The protocols that the node listens for (`amqp`, `http`, `clustering`), and at which addresses.
    pub listeners: Vec<(&'static str, SocketAddr)>,
    /// The protocols that the AMQP listeners serve besides AMQP 0-9-1: `amqp10` and `websocket`.
    pub other_amqp_protocols: Vec<&'static str>,
    /// Set if the listeners of other protocols than AMQP also serve WebSocket, where the protocol has it.
    pub has_websocket: bool,
    /// Set if the `clustering` listener accepts only its own CA's certificates.
    pub requires_peer_tls: bool,
    /// Why the data with which it has started may be outdated.
    pub outdated: Option<String>,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Node").field("replication", &self.replication).finish_non_exhaustive()
    }
}

impl Node {
    fn name(&self, node: NodeId) -> String {
        self.replication.name_of(node).unwrap_or_else(|| node.to_string())
    }

    fn names(&self, nodes: &[NodeId]) -> Vec<String> {
        nodes.iter().map(|node| self.name(*node)).collect()
    }

    /// Returns the lost majorities that concern the health of the cluster. A group of one replica is expected to stop with
    /// its node, and must not fail the probes of the others.
    fn lost_of_replicated(&self) -> Option<LostMajority> {
        let mut lost = self.replication.lost_majority()?;
        let machine = self.replication.read();
        lost.groups.retain(|group| machine.cluster().size_of(*group) != Replicas::ONE);
        lost.of = lost.of.saturating_sub(
            machine.cluster().groups_of(Replicas::ONE).filter(|group| !machine.is_retired(*group)).count(),
        );
        (!lost.groups.is_empty()).then_some(lost)
    }

    /// Returns the members that are down because a handshake fails, each with the reason.
    fn refusals(&self) -> impl Iterator<Item = (String, String)> {
        let away = self.replication.cluster_status().nodes.into_iter().filter(|node| !node.live);
        away.filter_map(|node| {
            let too_old = self.replication.too_old(node.node).map(str::to_owned);
            Some((node.name, too_old.or_else(|| self.replication.refusal(&node.address))?))
        })
    }

    /// Without whom some groups have no leader.
    fn waits_for(&self) -> Option<String> {
        let nodes = self.replication.cluster_status().nodes;
        let away: Vec<String> = nodes.into_iter().filter(|node| !node.live).map(|node| node.name).collect();
        (!away.is_empty()).then(|| format!("waiting for other nodes: {}", away.join(", ")))
    }
}

impl Health for Node {
    fn unserved_format(&self) -> Option<String> {
        self.replication.unserved_format()
    }

    fn outdated(&self) -> Option<String> {
        let is_alone = || self.replication.leader(GroupId::META).is_none() && !self.replication.has_caught_up();
        self.process.outdated.clone().filter(|_| is_alone())
    }

    fn readiness(&self) -> Result<(), Vec<String>> {
        let mut reasons = Vec::new();
        match self.replication.own_state() {
            OwnState::Gone => reasons.push("this node is no longer a member of the cluster".to_owned()),
            OwnState::Member(MemberState::Draining) => reasons.push("this node is drained".to_owned()),
            OwnState::Member(MemberState::Leaving) => reasons.push("this node is leaving the cluster".to_owned()),
            OwnState::Member(MemberState::Joining | MemberState::Up) => {}
        }
        if !self.is_serving.load(Ordering::Relaxed) {
            reasons.push("this node does not accept clients at the moment".to_owned());
        }
        if !self.replication.read().is_bootstrapped() {
            reasons.push("the cluster is not set up yet".to_owned());
        }
        let lost = self.lost_of_replicated().unwrap_or_default();
        if lost.is_most() {
            reasons.push(lost.to_string());
        }
        reasons.extend(self.outdated());
        reasons.extend(self.unserved_format());
        let behind: Vec<String> = self.replication.left_behind_in().iter().map(GroupId::to_string).collect();
        if !behind.is_empty() {
            reasons
                .push(format!("replicas on this node are behind and make no progress: groups {}", behind.join(", ")));
        }
        // Groups that nobody can lead would keep each node that starts out of service.
        let leaderless = self.replication.leaderless().into_iter().filter(|group| !lost.groups.contains(group));
        let leaderless: Vec<String> = leaderless.map(|group| group.to_string()).collect();
        if !leaderless.is_empty() {
            reasons.push(format!("groups without a known leader: {}", leaderless.join(", ")));
            reasons.extend(self.waits_for());
        }
        if self.replication.claim().is_some_and(|claim| claim.stops_service) {
            reasons.push("another cluster dials this node as its member: see `quorate ctl status`".to_owned());
        }
        if !reasons.is_empty() {
            reasons.extend(self.refusals().map(|(node, reason)| format!("cannot connect to node {node}: {reason}")));
        }
        if reasons.is_empty() { Ok(()) } else { Err(reasons) }
    }

    fn startup(&self) -> Result<(), Vec<String>> {
        match self.replication.own_state() {
            OwnState::Gone => Err(vec!["this node is no longer a member of the cluster".to_owned()]),
            OwnState::Member(MemberState::Joining) => {
                Err(vec!["this node is joining the cluster and copying the metadata".to_owned()])
            }
            OwnState::Member(MemberState::Up | MemberState::Draining | MemberState::Leaving) => Ok(()),
        }
    }

    fn lost_majority(&self) -> Option<LostMajorityView> {
        self.lost_of_replicated().map(|lost| LostMajorityView {
            refused: lost.refused(),
            groups: lost.groups.iter().map(|group| group.0).collect(),
            missing: lost.missing,
        })
    }

    fn alarms(&self) -> Vec<String> {
        let alarms = self.replication.alarms().into_iter();
        let alarms = alarms.map(|(node, kind)| format!("{} alarm on node {}", kind.as_str(), self.name(node)));
        let stuck = self.stuck_replicas().into_iter().map(|stuck| stuck.to_string());
        let incomplete = self.replication.incomplete_replicas().into_iter().map(|replicas| replicas.to_string());
        alarms.chain(self.lost_of_replicated().map(|lost| lost.to_string())).chain(stuck).chain(incomplete).collect()
    }

    fn standing_alarms(&self) -> Vec<AlarmView> {
        let alarms = self.replication.alarms().into_iter();
        alarms.map(|(node, kind)| AlarmView { node: self.name(node), resource: kind.as_str() }).collect()
    }

    fn stuck_replicas(&self) -> Vec<StuckReplicas> {
        self.replication.stuck_replicas()
    }

    fn critical_groups(&self) -> BoxFuture<Vec<CriticalGroup>> {
        let replication = self.replication.clone();
        Box::pin(async move { replication.critical_groups().await })
    }
}

impl Topology for Node {
    fn node_id(&self) -> u64 {
        self.replication.node().0
    }

    fn cluster_id(&self) -> String {
        hex::encode(self.replication.cluster_id())
    }

    fn cluster(&self) -> ClusterView {
        let status = self.replication.cluster_status();
        // Who led a group when its majority was lost leads nothing now.
        let lost = self.replication.lost_majority().unwrap_or_default().groups;
        let is_led = |group: &GroupId| !lost.contains(group);
        let nodes = status.nodes.into_iter().map(|node| NodeView {
            id: node.node.0,
            name: node.name,
            address: node.address,
            live: node.live,
            state: node.state.as_str(),
            replicas: node.replicas,
            leads: node.leads.iter().filter(|group| is_led(group)).map(|group| group.0).collect(),
        });
        let groups = status.groups.into_iter().map(|group| GroupView {
            id: group.group.0,
            leader: group.leader.filter(|_| is_led(&group.group)).map(|node| self.name(node)),
            members: self.names(&group.members),
            wanted: self.names(&group.wanted),
        });
        let (nodes, groups) = (nodes.collect(), groups.collect());
        let waits_for = if self.replication.leaderless().is_empty() { None } else { self.waits_for() };
        let waiting: Vec<String> = waits_for.into_iter().chain(status.waiting).collect();
        let waiting = (!waiting.is_empty()).then(|| waiting.join("; "));
        ClusterView { node: self.name(self.replication.node()), nodes, groups, waiting }
    }

    fn zones(&self) -> BTreeMap<u64, String> {
        self.replication.zones().into_iter().map(|(node, zone)| (node.0, zone)).collect()
    }

    fn queue(&self, vhost: &str, name: &str) -> Option<QueueView> {
        let group = self.replication.read().queue(vhost.as_bytes(), name.as_bytes())?.group;
        let members = match group.local_node() {
            Some(node) => vec![node],
            None => self.replication.status().into_iter().find(|status| status.group == group)?.members,
        };
        Some(QueueView {
            name: name.to_owned(),
            vhost: vhost.to_owned(),
            group: group.0,
            leader: self.replication.leader(group).map(|node| self.name(node)),
            members: self.names(&members),
        })
    }
}

impl LocalReplicas for Node {
    fn replicas(&self) -> BoxFuture<Vec<ReplicaView>> {
        let replication = self.replication.clone();
        Box::pin(async move {
            let states = tokio::task::spawn_blocking(move || replication.replicas()).await.unwrap_or_default();
            let view = |state: ReplicaState| ReplicaView {
                group: state.group.0,
                applied: state.applied,
                digest: format!("{:016x}", state.digest),
            };
            states.into_iter().map(view).collect()
        })
    }

    fn queue_stats(&self, group: GroupId, queue: QueueId) -> Option<QueueStats> {
        self.replication.queue_stats(group, queue)
    }

    fn queue_memory(&self, group: GroupId, queue: QueueId) -> Option<u64> {
        self.replication.queue_memory(group, queue)
    }

    fn visit_queues(&self, visit: &mut dyn FnMut(GroupId, QueueId, &QueueStats)) {
        self.replication.visit_queues(visit);
    }

    fn log_figures(&self) -> Vec<LogFigures> {
        self.replication.log_figures()
    }
}

impl LocalProcess for Node {
    fn product(&self) -> ProductView {
        self.product.clone()
    }

    fn process(&self) -> ProcessView {
        let Process { started, data_dir, listeners, other_amqp_protocols, has_websocket, .. } = &self.process;
        let limits = self.resources.limits();
        // A node that is drained does not listen for AMQP.
        let is_serving = self.is_serving.load(Ordering::Relaxed);
        let is_open = |protocol: &str| is_serving || !protocol.starts_with("amqp");
        let (mut troubles, strangers) = ((self.troubles)(), self.replication.secrets().map(Secrets::strangers));
        troubles.extend(self.refusals().map(|(node, reason)| Trouble::Handshake { node, reason }));
        troubles.extend((strangers == Some(Strangers::UntilSwitch)).then_some(Trouble::Open));
        troubles.extend(self.replication.claim().map(Trouble::Claimed));
        ProcessView {
            pid: std::process::id(),
            uptime_ms: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
            data_dir: data_dir.clone(),
            memory_used: self.resources.memory_used(),
            memory_limit: limits.memory,
            disk_free: self.resources.disk_free(),
            disk_free_limit: limits.disk_free,
            disk_alarm_below: self.resources.disk_alarm_below(),
            listeners: listeners.iter().filter(|(protocol, _)| is_open(protocol)).copied().collect(),
            other_amqp_protocols: other_amqp_protocols.clone(),
            has_websocket: *has_websocket,
            requires_peer_tls: self.process.requires_peer_tls || strangers == Some(Strangers::Refused),
            troubles,
        }
    }

    fn document(&self) -> Value {
        self.figures()
    }

    fn refresh_metrics(&self) {
        (self.refresh_store_metrics)();
        self.replication.refresh_metrics();
    }
}

impl Peers for Node {
    fn ask_statistics(&self, question: StatisticsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        let peers = self.replication.clone();
        Box::pin(async move { peers::statistics(&peers, question).await })
    }

    fn ask_events(&self, question: EventsQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        let peers = self.replication.clone();
        Box::pin(async move { peers::events(&peers, question).await })
    }

    fn ask_clients(&self, node: Option<u64>, question: ClientsQuestion) -> BoxFuture<Vec<(u64, bytes::Bytes)>> {
        let peers = self.replication.clone();
        Box::pin(async move { peers::clients::ask(&peers, node, question).await })
    }

    fn logins(&self, node: u64, what: LoginsOf) -> BoxFuture<Option<Value>> {
        let peers = self.replication.clone();
        Box::pin(async move { peers::logins(&peers, NodeId(node), what).await })
    }

    fn stored(&self, question: StoredQuestion) -> BoxFuture<Vec<(u64, Value)>> {
        let peers = self.replication.clone();
        Box::pin(async move { peers::stored(&peers, question).await })
    }

    fn logs_of(&self, group: GroupId) -> BoxFuture<Vec<(u64, LogFigures)>> {
        let replication = self.replication.clone();
        Box::pin(async move { replication.logs_of(group).await.into_iter().map(|(node, log)| (node.0, log)).collect() })
    }

    fn forget_past(&self, node: Option<u64>) -> BoxFuture<()> {
        let peers = self.replication.clone();
        Box::pin(async move { peers::forget_past(&peers, node.map(NodeId)).await })
    }

    fn close_connection(&self, name: &str, reason: &str) -> BoxFuture<bool> {
        let (peers, name, reason) = (self.replication.clone(), name.to_owned(), reason.to_owned());
        Box::pin(async move { peers::clients::close(&peers, name, reason).await })
    }

    fn close_connections_of_user(&self, user: &str, reason: &str) -> BoxFuture<()> {
        let (peers, user, reason) = (self.replication.clone(), user.to_owned(), reason.to_owned());
        Box::pin(async move { peers::clients::close_of_user(&peers, user, reason).await })
    }
}

/// Forgets a node, and says how many queues lose their messages.
async fn forget(replication: &Replication, node: &str) -> Result<String, ClusterError> {
    let is_there = |member: &NodeId| replication.name_of(*member).as_deref() == Some(node);
    let alone = replication.status().into_iter().filter(|group| group.members.iter().all(is_there));
    let emptied: usize = alone.map(|group| replication.read().queue_count_in_group(group.group)).sum();
    let done = replication.forget(node).await?;
    Ok(if emptied == 0 {
        done
    } else {
        format!("{done}; queues that had their only replica there and start again empty: {emptied}")
    })
}

impl Control for Node {
    fn order(&self, order: ClusterOrder) -> BoxFuture<Result<String, OrderError>> {
        let replication = self.replication.clone();
        Box::pin(async move {
            let done = match order {
                ClusterOrder::Decommission { node, force } => replication.decommission(&node, force).await,
                ClusterOrder::Forget { node } => forget(&replication, &node).await,
                ClusterOrder::Drain { node } => replication.drain(&node).await,
                ClusterOrder::Undrain { node } => replication.undrain(&node).await,
                ClusterOrder::Rebalance => replication.rebalance().await,
                ClusterOrder::TransferLeader { group, node } => replication.transfer_leader(group, &node).await,
            };
            done.map_err(|error| match error {
                ClusterError::NoSuchNode(_) => OrderError::NoSuchNode,
                ClusterError::Unavailable(_) => OrderError::Unavailable(error.to_string()),
                ClusterError::IsUp(_) | ClusterError::Refused(_) => OrderError::Refused(error.to_string()),
            })
        })
    }

    fn note_drain(&self, until_restart: bool) -> BoxFuture<io::Result<()>> {
        Box::pin(drained::note(self.process.data_dir.clone(), until_restart))
    }

    fn end_drain(&self) -> BoxFuture<()> {
        Box::pin(drained::end(self.replication.clone(), self.process.data_dir.clone()))
    }

    fn set_resource_limits(&self, limits: ResourceLimits) {
        self.resources.set_limits(limits);
    }
}
