//! Sends this node's commands to one group: knows where the leader is, and keeps what it has not answered yet.
//!
//! Chunks are numbered within an incarnation of the node, and kept in order until they are answered. When a leader
//! announces itself, or a link to it comes back, they are all sent again; the queue machine skips those that it has
//! applied (ADR 0014).
//!
//! Nobody waits for ever. A group that has answered nothing for a while has no majority that this node could reach, and
//! those who wait are told that the outcome is unknown. The chunks are kept, since later ones depend on them. When they
//! take up too many bytes, new messages are refused at once until the group answers again ([`GroupClient::tick`]).

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;
use queue::{Chunk, Command, Producer};
use types::{Blob, GroupId, NodeId, SessionId};

use crate::{
    api::{ChunkReplies, Sessions},
    peers::{
        MESSAGE_BYTES_MAX,
        answers::{AnswerResult, Answered},
    },
    raft::batcher::{Route, Submission},
};

/// How often [`GroupClient::tick`] is called. Unit: milliseconds.
pub(crate) const TICK_MS: u64 = 1000;
/// Ticks without any answer after which those who wait are told: 15 s. That is longer than any failover takes, and than
/// the 10 s for which a disk may stall.
const TICKS_MAX: u32 = 15;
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

pub(crate) struct GroupClient {
    group: GroupId,
    node: NodeId,
    route: Arc<dyn Route>,
    sessions: Arc<dyn Sessions>,
    inner: Mutex<Inner>,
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
    /// The first number that was not sent, while the link to the leader is down.
    unsent_from: Option<u64>,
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
    session: SessionId,
    token: u64,
    /// Whether the session still waits for the answer.
    is_awaited: bool,
    chunk: Bytes,
    blob: Blob,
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
            unsent_from: None,
        };
        GroupClient { group, node, route, sessions, inner: Mutex::new(inner) }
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
        let mut inner = self.inner.lock();
        if inner.is_given_up && inner.kept_bytes >= KEPT_BYTES_MAX && blob.slot_count() > 0 {
            // More would fill the memory. Commands alone are small, and some must not be lost: that a session is over.
            drop(inner);
            self.sessions.replied(session, self.group, token, ChunkReplies::Unavailable);
            return;
        }
        let Some(submission) = self.enqueue(&mut inner, encoding, (session, token), commands, blob) else {
            drop(inner);
            tracing::warn!(group_id = %self.group, %session, bytes_max = SUBMISSION_BYTES_MAX, "refused a request that is too large to replicate");
            self.sessions.replied(session, self.group, token, ChunkReplies::Unavailable);
            return;
        };
        if let Some((leader, _)) = inner.leader {
            self.route.submit(leader, self.group, submission);
        }
    }

    /// Numbers a chunk and keeps it. Returns `None` for one that no link would carry: with a number it would be sent again
    /// and again, and hold up all later chunks of this node.
    fn enqueue(
        &self,
        inner: &mut Inner,
        encoding: Encoding,
        (session, token): (SessionId, u64),
        commands: Vec<Command>,
        blob: Blob,
    ) -> Option<Submission> {
        let seq = inner.next_seq;
        let producer = Producer { node: self.node, boot: inner.boot };
        let chunk = Chunk { producer, seq, session, commands, slots: blob.slot_count() };
        let chunk = match encoding {
            Encoding::Plain => proto::chunk::encode(&chunk),
            Encoding::TargetSets => proto::chunk::encode_with_target_sets(&chunk),
        };
        if chunk.len() + blob.as_bytes().len() > SUBMISSION_BYTES_MAX {
            return None;
        }
        inner.next_seq += 1;
        let submission = Submission { chunk: chunk.clone(), blob: blob.clone() };
        inner.in_flight.push_back(Some(Pending { session, token, is_awaited: true, chunk, blob }));
        Some(submission)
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
            self.enqueue(&mut inner, Encoding::Plain, (nobody, 0), Vec::new(), Blob::default());
        }
        self.resend(&inner);
    }

    /// Returns the leader that this node knows of.
    pub(crate) fn known_leader(&self) -> Option<NodeId> {
        self.inner.lock().leader.map(|(node, _)| node)
    }

    /// Returns the term in which that leader leads.
    pub(crate) fn known_leader_term(&self) -> Option<u64> {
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
    pub(crate) fn is_waiting(&self) -> bool {
        !self.inner.lock().in_flight.is_empty()
    }

    /// Notes that the link to the owner of a memory group is down: no other node could answer, and what is submitted
    /// now is not sent.
    pub(crate) fn link_down(&self) {
        let mut inner = self.inner.lock();
        inner.unsent_from = inner.unsent_from.or(Some(inner.next_seq));
    }

    /// Removes and returns the chunks that are unanswered, because the memory that held the group is gone. Numbering
    /// begins anew, in a new incarnation.
    pub(crate) fn take_orphans(&self, boot: u64) -> Vec<Orphan> {
        let mut inner = self.inner.lock();
        let unsent_from = inner.unsent_from.unwrap_or(u64::MAX);
        let numbered = (inner.base_seq..).zip(std::mem::take(&mut inner.in_flight));
        let awaited = numbered.filter_map(|(seq, pending)| Some((seq, pending.filter(|pending| pending.is_awaited)?)));
        let orphans = awaited.map(|(seq, Pending { session, token, chunk, .. })| Orphan {
            session,
            token,
            chunk,
            was_sent: seq < unsent_from,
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
                return;
            }
            let was_given_up = inner.is_given_up;
            (inner.give_up(came_before), !was_given_up)
        };
        if is_news {
            tracing::warn!(group_id = %self.group, chunks = told.len(), "group does not answer, requests to it fail until it does");
        }
        for (session, token) in told {
            self.sessions.replied(session, self.group, token, ChunkReplies::Unavailable);
        }
    }

    pub(crate) fn answered(&self, answers: Vec<Answered>) {
        let mut done = Vec::with_capacity(answers.len());
        let mut fenced = None;
        {
            let mut inner = self.inner.lock();
            for answer in answers {
                if answer.boot != inner.boot {
                    continue;
                }
                inner.silent_ticks = 0;
                inner.is_given_up = false;
                match answer.result {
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
                        fenced = Some(inner.restart(boot));
                    }
                }
            }
        }
        for (pending, replies) in done.into_iter().filter(|(pending, _)| pending.is_awaited) {
            self.sessions.replied(pending.session, self.group, pending.token, replies);
        }
        if let Some(fenced) = fenced {
            tracing::warn!(group_id = %self.group, chunks = fenced.len(), "the group considered this node down and ended its sessions");
            self.unavailable(fenced);
            self.sessions.sessions_lost(self.group);
        }
    }

    fn unavailable(&self, pending: Vec<Pending>) {
        for pending in pending.into_iter().filter(|pending| pending.is_awaited) {
            self.sessions.replied(pending.session, self.group, pending.token, ChunkReplies::Unavailable);
        }
    }

    fn resend(&self, inner: &Inner) {
        let Some((leader, _)) = inner.leader else { return };
        for pending in inner.in_flight.iter().flatten() {
            let submission = Submission { chunk: pending.chunk.clone(), blob: pending.blob.clone() };
            self.route.submit(leader, self.group, submission);
        }
    }
}

impl Inner {
    fn take(&mut self, seq: u64) -> Option<Pending> {
        let at = usize::try_from(seq.checked_sub(self.base_seq)?).ok()?;
        let pending = self.in_flight.get_mut(at)?.take();
        if let Some(pending) = pending.as_ref().filter(|pending| !pending.is_awaited) {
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
    fn give_up(&mut self, before: u64) -> Vec<(SessionId, u64)> {
        self.is_given_up = true;
        let count = usize::try_from(before.saturating_sub(self.base_seq)).unwrap_or(usize::MAX);
        let waiting = self.in_flight.iter_mut().take(count).flatten().filter(|pending| pending.is_awaited);
        let told = waiting.map(|pending| {
            pending.is_awaited = false;
            self.kept_bytes += pending.blob.as_bytes().len();
            (pending.session, pending.token)
        });
        told.collect()
    }

    /// Starts a new incarnation. Returns what the old one had not answered.
    fn restart(&mut self, boot: u64) -> Vec<Pending> {
        self.boot = boot;
        self.next_seq = 1;
        self.base_seq = 1;
        self.gap_resent = 0;
        self.silent_ticks = 0;
        self.is_given_up = false;
        self.seq_at_tick = 1;
        self.kept_bytes = 0;
        std::mem::take(&mut self.in_flight).into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests;
