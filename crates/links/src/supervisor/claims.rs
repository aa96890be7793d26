//! Keeps a link from starting on this node while it is still stopping on another.
//!
//! The old owner may hold messages that it has yet to requeue. A new owner that consumed meanwhile would forward later
//! messages ahead of them. Only the order depends on this, so a node that does not answer is not waited for.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::join_all;
use parking_lot::Mutex;
use replication::{PeerAsk, requests::LinkRequest};
use tokio::time::{Instant, sleep};
use types::NodeId;

use super::peers::encode;
use crate::LinkId;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The longest wait for another node. It exceeds the sum of the timeouts of a link that stops.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// The links that run on this node, or are about to.
pub(super) struct Claims {
    here: NodeId,
    peers: Arc<dyn PeerAsk>,
    claimed: Mutex<BTreeSet<LinkId>>,
}

/// Makes other nodes wait with a link until this is dropped.
pub(super) struct Claim<'a> {
    claims: &'a Claims,
    id: &'a LinkId,
}

impl Claims {
    pub(super) fn new(here: NodeId, peers: Arc<dyn PeerAsk>) -> Self {
        Claims { here, peers, claimed: Mutex::default() }
    }

    pub(super) fn contains(&self, id: &LinkId) -> bool {
        self.claimed.lock().contains(id)
    }

    /// Claims a link as soon as no other node does. Cancel safe.
    pub(super) async fn acquire<'a>(&'a self, id: &'a LinkId) -> Claim<'a> {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            // The claim precedes the question, so that of two nodes that start together at least one sees the other.
            self.claimed.lock().insert(id.clone());
            let claim = Claim { claims: self, id };
            if Instant::now() >= deadline || !self.is_claimed_elsewhere(id).await {
                return claim;
            }
            drop(claim);
            sleep(RETRY_DELAY.mul_f64(rand::random_range(0.5..1.5))).await;
        }
    }

    async fn is_claimed_elsewhere(&self, id: &LinkId) -> bool {
        let request = || LinkRequest::Claims(id.into()).into();
        let others = self.peers.nodes().into_iter().filter(|node| *node != self.here);
        let answers = join_all(others.map(|node| self.peers.request(node, request(), ANSWER_TIMEOUT))).await;
        answers.contains(&Ok(encode(&true)))
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.claims.claimed.lock().remove(self.id);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use replication::{AskError, BoxFuture};
    use tokio::time::timeout;

    use super::*;
    use crate::Kind;

    /// Another node, with its answer to every question.
    struct Peer(Mutex<Result<Bytes, AskError>>);

    impl PeerAsk for Peer {
        fn nodes(&self) -> Vec<NodeId> {
            vec![NodeId(1), NodeId(2)]
        }

        fn request(
            &self,
            _: NodeId,
            _: replication::requests::PeerRequest,
            _: Duration,
        ) -> BoxFuture<Result<Bytes, AskError>> {
            Box::pin(std::future::ready(self.0.lock().clone()))
        }
    }

    fn setup(answer: Result<Bytes, AskError>) -> (Claims, Arc<Peer>, LinkId) {
        let peer = Arc::new(Peer(Mutex::new(answer)));
        let [vhost, name, upstream, variant] = ["/", "s", "", ""].map(str::to_owned);
        let id = LinkId { vhost, kind: Kind::Shovel, name, upstream, variant };
        (Claims::new(NodeId(1), Arc::<Peer>::clone(&peer)), peer, id)
    }

    #[tokio::test(start_paused = true)]
    async fn a_link_starts_only_when_its_last_owner_has_stopped() {
        let (claims, peer, id) = setup(Ok(encode(&true)));
        let mut acquiring = std::pin::pin!(claims.acquire(&id));
        assert!(timeout(WAIT_TIMEOUT / 2, &mut acquiring).await.is_err());
        assert!(!claims.contains(&id), "two waiting nodes would block each other");

        *peer.0.lock() = Ok(encode(&false));
        let claim = timeout(2 * RETRY_DELAY, acquiring).await.unwrap();
        assert!(claims.contains(&id));
        drop(claim);
        assert!(!claims.contains(&id));
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_or_older_node_is_not_waited_for() {
        for answer in [Err(AskError::Down), Ok(Bytes::new())] {
            let (claims, _, id) = setup(answer);
            assert!(timeout(Duration::ZERO, claims.acquire(&id)).await.is_ok());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_keeps_its_claim_cannot_block_a_link_for_ever() {
        let (claims, _, id) = setup(Ok(encode(&true)));
        assert!(timeout(WAIT_TIMEOUT + 2 * RETRY_DELAY, claims.acquire(&id)).await.is_ok());
    }
}
