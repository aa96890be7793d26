//! The requests, responses and events of [`Streams`](super::Streams). Streams are named as the client has named them.

use std::collections::BTreeSet;

use bytes::Bytes;
use queue::StreamStart;
use types::{FieldTable, ShortStr, Timestamp};

use crate::StreamError;

/// A request that has one [`StreamEvent::Response`]. It is [`StreamResponse::Done`] unless another is named.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum StreamRequest {
    /// Adds a publisher under the client's id. Unless `name` is empty, the stream deduplicates its messages.
    AddPublisher { id: u32, stream: Bytes, name: Bytes },
    /// Removes a publisher when all appends are confirmed.
    RemovePublisher { id: u32 },
    /// Adds a subscription.
    Subscribe(Subscribe),
    /// Removes a subscription.
    Unsubscribe { id: u32 },
    /// Answers a [`StreamEvent::Activation`]. A subscription that becomes active begins at `start`, or without one
    /// where it has asked to.
    Activated { token: u32, start: Option<Start> },
    /// Stores an offset under a name. The response does not wait until the offset is stored.
    StoreOffset { stream: Bytes, name: Bytes, offset: u64 },
    /// Asks for a stored offset: [`StreamResponse::StoredOffset`].
    QueryOffset { stream: Bytes, name: Bytes },
    /// Asks for the last id of a named publisher: [`StreamResponse::PublishingId`].
    QueryPublishingId { stream: Bytes, name: Bytes },
    /// Asks which offsets a stream has: [`StreamResponse::Extent`].
    Extent { stream: Bytes },
    /// Asks for the offset at which a subscription would begin: [`StreamResponse::Resolved`].
    Resolve { stream: Bytes, start: Start },
    /// Asks whether streams exist: [`StreamResponse::Found`].
    Find { streams: Vec<Bytes> },
    /// Creates a stream.
    Create { stream: Bytes, arguments: FieldTable },
    /// Deletes a stream.
    Delete { stream: Bytes },
    /// Creates a super stream. Each partition has its name and its binding key.
    CreateSuperStream { name: Bytes, partitions: Vec<(Bytes, Bytes)>, arguments: FieldTable },
    /// Deletes a super stream with its partitions.
    DeleteSuperStream { name: Bytes },
    /// Asks for the partitions of a super stream, in order: [`StreamResponse::Streams`].
    Partitions { name: Bytes },
    /// Asks for the partitions to which a routing key leads: [`StreamResponse::Streams`].
    Route { name: Bytes, key: Bytes },
}

/// A new subscription.
#[derive(Clone, Debug)]
pub struct Subscribe {
    /// The client's id for it.
    pub id: u32,
    /// The stream.
    pub stream: Bytes,
    /// Where it begins.
    pub start: Start,
    /// The number of batches that it may be sent before it gets more credit.
    pub credit: u32,
    /// The filter values that it wants; `None` for all messages.
    pub filter: Option<BTreeSet<Bytes>>,
    /// Set if it also wants the messages without a filter value.
    pub matches_unfiltered: bool,
    /// Its consumer group, of which one member at a time gets messages.
    pub group: Option<GroupName>,
    /// The client's description of it, for operators.
    pub properties: Vec<(Bytes, Bytes)>,
}

/// Names a consumer group on a stream.
#[derive(Clone, Debug)]
pub struct GroupName {
    /// The group's name.
    pub name: Bytes,
    /// The super stream over whose partitions the group's members are spread.
    pub super_stream: Option<Bytes>,
}

/// A place in a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// The oldest message.
    First,
    /// The last batch.
    Last,
    /// The next message that comes.
    Next,
    /// This offset, or the nearest that the stream has.
    Offset(u64),
    /// The first message that came at this time or later.
    Since(Timestamp),
}

/// The result of a request that has succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamResponse {
    /// The request has no result.
    Done,
    /// The offset, if one is stored.
    StoredOffset(Option<u64>),
    /// The id, if the publisher has published.
    PublishingId(Option<u64>),
    /// The offsets that the stream has.
    Extent(Extent),
    /// The offset of the place.
    Resolved(Option<u64>),
    /// The streams that were asked for. This node serves all that exist.
    Found {
        /// Each name, and why it is no stream if it is none.
        streams: Vec<(Bytes, Result<(), StreamError>)>,
        /// Set if the cluster has other nodes.
        has_replicas: bool,
    },
    /// The names of streams.
    Streams(Vec<ShortStr>),
}

/// The offsets that a stream has. In an empty stream all three are equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    /// The oldest offset.
    pub first: u64,
    /// The offset at which the last batch begins.
    pub last_batch: u64,
    /// The next offset.
    pub end: u64,
}

/// Something that the protocol has to tell its client, or to act on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamEvent {
    /// The response to the request that was pending.
    Response(Result<StreamResponse, StreamError>),
    /// A majority has stored a publisher's entries.
    Confirmed {
        /// The publisher's id.
        publisher: u32,
        /// The ids of the entries.
        publishing_ids: Vec<u64>,
    },
    /// The client's publishers and subscriptions of this stream are closed. What is not confirmed may be lost.
    Closed(ShortStr),
    /// A member of a consumer group becomes active, or has to stop. The group waits for [`StreamRequest::Activated`].
    Activation {
        /// The subscription's id.
        subscription: u32,
        /// Identifies the subscription in the answer.
        token: u32,
        /// Set if it becomes active.
        is_active: bool,
    },
    /// The client has not answered an activation within [`ACTIVATION_TIMEOUT`](super::ACTIVATION_TIMEOUT). The
    /// connection has to end.
    ActivationTimedOut,
    /// The stream could not take an offset.
    OffsetNotStored(StreamError),
}

impl Start {
    /// Returns the place in a stream whose end is not known yet.
    pub(super) fn unresolved(self) -> StreamStart {
        let end = u64::MAX;
        match self {
            Start::First => StreamStart::Offset(0),
            Start::Last => StreamStart::Last { end },
            Start::Next => StreamStart::Offset(end),
            Start::Offset(offset) => StreamStart::Offset(offset),
            Start::Since(since) => StreamStart::Time { since, end },
        }
    }
}
