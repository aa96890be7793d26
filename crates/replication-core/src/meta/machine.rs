//! The machine of the metadata group, and this node's way to propose changes to it.
//!
//! Every node applies the whole metadata log. A proposal names the node that made it, and that node finds the answer
//! when it applies the entry itself. So only the command travels.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use super::replay::{PROPOSALS_KEY, Proposal, Replay, decode_proposal};
use bytes::{BufMut, Bytes, BytesMut};
use parking_lot::{Mutex, RwLock};
use tokio::sync::{Notify, oneshot};
use types::{Blob, GroupId, NodeId};

use crate::{
    api::{AppliedChange, MetadataObserver, MetadataUnavailable},
    machine::{Encoded, EntryAt, Frozen, Machine},
    meta::{
        applied_everywhere::{Spread, Waiting},
        busy::{Busy, Work},
        changes::Changes,
        members::Members,
        proposals::Proposals,
        write_turn::WriteTurn,
    },
    metrics,
    peers::{Peers, liveness::Liveness, wire},
    raft::batcher::{self, Batcher, Route, Submission},
    raft_types::Batch,
};

/// How long a proposal waits for a majority.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// How often it waits that long behind a large command.
const ANSWER_TIMEOUTS_MAX: u32 = 6;
/// How long an answer is held back until the other live nodes have applied the change. A node that takes longer is not
/// waited for, unless it says that it is [busy](super::busy).
const SPREAD_TIMEOUT: Duration = Duration::from_secs(1);
/// How often it is held back that long for a busy node.
const SPREAD_TIMEOUTS_MAX: u32 = 60;
/// Most proposals of this node that wait for an answer.
const PENDING_MAX: usize = 65_536;
/// Other tasks get the thread after so many changes. Metadata with more objects is encoded on another thread.
const STEP_EVENTS: usize = 500;
/// Size of a proposal's origin: node, incarnation and number.
pub(super) const ORIGIN_BYTES: usize = 24;

/// What the metadata machine shares with those who propose changes.
pub struct MetaState {
    node: NodeId,
    boot: u64,
    machine: RwLock<metadata::Machine>,
    observer: Arc<dyn MetadataObserver>,
    peers: Arc<Peers>,
    route: Arc<dyn Route>,
    liveness: Arc<Liveness>,
    pending: Mutex<Pending>,
    members: Arc<Members>,
    changes: Changes,
    /// Mirrors the machine's data format, for readers that cannot lock it.
    pub(crate) format: batcher::ClusterFormat,
    spread: Arc<Spread>,
    busy: Arc<Busy>,
    /// Counts the steps after which an entry was unfinished.
    steps: AtomicUsize,
}

/// What this node knows of the others, and the ways to reach them.
pub(crate) struct Others {
    pub peers: Arc<Peers>,
    pub route: Arc<dyn Route>,
    pub liveness: Arc<Liveness>,
    pub members: Arc<Members>,
}

#[derive(Default)]
struct Pending {
    next: u64,
    leader: Option<(NodeId, u64)>,
    waiting: BTreeMap<u64, (Bytes, oneshot::Sender<(u64, metadata::Reply)>)>,
}

impl MetaState {
    pub(crate) fn new(node: NodeId, boot: u64, observer: Arc<dyn MetadataObserver>, others: Others) -> Self {
        let Others { peers, route, liveness, members } = others;
        MetaState {
            node,
            boot,
            machine: RwLock::new(metadata::Machine::new()),
            observer,
            peers,
            route,
            liveness,
            pending: Mutex::default(),
            members,
            changes: Changes::default(),
            format: Arc::default(),
            spread: Arc::default(),
            busy: Arc::default(),
            steps: AtomicUsize::new(0),
        }
    }

    /// Locks this node's copy of the metadata for reading.
    pub fn read(&self) -> parking_lot::RwLockReadGuard<'_, metadata::Machine> {
        self.machine.read()
    }

    fn mirror_format(&self) {
        let format = self.read().data_format();
        *self.format.lock() = format;
    }

    /// The nodes that are at work on their metadata.
    pub fn busy(&self) -> &Busy {
        &self.busy
    }

    fn begin_work(&self) -> Work {
        let peers = Arc::clone(&self.peers);
        self.busy.begin(move || peers.broadcast(&wire::busy()))
    }

    /// Queues whose settings have changed.
    pub(crate) fn changes(&self) -> &Changes {
        &self.changes
    }

    /// All members of the cluster, as they are known here.
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// Proposes a command at once, and waits for the answer. [`AppliedChange::spread`] then waits for the live nodes.
    pub fn change(
        self: &Arc<Self>,
        command: &metadata::Command,
    ) -> impl Future<Output = Result<AppliedChange, MetadataUnavailable>> + Send + use<> {
        let (sender, answer) = oneshot::channel();
        let sent = self.send(command, sender);
        let this = Arc::clone(self);
        async move {
            let id = sent?;
            let Some((index, reply)) = this.await_answer(answer).await else {
                this.pending.lock().waiting.remove(&id);
                return Err(MetadataUnavailable);
            };
            let spread = this.spread.wait(index, this.live_peers());
            let spread = Box::pin(async move {
                if !this.await_spread(index, spread).await {
                    tracing::warn!(
                        index,
                        "some nodes are slow to apply a change of metadata, the client was answered before they did"
                    );
                }
            });
            Ok(AppliedChange { reply, spread })
        }
    }

    /// Waits for [`SPREAD_TIMEOUT`], and again while a node that lacks the entry is busy. Returns whether all have applied it.
    async fn await_spread(&self, index: u64, mut spread: Waiting) -> bool {
        let is_awaited = |node: NodeId| self.spread.of(node) < Some(index) && !self.members.is_joining(node);
        for _ in 0..SPREAD_TIMEOUTS_MAX {
            if tokio::time::timeout(SPREAD_TIMEOUT, &mut spread).await.is_ok() {
                return true;
            }
            if !self.busy.others().into_iter().any(is_awaited) {
                break;
            }
        }
        false
    }

    /// Waits for [`ANSWER_TIMEOUT`], and again if this node has meanwhile worked on a large entry.
    async fn await_answer<T>(&self, mut answer: oneshot::Receiver<T>) -> Option<T> {
        for _ in 0..ANSWER_TIMEOUTS_MAX {
            let steps = self.steps.load(Ordering::Relaxed);
            if let Ok(answer) = tokio::time::timeout(ANSWER_TIMEOUT, &mut answer).await {
                return answer.ok();
            }
            if self.steps.load(Ordering::Relaxed) == steps {
                break;
            }
        }
        None
    }

    /// Proposes a command, and waits for the answer and for the live nodes.
    pub async fn propose(
        self: &Arc<Self>,
        command: &metadata::Command,
    ) -> Result<metadata::Reply, MetadataUnavailable> {
        let AppliedChange { reply, spread } = self.change(command).await?;
        spread.await;
        Ok(reply)
    }

    fn send(
        &self,
        command: &metadata::Command,
        sender: oneshot::Sender<(u64, metadata::Reply)>,
    ) -> Result<u64, MetadataUnavailable> {
        let command = proto::metadata::encode_command(command);
        let mut pending = self.pending.lock();
        if pending.waiting.len() >= PENDING_MAX {
            return Err(MetadataUnavailable);
        }
        pending.next += 1;
        let id = pending.next;
        let chunk = self.chunk(id, &command);
        pending.waiting.insert(id, (chunk.clone(), sender));
        if let Some((leader, _)) = pending.leader {
            self.route.submit(leader, GroupId::META, Submission::new(chunk, Blob::default()));
        }
        Ok(id)
    }

    /// Encodes a proposal of this node for which nobody waits.
    pub fn unawaited(&self, command: &metadata::Command) -> Bytes {
        let mut pending = self.pending.lock();
        pending.next += 1;
        self.chunk(pending.next, &proto::metadata::encode_command(command))
    }

    fn chunk(&self, id: u64, command: &[u8]) -> Bytes {
        let mut chunk = BytesMut::with_capacity(ORIGIN_BYTES + command.len());
        chunk.put_u64_le(self.node.0);
        chunk.put_u64_le(self.boot);
        chunk.put_u64_le(id);
        chunk.put_slice(command);
        chunk.freeze()
    }

    fn live_peers(&self) -> impl Iterator<Item = NodeId> {
        // Who joins serves nobody before it has all metadata: nobody waits for it.
        let nodes = self.peers.nodes().into_iter();
        nodes.filter(move |node| self.liveness.is_up(*node) && !self.members.is_joining(*node))
    }

    /// Notes the index up to which a node has applied the metadata.
    pub(crate) fn spread(&self, node: NodeId, index: u64) {
        self.spread.note(node, index, self.live_peers());
    }

    /// Returns the index up to which a node had applied the metadata when it reported last.
    pub fn spread_of(&self, node: NodeId) -> Option<u64> {
        self.spread.of(node)
    }

    /// Notes that a node leads the metadata group, and sends it all proposals that are not answered.
    pub(crate) fn leader(&self, node: NodeId, term: u64) {
        let mut pending = self.pending.lock();
        if pending.leader.is_some_and(|(_, known)| known > term) {
            return;
        }
        pending.leader = Some((node, term));
        for (chunk, _) in pending.waiting.values() {
            let submission = Submission::new(chunk.clone(), Blob::default());
            self.route.submit(node, GroupId::META, submission);
        }
    }

    /// Returns the leader of the metadata group, as far as this node knows.
    pub fn known_leader(&self) -> Option<NodeId> {
        self.pending.lock().leader.map(|(node, _)| node)
    }

    /// Sends unanswered proposals again if the link that came back is the one to the leader.
    pub(crate) fn link_up(&self, node: NodeId) {
        let leader = self.pending.lock().leader;
        if let Some((leader, term)) = leader
            && leader == node
        {
            self.leader(node, term);
        }
    }
}

/// Applies the metadata log.
pub struct MetaMachine {
    state: Arc<MetaState>,
    batcher: Arc<Batcher>,
    proposals: Proposals,
    unfinished: Option<Unfinished>,
    /// There from an entry's second step until it is finished.
    work: Option<Work>,
    turn: WriteTurn,
    last_command: Option<&'static str>,
    next_index: Option<u64>,
    encoding: Arc<Encoding>,
}

/// An entry that is being applied.
struct Unfinished {
    at: EntryAt,
    now: types::Timestamp,
    begun: Option<(Proposal, metadata::Progress)>,
    chunks: VecDeque<Bytes>,
}

/// Tells whether another thread encodes a checkpoint of the metadata.
#[derive(Default)]
struct Encoding {
    count: AtomicUsize,
    ended: Arc<Notify>,
}

/// Keeps entries from being applied until it is dropped.
struct EncodingGuard(Arc<Encoding>);

impl Drop for EncodingGuard {
    fn drop(&mut self) {
        self.0.count.fetch_sub(1, Ordering::Release);
        self.0.ended.notify_one();
    }
}

impl MetaMachine {
    pub(crate) fn new(state: Arc<MetaState>, batcher: Arc<Batcher>) -> Self {
        MetaMachine {
            state,
            batcher,
            proposals: Proposals::default(),
            unfinished: None,
            work: None,
            turn: WriteTurn::default(),
            last_command: None,
            next_index: None,
            encoding: Arc::default(),
        }
    }

    /// Returns the index after the last batch that was applied; `None` if a snapshot has come since.
    pub fn next_index(&self) -> Option<u64> {
        self.next_index
    }

    /// Applies the waiting chunks until a command is left unfinished, the step has changed much, or a reader is in the way.
    fn apply_chunks(&mut self, entry: &mut Unfinished) {
        let mut changes = 0;
        while changes < STEP_EVENTS {
            let next = entry.begun.take().or_else(|| self.next_proposal(entry));
            let Some((proposal, mut progress)) = next else { return };
            self.last_command = Some(proposal.command.describe());
            let Some(mut machine) = self.turn.try_write(&self.state.machine) else {
                entry.begun = Some((proposal, progress));
                return;
            };
            let (reply, events) = machine.apply_step(&proposal.command, entry.now, &mut progress);
            drop(machine);
            self.state.mirror_format();
            // Observers hear of a change before the answer is given: who is answered sees it.
            if !events.is_empty() {
                self.state.observer.changed(&self.state.machine.read(), &events);
                self.state.changes.note(&events);
                if events.contains(&metadata::Event::ClusterChanged) {
                    self.state.members.update(&self.state.machine.read());
                }
            }
            changes += events.len();
            let Some(reply) = reply else {
                entry.begun = Some((proposal, progress));
                return;
            };
            let waiting =
                if self.is_own(&proposal) { self.state.pending.lock().waiting.remove(&proposal.id) } else { None };
            if let Some((_, sender)) = waiting {
                sender.send((entry.at.index, reply)).ok();
            }
        }
    }

    /// Returns the entry's next proposal that was not applied before.
    fn next_proposal(&mut self, entry: &mut Unfinished) -> Option<(Proposal, metadata::Progress)> {
        loop {
            // Every replica reads the same bytes: what cannot be read stops this group everywhere (ADR 0011).
            let proposal = decode_proposal(entry.chunks.pop_front()?)
                .expect("a committed command is of a version this node knows");
            if self.proposals.is_first(proposal.node, proposal.boot, proposal.id) {
                return Some((proposal, metadata::Progress::default()));
            }
            if self.is_own(&proposal) {
                self.answer_copy(proposal.id, &proposal.command, entry.at.index);
            }
        }
    }

    fn is_own(&self, proposal: &Proposal) -> bool {
        proposal.node == self.state.node && proposal.boot == self.state.boot
    }

    /// Answers a proposal that was applied before, if this node still waits for it. That happens when a snapshot took
    /// the place of the proposal's entry here. The answer says what holds now; when that cannot be told, there is none.
    fn answer_copy(&self, id: u64, command: &metadata::Command, index: u64) {
        let waiting = self.state.pending.lock().waiting.remove(&id);
        if let Some((_, sender)) = waiting
            && let Some(reply) = self.state.machine.read().answer_if_unchanged(command)
        {
            sender.send((index, reply)).ok();
        }
    }
}

impl Machine for MetaMachine {
    fn apply(&mut self, at: EntryAt, batch: &Batch) {
        let (now, chunks) = batcher::disassemble(batch.head.clone())
            .expect("a committed entry has the layout of a version this node knows");
        self.next_index = Some(at.index + 1);
        self.unfinished = Some(Unfinished { at, now, begun: None, chunks: chunks.into_iter().collect() });
        self.step();
    }

    fn has_steps(&self) -> bool {
        self.unfinished.is_some()
    }

    fn step(&mut self) {
        let Some(mut entry) = self.unfinished.take() else { return };
        self.apply_chunks(&mut entry);
        if entry.begun.is_some() || !entry.chunks.is_empty() {
            self.unfinished = Some(entry);
            self.state.steps.fetch_add(1, Ordering::Relaxed);
            self.work.get_or_insert_with(|| self.state.begin_work());
            return;
        }
        self.work = None;
        self.state.peers.broadcast(&wire::applied(entry.at.index));
        if entry.at.leading {
            self.batcher.applied();
        }
    }

    fn describe_work(&self, _batch: &Batch) -> String {
        self.last_command.unwrap_or("a change of metadata").to_owned()
    }

    fn lead(&mut self, term: u64) {
        if self.batcher.leading() != Some(term) {
            tracing::info!(term, "this node became leader of the metadata group");
            metrics::leadership();
        }
        // The metadata keeps no time of its own.
        self.batcher.lead(term, types::Timestamp::default());
        self.state.leader(self.state.node, term);
        self.state.peers.broadcast(&wire::leader(GroupId::META, term));
    }

    fn follow(&mut self) {
        self.batcher.follow();
    }

    fn snapshot(&self) -> Vec<(u64, Bytes)> {
        let mut segments = proto::metadata::encode_snapshot(&self.state.machine.read());
        segments.push((PROPOSALS_KEY, self.proposals.encode()));
        segments
    }

    fn freeze(&self) -> Frozen {
        let metadata::Counts { queues, bindings, exchanges, users, .. } = self.state.read().counts();
        if queues + bindings + exchanges + users <= STEP_EVENTS {
            let segments = self.snapshot();
            return Box::new(move || Encoded { segments, notes: Bytes::new() });
        }
        self.encoding.count.fetch_add(1, Ordering::Release);
        let (guard, work) = (EncodingGuard(Arc::clone(&self.encoding)), self.state.begin_work());
        let (state, proposals) = (Arc::clone(&self.state), self.proposals.encode());
        Box::new(move || {
            let mut segments = proto::metadata::encode_snapshot(&state.read());
            drop((guard, work));
            segments.push((PROPOSALS_KEY, proposals));
            Encoded { segments, notes: Bytes::new() }
        })
    }

    fn being_encoded(&self) -> Option<Arc<Notify>> {
        (self.encoding.count.load(Ordering::Acquire) > 0).then(|| Arc::clone(&self.encoding.ended))
    }

    fn restore(&mut self, segments: Vec<(u64, Bytes)>) -> Result<(), proto::DecodeError> {
        let Replay { machine, proposals } = Replay::restore(segments)?;
        (self.proposals, self.next_index) = (proposals, None);
        // Dropped outside the lock, since that takes long for large metadata.
        let replaced = std::mem::replace(&mut *self.state.machine.write(), machine);
        drop(replaced);
        self.state.mirror_format();
        let machine = self.state.machine.read();
        self.state.members.update(&machine);
        self.state.observer.replaced(&machine);
        Ok(())
    }

    fn digest(&self) -> u64 {
        self.state.machine.read().digest()
    }

    fn live(&self) -> Vec<u64> {
        Vec::new()
    }
}

#[cfg(test)]
mod tests;
