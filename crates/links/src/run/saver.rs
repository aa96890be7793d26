//! Stores a shovel's progress in the metadata, one write at a time.

use std::time::Duration;

use replication::BoxFuture;

use super::Link;
use crate::store::Progress;

const RETRY_DELAY: Duration = Duration::from_secs(1);

pub(super) struct Saver {
    pub(super) progress: Progress,
    /// The progress of the last write that was begun.
    written: Progress,
    /// The last delivery of a stream that is forwarded, and the number of those that no write covers yet. They are
    /// acknowledged after their offset is stored, so that a failover repeats at most a prefetch of them.
    unsaved: (Option<u64>, u64),
    /// The write in flight, and the delivery that it covers.
    writing: Option<(BoxFuture<()>, Option<u64>)>,
}

impl Saver {
    pub(super) fn new(link: &Link) -> Self {
        let progress = link.stored_progress();
        Saver { written: progress.clone(), progress, unsaved: (None, 0), writing: None }
    }

    /// Notes messages of a stream that are forwarded.
    pub(super) fn advance(&mut self, last_offset: u64, tag: Option<u64>, count: u64) {
        self.progress.next_offset = Some(last_offset + 1);
        self.unsaved = (tag, self.unsaved.1 + count);
    }

    /// Forgets the deliveries, because their connection is lost or they are acknowledged.
    pub(super) fn forget_tags(&mut self) {
        self.unsaved.0 = None;
        self.writing.iter_mut().for_each(|(_, tag)| *tag = None);
    }

    /// Begins a write if at least this number of messages waits for one.
    pub(super) fn save(&mut self, link: &Link, count_min: u64) {
        if self.writing.is_some() || self.unsaved.1 < count_min || self.is_idle() {
            return;
        }
        self.written = self.progress.clone();
        let (link, progress) = (link.clone(), self.progress.clone());
        let write = async move {
            while link.definition.save(&link.node.broker, &progress).await.is_err() {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        };
        self.writing = Some((Box::pin(write), std::mem::take(&mut self.unsaved).0));
    }

    pub(super) fn is_idle(&self) -> bool {
        self.writing.is_none() && self.unsaved.0.is_none() && self.progress == self.written
    }

    /// Waits for the write in flight, and returns the delivery that may be acknowledged now. Cancel safe.
    pub(super) async fn saved(&mut self) -> Option<u64> {
        let Some((write, _)) = &mut self.writing else { return std::future::pending().await };
        write.await;
        self.writing.take()?.1
    }
}
