//! The index of a stream: which log entry holds the message of each offset, and what retention drops.
//!
//! Data formats 2 and 3 share it, so a change of its behaviour needs a feature level (ADR 0012).

mod read;

use std::{collections::VecDeque, sync::Arc};

use types::{MessageRef, Timestamp};

pub use self::read::{GENERATION_SIZE, StreamPart, StreamStart, StreamState, generation_start};

/// Runs in a block. A checkpoint shares the blocks, so a change beside it copies 12 KiB.
const BLOCK_RUNS: usize = 256;
/// The weight of a message beside its body, so that empty ones fill a stream, too. Part of the data format. Unit: bytes.
const MESSAGE_BYTES: u64 = 32;
/// Old messages are dropped at multiples of this, so that they cost the log one tick at most in that time. Part of the
/// data format. Unit: milliseconds.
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

/// Messages with consecutive offsets in consecutive slots of one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Run {
    /// The offset of the first message.
    pub offset: u64,
    /// The index of the log entry.
    pub index: u64,
    /// The slot of the first message in the entry's blob.
    pub first_slot: u32,
    /// The number of messages; not zero.
    pub count: u32,
    /// The sum of the bodies. Unit: bytes.
    pub bytes: u64,
    /// The time at which the messages were appended.
    pub time: Timestamp,
    /// The segment before this run was full.
    pub begins_segment: bool,
}

impl Run {
    /// Returns the offset after the last message.
    pub fn end(&self) -> u64 {
        self.offset + u64::from(self.count)
    }

    fn weight(&self) -> u64 {
        self.bytes + MESSAGE_BYTES * u64::from(self.count)
    }
}

/// The messages that a stream keeps. Offsets and times ascend, and so do indexes except for messages of transactions. No
/// block is empty.
#[derive(Clone, Debug, Default)]
pub struct Index {
    blocks: VecDeque<Arc<Block>>,
    messages: u64,
    /// The sum of the bodies. Unit: bytes.
    bytes: u64,
    /// The weight of what is left of the last segment. Unit: bytes.
    open_weight: u64,
    /// The number of runs that begin a segment.
    boundaries: u64,
}

/// Consecutive runs with their sums, by which a trim passes them at once.
#[derive(Clone, Debug, Default)]
struct Block {
    runs: VecDeque<Run>,
    messages: u64,
    bytes: u64,
    boundaries: u64,
}

impl Block {
    fn weight(&self) -> u64 {
        self.bytes + MESSAGE_BYTES * self.messages
    }
}

impl Index {
    /// Returns the number of messages.
    pub fn messages(&self) -> u64 {
        self.messages
    }

    /// Returns the sum of the bodies. Unit: bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Estimates the allocated memory, with that of the value itself, in constant time. Unit: bytes.
    pub fn allocated(&self) -> usize {
        let last = self.blocks.back().map_or(0, |block| block.runs.capacity());
        size_of::<Self>() + (self.blocks.len().saturating_sub(1) * BLOCK_RUNS + last) * size_of::<Run>()
    }

    /// Returns whether the next run begins a segment.
    pub fn is_segment_full(&self, retention: &Retention) -> bool {
        self.open_weight >= retention.segment_bytes
    }

    /// Adds a run behind the last one. Only messages that were dropped as lost leave a gap between two runs.
    pub fn push(&mut self, run: Run) {
        self.messages += u64::from(run.count);
        self.bytes += run.bytes;
        self.boundaries += u64::from(run.begins_segment);
        self.open_weight = run.weight() + if run.begins_segment { 0 } else { self.open_weight };
        if self.blocks.back().is_none_or(|block| block.runs.len() >= BLOCK_RUNS) {
            self.blocks.push_back(Arc::new(Block { runs: VecDeque::with_capacity(1), ..Block::default() }));
        }
        if let Some(block) = self.blocks.back_mut().map(Arc::make_mut) {
            block.runs.push_back(run);
            block.messages += u64::from(run.count);
            block.bytes += run.bytes;
            block.boundaries += u64::from(run.begins_segment);
        }
    }

    /// Drops the oldest segments while the stream is too large.
    pub fn trim(&mut self, retention: &Retention, dropped: impl FnMut(Run)) {
        self.split_oversize(retention).runs().copied().for_each(dropped);
    }

    /// Does as [`Index::trim`], and returns what it has dropped. It looks at the runs of only a few blocks.
    pub(crate) fn split_oversize(&mut self, retention: &Retention) -> Index {
        let mut dropped = Index::default();
        let Some(most) = retention.bytes else { return dropped };
        let mut is_inside_segment = false;
        while let Some(block) = self.blocks.front() {
            let limit = most.max(self.open_weight);
            let continues_segment = is_inside_segment && block.runs.front().is_some_and(|run| !run.begins_segment);
            if self.weight() <= limit && !continues_segment {
                break;
            }
            if self.weight() - block.weight() > limit || (is_inside_segment && block.boundaries == 0) {
                self.move_block(&mut dropped);
            } else {
                self.pop().into_iter().for_each(|run| dropped.push(run));
            }
            is_inside_segment = true;
        }
        dropped
    }

    fn move_block(&mut self, to: &mut Index) {
        let Some(block) = self.blocks.pop_front() else { return };
        self.messages -= block.messages;
        self.bytes -= block.bytes;
        self.boundaries -= block.boundaries;
        self.open_weight = self.open_weight.min(self.weight());
        to.messages += block.messages;
        to.bytes += block.bytes;
        to.boundaries += block.boundaries;
        to.blocks.push_back(block);
    }

    /// Drops the runs for which `is_dropped` holds. The others keep their offsets and segments.
    pub(crate) fn drop_runs(&mut self, mut is_dropped: impl FnMut(&Run) -> bool) {
        let mut begins_segment = false;
        for run in std::mem::take(self).runs() {
            begins_segment |= run.begins_segment;
            if !is_dropped(run) {
                self.push(Run { begins_segment: std::mem::take(&mut begins_segment), ..*run });
            }
        }
    }

    /// Drops the runs that are too old, each for one unit of the budget.
    pub fn expire(&mut self, retention: &Retention, now: Timestamp, budget: &mut u64, mut expired: impl FnMut(Run)) {
        while *budget > 0
            && self.next_expiry(retention).is_some_and(|due| due <= now)
            && let Some(run) = self.pop()
        {
            *budget -= 1;
            expired(run);
        }
    }

    /// Returns the time at which the oldest run is too old; `None` for never.
    pub fn next_expiry(&self, retention: &Retention) -> Option<Timestamp> {
        let age_ms = retention.age_ms?;
        self.runs().next()?.time.plus_ms(age_ms).0.checked_next_multiple_of(AGE_STEP_MS).map(Timestamp)
    }

    /// Returns all runs, the oldest first.
    pub fn runs(&self) -> impl DoubleEndedIterator<Item = &Run> {
        self.blocks.iter().flat_map(|block| block.runs.iter())
    }

    pub(crate) fn relocate(&mut self, copy_of: &dyn Fn(MessageRef, u32) -> MessageRef) {
        for run in self.blocks.iter_mut().flat_map(|block| &mut Arc::make_mut(block).runs) {
            let copy = copy_of(MessageRef { index: run.index, slot: run.first_slot }, run.count);
            (run.index, run.first_slot) = (copy.index, copy.slot);
        }
    }

    /// Removes the oldest run.
    pub fn pop(&mut self) -> Option<Run> {
        let block = Arc::make_mut(self.blocks.front_mut()?);
        let run = block.runs.pop_front()?;
        block.messages -= u64::from(run.count);
        block.bytes -= run.bytes;
        block.boundaries -= u64::from(run.begins_segment);
        if block.runs.is_empty() {
            self.blocks.pop_front();
        }
        self.messages -= u64::from(run.count);
        self.bytes -= run.bytes;
        self.boundaries -= u64::from(run.begins_segment);
        self.open_weight = self.open_weight.min(self.weight());
        Some(run)
    }

    /// Returns the last run that begins before an offset, by binary search.
    fn last_run_before(&self, offset: u64) -> Option<&Run> {
        let blocks = self.blocks.partition_point(|block| block.runs.front().is_some_and(|run| run.offset < offset));
        let block = &self.blocks.get(blocks.checked_sub(1)?)?.runs;
        block.get(block.partition_point(|run| run.offset < offset) - 1)
    }

    /// Returns the runs after all that `is_before` holds for, by binary search.
    fn runs_after(&self, is_before: impl Fn(&Run) -> bool) -> impl Iterator<Item = &Run> {
        let first = self.blocks.partition_point(|block| block.runs.back().is_some_and(&is_before));
        self.blocks.range(first..).flat_map(move |block| block.runs.range(block.runs.partition_point(&is_before)..))
    }

    fn weight(&self) -> u64 {
        self.bytes + MESSAGE_BYTES * self.messages
    }
}
