//! The swarm test: each seed draws its own queues, settings, clients and operators' actions, so that features meet.
//!
//! Clients write what they do into a [ledger]. The checks of [fates] and of [order] read only that and true time.
//!
//! - `discards-are-earned`: a confirmed message is acknowledged or parked, or a rule that its queue ever had allows for
//!   its end. No default is such a rule. The same holds for each death of a dead letter. Any loss is accepted in a
//!   queue that drops its head without a dead letter exchange.
//! - `fifo`: first deliveries keep the order of their connection, and outputs that of their ordered group or single
//!   active consumer.
//! - `requeued-comes-first`: a requeued message is not overtaken by one for which the prefetch had no room.
//! - `counts-add-up`: in each replica, published = consumed + held + discarded, within the bounds that clients have
//!   seen.

pub(crate) mod fates;
pub(crate) mod ledger;
pub(crate) mod order;
pub(crate) mod settings;

/// Returns the name of a queue.
pub(crate) fn queue_name(queue: usize) -> String {
    format!("s{queue}")
}
