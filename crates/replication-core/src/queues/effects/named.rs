//! Delivers to a node with a replica by naming the records, so that no body crosses the network twice (ADR 0082).

use bytes::Bytes;
use proto::generated::peer::NamedRecords;
use queue::{Delivered, Delivery};

use super::Effects;
use crate::{
    api::{DeliveredRecord, SessionDelivery},
    metrics,
    peers::wire,
};

/// Less than this is not worth a look at the followers. Unit: bytes.
const NAMED_BYTES_MIN: u64 = 1024;
/// A delivery of this size waits a moment for its node to acknowledge the entry. A spare follower gets smaller entries late.
const AWAITED_BYTES_MIN: u64 = 64 * 1024;

fn size(delivery: &Delivery) -> u64 {
    delivery.messages.iter().map(|delivered| u64::from(delivered.size)).sum()
}

impl Effects {
    /// Sends a delivery without its records, if its node has them in memory. Returns whether it has.
    pub(super) async fn deliver_by_name(&self, delivery: &Delivery) -> bool {
        let Delivery { consumer, queue, first_seq, is_held, ref messages } = *delivery;
        let node = consumer.session.node;
        // A session can ask again only for what its consumer holds.
        if node == self.node || !is_held {
            return false;
        }
        let bytes = size(delivery);
        let indexes = || messages.iter().map(|delivered| delivered.message.index);
        let (Some(first), Some(last)) = (indexes().min(), indexes().max()) else { return false };
        // The follower keeps the same entries in memory as this node, as a rule.
        let is_worth_it = bytes >= NAMED_BYTES_MIN && self.bodies.is_recent(first);
        // Bytes are not saved at the cost of another queue's latency.
        let is_urgent = |other: &Delivery| other.queue != queue && size(other) < AWAITED_BYTES_MIN;
        let may_wait = || bytes >= AWAITED_BYTES_MIN && !self.queue.has_delivery(is_urgent);
        if !is_worth_it || !self.copies.has(node, self.term, last, may_wait).await {
            return false;
        }
        let slots = messages.iter().map(|delivered| delivered.message.slot).collect();
        let named = NamedRecords { group: self.group.0, indexes: indexes().collect(), slots };
        let unread = |&Delivered { redelivered, delivery_count, is_interrupted, .. }| DeliveredRecord {
            record: Bytes::new(),
            redelivered,
            delivery_count,
            is_interrupted,
            is_lost: false,
        };
        let (messages, has_more) = (messages.iter().map(unread).collect(), self.behind.contains(consumer, queue));
        let delivery = SessionDelivery { consumer, queue, first_seq, messages, has_more };
        metrics::delivered(delivery.messages.len());
        self.peers.forward(node, wire::deliver_named(&delivery, named));
        true
    }
}
