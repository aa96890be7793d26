//! Which message records the queues of a machine still refer to. A replica frees the space of all others.

use types::QueueId;

use crate::{Machine, backlog::Piece, held::Taken, live::LiveCounts};

/// Consecutive slots of one log entry that one queue refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reference {
    /// Index of the log entry.
    pub index: u64,
    /// The first slot in the entry's blob.
    pub first_slot: u32,
    /// Number of slots; not zero.
    pub count: u32,
    /// Sum of the messages' body sizes. Unit: bytes.
    pub bytes: u64,
}

/// How many messages referred to each log entry when the counts were taken.
#[derive(Clone, Debug)]
pub struct ReferenceCounts {
    live: LiveCounts,
    next_index: u64,
}

impl Reference {
    /// The reference of a single message.
    pub(crate) fn one(index: u64, slot: u32, size: u32) -> Self {
        Reference { index, first_slot: slot, count: 1, bytes: u64::from(size) }
    }

    pub(crate) fn of_message(message: &Taken) -> Self {
        Reference::one(message.index, message.slot, message.size)
    }

    pub(crate) fn of_run(run: &stream::Run) -> Self {
        Reference { index: run.index, first_slot: run.first_slot, count: run.count, bytes: run.bytes }
    }

    pub(crate) fn of_piece(piece: &Piece<'_>) -> Self {
        Reference { index: piece.index, first_slot: piece.first_slot, count: piece.count, bytes: piece.bytes() }
    }
}

impl ReferenceCounts {
    /// Returns the count of an entry; `None` when the entry was not applied yet. A count never rises.
    pub fn get(&self, index: u64) -> Option<u32> {
        (index < self.next_index).then(|| self.live.count(index))
    }

    /// Returns the index and the count of each entry that messages refer to, ascending.
    pub fn iter(&self) -> impl Iterator<Item = (u64, u32)> + '_ {
        self.live.iter()
    }
}

impl Machine {
    /// Returns how many messages refer to a log entry. A message in several queues counts in each.
    pub fn reference_count(&self, index: u64) -> u32 {
        self.live.count(index)
    }

    /// Returns the counts of all entries. It costs about a pointer for every 128 live entries.
    pub fn reference_counts(&self) -> ReferenceCounts {
        ReferenceCounts { live: self.live.clone(), next_index: self.next_index }
    }

    /// Calls `on_reference` for all messages of all queues: ready, held, delayed, prepared, waiting dead letters, and those of
    /// streams. No later state refers to a record of an applied entry that this one does not refer to.
    ///
    /// It walks the whole state; called on a clone of the machine, it holds up nothing.
    pub fn for_each_reference(&self, mut on_reference: impl FnMut(Reference)) {
        self.moves.transit.iter().for_each(|transit| transit.for_each_reference(&mut on_reference));
        self.remains.for_each_reference(&mut on_reference);
        self.for_each_reference_by_queue(|_, reference| on_reference(reference));
    }

    /// Does as [`Machine::for_each_reference`], with the id of the queue or stream. It leaves out a queue that is moving.
    pub fn for_each_reference_by_queue(&self, mut on_reference: impl FnMut(QueueId, Reference)) {
        for (id, queue) in self.queues.iter() {
            queue.for_each_reference(|reference| on_reference(*id, reference));
        }
        for ((id, _), part) in &self.parts {
            part.runs().for_each(|run| on_reference(*id, run.reference()));
        }
        for (id, stream) in self.streams.iter() {
            stream.index().runs().for_each(|run| on_reference(id, Reference::of_run(run)));
        }
    }

    /// Returns the queue and the log index of each message that is [withheld](crate::Command::Withhold).
    pub fn withheld(&self) -> impl Iterator<Item = (QueueId, u64)> + '_ {
        self.queues.iter().flat_map(|(id, queue)| queue.withheld().map(|index| (*id, index)))
    }

    /// Calls `on_run` with the queue, the log index and the count of the messages that
    /// [`Command::WithholdEntries`](crate::Command::WithholdEntries) can take. It walks the whole state.
    pub fn for_each_waiting(&self, mut on_run: impl FnMut(QueueId, u64, u32)) {
        for (id, queue) in self.queues.iter() {
            queue.for_each_waiting(|index, count| on_run(*id, index, count));
        }
    }
}
