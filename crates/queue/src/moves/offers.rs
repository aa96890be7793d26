//! Remembers which rows of a group's deduplication tables concern each queue, so that a move copies only those.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use types::{QueueId, Timestamp};

use super::Tables;
use crate::{Enqueue, Machine, frozen::RESEND_MS_MAX};

/// The key of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Row {
    Source(QueueId),
    Receipt(u64),
}

/// The rows under which each queue has been offered messages.
#[derive(Clone, Debug, Default)]
pub(crate) struct Offers {
    /// Before this time, rows that are older than the tracking may concern any queue.
    pub(crate) complete_at: Timestamp,
    pub(crate) rows: BTreeMap<QueueId, Arc<BTreeSet<Row>>>,
}

impl Machine {
    /// Begins to note the offers, when the group's format can store them.
    pub(crate) fn track_offers(&mut self) {
        let has_rows = self.sources.len() + self.receipts.len() > 0;
        let complete_at = if has_rows { self.time.plus_ms(RESEND_MS_MAX) } else { Timestamp::default() };
        self.moves.offers = Some(Offers { complete_at, ..Offers::default() });
    }

    /// Notes the row for those queues of a command that use the group's tables.
    pub(super) fn note_offer(&mut self, enqueue: &Enqueue, row: Row) {
        let Some(mut offers) = self.moves.offers.take() else { return };
        for run in enqueue.runs.iter().filter(|run| self.has_queue(run.queue) && !self.has_moved(run.queue)) {
            let rows = offers.rows.entry(run.queue).or_default();
            if rows.contains(&row) {
                continue;
            }
            let rows = Arc::make_mut(rows);
            // The tables forget rows without telling each queue.
            if rows.len() > 2 * (self.sources.len() + self.receipts.len()) {
                rows.retain(|row| self.has_row(*row));
            }
            rows.insert(row);
        }
        self.moves.offers = Some(offers);
    }

    /// Returns the rows of the group's tables that a queue needs.
    pub(super) fn shared_rows_of(&self, queue: QueueId) -> Tables {
        let Some(offers) = self.moves.offers.as_ref().filter(|offers| offers.complete_at <= self.time) else {
            return Tables { sources: self.sources.clone(), receipts: self.receipts.clone() };
        };
        let mut tables = Tables::default();
        for row in offers.rows.get(&queue).into_iter().flat_map(|rows| rows.iter()) {
            match *row {
                Row::Source(source) => tables.sources.copy_row(&self.sources, source),
                Row::Receipt(source) => tables.receipts.copy_row(&self.receipts, source),
            }
        }
        tables
    }

    fn has_row(&self, row: Row) -> bool {
        match row {
            Row::Source(source) => self.sources.up_to(source).is_some(),
            Row::Receipt(source) => self.receipts.contains(source),
        }
    }
}
