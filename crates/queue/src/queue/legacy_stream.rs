//! A queue that is a stream of data format 2: it appends, and drops by retention. Its consumers get nothing here.

use stream::{Index, Retention, Run, StreamState};
use types::Timestamp;

use super::{Queue, Work};
use crate::{backlog::Piece, frozen::Budget, machine::NEVER};

impl Queue {
    /// Gives messages the next offsets. Their own times to live, priorities and delays do not count.
    pub(super) fn append_to_stream(&mut self, piece: &Piece<'_>, retention: &Retention, work: &mut Work<'_>) {
        let stream = self.stream.get_or_insert_default();
        let Piece { index, first_slot, count, .. } = *piece;
        let (offset, begins_segment) = (self.next_position, stream.is_segment_full(retention));
        stream.push(Run { offset, index, first_slot, count, bytes: piece.bytes(), time: work.now, begins_segment });
        self.next_position += u64::from(count);
        self.counters.enqueued += u64::from(count);
        self.retain(&mut Budget::of(0), work);
    }

    /// Drops what is beyond the stream's size, and as far as the budget goes what is too old.
    pub(super) fn retain(&mut self, budget: &mut Budget, work: &mut Work<'_>) {
        let (Some(stream), Some(retention)) = (&mut self.stream, self.config.retention()) else { return };
        stream.trim(&retention, |run| {
            self.counters.dropped += u64::from(run.count);
            work.releaser.release(run.index, run.count);
        });
        stream.expire(&retention, work.now, budget.for_streams(), |run| {
            self.counters.expired += u64::from(run.count);
            work.releaser.release(run.index, run.count);
        });
        self.lower_due(self.retention_due());
    }

    /// Returns the time at which the stream's oldest messages are too old.
    pub(super) fn retention_due(&self) -> Timestamp {
        let stream = self.stream.as_ref().zip(self.config.retention());
        stream.and_then(|(stream, retention)| stream.next_expiry(&retention)).unwrap_or(NEVER)
    }

    /// Returns the extent of a stream; `None` for a queue.
    pub(crate) fn stream_state(&self) -> Option<StreamState> {
        let empty = Index::default();
        self.config.retention().map(|_| self.stream.as_deref().unwrap_or(&empty).state(self.next_position))
    }

    /// Returns the number of messages that clients are told: the ready or retained ones, or all that a stream keeps.
    pub(crate) fn depth(&self) -> u64 {
        let ready: u64 = self.all_lanes().map(crate::lanes::Lanes::messages).sum();
        ready + self.returning() + self.retained() + self.stream.as_deref().map_or(0, Index::messages)
    }
}
