//! When the followers of a group have last heard this node as their leader. While a majority has lately, there is no other leader,
//! and what this one has applied is all that anybody was answered.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::time::Instant;
use types::NodeId;

#[derive(Debug, Default)]
pub(crate) struct Lease {
    /// For each follower, the term and the time of the last request that it has answered: when it was sent, not when it arrived.
    heard: Mutex<BTreeMap<NodeId, (u64, Instant)>>,
    /// The last term in which this node has offered the leadership to another one, which may then lead at any time.
    offered: AtomicU64,
    /// The term and the target of the last offer, and the time of the first in that term.
    heir: Mutex<Option<(u64, NodeId, Instant)>>,
}

impl Lease {
    /// Notes that a follower has accepted what this node sent it at that time as the leader of a term.
    pub(crate) fn heard(&self, node: NodeId, term: u64, sent: Instant) {
        // The answer to an append waits for the follower's disk, so it may come after those to later heartbeats.
        let mut heard = self.heard.lock();
        let last = heard.entry(node).or_insert((term, sent));
        *last = (term, sent).max(*last);
    }

    /// Notes that another node may take over. Called before it is told so.
    pub(crate) fn offer(&self, term: u64, heir: NodeId) {
        self.offered.fetch_max(term, Ordering::SeqCst);
        let since = self.offer_in(term).map_or_else(Instant::now, |(_, since)| since);
        *self.heir.lock() = Some((term, heir, since));
    }

    /// Returns the target of the last offer in this term, and the time of the first.
    pub(crate) fn offer_in(&self, term: u64) -> Option<(NodeId, Instant)> {
        self.heir.lock().filter(|(offered, ..)| *offered == term).map(|(_, heir, at)| (heir, at))
    }

    /// Returns whether nobody else can have led the group up to now: `own` [has a majority](Self::has_majority), and has
    /// not offered its leadership.
    pub(crate) fn holds(
        &self,
        own: NodeId,
        term: u64,
        length: Duration,
        voters: &[BTreeSet<NodeId>],
        is_up: impl Fn(NodeId) -> bool,
    ) -> bool {
        self.offered.load(Ordering::SeqCst) < term && self.has_majority(own, term, length, voters, is_up)
    }

    /// Returns whether, in each configuration, a majority that is up has heard `own` as the leader of this term less than
    /// `length` ago.
    pub(crate) fn has_majority(
        &self,
        own: NodeId,
        term: u64,
        length: Duration,
        voters: &[BTreeSet<NodeId>],
        is_up: impl Fn(NodeId) -> bool,
    ) -> bool {
        let heard = self.heard.lock();
        let has_heard = |node: &NodeId| {
            let last = heard.get(node).filter(|(there, sent)| *there == term && sent.elapsed() < length);
            *node == own || (last.is_some() && is_up(*node))
        };
        let is_majority =
            |voters: &BTreeSet<NodeId>| voters.iter().filter(|node| has_heard(node)).count() * 2 > voters.len();
        !voters.is_empty() && voters.iter().all(is_majority)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LENGTH: Duration = Duration::from_secs(3600);

    #[test]
    fn a_lease_holds_while_a_majority_has_heard_the_leader_lately() {
        let lease = Lease::default();
        let voters = [BTreeSet::from([1, 2, 3].map(NodeId))];
        let holds = |term| lease.holds(NodeId(1), term, LENGTH, &voters, |_| true);
        assert!(!holds(4), "nobody has heard it");
        lease.heard(NodeId(2), 4, Instant::now());
        assert!(holds(4) && !holds(5), "only in that term");
        assert!(!lease.holds(NodeId(1), 4, LENGTH, &voters, |_| false), "its links are gone");
        let joint = [voters[0].clone(), BTreeSet::from([1, 3, 4].map(NodeId))];
        assert!(!lease.holds(NodeId(1), 4, LENGTH, &joint, |_| true), "it needs both majorities");
        assert!(!lease.holds(NodeId(1), 4, Duration::ZERO, &voters, |_| true), "it was too long ago");
        lease.heard(NodeId(3), 4, Instant::now());
        assert!(holds(4));
        lease.offer(4, NodeId(2));
        assert!(!holds(4), "another one may lead by now");
        lease.heard(NodeId(3), 6, Instant::now());
        assert!(holds(6));
    }
}
