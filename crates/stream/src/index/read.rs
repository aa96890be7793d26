//! Finds the messages of a stream for a reader. Readers change nothing here: they ask any replica where messages lie,
//! and keep their own place.

use std::ops::Range;

use types::Timestamp;

use super::{Index, Run};

/// The numbers that one queue or stream may use between two forced recoveries (ADR 0065).
pub const GENERATION_SIZE: u64 = 1 << 44;

/// Returns the first offset of the generation that has this one.
pub fn generation_start(offset: u64) -> u64 {
    offset - offset % GENERATION_SIZE
}

/// The extent of a stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StreamState {
    /// The oldest offset; `next_offset` in an empty stream.
    pub first_offset: u64,
    /// The offset at which the last batch begins; `next_offset` in an empty stream.
    pub last_batch: u64,
    /// The offset that the next message gets.
    pub next_offset: u64,
    /// The sum of the bodies. Unit: bytes.
    pub bytes: u64,
    /// The number of segments that have messages.
    pub segments: u64,
    /// The time at which the oldest message was appended.
    pub oldest: Option<Timestamp>,
    /// The time at which the newest message was appended.
    pub newest: Option<Timestamp>,
    /// The offset after the last message from before the latest forced recovery, if there is such a message. The offsets from
    /// there to the [start of the generation](generation_start) were skipped. Only the replica's own node knows it.
    pub skipped_from: Option<u64>,
}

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
    /// Returns whether a stream with this next offset has had a message for a reader at this place.
    pub fn is_before(self, next_offset: u64) -> bool {
        match self {
            StreamStart::Offset(end) | StreamStart::Time { end, .. } => end < next_offset,
            StreamStart::Last { end } => end.max(1) <= next_offset,
        }
    }

    /// Returns the same place in a stream whose next offset is this one.
    #[must_use]
    pub fn before(mut self, next_offset: u64) -> Self {
        let (StreamStart::Offset(end) | StreamStart::Last { end } | StreamStart::Time { end, .. }) = &mut self;
        *end = next_offset.min(*end);
        self
    }
}

impl Index {
    /// Returns the extent of the stream that has this index and this next offset.
    pub fn state(&self, next_offset: u64) -> StreamState {
        let (first, last) = (self.runs().next(), self.runs().next_back());
        StreamState {
            first_offset: first.map_or(next_offset, |run| run.offset),
            last_batch: last.map_or(next_offset, |run| run.offset),
            next_offset,
            bytes: self.bytes,
            segments: self.boundaries + u64::from(first.is_some_and(|run| !run.begins_segment)),
            oldest: first.map(|run| run.time),
            newest: last.map(|run| run.time),
            skipped_from: self.last_run_before(generation_start(next_offset)).map(Run::end),
        }
    }

    /// Returns the offset at which a reader from that place would begin now.
    pub fn locate(&self, start: StreamStart, next_offset: u64) -> u64 {
        self.offset_of(self.without_gap(start.before(next_offset), next_offset))
            .max(self.state(next_offset).first_offset)
    }

    /// Moves the end of [`StreamStart::Last`] back to the last message before it, once this replica has come so far.
    pub fn without_gap(&self, start: StreamStart, next_offset: u64) -> StreamStart {
        match start {
            StreamStart::Last { end } if end <= next_offset => {
                StreamStart::Last { end: self.last_run_before(end).map_or(end, |run| run.end().min(end)) }
            }
            StreamStart::Last { .. } | StreamStart::Offset(_) | StreamStart::Time { .. } => start,
        }
    }

    /// Returns where the messages lie, in order, from a place on: nothing while this replica has none there.
    pub fn read(&self, start: StreamStart) -> impl Iterator<Item = StreamPart> {
        let from = self.offset_of(start);
        self.runs_from(from).map(move |run| {
            let offset = run.offset.max(from);
            let skipped = u32::try_from(offset - run.offset).expect("the offset is within the run");
            let slots = run.first_slot + skipped..run.first_slot.saturating_add(run.count);
            let bytes = run.bytes - run.bytes / u64::from(run.count) * u64::from(skipped);
            StreamPart { offset, index: run.index, slots, time: run.time, bytes }
        })
    }

    /// Returns the run that has this offset, and all later ones.
    pub fn runs_from(&self, offset: u64) -> impl Iterator<Item = &Run> {
        self.runs_after(move |run| run.end() <= offset)
    }

    fn offset_of(&self, start: StreamStart) -> u64 {
        let (run, end) = match start {
            StreamStart::Offset(offset) => return offset,
            StreamStart::Last { end } => (self.runs_after(|run| run.end() < end).next(), end),
            StreamStart::Time { since, end } => (self.runs_after(|run| run.time < since).next(), end),
        };
        run.map_or(end, |run| run.offset.min(end))
    }
}
