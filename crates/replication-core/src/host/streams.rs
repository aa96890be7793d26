//! Reads streams for this node's readers: from its own replica, or else from the leader's. Readers at the same place
//! share one read, and no read is an entry in a log (ADR 0050).

mod ahead;
mod background;
mod pace;
mod plan;
mod queries;
mod remote;
mod replica;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use queue::StreamStart;
use tokio::{
    sync::OnceCell,
    time::{sleep, timeout},
};
use types::{GroupId, QueueId};

use self::{
    remote::{Network, Questions},
    replica::{Disk, Replica},
};
use super::Host;
use crate::api::StreamBatches;

/// A reader that has waited so long looks anew where the replicas are.
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a read that has failed.
const PAUSE: Duration = Duration::from_millis(100);
/// Most reads of a node from its disk, and from other nodes, at once. More would delay publishers, who share both.
/// Replays and readers near the end are counted separately.
const READS_MAX: usize = 4;

type Place = (QueueId, StreamStart);
type Read = Arc<OnceCell<StreamBatches>>;

/// The reads that are under way.
#[derive(Debug, Default)]
pub(super) struct Streams {
    /// Each with the number of its readers.
    shared: Mutex<BTreeMap<Place, (usize, Read)>>,
    disk: Arc<Disk>,
    network: Network,
    questions: Questions,
}

/// One reader's part in a read. The last to leave ends the read.
struct Share<'a>(&'a Streams, Place);

impl Drop for Share<'_> {
    fn drop(&mut self) {
        let mut shared = self.0.shared.lock();
        match shared.get_mut(&self.1) {
            Some((readers, _)) if *readers > 1 => *readers -= 1,
            _ => drop(shared.remove(&self.1)),
        }
    }
}

impl Host {
    /// Waits until there are messages at that place. Cancel safe.
    pub(super) async fn read_batches(self: Arc<Self>, group: GroupId, (queue, mut start): Place) -> StreamBatches {
        loop {
            let batches = self.read_or_gap(group, (queue, start)).await;
            if !batches.page.records.is_empty() {
                return batches;
            }
            start = StreamStart::Offset(batches.page.offset);
        }
    }

    /// Waits until there are or were messages at that place. Cancel safe: another reader takes the read over.
    pub(super) async fn read_or_gap(&self, group: GroupId, place: Place) -> StreamBatches {
        let (_share, page) = {
            let mut shared = self.streams.shared.lock();
            let (readers, page) = shared.entry(place).or_default();
            *readers += 1;
            (Share(&self.streams, place), Arc::clone(page))
        };
        let read = async {
            loop {
                match self.until_moved(group, place.0, |group| self.try_read(group, place)).await {
                    Some(page) => return page,
                    None => sleep(PAUSE).await,
                }
            }
        };
        page.get_or_init(|| read).await.clone()
    }

    /// Works with the group that has a stream. Returns `None` as soon as the stream is in another one.
    async fn until_moved<T, F: Future<Output = Option<T>>>(
        &self,
        address: GroupId,
        stream: QueueId,
        work: impl FnOnce(GroupId) -> F,
    ) -> Option<T> {
        let (mut changes, group) = (self.router.subscribe(), self.router.group_of(address, stream));
        let moved =
            async { while changes.changed().await.is_ok() && self.router.group_of(address, stream) == group {} };
        tokio::select! { biased; result = work(group) => result, () = moved => None }
    }

    async fn try_read(&self, group: GroupId, place: Place) -> Option<StreamBatches> {
        while let Some(replica) = self.replica(group) {
            if timeout(WAIT_TIMEOUT, replica.wait(place)).await.is_ok() {
                match replica.read(place).await {
                    Some(page) => return Some(page),
                    // A replica that catches up lacks the bodies that retention drops further on in the log.
                    None => break,
                }
            }
        }
        self.read_from_leader(group, place).await
    }

    fn replica(&self, group: GroupId) -> Option<Replica> {
        let group = self.shards.read().get(&group).cloned()?;
        Some(Replica { group, store: Arc::clone(&self.store), disk: Arc::clone(&self.streams.disk) })
    }
}
