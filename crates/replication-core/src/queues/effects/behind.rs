//! Remembers the consumers that hold more messages than their sessions were given. Their sessions have to ask for the
//! rest.
//!
//! A queue gives a consumer as many messages as its prefetch allows, however large they are. The messages lie in the
//! log; only a part of them is on the way between nodes and in a session's memory. So a delivery that is too large is
//! cut, and the following messages of the same consumer are held back until its session reports that it has room.

use std::collections::BTreeSet;

use queue::{Delivered, Delivery};
use types::{ConsumerKey, NodeId, QueueId, SessionId};

/// Most bytes that a consumer is given at once, though always one message. This keeps a link busy until the session has
/// asked for more. Unit: bytes.
pub(crate) const PART_BYTES: usize = 1024 * 1024;
/// Approximate size of a message beside its body. Unit: bytes.
pub(crate) const MESSAGE_OVERHEAD: u64 = 256;
/// Most consumers that are remembered. When there are more, all are forgotten; their sessions notice a gap and ask.
const CONSUMERS_MAX: usize = 64 * 1024;

/// The consumers whose sessions ask for what comes next.
#[derive(Debug, Default)]
pub(crate) struct Behind(BTreeSet<(ConsumerKey, QueueId)>);

impl Behind {
    /// Notes that the session will ask for this consumer's next messages.
    pub(crate) fn insert(&mut self, consumer: ConsumerKey, queue: QueueId) {
        if self.0.len() >= CONSUMERS_MAX {
            self.0.clear();
        }
        self.0.insert((consumer, queue));
    }

    /// Notes that the consumer's session was given everything.
    pub(crate) fn remove(&mut self, consumer: ConsumerKey, queue: QueueId) {
        self.0.remove(&(consumer, queue));
    }

    /// Returns whether the session will ask for this consumer's next messages.
    pub(crate) fn contains(&self, consumer: ConsumerKey, queue: QueueId) -> bool {
        !self.0.is_empty() && self.0.contains(&(consumer, queue))
    }

    /// Forgets all consumers, because all sessions are sent everything again.
    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }

    /// Forgets the consumers of a session in one queue, because they are sent everything again.
    pub(crate) fn forget_in(&mut self, session: SessionId, queue: QueueId) {
        let key = |number| (ConsumerKey { session, number }, queue);
        let of_session: Vec<_> = self.0.range(key(0)..=key(u32::MAX)).map(|(consumer, _)| *consumer).collect();
        of_session.into_iter().for_each(|consumer| self.remove(consumer, queue));
    }

    /// Forgets the consumers of a node, because its sessions are sent everything again.
    pub(crate) fn forget(&mut self, node: NodeId) {
        self.0.retain(|(consumer, _)| consumer.session.node != node);
    }
}

/// Returns how many of a delivery's messages are sent at once.
pub(crate) fn part(delivery: &Delivery) -> usize {
    let weight_max = u64::try_from(PART_BYTES).unwrap_or(u64::MAX);
    let mut weight = 0;
    let is_over = |message: &Delivered| {
        weight += u64::from(message.size) + MESSAGE_OVERHEAD;
        weight >= weight_max
    };
    delivery.messages.iter().position(is_over).map_or(delivery.messages.len(), |last| last + 1)
}

#[cfg(test)]
mod tests {
    use types::{MessageRef, SessionId};

    use super::*;

    fn consumer(node: u64, number: u32) -> ConsumerKey {
        ConsumerKey { session: SessionId { node: NodeId(node), serial: 1 }, number }
    }

    fn delivery(sizes: &[u32]) -> Delivery {
        let message = |size: &u32| Delivered {
            message: MessageRef::default(),
            size: *size,
            redelivered: false,
            is_interrupted: false,
            delivery_count: 0,
        };
        let messages = sizes.iter().map(message).collect();
        Delivery { consumer: consumer(1, 1), queue: QueueId(1), first_seq: 1, is_held: true, messages }
    }

    #[test]
    fn a_delivery_is_cut_after_a_megabyte_but_never_before_its_first_message() {
        assert_eq!(part(&delivery(&[])), 0);
        assert_eq!(part(&delivery(&[32 << 20, 1])), 1);
        assert_eq!(part(&delivery(&[64 << 10; 2000])), 16);
        assert_eq!(part(&delivery(&[0; 5000])), 4096);
        assert_eq!(part(&delivery(&[1024; 128])), 128);
    }

    #[test]
    fn consumers_are_remembered_until_their_node_is_told_anew() {
        let mut behind = Behind::default();
        let queue = QueueId(7);
        behind.insert(consumer(1, 1), queue);
        behind.insert(consumer(2, 1), queue);
        behind.forget(NodeId(1));
        assert!(!behind.contains(consumer(1, 1), queue) && behind.contains(consumer(2, 1), queue));
        assert!(!behind.contains(consumer(2, 1), QueueId(8)));
        behind.remove(consumer(2, 1), queue);
        assert!(!behind.contains(consumer(2, 1), queue));
    }
}
