//! A segment of a backlog: a bounded number of runs of consecutive slots.

use types::Timestamp;

use super::{Piece, SIZE_MAX, Sizes};
use crate::{machine::NEVER, number, steps::step};

/// Most runs in a segment: 12 KiB.
const RUNS_MAX: usize = 512;
/// A segment with that many sizes takes no more runs.
const SIZES_MAX: usize = 64 * 1024;
/// What an emptied backlog keeps allocated for its next messages. An idle queue must stay small.
const KEPT_RUNS_MAX: usize = 16;
const KEPT_SIZES_MAX: usize = 128;
/// Up to this many equal sizes are written out one by one to merge two runs that touch.
const WRITTEN_OUT_MAX: u32 = 64;
/// Set in `Run::size` when the run's messages have sizes of their own.
const APART: u32 = SIZE_MAX + 1;

/// Runs of messages, with their sizes and times of expiry where they need more than the run has room for.
#[derive(Clone, Debug, Default)]
pub(super) struct Segment {
    /// The position from which those of the runs count.
    base: u64,
    runs: Vec<Run>,
    sizes: Vec<u32>,
    /// The time of expiry of each run; empty when no message expires.
    expiries: Vec<Timestamp>,
}

#[derive(Clone, Copy, Debug)]
struct Run {
    index: u64,
    first_slot: u32,
    count: u32,
    /// Position of the first message, counted from the segment's base.
    position: u32,
    /// The body size of each message; or, with [`APART`] set, where the messages' sizes start in the segment's `sizes`.
    size: u32,
}

// What a message costs that is alone in its entry, besides its live count.
const _: () = assert!(size_of::<Run>() == 24);

impl Segment {
    /// Allocated memory, with that of the segment itself. Unit: bytes.
    pub(super) fn allocated(&self) -> usize {
        size_of::<Self>()
            + self.runs.capacity() * size_of::<Run>()
            + self.sizes.capacity() * size_of::<u32>()
            + self.expiries.capacity() * size_of::<Timestamp>()
    }

    /// Creates a segment without runs, whose positions count from `base`.
    pub(super) fn new(base: u64) -> Self {
        Segment { base, ..Segment::default() }
    }

    /// Number of runs.
    pub(super) fn len(&self) -> usize {
        self.runs.len()
    }

    /// Number of messages in a run; `None` when there is no such run.
    pub(super) fn count(&self, run: usize) -> Option<u32> {
        self.runs.get(run).map(|run| run.count)
    }

    /// Whether the segment can take messages that start at that position.
    pub(super) fn has_room(&self, position: u64) -> bool {
        let in_reach = self.runs.is_empty() || position - self.base <= u64::from(u32::MAX);
        in_reach && self.runs.len() < RUNS_MAX && self.sizes.len() < SIZES_MAX
    }

    /// The time of expiry of the last run.
    pub(super) fn tail_expiry(&self) -> Timestamp {
        self.expiries.last().copied().unwrap_or(NEVER)
    }

    /// Position and time of expiry of a run's first message.
    pub(super) fn head(&self, run: usize) -> Option<(u64, Timestamp)> {
        let position = self.base + u64::from(self.runs.get(run)?.position);
        Some((position, self.expiry(run)))
    }

    /// The piece with `count` messages of a run, from the message `from` places after its first on.
    #[inline]
    pub(super) fn piece(&self, run: usize, from: u32, count: u32, priority: u8) -> Piece<'_> {
        let expires_at = self.expiry(run);
        let run = &self.runs[run];
        let sizes = if run.size & APART == 0 {
            Sizes::Uniform(run.size)
        } else {
            let start = number::index(run.size & !APART) + number::index(from);
            Sizes::Each(&self.sizes[start..start + number::index(count)])
        };
        // A run ends within its blob, so its first slot plus a part of its length cannot overflow; wrapping spares a check
        // for the piece of no messages at the very end.
        let first_slot = run.first_slot.wrapping_add(from);
        let position = self.base + u64::from(run.position) + u64::from(from);
        Piece { index: run.index, first_slot, count, sizes, position, expires_at, priority }
    }

    /// Appends messages; there must be room.
    pub(super) fn push(&mut self, piece: &Piece<'_>) {
        if self.runs.is_empty() {
            self.base = piece.position;
        }
        let position = u32::try_from(piece.position - self.base).expect("there is room for that position");
        if self.extend(piece, position) {
            return;
        }
        let size = match piece.sizes {
            Sizes::Uniform(size) => size,
            Sizes::Each(sizes) => {
                let at = self.apart();
                self.sizes.extend_from_slice(sizes);
                at
            }
        };
        if piece.expires_at != NEVER || !self.expiries.is_empty() {
            self.expiries.resize(self.runs.len(), NEVER);
            self.expiries.push(piece.expires_at);
        }
        self.runs.push(Run { index: piece.index, first_slot: piece.first_slot, count: piece.count, position, size });
    }

    /// Whether the segment's memory is small enough to be kept for the next messages.
    pub(super) fn is_small(&self) -> bool {
        self.runs.capacity() <= KEPT_RUNS_MAX
            && self.sizes.capacity() <= KEPT_SIZES_MAX
            && self.expiries.capacity() <= KEPT_RUNS_MAX
    }

    /// Drops all runs.
    pub(super) fn clear(&mut self) {
        self.runs.clear();
        self.sizes.clear();
        self.expiries.clear();
    }

    /// Drops the first `count` runs. The others keep their messages.
    pub(super) fn drop_first(&mut self, count: usize) {
        self.runs.drain(..count);
        self.expiries.drain(..count.min(self.expiries.len()));
        let first_apart = self.runs.iter().find(|run| run.size & APART != 0);
        let unused = first_apart.map_or_else(|| self.apart(), |run| run.size) & !APART;
        self.sizes.drain(..number::index(unused));
        for run in self.runs.iter_mut().filter(|run| run.size & APART != 0) {
            run.size -= unused;
        }
    }

    /// Adds to the positions of all messages.
    pub(super) fn shift(&mut self, by: u64) {
        self.base += by;
    }

    /// Number of sizes that are kept for single messages.
    #[cfg(test)]
    pub(super) fn sizes_len(&self) -> usize {
        self.sizes.len()
    }

    #[inline]
    fn expiry(&self, run: usize) -> Timestamp {
        step();
        self.expiries.get(run).copied().unwrap_or(NEVER)
    }

    /// The value of `Run::size` for a run whose messages' sizes are appended next.
    fn apart(&self) -> u32 {
        APART | u32::try_from(self.sizes.len()).expect("a segment with many sizes takes no more runs")
    }

    /// Appends the piece to the last run, if it follows that run in the same entry. Returns whether it did.
    fn extend(&mut self, piece: &Piece<'_>, position: u32) -> bool {
        let (at, tail_expiry) = (self.apart(), self.tail_expiry());
        let Some(last) = self.runs.last_mut() else { return false };
        if last.index != piece.index
            || last.first_slot.checked_add(last.count) != Some(piece.first_slot)
            || last.position.checked_add(last.count) != Some(position)
            || tail_expiry != piece.expires_at
        {
            return false;
        }
        let Some(count) = last.count.checked_add(piece.count) else { return false };
        if last.size & APART == 0 {
            if piece.sizes != Sizes::Uniform(last.size) {
                if last.count > WRITTEN_OUT_MAX || !can_be_written_out(piece) {
                    return false;
                }
                self.sizes.extend(std::iter::repeat_n(last.size, number::index(last.count)));
                last.size = at;
                write_out(piece, &mut self.sizes);
            }
        } else if can_be_written_out(piece) {
            write_out(piece, &mut self.sizes);
        } else {
            return false;
        }
        last.count = count;
        true
    }
}

fn can_be_written_out(piece: &Piece<'_>) -> bool {
    match piece.sizes {
        Sizes::Uniform(_) => piece.count <= WRITTEN_OUT_MAX,
        Sizes::Each(_) => true,
    }
}

fn write_out(piece: &Piece<'_>, sizes: &mut Vec<u32>) {
    match piece.sizes {
        Sizes::Uniform(size) => sizes.extend(std::iter::repeat_n(size, number::index(piece.count))),
        Sizes::Each(each) => sizes.extend_from_slice(each),
    }
}
