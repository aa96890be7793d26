//! The fields of a consumer, in RabbitMQ's words.

use broker_core::listing::Activeness;
use serde_json::json;
use types::{ConsumerKey, FieldValue};

use super::{
    connection::{host, port},
    item::{Field, OfConsumer},
};
use crate::{fields, statistics::lag};

type Of = OfConsumer;

/// What is shown of a consumer.
pub(super) const FIELDS: &[Field<Of>] = &[
    ("consumer_tag", |of, _| Some(of.consumer.tag.to_string().into())),
    ("queue", |of, site| {
        let name = site.broker.name_of_queue(of.consumer.queue).unwrap_or_default();
        Some(json!({"name": name.to_string(), "vhost": of.client.vhost().to_string()}))
    }),
    ("user", |of, _| Some(of.client.user().to_string().into())),
    ("ack_required", |of, _| Some(of.consumer.ack_required.into())),
    ("exclusive", |of, _| Some(of.consumer.exclusive.into())),
    ("active", |of, site| Some(site.broker.activeness(&of.consumer).gets_messages().into())),
    ("activity_status", |of, site| {
        Some(match site.broker.activeness(&of.consumer) {
            Activeness::Up => "up".into(),
            Activeness::SingleActive => "single_active".into(),
            Activeness::Waiting => "waiting".into(),
        })
    }),
    ("prefetch_count", |of, _| Some(of.consumer.prefetch.into())),
    // RabbitMQ has none of these three.
    ("consumer_id", |of, _| Some(id(of.consumer.key).into())),
    ("protocol", |of, _| Some(of.client.protocol().into())),
    ("messages_unacknowledged", |of, _| Some(of.consumer.unacknowledged().into())),
    // Zero, as in the settings: it may hold a message for ever.
    ("consumer_timeout", |of, _| Some(of.consumer.timeout_ms.unwrap_or(0).into())),
    ("priority", |of, _| {
        Some(of.consumer.arguments().get("x-priority").and_then(FieldValue::as_i64).unwrap_or(0).into())
    }),
    // Only consumers of streams have these two.
    ("offset", |of, _| of.consumer.stream_offset().map(lag::last_offset)),
    ("offset_lag", |of, site| Some(site.lag(of.consumer.queue, of.consumer.stream_offset()?)?.into())),
    ("arguments", |of, _| Some(fields::to_json(&of.consumer.arguments()))),
    ("channel_details", |of, site| {
        let connection = of.client.name();
        Some(json!({
            "name": format!("{connection} ({})", of.channel), "number": of.channel, "node": site.node,
            "user": of.client.user().to_string(), "connection_name": connection,
            "peer_host": host(&of.client, of.client.peer()), "peer_port": port(&of.client, of.client.peer()),
        }))
    }),
];

/// Returns the text that identifies a consumer in the cluster.
pub(crate) fn id(key: ConsumerKey) -> String {
    format!("{}.{}.{}", key.session.node.0, key.session.serial, key.number)
}
