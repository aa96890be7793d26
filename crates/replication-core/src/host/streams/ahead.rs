//! Holds the pages that are read ahead of replays, so that the disk works while a reader is served.

use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

use parking_lot::Mutex;
use telemetry::TaskKind;
use tokio::{sync::oneshot, task::JoinHandle, time::sleep};
use types::QueueId;

use super::{READS_MAX, plan::Plan};
use crate::api::StreamPage;

/// Pages ahead of one reader. With the page that it waits for, they use all turns of replays.
const PAGES_AHEAD: usize = READS_MAX - 1;
/// The size of the pages ahead of all readers of a node. Further replays read page by page.
const MIB_MAX: u32 = 32;
/// A page that nobody has taken in this time makes room: its reader has gone, or is too slow to need it early.
const KEPT: Duration = Duration::from_secs(2);

/// A page that is being read. Dropping it cancels a read that has not begun.
pub(super) type Coming = oneshot::Receiver<Option<StreamPage>>;

type Pages = BTreeMap<(QueueId, u64), Page>;

/// The pages, by stream and first offset.
#[derive(Debug, Default)]
pub(super) struct Ahead(Arc<Mutex<Pages>>);

#[derive(Debug)]
struct Page {
    end: u64,
    mib: u32,
    coming: Coming,
    _expiry: Expiry,
}

#[derive(Debug)]
struct Expiry(JoinHandle<()>);

impl Drop for Expiry {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Ahead {
    /// Takes the page that begins with these offsets and has no others, with the offset behind it.
    pub(super) fn take(&self, queue: QueueId, offsets: &Range<u64>) -> Option<(u64, Coming)> {
        let page = self.0.lock().remove(&(queue, offsets.start))?;
        (page.end <= offsets.end).then_some((page.end, page.coming))
    }

    /// Returns the offset of the first page behind this offset. A read that ends there lets its reader find that page.
    pub(super) fn next_after(&self, queue: QueueId, offset: u64) -> u64 {
        next_after(&self.0.lock(), queue, offset)
    }

    /// Sees to it that the pages from this offset on are being read. `plan` plans a page within a range of offsets.
    pub(super) fn fill(
        &self,
        queue: QueueId,
        mut offset: u64,
        plan: impl Fn(Range<u64>) -> Option<Plan>,
        read: impl Fn(Plan) -> Coming,
    ) {
        let mut pages = self.0.lock();
        for _ in 0..PAGES_AHEAD {
            let place = (queue, offset);
            if !pages.contains_key(&place) {
                let room = MIB_MAX - pages.values().map(|page| page.mib).sum::<u32>();
                let plan = plan(offset..next_after(&pages, queue, offset));
                let Some(plan) = plan.filter(|plan| plan.offsets.start == offset && plan.mib() <= room) else { return };
                let (end, mib) = (plan.offsets.end, plan.mib());
                pages.insert(place, Page { end, mib, coming: read(plan), _expiry: self.expire(place) });
            }
            offset = pages[&place].end;
        }
    }

    fn expire(&self, place: (QueueId, u64)) -> Expiry {
        let pages = Arc::downgrade(&self.0);
        Expiry(telemetry::spawn(TaskKind::Background, "stream-read-ahead", async move {
            sleep(KEPT).await;
            if let Some(pages) = pages.upgrade() {
                pages.lock().remove(&place);
            }
        }))
    }
}

fn next_after(pages: &Pages, queue: QueueId, offset: u64) -> u64 {
    pages.range((queue, offset.saturating_add(1))..=(queue, u64::MAX)).next().map_or(u64::MAX, |((_, next), _)| *next)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::{super::plan::tests::parts, *};

    const STREAM: QueueId = QueueId(1);

    /// Fills from a stream with batches of 10 messages and so many MiB, and returns the offsets that are newly read.
    fn fill(ahead: &Ahead, queue: QueueId, offset: u64, mib: u64) -> Vec<Range<u64>> {
        let begun = RefCell::new(Vec::new());
        let plan = |within: Range<u64>| Plan::new(parts(within.start, 10, mib << 20), within.end);
        ahead.fill(queue, offset, plan, |plan| {
            begun.borrow_mut().push(plan.offsets);
            oneshot::channel().1
        });
        begun.take()
    }

    #[tokio::test(start_paused = true)]
    async fn each_page_is_read_once_and_taken_once() {
        let ahead = Ahead::default();
        assert_eq!(fill(&ahead, STREAM, 10, 1), [10..20, 20..30, 30..40]);
        assert_eq!([0, 10, 25, 30].map(|offset| ahead.next_after(STREAM, offset)), [10, 20, 30, u64::MAX]);
        assert!(ahead.take(QueueId(2), &(10..20)).is_none());
        assert_eq!(ahead.take(STREAM, &(10..20)).map(|(end, _)| end), Some(20));
        assert!(ahead.take(STREAM, &(10..20)).is_none());
        assert_eq!(fill(&ahead, STREAM, 20, 1).as_slice(), std::slice::from_ref(&(40..50)));
        assert_eq!(fill(&ahead, STREAM, 5, 1), [5..15, 15..20]);
        assert!(ahead.take(STREAM, &(20..25)).is_none(), "the reader knows nothing of the batches behind 25");
    }

    #[tokio::test(start_paused = true)]
    async fn pages_are_bounded_in_bytes_and_make_room_when_nobody_takes_them() {
        let ahead = Ahead::default();
        assert_eq!(fill(&ahead, QueueId(2), 0, 128), []);
        assert_eq!(fill(&ahead, QueueId(3), 0, 15), [0..10, 10..20]);
        assert_eq!(fill(&ahead, STREAM, 0, 1), [0..10, 10..20]);
        sleep(KEPT * 2).await;
        assert_eq!(fill(&ahead, STREAM, 0, 1), [0..10, 10..20, 20..30]);
    }
}
