//! The administration of the cluster, for operators: who is a member, who joins or leaves, and who leads.
//!
//! Each order is a proposal to the metadata. The leaders of the groups then carry it out, and the status shows how far
//! they are.

use std::{collections::BTreeSet, sync::atomic::Ordering, time::Duration};

use capabilities::{Level, Missing};
use metadata::{Admission, ClusterCommand, ClusterRefusal, Command, MemberState, Plan, Refusal, Reply};
use proto::generated::peer::{JoinReply, JoinRequest};
use replication_core::{api::MetadataUnavailable, environment::Secrets, meta::members::OwnState, peers};
use tokio::sync::watch;
use types::{GroupId, NodeId, ShortStr};

use super::{Inner, Replication};
use crate::cluster::{
    chores::{in_words, observe},
    founding::{self, Claim, members_to_wire},
};

/// How long an order waits for its effect before it returns and says what is still awaited.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest address of a node: a host's name has 253 characters, a port five.
const ADDRESS_BYTES_MAX: usize = 253 + 1 + 5;
/// How long a founder waits for the feature levels of the others. They report them as soon as their groups are open.
const LEVELS_TIMEOUT: Duration = Duration::from_secs(5);
/// How often an order checks whether it has taken effect.
const LOOK: Duration = Duration::from_millis(50);

/// The next step for an operator whose order has found no majority.
pub(super) const NO_MAJORITY_ADVICE: &str =
    "start the nodes that `quorate ctl cluster status` shows as down, or see `quorate ctl cluster recover`";

/// The state of a group, as this node sees it.
#[derive(Clone, Debug)]
pub struct GroupStatus {
    /// The group.
    pub group: GroupId,
    /// The group's leader, when one is known.
    pub leader: Option<NodeId>,
    /// The group's voters.
    pub members: Vec<NodeId>,
    /// The voters that the group is to have.
    pub wanted: Vec<NodeId>,
}

/// The state of a member, as this node sees it.
#[derive(Clone, Debug)]
pub struct NodeStatus {
    /// The member's id.
    pub node: NodeId,
    /// The member's name.
    pub name: String,
    /// The address at which other nodes reach it.
    pub address: String,
    /// Whether it is joining, up, draining or leaving.
    pub state: MemberState,
    /// Whether this node can reach it.
    pub live: bool,
    /// Number of groups of which it has a replica with a vote, the metadata group included.
    pub replicas: usize,
    /// The groups that it leads.
    pub leads: Vec<GroupId>,
}

/// The state of all members and groups, and the changes that are under way.
#[derive(Clone, Debug)]
pub struct ClusterStatus {
    /// All members.
    pub nodes: Vec<NodeStatus>,
    /// All groups, the metadata group first.
    pub groups: Vec<GroupStatus>,
    /// A description of what is under way or cannot go on; `None` when there is nothing.
    pub waiting: Option<String>,
}

/// The reason why an order to the cluster was not carried out.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClusterError {
    /// No majority of the metadata group answered in time.
    #[error("{0}; {NO_MAJORITY_ADVICE}")]
    Unavailable(#[from] MetadataUnavailable),
    /// The cluster has no member of that name.
    #[error("the cluster has no node '{0}'")]
    NoSuchNode(String),
    /// The node is running, so it cannot be forgotten.
    #[error("node '{0}' is running: use decommission to remove it, or stop it first")]
    IsUp(String),
    /// The cluster cannot change in that way; the text says why.
    #[error("{0}")]
    Refused(String),
}

/// The state of groups and members.
impl From<Missing> for ClusterError {
    fn from(missing: Missing) -> Self {
        ClusterError::Refused(missing.to_string())
    }
}

impl Replication {
    /// Returns the state of all groups, as this node sees them.
    pub fn status(&self) -> Vec<GroupStatus> {
        let placements = self.0.host.members.cluster().placements;
        let nodes = |nodes: BTreeSet<NodeId>| nodes.into_iter().collect();
        let status = placements.into_iter().map(|(group, placement)| GroupStatus {
            group,
            leader: self.leader(group),
            members: nodes(placement.voters),
            wanted: nodes(placement.wanted),
        });
        status.collect()
    }

    /// Returns the state of all members and groups, and the changes that are under way.
    pub fn cluster_status(&self) -> ClusterStatus {
        let inner = &self.0;
        let (cluster, groups) = (inner.host.members.cluster(), self.status());
        let node = |member: &metadata::Member| NodeStatus {
            node: member.node,
            name: member.name.to_string(),
            address: inner.host.config.address_of(member, &inner.identity.founded),
            state: member.state,
            live: member.node == inner.identity.node || inner.host.liveness.is_up(member.node),
            replicas: groups.iter().filter(|group| group.members.contains(&member.node)).count(),
            leads: groups.iter().filter(|g| g.leader == Some(member.node)).map(|group| group.group).collect(),
        };
        ClusterStatus { nodes: cluster.members.values().map(node).collect(), waiting: inner.waiting(), groups }
    }

    /// After a founding, waits a few seconds at most until all founders have reported their feature levels. Until then the
    /// cluster cannot switch to the latest format.
    pub async fn levels_known(&self) {
        let inner = &self.0;
        let is_awaited =
            |node: NodeId| node != inner.identity.node && inner.host.liveness.awaits_level(node, LEVELS_TIMEOUT);
        while inner.host.members.nodes().into_iter().any(is_awaited) {
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Returns what this node is to the cluster.
    pub fn own_state(&self) -> OwnState {
        if self.0.host.expelled.load(Ordering::Relaxed) { OwnState::Gone } else { self.0.host.members.own_state() }
    }

    /// Returns a receiver that is notified when [`Replication::own_state`] may have changed.
    pub fn own_state_changes(&self) -> watch::Receiver<u64> {
        self.0.host.members.subscribe()
    }

    /// Returns the addresses of the other members.
    pub fn peer_addresses(&self) -> Vec<String> {
        let members = &self.0.host.members;
        let others = members.nodes().into_iter().filter(|node| *node != self.0.identity.node);
        others.filter_map(|node| Some(members.get(node)?.address)).collect()
    }

    /// Returns the claim of another cluster on this node.
    pub fn claim(&self) -> Option<Claim> {
        self.0.founding.claim(self.peer_addresses().is_empty())
    }

    /// Waits for a claim after which this node must serve no client.
    pub async fn stopping_claim(&self) -> Claim {
        self.0.founding.stopping_claim(|| self.peer_addresses().is_empty()).await
    }

    /// Returns this node's cluster secrets, if it uses any.
    pub fn secrets(&self) -> Option<&Secrets> {
        self.0.host.peers.local().secrets.as_deref()
    }

    /// Returns what was wrong in the last handshake with the node at this address, if it has answered.
    pub fn refusal(&self, address: &str) -> Option<String> {
        let refusal = self.0.host.config.environment.network.refusal(address)?;
        refusal.is_answered.then_some(refusal.reason)
    }
}

/// Orders to the cluster. Each returns a text that says what was done, or what is still awaited after five seconds.
/// Those that name a node fail when the cluster has no member of that name.
impl Replication {
    /// Removes a member from the cluster, after its replicas have moved to other nodes.
    ///
    /// # Errors
    /// When groups would have too few replicas and `force` is not set, or no majority answers.
    pub async fn decommission(&self, name: &str, force: bool) -> Result<String, ClusterError> {
        let node = self.0.named(name).await?;
        self.0.set_state(node, MemberState::Leaving, force).await?;
        until(|| self.0.host.members.is_gone(node)).await;
        Ok(self.0.outcome(name, node, "has left the cluster", "is leaving the cluster"))
    }

    /// Removes a member that is down for ever. Its replicas are created anew on other nodes, as far as there are any
    /// without one. Queues that had their only replica there start again without messages.
    ///
    /// # Errors
    /// When the node is up or was heard of a moment ago ([`Timers::replace_after`](crate::Timers::replace_after)), or
    /// no majority answers.
    pub async fn forget(&self, name: &str) -> Result<String, ClusterError> {
        let node = self.0.named(name).await?;
        if node == self.0.identity.node || self.0.host.liveness.is_up(node) {
            return Err(ClusterError::IsUp(name.to_owned()));
        }
        // A link that is down for a moment is no dead node.
        if let Some(seconds) = self.0.host.silence_lacking(node) {
            return Err(ClusterError::Refused(format!(
                "node '{name}' was reachable a moment ago; try again when it has been silent for {seconds} more seconds"
            )));
        }
        let has_added_groups = !self.0.host.meta.read().cluster().added.is_empty();
        let leave = ClusterCommand::SetState { node, state: MemberState::Leaving, force: true };
        self.0.change(if has_added_groups { ClusterCommand::Forget(node) } else { leave }).await?;
        until(|| self.0.host.members.is_gone(node)).await;
        Ok(self.0.outcome(name, node, "was removed from the cluster", "is being removed from the cluster"))
    }

    /// Drains a member: it hands over the groups that it leads, gives up its clients, and gets no new ones. It keeps
    /// its replicas.
    ///
    /// # Errors
    /// When the node is not a full member, or no majority answers.
    pub async fn drain(&self, name: &str) -> Result<String, ClusterError> {
        let node = self.0.named(name).await?;
        self.0.set_state(node, MemberState::Draining, false).await?;
        let leads = || self.status().into_iter().filter(|group| group.leader == Some(node)).count();
        until(|| leads() == 0).await;
        Ok(match leads() {
            0 => format!("node {name} is drained: it leads no groups and accepts no clients"),
            count => format!(
                "node {name} accepts no clients; waiting for other nodes to take over the {count} groups that it leads"
            ),
        })
    }

    /// Puts a member that was drained, or was about to leave, back into service.
    ///
    /// # Errors
    /// When the node is still joining, or no majority answers.
    pub async fn undrain(&self, name: &str) -> Result<String, ClusterError> {
        let node = self.0.named(name).await?;
        if self.0.host.members.is_joining(node) {
            return Err(ClusterError::Refused(ClusterRefusal::Joining.to_string()));
        }
        self.0.set_state(node, MemberState::Up, false).await?;
        Ok(format!("node {name} accepts clients again; it gets its share of leaders within seconds"))
    }

    /// Makes a node the leader of a group, until the next [`Replication::rebalance`].
    ///
    /// # Errors
    /// When the node has no replica of the group, or no majority answers.
    pub async fn transfer_leader(&self, group: GroupId, name: &str) -> Result<String, ClusterError> {
        let node = self.0.named(name).await?;
        if self.lost_majority().is_some_and(|lost| lost.groups.contains(&group)) {
            return Err(ClusterError::Refused(format!("group {group} has no majority: {NO_MAJORITY_ADVICE}")));
        }
        self.0.change(ClusterCommand::Prefer { group, leader: Some(node) }).await?;
        until(|| self.leader(group) == Some(node)).await;
        Ok(match self.leader(group) {
            Some(leader) if leader == node => format!("node {name} leads group {group}"),
            _ => format!("waiting until node {name} is up and has copied the whole log of group {group}"),
        })
    }

    /// Gives every node its share of the leaders again, and ends what [`Replication::transfer_leader`] has ordered.
    /// Replicas are balanced without an order.
    ///
    /// # Errors
    /// When no majority answers.
    pub async fn rebalance(&self) -> Result<String, ClusterError> {
        self.0.record().await?;
        let pinned = self.0.host.members.cluster().placements.into_iter().filter(|(_, p)| p.leader.is_some());
        for (group, _) in pinned {
            self.0.change(ClusterCommand::Prefer { group, leader: None }).await?;
        }
        let elsewhere = || {
            let preferred = |group: GroupId| self.0.host.members.preferred(group);
            let status = self.status();
            let moves = status.into_iter().filter(|g| preferred(g.group).is_some_and(|p| Some(p) != g.leader));
            moves.map(|group| group.group.to_string()).collect::<Vec<_>>()
        };
        until(|| elsewhere().is_empty() && self.0.under_way().is_none()).await;
        let waiting = self.0.under_way().map(|what| format!("; {what}")).unwrap_or_default();
        Ok(match elsewhere() {
            groups if groups.is_empty() => format!("every node leads its share of the groups{waiting}"),
            groups => format!("waiting for the leaders of groups {} to change{waiting}", groups.join(", ")),
        })
    }
}

impl Inner {
    /// Describes what is under way, and what cannot go on.
    fn waiting(&self) -> Option<String> {
        let failed = self.host.health.failed_replicas(self.identity.node).into_iter().map(|(node, group)| {
            let name = self.host.members.name(node);
            format!("the replica of group {group} on {name} has failed: see the log of that node for the cause, and restart it")
        });
        let stuck = self.stuck_replicas().into_iter().map(|stuck| stuck.to_string());
        let all: Vec<String> = self.under_way().into_iter().chain(failed).chain(stuck).collect();
        (!all.is_empty()).then(|| all.join("; "))
    }

    /// Describes the step that the leader of the metadata group would take next, as far as this node can tell.
    fn under_way(&self) -> Option<String> {
        let cluster = self.host.members.cluster();
        let mut observed =
            observe(self.identity.node, &cluster, &self.host.liveness, &self.host.health, &self.host.config.timers);
        // Whether a newcomer has caught up only the leader knows.
        observed.caught_up.clear();
        if self.host.meta.known_leader() == Some(self.identity.node) {
            observed.groups_per_node = self.host.config.groups_per_node();
        }
        let zones = self.host.meta.read().zones().clone();
        match cluster.plan_in(&zones, &observed) {
            Plan::Wait(why) => Some(why),
            Plan::Do(step) => Some(in_words(&cluster, &step.command)),
            Plan::Idle => {
                let joining = |member: &&metadata::Member| member.state == MemberState::Joining;
                let member = cluster.members.values().find(joining)?;
                Some(format!("node {} is joining: it is copying the metadata", member.name))
            }
        }
    }

    fn outcome(&self, name: &str, node: NodeId, done: &str, under_way: &str) -> String {
        if self.host.members.is_gone(node) {
            return format!("node {name} {done}");
        }
        let waiting = self.under_way().unwrap_or_else(|| "the next step starts in a moment".to_owned());
        format!("node {name} {under_way}; waiting: {waiting}")
    }

    /// Returns the member of that name, after the members were recorded in the metadata.
    async fn named(&self, name: &str) -> Result<NodeId, ClusterError> {
        self.record().await?;
        let member = self.host.members.cluster().by_name(name.as_bytes()).map(|member| member.node);
        member.ok_or_else(|| ClusterError::NoSuchNode(name.to_owned()))
    }

    /// Records the founding members in the metadata. This happens with the first change.
    pub(super) async fn record(&self) -> Result<(), ClusterError> {
        if let Some(record) = self.host.members.record_command() {
            self.change(record).await?;
        }
        Ok(())
    }

    async fn set_state(&self, node: NodeId, state: MemberState, force: bool) -> Result<(), ClusterError> {
        self.change(ClusterCommand::SetState { node, state, force }).await.map(drop)
    }

    pub(super) async fn change(&self, command: ClusterCommand) -> Result<Reply, ClusterError> {
        match self.host.meta.propose(&Command::Cluster(command)).await? {
            Reply::Refused(refusal) => Err(ClusterError::Refused(refusal.reply_text())),
            reply => Ok(reply),
        }
    }

    /// Answers a node without a cluster that asks to join this one.
    pub(super) async fn let_in(&self, request: JoinRequest) -> JoinReply {
        let refused = |refused: String| JoinReply { refused, ..JoinReply::default() };
        if request.cluster_name != self.host.config.cluster_name || request.cluster_id != self.identity.cluster_id {
            return refused("it belongs to another cluster".to_owned());
        }
        if request.version != peers::VERSION {
            return refused(format!("protocol version {} is not supported here", request.version));
        }
        if let Err(advice) = Level::new(request.features).check_peer() {
            return refused(advice.to_owned());
        }
        if !Level::new(request.features).includes(self.host.meta.read().level_in_use()) {
            return refused("the cluster is of a newer version: upgrade this node".to_owned());
        }
        if self.recovery.is_ordered() {
            return refused("it is recovering from a lost majority".to_owned());
        }
        let is_address = request.address.len() <= ADDRESS_BYTES_MAX && request.address.contains(':');
        if request.uuid.len() != founding::UUID_BYTES || !is_address || ShortStr::copy_from(&request.name).is_err() {
            return refused("the request lacks the node's name or address".to_owned());
        }
        match self.admit(&request).await {
            Ok(node) => {
                tracing::info!(%node, name = request.name, address = request.address, "a new node is joining the cluster");
                if !request.zone.is_empty() {
                    // Known before the node gets replicas, it decides which.
                    self.set_zone(node, ShortStr::truncated(&request.zone)).await;
                }
                let members = members_to_wire(&self.host.members.cluster());
                JoinReply { node: node.0, members, shards: self.identity.shards, refused: String::new() }
            }
            Err(error) => refused(error.to_string()),
        }
    }

    async fn admit(&self, request: &JoinRequest) -> Result<NodeId, ClusterError> {
        self.record().await?;
        let cluster = self.host.members.cluster();
        let is_other_disk = |member: &&metadata::Member| member.uuid != request.uuid;
        let known = cluster.by_name(request.name.as_bytes()).filter(is_other_disk).map(|member| member.node);
        if let Some(known) = known
            && let Some(wait) = self.host.silence_lacking(known)
        {
            return Err(ClusterError::Refused(format!(
                "another node with that name was reachable a moment ago; a new one can replace it when it has been silent for {wait} more seconds"
            )));
        }
        let name = ShortStr::truncated(&request.name);
        let (uuid, address) = (request.uuid.clone(), request.address.clone());
        let admission = Admission { name: name.clone(), uuid, address, replaces: known };
        match self.change(ClusterCommand::Admit(admission)).await? {
            Reply::Admitted { node } => Ok(node),
            _ => Err(ClusterError::Refused(Refusal::Cluster(ClusterRefusal::NameTaken(name)).reply_text())),
        }
    }
}

/// Waits until a change has taken effect, for at most [`EFFECT_TIMEOUT`].
pub(super) async fn until(is_so: impl Fn() -> bool + Send + Sync) {
    let waiting = async {
        while !is_so() {
            tokio::time::sleep(LOOK).await;
        }
    };
    tokio::time::timeout(EFFECT_TIMEOUT, waiting).await.ok();
}
