//! Decides whether a client is told how many deliveries of a message have failed.

use message::{Format, Stored};
use metadata::QueueType;
use routing::Properties;
use types::{MessageRecord, QueueId};

use super::super::shared::Shared;

/// Watermill puts this header on each message, and refuses for good one with a header that is no string.
const WATERMILL_HEADER: &[u8] = b"_watermill_message_uuid";

/// Returns the count that a delivery carries. RabbitMQ's classic queues add none, and some clients depend on that.
#[inline]
pub(super) fn shown(shared: &Shared, queue: QueueId, format: Format, message: &MessageRecord, count: u32) -> u32 {
    if count > 0 && format == Format::Amqp091 && is_hidden(shared, queue, message) { 0 } else { count }
}

fn is_hidden(shared: &Shared, queue: QueueId, message: &MessageRecord) -> bool {
    let machine = shared.client.services.metadata().read();
    let Some(queue) = machine.queue_by_id(queue).filter(|queue| queue.declared_type == QueueType::Classic) else {
        return false;
    };
    Stored::without_format_byte(message.clone()).view().header(WATERMILL_HEADER).is_some()
        || machine.effective_queue(queue).is_rabbitmq_classic
}
