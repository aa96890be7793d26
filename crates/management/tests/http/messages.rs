//! Messages: published, taken, looked at and moved.

use serde_json::{Value, json};

use crate::{
    Server,
    queues::{call, start},
};

pub(crate) const TO_DEFAULT: &str = "POST /api/exchanges/%2F/amq.default/publish";

pub(crate) fn message(key: &str, payload: &str) -> Value {
    json!({"routing_key": key, "properties": {}, "payload": payload, "payload_encoding": "string"})
}

pub(crate) async fn declare(server: &Server, name: &str, arguments: Value) {
    let body = json!({"durable": true, "arguments": arguments});
    assert_eq!(call(server, &format!("PUT /api/queues/%2F/{name}"), &body).await.0, 201);
}

pub(crate) async fn take(server: &Server, queue: &str, count: u64, ackmode: &str) -> Vec<Value> {
    let body = json!({"count": count, "ackmode": ackmode, "encoding": "auto"});
    let (status, taken) = call(server, &format!("POST /api/queues/%2F/{queue}/get"), &body).await;
    assert_eq!(status, 200, "{taken}");
    taken.as_array().unwrap().clone()
}

async fn payloads(server: &Server, queue: &str) -> Vec<String> {
    let (status, seen) = call(server, &format!("GET /api/quorate/queues/%2F/{queue}/messages"), &Value::Null).await;
    assert_eq!(status, 200, "{seen}");
    seen["messages"].as_array().unwrap().iter().map(|one| one["payload"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn a_published_message_is_taken_as_it_was() {
    let (_broker, server) = start().await;
    declare(&server, "q", json!({})).await;
    let properties = json!({"headers": {"a": 1}, "delivery_mode": 2, "type": "t"});
    let publish =
        json!({"routing_key": "q", "properties": properties, "payload": "/wA=", "payload_encoding": "base64"});
    assert_eq!(call(&server, TO_DEFAULT, &publish).await, (200, json!({"routed": true})));
    assert_eq!(call(&server, TO_DEFAULT, &message("none", "m")).await, (200, json!({"routed": false})));
    let mut expected = json!({
        "payload_bytes": 2, "redelivered": false, "exchange": "", "routing_key": "q", "message_count": 0,
        "properties": properties, "payload": "/wA=", "payload_encoding": "base64", "sender": {"backend": "unknown"},
    });
    assert_eq!(take(&server, "q", 5, "ack_requeue_true").await, [expected.clone()]);
    expected["redelivered"] = json!(true);
    assert_eq!(take(&server, "q", 1, "reject_requeue_true").await, [expected.clone()]);
    assert_eq!(take(&server, "q", 1, "ack_requeue_false").await, [expected]);
    assert!(take(&server, "q", 1, "ack_requeue_false").await.is_empty());
}

#[tokio::test]
async fn messages_are_taken_in_their_order_and_may_be_dead_lettered() {
    let (_broker, server) = start().await;
    declare(&server, "dead", json!({})).await;
    declare(&server, "q", json!({"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})).await;
    for payload in ["1", "2", "3"] {
        call(&server, TO_DEFAULT, &message("q", payload)).await;
    }
    let taken = take(&server, "q", 2, "reject_requeue_false").await;
    let shown: Vec<_> = taken.iter().map(|one| (one["payload"].clone(), one["message_count"].clone())).collect();
    assert_eq!(shown, [(json!("1"), json!(2)), (json!("2"), json!(1))]);
    assert_eq!(payloads(&server, "q").await, ["3"]);
    let dead = async {
        while payloads(&server, "dead").await.len() < 2 {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(std::time::Duration::from_secs(10), dead).await.expect("they are dead-lettered");
}

#[tokio::test]
async fn what_amqp_refuses_is_refused() {
    let (_broker, server) = start().await;
    declare(&server, "full", json!({"x-max-length": 0, "x-overflow": "reject-publish"})).await;
    declare(&server, "single", json!({"x-single-active-consumer": true})).await;
    let get = json!({"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"});
    let with = |field: &str, value: Value| {
        let mut body = message("full", "m");
        body[field] = value;
        body
    };
    for (route, body, status, reason) in [
        (TO_DEFAULT, message("full", "m"), 400, "rejected Unable to publish message. Check queue limits."),
        (TO_DEFAULT, with("properties", json!({"user_id": "x"})), 400, "406 PRECONDITION_FAILED - user_id property"),
        (TO_DEFAULT, with("payload", json!(1)), 400, "payload_not_string"),
        (TO_DEFAULT, with("payload_encoding", json!("gzip")), 400, "unsupported_encoding"),
        (TO_DEFAULT, with("payload_encoding", json!("base64")), 400, "not base64"),
        (TO_DEFAULT, json!({"properties": {}}), 400, "[{key_missing,routing_key}]"),
        ("POST /api/exchanges/%2F/none/publish", message("k", "m"), 404, "exchange_not_found"),
        ("POST /api/queues/%2F/none/get", get.clone(), 404, "queue_not_found"),
        ("POST /api/queues/%2F/single/get", get.clone(), 400, "405 RESOURCE_LOCKED - "),
        (
            "POST /api/queues/%2F/full/get",
            json!({"count": -1, "ackmode": "ack_requeue_true", "encoding": "auto"}),
            400,
            "-1",
        ),
        ("POST /api/queues/%2F/full/get", json!({"count": 1, "ackmode": "x", "encoding": "auto"}), 400, "ackmode 'x'"),
        ("POST /api/queues/%2F/full/get", json!({"count": 1}), 400, "[{key_missing,ackmode}]"),
    ] {
        let (answered, text) = call(&server, route, &body).await;
        assert_eq!(answered, status, "{route} {body}: {text}");
        assert!(text["reason"].as_str().unwrap().contains(reason), "{route} {body}: {text}");
    }
}

#[tokio::test]
async fn an_alarm_holds_publishers_back_here_too() {
    let (broker, server) = start().await;
    declare(&server, "q", json!({})).await;
    broker.set_alarm(Some("low on memory"));
    let (status, text) = call(&server, TO_DEFAULT, &message("q", "m")).await;
    assert_eq!((status, &text["reason"]), (503, &json!("publishers are blocked: low on memory")));
    broker.set_alarm(None);
    assert_eq!(call(&server, TO_DEFAULT, &message("q", "m")).await.0, 200);
}

#[tokio::test]
async fn looking_at_messages_changes_nothing() {
    let (_broker, server) = start().await;
    declare(&server, "q", json!({})).await;
    for number in 0..70 {
        call(&server, TO_DEFAULT, &message("q", &format!("m{number}"))).await;
    }
    let (mut seen, mut from) = (Vec::new(), json!(0));
    while !from.is_null() {
        let route = format!("GET /api/quorate/queues/%2F/q/messages?count=30&truncate=2&from={from}");
        let (_, page) = call(&server, &route, &Value::Null).await;
        let messages = page["messages"].as_array().unwrap();
        assert!(messages.len() <= 30 && !messages.is_empty(), "{page}");
        seen.extend(messages.iter().map(|one| (one["payload"].clone(), one["payload_bytes"].clone())));
        from = page["next"].clone();
    }
    assert_eq!(seen.len(), 70);
    assert_eq!((&seen[0], &seen[69]), (&(json!("m0"), json!(2)), &(json!("m6"), json!(3))));
    assert_eq!(take(&server, "q", 1, "ack_requeue_true").await[0]["redelivered"], json!(false));
}

#[tokio::test]
async fn messages_move_as_they_are_and_none_is_lost() {
    let (_broker, server) = start().await;
    declare(&server, "from", json!({})).await;
    declare(&server, "to", json!({"x-max-length": 3, "x-overflow": "reject-publish"})).await;
    let mut first = message("from", "1");
    first["properties"] = json!({"headers": {"CC": ["elsewhere"]}, "type": "t"});
    call(&server, TO_DEFAULT, &first).await;
    for payload in ["2", "3", "4", "5"] {
        call(&server, TO_DEFAULT, &message("from", payload)).await;
    }
    let route = "POST /api/quorate/queues/%2F/from/move";
    let moved = call(&server, route, &json!({"to": "to", "count": 2})).await;
    assert_eq!(moved, (200, json!({"moved": 2, "stopped": null})));
    assert_eq!(
        (payloads(&server, "from").await, payloads(&server, "to").await),
        (vec!["3".into(), "4".into(), "5".into()], vec!["1".into(), "2".into()])
    );
    // The other queue is full after one more.
    let (status, stopped) = call(&server, route, &json!({"to": "to"})).await;
    assert_eq!((status, &stopped["moved"], stopped["stopped"].is_string()), (200, &json!(1), true), "{stopped}");
    assert_eq!(
        (payloads(&server, "from").await, payloads(&server, "to").await.len()),
        (vec!["4".into(), "5".into()], 3)
    );
    assert_eq!(call(&server, route, &json!({"to": "to"})).await.0, 400);
    let taken = take(&server, "to", 1, "ack_requeue_true").await;
    assert_eq!((&taken[0]["routing_key"], &taken[0]["properties"]), (&json!("from"), &first["properties"]));
    assert_eq!(take(&server, "from", 1, "ack_requeue_true").await[0]["payload"], json!("4"));
    for (body, status) in [(json!({"to": "none"}), 404), (json!({"to": "from"}), 400), (json!({}), 400)] {
        assert_eq!(call(&server, route, &body).await.0, status, "{body}");
    }
}
