//! Writes one group's part of an archive, a page at a time.

use std::vec;

use archive::GroupWriter;
use bytes::{Bytes, BytesMut};
use proto::generated::peer::BackupReply;
use storage::BlobView;
use types::GroupId;

/// A page ends with the frame that brings it to this size. Unit: bytes.
const PAGE_BYTES: usize = 512 * 1024;
/// A larger frame is sent in several pages. Unit: bytes.
const PAGE_BYTES_MAX: usize = 4 * 1024 * 1024;

pub(super) struct Pages {
    group: GroupId,
    /// The state until it is encoded, which is done for one group at a time.
    queues: Option<queue::Machine>,
    segments: vec::IntoIter<(u64, Bytes)>,
    indexes: vec::IntoIter<u64>,
    view: BlobView,
    writer: GroupWriter,
    unsent: Bytes,
    has_ended: bool,
}

impl Pages {
    pub(super) fn of_segments(id: u64, group: GroupId, segments: Vec<(u64, Bytes)>, view: BlobView) -> Self {
        let (segments, indexes, writer) =
            (segments.into_iter(), vec::IntoIter::default(), GroupWriter::new(id, group.0));
        Pages { group, queues: None, segments, indexes, view, writer, unsent: Bytes::new(), has_ended: false }
    }

    pub(super) fn of_shard(id: u64, group: GroupId, queues: queue::Machine, view: BlobView) -> Self {
        Pages { queues: Some(queues), ..Pages::of_segments(id, group, Vec::new(), view) }
    }

    /// May wait for the disk.
    pub(super) fn next_page(&mut self) -> Result<BackupReply, String> {
        if let Some(queues) = self.queues.take() {
            (self.segments, self.indexes) = (queues.snapshot().into_iter(), queues.live_indexes().into_iter());
        }
        if self.unsent.is_empty() {
            self.unsent = self.next_frames()?;
        }
        let page = self.unsent.split_to(self.unsent.len().min(PAGE_BYTES_MAX));
        let ends_frame = self.unsent.is_empty();
        Ok(BackupReply { page, ends_frame, ends_group: ends_frame && self.has_ended, ..BackupReply::default() })
    }

    fn next_frames(&mut self) -> Result<Bytes, String> {
        let (mut out, group) = (BytesMut::with_capacity(2 * PAGE_BYTES), self.group);
        while out.len() < PAGE_BYTES && !self.has_ended {
            if let Some((key, segment)) = self.segments.next() {
                self.writer.segment(key, &segment, &mut out);
            } else if let Some(index) = self.indexes.next() {
                let blob = (self.view)(group, index).map_err(|error| error.to_string())?;
                let missing = || format!("its store lacks the messages of entry {index} of group {group}");
                self.writer.blob(index, &blob.ok_or_else(missing)?, &mut out);
            } else {
                self.writer.end(&mut out);
                self.has_ended = true;
            }
        }
        Ok(out.freeze())
    }
}
