//! Writes one group's part of an archive, a page at a time.

use std::vec;

use archive::{Base, GroupWriter, Runs};
use bytes::{Bytes, BytesMut};
use proto::generated::peer::BackupReply;
use replication_core::queues::trim::LiveSlots;
use storage::BlobView;
use types::{Blob, GroupId};

/// A page ends with the frame that brings it to this size. Unit: bytes.
const PAGE_BYTES: usize = 512 * 1024;
/// A larger frame is sent in several pages. Unit: bytes.
const PAGE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// An entry that the view cannot read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Unreadable {
    pub group: GroupId,
    pub index: u64,
    /// The number of references to it at the cut.
    pub references: Option<u32>,
}

pub(super) struct Pages {
    group: GroupId,
    counts: Option<queue::ReferenceCounts>,
    /// Takes the place of the next blob, which the view cannot read.
    pub repaired: Option<Bytes>,
    /// The state until it is encoded, which is done for one group at a time.
    queues: Option<queue::Machine>,
    segments: vec::IntoIter<(u64, Bytes)>,
    indexes: vec::IntoIter<u64>,
    /// For a round: the live slots of each of those entries. The replicas trim their blobs only some seconds later.
    slots: vec::IntoIter<LiveSlots>,
    /// For a round: the reader has the live blobs below this index, except for these.
    held: Option<(u64, Runs)>,
    /// For a round, until it is written: the indexes of all live blobs.
    live: Option<Runs>,
    view: BlobView,
    writer: GroupWriter,
    unsent: Bytes,
    has_ended: bool,
}

impl Pages {
    pub(super) fn of_segments(id: u64, group: GroupId, segments: Vec<(u64, Bytes)>, view: BlobView) -> Self {
        let (segments, indexes, writer) =
            (segments.into_iter(), vec::IntoIter::default(), GroupWriter::new(id, group.0));
        Pages {
            group,
            counts: None,
            repaired: None,
            queues: None,
            segments,
            indexes,
            slots: vec::IntoIter::default(),
            held: None,
            live: None,
            view,
            writer,
            unsent: Bytes::new(),
            has_ended: false,
        }
    }

    pub(super) fn of_shard(
        id: u64,
        group: GroupId,
        queues: queue::Machine,
        view: BlobView,
        base: Option<&Base>,
    ) -> Self {
        let held = |base: &Base| base.of_group(group.0).map(|(mark, wanted)| (mark.next_index, wanted.clone()));
        Pages {
            held: base.map(|base| held(base).unwrap_or_default()),
            counts: Some(queues.reference_counts()),
            queues: Some(queues),
            ..Pages::of_segments(id, group, Vec::new(), view)
        }
    }

    /// May wait for the disk.
    pub(super) fn next_page(&mut self) -> Result<BackupReply, Unreadable> {
        if let Some(queues) = self.queues.take() {
            let mut indexes = queues.live_indexes();
            if let Some((next_index, wanted)) = self.held.take() {
                self.live = Some(indexes.iter().copied().collect());
                indexes.retain(|index| *index >= next_index || wanted.contains(*index));
                self.slots = LiveSlots::find(&queues, indexes.iter().copied()).0.into_iter();
            }
            (self.segments, self.indexes) = (queues.snapshot().into_iter(), indexes.into_iter());
        }
        if self.unsent.is_empty() {
            self.unsent = self.next_frames()?;
        }
        let page = self.unsent.split_to(self.unsent.len().min(PAGE_BYTES_MAX));
        let ends_frame = self.unsent.is_empty();
        Ok(BackupReply { page, ends_frame, ends_group: ends_frame && self.has_ended, ..BackupReply::default() })
    }

    fn next_frames(&mut self) -> Result<Bytes, Unreadable> {
        let (mut out, group) = (BytesMut::with_capacity(2 * PAGE_BYTES), self.group);
        while out.len() < PAGE_BYTES && !self.has_ended {
            if let Some((key, segment)) = self.segments.next() {
                self.writer.segment(key, &segment, &mut out);
            } else if let Some(live) = self.live.take() {
                self.writer.live(&live, &mut out);
            } else if let Some(&index) = self.indexes.as_slice().first() {
                match self.repaired.take().or_else(|| (self.view)(group, index).ok().flatten()) {
                    Some(blob) => {
                        let trimmed =
                            self.slots.next().and_then(|live| live.trim(&Blob::from_bytes(blob.clone()).ok()?));
                        let blob: &Bytes = trimmed.as_ref().map_or(&blob, Blob::as_bytes);
                        self.writer.blob(index, blob, &mut out);
                    }
                    None if !out.is_empty() => break,
                    None => {
                        let references = self.counts.as_ref().and_then(|counts| counts.get(index));
                        return Err(Unreadable { group, index, references });
                    }
                }
                self.indexes.next();
            } else {
                self.writer.end(&mut out);
                self.has_ended = true;
            }
        }
        Ok(out.freeze())
    }
}

/// Returns all frames of a group that a round leaves out.
pub(super) fn only_end(id: u64, group: u32) -> Bytes {
    let mut out = BytesMut::new();
    GroupWriter::new(id, group).end(&mut out);
    out.freeze()
}

/// Returns all frames of a shard group that has never had a queue.
pub(super) fn without_state(id: u64, group: u32) -> Bytes {
    let (mut writer, mut out) = (GroupWriter::new(id, group), BytesMut::new());
    for (key, segment) in queue::Machine::new().snapshot() {
        writer.segment(key, &segment, &mut out);
    }
    writer.end(&mut out);
    out.freeze()
}
