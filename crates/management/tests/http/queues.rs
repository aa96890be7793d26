//! Queues and exchanges: how they are declared, listed and deleted.

use std::sync::Arc;

use broker_core::{Broker, NewQueue};
use bytes::Bytes;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use types::{FieldTable, ShortStr};

use crate::{
    Server,
    rights::{ask, fake::Fake},
    send, start_broker,
};

/// A node whose first user is an administrator with all permissions.
pub(crate) async fn start() -> (Arc<Broker>, Server) {
    let (_, broker) = Fake::start();
    let server = start_broker(Arc::clone(&broker)).await;
    (broker, server)
}

/// Sends a request, and returns the status and the document; null when there is none.
pub(crate) async fn call(server: &Server, route: &str, body: &Value) -> (u16, Value) {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let (status, text) = ask(server, Some(("guest", "guest")), route, &body).await;
    (status, if text.is_empty() { Value::Null } else { serde_json::from_str(&text).expect(&text) })
}

fn names(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|one| one["name"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn what_a_body_leaves_out_has_rabbitmqs_defaults() {
    let (_broker, server) = start().await;
    for (body, durable, auto_delete) in [
        (Value::Null, false, false),
        (json!({"durable": "true", "auto_delete": "true"}), true, true),
        (json!({"durable": true, "unknown": 1}), true, false),
    ] {
        assert_eq!(call(&server, "PUT /api/queues/%2F/q", &body).await, (201, Value::Null), "{body}");
        assert_eq!(call(&server, "PUT /api/queues/%2F/q", &body).await, (204, Value::Null), "{body}");
        let (_, queue) = call(&server, "GET /api/queues/%2F/q", &Value::Null).await;
        assert_eq!((&queue["durable"], &queue["auto_delete"]), (&json!(durable), &json!(auto_delete)), "{body}");
        assert_eq!(call(&server, "DELETE /api/queues/%2F/q", &Value::Null).await.0, 204);

        assert_eq!(call(&server, "PUT /api/exchanges/%2F/x", &body).await.0, 201, "{body}");
        let (_, exchange) = call(&server, "GET /api/exchanges/%2F/x", &Value::Null).await;
        assert_eq!((&exchange["durable"], &exchange["type"]), (&json!(durable), &json!("direct")), "{body}");
        assert_eq!(call(&server, "DELETE /api/exchanges/%2F/x", &Value::Null).await.0, 204);
    }
}

#[tokio::test]
async fn what_cannot_be_is_refused_with_rabbitmqs_codes() {
    let (_broker, server) = start().await;
    call(&server, "PUT /api/queues/%2F/q", &json!({"durable": true})).await;
    call(&server, "PUT /api/exchanges/%2F/x", &json!({"type": "fanout"})).await;
    call(&server, "POST /api/bindings/%2F/e/x/q/q", &Value::Null).await;
    let publish = json!({"routing_key": "q", "properties": {}, "payload": "m", "payload_encoding": "string"});
    call(&server, "POST /api/exchanges/%2F/amq.default/publish", &publish).await;
    for (route, body, status, reason) in [
        ("POST /api/exchanges/%2F/amq.rabbitmq.trace/publish", publish, 400, "internal exchange"),
        ("PUT /api/queues/%2F/q", json!({}), 400, "inequivalent arg 'durable' for queue 'q' in vhost '/'"),
        ("PUT /api/queues/%2F/q", json!({"durable": "yes"}), 400, "neither true nor false"),
        ("PUT /api/queues/%2F/r", json!({"node": "nobody"}), 400, "Node nobody could not be contacted"),
        ("PUT /api/queues/%2F/amq.q", json!({}), 401, "Access refused."),
        ("PUT /api/queues/none/q", json!({}), 404, "vhost_not_found"),
        ("DELETE /api/queues/%2F/q?if-empty=true", Value::Null, 400, "not empty"),
        ("DELETE /api/queues/%2F/none", Value::Null, 404, "Not Found"),
        ("POST /api/queues/%2F/q/actions", json!({"action": "sync"}), 400, "not_supported: sync"),
        ("POST /api/queues/%2F/q/actions", json!({}), 400, "[{key_missing,action}]"),
        ("PUT /api/exchanges/%2F/x", json!({}), 400, "inequivalent arg 'type' for exchange 'x' in vhost '/'"),
        ("PUT /api/exchanges/%2F/y", json!({"type": "none"}), 400, "unknown exchange type 'none'"),
        ("DELETE /api/exchanges/%2F/x?if-unused=true", Value::Null, 400, "in use"),
        ("DELETE /api/exchanges/%2F/amq.default", Value::Null, 401, "Access refused."),
    ] {
        let (answered, text) = call(&server, route, &body).await;
        assert_eq!(answered, status, "{route} {body}: {text}");
        assert!(text["reason"].as_str().unwrap().contains(reason), "{route} {body}: {text}");
    }
}

#[tokio::test]
async fn the_default_exchange_has_a_name_in_paths() {
    let (_broker, server) = start().await;
    let (status, exchange) = call(&server, "GET /api/exchanges/%2F/amq.default", &Value::Null).await;
    assert_eq!((status, &exchange["name"], &exchange["type"]), (200, &json!(""), &json!("direct")));
    let (_, list) = call(&server, "GET /api/exchanges/%2F?page=1&name=amq.t&columns=name", &Value::Null).await;
    assert_eq!(list["items"], json!([{"name": "amq.topic"}]));
}

#[tokio::test]
async fn lists_have_the_queues_that_are_asked_for_in_that_order() {
    let (_broker, server) = start().await;
    for (name, durable) in [("b", true), ("a", true), ("C", false), ("d", true)] {
        call(&server, &format!("PUT /api/queues/%2F/{name}"), &json!({ "durable": durable })).await;
    }
    for (query, expected) in [
        ("", vec!["C", "a", "b", "d"]),
        ("?sort=name&sort_reverse=true", vec!["d", "b", "a", "C"]),
        ("?sort=durable", vec!["C", "a", "b", "d"]),
        ("?sort=durable&sort_reverse=true", vec!["d", "b", "a", "C"]),
        ("?sort=messages", vec!["C", "a", "b", "d"]),
        ("?sort=no.such.field", vec!["C", "a", "b", "d"]),
        ("?disable_stats=true", vec!["C", "a", "b", "d"]),
    ] {
        for list in ["queues", "queues/%2F", "queues/detailed"] {
            let (status, whole) = call(&server, &format!("GET /api/{list}{query}"), &Value::Null).await;
            assert_eq!((status, names(&whole)), (200, expected.clone()), "{list}{query}");
            let more = if query.is_empty() { "?" } else { "&" };
            let route = format!("GET /api/{list}{query}{more}page=2&page_size=3");
            let (_, page) = call(&server, &route, &Value::Null).await;
            assert_eq!(names(&page["items"]), expected[3..], "{route}");
            assert_eq!((&page["total_count"], &page["page_count"]), (&json!(4), &json!(2)), "{route}");
        }
    }
    let (_, page) = call(&server, "GET /api/queues?page=1&name=%5E%5Babc%5D%24&use_regex=true", &Value::Null).await;
    assert_eq!((names(&page["items"]), &page["filtered_count"]), (vec!["C", "a", "b"], &json!(3)));
    assert_eq!(call(&server, "GET /api/queues?page=9", &Value::Null).await.0, 400);
    let (_, chosen) = call(&server, "GET /api/queues?columns=name,durable", &Value::Null).await;
    assert_eq!(chosen[0], json!({"name": "C", "durable": false}));
}

#[tokio::test]
async fn a_list_of_many_parts_is_one_list() {
    let (broker, server) = start().await;
    let empty = call(&server, "GET /api/queues", &Value::Null).await;
    assert_eq!(empty, (200, json!([])));
    for number in 0..450 {
        declare(&broker, format!("q{number:03}").as_bytes()).await;
    }
    // In HTTP/1.0 it has no marks between its parts.
    let request = "GET /api/queues?columns=name HTTP/1.0\r\nauthorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n\r\n";
    let all: Value = serde_json::from_str(&send(&server, request).await.2).unwrap();
    assert_eq!(names(&all), (0..450).map(|number| format!("q{number:03}")).collect::<Vec<_>>());
}

#[tokio::test]
async fn every_name_that_amqp_takes_can_be_used() {
    let (broker, server) = start().await;
    let long = "n".repeat(255);
    for (name, path, shown) in [
        (&b"a/b"[..], "a%2Fb", "a/b"),
        (b"a b+c", "a%20b+c", "a b+c"),
        (b"~%41", "~%2541", "~%41"),
        (b"detailed", "detailed", "detailed"),
        ("gr\u{fc}n".as_bytes(), "gr%C3%BCn", "gr\u{fc}n"),
        (b"\xff\0", "%FF%00", "\u{fffd}\0"),
        (long.as_bytes(), &long, &long),
    ] {
        declare(&broker, name).await;
        let (status, queue) = call(&server, &format!("GET /api/queues/%2F/{path}"), &Value::Null).await;
        assert_eq!((status, &queue["name"]), (200, &json!(shown)), "{path}");
        assert_eq!(call(&server, &format!("GET /api/queues/%2F/{path}/bindings"), &Value::Null).await.0, 200);
        assert_eq!(call(&server, &format!("DELETE /api/queues/%2F/{path}/contents"), &Value::Null).await.0, 204);
        assert_eq!(call(&server, &format!("DELETE /api/queues/%2F/{path}"), &Value::Null).await.0, 204, "{path}");
    }
    let (status, _) = call(&server, &format!("PUT /api/queues/%2F/{long}n"), &Value::Null).await;
    assert_eq!(status, 400);
}

#[tokio::test]
async fn a_queue_has_the_fields_that_tools_read() {
    let (_broker, server) = start().await;
    call(&server, "PUT /api/queues/%2F/q", &json!({"durable": true, "arguments": {"x-max-length": 5}})).await;
    let publish = json!({"routing_key": "q", "properties": {}, "payload": "four", "payload_encoding": "string"});
    call(&server, "POST /api/exchanges/%2F/amq.default/publish", &publish).await;
    let (_, queue) = call(&server, "GET /api/queues/%2F/q", &Value::Null).await;
    for (field, expected) in [
        ("arguments", json!({"x-max-length": 5})),
        ("messages", json!(1)),
        ("messages_ready", json!(1)),
        ("messages_unacknowledged", json!(0)),
        ("consumers", json!(0)),
        ("policy", Value::Null),
        ("effective_policy_definition", json!({})),
        ("consumer_details", json!([])),
        ("head_message_timestamp", Value::Null),
        ("exclusive", json!(false)),
    ] {
        assert_eq!(queue[field], expected, "{field}: {queue}");
    }
    for field in
        ["memory", "consumer_utilisation", "messages_persistent", "message_bytes", "state", "online", "members"]
    {
        assert!(queue.get(field).is_some(), "{field}: {queue}");
    }
    let (_, basic) = call(&server, "GET /api/queues?disable_stats=true&enable_queue_totals=true", &Value::Null).await;
    assert!(basic[0].get("messages").is_some() && basic[0].get("memory").is_none(), "{basic}");
}

async fn declare(broker: &Broker, name: &[u8]) {
    let name = ShortStr::from_bytes(Bytes::copy_from_slice(name)).unwrap();
    let (vhost, arguments) = (ShortStr::from_static("/"), FieldTable::default());
    let new = NewQueue { vhost, name, durable: true, auto_delete: false, arguments };
    assert_eq!(broker.declare_queue(new).await, Ok(true));
}

#[tokio::test]
async fn a_list_that_is_made_while_it_is_sent_is_compressed_to_its_end() {
    let (_broker, server) = start().await;
    for number in 0..3 {
        call(&server, &format!("PUT /api/queues/%2F/q{number}"), &Value::Null).await;
    }
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    let login = "authorization: Basic Z3Vlc3Q6Z3Vlc3Q=";
    let request = format!("GET /api/queues HTTP/1.1\r\nhost: localhost\r\naccept-encoding: gzip\r\n{login}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer).await.unwrap();
    let head = String::from_utf8_lossy(&answer).to_ascii_lowercase();
    assert!(head.starts_with("http/1.1 200") && head.contains("content-encoding: gzip"), "{head}");
    assert!(answer.ends_with(b"\r\n0\r\n\r\n"), "it ends with {:?}", &answer[answer.len().saturating_sub(9)..]);
}
