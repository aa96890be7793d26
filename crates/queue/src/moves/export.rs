//! One queue as it is read for a move.

use std::{cell::Cell, sync::Arc};

use bytes::Bytes;
use capabilities::Feature;
use types::{MessageRef, QueueId};

use super::Tables;
use crate::{Machine, Reference, format::Rule, snapshot};

/// A queue or stream at one moment. It shares memory with its machine, and is read without holding that up.
#[derive(Clone, Debug)]
pub struct Export(pub(super) Machine);

impl Machine {
    /// Returns an active queue as it is now.
    pub fn export(&self, id: QueueId) -> Option<Export> {
        let Tables { sources, receipts } = match self.moves.tables.get(&id) {
            Some(own) => Tables::clone(own),
            None => self.shared_rows_of(id),
        };
        self.has_queue(id).then(|| {
            Export(Machine {
                time: self.time,
                next_index: self.next_index,
                queues: self.queues.get(&id).map(|queue| (id, Arc::clone(queue))).into_iter().collect(),
                streams: self.streams.only(id),
                parts: self.parts_of(id).map(|(transaction, part)| ((id, transaction), Arc::clone(part))).collect(),
                format: Rule::QueueMoves.format(),
                sources,
                receipts,
                ..Machine::default()
            })
        })
    }

    /// Returns the queue that this attempt has frozen.
    pub fn export_frozen(&self, attempt: u64) -> Option<Export> {
        let inactive = self.moves.transit.as_ref()?.inactive.as_ref()?;
        (self.moves.attempt == attempt).then(|| Export(Machine::clone(inactive)))
    }
}

impl Export {
    /// Returns the lowest log index to which a later export can refer for records that this one does not have.
    pub fn next_index(&self) -> u64 {
        self.0.next_index
    }

    /// Returns the queue's records from a log index on, ascending. No two of the runs touch.
    pub fn records_from(&self, index: u64) -> Vec<Reference> {
        let mut runs = Vec::new();
        self.0.for_each_reference(|run| runs.extend((run.index >= index).then_some(run)));
        runs.sort_unstable_by_key(|run| (run.index, run.first_slot));
        runs.dedup_by(|next, run| {
            let touches = next.index == run.index && next.first_slot - run.first_slot <= run.count;
            if touches {
                run.count = run.count.max(next.first_slot - run.first_slot + next.count);
                run.bytes += next.bytes;
            }
            touches
        });
        runs
    }

    /// Forgets the dead letters that came from queues which have been deleted.
    pub fn retain_sources(&mut self, exists: impl Fn(QueueId) -> bool) {
        self.0.sources.retain(exists);
    }

    /// Returns the state with references to copies of the records; `None` if one has no copy. `copy_of` gets the first record of
    /// a run and its length. The copies must be in the order of the originals, and those of a run in consecutive slots.
    pub fn encode(mut self, copy_of: impl Fn(MessageRef, u32) -> Option<MessageRef>) -> Option<Vec<Bytes>> {
        let is_whole = Cell::new(true);
        let relocate = |first, count| {
            let copy = copy_of(first, count);
            is_whole.set(is_whole.get() && copy.is_some());
            copy.unwrap_or(first)
        };
        self.0.streams.relocate(&relocate);
        // The destination checks the references against what it has staged.
        self.0.next_index = u64::MAX;
        let segments = is_whole.get().then(|| snapshot::relocated(&self.0, &relocate))?;
        is_whole.get().then(|| segments.into_iter().map(|(_, segment)| segment).collect())
    }
}
