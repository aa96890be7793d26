//! Columns: the expressions that the leader evaluates for each message, on behalf of selectors.

use bytes::Bytes;
use types::Timestamp;

use super::{DeliveryIndex, LOW_BITS, Label, LabelJob, MessageKey, Scan, low_bits};
use crate::{
    Grouping,
    frozen::{IDLE_COLUMN_BYTES_MAX, IDLE_COLUMN_MS},
    held::Taken,
    lanes::Lanes,
    machine::NEVER,
};

/// The most columns of a queue. Each costs an evaluation for every message.
pub const COLUMNS_MAX: u8 = 128;
/// Set in the top byte of a column's match keys, beside its number. It keeps them apart from those of owners.
const COLUMN_BIT: u8 = 0x80;
const _: () = assert!(COLUMNS_MAX <= COLUMN_BIT, "the number of a column must fit below the bit");
/// The most labels and values of one job. Applying that many takes a few milliseconds.
const JOB_LABELS_MAX: usize = 2048;
/// With more groups than this, a job has a quarter of that. Each label then misses the processor's cache, and copies a
/// block if a checkpoint shares it.
const MANY_GROUPS: usize = 100_000;
/// The most log entries whose bodies a job has in memory.
const JOB_ENTRIES_MAX: usize = 64;
/// The size of the bodies at which a job ends. Unit: bytes.
const JOB_BYTES: u64 = 8 * 1024 * 1024;

/// An expression that selectors share. A new column is *scanned*: evaluated in steps for the messages that were labelled before.
#[derive(Clone, Debug)]
pub(crate) struct Column {
    pub(crate) definition: Bytes,
    /// The ready messages below this position have their match keys; `u64::MAX` when all have.
    pub(crate) scanned_to: u64,
    pub(crate) consumers: u64,
    /// When it is dropped; never while it has consumers.
    pub(crate) ends_at: Timestamp,
    /// The turn at which it was created. Mixed into its match keys, it keeps them apart from those that a dropped column with
    /// the same number has left on some messages, which would otherwise overtake the rest.
    pub(crate) salt: u64,
}

impl DeliveryIndex {
    /// Returns the match key for a value in a column, which must exist.
    pub(super) fn match_key(&self, column: u8, value: u64) -> u64 {
        let salt = self.columns.get(&column).expect("the caller has just found or created the column").salt;
        u64::from(column | COLUMN_BIT) << LOW_BITS | low_bits(value ^ salt)
    }

    /// Counts a consumer of a column, and returns the column's number; `None` if there is no room for it.
    pub(crate) fn use_column(&mut self, definition: &Bytes) -> Option<u8> {
        if let Some((number, column)) = self.columns.iter_mut().find(|(_, column)| column.definition == definition) {
            column.consumers += 1;
            column.ends_at = NEVER;
            return Some(*number);
        }
        if self.columns.len() == usize::from(COLUMNS_MAX) {
            // The idle column that would end first makes room. If all have consumers, none is dropped.
            self.drop_columns(self.columns_due());
        }
        let number = (0..COLUMNS_MAX).find(|number| !self.columns.contains_key(number))?;
        // A clone would keep the whole buffer of the command in memory.
        let definition = Bytes::copy_from_slice(definition);
        let salt = self.take_turn();
        self.columns.insert(number, Column { definition, scanned_to: 0, consumers: 1, ends_at: NEVER, salt });
        Some(number)
    }

    pub(super) fn leave_column(&mut self, number: u8, now: Timestamp) {
        // A column with consumers is never dropped. That is not asserted, because a restore checks neither that a
        // subscriber's column exists nor that its count is right.
        let Some(column) = self.columns.get_mut(&number) else { return };
        column.consumers = column.consumers.saturating_sub(1);
        if column.consumers == 0 {
            column.ends_at =
                if column.definition.len() > IDLE_COLUMN_BYTES_MAX { now } else { now.plus_ms(IDLE_COLUMN_MS) };
        }
    }

    pub(crate) fn columns_due(&self) -> Timestamp {
        self.columns.values().map(|column| column.ends_at).min().unwrap_or(NEVER)
    }

    /// Drops the idle columns that end by then. Their match keys stay with their messages, and match no other column's.
    pub(crate) fn drop_columns(&mut self, time: Timestamp) {
        self.columns.retain(|_, column| column.ends_at > time || column.ends_at == NEVER);
    }

    pub(crate) fn is_scanning(&self) -> bool {
        self.columns.values().any(|column| column.scanned_to < u64::MAX)
    }

    /// Returns the next job. New messages and the scans take turns, so that a new selector delays no other consumer.
    pub(crate) fn job(&self, unlabelled: &Lanes, grouping: Option<&Grouping>) -> LabelJob {
        let mut job = LabelJob { round: self.round, ..LabelJob::default() };
        let labels_max = if self.group_backlogs.len() > MANY_GROUPS { JOB_LABELS_MAX / 4 } else { JOB_LABELS_MAX };
        let define = |(number, column): (&u8, &Column)| (*number, column.definition.clone());
        // Of every three jobs, two continue a scan and one labels new messages. The next three go to the next scan.
        let cursors = self.columns.values().map(|column| column.scanned_to).filter(|at| *at < u64::MAX);
        let turn = (self.round.number / 3).checked_rem(crate::number::count(cursors.clone().count()));
        let cursor = turn.and_then(|turn| cursors.clone().nth(crate::number::narrow(turn)));
        match cursor {
            Some(from) if unlabelled.messages() == 0 || self.round.number % 3 < 2 => {
                job.columns = self.columns.iter().filter(|(_, column)| column.scanned_to == from).map(define).collect();
                let end = job.fill(labels_max, Lanes::in_order([&self.ready], from), |position| {
                    self.match_keys_of(position).count()
                });
                job.scan = Some(Scan {
                    columns: job.columns.iter().map(|(number, _)| *number).collect(),
                    end,
                    turn: self.next_turn,
                });
            }
            Some(_) | None => {
                job.group_key = grouping.map(|grouping| grouping.key.clone());
                job.columns = self.columns.iter().map(define).collect();
                job.fill(labels_max, Lanes::in_order([unlabelled], 0), |_| 0);
            }
        }
        job
    }

    /// Adds the match keys that a step of a scan has found.
    pub(crate) fn apply_scan(&mut self, scan: &Scan, labels: &[Label]) {
        self.version += 1;
        // A column may have been dropped since the job was made. If its salt is newer than the job, its number was reused.
        for number in &scan.columns {
            if let Some(column) = self.columns.get_mut(number).filter(|column| column.salt <= scan.turn) {
                column.scanned_to = scan.end;
            }
        }
        for &Label { position, ref values, .. } in labels {
            // The message may have left the queue since the job was made. If it was only taken, the new version has it
            // labelled again when it returns.
            let Some(labelled) = self.labelled(position) else { continue };
            if values.is_empty() || self.not_ready.get(&position).is_some() {
                continue;
            }
            self.unschedule(labelled, false);
            for &(column, value) in values {
                if self.columns.get(&column).is_none_or(|column| column.salt > scan.turn) {
                    continue;
                }
                let new = self.match_key(column, value);
                let of_dropped_column = self.match_keys_of(position).find(|old| old >> LOW_BITS == new >> LOW_BITS);
                if let Some(old) = of_dropped_column {
                    self.match_keys.remove((position, old));
                }
                self.match_keys.insert(MessageKey { position, match_key: new });
            }
            self.schedule(labelled);
        }
    }
}

impl LabelJob {
    /// Takes as many messages as a job may have. Returns the position of the next; `u64::MAX` if there is none.
    fn fill(
        &mut self,
        labels_max: usize,
        messages: impl Iterator<Item = Taken>,
        match_keys_of: impl Fn(u64) -> usize,
    ) -> u64 {
        let mut labels = 0;
        let mut entries = 0;
        let mut bytes = 0;
        for message in messages {
            entries += usize::from(self.messages.last().is_none_or(|(_, last)| last.index != message.index));
            if labels >= labels_max || entries > JOB_ENTRIES_MAX || bytes >= JOB_BYTES {
                return message.position;
            }
            // A message that gets a new match key is offered anew under all that it has.
            labels += self.columns.len().max(1) + match_keys_of(message.position);
            bytes += u64::from(message.size);
            self.messages.push((message.position, message.message()));
        }
        u64::MAX
    }
}
