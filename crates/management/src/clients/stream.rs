//! The fields of the stream protocol's publishers and subscriptions, in RabbitMQ's words.

use broker_core::listing::Client;
use bytes::Bytes;
use serde_json::{Value, json};
use types::ShortStr;

use super::item::{Field, OfPublisher, OfSubscription, Site};
use crate::statistics::lag;

pub(super) const PUBLISHER: &[Field<OfPublisher>] = &[
    ("publisher_id", |of, _| Some(of.publisher.id.into())),
    ("reference", |of, _| Some(text(&of.publisher.reference).into())),
    ("queue", |of, _| Some(queue(&of.client, &of.publisher.stream))),
    ("connection_details", |of, site| Some(connection(&of.client, site))),
    ("published", |of, _| Some(of.publisher.published().into())),
    ("confirmed", |of, _| Some(of.publisher.confirmed().into())),
    // A publisher ends with its first message that is not stored.
    ("errored", |_, _| Some(0.into())),
];

pub(super) const SUBSCRIPTION: &[Field<OfSubscription>] = &[
    ("subscription_id", |of, _| Some(of.subscription.id.into())),
    ("queue", |of, _| Some(queue(&of.client, &of.subscription.stream))),
    ("connection_details", |of, site| Some(connection(&of.client, site))),
    ("properties", |of, _| {
        Some(of.subscription.properties.iter().map(|(name, value)| (text(name), text(value))).collect())
    }),
    ("credits", |of, _| Some(of.subscription.credit().into())),
    ("consumed", |of, _| Some(of.subscription.consumed().into())),
    ("active", |of, _| Some((!of.subscription.is_single_active || of.subscription.is_active()).into())),
    ("activity_status", |of, _| {
        Some(match (of.subscription.is_single_active, of.subscription.is_active()) {
            (false, _) => "up".into(),
            (true, true) => "single_active".into(),
            (true, false) => "waiting".into(),
        })
    }),
    ("offset", |of, _| of.subscription.next_offset().map(lag::last_offset)),
    ("offset_lag", |of, site| Some(site.lag(of.subscription.queue, of.subscription.next_offset()?)?.into())),
];

fn text(bytes: &Bytes) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn queue(client: &Client, stream: &ShortStr) -> Value {
    json!({"name": stream.to_string(), "vhost": client.vhost().to_string()})
}

fn connection(client: &Client, site: &Site<'_>) -> Value {
    json!({
        "name": client.name(), "node": site.node, "user": client.user().to_string(),
        "peer_host": client.peer().ip().to_string(), "peer_port": client.peer().port(),
    })
}
