//! Metrics of connections and channels.

use broker_core::{
    listing::{Channel, Connection},
    statistics::{Activity, Count},
};

use super::super::{
    family::{Family, counter, gauge},
    figures::wide,
    text::Figure::Whole,
};

const CONNECTION: &[&str] = &["connection"];
const CHANNEL: &[&str] = &["connection", "channel"];

/// What a connection has moved: bytes that came, and bytes that went.
pub(crate) const CONNECTION_BYTES: Family<(u64, u64)> = Family {
    name: "connection_coarse_metrics",
    labels: CONNECTION,
    columns: &[
        counter("rabbitmq_connection_incoming_bytes_total", "Bytes received from clients", |bytes| Whole(bytes.0)),
        counter("rabbitmq_connection_outgoing_bytes_total", "Bytes sent to clients", |bytes| Whole(bytes.1)),
    ],
};

/// What a connection has.
pub(crate) const CONNECTIONS: Family<Connection> = Family {
    name: "connection_metrics",
    labels: CONNECTION,
    columns: &[gauge("rabbitmq_connection_channels", "Open channels of the connection", |connection| {
        Whole(wide(connection.channels.len()))
    })],
};

/// How many consumers a channel has.
pub(crate) const CHANNEL_CONSUMERS: Family<u64> = Family {
    name: "channel_metrics",
    labels: CHANNEL,
    columns: &[gauge("rabbitmq_channel_consumers", "Consumers on the channel", |consumers| Whole(*consumers))],
};

/// What a channel has.
pub(crate) const CHANNELS: Family<Channel> = Family {
    name: "channel_metrics",
    labels: CHANNEL,
    columns: &[
        gauge("rabbitmq_channel_messages_unacked", "Delivered messages not yet acknowledged", |channel| {
            Whole(channel.unacknowledged)
        }),
        gauge("rabbitmq_channel_messages_unconfirmed", "Published messages not yet confirmed", |channel| {
            Whole(channel.unconfirmed)
        }),
        gauge("rabbitmq_channel_acks_uncommitted", "Acknowledgements in an uncommitted transaction", |channel| {
            Whole(channel.uncommitted_acks)
        }),
        gauge("rabbitmq_consumer_prefetch", "Prefetch limit for each new consumer; 0 means no limit", |channel| {
            Whole(channel.prefetch.into())
        }),
        gauge(
            "rabbitmq_channel_prefetch",
            "Prefetch limit shared by the channel's consumers; 0 means no limit",
            |channel| Whole(channel.shared_prefetch.into()),
        ),
    ],
};

/// What was published on all channels.
pub(crate) const CHANNEL_EXCHANGES: Family<Activity> = Family {
    name: "channel_exchange_metrics",
    labels: &[],
    columns: &[
        counter("rabbitmq_channel_messages_published_total", "Messages published by clients", |done| {
            Whole(done.get(Count::Publish))
        }),
        counter("rabbitmq_channel_messages_confirmed_total", "Messages confirmed to publishers", |done| {
            Whole(done.get(Count::Confirm))
        }),
        counter(
            "rabbitmq_channel_messages_unroutable_returned_total",
            "Unroutable messages returned to publishers",
            |d| Whole(d.get(Count::ReturnUnroutable)),
        ),
        counter("rabbitmq_channel_messages_unroutable_dropped_total", "Unroutable messages dropped", |d| {
            Whole(d.get(Count::DropUnroutable))
        }),
    ],
};

/// What went to clients on all channels.
pub(crate) const CHANNEL_QUEUES: Family<Activity> = Family {
    name: "channel_queue_metrics",
    labels: &[],
    columns: &[
        counter("rabbitmq_channel_get_ack_total", "Messages fetched with basic.get in manual ack mode", |done| {
            Whole(done.get(Count::Get))
        }),
        counter("rabbitmq_channel_get_total", "Messages fetched with basic.get in automatic ack mode", |done| {
            Whole(done.get(Count::GetNoAck))
        }),
        counter(
            "rabbitmq_channel_messages_delivered_ack_total",
            "Messages delivered to consumers in manual ack mode",
            |done| Whole(done.get(Count::Deliver)),
        ),
        counter(
            "rabbitmq_channel_messages_delivered_total",
            "Messages delivered to consumers in automatic ack mode",
            |done| Whole(done.get(Count::DeliverNoAck)),
        ),
        counter("rabbitmq_channel_messages_redelivered_total", "Messages redelivered", |done| {
            Whole(done.get(Count::Redeliver))
        }),
        counter("rabbitmq_channel_messages_acked_total", "Messages acknowledged by clients", |done| {
            Whole(done.get(Count::Ack))
        }),
        counter("rabbitmq_channel_get_empty_total", "Calls of basic.get on an empty queue", |done| {
            Whole(done.get(Count::GetEmpty))
        }),
    ],
};

/// What went from channels to queues.
pub(crate) const CHANNEL_ROUTED: Family<Activity> = Family {
    name: "channel_queue_exchange_metrics",
    labels: &[],
    columns: &[counter(
        "rabbitmq_queue_messages_published_total",
        "Messages routed, counted once per destination queue",
        |done| Whole(done.get(Count::PublishOut)),
    )],
};
