//! The index of a stream: which log entry holds the message of each offset, and what retention drops (ADR 0050).
//!
//! Readers change nothing here. They ask any replica where messages lie, and keep their own place.

mod facts;
mod marks;
mod read;

use std::{collections::VecDeque, sync::Arc};

use types::Timestamp;

pub use self::{
    facts::{GroupMember, StreamFacts, StreamQuestion},
    marks::Mark,
    read::{StreamPart, StreamStart},
};
use crate::{QueueConfig, machine::NEVER};

/// Runs in a block. A checkpoint shares the blocks, so a change beside it copies 12 KiB.
const BLOCK_RUNS: usize = 256;
/// The weight of a message beside its body, so that empty ones fill a stream, too. Unit: bytes.
const MESSAGE_BYTES: u64 = 32;
/// Old messages are dropped at multiples of this, so that they cost the log one tick at most in that time. Unit: milliseconds.
const AGE_STEP_MS: u64 = 1000;

/// The limits by which a stream drops its oldest messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// The age at which a message is dropped. Unit: milliseconds.
    pub age_ms: Option<u64>,
    /// The size beyond which whole segments are dropped, but never the last. Unit: bytes.
    pub bytes: Option<u64>,
    /// The size at which a new segment begins. Unit: bytes.
    pub segment_bytes: u64,
}

impl QueueConfig {
    /// Returns the settings of a stream. They have an `expires_ms` of zero, which no queue can have.
    pub fn of_stream(retention: Retention) -> Self {
        QueueConfig {
            expires_ms: Some(0),
            message_ttl_ms: retention.age_ms,
            max_length_bytes: retention.bytes,
            max_length: Some(retention.segment_bytes),
            ..QueueConfig::default()
        }
    }

    /// Returns the limits of a stream; `None` for a queue.
    pub fn retention(&self) -> Option<Retention> {
        let segment_bytes = self.max_length.filter(|_| self.expires_ms == Some(0))?;
        Some(Retention { age_ms: self.message_ttl_ms, bytes: self.max_length_bytes, segment_bytes })
    }
}

/// Messages with consecutive offsets in consecutive slots of one entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Run {
    pub(crate) offset: u64,
    pub(crate) index: u64,
    pub(crate) first_slot: u32,
    pub(crate) count: u32,
    /// The sum of the bodies. Unit: bytes.
    pub(crate) bytes: u64,
    pub(crate) time: Timestamp,
    pub(crate) begins_segment: bool,
}

impl Run {
    pub(crate) fn end(&self) -> u64 {
        self.offset + u64::from(self.count)
    }

    fn weight(&self) -> u64 {
        self.bytes + MESSAGE_BYTES * u64::from(self.count)
    }
}

/// The messages that a stream keeps. Offsets, indexes and times ascend; no block is empty.
#[derive(Clone, Debug, Default)]
pub(crate) struct Stream {
    blocks: VecDeque<Arc<VecDeque<Run>>>,
    pub(crate) messages: u64,
    /// The sum of the bodies. Unit: bytes.
    pub(crate) bytes: u64,
    /// The weight of what is left of the last segment. Unit: bytes.
    open_weight: u64,
}

impl Stream {
    /// Allocated memory, with that of the value itself. Unit: bytes.
    pub(crate) fn allocated(&self) -> usize {
        size_of::<Self>() + crate::stats::memory::sum(self.blocks.iter(), |block| block.capacity() * size_of::<Run>())
    }

    /// Returns whether the next run begins a segment.
    pub(crate) fn is_segment_full(&self, retention: &Retention) -> bool {
        self.open_weight >= retention.segment_bytes
    }

    pub(crate) fn push(&mut self, run: Run) {
        self.messages += u64::from(run.count);
        self.bytes += run.bytes;
        self.open_weight = run.weight() + if run.begins_segment { 0 } else { self.open_weight };
        match self.blocks.back_mut().filter(|block| block.len() < BLOCK_RUNS) {
            Some(block) => Arc::make_mut(block).push_back(run),
            None => self.blocks.push_back(Arc::new([run].into())),
        }
    }

    /// Drops the oldest segments while the stream is too large.
    pub(crate) fn trim(&mut self, retention: &Retention, mut dropped: impl FnMut(Run)) {
        while retention.bytes.is_some_and(|most| self.weight() > most.max(self.open_weight)) {
            self.pop().into_iter().for_each(&mut dropped);
            while self.runs().next().is_some_and(|run| !run.begins_segment) {
                self.pop().into_iter().for_each(&mut dropped);
            }
        }
    }

    /// Returns the time at which the oldest run is too old.
    pub(crate) fn next_expiry(&self, retention: &Retention) -> Timestamp {
        let due = self.runs().next().zip(retention.age_ms).map(|(run, age_ms)| run.time.plus_ms(age_ms));
        due.and_then(|due| due.0.checked_next_multiple_of(AGE_STEP_MS)).map_or(NEVER, Timestamp)
    }

    /// Removes the oldest run.
    pub(crate) fn pop(&mut self) -> Option<Run> {
        let block = Arc::make_mut(self.blocks.front_mut()?);
        let run = block.pop_front()?;
        if block.is_empty() {
            self.blocks.pop_front();
        }
        self.messages -= u64::from(run.count);
        self.bytes -= run.bytes;
        self.open_weight = self.open_weight.min(self.weight());
        Some(run)
    }

    pub(crate) fn runs(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.blocks.iter().flat_map(|block| block.iter())
    }

    /// Returns the runs behind all that `is_before` holds for, by binary search.
    fn runs_from(&self, is_before: impl Fn(&Run) -> bool) -> impl Iterator<Item = &Run> {
        let first = self.blocks.partition_point(|block| block.back().is_some_and(&is_before));
        self.blocks.range(first..).flat_map(move |block| block.range(block.partition_point(&is_before)..))
    }

    fn weight(&self) -> u64 {
        self.bytes + MESSAGE_BYTES * self.messages
    }
}
