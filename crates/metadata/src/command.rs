//! The commands of the metadata machine: everything that may change metadata, as it stands in the Raft log.
//!
//! The machine does not check permissions: the proposer checks that the user may do it. The proposer also removes
//! carriage returns and line feeds from the names that clients give.

use types::{FieldTable, GroupId, QueueId, ShortStr};

use crate::{ClusterCommand, ConnectionId, Home, PasswordHash, Permissions, QueueType, VhostLimits};

mod administration;

pub use administration::{
    ClearTopicPermissions, DeleteParameter, DeletePolicy, PutGlobalParameter, PutParameter, PutPolicy,
    SetTopicPermissions, SetUserLimit, SetVhostLimit,
};

/// One command to the metadata machine.
#[derive(Clone, Debug, PartialEq)]
pub enum Command {
    /// Gives a new cluster its first vhost, with the predeclared exchanges, and its first user. What exists already
    /// stays as it is, and nothing happens when the machine was bootstrapped before. Reply:
    /// [`Reply::Done`](crate::Reply::Done).
    Bootstrap(Bootstrap),
    /// Creates a vhost, with its predeclared exchanges, or changes one. Reply: `Done`, or a refusal `LimitReached`.
    PutVhost(PutVhost),
    /// Deletes a vhost with everything in it. Reply: `Deleted`, or a refusal `VhostProtected`.
    DeleteVhost {
        /// Name of the vhost.
        vhost: ShortStr,
    },
    /// Creates a user, or replaces everything but the limits and permissions of one. Reply: `Done`.
    PutUser(PutUser),
    /// Deletes a user and the user's permissions. Reply: `Done`.
    DeleteUser {
        /// Name of the user.
        user: ShortStr,
    },
    /// Replaces a user's password. Reply: `Done`, or a refusal `NoSuchUser`.
    SetPassword(SetPassword),
    /// Replaces a user's tags. Reply: `Done`, or a refusal `NoSuchUser`.
    SetTags(SetTags),
    /// Changes the declared type of a queue between classic and quorum. It needs data format 4. Reply: `Done`, or a refusal
    /// `NotFound`, `InvalidProperty`.
    SetQueueType(SetQueueType),
    /// Replaces a user's permissions in a vhost. Reply: `Done`, or a refusal `NoSuchUser`, `NoSuchVhost`.
    SetPermissions(SetPermissions),
    /// Deletes a user's permissions in a vhost, so that the user cannot enter it any more. Reply: `Done`, or a refusal
    /// `NoSuchUser`, `NoSuchVhost`.
    ClearPermissions(ClearPermissions),
    /// Creates an exchange. One that exists stays as it is, and is refused with `Inequivalent` when it differs from
    /// what is declared. Reply: `Done`, or a refusal.
    DeclareExchange(DeclareExchange),
    /// Deletes an exchange and its bindings. Reply: `Done`, or a refusal `DefaultExchange`, `SystemExchange`, `InUse`.
    DeleteExchange(DeleteExchange),
    /// Creates a queue. One that exists stays as it is, and is refused with `Inequivalent` or `Locked` when it differs
    /// from what is declared. Reply: `Queue`, or a refusal.
    DeclareQueue(DeclareQueue),
    /// Deletes a queue and its bindings. Reply: `Deleted`.
    DeleteQueue {
        /// Id of the queue. When that queue is deleted already nothing changes, even if another queue has its name now.
        queue: QueueId,
    },
    /// Deletes the queues that were exclusive to a connection, which has ended. Reply: `Deleted`.
    DeleteExclusive {
        /// The connection that has ended.
        connection: ConnectionId,
    },
    /// Adds a binding; changes nothing when it exists. Reply: `Done`, or a refusal.
    Bind(Bind),
    /// Deletes a binding. Reply: `Done`, or a refusal `DefaultExchange`, `Locked`.
    Unbind(Unbind),
    /// Deletes the queues that were in the memory of a node whose process has ended, or moves them, empty, to another
    /// node. Reply: `Deleted`.
    NodeGone(NodeGone),
    /// Creates or replaces a policy or an operator policy. Reply: `Done`, or a refusal `NoSuchVhost`,
    /// `ValidationFailed`.
    PutPolicy(PutPolicy),
    /// Deletes a policy or an operator policy. Reply: `Done`, or a refusal `NoSuchVhost`.
    DeletePolicy(DeletePolicy),
    /// Sets or clears a limit of a vhost. Reply: `Done`, or a refusal `NoSuchVhost`.
    SetVhostLimit(SetVhostLimit),
    /// Sets or clears a limit of a user. Reply: `Done`, or a refusal `NoSuchUser`.
    SetUserLimit(SetUserLimit),
    /// Replaces a user's permissions on the routing keys of a topic exchange. Reply: `Done`, or a refusal `NoSuchUser`,
    /// `NoSuchVhost`.
    SetTopicPermissions(SetTopicPermissions),
    /// Deletes a user's permissions on routing keys; without them the user may use all routing keys. Reply: `Done`, or
    /// a refusal `NoSuchUser`, `NoSuchVhost`.
    ClearTopicPermissions(ClearTopicPermissions),
    /// Creates or replaces a runtime parameter. Reply: `Done`, or a refusal `NoSuchVhost`, `NotAParameter`,
    /// `ParameterTooLong`.
    PutParameter(PutParameter),
    /// Deletes a runtime parameter. Reply: `Done`, or a refusal `NoSuchVhost`.
    DeleteParameter(DeleteParameter),
    /// Creates or replaces a global parameter. Reply: `Done`, or a refusal `ParameterTooLong`.
    PutGlobalParameter(PutGlobalParameter),
    /// Deletes a global parameter. Reply: `Done`.
    DeleteGlobalParameter {
        /// Name of the parameter.
        name: ShortStr,
    },
    /// Changes the members of the cluster, or where replicas are placed. Reply: `Done`, `Admitted`, or a refusal
    /// `Cluster`.
    Cluster(ClusterCommand),
    /// Applies a `DeclareExchange` or a `Bind`, and counts what it creates against the quotas of its creator. Reply: that
    /// of the command, or a refusal `LimitReached`. From data format 4 on.
    Attributed(crate::Creator, Box<Command>),
    /// Applies binds and unbinds in order, up to the first that is refused. Unlike other commands it then keeps its earlier changes.
    /// From data format 4 on.
    Rebind(Vec<Command>),
    /// Replaces the arguments of a queue that the broker has declared for a protocol, if it exists. From data format 4 on.
    SetQueueArguments {
        /// The queue.
        queue: QueueId,
        /// All its arguments. They are not checked.
        arguments: FieldTable,
    },
    /// Stops or resumes the deliveries of a queue, if it exists. Refused for a stream. From data format 4 on.
    PauseQueue {
        /// The queue.
        queue: QueueId,
        /// Set to stop them.
        is_paused: bool,
    },
}

/// The first vhost and the first user of a new cluster, for [`Command::Bootstrap`].
#[derive(Clone, Debug, PartialEq)]
pub struct Bootstrap {
    /// Name of the first vhost (`/`).
    pub vhost: ShortStr,
    /// Name of the first user (`guest`), who becomes administrator with all permissions in that vhost.
    pub user: ShortStr,
    /// The user's password.
    pub password: PasswordHash,
    /// Limits and operator policies that the vhost starts with.
    pub defaults: VhostDefaults,
}

/// A vhost to create or change, for [`Command::PutVhost`]. `None` keeps the value that an existing vhost has, and gives
/// a new one the default.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PutVhost {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Free text for operators.
    pub description: Option<String>,
    /// Free words for operators.
    pub tags: Option<Vec<ShortStr>>,
    /// Type of queues that are declared without one: see
    /// [`Vhost::default_queue_type`](crate::Vhost::default_queue_type).
    pub default_queue_type: Option<QueueType>,
    /// Whether messages are copied to the trace exchange: see [`Vhost::tracing`](crate::Vhost::tracing).
    pub tracing: Option<bool>,
    /// Whether the vhost cannot be deleted: see [`Vhost::protected`](crate::Vhost::protected).
    pub protected: Option<bool>,
    /// Limits and operator policies that a new vhost starts with; they are ignored when the vhost exists.
    pub defaults: VhostDefaults,
}

/// Limits and operator policies that operators give every new vhost. They are settings of the node that proposes the
/// command.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct VhostDefaults {
    /// The vhost's limits.
    pub limits: VhostLimits,
    /// The vhost's operator policies. Their `vhost` is ignored, and policies that are not valid are left out.
    pub operator_policies: Vec<PutPolicy>,
}

/// A user to create or replace, for [`Command::PutUser`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PutUser {
    /// Name of the user.
    pub user: ShortStr,
    /// Hash of the user's password. `None`: no password is accepted.
    pub password: Option<PasswordHash>,
    /// The user's tags.
    pub tags: Vec<ShortStr>,
}

/// A user's new password, for [`Command::SetPassword`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetPassword {
    /// Name of the user.
    pub user: ShortStr,
    /// Hash of the new password. `None`: no password is accepted.
    pub password: Option<PasswordHash>,
}

/// A queue's new type, for [`Command::SetQueueType`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetQueueType {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the queue.
    pub name: ShortStr,
    /// Classic or quorum.
    pub queue_type: QueueType,
}

/// A user's new tags, for [`Command::SetTags`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetTags {
    /// Name of the user.
    pub user: ShortStr,
    /// All tags of the user, not only the added ones.
    pub tags: Vec<ShortStr>,
}

/// A user's new permissions in a vhost, for [`Command::SetPermissions`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetPermissions {
    /// Name of the user.
    pub user: ShortStr,
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// The permissions. The proposer checks that they are regular expressions; the machine does not read them.
    pub permissions: Permissions,
}

/// The user and the vhost of the permissions to delete, for [`Command::ClearPermissions`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClearPermissions {
    /// Name of the user.
    pub user: ShortStr,
    /// Name of the vhost.
    pub vhost: ShortStr,
}

/// An exchange to create, for [`Command::DeclareExchange`].
#[derive(Clone, Debug, PartialEq)]
pub struct DeclareExchange {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the exchange.
    pub name: ShortStr,
    /// Name of the exchange's type, as the client gave it.
    pub kind: ShortStr,
    /// Whether the client asked for a durable exchange: see [`Exchange::durable`](crate::Exchange::durable).
    pub durable: bool,
    /// Whether the exchange is deleted when the last binding that starts from it is deleted.
    pub auto_delete: bool,
    /// Whether clients are forbidden to publish to the exchange.
    pub internal: bool,
    /// The exchange's arguments, as the client gave them.
    pub arguments: FieldTable,
    /// The replicated group in which an `x-recent-history` exchange is to keep its messages. Ignored for other types.
    pub history: Option<GroupId>,
}

/// An exchange to delete, for [`Command::DeleteExchange`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteExchange {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the exchange.
    pub name: ShortStr,
    /// Refuse when bindings start from the exchange.
    pub if_unused: bool,
}

/// A queue to create, for [`Command::DeclareQueue`].
#[derive(Clone, Debug, PartialEq)]
pub struct DeclareQueue {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the queue; not empty. Where the client gives no name, the proposer generates one and sets
    /// `server_named`.
    pub name: ShortStr,
    /// Whether the name was generated, so that it may start with `amq.`.
    pub server_named: bool,
    /// Whether the client asked for a durable queue.
    pub durable: bool,
    /// Whether the queue is deleted when its last consumer ends.
    pub auto_delete: bool,
    /// Whether only `connection` may use the queue, which is then deleted when that connection ends. An exclusive queue
    /// is never durable, whatever the client asked for.
    pub exclusive: bool,
    /// The queue type where neither the client nor the vhost says one: a setting of the node that proposes the command.
    pub default_type: Option<QueueType>,
    /// The queue's arguments, as the client gave them.
    pub arguments: FieldTable,
    /// The client's connection.
    pub connection: ConnectionId,
    /// The node of the client's connection. A queue that is exclusive or not durable lives in its memory.
    pub home: Home,
    /// The group that is to hold the messages of a durable queue that is not exclusive. When it is a local group, the
    /// queue lives in the memory of `home`.
    pub group: GroupId,
    /// The replica count, where it is not the usual one. The machine then takes another group if `group` has another size, and
    /// adds groups of that size as they are needed. From data format 3 on.
    pub replicas: Option<crate::Replicas>,
}

/// The destination of a binding, by name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// The queue of that name.
    Queue(ShortStr),
    /// The exchange of that name.
    Exchange(ShortStr),
}

/// A binding to add, for [`Command::Bind`].
#[derive(Clone, Debug, PartialEq)]
pub struct Bind {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the exchange that the binding starts from.
    pub source: ShortStr,
    /// The queue or exchange that the binding leads to.
    pub destination: Target,
    /// The binding's routing key.
    pub routing_key: ShortStr,
    /// The binding's arguments; their order does not matter.
    pub arguments: FieldTable,
    /// The client's connection: only its owner may bind an exclusive queue.
    pub connection: ConnectionId,
}

/// A binding to delete, for [`Command::Unbind`].
#[derive(Clone, Debug, PartialEq)]
pub struct Unbind {
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the exchange that the binding starts from.
    pub source: ShortStr,
    /// The queue or exchange that the binding leads to.
    pub destination: Target,
    /// The binding's routing key.
    pub routing_key: ShortStr,
    /// The binding's arguments; their order does not matter.
    pub arguments: FieldTable,
    /// The client's connection: only its owner may unbind an exclusive queue.
    pub connection: ConnectionId,
}

/// A node whose process has ended, for [`Command::NodeGone`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeGone {
    /// The node, and the latest of its incarnations that has ended. All incarnations before it have ended too.
    pub home: Home,
    /// The node incarnation that takes over the queues that are neither exclusive nor auto-delete. They begin anew in
    /// its memory: empty and under another id, with their bindings. `None`: these queues are deleted like the others.
    pub heir: Option<Home>,
}
