//! The ways in which a queue or a stream behaves differently during or after a migration.

use super::{
    documents::Queue,
    fifo::{self, Fifo},
    policies::Policies,
};

pub(super) fn of_stream(stream: &Queue, policies: &Policies, uses_stream_protocol: bool) -> Vec<&'static str> {
    let mut remarks = vec![
        "Its messages get new offsets and times, so an offset or a time that a client keeps itself points elsewhere. \
         Publishing ids are not moved",
    ];
    if uses_stream_protocol {
        remarks.push(
            "Copied by the stream protocol, with its stored offsets. RabbitMQ does not reveal the filter values of stream \
             clients, so their copied messages pass every filter. AMQP 0-9-1 consumers get copies without user_id",
        );
    } else {
        remarks.push(
            "Copied in AMQP 0-9-1, without stored offsets and the filter values of stream clients, and not at all if it \
             has plain bytes. To avoid that, enable RabbitMQ's stream plugin or give --stream before the start",
        );
    }
    if policies.has(stream, "max-age") || policies.has(stream, "max-length-bytes") {
        remarks.push("Its retention starts again, and counts the messages of both clusters");
    }
    if policies.has(stream, "max-length-bytes") {
        remarks.push(
            "Its size limit counts 32 bytes for each message here, and 4 on RabbitMQ, so the copy may drop its oldest \
             messages sooner",
        );
    }
    remarks
}

pub(super) fn of_queue(queue: &Queue, policies: &Policies, order: Fifo, is_delay: bool) -> Vec<&'static str> {
    let mut remarks = Vec::new();
    if is_delay {
        remarks.push(
            "A delay queue: unless it gets a consumer, its messages stay until they are dead-lettered, and \
             `finish` waits for that",
        );
    } else if policies.has(queue, "message-ttl") {
        remarks.push(
            "The TTL of its messages starts again when they are moved, so a delay by dead-lettering gets longer. \
             See --delay-queues",
        );
    } else if policies.has(queue, "dead-letter-exchange") {
        remarks.push("If its messages have a TTL of their own, that starts again, and they are dead-lettered later");
    }
    if policies.values(queue, "single-active-consumer").any(|value| value == true) {
        remarks.push("Has a single active consumer: each cluster chooses its own, so move all its consumers at once");
    }
    if policies.has(queue, "max-length") || policies.has(queue, "max-length-bytes") {
        remarks.push("Has a length limit: its messages are moved only as there is room, and `finish` waits for that");
    }
    if queue.has_argument("x-expires") {
        remarks.push(
            "Has x-expires, which no policy of RabbitMQ overrides: it expires there if it has neither a consumer nor a \
             connected shovel for that long",
        );
        if queue.queue_type() == "quorum" {
            remarks.push("While it has no consumer, the shovel moves up to four messages in each x-expires to keep it");
        }
    } else if policies.has(queue, "expires") {
        remarks.push("Does not expire until `finish`: the migration overrides its policy in both clusters");
    }
    if order.includes(queue) && fifo::is_displaced(queue, policies) {
        remarks
            .push("Will be ordered by priority: add \"max-priority\": 0 to its policy here before its messages move");
    }
    if order == Fifo::Classic && queue.queue_type() == "quorum" {
        remarks.push("If its messages have priorities, they are ordered strictly here; RabbitMQ 4.2 has two levels");
    }
    if order == Fifo::All && queue.queue_type() == "quorum" && !policies.has(queue, "delivery-limit") {
        remarks.push(
            "Gets a delivery limit of 20, as in RabbitMQ 4, and then drops or dead-letters a message. To avoid that, \
             add \"delivery-limit\": -1 to its policy here",
        );
    }
    if queue.queue_type() == "quorum" && (order == Fifo::Classic || policies.has(queue, "delivery-limit")) {
        remarks.push(
            "The delivery counts of its messages start again. A shovel that stops while it holds messages uses up one \
             of their deliveries",
        );
    }
    remarks
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{
        super::documents::{Definitions, examples::queue},
        *,
    };

    #[test]
    fn limits_that_are_new_or_count_differently_are_named() {
        let policies = Policies::of(&Definitions::default());
        let names_limit = |order, arguments| {
            let remarks = of_queue(&queue("q", "quorum", arguments), &policies, order, false);
            remarks.concat().contains("delivery limit of 20")
        };
        assert!(names_limit(Fifo::All, json!({})));
        assert!(!names_limit(Fifo::All, json!({"x-delivery-limit": 5})) && !names_limit(Fifo::Classic, json!({})));
        let stream = queue("s", "stream", json!({"x-max-length-bytes": 1}));
        assert!(of_stream(&stream, &policies, true).concat().contains("32 bytes"));
    }
}
