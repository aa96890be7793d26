//! `SetQueueType` changes the declared type of a queue. Both types are stored alike, so no message is touched.

use crate::{Change, Event, Machine, Queue, QueueType, Refusal, Reply, Resource, SetQueueType};

pub(crate) fn apply(machine: &mut Machine, c: &SetQueueType, events: &mut Vec<Event>) -> Result<Reply, Refusal> {
    let resource = Resource::queue(&c.vhost, &c.name);
    let Some(queue) = machine.queue(c.vhost.as_bytes(), c.name.as_bytes()) else {
        return Err(Refusal::NotFound(resource));
    };
    if queue.declared_type == c.queue_type {
        return Ok(Reply::Done(Change::Unchanged));
    }
    if let Some(property) = obstacle(queue, c.queue_type) {
        return Err(Refusal::InvalidProperty { resource, property });
    }
    machine.retype_queue(queue.id, c.queue_type, events);
    Ok(Reply::Done(Change::Updated))
}

/// Returns the property that keeps a queue from having another type.
fn obstacle(queue: &Queue, wanted: QueueType) -> Option<&'static str> {
    if queue.is_stream() || wanted == QueueType::Stream {
        Some("stream")
    } else if queue.owner.is_some() {
        Some("exclusive-owner")
    } else if queue.auto_delete {
        Some("auto-delete")
    } else if !queue.durable || queue.is_local() {
        Some("non-durable")
    } else if queue.name.as_bytes().starts_with(b"amq.") {
        Some("server-named")
    } else {
        None
    }
}
