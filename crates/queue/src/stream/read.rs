//! Finds the messages of a stream for a reader.

use std::ops::Range;

use types::{MessageRef, QueueId, Timestamp};

use super::Stream;
use crate::{Machine, PEEKED_MAX, Peeked};

/// The place from which a reader wants messages. `end` is the stream's next offset when the reader was attached, so
/// that all replicas find the same place, however far they are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum StreamStart {
    /// This offset, or the first that is still kept.
    Offset(u64),
    /// The last batch before `end`.
    Last {
        /// See above.
        end: u64,
    },
    /// The first message that came at this time or later; `end` at the latest.
    Time {
        /// The time.
        since: Timestamp,
        /// See above.
        end: u64,
    },
}

/// Messages with consecutive offsets in one log entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamPart {
    /// The offset of the first.
    pub offset: u64,
    /// The index of the entry.
    pub index: u64,
    /// Their slots in its blob.
    pub slots: Range<u32>,
    /// The time at which they came.
    pub time: Timestamp,
    /// The sum of their bodies; an estimate if the part begins within a batch. Unit: bytes.
    pub bytes: u64,
}

impl StreamStart {
    /// Returns the same place in a stream whose next offset is this one.
    #[must_use]
    pub fn before(mut self, next_offset: u64) -> Self {
        let (StreamStart::Offset(end) | StreamStart::Last { end } | StreamStart::Time { end, .. }) = &mut self;
        *end = next_offset.min(*end);
        self
    }
}

impl Machine {
    /// Returns where the messages of a stream lie, in order, from a place on: nothing while this replica has none there.
    pub fn read_stream(&self, queue: QueueId, start: StreamStart) -> impl Iterator<Item = StreamPart> + '_ {
        let stream = self.queues.get(&queue).and_then(|queue| queue.stream.as_deref());
        stream.into_iter().flat_map(move |stream| stream.parts_from(stream.offset_of(start)))
    }
}

impl Stream {
    /// Finds messages as [`Command::Peek`](crate::Command::Peek) does. Those of a run count with their mean size.
    pub(crate) fn peek(&self, from: u64, bytes_max: u64) -> Peeked {
        let (mut peeked, mut bytes) = (Peeked::default(), 0);
        for (part, run) in self.parts_from(from).zip(self.runs_from(|run| run.end() <= from)) {
            for (offset, slot) in (part.offset..).zip(part.slots) {
                bytes += run.bytes / u64::from(run.count);
                if peeked.messages.len() == PEEKED_MAX || (bytes > bytes_max && !peeked.messages.is_empty()) {
                    return Peeked { next: Some(offset), ..peeked };
                }
                peeked.messages.push(MessageRef { index: part.index, slot });
            }
        }
        peeked
    }

    pub(super) fn offset_of(&self, start: StreamStart) -> u64 {
        let (run, end) = match start {
            StreamStart::Offset(offset) => return offset,
            StreamStart::Last { end } => (self.runs_from(|run| run.end() < end).next(), end),
            StreamStart::Time { since, end } => (self.runs_from(|run| run.time < since).next(), end),
        };
        run.map_or(end, |run| run.offset.min(end))
    }

    fn parts_from(&self, from: u64) -> impl Iterator<Item = StreamPart> {
        self.runs_from(move |run| run.end() <= from).map(move |run| {
            let offset = run.offset.max(from);
            let skipped = u32::try_from(offset - run.offset).expect("the offset is within the run");
            let slots = run.first_slot + skipped..run.first_slot.saturating_add(run.count);
            let bytes = run.bytes - run.bytes / u64::from(run.count) * u64::from(skipped);
            StreamPart { offset, index: run.index, slots, time: run.time, bytes }
        })
    }
}
