//! Commands that change the members of the cluster or the placements of groups, and the reasons to refuse them.

use std::collections::BTreeSet;

use bytes::Bytes;
use types::{GroupId, NodeId, ShortStr};

use super::{Cluster, MemberState};
use crate::Home;

/// A change of the members of the cluster, or of the placement of a group. Reply: [`Reply::Done`](crate::Reply::Done)
/// unless said otherwise, or a refusal `Cluster`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterCommand {
    /// Writes down the cluster as it was founded. Changes nothing when that was done before.
    Record(Cluster),
    /// Makes a node a member. When a member has that data directory already, only its address is updated. Reply:
    /// `Admitted`.
    Admit(Admission),
    /// Changes the state of a member.
    SetState {
        /// The member.
        node: NodeId,
        /// The new state.
        state: MemberState,
        /// Whether the member may leave even if groups will then have fewer replicas than now.
        force: bool,
    },
    /// Removes a member that has no replicas any more, together with the queues in its memory.
    Remove {
        /// The member.
        node: NodeId,
        /// The node incarnation that takes over queues from the member's memory: see
        /// [`NodeGone::heir`](crate::NodeGone::heir).
        heir: Option<Home>,
    },
    /// Sets the voters that a group is to have.
    Place {
        /// The group.
        group: GroupId,
        /// The wanted voters; at least one.
        wanted: BTreeSet<NodeId>,
        /// The placement's round that the proposer has seen. The command is refused when the wanted voters were set
        /// again since.
        round: u64,
    },
    /// Reports the voters that a group has; its leader sends this.
    Moved {
        /// The group.
        group: GroupId,
        /// The group's voters.
        voters: BTreeSet<NodeId>,
        /// The placement's round that the leader has seen.
        round: u64,
        /// Index of this membership in the group's log.
        index: u64,
    },
    /// Chooses the node that is to lead a group, or leaves the choice to the cluster.
    Prefer {
        /// The group.
        group: GroupId,
        /// The node, which must be a wanted voter; `None`: the cluster chooses.
        leader: Option<NodeId>,
    },
    /// Tells where a member stands: see [`Machine::zones`](crate::Machine::zones).
    SetZone {
        /// The member.
        node: NodeId,
        /// Its zone; empty: none.
        zone: ShortStr,
    },
    /// Allows what is new up to a feature level in all logs: see [`Command::adopt`](crate::Command::adopt).
    /// Changes nothing when the cluster uses that level or a higher one. Otherwise it is refused while the upgrade is held.
    UseFeatureLevel {
        /// The level, which all members must understand.
        level: u32,
    },
    /// Adds a shard group, which its voters then create. From data format 3 on.
    AddGroup {
        /// The id after the highest; any other is refused with `Outdated`.
        group: GroupId,
        /// Its size.
        replicas: super::Replicas,
        /// Its first voters; at least one.
        voters: BTreeSet<NodeId>,
    },
    /// Does as `Remove` for a member whose disk is lost, and which has only groups of one replica left. These begin again on
    /// another node. Their queues are replaced by empty ones with the same bindings.
    Abandon {
        /// The member.
        node: NodeId,
        /// The node that gets its groups.
        to: NodeId,
        /// As for `Remove`.
        heir: Option<Home>,
    },
    /// Makes a member leave, and allows `Abandon` for it. From data format 3 on.
    Forget(NodeId),
    /// Changes the moves of queues between groups.
    Move(crate::MoveCommand),
    /// Restarts groups that have lost their majority for good. From data format 4 on.
    Recover(super::Recovery),
    /// Notes that the metadata group has restarted from this node's replica, which may lack changes. From data format 4 on.
    MetadataRestarted(NodeId),
    /// Keeps the cluster at its data format, or releases it. From data format 5 on.
    HoldUpgrade(bool),
}

/// A node that asks to be a member, for [`ClusterCommand::Admit`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admission {
    /// Name of the node.
    pub name: ShortStr,
    /// Identifies the node's data directory.
    pub uuid: Bytes,
    /// Address at which other nodes reach the node, as `host:port`.
    pub address: String,
    /// The member of the same name whose place the node may take, since no node hears from that member any more.
    pub replaces: Option<NodeId>,
}

/// The reason why a change of the cluster was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClusterRefusal {
    /// The members are not written down yet: [`ClusterCommand::Record`] has to come first.
    #[error("the members of the cluster are not recorded yet")]
    NotRecorded,
    /// The cluster has no such member.
    #[error("the cluster has no node with that name")]
    NoSuchNode,
    /// The cluster has no such group.
    #[error("the cluster has no such group")]
    NoSuchGroup,
    /// A member with another data directory has that name, or the member with that data directory has this other name.
    #[error("another node named '{0}' is a member of the cluster and may still be running")]
    NameTaken(ShortStr),
    /// Another member is being replaced, and only one can be at a time.
    #[error("another node is being replaced: wait until that is done")]
    ReplacementUnderWay,
    /// Fewer nodes would stay than each group has replicas.
    #[error(
        "only {nodes} nodes would remain for {replicas} replicas of each group: use --force to have fewer replicas"
    )]
    TooFewNodes {
        /// Number of nodes that would stay.
        nodes: usize,
        /// Number of replicas that each group has now.
        replicas: usize,
    },
    /// The node is the last one that stays, and its data would be lost.
    #[error("no other node would remain in the cluster")]
    LastNode,
    /// The member cannot be removed while it has replicas.
    #[error("the node still has replicas")]
    HasReplicas,
    /// The group would have no voters.
    #[error("a group needs at least one replica")]
    NoReplica,
    /// The node cannot lead the group, since it is not one of the wanted voters.
    #[error("the node has no replica of the group")]
    NotAVoter,
    /// The node is leaving, so it cannot be drained.
    #[error("the node is leaving the cluster; undrain it to keep it")]
    Leaving,
    /// The node is still copying the metadata, so it cannot be drained.
    #[error("the node is still joining the cluster: wait until it has copied the metadata")]
    Joining,
    /// The wanted voters of the group were set by another command since the proposer looked.
    #[error("the placement of the group has changed in the meantime")]
    Outdated,
    /// The cluster has [`GROUPS_MAX`](super::GROUPS_MAX) shard groups.
    #[error("the cluster cannot have more than {} groups", super::GROUPS_MAX)]
    TooManyGroups,
    /// The queue does not exist, is not replicated, or is the history of an exchange.
    #[error("only durable queues and streams can move")]
    NotMovable,
    /// The queue's policy or argument demands this other replica count.
    #[error("the queue's target-group-size demands {0} replicas: change its policy, or choose a group of that size")]
    OtherTarget(usize),
    /// A forced recovery has shut the member out.
    #[error("a recovery has declared the node lost: empty its data directory to let it join as a new one")]
    Lost,
    /// An operator holds the upgrade.
    #[error("the upgrade is held: `quorate ctl upgrade finish` releases it")]
    UpgradeHeld,
}
