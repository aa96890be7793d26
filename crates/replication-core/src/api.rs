//! The interface between replication and the broker.
//!
//! The broker calls [`Groups`] to send commands to queues, [`Metadata`] to change what is declared, [`Counts`] and
//! [`PeerAsk`]. It implements [`Sessions`] and [`MetadataObserver`], through which replication reports what the groups
//! have decided.

use std::{collections::BTreeMap, future::Future, pin::Pin, sync::Arc, time::Duration};

use bytes::Bytes;
use capabilities::{Capability, DataFormat, Feature, Missing};
use proto::requests::{LinkRequest, ManagementRequest, PeerRequest};
use queue::{Cancelled, Command, DeadLetter, DeathReason, QueueEnded};
use types::{Blob, ConsumerKey, GroupId, MessageRef, NodeId, QueueId, SeqRange, SessionId};

/// A boxed future, so that the traits here can be objects.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The order of acks and the messages of other sessions that this node holds back for a busy group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AckOrder {
    /// The acks are applied after all messages that were submitted before them.
    #[default]
    AfterMessages,
    /// They may be applied first.
    MayOvertake,
}

/// What a queue takes on one replica. Unit: bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueueSize {
    /// The queue.
    pub queue: QueueId,
    /// What counts against quotas.
    pub stored: queue::StoredParts,
    /// Its [memory](queue::Machine::memory).
    pub memory: u64,
}

/// Takes commands for the queues of a group, on whichever node the group's leader is.
///
/// The default methods are for test doubles without terms, moves or streams, and are wrong for a real cluster. An implementation
/// or wrapper that serves one has `#[deny(clippy::missing_trait_methods)]`.
pub trait Groups: Send + Sync + 'static {
    /// Sends a session's commands to a group, with the message records that they name by slot.
    ///
    /// Returns at once. The answers come by [`Sessions::replied`] with the same `token`, after a majority has the
    /// commands on disk and the leader has applied them. When the leader changes, the commands are sent again, and are
    /// applied once all the same. Chunks of one session for one group are applied in the order of the calls. The caller
    /// bounds the bytes that it has in flight.
    ///
    /// Commands for a queue that has moved are passed on to its group. Their order is then kept for each queue, if they are all
    /// submitted to its [address](metadata::Queue::address).
    ///
    /// A chunk that only asks for depths may be answered from the leader's memory. It counts all that this node submitted before,
    /// and may count what is submitted while it waits.
    fn submit(&self, group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, blob: Blob);

    /// Does as [`Groups::submit`] for acks and credit whose answers are not urgent. While their queues have no ready messages,
    /// they wait up to 50 ms for other commands, with which they share a log entry.
    fn submit_acks(&self, group: GroupId, session: SessionId, token: u64, commands: Vec<Command>, _order: AckOrder) {
        self.submit(group, session, token, commands, Blob::default());
    }

    /// Returns whether this node leads the given shard group now. It is a hint for placing a queue near its declarer.
    fn is_leader(&self, group: GroupId) -> bool;

    /// Returns whether this node leads the group, and would also with all nodes up.
    fn is_preferred_leader(&self, group: GroupId) -> bool {
        self.is_leader(group)
    }

    /// Returns the group that has the queue with this [address](metadata::Queue::address) now, as far as this node knows.
    fn group_of(&self, address: GroupId, _queue: QueueId) -> GroupId {
        address
    }

    /// Submits a command that must not reach the group's next leader. It is dropped if this node does not lead the group in
    /// that term, or cannot append it to the log; the group then hands over its [dead letters](Sessions::dead_letters) again.
    /// The command does not follow a queue that has moved, and may get no answer.
    fn submit_as_leader(&self, group: GroupId, _term: u64, session: SessionId, token: u64, command: Command) {
        self.submit(group, session, token, vec![command], Blob::default());
    }

    /// Returns whether a group has been created, and this node can reach a majority of its voters.
    fn is_available(&self, _group: GroupId) -> bool {
        true
    }

    /// Returns whether a majority of a group's voters is known to be lost. A group that is being created, or whose voters this
    /// node is still dialling, is not [available](Self::is_available), and does not lack a majority either.
    fn lacks_majority(&self, _group: GroupId) -> bool {
        false
    }

    /// Returns the messages per second that a group has taken recently; `None` when this node has no replica of it.
    fn message_rate(&self, _group: GroupId) -> Option<u64> {
        None
    }

    /// Returns the name of the node that leads a group, as far as this node knows.
    fn leader_name(&self, _group: GroupId) -> Option<String> {
        None
    }

    /// Returns the names of the nodes that store a group, as far as this node knows.
    fn replica_names(&self, _group: GroupId) -> Vec<String> {
        Vec::new()
    }

    /// Returns the shard groups of the cluster: the replicated groups that have queues in them.
    fn shards(&self) -> Vec<GroupId>;

    /// Returns whether this node can reach the given one at this moment; always `true` for itself.
    fn is_node_up(&self, node: NodeId) -> bool;

    /// Returns whether the queues in a node's memory are lost, or it is no member. Those of a node that only reconnects are not.
    fn has_lost_memory(&self, node: NodeId) -> bool;

    /// Returns the number of replicas that a shard group is placed on; `None` when it is not known.
    fn replica_count(&self, _group: GroupId) -> Option<usize> {
        None
    }

    /// Returns the next messages of a queue that are to be labelled, with their records as `Peeked` or `Repairing`. `None` if there
    /// are none, or this node does not lead the group.
    fn label_job(&self, _group: GroupId, _queue: QueueId) -> BoxFuture<Option<(queue::LabelJob, Answer)>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns the members of the cluster.
    fn member_ids(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// Returns whether the cluster has other members than this node.
    fn has_peers(&self) -> bool {
        false
    }

    /// Tells the group's leader whether a session has room for more messages of a consumer. Returns at once. If this is
    /// lost on the way, the leader sends again everything that the sessions of this node hold.
    ///
    /// Groups that always deliver all that a consumer may have need not implement it.
    fn pace(&self, _group: GroupId, _consumer: ConsumerKey, _queue: QueueId, _pace: Pace) {}

    /// Returns the first consumer of a queue that gets messages: of one with a single active consumer, that one. `None`
    /// also when this node has no replica of the queue.
    fn active_consumer(&self, _group: GroupId, _queue: QueueId) -> Option<ConsumerKey> {
        None
    }

    /// Returns the ready messages of a queue in this node's replica, if it has a consumer whose priority is not negative.
    fn backlog_of_consumers(&self, _group: GroupId, _queue: QueueId) -> Option<u64> {
        None
    }

    /// Returns the ready messages of a queue in this node's replica, if `basic.get` has asked it within this time.
    fn backlog_of_pollers(&self, _group: GroupId, _queue: QueueId, _within: Duration) -> Option<u64> {
        None
    }

    /// Returns the [oldest message](queue::Machine::head_message) of a queue in this node's replica of a group.
    fn head_message(&self, _group: GroupId, _queue: QueueId) -> Option<MessageRef> {
        None
    }

    /// Returns the [arrival time](queue::Machine::head_arrival) of that message.
    fn head_arrival(&self, _group: GroupId, _queue: QueueId) -> Option<types::Timestamp> {
        None
    }

    /// Returns the [state of a queue's deliveries](queue::Machine::progress) in this node's replica of a group.
    fn queue_progress(&self, _group: GroupId, _queue: QueueId) -> Option<queue::Progress> {
        None
    }

    /// Returns whether this node's replica is known to lack a message's body, and looks for a copy.
    fn is_unreadable(&self, _group: GroupId, _message: MessageRef) -> bool {
        false
    }

    /// Reads a message's record from this node's replica, with the rest of its log entry; `None` when it is consumed or
    /// unreadable.
    fn read_message(&self, _group: GroupId, _message: MessageRef) -> BoxFuture<Option<Bytes>> {
        Box::pin(async { None })
    }

    /// Returns the [stored bytes](queue::Machine::stored_bytes) of the next queues in this node's replica, ascending by id.
    /// Returns none after the last.
    fn stored_bytes(&self, _group: GroupId, _after: Option<QueueId>) -> Vec<(QueueId, u64)> {
        Vec::new()
    }

    /// Does as [`Groups::stored_bytes`], with the parts of each size and the memory of each queue.
    fn sizes(&self, group: GroupId, after: Option<QueueId>) -> Vec<QueueSize> {
        let size = |(queue, bytes)| QueueSize { queue, stored: [bytes, 0, 0, 0, 0], memory: 0 };
        self.stored_bytes(group, after).into_iter().map(size).collect()
    }

    /// Waits until a stream has messages at that place, however long that takes, and returns some. Cancel safe.
    fn read_stream(&self, _group: GroupId, _queue: QueueId, _start: queue::StreamStart) -> BoxFuture<StreamPage> {
        Box::pin(std::future::pending())
    }

    /// Does as [`Groups::read_stream`], but does not wait if all messages from that place on are lost or dropped. The page then
    /// has no records, and the stream's next offset.
    fn read_stream_or_gap(&self, group: GroupId, queue: QueueId, start: queue::StreamStart) -> BoxFuture<StreamPage> {
        self.read_stream(group, queue, start)
    }

    /// Does as [`Groups::read_stream`], and tells in which batches the messages came.
    fn read_stream_batches(
        &self,
        _group: GroupId,
        _queue: QueueId,
        _start: queue::StreamStart,
    ) -> BoxFuture<StreamBatches> {
        Box::pin(std::future::pending())
    }

    /// Asks a stream's leader, however long that takes. The answer has all that this node was told to be applied. Cancel safe.
    fn query_stream(&self, _group: GroupId, _stream: QueueId, _query: stream::Query) -> BoxFuture<stream::Answer> {
        Box::pin(std::future::pending())
    }

    /// Returns the extent of a stream in this node's replica; `None` when this node has no replica of such a stream.
    fn local_stream_state(&self, _group: GroupId, _stream: QueueId) -> Option<stream::StreamState> {
        None
    }

    /// Reads a page of the entries of this node's replica that still hold a message, from an index on.
    ///
    /// # Errors
    /// When the store cannot be read.
    fn stored_entries(&self, _group: GroupId, _from: u64) -> BoxFuture<Result<StoredEntries, String>> {
        Box::pin(async { Ok(StoredEntries::default()) })
    }
}

/// Whether a session takes more messages for one of its consumers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// The session has enough for now.
    Pause,
    /// The session has room for more messages, from this delivery number on.
    From(u64),
}

/// Receives what the groups decide for the sessions of this node. Implemented by the broker.
///
/// Calls must not block. For one session and group they come in the order of the log, with one exception: when an
/// answer was lost on the way, it comes late, or [`ChunkReplies::AppliedUnanswered`] does in its place.
pub trait Sessions: Send + Sync + 'static {
    /// Hands over the answers to the chunk that was submitted with this `token`.
    fn replied(&self, session: SessionId, group: GroupId, token: u64, replies: ChunkReplies);

    /// Hands over messages for a consumer. After a change of leader, or when the link to the leader was down, messages
    /// may come again: the session drops those whose delivery numbers it has seen.
    fn deliver(&self, delivery: SessionDelivery);

    /// Reports that a consumer has ended without a request of its session.
    fn cancelled(&self, cancelled: Cancelled);

    /// Hands over messages for the dead letter exchange of a queue that this node leads, in the order in which they
    /// died.
    ///
    /// The broker reports what has become of them with [`Command::SettleDead`] or [`Command::RetryDead`], submitted to
    /// the same group. After a change of leader, the new leader's broker gets those that were not settled.
    fn dead_letters(&self, group: GroupId, letters: DeadLetterBatch);

    /// Reports that a queue which this node leads has a [job](Groups::label_job). The broker submits its result to the group.
    fn labels_wanted(&self, _group: GroupId, _queue: QueueId) {}

    /// Reports messages that died in a queue without a dead letter exchange, in a group that this node leads.
    fn messages_dropped(&self, _queue: QueueId, _reason: DeathReason, _count: u64) {}

    /// Returns whether this node is known to have all changes of the metadata.
    fn has_metadata_lease(&self) -> bool {
        true
    }

    /// Reports that a purge has taken effect after its session was told that no answer would come.
    fn purged_late(&self, _queue: QueueId, _messages: u64) {}

    /// Reports queues that have ended in a group that this node leads: the broker has metadata forget them.
    ///
    /// The report is repeated until metadata has forgotten the queue; the reason in a repeated report is inferred from
    /// the queue's settings. A queue that a client deleted is reported, too, when the client's node failed to tell
    /// metadata.
    fn queues_ended(&self, group: GroupId, queues: Vec<QueueEnded>);

    /// Reports all alarms that stand, on this node and on the nodes that it can reach, each time that they have
    /// changed. Publishers are blocked while there are any. The implementation must not raise, clear or list alarms
    /// itself: they are locked during the call.
    fn alarms_changed(&self, alarms: Vec<(NodeId, AlarmKind)>);

    /// Returns a number that the open sessions of one connection share, and no other open session has. Their requests keep
    /// their order behind a message to very many queues.
    fn connection_key(&self, _session: SessionId) -> Option<usize> {
        None
    }

    /// Reports that the group has ended the sessions of this node, because it took the node for dead. Sessions that
    /// have consumers or unanswered chunks in the group must end.
    fn sessions_lost(&self, group: GroupId);

    /// Does as [`Sessions::sessions_lost`] for these sessions, which are sorted. Others that use this address have their queues
    /// in other groups.
    fn some_sessions_lost(&self, address: GroupId, _sessions: &[SessionId]) {
        self.sessions_lost(address);
    }
}

/// The answers to one chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChunkReplies {
    /// The chunk was applied: one answer for each command, in order.
    Applied(Vec<Answer>),
    /// The chunk was applied once, on an earlier try. Its answers were lost with the leader that had them.
    AppliedUnanswered,
    /// No answer will come: the group has answered nothing for too long, or has ended this node's sessions. It is not
    /// known whether the chunk was applied, or will be.
    Unavailable,
}

/// The answer to one command: the machine's reply, with the message records that belong to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// A reply without messages.
    Reply(queue::Reply),
    /// The reply to [`Command::Get`], and the record of the fetched message; the record is empty when it is missing or
    /// damaged on disk. [`Command::PeekHeld`] then tells whether it is being repaired or lost.
    Got(queue::Got, Bytes),
    /// The messages that [`Command::Peek`] found.
    Peeked(PeekedRecords),
    /// In place of [`Answer::Peeked`] while the body of one of the messages is being fetched from another replica. Also in place of
    /// any answer to a get, a peek or a search that would show a large command half done.
    Repairing {
        /// The pause after which to repeat the command.
        retry_after: Duration,
    },
}

/// Messages that were read without being taken from their queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeekedRecords {
    /// The message records, in the order of the reply. That of a message that no replica has supplied is empty.
    pub records: Vec<Bytes>,
    /// The position from which the next [`Command::Peek`] goes on; `None` when there are no more messages.
    pub next: Option<u64>,
    /// The key from which the next [scan](queue::KeyedCommand::Scan) goes on; `None` after the last.
    pub next_key: Option<types::ShortStr>,
    /// See [`queue::Peeked::counts`].
    pub counts: Vec<u32>,
    /// See [`queue::Peeked::places`].
    pub places: Vec<queue::Place>,
    /// See [`queue::Peeked::next_place`].
    pub next_place: Option<queue::Place>,
}

/// Messages for one consumer of this node, with their records.
#[derive(Clone, Debug)]
pub struct SessionDelivery {
    /// The consumer that gets the messages.
    pub consumer: ConsumerKey,
    /// The queue that they come from.
    pub queue: QueueId,
    /// Delivery number of the first message; the others follow without a gap.
    pub first_seq: u64,
    /// The messages, in order.
    pub messages: Vec<DeliveredRecord>,
    /// Whether the consumer holds more messages after these. They come when the session [asks](Groups::pace) for them.
    pub has_more: bool,
}

/// One message of a delivery.
#[derive(Clone, Debug, Default)]
pub struct DeliveredRecord {
    /// The message record ([`types::MessageRecord`]).
    pub record: Bytes,
    /// Whether the message was given to a consumer before.
    pub redelivered: bool,
    /// Number of deliveries that failed before this one.
    pub delivery_count: u32,
    /// Set if the broker has interrupted an earlier delivery, which `delivery_count` leaves out.
    pub is_interrupted: bool,
    /// Set if no replica has the record. The session answers with [`Command::Withhold`].
    pub is_lost: bool,
}

/// Messages of one queue for its dead letter exchange, with their records.
#[derive(Clone, Debug)]
pub struct DeadLetterBatch {
    /// The queue in which they died.
    pub queue: QueueId,
    /// The messages with their records, in the order in which they died. A batch without any says that the queue has
    /// parked messages, which this node has to try again.
    pub letters: Vec<(DeadLetter, Bytes)>,
    /// The term in which this node leads the queue's group, for [`Groups::submit_as_leader`].
    pub term: u64,
    /// See [`queue::DeadLetters::in_flight`].
    pub in_flight: Option<Vec<SeqRange>>,
}

/// The resource that a node is short of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AlarmKind {
    /// Memory.
    Memory,
    /// Disk.
    Disk,
}

impl AlarmKind {
    /// Returns the resource's name in lower case.
    pub fn as_str(self) -> &'static str {
        match self {
            AlarmKind::Memory => "memory",
            AlarmKind::Disk => "disk",
        }
    }
}

/// Sends requests for administration to other nodes, such as for a listing of what lives on every node.
pub trait PeerAsk: Send + Sync + 'static {
    /// Returns all nodes of the cluster, this one included.
    fn nodes(&self) -> Vec<NodeId>;

    /// Sends a request to a node (this one included), and waits for the answer for at most `limit`. Request and answer have
    /// at most [`ASK_BYTES_MAX`] bytes each. A node whose version lacks the request answers with no bytes.
    ///
    /// # Errors
    /// When there is no answer.
    fn request(&self, node: NodeId, request: PeerRequest, limit: Duration) -> BoxFuture<Result<Bytes, AskError>>;
}

/// Answers one family of the [requests](PeerAsk::request) of other nodes.
pub trait RequestHandler<R>: Send + Sync + 'static {
    /// Returns the answer. The future is dropped when nobody waits for the answer any more.
    fn handle(&self, request: R) -> BoxFuture<Bytes>;
}

/// The handlers of the requests that are not about Raft itself. A request without a handler is answered with no bytes.
#[derive(Clone, Default)]
pub struct RequestHandlers {
    /// Answers for shovels and federation.
    pub links: Option<Arc<dyn RequestHandler<LinkRequest>>>,
    /// Answers for the HTTP API.
    pub management: Option<Arc<dyn RequestHandler<ManagementRequest>>>,
    /// Answers a one-time public key with the cluster secret.
    pub secret: Option<Arc<dyn RequestHandler<Bytes>>>,
}

impl std::fmt::Debug for RequestHandlers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RequestHandlers").finish_non_exhaustive()
    }
}

/// Largest question and largest answer between nodes. Unit: bytes.
pub const ASK_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The reason why a node has not answered a question.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    /// The node is not a member of the cluster.
    #[error("there is no such node")]
    NoSuchNode,
    /// The node cannot be reached.
    #[error("the node is down")]
    Down,
    /// The node did not answer in time.
    #[error("the node did not answer in time")]
    Timeout,
    /// The question or the answer is larger than [`ASK_BYTES_MAX`].
    #[error("the answer is larger than 16 MiB")]
    TooLarge,
    /// The node cannot answer now, or the request failed; the text says why.
    #[error("the node did not answer: {0}")]
    Refused(String),
}

/// Counts things by name over the whole cluster. Each node adds up its own, and tells the others. What a node counts is
/// left out of the totals while it cannot be reached.
pub trait Counts: Send + Sync + 'static {
    /// Adds `by` to this node's count under a name. The other nodes learn of it within a fraction of a second.
    fn add(&self, name: &[u8], by: i64);

    /// Returns the sum of what this node and those that it can reach count under a name.
    fn total(&self, name: &[u8]) -> u64;

    /// Replaces the gauges that this node reports under a topic. Gauges of zero are left out.
    fn report(&self, _topic: u8, _gauges: &BTreeMap<Bytes, u64>) {}

    /// Returns the gauges of the other nodes that this one can reach. A name comes once for each node that reports it.
    fn reports_of_peers(&self, _topic: u8) -> Vec<(Bytes, u64)> {
        Vec::new()
    }
}

/// Reads and changes the metadata: everything that is declared, and the members of the cluster.
pub trait Metadata: Send + Sync + 'static {
    /// Proposes a command at once, and waits until it is committed and this node has applied it.
    ///
    /// Commands are applied in the order of the calls. Only when the leader changes meanwhile, those that were not
    /// answered yet may be applied in any order.
    ///
    /// # Errors
    /// When no majority answered in time. The command may have been applied, or may be applied later.
    fn change(&self, command: metadata::Command) -> BoxFuture<Result<AppliedChange, MetadataUnavailable>>;

    /// Proposes a command and waits until it is committed, this node has applied it, and so have all live nodes. Waits
    /// for a slow node for a second at most, and for up to a minute while that node works on its metadata.
    ///
    /// # Errors
    /// As [`Metadata::change`].
    fn propose(&self, command: metadata::Command) -> BoxFuture<Result<metadata::Reply, MetadataUnavailable>> {
        let change = self.change(command);
        Box::pin(async move {
            let AppliedChange { reply, spread } = change.await?;
            spread.await;
            Ok(reply)
        })
    }

    /// Returns a number that changes whenever this node has stood still for so long that it may have missed changes.
    fn pauses(&self) -> u32 {
        0
    }

    /// Returns whether this node has every change that any client has been told of, as far as timers can show that.
    fn has_lease(&self) -> bool {
        true
    }

    /// Locks the metadata for reading, as far as this node has applied it. The guard must not be held across an await.
    fn read(&self) -> parking_lot::RwLockReadGuard<'_, metadata::Machine>;

    /// Checks that the cluster can use a capability. Nothing that needs it may be proposed otherwise.
    ///
    /// # Errors
    /// When its data format lacks it.
    fn require(&self, capability: Capability) -> Result<(), Missing> {
        if self.read().has(capability) {
            return Ok(());
        }
        Err(Missing { capability, member: self.member_without(capability.format()) })
    }

    /// Describes a member that keeps the cluster from switching to a format, because it is older or has not been heard of.
    fn member_without(&self, format: DataFormat) -> Option<String>;
}

/// Messages of a stream with consecutive offsets: at least one, except from [`Groups::read_stream_or_gap`].
#[derive(Clone, Debug)]
pub struct StreamPage {
    /// The offset of the first.
    pub offset: u64,
    /// Their records, which all readers of that place share.
    pub records: Arc<[Bytes]>,
}

/// A page of a stream, with the batches in which its messages came.
#[derive(Clone, Debug)]
pub struct StreamBatches {
    /// The messages.
    pub page: StreamPage,
    /// The offset behind each batch, and its time.
    pub ends: Arc<[(u64, types::Timestamp)]>,
    /// The offset at which the stream's last batch begins.
    pub last_batch: u64,
}

/// Log entries that still hold a message.
#[derive(Clone, Debug, Default)]
pub struct StoredEntries {
    /// Each index with its blob, which is empty if the store has lost it.
    pub blobs: Vec<(u64, Bytes)>,
    /// The index of the next such entry.
    pub next: Option<u64>,
}

/// A change of metadata that this node has applied.
pub struct AppliedChange {
    /// The reply of the metadata machine.
    pub reply: metadata::Reply,
    /// Waits until all live nodes have applied the change, but no longer than a second.
    pub spread: BoxFuture<()>,
}

impl std::fmt::Debug for AppliedChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AppliedChange").field("reply", &self.reply).finish_non_exhaustive()
    }
}

/// Follows the metadata: hears of each change, on every node, in order. Implemented by the broker.
pub trait MetadataObserver: Send + Sync + 'static {
    /// Reports the events of one applied command. `machine` is in the state after it.
    fn changed(&self, machine: &metadata::Machine, events: &[metadata::Event]);

    /// Reports that the whole state was replaced: at the start of the node, or by a snapshot.
    fn replaced(&self, machine: &metadata::Machine);
}

/// Error of a change that no majority of the metadata group answered in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("metadata could not be changed: no majority of the cluster answered in time")]
pub struct MetadataUnavailable;
