//! Decides whether a client is told how many deliveries of a message have failed.

use message::Format;
use types::QueueId;

use super::super::shared::Shared;

/// Returns the count that a delivery carries. AMQP 1.0 has a field for it, which does not depend on the queue.
#[inline]
pub(super) fn shown(shared: &Shared, queue: QueueId, format: Format, count: u32) -> u32 {
    if count > 0 && format == Format::Amqp091 && is_hidden(shared, queue) { 0 } else { count }
}

fn is_hidden(shared: &Shared, queue: QueueId) -> bool {
    let machine = shared.client.services.metadata().read();
    machine
        .queue_by_id(queue)
        .is_some_and(|queue| machine.effective_queue(queue).hides_delivery_count(queue.declared_type))
}
