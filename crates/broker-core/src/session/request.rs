//! The requests of a session. A session acts on them in order.
//!
//! Names may be slices of a receive buffer. Where a request uses an existing queue, an empty name stands for the queue
//! that the session has declared last. A request with `no_wait` gets no response unless it fails.

mod state;

pub use self::state::{
    Claim, DISCARDED_NOTE, Earlier, INHERITED_NOTE, Lease, Quota, RETAINED_PER_UPDATE_MAX, Rebinding, Scan, StateCall,
    StateResponse, SurveyedQueue, Will,
};

use std::sync::Arc;

use bytes::Bytes;
use filter::Filter;
use message::{Annotations, Format, View};
pub use metadata::Target as Destination;
use queue::SettlementKind;
use smallvec::SmallVec;
use types::{FieldTable, QueueId, SeqRange, ShortStr};

/// Something that a client asks of a session.
#[derive(Clone, Debug)]
pub enum Request {
    /// Publishes a message.
    Publish(Publish),
    /// Settles deliveries.
    Settle {
        /// The fate of the messages.
        disposition: Disposition,
        /// The deliveries.
        deliveries: SettledList,
        /// Set if this takes effect only with the next [`Call::Commit`].
        transactional: bool,
    },
    /// Returns all deliveries that the client holds to their queues.
    Recover {
        /// The deliveries.
        deliveries: SettledList,
        /// Set if the client waits for a response.
        has_reply: bool,
    },
    /// Sets the credit of the session's consumers that have [explicit credit](Subscribe::explicit_credit).
    Credit(Credit),
    /// A request that has a response.
    Call(Call),
    /// Stops deliveries, and asks for [`Protocol::drained`](super::Protocol::drained) when the earlier requests have
    /// had their responses, errors and returned messages.
    Drain,
    /// Pauses or resumes the deliveries of the session, at once.
    PauseDeliveries(bool),
}

/// A request that has a [`Response`](super::Response). Later requests wait for it, but for declarations that do not
/// depend on it.
#[derive(Clone, Debug)]
pub enum Call {
    /// Declares an exchange.
    DeclareExchange(DeclareExchange),
    /// Deletes an exchange, if it exists.
    DeleteExchange(DeleteExchange),
    /// Declares a queue.
    DeclareQueue(DeclareQueue),
    /// Deletes a queue, if it exists.
    DeleteQueue(DeleteQueue),
    /// Adds a binding.
    Bind(Binding),
    /// Removes a binding.
    Unbind(Binding),
    /// Drops the ready messages of a queue.
    Purge(Purge),
    /// Adds a consumer.
    Subscribe(Subscribe),
    /// Ends a consumer. The client keeps the deliveries that it holds.
    Cancel(Cancel),
    /// Fetches one message.
    Get(Get),
    /// Sets the credit of consumers.
    SetPrefetch(Prefetch),
    /// Carries out the transactional publishes and settlements since the last commit or rollback.
    Commit,
    /// Drops them.
    Rollback,
    /// Checks that an exchange exists and that the client may publish to it.
    CheckExchange(ShortStr),
    /// Describes a queue, if it exists.
    FindQueue(FindQueue),
    /// Lists the arguments of the bindings that have this source, destination and routing key.
    ListBindings(Binding),
    /// Reads a page of a queue's ready messages, and leaves them there.
    Browse(Browse),
    /// Merges annotations into a message that the client holds.
    Annotate(Annotate),
    /// Finds the positions in their queue of messages that the client holds.
    Locate(Settled),
    /// Acts on a client id or on retained messages.
    State(Box<StateCall>),
    /// Does nothing. Its response shows that the session has acted on all earlier requests.
    Barrier,
}

/// The kind of a request, by which responses and failures refer to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the requests")]
pub enum RequestKind {
    Publish,
    Recover,
    DeclareExchange,
    DeleteExchange,
    BindExchange,
    UnbindExchange,
    DeclareQueue,
    DeleteQueue,
    BindQueue,
    UnbindQueue,
    Purge,
    Subscribe,
    Cancel,
    Get,
    SetPrefetch,
    Commit,
    Rollback,
    CheckExchange,
    FindQueue,
    ListBindings,
    Browse,
    Annotate,
    Locate,
    State,
    Barrier,
}

/// A published message. The protocol has checked its size and the layout of its properties.
#[derive(Clone)]
pub struct Publish {
    /// The exchange; empty for the default exchange.
    pub exchange: ShortStr,
    /// The routing key.
    pub routing_key: ShortStr,
    /// Set if the client wants the message back when no queue takes it.
    pub mandatory: bool,
    /// The encoding of the properties and the body, in which the message is stored.
    pub format: Format,
    /// The encoded properties.
    pub properties: Bytes,
    /// The body.
    pub body: Body,
    /// The number by which it is confirmed, if the client wants that. The numbers of a session ascend.
    pub confirm_seq: Option<u64>,
    /// Set if it goes to its queues only with the next [`Call::Commit`].
    pub transactional: bool,
    /// Set if a shovel or a federation link forwards it.
    pub forward: Option<Box<Forward>>,
}

/// The requests of a link that forwards a message.
#[derive(Clone, Debug, Default)]
pub struct Forward {
    /// The only queue that gets the message, as if through the default exchange. The message's exchange, routing key
    /// and `CC` are stored, and route nothing.
    pub queue: Option<ShortStr>,
    /// Set to have queues skip the message if they have taken it before.
    pub id: Option<ForwardId>,
    /// Set to have a full queue refuse the message instead of dropping another. Needs data format 6.
    pub needs_room: bool,
}

/// Identifies a message however often it is forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForwardId {
    /// Stands for the queue or stream that it comes from.
    pub source: u64,
    /// Its position there.
    pub position: u64,
}

/// A message body in the pieces in which it was received.
#[derive(Clone, Default)]
pub struct Body(SmallVec<Bytes, 1>);

/// The fate of messages that a client settles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disposition {
    /// They leave their queue.
    Ack,
    /// They are dead-lettered or dropped.
    Discard,
    /// They go back to their queue.
    Requeue {
        /// Set if the delivery counts as failed.
        failed: bool,
    },
    /// They go back for other consumers, unless their queue dead-letters them.
    Decline {
        /// Set if the delivery counts as failed.
        failed: bool,
    },
    /// They go back without a word of the client. That is a failed delivery, unless the broker has
    /// [interrupted](crate::Client::note_interruption) the client.
    Abandon,
}

impl From<Disposition> for SettlementKind {
    fn from(disposition: Disposition) -> Self {
        match disposition {
            Disposition::Ack => SettlementKind::Settle,
            Disposition::Discard => SettlementKind::Discard,
            Disposition::Requeue { failed } => SettlementKind::Return { failed },
            Disposition::Decline { failed } => SettlementKind::Decline { failed },
            Disposition::Abandon => SettlementKind::Return { failed: true },
        }
    }
}

/// Consecutive deliveries of one consumer from one queue; see [`Delivery`](super::Delivery).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settled {
    /// The consumer's number in the session.
    pub consumer: u32,
    /// The queue.
    pub queue: QueueId,
    /// The delivery numbers.
    pub range: SeqRange,
}

/// Deliveries that are settled together.
pub type SettledList = SmallVec<Settled, 1>;

/// See [`Call::DeclareExchange`].
#[derive(Clone, Debug, Default)]
pub struct DeclareExchange {
    /// Its name.
    pub exchange: ShortStr,
    /// Its type, such as `topic`.
    pub kind: ShortStr,
    /// Set to check only that it exists.
    pub passive: bool,
    /// Set if it outlives restarts.
    pub durable: bool,
    /// Set if it is deleted with its last binding.
    pub auto_delete: bool,
    /// Set if clients may not publish to it.
    pub internal: bool,
    /// Its arguments.
    pub arguments: FieldTable,
    /// Set for no response.
    pub no_wait: bool,
}

/// See [`Call::DeleteExchange`].
#[derive(Clone, Debug, Default)]
pub struct DeleteExchange {
    /// Its name.
    pub exchange: ShortStr,
    /// Set to fail if it has bindings.
    pub if_unused: bool,
    /// Set for no response.
    pub no_wait: bool,
}

/// See [`Call::DeclareQueue`].
#[derive(Clone, Debug, Default)]
pub struct DeclareQueue {
    /// Its name; empty to have the broker choose one.
    pub queue: ShortStr,
    /// Set to check only that it exists.
    pub passive: bool,
    /// Set if it outlives restarts.
    pub durable: bool,
    /// Set if only this connection may use it, and it is deleted with the connection.
    pub exclusive: bool,
    /// Set if it is deleted with its last consumer.
    pub auto_delete: bool,
    /// Its arguments.
    pub arguments: FieldTable,
    /// Set for no response.
    pub no_wait: bool,
}

/// See [`Call::DeleteQueue`].
#[derive(Clone, Debug, Default)]
pub struct DeleteQueue {
    /// Its name.
    pub queue: ShortStr,
    /// Set to fail if it has consumers.
    pub if_unused: bool,
    /// Set to fail if it has messages.
    pub if_empty: bool,
    /// Set for no response.
    pub no_wait: bool,
}

/// See [`Call::Bind`] and [`Call::Unbind`].
#[derive(Clone, Debug)]
pub struct Binding {
    /// The exchange from which messages come.
    pub source: ShortStr,
    /// The queue or exchange to which they go.
    pub destination: Destination,
    /// The routing key. If both it and a queue's name are empty, it is the name of the queue declared last.
    pub routing_key: ShortStr,
    /// The binding's arguments.
    pub arguments: FieldTable,
    /// Set for no response.
    pub no_wait: bool,
}

/// See [`Call::Purge`].
#[derive(Clone, Debug, Default)]
pub struct Purge {
    /// The queue.
    pub queue: ShortStr,
    /// Set for no response.
    pub no_wait: bool,
}

/// See [`Call::Subscribe`].
#[derive(Clone, Debug, Default)]
pub struct Subscribe {
    /// The queue or stream.
    pub queue: ShortStr,
    /// The consumer's name, unique in the session; empty to have the broker choose one.
    pub consumer_tag: ShortStr,
    /// Set if deliveries are settled as they are sent.
    pub no_ack: bool,
    /// Set to be the queue's only consumer.
    pub exclusive: bool,
    /// Set to tell the exclusive consumer of another session that it is [contested](crate::Protocol::contested). Needs data format 4,
    /// in which that consumer is ended instead.
    pub takes_over: bool,
    /// The consumer's arguments, such as `x-priority` and `x-stream-offset`. A queue keeps what `x-selector` does not match.
    pub arguments: FieldTable,
    /// Set for no response.
    pub no_wait: bool,
    /// Set if it gets messages only by [`Request::Credit`], whatever the client holds and whatever the prefetch.
    pub explicit_credit: bool,
    /// The time for which the queue outlives it.
    pub lease: Option<Lease>,
    /// The messages that it wants. A stream keeps the others, and a queue drops them.
    pub selector: Option<Arc<Selector>>,
    /// Set if the queue is its own subscription to a topic. A selector in its arguments then drops the other messages too.
    pub is_of_topic: bool,
    /// Set if its protocol has only text in headers, which a selector in its arguments then reads as numbers and booleans too.
    pub has_text_headers: bool,
}

/// Chooses messages by their content and their publisher.
#[derive(Clone, Debug, Default)]
pub struct Selector {
    /// The condition that a message has to meet.
    pub filter: Filter,
    /// Set to skip the messages that this connection has published.
    pub skips_own: bool,
}

/// See [`Request::Credit`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Credit {
    /// The number of deliveries that the client takes, counted from the consumer's start. It may be lower than before.
    pub limit: u64,
    /// Set if the client wants only the messages that are there: the number with which
    /// [`FlowResponse::Drained`](super::FlowResponse::Drained) answers, unless they use up the credit.
    pub drain: Option<u32>,
    /// Set to ask for [`FlowResponse::Available`](super::FlowResponse::Available).
    pub echo: bool,
}

/// See [`Call::FindQueue`].
#[derive(Clone, Debug)]
pub struct FindQueue {
    /// Its name.
    pub queue: ShortStr,
    /// The use for which the client's rights are checked.
    pub purpose: Purpose,
}

/// The reason why a client looks for a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// To publish to it through the default exchange. It may belong to another connection.
    Publish,
    /// To read its messages.
    Consume,
    /// To learn its settings, for which any right suffices.
    Describe,
}

/// See [`Call::Browse`].
#[derive(Clone, Debug, Default)]
pub struct Browse {
    /// The queue.
    pub queue: ShortStr,
    /// The position that the last page has named; zero for the first page.
    pub from: u64,
    /// The messages that are wanted.
    pub selector: Option<Arc<Selector>>,
}

/// See [`Call::Annotate`].
#[derive(Clone, Debug)]
pub struct Annotate {
    /// The consumer's number in the session.
    pub consumer: u32,
    /// The message's delivery number.
    pub seq: u64,
    /// The annotations.
    pub annotations: Annotations,
}

/// See [`Call::Cancel`].
#[derive(Clone, Debug, Default)]
pub struct Cancel {
    /// The consumer's name.
    pub consumer_tag: ShortStr,
    /// Set for no response.
    pub no_wait: bool,
}

/// See [`Call::Get`].
#[derive(Clone, Debug, Default)]
pub struct Get {
    /// The queue.
    pub queue: ShortStr,
    /// Set if the message is settled as it is sent.
    pub no_ack: bool,
}

/// See [`Call::SetPrefetch`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Prefetch {
    /// The most deliveries that the client may hold; zero means no limit.
    pub count: u16,
    /// Set if the session's consumers share the limit. Otherwise it holds for each later consumer by itself.
    pub is_shared: bool,
}

impl Call {
    /// Returns its kind.
    pub fn kind(&self) -> RequestKind {
        match self {
            Call::DeclareExchange(_) => RequestKind::DeclareExchange,
            Call::DeleteExchange(_) => RequestKind::DeleteExchange,
            Call::DeclareQueue(_) => RequestKind::DeclareQueue,
            Call::DeleteQueue(_) => RequestKind::DeleteQueue,
            Call::Bind(binding) => binding.bind_kind(),
            Call::Unbind(binding) => binding.unbind_kind(),
            Call::Purge(_) => RequestKind::Purge,
            Call::Subscribe(_) => RequestKind::Subscribe,
            Call::Cancel(_) => RequestKind::Cancel,
            Call::Get(_) => RequestKind::Get,
            Call::SetPrefetch(_) => RequestKind::SetPrefetch,
            Call::Commit => RequestKind::Commit,
            Call::Rollback => RequestKind::Rollback,
            Call::CheckExchange(_) => RequestKind::CheckExchange,
            Call::FindQueue(_) => RequestKind::FindQueue,
            Call::ListBindings(_) => RequestKind::ListBindings,
            Call::Browse(_) => RequestKind::Browse,
            Call::Annotate(_) => RequestKind::Annotate,
            Call::Locate(_) => RequestKind::Locate,
            Call::State(_) => RequestKind::State,
            Call::Barrier => RequestKind::Barrier,
        }
    }
}

impl Binding {
    pub(super) fn bind_kind(&self) -> RequestKind {
        match self.destination {
            Destination::Queue(_) => RequestKind::BindQueue,
            Destination::Exchange(_) => RequestKind::BindExchange,
        }
    }

    pub(super) fn unbind_kind(&self) -> RequestKind {
        match self.destination {
            Destination::Queue(_) => RequestKind::UnbindQueue,
            Destination::Exchange(_) => RequestKind::UnbindExchange,
        }
    }
}

impl Body {
    /// Returns the pieces, in order.
    #[inline]
    pub fn pieces(&self) -> &[Bytes] {
        &self.0
    }

    /// Returns the length of the whole body. Unit: bytes.
    #[inline]
    pub fn len(&self) -> usize {
        self.0.iter().map(Bytes::len).sum()
    }

    /// Returns whether the body has no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl From<Bytes> for Body {
    #[inline]
    fn from(piece: Bytes) -> Self {
        Body(SmallVec::from([piece]))
    }
}

impl From<Vec<Bytes>> for Body {
    fn from(pieces: Vec<Bytes>) -> Self {
        Body(SmallVec::from_vec(pieces))
    }
}

impl std::fmt::Debug for Body {
    /// Shows only the size.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Body({} bytes)", self.len())
    }
}

impl Publish {
    #[inline]
    pub(crate) fn view(&self) -> View<'_> {
        View::new(self.format, &self.properties, self.body.pieces())
    }
}

impl std::fmt::Debug for Publish {
    /// Leaves out the properties, which may hold secrets.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Publish { exchange, routing_key, body, confirm_seq, .. } = self;
        f.debug_tuple("Publish").field(exchange).field(routing_key).field(body).field(confirm_seq).finish()
    }
}

/// The argument of an exclusive, server-named queue whose name is also a key of `amq.topic` that only its connection can read.
pub const TEMPORARY_TOPIC: &str = "x-temporary-topic";
