//! Metrics of queues, exchanges and vhosts. Without labels they are the sums over the node.

use api_documents::Fates;
use broker_core::statistics::{Activity, Count};

use super::super::{
    family::{Family, counter, gauge},
    text::Figure::{Part, Unknown, Whole},
};
use crate::statistics::depths::Depth;

const QUEUE: &[&str] = &["vhost", "queue"];
const EXCHANGE: &[&str] = &["vhost", "exchange"];
const TYPED_EXCHANGE: &[&str] = &["vhost", "exchange", "type"];

/// How many messages queues have.
pub(crate) const QUEUE_DEPTHS: Family<Depth> = Family {
    name: "queue_coarse_metrics",
    labels: QUEUE,
    columns: &[
        gauge("rabbitmq_queue_messages_ready", "Messages ready for delivery", |queue| Whole(queue.ready)),
        gauge("rabbitmq_queue_messages_unacked", "Delivered messages not yet acknowledged", |queue| {
            Whole(queue.unacked)
        }),
        gauge(
            "rabbitmq_queue_messages",
            "Messages in all states, including delayed ones and waiting dead letters",
            |queue| Whole(queue.total),
        ),
    ],
};

/// How many consumers queues have.
pub(crate) const QUEUE_CONSUMERS: Family<Depth> = Family {
    name: "queue_consumer_count",
    labels: QUEUE,
    columns: &[gauge("rabbitmq_queue_consumers", "Consumers of the queue", |queue| Whole(queue.consumers))],
};

/// How large queues are.
pub(crate) const QUEUES: Family<Depth> = Family {
    name: "queue_metrics",
    labels: QUEUE,
    columns: &[
        gauge("rabbitmq_queue_messages_bytes", "Size of the messages in all states", |queue| Whole(queue.total_bytes)),
        gauge("rabbitmq_queue_messages_ready_bytes", "Size of ready messages", |q| Whole(q.ready_bytes)),
        gauge("rabbitmq_queue_messages_unacked_bytes", "Size of unacknowledged messages", |queue| {
            Whole(queue.unacked_bytes)
        }),
        gauge("rabbitmq_queue_messages_persistent", "Messages that survive a restart", |queue| Whole(queue.persistent)),
        gauge("rabbitmq_queue_messages_persistent_bytes", "Size of the messages that survive a restart", |queue| {
            Whole(queue.persistent_bytes)
        }),
    ],
};

/// The sampled statistics of one queue.
pub(crate) struct QueueSample {
    pub(crate) head_timestamp: Option<u64>,
    pub(crate) head_age: Option<u64>,
    pub(crate) delayed: Option<u64>,
    pub(crate) utilisation: f64,
    pub(crate) memory: Option<u64>,
}

/// The metrics of queues that are not summed over the node.
pub(crate) const QUEUE_SAMPLES: Family<QueueSample> = Family {
    name: "queue_metrics",
    labels: QUEUE,
    columns: &[
        gauge(
            "rabbitmq_queue_head_message_timestamp",
            "The timestamp property of the oldest message, if it has one; only per queue",
            |queue| queue.head_timestamp.map_or(Unknown, Whole),
        ),
        gauge(
            "quorate_queue_head_message_age_seconds",
            "Time since the oldest message became ready; only per queue",
            |queue| queue.head_age.map_or(Unknown, Whole),
        ),
        gauge(
            "quorate_queue_messages_delayed",
            "Messages that wait for their delay or their next attempt; only per queue",
            |queue| queue.delayed.map_or(Unknown, Whole),
        ),
        gauge(
            "rabbitmq_queue_consumer_capacity",
            "Share of the last minute in which no message waited for a consumer; only per queue",
            |queue| Part(queue.utilisation),
        ),
        gauge("rabbitmq_queue_consumer_utilisation", "The older name of the consumer capacity", |queue| {
            Part(queue.utilisation)
        }),
        gauge("rabbitmq_queue_process_memory_bytes", "Memory of the leader's replica; only per queue", |queue| {
            queue.memory.map_or(Unknown, Whole)
        }),
    ],
};

/// The fate of the messages of one queue, apart from those that it has discarded.
pub(crate) const QUEUE_FATES: Family<Fates> = Family {
    name: "queue_fate_metrics",
    labels: QUEUE,
    columns: &[
        counter(
            "quorate_queue_messages_published_total",
            "Messages accepted, which are consumed, held or discarded; only per queue",
            |fates| Whole(fates.published),
        ),
        counter("quorate_queue_messages_consumed_total", "Messages acknowledged; only per queue", |fates| {
            Whole(fates.consumed)
        }),
        gauge("quorate_queue_messages_held", "Ready, unacknowledged and delayed messages; only per queue", |fates| {
            Whole(fates.held)
        }),
    ],
};

/// The messages that one queue has discarded for one reason.
pub(crate) const QUEUE_DISCARDS: Family<u64> = Family {
    name: QUEUE_FATES.name,
    labels: &["vhost", "queue", "reason"],
    columns: &[counter(
        "quorate_queue_messages_discarded_total",
        "Messages dropped or dead-lettered; only per queue",
        |count| Whole(*count),
    )],
};

/// Where queues are.
pub(crate) const QUEUE_INFO: Family<()> = Family {
    name: "",
    labels: &["vhost", "queue", "queue_type", "membership"],
    columns: &[gauge(
        "rabbitmq_queue_info",
        "Always 1; the labels give the queue's type and whether the node leads it",
        |()| Whole(1),
    )],
};

/// What the node's clients get from queues.
pub(crate) const QUEUE_DELIVERIES: Family<Activity> = Family {
    name: "queue_delivery_metrics",
    labels: QUEUE,
    columns: &[
        counter("rabbitmq_queue_get_ack_total", "Messages fetched with basic.get in manual ack mode", |done| {
            Whole(done.get(Count::Get))
        }),
        counter("rabbitmq_queue_get_total", "Messages fetched with basic.get in automatic ack mode", |done| {
            Whole(done.get(Count::GetNoAck))
        }),
        counter(
            "rabbitmq_queue_messages_delivered_ack_total",
            "Messages delivered to consumers in manual ack mode",
            |done| Whole(done.get(Count::Deliver)),
        ),
        counter(
            "rabbitmq_queue_messages_delivered_total",
            "Messages delivered to consumers in automatic ack mode",
            |done| Whole(done.get(Count::DeliverNoAck)),
        ),
        counter("rabbitmq_queue_messages_redelivered_total", "Messages redelivered", |done| {
            Whole(done.get(Count::Redeliver))
        }),
        counter("rabbitmq_queue_messages_acked_total", "Messages acknowledged by clients", |done| {
            Whole(done.get(Count::Ack))
        }),
        counter("rabbitmq_queue_get_empty_total", "Calls of basic.get on an empty queue", |done| {
            Whole(done.get(Count::GetEmpty))
        }),
    ],
};

/// What the node's clients publish.
pub(crate) const EXCHANGES: Family<Activity> = Family {
    name: "exchange_metrics",
    labels: EXCHANGE,
    columns: &[
        counter("rabbitmq_exchange_messages_published_total", "Messages published by clients", |done| {
            Whole(done.get(Count::Publish))
        }),
        counter("rabbitmq_exchange_messages_confirmed_total", "Messages confirmed to publishers", |done| {
            Whole(done.get(Count::Confirm))
        }),
        counter(
            "rabbitmq_exchange_messages_unroutable_returned_total",
            "Unroutable messages returned to publishers",
            |d| Whole(d.get(Count::ReturnUnroutable)),
        ),
        counter("rabbitmq_exchange_messages_unroutable_dropped_total", "Unroutable messages dropped", |d| {
            Whole(d.get(Count::DropUnroutable))
        }),
    ],
};

/// What the whole cluster has, whichever node is asked: each row is a number.
pub(crate) const CLUSTER: [Family<u64>; 3] = [
    Family {
        name: "vhost_status",
        labels: &["vhost"],
        columns: &[gauge(
            "rabbitmq_cluster_vhost_status",
            "0 while the metadata or a queue of the virtual host has no majority, else 1",
            |is| Whole(*is),
        )],
    },
    Family {
        name: "exchange_names",
        labels: TYPED_EXCHANGE,
        columns: &[gauge("rabbitmq_cluster_exchange_name", "1 for each exchange", |is| Whole(*is))],
    },
    Family {
        name: "exchange_bindings",
        labels: TYPED_EXCHANGE,
        columns: &[gauge("rabbitmq_cluster_exchange_bindings", "Bindings whose source is the exchange", |is| {
            Whole(*is)
        })],
    },
];
