//! Reads a stream from its leader, for a node without a replica. Waiting and fetching are two questions, so that any
//! number of readers wait while only a few pages are on the link.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;
use proto::generated::peer::{self as p, message::Kind};
use queue::StreamStart;
use telemetry::TaskKind;
use tokio::{
    sync::{Semaphore, oneshot},
    time::timeout,
};
use types::{GroupId, NodeId, QueueId, Timestamp};

use super::{Host, Place, READS_MAX, WAIT_TIMEOUT};
use crate::{
    api::{StreamBatches, StreamPage},
    peers::wire,
};

/// Bounds the pages that a node fetches at once. Leaders slow replays down, so other readers must not wait for those.
#[derive(Debug)]
pub(super) struct Network {
    near: Semaphore,
    replays: Semaphore,
}

impl Default for Network {
    fn default() -> Self {
        Network { near: Semaphore::new(READS_MAX), replays: Semaphore::new(READS_MAX) }
    }
}

impl Network {
    /// Returns the permits for a reader whose wait has ended with this answer.
    fn permits(&self, ready: &p::StreamPage) -> &Semaphore {
        if ready.is_replay { &self.replays } else { &self.near }
    }
}

/// The open questions to other nodes, by their numbers.
#[derive(Debug, Default)]
pub(super) struct Questions {
    next: AtomicU64,
    open: Mutex<BTreeMap<u64, (NodeId, oneshot::Sender<p::StreamPage>)>>,
}

/// Forgets a question whose asker has gone.
struct Open<'a>(&'a Questions, u64);

impl Drop for Open<'_> {
    fn drop(&mut self) {
        self.0.open.lock().remove(&self.1);
    }
}

impl Host {
    pub(super) async fn read_from_leader(&self, group: GroupId, (queue, start): Place) -> Option<StreamBatches> {
        let leader = self.client(group).known_leader().filter(|leader| self.liveness.is_up(*leader))?;
        let read = p::StreamRead { group: group.0, queue: queue.0, boot: self.boot, ..p::StreamRead::default() };
        let read = from_start(read, start)?;
        let wait = |number| Kind::StreamRead(p::StreamRead { number, only_wait: true, ..read });
        let permits = self.streams.network.permits(&self.ask_node(leader, wait).await?);
        let _turn = permits.acquire().await;
        let page = self.ask_node(leader, |number| Kind::StreamRead(p::StreamRead { number, ..read })).await?;
        let p::StreamPage { offset, records, batches, last_batch, is_gap, .. } = page;
        let ends = batches.as_chunks().0.iter().map(|[end, ms]| (*end, Timestamp(*ms))).collect();
        (is_gap || !records.is_empty()).then(|| StreamBatches {
            page: StreamPage { offset, records: records.into() },
            ends,
            last_batch,
        })
    }

    /// Answers another node.
    pub(in crate::host) fn answer_stream_read(&self, from: NodeId, read: p::StreamRead) {
        let (replica, peers) = (self.replica(GroupId(read.group)), Arc::clone(&self.peers));
        let place = (QueueId(read.queue), start_of(&read));
        telemetry::spawn(TaskKind::Background, "stream-read", async move {
            let page = match replica {
                Some(replica) if read.only_wait => {
                    timeout(WAIT_TIMEOUT, replica.wait(place)).await.ok();
                    Some(p::StreamPage { is_replay: replica.is_replay(place), ..p::StreamPage::default() })
                }
                Some(replica) => replica.read(place).await.map(to_wire),
                None => None,
            };
            let page = p::StreamPage { number: read.number, boot: read.boot, ..page.unwrap_or_default() };
            peers.forward(from, wire::message(Kind::StreamPage(page)));
        });
    }

    /// Passes an answer on, unless it is for an earlier life of this node, which has used the same numbers.
    pub(in crate::host) fn stream_page_came(&self, page: p::StreamPage) {
        if page.boot == self.boot
            && let Some((_, asker)) = self.streams.questions.open.lock().remove(&page.number)
        {
            asker.send(page).ok();
        }
    }

    /// Ends the questions to a peer whose link is down, so that they go to the next leader.
    pub(in crate::host) fn read_no_more_from(&self, gone: NodeId) {
        self.streams.questions.open.lock().retain(|_, (node, _)| *node != gone);
    }

    /// Sends the question that `ask` makes with its number.
    pub(super) async fn ask_node(&self, node: NodeId, ask: impl FnOnce(u64) -> Kind) -> Option<p::StreamPage> {
        let (questions, (asker, answer)) = (&self.streams.questions, oneshot::channel());
        let open = Open(questions, questions.next.fetch_add(1, Ordering::Relaxed));
        questions.open.lock().insert(open.1, (node, asker));
        self.peers.forward(node, wire::message(ask(open.1)));
        timeout(WAIT_TIMEOUT, answer).await.ok()?.ok()
    }
}

pub(super) fn from_start(read: p::StreamRead, start: StreamStart) -> Option<p::StreamRead> {
    match start {
        StreamStart::Offset(offset) => Some(p::StreamRead { offset, ..read }),
        StreamStart::Last { end } => Some(p::StreamRead { offset: end, last: true, ..read }),
        StreamStart::Time { since, end } => Some(p::StreamRead { offset: end, since_ms: Some(since.0), ..read }),
        _ => None,
    }
}

pub(super) fn start_of(read: &p::StreamRead) -> StreamStart {
    match (read.last, read.since_ms) {
        (true, _) => StreamStart::Last { end: read.offset },
        (false, Some(since)) => StreamStart::Time { since: Timestamp(since), end: read.offset },
        (false, None) => StreamStart::Offset(read.offset),
    }
}

fn to_wire(StreamBatches { page, ends, last_batch }: StreamBatches) -> p::StreamPage {
    let batches = ends.iter().flat_map(|(end, time)| [*end, time.0]).collect();
    p::StreamPage {
        offset: page.offset,
        records: page.records.to_vec(),
        is_gap: page.records.is_empty(),
        batches,
        last_batch,
        ..p::StreamPage::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replays_leave_the_permits_of_readers_near_the_end() {
        let network = Network::default();
        let take = |is_replay| network.permits(&p::StreamPage { is_replay, ..Default::default() }).try_acquire().ok();
        let replays: Vec<_> = std::iter::from_fn(|| take(true)).collect();
        let near: Vec<_> = std::iter::from_fn(|| take(false)).collect();
        assert_eq!((replays.len(), near.len()), (READS_MAX, READS_MAX));
    }
}
