//! Reads a group's streams, in either data format.

use stream::{Answer, Index, Query, Retention, Stream, StreamPart, StreamStart, StreamState};
use types::{MessageRef, QueueId};

use crate::{ConsumerInfo, ConsumerOptions, Machine, PEEKED_MAX, Peeked, QueueStats, format::Rule};

impl Machine {
    /// Returns where the messages of a stream lie, in order, from a place on: nothing while this replica has none there.
    pub fn read_stream(&self, queue: QueueId, start: StreamStart) -> impl Iterator<Item = StreamPart> + '_ {
        let start =
            self.streams.get(queue).map_or(start, |stream| stream.index().without_gap(start, stream.next_offset()));
        self.stream_index(queue).into_iter().flat_map(move |index| index.read(start))
    }

    /// Returns the limits that are in force for a stream; `None` when there is no such stream.
    pub fn stream_retention(&self, id: QueueId) -> Option<Retention> {
        if self.has(Rule::StreamMachine) {
            return self.streams.get(id).map(Stream::retention);
        }
        self.queues.get(&id)?.config.retention()
    }

    /// Returns the extent of a stream; `None` when there is no such stream.
    pub fn stream_state(&self, id: QueueId) -> Option<StreamState> {
        self.streams.get(id).map(Stream::state).or_else(|| self.queues.get(&id)?.stream_state())
    }

    /// Answers a query about a stream.
    pub fn query_stream(&self, id: QueueId, query: &Query) -> Answer {
        if self.has(Rule::StreamMachine) { self.streams.query(id, query) } else { self.query_legacy_stream(id, query) }
    }

    pub(crate) fn stream_index(&self, id: QueueId) -> Option<&Index> {
        self.streams.get(id).map(Stream::index).or_else(|| self.queues.get(&id)?.stream.as_deref())
    }
}

/// Returns a stream's depth and counters in the terms of a queue.
pub(crate) fn stats(stream: &Stream) -> QueueStats {
    let state = stream.state();
    QueueStats {
        ready: stream.index().messages(),
        ready_bytes: state.bytes,
        consumers: u32::try_from(stream.consumers().len()).unwrap_or(u32::MAX),
        enqueued: state.next_offset,
        expired: stream.expired(),
        dropped: (state.first_offset % stream::GENERATION_SIZE).saturating_sub(stream.expired()),
        ..QueueStats::default()
    }
}

/// Returns a stream's consumers in the terms of a queue. They hold no messages.
pub(crate) fn consumers(stream: &Stream) -> impl Iterator<Item = ConsumerInfo> {
    let options = ConsumerOptions { exclusive: stream.is_exclusive(), ..ConsumerOptions::default() };
    stream.consumers().map(move |key| ConsumerInfo { key, options, attached: true, active: true, held: 0 })
}

/// Finds messages as [`Command::Peek`](crate::Command::Peek) does. Those of a run count with their mean size.
pub(crate) fn peek(index: &Index, from: u64, bytes_max: u64) -> Peeked {
    let (mut peeked, mut bytes) = (Peeked::default(), 0);
    for (part, run) in index.read(StreamStart::Offset(from)).zip(index.runs_from(from)) {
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
