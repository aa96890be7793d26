//! I1: what was confirmed is delivered, or still there. This is checked when all queues are empty: then somebody has
//! taken, and acked, each message that was confirmed. A queue that is being deleted takes its messages with it.

use std::collections::{BTreeMap, BTreeSet};

use crate::invariants::Invariant;

use crate::oracle::{Message, MessageId, QueueKey};

pub(crate) fn check(messages: &BTreeMap<MessageId, Message>, deleting: &BTreeSet<QueueKey>) -> Vec<String> {
    let kept = messages.iter().filter(|(id, message)| message.confirmed && !deleting.contains(&id.queue));
    kept.filter(|(_, message)| !message.ack_sent)
        .map(|(id, message)| {
            Invariant::ConfirmedIsKept
                .broken(format_args!("{id} was confirmed and is lost; it was delivered {} times", message.deliveries))
        })
        .collect()
}
