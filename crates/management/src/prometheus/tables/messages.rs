//! What clients do with messages, by protocol and by the type of the queue.

use broker_core::statistics::{Activity, Count, ProtocolTotals};

use super::super::{
    family::{Family, counter, gauge},
    text::Figure::{self, Whole},
};

const PROTOCOL: &[&str] = &["protocol"];
const TYPE: &[&str] = &["protocol", "queue_type"];

/// What publishers do, and how many clients there are.
pub(crate) const BY_PROTOCOL: Family<ProtocolTotals> = Family {
    name: "",
    labels: PROTOCOL,
    columns: &[
        counter("rabbitmq_global_messages_received_total", "Messages published by clients", |all| {
            of(all, Count::Publish)
        }),
        counter("rabbitmq_global_messages_received_confirm_total", "Messages published in confirm mode", |all| {
            of(all, Count::PublishConfirm)
        }),
        counter(
            "rabbitmq_global_messages_routed_total",
            "Messages routed, counted once per destination queue",
            |all| of(all, Count::PublishOut),
        ),
        counter("rabbitmq_global_messages_unroutable_dropped_total", "Unroutable messages dropped", |a| {
            of(a, Count::DropUnroutable)
        }),
        counter(
            "rabbitmq_global_messages_unroutable_returned_total",
            "Unroutable messages returned to publishers",
            |a| of(a, Count::ReturnUnroutable),
        ),
        counter("rabbitmq_global_messages_confirmed_total", "Messages confirmed to publishers", |all| {
            of(all, Count::Confirm)
        }),
        gauge(
            "rabbitmq_global_publishers",
            "Open channels on which a client has published, or stream publishers",
            |all| Whole(all.publishers),
        ),
        gauge("rabbitmq_global_consumers", "Consumers on the node's channels, or stream subscriptions", |all| {
            Whole(all.consumers)
        }),
    ],
};

/// What consumers do.
pub(crate) const BY_TYPE: Family<Activity> = Family {
    name: "",
    labels: TYPE,
    columns: &[
        counter(
            "rabbitmq_global_messages_delivered_total",
            "Messages delivered to consumers or fetched with basic.get",
            |done| Whole(done.deliver_get()),
        ),
        counter(
            "rabbitmq_global_messages_delivered_consume_manual_ack_total",
            "Messages delivered to consumers in manual ack mode",
            |done| Whole(done.get(Count::Deliver)),
        ),
        counter(
            "rabbitmq_global_messages_delivered_consume_auto_ack_total",
            "Messages delivered to consumers in automatic ack mode",
            |done| Whole(done.get(Count::DeliverNoAck)),
        ),
        counter(
            "rabbitmq_global_messages_delivered_get_manual_ack_total",
            "Messages fetched with basic.get in manual ack mode",
            |done| Whole(done.get(Count::Get)),
        ),
        counter(
            "rabbitmq_global_messages_delivered_get_auto_ack_total",
            "Messages fetched with basic.get in automatic ack mode",
            |done| Whole(done.get(Count::GetNoAck)),
        ),
        counter("rabbitmq_global_messages_get_empty_total", "Calls of basic.get on an empty queue", |done| {
            Whole(done.get(Count::GetEmpty))
        }),
        counter("rabbitmq_global_messages_redelivered_total", "Messages redelivered", |done| {
            Whole(done.get(Count::Redeliver))
        }),
        counter("rabbitmq_global_messages_acknowledged_total", "Messages acknowledged by clients", |done| {
            Whole(done.get(Count::Ack))
        }),
    ],
};

fn of(totals: &ProtocolTotals, what: Count) -> Figure {
    Whole(totals.activity.get(what))
}
