//! Cuts a stream into pages by its index alone, so that a page can be read before the one in front of it has come.

use std::ops::Range;

use bytes::Bytes;
use queue::StreamPart;
use types::{Blob, Timestamp};

use crate::api::StreamPage;

/// Most parts and messages of a page, and the size of the entries that it may keep in memory, unless it has only one.
const PARTS_MAX: usize = 256;
const MESSAGES_MAX: u64 = 4096;
const BYTES_MAX: usize = 1024 * 1024;
/// Small records are copied out of an entry above this size, which a page would keep in memory for them. Unit: bytes.
const SHARED_BYTES_MAX: usize = 4 * BYTES_MAX;
/// The index knows only the size of bodies. This is a guess at the rest of a record. Unit: bytes.
const RECORD_BYTES: u64 = 200;

/// Where the messages of one page lie.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    parts: Vec<StreamPart>,
    /// At least one.
    pub offsets: Range<u64>,
    /// An estimate.
    bytes: u64,
}

impl Plan {
    /// Plans a page of the first parts, which ends before `until`. Returns `None` when there is no such message.
    pub(super) fn new(parts: impl Iterator<Item = StreamPart>, until: u64) -> Option<Plan> {
        let mut parts = parts.peekable();
        let first = parts.peek()?.offset;
        let until = until.min(first.saturating_add(MESSAGES_MAX));
        let (mut taken, mut bytes) = (Vec::new(), 0);
        let has_room = |bytes| usize::try_from(bytes).is_ok_and(|bytes| bytes < BYTES_MAX);
        // Messages that were dropped as lost leave a gap, and a page has none.
        let mut next = first;
        while let Some(part) =
            parts.next_if(|part| part.offset == next && next < until && taken.len() < PARTS_MAX && has_room(bytes))
        {
            next = end(&part);
            bytes += part.bytes + RECORD_BYTES * (end(&part) - part.offset);
            taken.push(part);
        }
        let offsets = first..end(taken.last()?).min(until);
        Some(Plan { parts: taken, offsets, bytes })
    }

    /// Returns the size in whole MiB. A smaller page counts as one.
    pub(super) fn mib(&self) -> u32 {
        u32::try_from(self.bytes >> 20).unwrap_or(u32::MAX).max(1)
    }

    /// Estimates the MiB between this page and that offset, as if all pages were like this one.
    pub(super) fn mib_until(&self, offset: u64) -> u64 {
        offset.saturating_sub(self.offsets.end) / (self.offsets.end - self.offsets.start) * u64::from(self.mib())
    }

    /// Returns the offset behind each batch, and its time.
    pub(super) fn ends(&self) -> impl Iterator<Item = (u64, Timestamp)> {
        self.parts.iter().map(|part| (end(part), part.time))
    }

    /// Gathers the records. The page ends early when one is missing, or when its entries are larger than planned.
    pub(super) fn gather(&self, load: impl Fn(u64) -> Option<Blob>) -> Option<StreamPage> {
        let wanted = usize::try_from(self.offsets.end - self.offsets.start).ok()?;
        let (mut records, mut bytes) = (Vec::with_capacity(wanted), 0);
        'entries: for parts in self.parts.chunk_by(|a, b| a.index == b.index) {
            let Some(blob) = (bytes < BYTES_MAX).then(|| load(parts[0].index)).flatten() else { break };
            let size = blob.as_bytes().len();
            bytes += size;
            let own = |record: Bytes| {
                if size > SHARED_BYTES_MAX && record.len() < size / 2 {
                    Bytes::copy_from_slice(&record)
                } else {
                    record
                }
            };
            for slot in parts.iter().flat_map(|part| part.slots.clone()) {
                match blob.kept_record(slot) {
                    Some(record) if records.len() < wanted => records.push(own(record)),
                    _ => break 'entries,
                }
            }
        }
        (!records.is_empty()).then(|| StreamPage { offset: self.offsets.start, records: records.into() })
    }
}

fn end(part: &StreamPart) -> u64 {
    part.offset + u64::from(part.slots.end - part.slots.start)
}

#[cfg(test)]
pub(super) mod tests {
    use types::{BlobBuilder, RecordParts};

    use super::*;

    /// Returns endless batches from that offset on, each of `count` messages and `bytes`, in entries from 0 on.
    pub(in super::super) fn parts(offset: u64, count: u32, bytes: u64) -> impl Iterator<Item = StreamPart> {
        (0..).map(move |index| {
            let mut part = StreamPart::default();
            (part.offset, part.index, part.slots) = (offset + index * u64::from(count), index, 0..count);
            (part.time, part.bytes) = (Timestamp(index), bytes);
            part
        })
    }

    /// Returns a blob with bodies of these sizes.
    fn blob(sizes: &[usize]) -> Blob {
        let mut builder = BlobBuilder::default();
        for size in sizes {
            let body = [Bytes::from(vec![0; *size])];
            builder.push(&RecordParts { exchange: b"", routing_key: b"", properties: &[0, 0], body: &body });
        }
        builder.finish()
    }

    #[test]
    fn a_page_ends_at_the_first_limit() {
        let planned = |count, bytes, until| Plan::new(parts(7, count, bytes), until).map(|plan| plan.offsets);
        assert_eq!(planned(1, 0, u64::MAX), Some(7..7 + 256));
        assert_eq!(planned(3000, 0, u64::MAX), Some(7..7 + 4096));
        assert_eq!(planned(250, 256_000, u64::MAX), Some(7..7 + 1000));
        assert_eq!(planned(1, 128 << 20, u64::MAX), Some(7..8));
        assert_eq!(planned(250, 256_000, 300), Some(7..300));
        assert_eq!(planned(1, 0, 7), None);
        let with_gap = parts(7, 2, 0).take(3).chain(parts(20, 2, 0));
        assert_eq!(Plan::new(with_gap, u64::MAX).unwrap().offsets, 7..13);
        assert!(Plan::new(std::iter::empty(), u64::MAX).is_none());
    }

    #[test]
    fn the_distance_to_the_end_counts_bytes() {
        let distance = |count, bytes, end| Plan::new(parts(0, count, bytes), u64::MAX).unwrap().mib_until(end);
        assert_eq!(
            [distance(250, 256_000, 1000), distance(250, 256_000, 11_000), distance(1, 16 << 20, 11)],
            [0, 10, 160]
        );
    }

    #[test]
    fn gathering_ends_with_the_plan_or_at_a_missing_or_large_entry() {
        let plan = Plan::new(parts(7, 2, 0), 12).unwrap();
        let gathered =
            |load: &dyn Fn(u64) -> Option<Blob>| plan.gather(load).map(|page| (page.offset, page.records.len()));
        assert_eq!(gathered(&|_| Some(blob(&[1, 1]))), Some((7, 5)));
        assert_eq!(gathered(&|index| (index != 1).then(|| blob(&[1, 1]))), Some((7, 2)));
        assert_eq!(gathered(&|_| Some(blob(&[1, 1, BYTES_MAX / 2]))), Some((7, 4)));
        assert_eq!(gathered(&|_| None), None);
        assert_eq!(gathered(&|_| Some(blob(&[1, 1]).trimmed(|slot| slot == 1))), None);
        assert_eq!(plan.ends().collect::<Vec<_>>(), [(9, Timestamp(0)), (11, Timestamp(1)), (13, Timestamp(2))]);
    }

    #[test]
    fn a_small_record_does_not_keep_a_large_entry_in_memory() {
        let entry = blob(&[1, SHARED_BYTES_MAX]);
        let page = Plan::new(parts(0, 2, 0), 2).unwrap().gather(|_| Some(entry.clone())).unwrap();
        let is_shared = |record: &Bytes| entry.as_bytes().as_ptr_range().contains(&record.as_ptr());
        assert_eq!(page.records.iter().map(is_shared).collect::<Vec<_>>(), [false, true]);
        assert_eq!(page.records[0], entry.record(0).unwrap());
    }
}
