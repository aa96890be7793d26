//! What a replica knows about the blobs that may need trimming: their sizes, and whether messages have died in them
//! since they were last checked. It decides which blobs are worth reading.
//!
//! A checkpoint notes which entries were not checked, so that a restart need not read the others:
//!
//! ```text
//! notes = version u8 | (first index u64 LE | last index u64 LE)*
//! ```
//! The notes follow the checkpoint's description, where older versions ignore them, and are not sent with a snapshot.

use std::cmp::Reverse;

use bytes::{Buf, BufMut, Bytes};
use parking_lot::Mutex;
use queue::ReferenceCounts;
use types::Blob;

use super::LiveSlots;

const NOTES_VERSION: u8 = 1;
/// Most ranges in the notes. Beyond that, the closest ranges are joined.
const NOTED_RANGES_MAX: usize = 1024;
/// Records that have fewer bytes together are left alone: a rewrite would cost more than it frees.
const TRIMMED_BYTES_MIN: u32 = 256;
/// Most entries that a round checks, of those with a known size and of the others. Bounds the memory of a round.
const DUE_MAX: usize = 32 * 1024;
/// Stands for a size, or a count, that is not known.
const UNKNOWN: u32 = u32::MAX;

/// The live entries of a group that have several messages.
#[derive(Debug, Default)]
pub struct Ledger {
    /// Ascending. Locked for long, and only by threads that may block.
    entries: Mutex<Vec<Entry>>,
    /// Locked briefly, and after `entries` by who locks both.
    recent: Mutex<Recent>,
}

#[derive(Debug, Default)]
struct Recent {
    /// The entries that were applied since the last round, ascending.
    entries: Vec<Entry>,
    /// Whether the last round found entries that were not checked.
    has_unchecked: bool,
    /// The log index that the machine expected next at the last round.
    next_index: u64,
}

/// One entry of the log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry {
    pub index: u64,
    /// Size of the blob's records, or [`UNKNOWN`]. Unit: bytes.
    bytes: u32,
    /// With more live slots than this, less than half of the blob is dead.
    live_slots_max: u32,
    /// The entry's number of references when it was checked; [`UNKNOWN`] before that, and zero when it needs no further
    /// check.
    references: u32,
    /// Whether a round has seen that it needs a check. The next one does it.
    is_due: bool,
}

impl Ledger {
    /// Makes the ledger of a machine that was restored. Without readable notes, all entries need a check.
    pub(crate) fn restored(counts: &ReferenceCounts, notes: &[u8]) -> Self {
        let unchecked = decode(notes).unwrap_or_else(|| vec![(0, u64::MAX)]);
        let entries = counts.iter().filter_map(|(index, count)| {
            let range = unchecked.get(unchecked.partition_point(|(_, last)| *last < index));
            let references = if range.is_some_and(|(first, _)| *first <= index) { UNKNOWN } else { count };
            // An entry dies with its only reference.
            (references > 1).then_some(Entry {
                index,
                bytes: UNKNOWN,
                live_slots_max: UNKNOWN,
                references,
                is_due: false,
            })
        });
        let recent = Recent { has_unchecked: true, ..Recent::default() };
        Ledger { entries: Mutex::new(entries.collect()), recent: Mutex::new(recent) }
    }

    /// Notes an applied entry with this many slots. Its blob is empty when the entry was read without it.
    pub(crate) fn applied(&self, index: u64, slots: u32, blob: &Blob) {
        let bytes = if blob.slot_count() == 0 { UNKNOWN } else { record_bytes(blob) };
        if slots > 1 && bytes >= TRIMMED_BYTES_MIN {
            let entry = Entry { index, bytes, live_slots_max: slots - 1, references: UNKNOWN, is_due: false };
            self.recent.lock().entries.push(entry);
        }
    }

    /// Returns the notes for a checkpoint of the state with these counts. The ledger may be ahead of that state: what
    /// dies in between dies again when the log is applied after a restart.
    pub(crate) fn notes(&self, counts: &ReferenceCounts) -> Bytes {
        let entries = self.entries.lock();
        let recent = self.recent.lock().entries.clone();
        let is_unchecked =
            |entry: &&Entry| counts.get(entry.index).is_some_and(|now| now > 0 && now < entry.references);
        let unchecked: Vec<u64> = entries.iter().chain(&recent).filter(is_unchecked).map(|entry| entry.index).collect();
        let mut gap = 1;
        while unchecked.chunk_by(|a, b| b - a <= gap).nth(NOTED_RANGES_MAX).is_some() {
            gap = gap.saturating_mul(2);
        }
        let mut notes = vec![NOTES_VERSION];
        for range in unchecked.chunk_by(|a, b| b - a <= gap) {
            notes.put_u64_le(range[0]);
            notes.put_u64_le(range[range.len() - 1]);
        }
        notes.into()
    }

    /// Returns false when nothing can have changed since the last call, so that an idle group costs nothing.
    pub(super) fn may_have_work(&self, queues: &queue::Machine) -> bool {
        let mut recent = self.recent.lock();
        std::mem::replace(&mut recent.next_index, queues.next_index()) != queues.next_index() || recent.has_unchecked
    }

    /// Drops the entries that have died. Returns those to be checked now, ascending, and the number of all.
    pub(super) fn due(&self, counts: &ReferenceCounts) -> (Vec<Entry>, usize) {
        let mut entries = self.entries.lock();
        let recent = std::mem::take(&mut self.recent.lock().entries);
        entries.extend(recent);
        let (mut due, mut taken, mut has_unchecked) = (Vec::new(), [0; 2], false);
        entries.retain_mut(|entry| {
            let now = counts.get(entry.index);
            if now == Some(0) || entry.references == 0 {
                return false;
            }
            if now != Some(entry.references) {
                has_unchecked = true;
                let taken = &mut taken[usize::from(entry.has_size())];
                if std::mem::replace(&mut entry.is_due, true) && *taken < DUE_MAX {
                    *taken += 1;
                    due.push(*entry);
                }
            }
            true
        });
        let len = entries.len();
        entries.shrink_to(2 * len);
        self.recent.lock().has_unchecked = has_unchecked;
        (due, len)
    }

    /// Takes back entries that were checked. Their replacements must be in the store's queue.
    pub(super) fn update(&self, checked: impl Iterator<Item = Entry>) {
        let mut entries = self.entries.lock();
        for entry in checked {
            if let Ok(at) = entries.binary_search_by_key(&entry.index, |known| known.index) {
                entries[at] = entry;
            }
        }
    }
}

impl Entry {
    pub(super) fn has_size(&self) -> bool {
        self.bytes != UNKNOWN
    }

    /// Returns the entry as it is to be listed after a check at this number of references.
    pub(super) fn counted(self, references: u32) -> Self {
        Entry { references, is_due: false, ..self }
    }

    /// Returns whether only reading the blob can show that less than half of it is dead.
    pub(super) fn may_be_half_dead(&self, live: &LiveSlots) -> bool {
        (1..=self.live_slots_max).contains(&live.count()) && 2 * live.bytes_min() <= u64::from(self.bytes)
    }

    /// Returns the entry after a check that left its blob as it is.
    pub(super) fn unread(self, live: &LiveSlots) -> Self {
        let is_final = live.count() <= 1 || self.bytes < TRIMMED_BYTES_MIN;
        Entry { references: if is_final { 0 } else { self.references }, ..self }
    }

    /// Checks the entry's blob. Returns the entry after that, and the trimmed blob if at least half is dead.
    pub(super) fn examine(self, blob: &Blob, live: &LiveSlots) -> (Self, Option<Blob>) {
        let mut sizes: Vec<usize> =
            live.iter().map(|slot| blob.record(slot).map_or(0, |record| record.len())).collect();
        let mut left: usize = sizes.iter().sum();
        let is_worth_it = record_bytes(blob) >= TRIMMED_BYTES_MIN && left > 0 && 2 * left <= blob.record_bytes();
        let trimmed = is_worth_it.then(|| blob.trimmed(|slot| live.contains(slot)));
        let stored = trimmed.as_ref().unwrap_or(blob);
        // Half of it is dead soonest if the largest records die first.
        sizes.sort_unstable_by_key(|size| Reverse(*size));
        let mut live_slots_max = live.count();
        for size in sizes {
            (left, live_slots_max) = (left - size, live_slots_max - 1);
            if 2 * left <= stored.record_bytes() {
                break;
            }
        }
        (Entry { bytes: record_bytes(stored), live_slots_max, ..self }.unread(live), trimmed)
    }
}

fn record_bytes(blob: &Blob) -> u32 {
    u32::try_from(blob.record_bytes()).unwrap_or(UNKNOWN)
}

/// Reads the ranges of the notes; `None` when there are no notes of a known version.
fn decode(notes: &[u8]) -> Option<Vec<(u64, u64)>> {
    let mut notes = notes.strip_prefix(&[NOTES_VERSION])?;
    let mut ranges = Vec::new();
    while !notes.is_empty() {
        ranges.push((notes.try_get_u64_le().ok()?, notes.try_get_u64_le().ok()?));
    }
    Some(ranges)
}
