//! The replica as a voter: which leader it has heard, and whose requests for votes it grants.
//!
//! openraft decides on terms and logs, and writes the vote. The leader's lease and pre-votes are handled here, because
//! openraft cannot answer while it waits for the disk, and because its lease has a fixed length.

use std::time::Duration;

use openraft::{
    errors::Fatal,
    raft::{VoteRequest, VoteResponse},
};
use parking_lot::Mutex;
use tokio::{sync::MutexGuard, time::Instant};

use super::Group;
use crate::{
    machine::Machine,
    raft_types::{C, Vote},
};

/// What a replica knows of its leader and of its own votes.
#[derive(Debug, Default)]
pub(super) struct Voter {
    /// Held from the check of the lease until openraft has taken the vote. Requests of leaders wait meanwhile. So a replica that
    /// answers a leader has either voted before, or refuses to vote for the length of the lease; reads without a log entry
    /// rely on that.
    pub(super) ballot: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// openraft's vote after the last request for one. It may not have reached the log store yet.
    vote: Option<Vote>,
    /// The last leader that was heard, and when.
    heard: Option<(Vote, Instant)>,
    /// A leader that has offered its leadership to another node, which ends its lease.
    resigned: Option<Vote>,
}

/// The last request of the current leader.
#[derive(Clone, Copy, Debug)]
pub(super) struct Contact {
    pub(super) leader: Vote,
    pub(super) at: Instant,
    pub(super) has_resigned: bool,
}

impl Voter {
    /// Notes that a leader has offered its leadership to another node.
    pub(super) fn resigned(&self, leader: Vote) {
        self.state.lock().resigned = Some(leader);
    }
}

impl<M: Machine> Group<M> {
    /// Returns the replica's latest vote, which may not be durable yet.
    pub(super) fn current_vote(&self) -> Vote {
        let (saved, taken) = (self.log.vote(), self.voter.state.lock().vote);
        (if taken > saved { taken } else { saved }).unwrap_or_else(|| Vote::new(0, 0))
    }

    /// Notes a request of a leader, which renews its lease. Returns `false` if the replica has voted for a later one.
    pub(super) async fn hear(&self, leader: Vote) -> bool {
        let _ballot = self.voter.ballot.lock().await;
        let mut is_current = leader >= self.current_vote();
        let mut state = self.voter.state.lock();
        is_current &= state.heard.is_none_or(|(last, _)| leader >= last);
        if is_current {
            state.heard = Some((leader, Instant::now()));
        }
        is_current
    }

    /// Returns when the leader was last heard; `None` if none was, or the replica has voted for another node since.
    pub(super) fn contact(&self) -> Option<Contact> {
        let vote = self.current_vote();
        let state = self.voter.state.lock();
        let (leader, at) = state.heard.filter(|(leader, _)| *leader >= vote)?;
        Some(Contact { leader, at, has_resigned: state.resigned == Some(leader) })
    }

    /// Returns whether a leader's lease keeps this replica from voting.
    pub(super) fn is_leased(&self) -> bool {
        let is_valid = |contact: Contact| !contact.has_resigned && contact.at.elapsed() < self.timers.election_max;
        self.contact().is_some_and(is_valid) || self.has_quorum()
    }

    /// Returns how long a majority of the voters needs to answer a request that it has to sync.
    pub(super) fn vote_delay(&self) -> Duration {
        let voters = self.voters();
        self.health.sync_of_majority(self.node, &voters) + self.health.round_trip_to_majority(self.node, &voters)
    }

    /// Returns whether the replica takes part in an election that can still succeed: its vote is being written, or those of
    /// the other voters may be.
    pub(super) fn is_electing(&self) -> bool {
        let write = self.log.vote_write().filter(|write| !write.vote.committed);
        write.is_some_and(|write| write.finished_at.is_none_or(|at| at.elapsed() < self.vote_delay()))
    }

    /// Answers whether this replica would vote for a candidate (Raft dissertation, §9.6). While it takes part in an election
    /// it would not, so a slow election is not overtaken by the next one.
    pub(super) fn answer_pre_vote(&self, request: &VoteRequest<C>) -> VoteResponse<C> {
        let (vote, last) = (self.current_vote(), self.log.last_log_id());
        let is_eligible = request.vote >= vote && request.last_log_id >= last;
        VoteResponse::new(vote, last, is_eligible && !self.is_leased() && !self.is_electing())
    }

    /// Answers a request for a vote, once the vote is durable.
    pub(super) async fn answer_vote(&self, request: VoteRequest<C>, is_transfer: bool) -> Option<VoteResponse<C>> {
        let ballot = self.voter.ballot.lock().await;
        if !is_transfer && self.is_leased() {
            return Some(VoteResponse::new(self.current_vote(), self.log.last_log_id(), false));
        }
        let answer = self.raft.vote(self.exempt_from_lease(request).await.ok()?);
        // `join` polls in order, so openraft gets the request before it is asked for its vote.
        futures_util::future::join(answer, self.release(ballot)).await.0.ok()
    }

    /// Makes openraft skip its own check of the lease, as it does for a transfer by the leader that it follows. If it follows
    /// another one by the time of the request, that lease has just begun, and it rightly refuses.
    pub(super) async fn exempt_from_lease(&self, request: VoteRequest<C>) -> Result<VoteRequest<C>, Fatal<C>> {
        let followed = self.raft.with_raft_state(|state| *state.vote_ref()).await?;
        Ok(VoteRequest { leadership_transfer_from: Some(followed), ..request })
    }

    /// Waits until openraft has handled what was sent to it, notes its vote, and lets requests of leaders pass again.
    pub(super) async fn release(&self, ballot: MutexGuard<'_, ()>) -> Result<(), Fatal<C>> {
        let vote = self.raft.with_raft_state(|state| *state.vote_ref()).await?;
        self.voter.state.lock().vote = Some(vote);
        drop(ballot);
        Ok(())
    }
}
