//! Requests to the management port and to the metrics port.

use management::fuzzing::Port;

use super::Seed;
use crate::targets::{TOKEN, request};

/// `guest:guest`, for the routes that need a user.
const GUEST: &str = "Basic Z3Vlc3Q6Z3Vlc3Q=";

const DEFINITIONS: &str = r#"{"vhosts":[{"name":"v"}],"queues":[{"name":"r","vhost":"v","arguments":{"a":[1,{}]}}]}"#;

/// Name, method and target, body, and the status that shows that the request reaches its handler.
const API: [(&str, &str, &str, u16); 19] = [
    ("columns", "GET /api/queues?columns=name,arguments.x-max-length,a.b.c&sort=messages_details.rate", "", 200),
    ("page", "GET /api/exchanges/%2F?page=1&page_size=2&name=%5E(?!amq).*&use_regex=true&sort_reverse=true", "", 200),
    ("samples", "GET /mq/api/overview?lengths_age=60&lengths_incr=5&msg_rates_age=600&msg_rates_incr=60", "", 200),
    ("connections", "GET /api/connections?page=1&name=a&sort=client_properties.product", "", 200),
    ("binding", "GET /api/bindings/%2F/e/x/q/q/a.%2523", "", 200),
    ("events", "GET /api/quorate/events?since=1:5,2:6&limit=10", "", 200),
    ("health", "GET /api/health/checks/quorum-queues-without-elected-leaders/vhost/%2F/pattern/%5Ez+", "", 200),
    ("look", "GET /api/quorate/queues/%2F/q/messages?from=0&count=5&truncate=10", "", 200),
    ("export", "GET /api/definitions/%2F?download=a.json", "", 200),
    ("import", "POST /api/definitions", DEFINITIONS, 204),
    ("queue", "PUT /api/queues/%2F/r", r#"{"durable":"true","arguments":{"x-expires":1000,"a":{"b":[null]}}}"#, 201),
    ("policy", "PUT /api/policies/%2F/p", r#"{"pattern":"^q","priority":1,"definition":{"max-length":1}}"#, 201),
    ("user", "PUT /api/users/u", r#"{"password_hash":"","tags":"a,b","limits":{"max-channels":1}}"#, 201),
    ("permissions", "PUT /api/permissions/%2F/guest", r#"{"configure":"^{username}","write":".*","read":""}"#, 204),
    ("parameter", "PUT /api/global-parameters/g", r#"{"value":{"a":[1.5,"\u00e4"]}}"#, 201),
    ("trace", "POST /api/quorate/trace", r#"{"vhost":"/","exchange":"x","routing_key":"a.b","headers":{"h":1}}"#, 200),
    ("limits", "PUT /api/resource-limits", r#"{"memory_high_watermark":0.5}"#, 204),
    (
        "publish",
        "POST /api/exchanges/%2F/x/publish",
        r#"{"routing_key":"a","properties":{"headers":{"CC":["b"]}},"payload":"bQ==","payload_encoding":"base64"}"#,
        200,
    ),
    ("get", "POST /api/queues/%2F/q/get", r#"{"ackmode":"ack_requeue_true","count":2,"encoding":"auto"}"#, 200),
];

const METRICS: [(&str, &str); 3] = [
    ("plain", "/metrics"),
    ("per-object", "/metrics/per-object/"),
    ("detailed", "/metrics/detailed?family=queue_metrics&family=exchange_bindings&vhost=%2F&queue=%5Eq(?!x)"),
];

/// Returns the seeds of both targets.
///
/// # Panics
/// When a request is not answered as expected, and so would test little.
pub(super) fn seeds() -> Vec<Seed> {
    let token = format!("Bearer {TOKEN}");
    let mut requests = Vec::new();
    for (name, line, body, status) in API {
        let login = if matches!(name, "publish" | "get") { GUEST } else { &token };
        let text = format!("{line} HTTP/1.1\r\nauthorization: {login}\r\ncontent-type: application/json\r\n\r\n{body}");
        requests.push((Port::Management, name, text, status));
    }
    let form = format!(
        "POST /api/definitions HTTP/1.1\r\nauthorization: {token}\r\ncontent-type: multipart/form-data; boundary=b\r\n\r\n\
         --b\r\ncontent-disposition: form-data; name=\"file\"\r\n\r\n{DEFINITIONS}\r\n--b--\r\n"
    );
    for (name, text, status) in [
        ("form", form, 204),
        ("login", "POST /api/login HTTP/1.1\r\n\r\nusername=guest&password=guest".to_owned(), 200),
        (
            "icon",
            "GET /icon.svg HTTP/1.1\r\naccept-encoding: gzip;q=1\r\nif-none-match: W/\"a\"\r\n\r\n".to_owned(),
            200,
        ),
        ("deep-columns", format!("GET /api/queues?columns={} HTTP/1.1\r\n\r\n", "a.".repeat(16_000)), 401),
    ] {
        requests.push((Port::Management, name, text, status));
    }
    requests.extend(METRICS.map(|(name, target)| (Port::Metrics, name, format!("GET {target} HTTP/1.1\r\n\r\n"), 200)));
    let seed = |(port, name, text, status): (Port, &str, String, u16)| {
        assert_eq!(request(port, text.as_bytes()), Some(status), "{name}");
        Seed::new(if port == Port::Management { "http_requests" } else { "metrics_requests" }, name, text)
    };
    requests.into_iter().map(seed).collect()
}
