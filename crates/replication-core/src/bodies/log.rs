//! Reads log entries for a follower. An entry goes without its bodies only if they are consumed, the follower has it
//! already, or an operator has given them up.

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use storage::LogRecord;
use tokio::time::Instant;

use super::{Body, BodyStore, Stored, faults::SILENT_TIMEOUT};

/// An entry that is not applied, and that no replica has supplied in this time, is probably on no other disk.
const UNCOMMITTED_MAX: Duration = Duration::from_secs(10);
/// A leader reads an entry again within this time for as long as a follower needs it.
const UNREAD_MAX: Duration = Duration::from_secs(3);

/// An entry that a follower is to get, and whose bodies cannot be read.
#[derive(Debug)]
pub(super) struct Unsendable {
    head: LogRecord,
    since: Instant,
    /// How long a copy is waited for if the entry is not applied.
    timeout: Duration,
    read_at: Instant,
    /// The bodies as another replica has them.
    copy: Option<Bytes>,
}

impl BodyStore {
    /// Reads entries as [`storage::LogStore::read_log`] does, but ends before the first whose bodies are needed and cannot be
    /// read. So the result may be empty. The follower has the entries up to `follower_applied`, and ignores their bodies. May
    /// wait for the disk.
    ///
    /// # Errors
    /// When the log itself cannot be read.
    pub(crate) fn read_log(
        &self,
        range: Range<u64>,
        max_bytes: usize,
        follower_applied: u64,
    ) -> Result<Vec<LogRecord>, storage::Error> {
        let is_whole = |record: &LogRecord| !record.blob.is_empty() || self.is_referenced(record.index) != Some(true);
        match self.store.read_log(self.group, range.clone(), max_bytes) {
            Ok(records) if records.iter().all(is_whole) => Ok(records),
            Ok(_) | Err(storage::Error::Body { .. }) => self.read_each(range, max_bytes, follower_applied),
            Err(error) => Err(error),
        }
    }

    fn read_each(
        &self,
        range: Range<u64>,
        max_bytes: usize,
        follower_applied: u64,
    ) -> Result<Vec<LogRecord>, storage::Error> {
        let heads = self.store.read_heads(self.group, range.clone(), max_bytes)?;
        let (mut records, mut bytes, mut has_gap) = (Vec::new(), 0, false);
        for head in &heads {
            // The entries behind a gap are read too, so that their damage is dealt with in the same round.
            let blob = self.blob_to_send(head).or_else(|| (head.index <= follower_applied).then(Bytes::new));
            let Some(blob) = blob else {
                has_gap = true;
                continue;
            };
            bytes += head.head.len() + blob.len();
            if !has_gap {
                records.push(LogRecord { blob, ..head.clone() });
            }
            if bytes >= max_bytes {
                break;
            }
        }
        // A later leader may have replaced entries between the reads of their heads and of their blobs.
        if self.store.read_heads(self.group, range, max_bytes)? != heads {
            records.clear();
        }
        Ok(records)
    }

    /// Returns `None` when the entry cannot be sent now.
    fn blob_to_send(&self, head: &LogRecord) -> Option<Bytes> {
        let index = head.index;
        if self.is_referenced(index).is_some() {
            return match self.read(index) {
                Body::Found(blob) => Some(blob.as_bytes().clone()),
                Body::Consumed => Some(Bytes::new()),
                Body::Lost if self.faults().is_waived() => Some(Bytes::new()),
                // A repair may wait for later entries that consume the messages, and those for this one to be sent.
                Body::Awaited | Body::Lost => self.borrowed(head),
            };
        }
        match self.read_stored(index) {
            Stored::Blob(blob) => Some(blob.as_bytes().clone()),
            // It has no messages, or a later entry consumes them. The follower checks that when it applies them.
            Stored::Absent => Some(Bytes::new()),
            Stored::Unknown(_) => None,
            Stored::Damaged(_) => {
                let copy = self.borrowed(head);
                self.fail_if_overdue(index);
                copy
            }
        }
    }

    /// Returns the borrowed copy of an unreadable entry, or has one fetched.
    fn borrowed(&self, head: &LogRecord) -> Option<Bytes> {
        let (mut entries, now) = (self.unsendable.lock(), Instant::now());
        let Some(entry) = entries.get_mut(&head.index).filter(|entry| entry.head == *head) else {
            entries.insert(
                head.index,
                Unsendable { head: head.clone(), since: now, timeout: UNCOMMITTED_MAX, read_at: now, copy: None },
            );
            self.has_new_unsendable.notify_one();
            return None;
        };
        entry.read_at = now;
        entry.copy.clone()
    }

    /// Stops the store if no copy comes for an entry that is not applied: the log can neither go on nor be cut.
    fn fail_if_overdue(&self, index: u64) {
        let is_overdue = |entry: &Unsendable| entry.copy.is_none() && entry.since.elapsed() >= entry.timeout;
        if self.unsendable.lock().get(&index).is_some_and(is_overdue) {
            let what = "the message bodies of an entry that is not committed cannot be read";
            self.store.fail(storage::Error::Damaged { group: self.group, what });
        }
    }

    /// Forgets the unsendable entries that no follower needs any more. Returns the heads of those that lack a copy, or
    /// `None` when none are left at all.
    pub(crate) fn unsendable_heads(&self) -> Option<Vec<LogRecord>> {
        let mut entries = self.unsendable.lock();
        entries.retain(|_, entry| entry.read_at.elapsed() < UNREAD_MAX);
        let lacking = entries.values().filter(|entry| entry.copy.is_none());
        (!entries.is_empty()).then(|| lacking.map(|entry| entry.head.clone()).collect())
    }

    /// Waits until another entry is found to be unsendable. Cancel safe.
    pub(crate) async fn found_unsendable(&self) {
        self.has_new_unsendable.notified().await;
    }

    /// Notes that a replica has not answered for the unsendable entries. It may have them, and be restarting.
    pub(crate) fn await_silent_replica(&self) {
        self.unsendable.lock().values_mut().for_each(|entry| entry.timeout = SILENT_TIMEOUT);
    }

    /// Keeps another replica's copy of the bodies of an unsendable entry.
    pub(crate) fn keep_borrowed(&self, head: &LogRecord, blob: Bytes) {
        if let Some(entry) = self.unsendable.lock().get_mut(&head.index).filter(|entry| entry.head == *head) {
            entry.copy = Some(blob);
        }
    }
}
