//! Sends a group's requests for votes and pre-votes, for openraft and for the replica's own election timer.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use openraft::raft::{VoteRequest, VoteResponse};
use proto::generated::peer::{self as p, message::Kind};
use tokio::{sync::oneshot, time::Instant};
use types::{GroupId, NodeId};

use super::Asked;
use crate::{
    peers::{Peers, health::Health, link::LinkKind, wire},
    raft_types::C,
};

/// Asks the other voters of one group for their votes.
#[derive(Debug)]
pub(crate) struct VoteClient {
    group: GroupId,
    peers: Arc<Peers>,
    asked: Arc<Asked>,
    health: Arc<Health>,
    /// The term in which this node takes the place of a leader that has resigned or whose process has ended.
    successor_term: AtomicU64,
}

/// Forgets a request when nobody waits for its answer any more.
struct Pending<'a>(&'a Asked, u64);

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        self.0.votes.lock().remove(&self.1);
    }
}

impl VoteClient {
    pub(crate) fn new(group: GroupId, peers: Arc<Peers>, asked: Arc<Asked>, health: Arc<Health>) -> Self {
        VoteClient { group, peers, asked, health, successor_term: AtomicU64::new(0) }
    }

    /// Marks the requests for votes in this term as a transfer of leadership, which voters grant within the old leader's lease.
    pub(crate) fn succeed_in(&self, term: u64) {
        self.successor_term.store(term, Ordering::SeqCst);
    }

    /// Asks a voter; `None` when it cannot be reached, or does not answer within `timeout`.
    pub(crate) async fn ask(
        &self,
        voter: NodeId,
        request: &VoteRequest<C>,
        pre_vote: bool,
        timeout: Duration,
    ) -> Option<VoteResponse<C>> {
        let pending = Pending(&self.asked, self.asked.number());
        let (sender, answer) = oneshot::channel();
        self.asked.votes.lock().insert(pending.1, (voter, sender));
        let since = Instant::now();
        if !self.send(voter, pending.1, request, pre_vote) {
            return None;
        }
        let reply = tokio::time::timeout(timeout, answer).await.ok()?.ok().filter(|reply| !reply.failed)?;
        if pre_vote {
            self.health.delays.note_round_trip(voter, since.elapsed());
        }
        let vote = wire::vote_from(reply.vote).ok()?;
        Some(VoteResponse::new(vote, reply.last.map(wire::log_id_from), reply.granted))
    }

    /// Asks a voter for its vote and ignores the answer.
    pub(crate) fn announce(&self, voter: NodeId, request: &VoteRequest<C>) {
        self.send(voter, self.asked.number(), request, false);
    }

    fn send(&self, voter: NodeId, seq: u64, request: &VoteRequest<C>, pre_vote: bool) -> bool {
        let is_successor = !pre_vote && request.vote.leader_id.term == self.successor_term.load(Ordering::SeqCst);
        let message = p::VoteRequest {
            group: self.group.0,
            seq,
            vote: Some(wire::vote(&request.vote)),
            last: request.last_log_id.as_ref().map(wire::log_id),
            leadership_transfer: request.leadership_transfer_from.is_some() || is_successor,
            pre_vote,
        };
        let outbox = self.peers.outbox(voter, LinkKind::Control);
        outbox.is_some_and(|outbox| outbox.push(wire::message(Kind::Vote(message))))
    }
}
