//! Finds which slots of some entries the queues of a machine still refer to.

use queue::Reference;
use types::Blob;

/// Slots from this one on are not told apart, and count as live. No entry within the limits has so many.
const SLOTS_MAX: u32 = 1 << 24;

/// The live slots of one entry.
#[derive(Clone, Debug, Default)]
pub struct LiveSlots {
    bits: Vec<u64>,
    count: u32,
    body_bytes: u64,
}

impl LiveSlots {
    /// Returns the live slots of the entries with these ascending indexes, and the number of references that were
    /// looked at, which is all of the machine.
    pub fn find(queues: &queue::Machine, indexes: impl Iterator<Item = u64>) -> (Vec<LiveSlots>, usize) {
        let indexes: Vec<u64> = indexes.collect();
        let (mut found, mut walked) = (vec![LiveSlots::default(); indexes.len()], 0);
        queues.for_each_reference(|reference| {
            walked += 1;
            if let Ok(at) = indexes.binary_search(&reference.index) {
                found[at].add(&reference);
            }
        });
        (found, walked)
    }

    /// Returns whether a slot is live.
    pub(crate) fn contains(&self, slot: u32) -> bool {
        slot >= SLOTS_MAX || self.bits.get(word(slot)).is_some_and(|bits| bits >> (slot % 64) & 1 == 1)
    }

    /// Returns the live slots, ascending.
    pub(crate) fn iter(&self) -> impl Iterator<Item = u32> + '_ {
        let words = (0_u32..).step_by(64).zip(&self.bits).filter(|(_, bits)| **bits != 0);
        words.flat_map(|(first, bits)| (0..64_u32).filter(move |bit| bits >> bit & 1 == 1).map(move |bit| first + bit))
    }

    /// Returns whether a blob has the records of all live slots.
    pub fn are_in(&self, blob: &Blob) -> bool {
        self.iter().all(|slot| blob.kept_record(slot).is_some())
    }

    /// Returns a blob without its dead records; `None` if it has no dead slot, or lacks a live one.
    pub fn trim(&self, blob: &Blob) -> Option<Blob> {
        let has_dead = (1..blob.slot_count()).contains(&self.count) && self.are_in(blob);
        has_dead.then(|| blob.trimmed(|slot| self.contains(slot)))
    }

    /// Returns the number of live slots.
    pub(super) fn count(&self) -> u32 {
        self.count
    }

    /// Returns a lower bound of the size of the live records. Unit: bytes.
    pub(super) fn bytes_min(&self) -> u64 {
        self.body_bytes
    }

    fn add(&mut self, reference: &Reference) {
        let (mut slot, before) = (reference.first_slot, self.count);
        let end = slot.saturating_add(reference.count).min(SLOTS_MAX);
        if slot < end && self.bits.len() <= word(end - 1) {
            self.bits.resize(word(end - 1) + 1, 0);
        }
        while slot < end {
            let count = (64 - slot % 64).min(end - slot);
            let (bits, mask) = (&mut self.bits[word(slot)], u64::MAX >> (64 - count) << (slot % 64));
            self.count += (mask & !*bits).count_ones();
            *bits |= mask;
            slot += count;
        }
        // A message in several queues counts once. Of runs that overlap in part, only the first does.
        if self.count - before == reference.count {
            self.body_bytes += reference.bytes;
        }
    }
}

fn word(slot: u32) -> usize {
    usize::try_from(slot / 64).expect("usize has at least 32 bits")
}
