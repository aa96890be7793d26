//! The state of one stream, and how messages come into it and leave it.

use std::sync::Arc;

use types::{ConsumerKey, QueueId, SessionId, Timestamp};

use crate::{
    Batch, Context, Index, Messages, Name, Refusal, Retention, Run, StreamState, consumers::Consumers,
    entries::Entries, injected_bugs,
};

/// The memory of an entry or a consumer, as an estimate with a name of usual length. Unit: bytes.
const ITEM_BYTES: usize = 2 * size_of::<Name>() + 96;

/// One stream.
#[derive(Clone, Debug)]
pub struct Stream {
    pub(crate) retention: Retention,
    pub(crate) index: Index,
    pub(crate) next_offset: u64,
    /// The number of messages that were dropped for their age.
    pub(crate) expired: u64,
    /// Shared with checkpoints, so that only a change of an entry copies them.
    pub(crate) entries: Arc<Entries>,
    pub(crate) consumers: Consumers,
}

/// The machine's state contradicts itself; the text says which invariant does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a stream is inconsistent: {0}")]
pub struct InvariantBroken(pub &'static str);

impl Stream {
    pub(crate) fn new(id: QueueId, retention: Retention) -> Self {
        Stream {
            retention,
            index: Index::default(),
            next_offset: 0,
            expired: 0,
            entries: Arc::new(Entries::new(id)),
            consumers: Consumers::new(id),
        }
    }

    /// Returns the limits that are in force.
    pub fn retention(&self) -> Retention {
        self.retention
    }

    /// Returns the offset that the next message gets.
    pub fn next_offset(&self) -> u64 {
        self.next_offset
    }

    /// Returns the index of the messages.
    pub fn index(&self) -> &Index {
        &self.index
    }

    /// Returns the stream's extent.
    pub fn state(&self) -> StreamState {
        self.index.state(self.next_offset)
    }

    /// Returns the number of messages that were dropped for their age. Others were dropped for the stream's size.
    pub fn expired(&self) -> u64 {
        self.expired
    }

    /// Returns the consumers, ascending.
    pub fn consumers(&self) -> impl ExactSizeIterator<Item = ConsumerKey> {
        self.consumers.seats.keys().copied()
    }

    /// Returns whether the only consumer is an exclusive one.
    pub fn is_exclusive(&self) -> bool {
        self.consumers.is_exclusive
    }

    /// Returns whether it has this consumer.
    pub fn has_consumer(&self, consumer: ConsumerKey) -> bool {
        self.consumers.seats.contains_key(&consumer)
    }

    /// Returns whether a session has a consumer here.
    pub fn has_session(&self, session: SessionId) -> bool {
        self.consumers.of_session(session).next().is_some()
    }

    /// Estimates the allocated memory, in constant time. Unit: bytes.
    pub fn allocated(&self) -> usize {
        size_of::<Self>() + self.index.allocated() + (self.entries.count() + self.consumers.seats.len()) * ITEM_BYTES
    }

    pub(crate) fn entries_mut(&mut self) -> &mut Entries {
        Arc::make_mut(&mut self.entries)
    }

    /// Gives messages the next offsets. Returns `false` when the entry cannot have so many references.
    pub(crate) fn append(&mut self, batch: Batch, cx: &mut Context<'_>) -> bool {
        let Batch { first_slot, count, bytes } = batch;
        if count == 0 || !cx.references.acquire(count) {
            return false;
        }
        let (offset, begins_segment) = (self.next_offset, self.index.is_segment_full(&self.retention));
        let time = self.index.runs().next_back().map_or(cx.latest, |last| last.time.max(cx.latest));
        self.index.push(Run { offset, index: cx.index, first_slot, count, bytes, time, begins_segment });
        self.next_offset += u64::from(count);
        self.trim(cx);
        true
    }

    /// Appends the messages whose publishing ids are above `last_id`. Returns the highest id that it has appended.
    pub(crate) fn append_after(
        &mut self,
        last_id: Option<u64>,
        messages: &Messages,
        cx: &mut Context<'_>,
    ) -> Result<Option<u64>, Refusal> {
        let first_slot = cx.first_slot_of(messages).ok_or(Refusal::Malformed)?;
        let last_id = last_id.filter(|_| !injected_bugs::skip_deduplication());
        let duplicates = messages.ids.partition_point(|id| Some(*id) <= last_id);
        let batch_max = usize::try_from(messages.batch_max).unwrap_or(usize::MAX);
        let slots = |count: usize| u32::try_from(count).expect("the messages are within their chunk");
        let mut from = duplicates;
        while from < messages.ids.len() {
            // A batch ends where it would without the duplicates before it.
            let to = (from - from % batch_max).saturating_add(batch_max).min(messages.ids.len());
            let bytes = messages.sizes[from..to].iter().copied().map(u64::from).sum();
            if !self.append(Batch { first_slot: first_slot + slots(from), count: slots(to - from), bytes }, cx) {
                break;
            }
            from = to;
        }
        Ok(messages.ids[duplicates..from].last().copied())
    }

    /// Drops the segments that are beyond the stream's size.
    pub(crate) fn trim(&mut self, cx: &mut Context<'_>) {
        cx.references.release_runs(self.index.split_oversize(&self.retention));
    }

    /// Drops the messages that are too old, as far as the budget goes.
    pub(crate) fn expire(&mut self, budget: &mut u64, cx: &mut Context<'_>) {
        self.index.expire(&self.retention, cx.now, budget, |run| {
            self.expired += u64::from(run.count);
            cx.references.release(run.index, run.count);
        });
    }

    /// Returns the time at which the oldest messages are too old.
    pub(crate) fn deadline(&self) -> Option<Timestamp> {
        self.index.next_expiry(&self.retention)
    }

    pub(crate) fn check(&self) -> Result<(), InvariantBroken> {
        let mut next = self.state().first_offset;
        for run in self.index.runs() {
            hold(run.offset >= next, "its offsets do not ascend")?;
            next = run.end();
        }
        hold(next <= self.next_offset, "its messages end behind the next offset")?;
        self.consumers.check()
    }
}

pub(crate) fn hold(invariant: bool, otherwise: &'static str) -> Result<(), InvariantBroken> {
    if invariant { Ok(()) } else { Err(InvariantBroken(otherwise)) }
}
