//! Keeps recent consumer timeouts, so that their notices can be sent again (ADR 0014).
//!
//! Before data format 4 a queue forgets a consumer when it times out. If the notice is then lost with a leader or a link, the client waits for
//! deliveries that never come. Every replica has its own cache, which is not part of the replicated state. Sessions
//! ignore a notice that they have seen, because they never reuse a consumer's number.
//!
//! Other cancellations need no cache: the metadata shows that a queue is gone, and the queue machine repeats the loss of
//! a client id from its state.

use std::{collections::BTreeMap, time::Duration};

use queue::{CancelReason, Cancelled};
use tokio::time::Instant;
use types::{ConsumerKey, NodeId, SessionId, fair::FairCache};

/// The most timeouts that are kept for one node. It bounds what each leader change and reconnection sends again.
const TIMEOUTS_MAX: usize = 4096;
/// A notice of this age has outlasted a failover, so it is evicted before those of the session with the most notices.
const IDLE_AFTER: Duration = Duration::from_secs(60);

/// The recent consumer timeouts of one group, by the consumer's node.
#[derive(Debug, Default)]
pub(crate) struct TimeoutCache {
    nodes: BTreeMap<NodeId, FairCache<SessionId, ConsumerKey, Cancelled>>,
}

impl TimeoutCache {
    /// Records the timeouts among an entry's cancellations.
    pub(super) fn record(&mut self, cancelled: &[Cancelled]) {
        for notice in cancelled.iter().filter(|notice| matches!(notice.reason, CancelReason::Timeout { .. })) {
            let session = notice.consumer.session;
            let notices = self.nodes.entry(session.node).or_insert_with(|| FairCache::new(TIMEOUTS_MAX, IDLE_AFTER));
            notices.insert(session, notice.consumer, *notice, Instant::now().into_std());
        }
    }

    /// Returns the notices for all nodes.
    pub(super) fn all(&self) -> impl Iterator<Item = Cancelled> {
        self.nodes.values().flat_map(FairCache::iter).map(|(_, notice)| *notice)
    }

    /// Returns the notices for one node.
    pub(super) fn of_node(&self, node: NodeId) -> impl Iterator<Item = Cancelled> {
        self.nodes.get(&node).into_iter().flat_map(FairCache::iter).map(|(_, notice)| *notice)
    }
}

#[cfg(test)]
mod tests {
    use types::QueueId;

    use super::*;

    const TIMEOUT: CancelReason = CancelReason::Timeout { after_ms: 1 };

    fn notice(node: u64, number: u32, reason: CancelReason) -> Cancelled {
        let consumer = ConsumerKey { session: SessionId { node: NodeId(node), serial: 1 }, number };
        Cancelled { consumer, queue: QueueId(1), reason }
    }

    #[test]
    fn only_timeouts_are_kept_and_each_node_gets_its_own() {
        let (first, second) = (notice(1, 1, TIMEOUT), notice(2, 1, TIMEOUT));
        let mut cache = TimeoutCache::default();
        cache.record(&[notice(1, 2, CancelReason::QueueGone), first, notice(1, 3, CancelReason::TakenOver), second]);
        assert_eq!(cache.all().collect::<Vec<_>>(), [first, second]);
        assert_eq!(cache.of_node(NodeId(2)).collect::<Vec<_>>(), [second]);
        assert_eq!(cache.of_node(NodeId(3)).count(), 0);
    }

    #[test]
    fn many_timeouts_of_one_node_evict_only_its_own_oldest() {
        let many: Vec<_> = (1..).take(10 * TIMEOUTS_MAX).map(|number| notice(1, number, TIMEOUT)).collect();
        let mut cache = TimeoutCache::default();
        cache.record(&[notice(2, 1, TIMEOUT)]);
        cache.record(&many);
        assert!(cache.of_node(NodeId(1)).eq(many[9 * TIMEOUTS_MAX..].iter().copied()));
        assert_eq!(cache.of_node(NodeId(2)).count(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn many_timeouts_of_one_session_evict_none_of_another() {
        let (mut cache, mut other) = (TimeoutCache::default(), notice(1, 1, TIMEOUT));
        other.consumer.session.serial = 2;
        cache.record(&[other]);
        (1..).take(2 * TIMEOUTS_MAX).for_each(|number| cache.record(&[notice(1, number, TIMEOUT)]));
        assert!(cache.all().any(|notice| notice == other));
        assert_eq!(cache.all().count(), TIMEOUTS_MAX);
    }
}
