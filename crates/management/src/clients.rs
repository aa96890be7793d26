//! Connections, channels and consumers in the JSON form of RabbitMQ's API.
//!
//! Lists are made of each node's [`share`]. The functions in this file make what nodes of older versions ask for.

mod channel;
mod connection;
mod consumer;
mod item;
pub(crate) mod older;
pub(crate) mod places;
mod sessions;
pub(crate) mod share;
mod stream;

use broker_core::{
    Secured,
    listing::{Channel, Connection, Consumer},
};
use serde_json::{Value, json};

use crate::{
    fields,
    view::{ClientsOf, question::Id},
};

pub(crate) use self::{channel::written as time_text, consumer::id as consumer_id};

/// The `protocol` of a stream connection.
pub(crate) const STREAM_PROTOCOL: &str = "stream";

/// Returns the connections of one node, or their channels or consumers, as JSON. `node` is the node's name.
pub fn clients(what: ClientsOf, node: &str, connections: &[Connection]) -> Vec<Value> {
    match what {
        ClientsOf::Connections => connections.iter().map(|one| connection(node, one)).collect(),
        ClientsOf::StreamConnections => {
            connections.iter().filter(|one| one.protocol == STREAM_PROTOCOL).map(|one| connection(node, one)).collect()
        }
        // A `Connection` does not have them.
        ClientsOf::StreamPublishers | ClientsOf::StreamConsumers => Vec::new(),
        ClientsOf::Channels => {
            let channels = connections.iter().flat_map(|one| one.channels.iter().map(move |channel| (one, channel)));
            channels.map(|(one, channel)| self::channel(node, one, channel)).collect()
        }
        ClientsOf::Consumers => {
            let channels = connections.iter().flat_map(|one| one.channels.iter().map(move |channel| (one, channel)));
            let consumers =
                channels.flat_map(|(one, channel)| channel.consumers.iter().map(move |c| (one, channel, c)));
            consumers.map(|(one, channel, consumer)| self::consumer(node, one, channel, consumer)).collect()
        }
    }
}

/// Adds RabbitMQ's fields of TLS to a connection.
pub(crate) fn add_tls(connection: &mut Value, secured: &Secured) {
    let Secured { protocol, cipher, key_exchange, hash, certificate } = secured;
    connection["ssl"] = json!(true);
    let certificate = certificate.as_ref();
    for (name, value) in [
        ("ssl_protocol", Some(protocol)),
        ("ssl_cipher", Some(cipher)),
        ("ssl_key_exchange", Some(key_exchange)),
        ("ssl_hash", Some(hash)),
        ("peer_cert_subject", certificate.map(|certificate| &certificate.subject)),
        ("peer_cert_issuer", certificate.map(|certificate| &certificate.issuer)),
        ("peer_cert_validity", certificate.map(|certificate| &certificate.validity)),
    ] {
        connection[name] = json!(value);
    }
}

fn connection(node: &str, one: &Connection) -> Value {
    json!({
        "name": one.name, "node": node, "user": one.user.to_string(), "vhost": one.vhost.to_string(),
        "user_provided_name": one.client_properties.get("connection_name").map(fields::value_to_json),
        "protocol": one.protocol, "auth_mechanism": one.auth_mechanism.to_string(), "type": "network", "ssl": false,
        "state": one.state.as_str(), "channels": one.channels.len(), "connected_at": one.connected_at.0,
        "peer_host": one.peer.ip().to_string(), "peer_port": one.peer.port(),
        "host": one.local.ip().to_string(), "port": one.local.port(),
        "frame_max": one.frame_max, "channel_max": one.channel_max, "timeout": one.heartbeat_s,
        "recv_oct": one.received_bytes, "send_oct": one.sent_bytes,
        "client_properties": fields::to_json(&one.client_properties),
    })
}

fn channel(node: &str, one: &Connection, channel: &Channel) -> Value {
    json!({
        "name": channel.name(one), "number": channel.number, "node": node, "user": one.user.to_string(),
        "vhost": one.vhost.to_string(), "prefetch_count": channel.prefetch,
        "global_prefetch_count": channel.shared_prefetch, "messages_unacknowledged": channel.unacknowledged,
        "messages_unconfirmed": channel.unconfirmed, "acks_uncommitted": channel.uncommitted_acks,
        "confirm": channel.confirm, "transactional": channel.transactional, "consumer_count": channel.consumers.len(),
        "state": one.state.as_str(), "connection_details": details(one),
    })
}

fn consumer(node: &str, one: &Connection, channel: &Channel, consumer: &Consumer) -> Value {
    json!({
        "consumer_tag": consumer.tag.to_string(), "user": one.user.to_string(),
        "queue": {"name": consumer.queue.to_string(), "vhost": one.vhost.to_string()},
        "ack_required": consumer.ack_required, "prefetch_count": consumer.prefetch, "exclusive": consumer.exclusive,
        "active": consumer.active, "activity_status": if consumer.active { "up" } else { "waiting" },
        "priority": consumer.priority, "arguments": fields::to_json(&consumer.arguments),
        "channel_details": {
            "name": channel.name(one), "number": channel.number, "node": node, "user": one.user.to_string(),
            "connection_name": one.name, "peer_host": one.peer.ip().to_string(), "peer_port": one.peer.port(),
        },
    })
}

fn details(one: &Connection) -> Value {
    json!({"name": one.name, "peer_host": one.peer.ip().to_string(), "peer_port": one.peer.port()})
}

#[cfg(test)]
mod tests {
    use broker_core::ClientCertificate;

    use super::*;

    #[test]
    fn a_connection_with_tls_has_rabbitmqs_fields() {
        let text = str::to_owned;
        let (subject, issuer, validity) = (text("CN=app"), text("CN=CA"), text("from - until"));
        let certificate = Some(ClientCertificate { subject, issuer, validity, login_name: None });
        let (protocol, cipher) = (text("tlsv1.3"), text("aes_256_gcm"));
        let mut secured = Secured { protocol, cipher, key_exchange: text("any"), hash: text("sha384"), certificate };
        let mut connection = json!({"name": "c", "ssl": false});
        add_tls(&mut connection, &secured);
        let mut expected = json!({
            "name": "c", "ssl": true, "ssl_protocol": "tlsv1.3", "ssl_cipher": "aes_256_gcm", "ssl_key_exchange": "any",
            "ssl_hash": "sha384", "peer_cert_subject": "CN=app", "peer_cert_issuer": "CN=CA",
            "peer_cert_validity": "from - until",
        });
        assert_eq!(connection, expected);
        secured.certificate = None;
        add_tls(&mut connection, &secured);
        for name in ["peer_cert_subject", "peer_cert_issuer", "peer_cert_validity"] {
            expected[name] = Value::Null;
        }
        assert_eq!(connection, expected);
    }
}
