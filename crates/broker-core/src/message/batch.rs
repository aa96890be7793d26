//! Messages that the broker itself gives to one group: dead letters, histories.

use bytes::Bytes;
use queue::{Command, Enqueue};
use types::{Blob, BlobBuilder, GroupId, RecordMeta, RecordParts};

use super::{
    route::{Asks, RoutePart},
    runs::OpenRuns,
};

/// A batch with this many bytes of messages is full: as much as a group takes into one log entry. Unit: bytes.
const BYTES_MAX: usize = 1024 * 1024;

/// A batch in the making.
#[derive(Debug)]
pub(crate) struct Batch {
    /// Whose queues they are for.
    pub(crate) group: GroupId,
    blob: BlobBuilder,
    enqueue: Enqueue,
    open_runs: OpenRuns,
    cost: usize,
}

impl Batch {
    /// Makes an empty batch.
    pub(crate) fn new(group: GroupId) -> Self {
        Batch {
            group,
            blob: BlobBuilder::default(),
            enqueue: Enqueue::default(),
            open_runs: OpenRuns::default(),
            cost: 0,
        }
    }

    /// Returns what it weighs in flight: its messages, and what they cost in their queues. Unit: bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.blob.record_bytes() + self.cost
    }

    /// Returns what the messages [cost](Command::cost) in their queues. Unit: bytes.
    pub(crate) fn cost(&self) -> usize {
        self.cost
    }

    /// Returns whether further messages belong in another batch.
    pub(crate) fn is_full(&self) -> bool {
        self.blob.record_bytes() >= BYTES_MAX || self.cost >= Command::BATCH_COST_MAX
    }

    /// Adds a message for these queues.
    pub(crate) fn push(&mut self, part: &RoutePart, parts: &RecordParts<'_>, meta: &RecordMeta<&[u8]>, asks: Asks) {
        self.push_to(part.runs(asks), parts, meta);
    }

    /// Adds a message with its own options for each queue.
    pub(crate) fn push_to(
        &mut self,
        queues: impl Iterator<Item = (types::QueueId, queue::EnqueueOptions)>,
        parts: &RecordParts<'_>,
        meta: &RecordMeta<&[u8]>,
    ) {
        let slot = self.blob.push_with_meta(parts, meta);
        self.enqueue.sizes.push(body_size(parts.body));
        self.cost += self.open_runs.add(&mut self.enqueue.runs, slot, queues);
    }

    /// Returns what is to be submitted.
    pub(crate) fn finish(mut self) -> (Enqueue, Blob) {
        (self.enqueue, self.blob.finish())
    }
}

/// Returns the size of a message, as queues count it. Unit: bytes.
pub(crate) fn body_size(body: &[Bytes]) -> u32 {
    u32::try_from(body.iter().map(Bytes::len).sum::<usize>()).expect("bodies are limited far below 4 GiB")
}
