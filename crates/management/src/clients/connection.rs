//! The fields of a connection, in RabbitMQ's words.

use std::{net::SocketAddr, sync::Arc};

use broker_core::{
    ClientCertificate, Secured,
    listing::{Client, Traffic},
};
use replication::clock;
use serde_json::{Value, json};
use types::FieldValue;

use super::{
    item::{Field, Site, garbage_collection, samples},
    sessions,
};
use crate::{fields, statistics::details};

type Of = Arc<Client>;

/// The end of the `protocol` of an AMQP 1.0 connection, over WebSocket or not.
const AMQP_1_0: &str = "AMQP 1-0";

/// What lists show that leave everything else out.
pub(super) const BRIEF: &[Field<Of>] = &[
    ("name", |c, _| Some(c.name().into())),
    ("vhost", |c, _| Some(c.vhost().to_string().into())),
    ("user", |c, _| Some(c.user().to_string().into())),
    ("node", |_, site| Some(site.node.into())),
];

/// The AMQP 1.0 sessions of a connection, with the user, which decides who may see them.
pub(super) const SESSIONS: &[Field<Of>] = &[
    ("user", |c, _| Some(c.user().to_string().into())),
    ("sessions", |c, _| Some(c.link_sessions().iter().map(sessions::show).collect())),
];

/// What is shown of a connection.
pub(super) const FIELDS: &[Field<Of>] = &[
    ("name", |c, _| Some(c.name().into())),
    ("vhost", |c, _| Some(c.vhost().to_string().into())),
    ("user", |c, _| Some(c.user().to_string().into())),
    ("node", |_, site| Some(site.node.into())),
    ("user_who_performed_action", |c, _| Some(c.user().to_string().into())),
    ("user_provided_name", |c, _| {
        Some(text_property(c, "connection_name").or_else(|| client_id(c)).unwrap_or_default())
    }),
    ("client_id", |c, _| client_id(c)),
    ("container_id", |c, _| c.protocol().ends_with(AMQP_1_0).then(|| text_property(c, "container_id"))?),
    ("type", |c, _| Some(if c.is_direct() { "direct" } else { "network" }.into())),
    ("protocol", |c, _| Some(c.protocol().into())),
    ("auth_mechanism", |c, _| Some(c.mechanism().to_string().into())),
    ("state", |c, site| Some(c.state(site.is_alarmed).as_str().into())),
    ("blocked_reason", |c, _| Some(c.block_reason()?.to_string().into())),
    ("connected_at", |c, _| Some(c.connected_at().0.into())),
    ("host", |c, _| Some(host(c, c.local()))),
    ("port", |c, _| Some(port(c, c.local()))),
    ("peer_host", |c, _| Some(host(c, c.peer()))),
    ("peer_port", |c, _| Some(port(c, c.peer()))),
    ("frame_max", |c, _| Some(c.tuning().0.into())),
    ("channel_max", |c, _| Some(c.tuning().1.into())),
    ("timeout", |c, _| Some(c.tuning().2.into())),
    ("channels", |c, _| Some(c.channel_count().into())),
    ("ssl", |c, _| Some(c.secured().is_some().into())),
    ("ssl_protocol", |c, _| Some(tls(c, |tls| &tls.protocol))),
    ("ssl_key_exchange", |c, _| Some(tls(c, |tls| &tls.key_exchange))),
    ("ssl_cipher", |c, _| Some(tls(c, |tls| &tls.cipher))),
    ("ssl_hash", |c, _| Some(tls(c, |tls| &tls.hash))),
    ("peer_cert_subject", |c, _| Some(certificate(c, |certificate| &certificate.subject))),
    ("peer_cert_issuer", |c, _| Some(certificate(c, |certificate| &certificate.issuer))),
    ("peer_cert_validity", |c, _| Some(certificate(c, |certificate| &certificate.validity))),
    ("client_properties", |c, _| Some(fields::to_json(&c.properties()))),
    ("recv_oct", |c, _| Some(c.received().bytes.into())),
    ("recv_oct_details", |c, site| Some(rate(c, site, c.received(), 0))),
    ("recv_cnt", |c, _| Some(c.received().times.into())),
    ("send_oct", |c, _| Some(c.sent().bytes.into())),
    ("send_oct_details", |c, site| Some(rate(c, site, c.sent(), 1))),
    ("send_cnt", |c, _| Some(c.sent().times.into())),
    ("send_pend", |c, _| Some(c.unsent_bytes().into())),
    ("reductions", |_, _| Some(0.into())),
    ("reductions_details", |_, _| Some(json!({"rate": 0.0}))),
    ("garbage_collection", |_, _| Some(garbage_collection())),
];

/// Returns the host of one of a connection's addresses, or null if it has no socket.
pub(super) fn host(client: &Client, address: SocketAddr) -> Value {
    if client.is_direct() { Value::Null } else { address.ip().to_string().into() }
}

/// Returns the port of one of a connection's addresses, or null if it has no socket.
pub(super) fn port(client: &Client, address: SocketAddr) -> Value {
    if client.is_direct() { Value::Null } else { address.port().into() }
}

/// Returns the client id of an MQTT connection.
fn client_id(client: &Client) -> Option<Value> {
    client.protocol().contains("MQTT").then(|| text_property(client, "client_id"))?
}

/// Returns a client property, if it is text.
fn text_property(client: &Client, name: &str) -> Option<Value> {
    client.properties().get(name).filter(|value| matches!(value, FieldValue::LongStr(_))).map(fields::value_to_json)
}

/// Returns what stands beside the bytes that have gone one way.
fn rate(client: &Client, site: &Site<'_>, traffic: Traffic, way: usize) -> Value {
    let range = site.ranges.data_rates.filter(|_| site.is_detailed);
    let past = range.map(|range| samples(range.times(clock::now().0 / 1000), &client.past_bytes()));
    let past = past.map(|past| past.into_iter().map(|(time, bytes)| (time, bytes[way])).collect::<Vec<_>>());
    details(traffic.rate, past.as_deref())
}

fn tls(client: &Client, part: impl FnOnce(&Secured) -> &String) -> Value {
    client.secured().map(|secured| part(secured).as_str()).into()
}

fn certificate(client: &Client, part: impl FnOnce(&ClientCertificate) -> &String) -> Value {
    let certificate = client.secured().and_then(|secured| secured.certificate.as_ref());
    certificate.map(|certificate| part(certificate).as_str()).into()
}
