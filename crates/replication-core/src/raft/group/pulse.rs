//! Sends a leader's heartbeats, together with those of the node's other groups, and runs the replica's election timer.
//!
//! openraft's own ticks are off: its timeouts are fixed when a group starts, while these follow the measured delays.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use openraft::{Instant as _, async_runtime::WatchReceiver, errors::Fatal};

use super::Group;
use crate::{machine::Machine, peers::delays, raft_types::C, rounds::Rounds};

/// A quiet group sends one of this many heartbeats. Timers in which that is as long as an election timeout are refused.
pub(super) const QUIET_BEATS: u32 = 2;
/// A group is not quiet when no majority has answered for this many heartbeats.
const MISSED_BEATS: u32 = QUIET_BEATS + 1;

impl<M: Machine> Group<M> {
    /// Runs until the replica ends.
    pub(super) async fn pulse(self: Arc<Self>, rounds: Rounds) {
        tokio::select! {
            biased;
            () = self.life.triggered() => return,
            _ = self.send_heartbeats(rounds) => {}
            _ = self.run_election_timer(rounds) => {}
            () = self.announce_candidacies() => {}
        }
        // The supervisor reports a replica that has failed.
        self.life.triggered().await;
    }

    async fn send_heartbeats(&self, rounds: Rounds) -> Result<(), Fatal<C>> {
        let heartbeat = self.timers.heartbeat;
        let (mut last, mut is_quiet) = (None, true);
        let mut lateness = Lateness::default();
        loop {
            rounds.next(if is_quiet { heartbeat * QUIET_BEATS } else { heartbeat }).await;
            let Some(unanswered) = self.unanswered_for() else {
                is_quiet = true;
                continue;
            };
            let is_idle = std::mem::replace(&mut last, self.log.last_log_id()) == last;
            is_quiet = is_idle && unanswered < heartbeat * MISSED_BEATS;
            if !is_idle {
                self.follow_distance();
            }
            let overdue = lateness.observe(unanswered, self.overdue(unanswered));
            if overdue.is_some() {
                self.batcher.note_lapse();
            }
            let silence = self.timers.election_max * 2 + self.health.starvation.allowance();
            if !self.is_silent.load(Ordering::Relaxed) && may_send(overdue, silence) {
                self.raft.trigger().heartbeat().await?;
            }
        }
    }

    fn follow_distance(&self) {
        let voters = self.voters();
        let distance =
            delays::of_majority(voters.len(), voters.iter().map(|voter| self.health.delays.distance(*voter)));
        self.batcher.follow_distance(distance, self.health.sync_of_majority(self.node, &voters));
    }

    /// Returns whether this replica leads, and a majority has answered it recently.
    pub(super) fn has_quorum(&self) -> bool {
        self.unanswered_for().is_some_and(|unanswered| self.overdue(unanswered).is_none())
    }

    /// Returns the leader, if this replica has heard it within that time, or is the leader and has been heard by a majority.
    pub fn leader_within(&self, time: Duration) -> Option<types::NodeId> {
        match self.unanswered_for() {
            Some(unanswered) => (unanswered < time).then_some(self.node),
            None => {
                let contact = self.contact().filter(|contact| contact.at.elapsed() < time)?;
                Some(types::NodeId(contact.leader.leader_id.node_id))
            }
        }
    }

    /// Returns the age of the last request that a majority has answered; `None` unless this replica leads.
    fn unanswered_for(&self) -> Option<Duration> {
        if !self.raft.is_leader() {
            return None;
        }
        if self.is_alone(self.node) {
            return Some(Duration::ZERO);
        }
        let answered_at = self.raft.metrics().borrow_watched().last_quorum_acked;
        let since_election = || Some(self.log.vote_write()?.finished_at?.elapsed());
        Some(answered_at.map(|at| at.into_inner().elapsed()).or_else(since_election).unwrap_or_default())
    }

    /// Returns for how long the majority's answer has been overdue. A heartbeat waits for the answer to the one before it,
    /// so an answer can be two round trips late.
    fn overdue(&self, unanswered: Duration) -> Option<Duration> {
        let late = unanswered.checked_sub(self.timers.election_max)?;
        late.checked_sub(self.health.round_trip_to_majority(self.node, &self.voters()) * 2)
    }
}

/// Counts an answer as overdue only from the last heartbeat at which it was not. The round trip to a silent peer is forgotten after
/// a while, which would otherwise backdate the leader's silence and make it too short for an election.
#[derive(Default)]
struct Lateness {
    /// The age of the last answered request at that heartbeat.
    in_time: Duration,
}

impl Lateness {
    fn observe(&mut self, unanswered: Duration, overdue: Option<Duration>) -> Option<Duration> {
        if overdue.is_none() || unanswered < self.in_time {
            self.in_time = unanswered;
        }
        overdue.map(|overdue| overdue.min(unanswered - self.in_time))
    }
}

/// Returns whether a leader sends heartbeats. Once the majority's answer is overdue, it keeps the `silence` that the others
/// need to elect another leader, then tries again for as long, and so on (ADR 0035).
fn may_send(overdue: Option<Duration>, silence: Duration) -> bool {
    overdue.is_none_or(|overdue| overdue.as_nanos() / silence.as_nanos().max(1) % 2 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forgotten_round_trip_does_not_shorten_the_silence() {
        let ms = Duration::from_millis;
        let mut lateness = Lateness::default();
        assert_eq!(lateness.observe(ms(2950), None), None);
        assert_eq!(lateness.observe(ms(3000), Some(ms(2500))), Some(ms(50)));
        assert_eq!(lateness.observe(ms(6500), Some(ms(6000))), Some(ms(3550)));
        assert_eq!(lateness.observe(ms(480), None), None);
        assert_eq!(lateness.observe(ms(530), Some(ms(30))), Some(ms(30)));
    }

    #[test]
    fn a_leader_without_answers_alternates_between_silence_and_heartbeats() {
        let sends = |ms: Option<u64>| may_send(ms.map(Duration::from_millis), Duration::from_secs(1));
        let overdue = [None, Some(0), Some(999), Some(1000), Some(1999), Some(2000)];
        assert_eq!(overdue.map(sends), [true, false, false, true, true, false]);
    }
}
