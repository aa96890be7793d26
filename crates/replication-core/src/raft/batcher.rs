//! The batcher of one group. While proposals are in flight it gathers the chunks that arrive, then proposes them as one
//! entry.
//!
//! An idle group proposes at once, and a busy one forms batches by itself. Only acks [wait](deferral) for company. The
//! batcher accepts chunks only while this node leads. What it drops when it stops leading is sent again by the nodes that
//! sent it.

mod ack_timer;
mod deferral;
mod pause;
mod preamble;

use std::{collections::VecDeque, sync::atomic::AtomicUsize, time::Duration};

use bytes::{BufMut, Bytes, BytesMut};
use parking_lot::Mutex;
use proto::generated::peer as p;
use queue::{Chunk, Command};
use tokio::sync::{Notify, watch};
use types::{Blob, GroupId, NodeId, QueueId, SessionId, Timestamp};

pub use self::pause::Pause;
pub(crate) use self::preamble::{ClusterFormat, Preamble};
use self::{
    ack_timer::{AckTimer, Check},
    deferral::Deferral,
};
use crate::{
    clock::ClusterTime,
    peers::wire,
    raft::{entry_cache::CACHE_BYTES_MAX, group_time::GroupTime},
    raft_types::Batch,
};

/// Most proposals that are in flight, that is not applied yet. More would add latency, not throughput: the disk's queue
/// is full already.
const IN_FLIGHT_MAX: usize = 8;
/// The same for full entries with delayed messages, which are [small](Command::DELAYED_BATCH_BYTES).
pub(crate) const DELAYED_IN_FLIGHT_MAX: usize = 256;
/// Most proposals in flight while they and the chunks that wait have less than [`WORTH_BYTES`] together. An entry costs as much processor
/// time as dozens of messages in it, so that a third small one delays more than it gains.
const SMALL_IN_FLIGHT_MAX: usize = 2;
/// The least time that an entry counts for, however fast the disks sync. It keeps the nodes of one rack from being far away.
const ENTRY_TIME: Duration = Duration::from_millis(1);
/// See [`SMALL_IN_FLIGHT_MAX`]. Unit: bytes.
const WORTH_BYTES: usize = 64 * 1024;
/// Nothing more is proposed while this much is in flight. Half of the entry cache, so that followers and consumers get large messages
/// from there and not from the disk. Unit: bytes.
const IN_FLIGHT_BYTES_MAX: usize = CACHE_BYTES_MAX / 2;
/// Most chunks of one entry.
const CHUNKS_MAX: usize = 512;
/// An entry closes when it has grown to this size. One chunk larger than that is an entry of its own.
const ENTRY_BYTES_MAX: usize = 1024 * 1024;
/// Version of the head's layout.
const HEAD_VERSION: u8 = 1;

/// A chunk on its way into the log.
#[derive(Clone, Debug)]
pub struct Submission {
    /// The encoded chunk.
    pub chunk: Bytes,
    /// The message records that it names.
    pub(crate) blob: Blob,
    /// The queues of a chunk that may wait for the next entry while they have no ready messages; otherwise empty.
    pub(crate) deferrable_in: Vec<QueueId>,
    /// Set if the chunk has delayed messages.
    pub(crate) has_delays: bool,
}

/// Takes a submission to a node, this one included. Must not block. What is lost on the way is sent again.
pub(crate) trait Route: Send + Sync {
    fn submit(&self, to: NodeId, group: GroupId, submission: Submission);
}

/// Gathers the chunks that wait for a group's next entry.
#[derive(Debug, Default)]
pub struct Batcher {
    state: Mutex<State>,
    wake: Notify,
    time: GroupTime,
    check: Check,
    /// The number of pauses that are in force. It changes under the lock of the state.
    pauses: AtomicUsize,
    /// Counts the entries that were applied during pauses, and the changes of leadership.
    changes: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct State {
    /// The chunks that wait, each with what applying it costs. Unit: bytes.
    queue: VecDeque<(Submission, usize)>,
    leading: Option<u64>,
    /// Size of the chunks in the queue. Unit: bytes.
    queued_bytes: usize,
    /// The sizes of the proposals that are not applied yet, in order. Unit: bytes.
    in_flight: VecDeque<usize>,
    /// Set while all chunks in the queue wait for another one.
    deferral: Option<Deferral>,
    ack_timer: AckTimer,
    /// The number of chunks that are still proposed during a pause, because they were deferred when it began.
    before_pause: usize,
    preamble: Option<Preamble>,
    /// The small proposals that may be in flight beyond [`SMALL_IN_FLIGHT_MAX`], because the followers are far away.
    far_in_flight: usize,
}

impl Submission {
    /// Returns a submission that is proposed as soon as possible.
    pub(crate) fn new(chunk: Bytes, blob: Blob) -> Self {
        Submission { chunk, blob, deferrable_in: Vec::new(), has_delays: false }
    }

    /// Encodes commands that the leader proposes on behalf of a session. They have no number, and get no reply.
    pub(crate) fn of_leader(session: SessionId, commands: Vec<Command>) -> Self {
        Submission::new(proto::chunk::encode(&Chunk { session, commands, ..Chunk::default() }), Blob::default())
    }

    /// Returns the message that takes it to the leader of a group.
    pub(crate) fn into_wire(self, group: GroupId) -> p::Message {
        let Submission { chunk, blob, deferrable_in, has_delays } = self;
        let deferrable_in = deferrable_in.iter().map(|queue| queue.0).collect();
        let submit = p::Submit { group: group.0, chunk, blob: blob.as_bytes().clone(), deferrable_in, has_delays };
        wire::message(p::message::Kind::Submit(submit))
    }

    /// Undoes [`Submission::into_wire`].
    pub(crate) fn from_wire(submit: p::Submit) -> Result<(GroupId, Self), proto::DecodeError> {
        let p::Submit { group, chunk, blob, deferrable_in, has_delays } = submit;
        let blob = Blob::from_bytes(blob).map_err(|_| proto::DecodeError::new("message blob"))?;
        let deferrable_in = deferrable_in.into_iter().map(QueueId).collect();
        Ok((GroupId(group), Submission { chunk, blob, deferrable_in, has_delays }))
    }

    fn bytes(&self) -> usize {
        self.chunk.len() + self.blob.as_bytes().len()
    }
}

impl State {
    fn may_propose(&self) -> bool {
        let bytes: usize = self.in_flight.iter().sum();
        let has_delays = self.queue.front().is_some_and(|(next, _)| next.has_delays);
        let most = if has_delays && self.queued_bytes >= Command::DELAYED_BATCH_BYTES {
            DELAYED_IN_FLIGHT_MAX
        } else if bytes + self.queued_bytes < WORTH_BYTES {
            SMALL_IN_FLIGHT_MAX + self.far_in_flight
        } else {
            IN_FLIGHT_MAX
        };
        let has_room = self.in_flight.len() < most && bytes < IN_FLIGHT_BYTES_MAX;
        has_room && !self.queue.is_empty() && self.deferral.is_none()
    }

    /// Returns whether there is something to propose, or a deferral to review.
    fn needs_proposer(&self) -> bool {
        self.deferral.is_some() || self.may_propose()
    }
}

impl Batcher {
    /// Queues a chunk that costs little to apply; drops it when this node does not lead.
    pub(crate) fn push(&self, submission: Submission) {
        self.push_with_cost(submission, 0);
    }

    /// Queues a chunk of that [cost](Command::cost); drops it when this node does not lead.
    pub(crate) fn push_with_cost(&self, submission: Submission, cost: usize) {
        self.push_if(|_| true, submission, cost);
    }

    /// Queues a chunk that costs little to apply; drops it unless this node leads in that term.
    pub(crate) fn push_in_term(&self, term: u64, submission: Submission) {
        self.push_if(|current| current == term, submission, 0);
    }

    fn push_if(&self, accepts_term: impl FnOnce(u64) -> bool, submission: Submission, cost: usize) {
        let mut state = self.state.lock();
        if !state.leading.is_some_and(accepts_term) {
            return;
        }
        state.update_deferral(&submission);
        let has_timer = state.deferral.is_some() && state.ack_timer.due.is_some();
        let waiting_in = has_timer.then(|| submission.deferrable_in.clone());
        state.queued_bytes += submission.bytes();
        state.queue.push_back((submission, cost));
        let wake = state.needs_proposer();
        drop(state);
        // Checked after the push: an entry that is applied later wakes the proposer itself.
        if wake && !waiting_in.is_some_and(|queues| self.check.passes(&queues)) {
            self.wake.notify_one();
        }
    }

    /// Begins to accept chunks, in this term and from this time of the group on.
    pub(crate) fn lead(&self, term: u64, time: Timestamp) {
        self.lead_with(term, time, None);
    }

    /// Does as [`Batcher::lead`] in a group whose entries may have a preamble.
    pub(crate) fn lead_with(&self, term: u64, time: Timestamp, preamble: Option<Preamble>) {
        self.time.start(time);
        *self.state.lock() = State { leading: Some(term), preamble, ..State::default() };
        self.note_change();
    }

    /// Drops all chunks, and accepts no more: this node no longer leads.
    pub(crate) fn follow(&self) {
        *self.state.lock() = State::default();
        self.note_change();
    }

    /// Returns the term in which this node leads; `None` when it does not.
    pub fn leading(&self) -> Option<u64> {
        self.state.lock().leading
    }

    /// Notes that one of this term's proposals was applied.
    pub(crate) fn applied(&self) {
        let mut state = self.state.lock();
        state.in_flight.pop_front();
        if self.is_paused() {
            self.note_change();
        }
        let wake = state.needs_proposer();
        drop(state);
        if wake {
            self.wake.notify_one();
        }
    }

    /// Allows one more small proposal in flight for each sync that fits into the round trip: the disks would be idle meanwhile.
    pub(crate) fn follow_distance(&self, round_trip: Duration, sync: Duration) {
        let syncs = round_trip.as_micros() / sync.max(ENTRY_TIME).as_micros();
        self.state.lock().far_in_flight = usize::try_from(syncs).unwrap_or(0).min(IN_FLIGHT_MAX - SMALL_IN_FLIGHT_MAX);
    }

    /// Returns the group's time, where `clock` is the time of this node's clock.
    pub(crate) fn time(&self, clock: Timestamp) -> Timestamp {
        self.time.read(clock)
    }

    /// Returns the next entry to propose; `None` when no chunk waits or too many proposals are in flight. Reads the
    /// `clock` once per entry.
    pub(crate) fn next<T: Into<ClusterTime>>(&self, clock: impl FnOnce() -> T) -> Option<Batch> {
        let mut state = self.state.lock();
        let chunks_max = if self.is_paused() { state.before_pause } else { CHUNKS_MAX };
        if !state.may_propose() || chunks_max == 0 {
            return None;
        }
        let (mut bytes, mut delayed_bytes, mut cost) = (0, 0, 0_usize);
        let mut chunks: Vec<Submission> = Vec::new();
        while let Some((next, next_cost)) = state.queue.front() {
            let size = next.bytes();
            cost = cost.saturating_add(*next_cost);
            // The other messages of the entry do not stay, and are trimmed from it.
            let is_full = next.has_delays && delayed_bytes >= Command::DELAYED_BATCH_BYTES;
            let is_too_much = is_full || bytes + size > ENTRY_BYTES_MAX || cost > Command::BATCH_COST_MAX;
            if chunks.len() >= chunks_max || (!chunks.is_empty() && is_too_much) {
                break;
            }
            bytes += size;
            if next.has_delays {
                delayed_bytes += size;
            }
            chunks.extend(state.queue.pop_front().map(|(submission, _)| submission));
        }
        state.queued_bytes -= bytes;
        state.before_pause = state.before_pause.saturating_sub(chunks.len());
        state.in_flight.push_back(bytes);
        let time = clock().into();
        let preamble = state.preamble.as_mut().map(|preamble| preamble.take(time)).unwrap_or_default();
        drop(state);
        if !preamble.is_empty() {
            chunks.insert(0, Submission::of_leader(SessionId::default(), preamble));
        }
        Some(assemble(&chunks, self.time(time.earliest)))
    }

    /// Waits until there may be something to propose. Cancel safe.
    pub(crate) async fn woken(&self) {
        self.wake.notified().await;
    }
}

fn assemble(chunks: &[Submission], now: Timestamp) -> Batch {
    let blobs: Vec<Blob> = chunks.iter().filter(|c| c.blob.slot_count() > 0).map(|c| c.blob.clone()).collect();
    Batch { head: head(now, chunks.iter().map(|chunk| &chunk.chunk)), blob: Blob::concat(&blobs) }
}

/// An entry's head: when it was proposed, and its chunks.
pub(crate) fn head<'c>(now: Timestamp, chunks: impl Iterator<Item = &'c Bytes> + Clone) -> Bytes {
    let mut head = BytesMut::with_capacity(9 + chunks.clone().map(|chunk| 4 + chunk.len()).sum::<usize>());
    head.put_u8(HEAD_VERSION);
    head.put_u64_le(now.0);
    for chunk in chunks {
        head.put_u32_le(u32::try_from(chunk.len()).expect("a chunk's commands stay below 4 GiB"));
        head.put_slice(chunk);
    }
    head.freeze()
}

/// Reads an entry's head: when it was proposed, and its chunks.
pub(crate) fn disassemble(mut head: Bytes) -> Result<(Timestamp, Vec<Bytes>), proto::DecodeError> {
    use bytes::Buf;
    let damaged = proto::DecodeError::new("entry head");
    if head.len() < 9 || head.get_u8() != HEAD_VERSION {
        return Err(damaged);
    }
    let proposed_at = Timestamp(head.get_u64_le());
    let mut chunks = Vec::new();
    while !head.is_empty() {
        if head.len() < 4 {
            return Err(damaged);
        }
        let len = usize::try_from(head.get_u32_le()).map_err(|_| damaged)?;
        if head.len() < len {
            return Err(damaged);
        }
        chunks.push(head.split_to(len));
    }
    Ok((proposed_at, chunks))
}

#[cfg(test)]
mod tests {
    //! What the batcher takes, holds back and gathers.

    use super::*;

    fn chunk(text: &'static str) -> Submission {
        Submission::new(Bytes::from_static(text.as_bytes()), Blob::default())
    }

    #[tokio::test(start_paused = true)]
    async fn chunks_are_dropped_while_the_node_does_not_lead() {
        let batcher = Batcher::default();
        batcher.push(chunk("a"));
        batcher.lead(1, Timestamp(0));
        assert!(batcher.next(|| Timestamp(0)).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn what_arrives_while_proposals_are_in_flight_becomes_one_entry() {
        let batcher = Batcher::default();
        batcher.lead(1, Timestamp(0));
        for _ in 0..SMALL_IN_FLIGHT_MAX {
            batcher.push(chunk("x"));
            assert!(batcher.next(|| Timestamp(1)).is_some());
        }
        batcher.push(chunk("a"));
        batcher.push(chunk("b"));
        assert!(batcher.next(|| Timestamp(2)).is_none());
        batcher.applied();
        let batch = batcher.next(|| Timestamp(3)).unwrap();
        let (at, chunks) = disassemble(batch.head).unwrap();
        assert_eq!(at, Timestamp(3));
        assert_eq!(chunks, [Bytes::from_static(b"a"), Bytes::from_static(b"b")]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_size_of_entries_decides_how_many_are_in_flight() {
        let in_flight = |bytes: usize| {
            let batcher = Batcher::default();
            batcher.lead(1, Timestamp(0));
            let submission = Submission::new(vec![0; bytes].into(), Blob::default());
            let propose = || {
                batcher.push(submission.clone());
                batcher.next(|| Timestamp(1))
            };
            std::iter::from_fn(propose).count()
        };
        let sizes = [100, WORTH_BYTES, IN_FLIGHT_BYTES_MAX / 2, IN_FLIGHT_BYTES_MAX + 1];
        assert_eq!(sizes.map(in_flight), [SMALL_IN_FLIGHT_MAX, IN_FLIGHT_MAX, 2, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn an_entry_closes_at_the_cost_of_its_chunks_however_small_they_are() {
        let batcher = Batcher::default();
        batcher.lead(1, Timestamp(0));
        for quarters in [2, 2, 1, 9, 0] {
            batcher.push_with_cost(chunk("x"), quarters * Command::BATCH_COST_MAX / 4);
        }
        let propose = || batcher.next(|| Timestamp(1)).inspect(|_| batcher.applied());
        let chunks = std::iter::from_fn(propose).map(|batch| disassemble(batch.head).unwrap().1.len());
        assert_eq!(chunks.collect::<Vec<_>>(), [2, 1, 1, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn more_small_entries_are_in_flight_when_the_round_trip_exceeds_a_sync() {
        let in_flight = |(round_trip_us, sync_us)| {
            let batcher = Batcher::default();
            batcher.lead(1, Timestamp(0));
            batcher.follow_distance(Duration::from_micros(round_trip_us), Duration::from_micros(sync_us));
            let propose = || {
                batcher.push(chunk("x"));
                batcher.next(|| Timestamp(1))
            };
            std::iter::from_fn(propose).count()
        };
        assert_eq!([(300, 50), (2000, 5000), (2000, 200), (60_000, 1000)].map(in_flight), [2, 2, 4, IN_FLIGHT_MAX]);
    }

    #[tokio::test(start_paused = true)]
    async fn delayed_messages_form_small_entries_of_which_many_are_in_flight() {
        let batcher = Batcher::default();
        batcher.lead(1, Timestamp(0));
        let quarter = Submission::new(vec![0; Command::DELAYED_BATCH_BYTES / 4].into(), Blob::default());
        for _ in 0..10 * DELAYED_IN_FLIGHT_MAX {
            batcher.push(Submission { has_delays: true, ..quarter.clone() });
        }
        let entries = std::iter::from_fn(|| batcher.next(|| Timestamp(1)));
        let chunks: Vec<_> = entries.map(|batch| disassemble(batch.head).unwrap().1.len()).collect();
        assert_eq!(chunks, [4; DELAYED_IN_FLIGHT_MAX]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_head_that_is_cut_short_is_an_error() {
        let batch = assemble(&[chunk("abc")], Timestamp(7));
        for cut in 0..batch.head.len() {
            if cut == 9 {
                continue; // A head without chunks is whole.
            }
            assert!(disassemble(batch.head.slice(..cut)).is_err(), "cut at {cut}");
        }
    }
}
