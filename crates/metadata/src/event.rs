//! What a command changed, as data, for routing tables, caches and sessions. Every replica computes the same events.
//!
//! The order of events is safe to follow one by one: exchanges and queues are declared before they are bound, and
//! unbound before they are deleted.

use types::{FieldTable, GroupId, QueueId, ShortStr};

use crate::{Binding, ExchangeKind};

/// One change of the metadata.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A vhost was created. It is empty; events about its exchanges follow.
    VhostCreated {
        /// Name of the vhost.
        vhost: ShortStr,
    },
    /// A vhost's description, tags, default queue type, tracing, protection or limits changed.
    VhostChanged {
        /// Name of the vhost.
        vhost: ShortStr,
    },
    /// A vhost was deleted. Events about its queues, exchanges and permissions came before.
    VhostDeleted {
        /// Name of the vhost.
        vhost: ShortStr,
    },
    /// A user was created, or got another password, other tags or other limits.
    UserChanged {
        /// Name of the user.
        user: ShortStr,
    },
    /// A user was deleted. Events about the user's permissions came before.
    UserDeleted {
        /// Name of the user.
        user: ShortStr,
    },
    /// A user's permissions in a vhost were set or deleted.
    PermissionsChanged {
        /// Name of the user.
        user: ShortStr,
        /// Name of the vhost.
        vhost: ShortStr,
    },
    /// An exchange was created.
    ExchangeDeclared {
        /// Name of the vhost.
        vhost: ShortStr,
        /// Name of the exchange.
        name: ShortStr,
        /// Type of the exchange.
        kind: ExchangeKind,
        /// The alternate exchange, which gets the messages that this one cannot route; set by an argument or a policy.
        alternate: Option<ShortStr>,
        /// Whether clients are forbidden to publish to the exchange.
        internal: bool,
        /// The exchange's arguments, as declared; some types route by them.
        arguments: FieldTable,
        /// The queue in which an `x-recent-history` exchange keeps its last messages, and the group that holds that
        /// queue.
        history: Option<(QueueId, GroupId)>,
    },
    /// A policy changed or removed the alternate exchange of an exchange.
    ExchangeChanged {
        /// Name of the vhost.
        vhost: ShortStr,
        /// Name of the exchange.
        name: ShortStr,
        /// The alternate exchange from now on.
        alternate: Option<ShortStr>,
    },
    /// An exchange was deleted.
    ExchangeDeleted {
        /// Name of the vhost.
        vhost: ShortStr,
        /// Name of the exchange.
        name: ShortStr,
    },
    /// A queue was created.
    QueueDeclared {
        /// Name of the vhost.
        vhost: ShortStr,
        /// Name of the queue.
        name: ShortStr,
        /// Id of the queue.
        queue: QueueId,
        /// The group that holds the queue's messages.
        group: GroupId,
    },
    /// A policy changed a queue's settings: see [`Machine::effective_queue`](crate::Machine::effective_queue).
    QueueSettingsChanged {
        /// Id of the queue.
        queue: QueueId,
        /// The group that holds the queue's messages.
        group: GroupId,
    },
    /// A queue was deleted.
    QueueDeleted {
        /// Name of the vhost.
        vhost: ShortStr,
        /// Name of the queue.
        name: ShortStr,
        /// Id of the queue.
        queue: QueueId,
        /// The group that held the queue's messages.
        group: GroupId,
    },
    /// A binding was added.
    Bound(Binding),
    /// A binding was deleted.
    Unbound(Binding),
    /// A user's permissions on the routing keys of topic exchanges in a vhost were set or deleted.
    TopicPermissionsChanged {
        /// Name of the user.
        user: ShortStr,
        /// Name of the vhost.
        vhost: ShortStr,
    },
    /// A policy was created, replaced or deleted. Events about the exchanges and queues that this changed follow.
    PolicyChanged {
        /// Name of the vhost.
        vhost: ShortStr,
        /// Name of the policy.
        name: ShortStr,
        /// Whether it is an operator policy.
        operator: bool,
    },
    /// A runtime parameter was set or deleted.
    ParameterChanged {
        /// Name of the vhost.
        vhost: ShortStr,
        /// The component that the parameter is for.
        component: ShortStr,
        /// Name of the parameter.
        name: ShortStr,
    },
    /// The members of the cluster, or the placements of groups, changed.
    ClusterChanged,
    /// The move of a queue was requested, or has reached another phase: see [`Machine::moves`](crate::Machine::moves).
    MoveChanged {
        /// The queue; `None` when only an epoch has changed.
        queue: Option<QueueId>,
    },
    /// A global parameter was set or deleted.
    GlobalParameterChanged {
        /// Name of the parameter.
        name: ShortStr,
    },
}
