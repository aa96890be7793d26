//! Sends this node's commands to one group: knows where the leader is, and keeps what it has not answered yet.
//!
//! Chunks are numbered within an incarnation of the node, and kept in order until they are answered. When a leader
//! announces itself, or a link to it comes back, they are all sent again; the queue machine skips those that it has
//! applied (ADR 0014).
//!
//! Nobody waits for ever. A group that has answered nothing for a while has no majority that this node could reach, and
//! those who wait are told that the outcome is unknown. The chunks are kept, since later ones depend on them, but without
//! their purges and deletions. When they take up too many bytes, new messages are refused at once until the group answers again ([`GroupClient::tick`]).

mod admission;
mod epoch;
mod silence;

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;
use queue::{Chunk, Command, Producer, Reply};
use tokio::sync::Notify;
use types::{Blob, GroupId, NodeId, QueueId, SessionId};

use crate::{
    api::{Answer, ChunkReplies, Sessions},
    peers::{
        MESSAGE_BYTES_MAX,
        answers::{AnswerResult, Answered},
    },
    queues::request::{Origin, Request, Waiter},
    raft::batcher::{Route, Submission},
};

/// How often [`GroupClient::tick`] is called. Unit: milliseconds.
pub(crate) const TICK_MS: u64 = 1000;
/// Ticks without any answer after which those who wait are told: 15 s. That is longer than any failover takes, and than
/// the 10 s for which a disk may stall.
pub(super) const TICKS_MAX: u32 = 15;
/// Ticks that a leader has for its first answer after it has announced itself.
const TICKS_OF_GRACE: u32 = 3;

/// Most bytes of messages that are kept for a group that does not answer, when nobody waits for them any more. This
/// suffices for the messages of one moment: each client that is refused sends its next one. Unit: bytes.
const KEPT_BYTES_MAX: usize = 1024 * 1024;

/// The largest chunk with its messages. It has to fit into one message between nodes, with what is wrapped around it on
/// the way to the leader and from there to the followers. Unit: bytes.
const SUBMISSION_BYTES_MAX: usize = MESSAGE_BYTES_MAX - 4 * 1024 * 1024;

/// How a chunk names the queues of its messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    /// With each run, which every version can read.
    Plain,
    /// In [target sets](proto::chunk::encode_with_target_sets).
    TargetSets,
}

impl Encoding {
    fn encode(self, chunk: &Chunk) -> Bytes {
        match self {
            Encoding::Plain => proto::chunk::encode(chunk),
            Encoding::TargetSets => proto::chunk::encode_with_target_sets(chunk),
        }
    }
}

/// This node's client of one group: it numbers chunks, sends them to the leader, and repeats what is unanswered.
pub struct GroupClient {
    group: GroupId,
    node: NodeId,
    route: Arc<dyn Route>,
    sessions: Arc<dyn Sessions>,
    inner: Mutex<Inner>,
    /// Wakes the router.
    wake: Arc<Notify>,
    holders: Option<epoch::FindHolders>,
}

struct Inner {
    boot: u64,
    next_seq: u64,
    base_seq: u64,
    in_flight: VecDeque<Option<Pending>>,
    leader: Option<(NodeId, u64)>,
    gap_resent: u64,
    /// Ticks since the last answer, while something is unanswered.
    silent_ticks: u32,
    /// Whether those who wait were told that the group does not answer.
    is_given_up: bool,
    /// The next number at the time of the last tick: whatever was submitted before has a smaller one.
    seq_at_tick: u64,
    /// Bytes of messages that are kept though nobody waits for them.
    kept_bytes: usize,
    /// Bytes of all messages in flight.
    unanswered_bytes: usize,
    held: admission::Held,
    /// The first number that was not sent, while the link to the leader is down.
    unsent_from: Option<u64>,
    epoch: epoch::Epoch,
    silence: Option<silence::Silence>,
    /// Set when the group has fenced this node, with the requests to end sessions that were dropped then.
    unclosed: Option<Vec<Request>>,
}

/// A chunk that will never be answered, because the memory that its queues lived in is gone.
#[derive(Debug)]
pub(crate) struct Orphan {
    pub session: SessionId,
    pub token: u64,
    pub chunk: Bytes,
    /// Whether it may have been applied.
    pub was_sent: bool,
}

struct Pending {
    origin: Origin,
    chunk: Bytes,
    blob: Blob,
    /// The encoding of the chunk, if it purges or deletes a replicated queue.
    destructive: Option<Encoding>,
    /// The queues of its withdrawn commands, each with the place of that command.
    withdrawn: Vec<(usize, QueueId)>,
}

impl Pending {
    /// Replaces its purges and deletions by commands that change nothing. If a log has the chunk already, this copy is skipped.
    fn withdraw(&mut self) {
        let Some(encoding) = self.destructive.take() else { return };
        let mut chunk = proto::chunk::decode(self.chunk.clone()).expect("this node has encoded the chunk");
        for (place, command) in chunk.commands.iter_mut().enumerate() {
            if let Some(queue) = destroyed_by(command) {
                *command = Command::Inspect { queue };
                self.withdrawn.push((place, queue));
            }
        }
        self.chunk = encoding.encode(&chunk);
    }

    /// Reports the purges that were withdrawn too late.
    fn tell_late_purges(&self, sessions: &dyn Sessions, replies: &ChunkReplies) {
        let ChunkReplies::Applied(answers) = replies else { return };
        for (place, queue) in &self.withdrawn {
            if let Some(Answer::Reply(Reply::Purged { messages })) = answers.get(*place) {
                sessions.purged_late(*queue, *messages);
            }
        }
    }
}

/// Returns the queue that a command purges or deletes.
fn destroyed_by(command: &Command) -> Option<QueueId> {
    let (Command::Purge { queue } | Command::DeleteQueue { queue, .. }) = command else { return None };
    Some(*queue)
}

impl std::fmt::Debug for GroupClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("GroupClient").field("group", &self.group).finish_non_exhaustive()
    }
}

impl GroupClient {
    pub(crate) fn new(
        group: GroupId,
        node: NodeId,
        boot: u64,
        route: Arc<dyn Route>,
        sessions: Arc<dyn Sessions>,
    ) -> Self {
        let leader = group.local_node().map(|owner| (owner, 0));
        let inner = Inner {
            boot,
            next_seq: 1,
            base_seq: 1,
            in_flight: VecDeque::new(),
            leader,
            gap_resent: 0,
            silent_ticks: 0,
            is_given_up: false,
            seq_at_tick: 1,
            kept_bytes: 0,
            unanswered_bytes: 0,
            held: admission::Held::default(),
            unsent_from: None,
            epoch: epoch::Epoch::default(),
            silence: None,
            unclosed: None,
        };
        GroupClient { group, node, route, sessions, inner: Mutex::new(inner), wake: Arc::default(), holders: None }
    }

    /// Sends commands to the group. The session gets an answer with its token in any case.
    pub(crate) fn submit(
        &self,
        encoding: Encoding,
        session: SessionId,
        token: u64,
        commands: Vec<Command>,
        blob: Blob,
    ) {
        let request = Request { blob, ..Request::new(self.group, session, commands) };
        Waiter::fail_all(self.send(encoding, request.with_token(token)), &*self.sessions);
    }

    /// Sends a request to the group. If it is refused, returns its waiter, which the caller has to tell.
    #[must_use]
    pub(crate) fn send(&self, encoding: Encoding, request: Request) -> Option<Waiter> {
        let mut inner = self.inner.lock();
        let is_full = inner.is_given_up && inner.kept_bytes >= KEPT_BYTES_MAX;
        if is_full && request.blob.slot_count() > 0 && request.origin.closes.is_empty() {
            // More would fill the memory. Commands alone are small, and some must not be lost: that a session is over.
            return request.origin.waiter;
        }
        if self.must_hold(&inner, &request) {
            inner.held.push(encoding, request);
            return None;
        }
        self.number_and_send(&mut inner, encoding, request)
    }

    fn number_and_send(&self, inner: &mut Inner, encoding: Encoding, request: Request) -> Option<Waiter> {
        match (self.enqueue(inner, encoding, request), inner.leader) {
            (Ok(submission), Some((leader, _))) => self.route.submit(leader, self.group, submission),
            (Ok(_), None) => {}
            (Err(Origin { session, waiter, .. }), _) => {
                tracing::warn!(group_id = %self.group, %session, bytes_max = SUBMISSION_BYTES_MAX, "refused a request that is too large to replicate");
                return waiter;
            }
        }
        None
    }

    /// Numbers a chunk and keeps it. Refuses one that no link would carry: with a number it would be sent again and again, and
    /// hold up all later chunks of this node.
    fn enqueue(&self, inner: &mut Inner, encoding: Encoding, request: Request) -> Result<Submission, Origin> {
        let deferrable_in = request.deferrable_in();
        let Request { mut origin, commands, blob } = request;
        origin.may_wait = !deferrable_in.is_empty();
        origin.has_delays = commands.iter().any(Command::has_delays);
        // A node deletes the queues in a silent node's memory by commands that have to wait for its return.
        let destroys = self.group.local_node().is_none() && commands.iter().any(|it| destroyed_by(it).is_some());
        let (producer, seq) = (Producer { node: self.node, boot: inner.boot }, inner.next_seq);
        let chunk = Chunk {
            producer,
            seq,
            session: origin.session,
            commands,
            slots: blob.slot_count(),
            epoch: inner.epoch.current,
        };
        let chunk = encoding.encode(&chunk);
        if chunk.len() + blob.as_bytes().len() > SUBMISSION_BYTES_MAX {
            return Err(origin);
        }
        inner.next_seq += 1;
        inner.unanswered_bytes += blob.as_bytes().len();
        if origin.waiter.is_none() {
            inner.kept_bytes += blob.as_bytes().len();
        }
        let submission =
            Submission { chunk: chunk.clone(), blob: blob.clone(), deferrable_in, has_delays: origin.has_delays };
        let destructive = destroys.then_some(encoding);
        inner.in_flight.push_back(Some(Pending { origin, chunk, blob, destructive, withdrawn: Vec::new() }));
        Ok(submission)
    }

    /// Notes that a node leads the group, and sends it everything that is unanswered. A leader of an older term is
    /// ignored.
    pub(crate) fn leader(&self, node: NodeId, term: u64) {
        let mut inner = self.inner.lock();
        if inner.leader.is_some_and(|(_, known)| known > term) {
            return;
        }
        // One that cannot reach a majority says so again and again, in the same term.
        if inner.leader.replace((node, term)) != Some((node, term)) {
            inner.is_given_up = false;
            inner.silent_ticks = inner.silent_ticks.min(TICKS_MAX - TICKS_OF_GRACE);
        }
        inner.gap_resent = 0;
        if inner.in_flight.is_empty() && inner.next_seq > 1 {
            // Idle consumers hear nothing when the group has given this node up meanwhile: an empty chunk asks.
            let nobody = SessionId { node: self.node, serial: 0 };
            self.enqueue(&mut inner, Encoding::Plain, Request::new(self.group, nobody, Vec::new()).with_token(0)).ok();
        }
        self.resend(&inner);
    }

    /// Returns the leader that this node knows of.
    pub fn known_leader(&self) -> Option<NodeId> {
        self.inner.lock().leader.map(|(node, _)| node)
    }

    /// Returns the term in which that leader leads.
    pub fn known_leader_term(&self) -> Option<u64> {
        self.inner.lock().leader.map(|(_, term)| term)
    }

    /// Sends everything that is unanswered again, if the link that came back is the one to the leader.
    pub(crate) fn link_up(&self, node: NodeId) {
        let mut inner = self.inner.lock();
        if inner.leader.is_some_and(|(leader, _)| leader == node) {
            inner.unsent_from = None;
            self.resend(&inner);
        }
    }

    /// Returns whether anything is unanswered.
    pub fn is_waiting(&self) -> bool {
        !self.inner.lock().in_flight.is_empty()
    }

    /// Returns whether anything is unanswered beside acks that may wait.
    pub(crate) fn has_more_than_acks(&self) -> bool {
        self.inner.lock().in_flight.iter().flatten().any(|pending| !pending.origin.may_wait)
    }

    /// Notes that the link to the owner of a memory group is down: no other node could answer, and what is submitted
    /// now is not sent.
    pub(crate) fn link_down(&self) {
        let mut inner = self.inner.lock();
        if inner.unsent_from.is_none() {
            inner.unsent_from = Some(inner.next_seq);
            // The grace period begins now. At its end the queues are lost, which is no error for their publishers.
            inner.silent_ticks = 0;
        }
    }

    /// Removes and returns the chunks that are unanswered, because the memory that held the group is gone. Numbering
    /// begins anew, in a new incarnation.
    pub(crate) fn take_orphans(&self, boot: u64) -> Vec<Orphan> {
        let mut inner = self.inner.lock();
        let unsent_from = inner.unsent_from.unwrap_or(u64::MAX);
        let numbered = (inner.base_seq..).zip(std::mem::take(&mut inner.in_flight));
        let orphans = numbered.filter_map(|(seq, pending)| {
            let Pending { origin, chunk, .. } = pending?;
            // Only sessions submit to a memory group.
            let Waiter::Session { session, token, .. } = origin.waiter? else { return None };
            Some(Orphan { session, token, chunk, was_sent: seq < unsent_from })
        });
        let orphans = orphans.collect();
        let boot = boot.max(inner.boot + 1);
        inner.restart(boot);
        inner.unsent_from = inner.unsent_from.map(|_| 1);
        orphans
    }

    /// Tells those who wait when the group has answered nothing for too long. To be called each second. Those who came
    /// since the last call are told with the next one at the earliest: the group may be back by then.
    pub(crate) fn tick(&self) {
        let (told, is_news) = {
            let mut inner = self.inner.lock();
            let next_seq = inner.next_seq;
            let came_before = std::mem::replace(&mut inner.seq_at_tick, next_seq);
            if inner.in_flight.is_empty() {
                inner.silent_ticks = 0;
                return;
            }
            inner.silent_ticks = inner.silent_ticks.saturating_add(1);
            if inner.silent_ticks <= TICKS_MAX {
                let refused = self.admit(&mut inner);
                drop(inner);
                return Waiter::fail_all(refused, &*self.sessions);
            }
            let was_given_up = inner.is_given_up;
            (inner.give_up(came_before), !was_given_up)
        };
        if is_news {
            tracing::warn!(group_id = %self.group, chunks = told.len(), "group does not answer, requests to it fail until it does");
        }
        Waiter::fail_all(told, &*self.sessions);
    }

    pub(crate) fn answered(&self, answers: Vec<Answered>) {
        let mut done = Vec::with_capacity(answers.len());
        let mut fenced = None;
        let refused = {
            let mut inner = self.inner.lock();
            for answer in answers {
                if answer.boot != inner.boot {
                    continue;
                }
                // A node that cannot learn the epoch makes no progress, so its requests time out.
                if !matches!(answer.result, AnswerResult::Outdated { .. }) {
                    inner.silent_ticks = 0;
                    inner.is_given_up = false;
                }
                match answer.result {
                    AnswerResult::Outdated { expected, epoch } => inner.epoch.refused(expected, epoch),
                    AnswerResult::Applied(replies) => {
                        done.extend(inner.take(answer.seq).map(|p| (p, ChunkReplies::Applied(replies))));
                    }
                    AnswerResult::Duplicate => {
                        done.extend(inner.take(answer.seq).map(|p| (p, ChunkReplies::AppliedUnanswered)));
                    }
                    // An earlier leader's word on a chunk that was answered since.
                    AnswerResult::Gap { .. } if answer.seq < inner.base_seq => {}
                    AnswerResult::Gap { expected } if expected >= inner.base_seq => {
                        if inner.gap_resent != expected {
                            inner.gap_resent = expected;
                            self.resend(&inner);
                        }
                    }
                    AnswerResult::Gap { .. } | AnswerResult::Fenced => {
                        let boot = inner.boot + 1;
                        let dropped = inner.restart(boot);
                        inner.note_unclosed(&dropped);
                        fenced = Some(dropped);
                    }
                }
            }
            if inner.epoch.is_ending || fenced.is_some() {
                self.wake.notify_one();
            }
            self.admit(&mut inner)
        };
        for (pending, replies) in done {
            pending.tell_late_purges(&*self.sessions, &replies);
            if let Some(waiter) = pending.origin.waiter {
                waiter.answer(&*self.sessions, replies);
            }
        }
        Waiter::fail_all(refused, &*self.sessions);
        if let Some(fenced) = fenced {
            tracing::warn!(group_id = %self.group, chunks = fenced.len(), "the group considered this node down and ended its sessions");
            let holders = self.holders.as_ref().and_then(|find| find(self.group));
            let senders: Vec<_> =
                fenced.iter().map(|pending| (pending.origin.session, pending.origin.address)).collect();
            Waiter::fail_all(fenced.into_iter().filter_map(|pending| pending.origin.waiter), &*self.sessions);
            match holders {
                Some(holders) => self.end_sessions(holders.into_iter().chain(senders)),
                None => self.sessions.sessions_lost(self.group),
            }
        }
    }

    fn resend(&self, inner: &Inner) {
        let Some((leader, _)) = inner.leader else { return };
        for pending in inner.in_flight.iter().flatten() {
            let submission = Submission::new(pending.chunk.clone(), pending.blob.clone());
            self.route.submit(leader, self.group, Submission { has_delays: pending.origin.has_delays, ..submission });
        }
    }
}

impl Inner {
    fn take(&mut self, seq: u64) -> Option<Pending> {
        let at = usize::try_from(seq.checked_sub(self.base_seq)?).ok()?;
        let pending = self.in_flight.get_mut(at)?.take();
        self.unanswered_bytes -= pending.as_ref().map_or(0, |pending| pending.blob.as_bytes().len());
        if let Some(pending) = pending.as_ref().filter(|pending| pending.origin.waiter.is_none()) {
            self.kept_bytes -= pending.blob.as_bytes().len();
        }
        while let Some(None) = self.in_flight.front() {
            self.in_flight.pop_front();
            self.base_seq += 1;
        }
        pending
    }

    /// Stops waiting for the answers to chunks with smaller numbers than `before`, and returns who waited for them. The
    /// chunks are kept: they may still be applied.
    fn give_up(&mut self, before: u64) -> Vec<Waiter> {
        self.is_given_up = true;
        let count = usize::try_from(before.saturating_sub(self.base_seq)).unwrap_or(usize::MAX);
        let told = self.in_flight.iter_mut().take(count).flatten().filter_map(|pending| {
            let waiter = pending.origin.waiter.take()?;
            self.kept_bytes += pending.blob.as_bytes().len();
            pending.withdraw();
            Some(waiter)
        });
        told.collect()
    }

    /// Starts a new incarnation. Returns what the old one had not answered.
    fn restart(&mut self, boot: u64) -> Vec<Pending> {
        self.boot = boot;
        self.epoch.refused_from = None;
        self.next_seq = 1;
        self.base_seq = 1;
        self.gap_resent = 0;
        self.silent_ticks = 0;
        self.is_given_up = false;
        self.seq_at_tick = 1;
        self.kept_bytes = 0;
        self.unanswered_bytes = 0;
        let held = self.held.take_all().map(|Request { origin, blob, .. }| Pending {
            origin,
            chunk: Bytes::new(),
            blob,
            destructive: None,
            withdrawn: Vec::new(),
        });
        std::mem::take(&mut self.in_flight).into_iter().flatten().chain(held).collect()
    }
}

#[cfg(test)]
mod tests;
