//! Messages that the broker itself gives to one group: dead letters, histories.

use bytes::Bytes;
use queue::{Enqueue, EnqueueRun};
use types::{Blob, BlobBuilder, GroupId, RecordParts};

use super::route::{Asks, RoutePart};

/// A batch in the making.
#[derive(Debug)]
pub(crate) struct Batch {
    /// Whose queues they are for.
    pub(crate) group: GroupId,
    blob: BlobBuilder,
    enqueue: Enqueue,
}

impl Batch {
    /// Makes an empty batch.
    pub(crate) fn new(group: GroupId) -> Self {
        Batch { group, blob: BlobBuilder::default(), enqueue: Enqueue::default() }
    }

    /// Returns how large it has become. Unit: bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.blob.record_bytes()
    }

    /// Adds a message for these queues. `is_dead_letter`: its `x-death` is the broker's own.
    pub(crate) fn push(
        &mut self,
        part: &RoutePart,
        parts: &RecordParts<'_>,
        stamp: &[u8],
        is_dead_letter: bool,
        asks: Asks,
    ) {
        let slot = self.blob.push_stamped(parts, stamp, is_dead_letter);
        self.enqueue.sizes.push(body_size(parts.body));
        let runs = &mut self.enqueue.runs;
        for (queue, options) in part.runs(asks) {
            let run = runs
                .iter_mut()
                .rev()
                .find(|run| run.queue == queue && run.first_slot + run.count == slot && run.options == options);
            match run {
                Some(run) => run.count += 1,
                None => runs.push(EnqueueRun { queue, first_slot: slot, count: 1, options }),
            }
        }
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
