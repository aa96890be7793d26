//! What is known of an open channel and its consumers at any moment.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use metadata::Machine;
use types::{ConsumerKey, FieldTable, FieldValue, QueueId, ShortStr, Timestamp};

use super::{Channel, Consumer, Position, decoded};
use crate::statistics::Activity;

/// An open channel, as it is known at any moment.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct LiveChannel {
    /// Its number.
    pub number: u16,
    /// What new consumers may hold; zero: no limit.
    pub prefetch: u16,
    /// What all its consumers may hold together; zero: no limit.
    pub shared_prefetch: u16,
    /// Deliveries that the client has not settled.
    pub unacknowledged: u64,
    /// Publishes in confirm mode that the client has no answer for.
    pub unconfirmed: u64,
    /// Whether it is in confirm mode.
    pub confirm: bool,
    /// Whether it is transactional.
    pub transactional: bool,
    /// Messages that wait for the commit of their transaction.
    pub uncommitted_publishes: usize,
    /// Deliveries that the client has settled in a transaction that is not committed.
    pub uncommitted_acks: u64,
    /// Batches that groups were sent and have not answered.
    pub pending_batches: usize,
    /// What its client has done.
    pub activity: Activity,
    /// Its consumers, in the order in which they came.
    pub consumers: Arc<[LiveConsumer]>,
    /// Consumers that were added, changed or (`None`) removed since `consumers` was built, by number, the latest last.
    changes: Vec<(u32, Option<LiveConsumer>)>,
    /// Whether something has happened since the last measurement.
    pub(crate) is_busy: bool,
    /// The measurement that last found that something had happened.
    busy_at: Option<Timestamp>,
    /// Whether nothing had happened between the last two measurements.
    is_idle: bool,
    measured: Option<Box<Measured>>,
}

/// What a channel's client did between the last two measurements.
#[derive(Clone, Copy, Debug, Default)]
struct Measured {
    activity: Activity,
    grown: Activity,
    seconds: f64,
}

/// A consumer, as it is known at any moment.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct LiveConsumer {
    /// What its queue knows it by.
    pub key: ConsumerKey,
    /// Its tag.
    pub tag: ShortStr,
    /// The queue.
    pub queue: QueueId,
    /// Whether deliveries are to be settled.
    pub ack_required: bool,
    /// Whether it wanted the queue for itself.
    pub exclusive: bool,
    /// Whether the client knows that it has begun.
    pub has_begun: bool,
    /// Most messages that it may hold; zero: no limit.
    pub prefetch: u32,
    /// How long it may hold a message. Unit: milliseconds; `None`: for ever.
    pub timeout_ms: Option<u64>,
    pub(crate) held: Held,
    /// Set for a consumer of a stream.
    pub(crate) position: Option<Position>,
    /// Encoded.
    pub(crate) arguments: Bytes,
}

/// How many messages a consumer holds. Its connection's task counts them, and anybody may read that.
#[derive(Clone, Debug, Default)]
pub(crate) struct Held(Arc<AtomicU64>);

impl Held {
    /// Returns how many it holds.
    pub(crate) fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }

    /// Counts messages that it was sent.
    pub(crate) fn add(&self, messages: u64) {
        self.0.store(self.get() + messages, Relaxed);
    }

    /// Counts messages no more.
    pub(crate) fn remove(&self, messages: u64) {
        self.0.store(self.get().saturating_sub(messages), Relaxed);
    }
}

/// Whether a consumer gets messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activeness {
    /// As any other of its queue.
    Up,
    /// It is the one of its queue that does.
    SingleActive,
    /// Another one of its queue does.
    Waiting,
}

impl Activeness {
    /// Returns whether it gets messages now.
    pub fn gets_messages(self) -> bool {
        self != Activeness::Waiting
    }
}

impl LiveChannel {
    pub(super) fn new(number: u16) -> Self {
        LiveChannel {
            number,
            prefetch: 0,
            shared_prefetch: 0,
            unacknowledged: 0,
            unconfirmed: 0,
            confirm: false,
            transactional: false,
            uncommitted_publishes: 0,
            uncommitted_acks: 0,
            pending_batches: 0,
            activity: Activity::default(),
            consumers: Arc::default(),
            changes: Vec::new(),
            is_busy: true,
            busy_at: None,
            is_idle: false,
            measured: None,
        }
    }

    /// Returns what its client did between the last two measurements, and how long that was. Unit: seconds.
    pub fn recent(&self) -> (Activity, f64) {
        self.measured.as_ref().map_or_else(Default::default, |measured| (measured.grown, measured.seconds))
    }

    /// Returns since when nothing has happened on it, to a few seconds; `None`: something does.
    pub fn idle_since(&self) -> Option<Timestamp> {
        self.busy_at.filter(|_| self.is_idle && !self.is_busy)
    }

    /// Notes that a consumer was added, changed or (`None`) removed. The list is built anew only when it is read, or when
    /// the changes are half as many as the consumers, so that a change takes constant time on average.
    pub(crate) fn note_consumer(&mut self, number: u32, consumer: Option<LiveConsumer>) {
        self.changes.push((number, consumer));
        if self.changes.len() > self.consumers.len() / 2 {
            self.current();
        }
    }

    /// Returns the channel with all changes of its consumers applied.
    pub(super) fn current(&mut self) -> &Self {
        if !self.changes.is_empty() {
            let known = self.consumers.iter().map(|consumer| (consumer.key.number, Some(consumer.clone())));
            let mut by_number: BTreeMap<_, _> = known.collect();
            by_number.extend(std::mem::take(&mut self.changes));
            self.consumers = by_number.into_values().flatten().collect();
        }
        self
    }

    pub(super) fn measure(&mut self, now: Timestamp, seconds: f64) {
        self.is_idle = !std::mem::take(&mut self.is_busy);
        if !self.is_idle {
            self.busy_at = Some(now);
        }
        let known = self.measured.as_ref().map(|measured| measured.activity).unwrap_or_default();
        self.measured = (!self.activity.is_empty()).then(|| {
            let grown = self.activity.since(&known);
            Box::new(Measured { activity: self.activity, grown, seconds })
        });
    }

    pub(super) fn describe(&self, machine: &Machine) -> Channel {
        Channel {
            number: self.number,
            prefetch: self.prefetch,
            shared_prefetch: self.shared_prefetch,
            unacknowledged: self.unacknowledged,
            unconfirmed: self.unconfirmed,
            confirm: self.confirm,
            transactional: self.transactional,
            uncommitted_acks: self.uncommitted_acks,
            consumers: self.consumers.iter().map(|consumer| consumer.describe(machine)).collect(),
        }
    }
}

impl LiveConsumer {
    /// Returns how many messages it holds that the client has not settled.
    pub fn unacknowledged(&self) -> u64 {
        self.held.get()
    }

    /// Returns the offset of the next message that it will be sent or skip, if it consumes from a stream.
    pub fn stream_offset(&self) -> Option<u64> {
        self.position.as_ref()?.get()
    }

    /// Returns its arguments, as it was declared with them.
    pub fn arguments(&self) -> FieldTable {
        decoded(&self.arguments)
    }

    fn describe(&self, machine: &Machine) -> Consumer {
        let arguments = self.arguments();
        Consumer {
            tag: self.tag.clone(),
            queue: machine.queue_by_id(self.queue).map(|queue| queue.name.clone()).unwrap_or_default(),
            queue_id: self.queue,
            ack_required: self.ack_required,
            prefetch: self.prefetch,
            priority: arguments.get("x-priority").and_then(FieldValue::as_i64).unwrap_or(0),
            active: self.has_begun,
            exclusive: self.exclusive,
            arguments,
        }
    }
}
