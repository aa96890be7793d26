//! The commands of RabbitMQ's MQTT and STOMP plugins.

use super::{Action::List, Command, Extra, Listing, Scope, at, command, key};

const CONNECTIONS: Listing = Listing {
    path: "connections",
    keys: &[
        key("client_id"),
        at("conn_name", "name"),
        at("connection_state", "state"),
        key("protocol"),
        key("node"),
        key("user"),
        key("vhost"),
        key("host"),
        key("port"),
        key("peer_host"),
        key("peer_port"),
        key("ssl"),
        key("ssl_protocol"),
        key("ssl_key_exchange"),
        key("ssl_cipher"),
        key("ssl_hash"),
        key("timeout"),
        key("connected_at"),
    ],
    defaults: &["client_id", "conn_name"],
    is_wanted: |_, item| item["protocol"].as_str().is_some_and(|name| name.starts_with("MQTT")),
};

const WEB_CONNECTIONS: Listing = Listing {
    is_wanted: |_, item| item["protocol"].as_str().is_some_and(|name| name.starts_with("Web MQTT")),
    ..CONNECTIONS
};

const STOMP_CONNECTIONS: Listing = Listing {
    // All but `client_id`.
    keys: CONNECTIONS.keys.split_at(1).1,
    defaults: &["conn_name", "protocol"],
    is_wanted: |_, item| item["protocol"].as_str().is_some_and(|name| name.contains("STOMP")),
    ..CONNECTIONS
};

pub(super) const COMMANDS: &[Command] = &[
    command("list_stomp_connections", &[], "Listing STOMP connections ...", List(&STOMP_CONNECTIONS))
        .extra(Extra::Many("column"))
        .scope(Scope::Both),
    command("list_mqtt_connections", &[], "Listing MQTT connections ...", List(&CONNECTIONS))
        .extra(Extra::Many("column"))
        .scope(Scope::Both),
    command("list_web_mqtt_connections", &[], "Listing Web MQTT connections ...", List(&WEB_CONNECTIONS))
        .extra(Extra::Many("column"))
        .scope(Scope::Both),
];
