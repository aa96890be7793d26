//! The publishers and subscriptions that a connection has on streams, as operators see them. Only the connection's task
//! writes the counters.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use queue::StreamStart;
use types::{QueueId, ShortStr};

use super::Client;

/// The most that is kept of a subscription's properties, which may be as large as a frame. Unit: bytes.
const PROPERTY_BYTES_MAX: usize = 4096;

/// The publishers and subscriptions of one connection, by their ids.
#[derive(Debug, Default)]
pub(super) struct LiveStreams {
    publishers: BTreeMap<u32, Arc<LivePublisher>>,
    subscriptions: BTreeMap<u32, Arc<LiveSubscription>>,
}

/// A publisher to a stream. It ends as soon as the stream fails to store one of its messages.
#[derive(Debug)]
pub struct LivePublisher {
    /// The client's id for it.
    pub id: u32,
    /// The name by which its messages are deduplicated; empty if it has none.
    pub reference: Bytes,
    /// The stream's name.
    pub stream: ShortStr,
    /// The stream's id.
    pub queue: QueueId,
    published: AtomicU64,
    confirmed: AtomicU64,
}

/// A subscription to a stream.
#[derive(Debug)]
pub struct LiveSubscription {
    /// The client's id for it.
    pub id: u32,
    /// The stream's name.
    pub stream: ShortStr,
    /// The stream's id.
    pub queue: QueueId,
    /// The properties that the client has sent, up to 4 KiB of them.
    pub properties: Vec<(Bytes, Bytes)>,
    /// Set for a member of a consumer group, of which one member at a time gets messages.
    pub is_single_active: bool,
    credit: AtomicU32,
    consumed: AtomicU64,
    is_active: AtomicBool,
    position: Position,
}

/// The offset of the next message that a reader will be sent or skip.
#[derive(Clone, Debug)]
pub(crate) struct Position(Arc<AtomicU64>);

impl Position {
    const UNKNOWN: u64 = u64::MAX;

    pub(crate) fn new() -> Self {
        Position(Arc::new(AtomicU64::new(Self::UNKNOWN)))
    }

    pub(crate) fn get(&self) -> Option<u64> {
        Some(self.0.load(Relaxed)).filter(|offset| *offset != Self::UNKNOWN)
    }

    /// A place that is not resolved yet counts as the stream's end, where it is unless a page comes at once.
    pub(crate) fn set(&self, next: StreamStart) {
        let offset = match next {
            StreamStart::Offset(end) | StreamStart::Last { end } | StreamStart::Time { end, .. } => end,
            _ => Self::UNKNOWN,
        };
        self.0.store(offset, Relaxed);
    }
}

impl LivePublisher {
    pub(crate) fn new(id: u32, reference: &[u8], stream: ShortStr, queue: QueueId) -> Self {
        let reference = Bytes::copy_from_slice(reference);
        LivePublisher { id, reference, stream, queue, published: AtomicU64::new(0), confirmed: AtomicU64::new(0) }
    }

    /// Returns the number of messages that it has published.
    pub fn published(&self) -> u64 {
        self.published.load(Relaxed)
    }

    /// Returns the number of its messages that were confirmed.
    pub fn confirmed(&self) -> u64 {
        self.confirmed.load(Relaxed)
    }

    pub(crate) fn note_published(&self, messages: u64) {
        self.published.fetch_add(messages, Relaxed);
    }

    pub(crate) fn note_confirmed(&self, messages: u64) {
        self.confirmed.fetch_add(messages, Relaxed);
    }
}

impl LiveSubscription {
    pub(crate) fn new(
        id: u32,
        stream: ShortStr,
        queue: QueueId,
        properties: &[(Bytes, Bytes)],
        is_single_active: bool,
    ) -> Self {
        let mut bytes = 0;
        let kept = properties.iter().take_while(|(name, value)| {
            bytes += size_of::<(Bytes, Bytes)>() + name.len() + value.len();
            bytes <= PROPERTY_BYTES_MAX
        });
        LiveSubscription {
            id,
            stream,
            queue,
            properties: kept
                .map(|(name, value)| (Bytes::copy_from_slice(name), Bytes::copy_from_slice(value)))
                .collect(),
            is_single_active,
            credit: AtomicU32::new(0),
            consumed: AtomicU64::new(0),
            is_active: AtomicBool::new(false),
            position: Position::new(),
        }
    }

    /// Returns the number of batches that it may still be sent.
    pub fn credit(&self) -> u32 {
        self.credit.load(Relaxed)
    }

    /// Returns the number of messages that it was sent.
    pub fn consumed(&self) -> u64 {
        self.consumed.load(Relaxed)
    }

    /// Returns whether it gets messages. The members of a consumer group but one wait.
    pub fn is_active(&self) -> bool {
        self.is_active.load(Relaxed)
    }

    /// Returns the offset of the next message that it will be sent or skip; `None` while it waits.
    pub fn next_offset(&self) -> Option<u64> {
        self.position.get().filter(|_| self.is_active())
    }

    /// `next` is its place in the stream; `None` while it waits.
    pub(crate) fn note_state(&self, credit: u32, next: Option<StreamStart>) {
        self.credit.store(credit, Relaxed);
        self.is_active.store(next.is_some(), Relaxed);
        next.into_iter().for_each(|next| self.position.set(next));
    }

    pub(crate) fn note_consumed(&self, messages: u64) {
        self.consumed.fetch_add(messages, Relaxed);
    }
}

impl Client {
    /// Returns its publishers to streams, by id.
    pub fn stream_publishers(&self) -> Vec<Arc<LivePublisher>> {
        self.streams.lock().publishers.values().cloned().collect()
    }

    /// Returns its subscriptions to streams, by id. Consumers on channels are listed with their channels.
    pub fn stream_consumers(&self) -> Vec<Arc<LiveSubscription>> {
        self.streams.lock().subscriptions.values().cloned().collect()
    }

    pub(crate) fn note_publisher(&self, publisher: &Arc<LivePublisher>) {
        self.streams.lock().publishers.insert(publisher.id, Arc::clone(publisher));
    }

    pub(crate) fn forget_publisher(&self, id: u32) {
        self.streams.lock().publishers.remove(&id);
    }

    pub(crate) fn note_subscription(&self, subscription: &Arc<LiveSubscription>) {
        self.streams.lock().subscriptions.insert(subscription.id, Arc::clone(subscription));
    }

    pub(crate) fn forget_subscription(&self, id: u32) {
        self.streams.lock().subscriptions.remove(&id);
    }
}
