//! Queues as they were declared, and where they live.

use types::{FieldTable, GroupId, NodeId, QueueId, ShortStr, Timestamp};

/// Identifies a client's connection; unique over all nodes and restarts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId {
    /// The node that the client is connected to.
    pub node: NodeId,
    /// Number of the connection. It grows within a node, also across restarts.
    pub serial: u64,
}

/// One incarnation of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Home {
    /// The node.
    pub node: NodeId,
    /// Number of the incarnation. It grows with each start of the node.
    pub boot: u64,
}

/// The type with which a queue was declared. It is kept and reported, and decides which properties a queue may have and
/// some defaults; classic and quorum queues otherwise work the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueueType {
    /// `classic`
    Classic,
    /// `quorum`
    Quorum,
    /// `stream`
    Stream,
}

/// A queue, as it was declared, and where its messages are.
#[derive(Clone, Debug, PartialEq)]
pub struct Queue {
    /// Id of the queue. A queue that is deleted and declared again gets another one.
    pub id: QueueId,
    /// Name of the vhost.
    pub vhost: ShortStr,
    /// Name of the queue.
    pub name: ShortStr,
    /// Whether the queue was declared durable; never true for exclusive queues.
    pub durable: bool,
    /// Whether the queue is deleted when its last consumer ends.
    pub auto_delete: bool,
    /// The connection that the queue is exclusive to, if any.
    pub owner: Option<ConnectionId>,
    /// The queue's arguments, as declared; with the default `x-queue-type` added where the client gave none.
    pub arguments: FieldTable,
    /// The type with which the queue was declared.
    pub declared_type: QueueType,
    /// Set once an operator has changed the type. Clients may then declare the queue as classic or as quorum.
    pub is_retyped: bool,
    /// Set while an operator has stopped its deliveries. From data format 4 on.
    pub is_paused: bool,
    /// The group that holds the queue's messages: a replicated group, or the memory of a node.
    pub group: GroupId,
    /// The group in which the queue was declared, once it has moved.
    pub first_group: Option<GroupId>,
    /// The node incarnation at which the queue was declared, or that took it over. When `group` is local, the queue
    /// lives in its memory.
    pub home: Home,
    /// When it was declared.
    pub created_at: Timestamp,
    /// Whether the queue keeps the history or the delayed messages of the exchange whose name it has. Clients cannot name
    /// such a queue.
    pub is_history: bool,
}

impl QueueType {
    /// Returns the type that has this name in `x-queue-type`. As in RabbitMQ, the names of its modules are accepted
    /// too. It knows only the types that can be a default, which [`QueueType::Stream`] cannot.
    pub fn parse(text: &[u8]) -> Option<Self> {
        match text {
            b"classic" | b"rabbit_classic_queue" => Some(QueueType::Classic),
            b"quorum" | b"rabbit_quorum_queue" => Some(QueueType::Quorum),
            _ => None,
        }
    }

    /// Returns the type's name in `x-queue-type`.
    pub fn as_str(self) -> &'static str {
        match self {
            QueueType::Classic => "classic",
            QueueType::Quorum => "quorum",
            QueueType::Stream => "stream",
        }
    }
}

/// The name of the queue that has the client ids, wills and retained messages of a virtual host. No client can declare it.
pub const STATE_QUEUE: ShortStr = ShortStr::from_static("amq.state");

impl Queue {
    /// Returns whether it is the [`STATE_QUEUE`] of its virtual host.
    pub fn is_state(&self) -> bool {
        self.name == STATE_QUEUE
    }

    /// Returns the group to which sessions submit their commands for the queue. It stays the same when the queue moves, so
    /// that these keep their order. Replication passes them on.
    pub fn address(&self) -> GroupId {
        self.first_group.unwrap_or(self.group)
    }

    /// Returns whether the queue's messages are in the memory of one node.
    pub fn is_local(&self) -> bool {
        self.group.local_node().is_some()
    }

    /// Returns whether the queue is exclusive to another connection than this one.
    pub fn is_locked_for(&self, connection: ConnectionId) -> bool {
        self.owner.is_some_and(|owner| owner != connection)
    }
}
