//! Checks for listeners: whether the node that is asked accepts connections on a port, or for a protocol.

use std::collections::BTreeSet;

use axum::{
    extract::{Path, State},
    response::Response,
};
use serde_json::json;

use super::{failed, passed};
use crate::{app::App, outcome::Failure};

/// Why a check for a listener fails, in RabbitMQ's words.
const NONE: &str = "No active listener";

/// Answers 200 while the node listens on that port.
pub(super) async fn port(State(app): State<App>, Path(port): Path<String>) -> Result<Response, Failure> {
    let port: u16 = port.parse().map_err(|_| Failure::bad_request("Invalid port"))?;
    let ports: BTreeSet<u16> = app.view.process().listeners.iter().map(|(_, address)| address.port()).collect();
    if ports.contains(&port) {
        return Ok(passed(json!({"port": port})));
    }
    Ok(failed(NONE, json!({"missing": port, "ports": ports})))
}

/// Answers 200 while the node listens for all of these protocols, which are separated by commas.
pub(super) async fn protocols(State(app): State<App>, Path(asked): Path<String>) -> Response {
    let process = app.view.process();
    let active: BTreeSet<&str> = process.listeners.iter().map(|(protocol, _)| *protocol).collect();
    let asked: BTreeSet<String> = asked.split(',').map(|name| normal(name.trim())).collect();
    let missing: Vec<&String> = asked.iter().filter(|name| !process.serves(name)).collect();
    if missing.is_empty() {
        return passed(json!({"protocols": asked}));
    }
    failed(NONE, json!({"missing": missing, "protocols": active}))
}

/// Returns the name under which the node lists a protocol, for any of the names that RabbitMQ takes. Protocols that the
/// node does not speak keep their names.
fn normal(name: &str) -> String {
    let name = name.to_ascii_lowercase();
    match &*name {
        "amqp091" | "amqp0.9.1" | "amqp0-9-1" | "amqp0_9_1" => "amqp",
        "amqp1" | "amqp1.0" | "amqp1-0" | "amqp1_0" => "amqp10",
        "web-amqp" | "web_amqp" | "http/web-amqp" => "websocket",
        "amqps" | "amqp+tls" | "amqp+ssl" => "amqp/ssl",
        "mqtt3.1" | "mqtt3.1.1" | "mqtt31" | "mqtt311" | "mqtt3_1" | "mqtt3_1_1" | "mqtt5" | "mqtt50" => "mqtt",
        "mqtts" | "mqtt+tls" | "mqtt+ssl" => "mqtt/ssl",
        "webmqtt" | "web-mqtt" | "web_mqtt" => "http/web-mqtt",
        "web-mqtt/tls" | "web-mqtt/ssl" | "web-mqtt+tls" | "web-mqtt+ssl" => "https/web-mqtt",
        "stomp1.0" | "stomp1.1" | "stomp1.2" | "stomp10" | "stomp11" | "stomp12" => "stomp",
        "stomps" | "stomp+tls" | "stomp+ssl" => "stomp/ssl",
        "webstomp" | "web-stomp" | "web_stomp" => "http/web-stomp",
        "web-stomp/tls" | "web-stomp/ssl" | "web-stomp+tls" | "web-stomp+ssl" => "https/web-stomp",
        "http1" | "http1.1" | "http_api" | "management" | "management_ui" | "ui" => "http",
        "cli" | "distribution" => "clustering",
        _ => return name,
    }
    .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protocols_have_the_names_that_rabbitmq_takes() {
        for (name, expected) in [
            ("amqp", "amqp"),
            ("AMQP091", "amqp"),
            ("amqps", "amqp/ssl"),
            ("management", "http"),
            ("https", "https"),
            ("distribution", "clustering"),
            ("AMQP1.0", "amqp10"),
            ("web-amqp", "websocket"),
            ("amqp10", "amqp10"),
        ] {
            assert_eq!(normal(name), expected);
        }
    }
}
