//! The swarm test: each seed draws its own queues, settings, clients and operators' actions, so that features meet.
//!
//! Clients write what they do into a [ledger]. The checks of [fates] and of [order] read only that and true time.

pub(crate) mod fates;
pub(crate) mod ledger;
pub(crate) mod order;
pub(crate) mod settings;

/// Returns the name of a queue.
pub(crate) fn queue_name(queue: usize) -> String {
    format!("s{queue}")
}
