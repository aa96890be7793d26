//! The replica as a candidate: when it stands for election, and the pre-vote before that.
//!
//! The time after which a silent leader is replaced does not depend on disks, since heartbeats do not wait for them. The time
//! that an election is given does: it begins when this replica's vote is durable, is extended by the sync and round-trip times
//! of a majority, and doubles when elections keep failing. A vote that arrives late still counts.

use std::{collections::BTreeSet, sync::atomic::Ordering, time::Duration};

use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};
use openraft::{
    async_runtime::WatchReceiver,
    errors::Fatal,
    raft::{VoteRequest, VoteResponse},
};
use tokio::time::Instant;
use types::NodeId;

use super::{Group, pulse::QUIET_BEATS, restart::NOBODY};
use crate::{
    config::Timers,
    machine::Machine,
    raft_types::{C, Vote},
    rounds::Rounds,
};

/// The election timeout doubles at most this many times.
const DOUBLINGS_MAX: u32 = 3;
/// When a candidate's own vote takes longer than this to write, the voters are asked to write theirs at the same time.
const ANNOUNCE_AFTER: Duration = Duration::from_millis(10);

/// Running peers report their clocks within this time. After it, a group with other voters elects a node that has heard none
/// rather than nobody: the links may work in one direction only.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(30);

/// Why a replica stands for election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// It has heard no leader for the lease and an election timeout.
    Timeout,
    /// The leader's process has ended, or this replica is the leader and its transfer has failed. The lease is ignored.
    LeaderGone,
}

impl<M: Machine> Group<M> {
    /// Stands for election whenever that is due. Ends only when the replica does.
    pub(super) async fn run_election_timer(&self, rounds: Rounds) -> Result<(), Fatal<C>> {
        // A single voter need not wait for anybody.
        let mut tried_at = (!self.is_alone(self.node)).then(Instant::now);
        let (mut elections, mut timeout) = (0, draw_timeout(&self.timers, 0));
        loop {
            let now = Instant::now();
            if self.is_leased() {
                self.is_left_behind.store(false, Ordering::Relaxed);
                if std::mem::take(&mut elections) > 0 {
                    timeout = draw_timeout(&self.timers, 0);
                }
            }
            let due = self.election_due(tried_at, timeout);
            if due.is_some_and(|due| due <= now) {
                tried_at = Some(now);
                let cause = if self.raft.is_leader() { Cause::LeaderGone } else { Cause::Timeout };
                elections += u32::from(self.campaign(cause).await?);
                timeout = draw_timeout(&self.timers, elections);
            } else {
                let round = rounds.after(now, self.timers.heartbeat * QUIET_BEATS);
                tokio::time::sleep_until(due.map_or(round, |due| due.min(round))).await;
            }
        }
    }

    /// Returns when the next election is due; `None` while this replica leads, writes a vote, or may not stand.
    fn election_due(&self, tried_at: Option<Instant>, timeout: Duration) -> Option<Instant> {
        let lease = self.timers.election_max;
        if self.raft.is_leader() {
            // A transfer ends only with an election. The other voters go first, but none of them may be able to stand.
            let (_, offered_at) = self.leadership.offer_in(self.term()).filter(|_| self.may_stand())?;
            return Some(tried_at.unwrap_or(offered_at).max(offered_at + lease + self.vote_delay() * 2) + timeout);
        }
        if !self.may_stand() {
            return None;
        }
        let voted = match self.log.vote_write() {
            Some(write) => Some(write.finished_at? + if write.vote.committed { lease } else { self.vote_delay() }),
            None => None,
        };
        let heard = self.contact().map(|contact| {
            let round_trip = self.health.round_trip(NodeId(contact.leader.leader_id.node_id));
            contact.at + if contact.has_resigned { self.vote_delay() } else { lease + round_trip }
        });
        Some(tried_at.max(voted).max(heard).map_or_else(|| self.opened_at, |since| since + timeout))
    }

    /// Returns whether this replica may stand for election.
    pub(super) fn may_stand(&self) -> bool {
        let is_voter = {
            let metrics = self.raft.metrics();
            let now = metrics.borrow_watched();
            // A voter whose removal is not committed may be needed to commit it.
            let configs = [&now.membership_config, &now.committed_membership_config];
            configs.iter().any(|config| config.membership().voter_ids().any(|voter| voter == self.node.0))
        };
        let is_fit = !self.is_silent.load(Ordering::Relaxed) && self.keeps_promise() && !self.history.is_reverted();
        is_voter && is_fit && self.may_stamp()
    }

    /// Returns whether this node's time is good for stamping entries. A wrong one would expire messages for good. A shard's
    /// leader also puts the switch of the format ahead of its first entry, so the cluster must have made that.
    pub(super) fn may_stamp(&self) -> bool {
        if self.id != types::GroupId::META && self.health.awaits_format.load(Ordering::Relaxed) {
            return false;
        }
        self.health.knows_time() || (self.opened_at.elapsed() > CLOCK_TIMEOUT && !self.is_alone(self.node))
    }

    /// Stands for election if a majority would vote for this replica. Returns whether it did.
    pub(super) async fn campaign(&self, cause: Cause) -> Result<bool, Fatal<C>> {
        let vote = self.current_vote();
        let is_obsolete = || self.current_vote() != vote || (cause == Cause::Timeout && self.is_leased());
        if is_obsolete() {
            return Ok(false);
        }
        let (is_supported, highest) = self.pre_vote(vote, cause).await;
        let ballot = self.voter.ballot.lock().await;
        if is_obsolete() || !self.may_stand() || (!is_supported && highest == vote) {
            return Ok(false);
        }
        if is_supported && !self.raft.is_leader() {
            if cause == Cause::LeaderGone {
                self.votes.succeed_in(vote.leader_id.term + 1);
            }
            self.raft.trigger().elect(false).await?;
        } else {
            // Without the others' term, its pre-votes would be refused for ever. And openraft starts no election at a leader, so
            // that steps down into the next term first. Nobody gets the answer, so no vote is granted.
            let vote = if is_supported {
                Vote::new(vote.leader_id.term + 1, NOBODY)
            } else {
                Vote::new(highest.leader_id.term, highest.leader_id.node_id)
            };
            let request = self.exempt_from_lease(VoteRequest::new(vote, self.log.last_log_id())).await?;
            self.raft.vote(request).now_or_never();
        }
        self.release(ballot).await?;
        Ok(is_supported)
    }

    /// Asks the other voters whether they would vote for this replica in the term after `vote`. Returns whether a majority
    /// would, and the highest vote that anybody has.
    async fn pre_vote(&self, vote: Vote, cause: Cause) -> (bool, Vote) {
        let (configs, voters, last) = (self.voters_by_config(), self.voters(), self.log.last_log_id());
        let request = &VoteRequest {
            vote: Vote::new(vote.leader_id.term + 1, self.node.0),
            last_log_id: last,
            leadership_transfer_from: (cause == Cause::LeaderGone).then_some(vote),
        };
        let timeout = self.timers.election_max + self.health.round_trip_to_majority(self.node, &voters) * 2;
        let ask = |voter: NodeId| async move { (voter, self.votes.ask(voter, request, true, timeout).await) };
        let mut answers: FuturesUnordered<_> =
            voters.into_iter().filter(|voter| *voter != self.node).map(ask).collect();
        // Voters refuse pre-votes within the lease. Those that still follow the leader that is gone will grant the vote itself.
        let would_grant = |answer: &VoteResponse<C>| {
            answer.vote_granted || (cause == Cause::LeaderGone && answer.vote <= vote && answer.last_log_id <= last)
        };
        let (mut supporters, mut highest, mut is_left_behind) = (BTreeSet::from([self.node]), vote, false);
        let is_majority = |supporters: &BTreeSet<NodeId>| {
            configs.iter().all(|voters| voters.intersection(supporters).count() * 2 > voters.len())
        };
        while !is_majority(&supporters) {
            match answers.next().await {
                Some((voter, Some(answer))) if would_grant(&answer) => drop(supporters.insert(voter)),
                Some((_, Some(answer))) => {
                    is_left_behind |= answer.vote.committed && answer.last_log_id > last;
                    if answer.vote.leader_id > highest.leader_id {
                        highest = answer.vote;
                    }
                }
                Some((_, None)) => {}
                None => break,
            }
        }
        self.is_left_behind.store(is_left_behind, Ordering::Relaxed);
        (is_majority(&supporters), highest)
    }

    /// Sends the requests for votes ahead while this replica's vote for itself is slow to write, so that an election takes the
    /// time of one sync instead of two. The answers are ignored: openraft asks again when the vote is durable.
    pub(super) async fn announce_candidacies(&self) {
        let mut writes = self.log.vote_writes();
        loop {
            let write = *writes.borrow_and_update();
            let candidacy = write.filter(|write| write.finished_at.is_none() && !write.vote.committed);
            if let Some(write) = candidacy.filter(|write| write.vote.leader_id.node_id == self.node.0) {
                if tokio::time::timeout(ANNOUNCE_AFTER, writes.changed()).await.is_ok() {
                    continue;
                }
                let request = VoteRequest::new(write.vote, self.log.last_log_id());
                let others = self.voters().into_iter().filter(|voter| *voter != self.node);
                others.for_each(|voter| self.votes.announce(voter, &request));
            }
            // The sender lives as long as the replica.
            writes.changed().await.ok();
        }
    }
}

/// Draws an election timeout, after so many elections in a row without a leader.
fn draw_timeout(timers: &Timers, elections: u32) -> Duration {
    let timeout = rand::random_range(timers.election_min..=timers.election_max);
    timeout * 2_u32.pow(elections.saturating_sub(1).min(DOUBLINGS_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_timeout_doubles_from_the_second_failed_election_on_up_to_a_limit() {
        let second = Duration::from_secs(1);
        let timers = Timers { election_min: second, election_max: second, ..Timers::default() };
        let timeouts = [0, 1, 2, 3, 4, u32::MAX].map(|elections| draw_timeout(&timers, elections).as_secs());
        assert_eq!(timeouts, [1, 1, 2, 4, 8, 8]);
    }
}
