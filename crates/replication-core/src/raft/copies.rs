//! Which followers have a group's latest entries, so that a delivery to their nodes needs no bodies (ADR 0082).

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};
use types::NodeId;

/// The longest wait for a follower's answer. It is the second of two that were sent the entry at the same time.
const WAIT_MAX: Duration = Duration::from_millis(20);
/// How often a wait asks whether it may go on.
const LOOK_INTERVAL: Duration = Duration::from_millis(1);
/// A follower that lacks more entries than this is not waited for: it is down, or catching up.
const AWAITED_ENTRIES_MAX: u64 = 64;
/// How long nothing waits for a follower that was late, and how long one that has missed a record gets all bodies.
const PAUSE: Duration = Duration::from_secs(1);

/// What the followers of one group have acknowledged to this node.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    followers: Mutex<BTreeMap<NodeId, Copy>>,
    changed: Notify,
}

#[derive(Clone, Copy, Debug, Default)]
struct Copy {
    term: u64,
    index: u64,
    late_at: Option<Instant>,
    missed_at: Option<Instant>,
}

impl Copies {
    /// Notes that a follower has the log of this term's leader up to an index.
    pub(crate) fn acknowledged(&self, node: NodeId, term: u64, index: u64) {
        let mut followers = self.followers.lock();
        let copy = followers.entry(node).or_default();
        (copy.term, copy.index) = (term, index);
        drop(followers);
        self.changed.notify_waiters();
    }

    /// Notes that a follower's cache lacks an entry that a delivery has named.
    pub(crate) fn missed(&self, node: NodeId) {
        if let Some(copy) = self.followers.lock().get_mut(&node) {
            copy.missed_at = Some(Instant::now());
        }
    }

    /// Returns whether a node has the log up to an index. While `may_wait` holds, it waits a moment for the answer that says so.
    pub(crate) async fn has(&self, node: NodeId, term: u64, index: u64, may_wait: impl Fn() -> bool) -> bool {
        let deadline = Instant::now() + WAIT_MAX;
        let is_recent = |at: Option<Instant>| at.is_some_and(|at| at.elapsed() < PAUSE);
        loop {
            // It hears of all changes from here on.
            let changed = self.changed.notified();
            let copy = self.followers.lock().get(&node).copied();
            let Some(copy) = copy.filter(|copy| copy.term == term && !is_recent(copy.missed_at)) else { return false };
            if copy.index >= index {
                return true;
            }
            if !may_wait() || is_recent(copy.late_at) || index - copy.index > AWAITED_ENTRIES_MAX {
                return false;
            }
            let next_look = deadline.min(Instant::now() + LOOK_INTERVAL);
            if tokio::time::timeout_at(next_look, changed).await.is_err() && next_look == deadline {
                self.followers.lock().entry(node).or_default().late_at = Some(Instant::now());
                return false;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);

    #[tokio::test(start_paused = true)]
    async fn only_an_answer_of_this_term_counts_and_a_miss_ends_the_trust_for_a_while() {
        let copies = Copies::default();
        copies.acknowledged(NODE, 3, 10);
        assert!(copies.has(NODE, 3, 10, || false).await);
        assert!(!copies.has(NODE, 3, 11, || false).await);
        assert!(!copies.has(NODE, 4, 10, || true).await && !copies.has(NodeId(3), 3, 1, || true).await);
        copies.missed(NODE);
        assert!(!copies.has(NODE, 3, 10, || true).await);
        tokio::time::advance(PAUSE).await;
        assert!(copies.has(NODE, 3, 10, || false).await);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_follower_is_waited_for_once_in_a_pause() {
        let (copies, start) = (Copies::default(), Instant::now());
        copies.acknowledged(NODE, 3, 10);
        let (has, ()) = tokio::join!(copies.has(NODE, 3, 11, || true), async { copies.acknowledged(NODE, 3, 11) });
        assert!(has && start.elapsed().is_zero());
        for _ in 0..3 {
            assert!(!copies.has(NODE, 3, 12, || true).await);
        }
        assert_eq!(start.elapsed(), WAIT_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_ends_when_it_may_not_go_on() {
        let (copies, start, allowed) = (Copies::default(), Instant::now(), Duration::from_millis(3));
        copies.acknowledged(NODE, 3, 10);
        assert!(!copies.has(NODE, 3, 11, || start.elapsed() < allowed).await);
        assert_eq!(start.elapsed(), allowed);
    }
}
