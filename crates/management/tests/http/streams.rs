//! Super streams, stored offsets, and the clients of streams. `clients/python/tests` has those of the stream protocol.

use amqp_codec::methods::basic;
use serde_json::{Value, json};
use types::{FieldTable, FieldValue};

use crate::{
    Server,
    clients::client::{Client, consume, short},
    queues::{call, start},
    rights::{ask, permit, put_user, site},
};

const SUPER: &str = "/api/stream/super-streams/%2F/p";
const OFFSETS: &str = "/api/quorate/streams/%2F/s/offsets";

async fn get(server: &Server, path: &str) -> Value {
    let (status, answer) = call(server, &format!("GET {path}"), &Value::Null).await;
    assert_eq!(status, 200, "{path}: {answer}");
    answer
}

async fn status(server: &Server, method: &str, path: &str, body: Value) -> u16 {
    call(server, &format!("{method} {path}"), &body).await.0
}

/// Declares the stream `s`, and publishes so many messages to it.
async fn fill(server: &Server, messages: usize) {
    let stream = json!({"durable": true, "arguments": {"x-queue-type": "stream"}});
    assert_eq!(status(server, "PUT", "/api/queues/%2F/s", stream).await, 201);
    for _ in 0..messages {
        let message = json!({"routing_key": "s", "properties": {}, "payload": "x", "payload_encoding": "string"});
        assert_eq!(status(server, "POST", "/api/exchanges/%2F/amq.default/publish", message).await, 200);
    }
}

#[tokio::test]
async fn a_super_stream_is_created_shown_and_deleted() {
    let (_broker, server) = start().await;
    for (mut body, partitions) in [
        (json!({"partitions": "2"}), ["p-0", "p-1"]),
        (json!({"binding-keys": "us, eu"}), ["p-us", "p-eu"]),
        (json!({"binding-keys": ["b", "a"]}), ["p-b", "p-a"]),
    ] {
        body["arguments"] = json!({"max-age": "7D", "x-max-length-bytes": 1000});
        assert_eq!(status(&server, "PUT", SUPER, body.clone()).await, 204, "{body}");
        assert_eq!(status(&server, "PUT", SUPER, body).await, 400);
        assert_eq!(get(&server, SUPER).await["partitions"], json!(partitions));
        let arguments = json!({"x-queue-type": "stream", "x-max-age": "7D", "x-max-length-bytes": 1000});
        assert_eq!(get(&server, "/api/queues").await[1]["arguments"], arguments);
        assert_eq!(status(&server, "DELETE", SUPER, Value::Null).await, 204);
        assert_eq!(get(&server, "/api/queues").await, json!([]));
    }
}

#[tokio::test]
async fn an_invalid_super_stream_leaves_nothing_behind() {
    let (_broker, server) = start().await;
    for (body, reason) in [
        (json!({}), "Must specify partitions or binding keys"),
        (json!({"partitions": 1, "binding-keys": "a"}), "not both"),
        (json!({"partitions": 0}), "greater than 0"),
        (json!({"partitions": i64::MAX}), "1 to 1000 different"),
        (json!({"binding-keys": "a,a"}), "1 to 1000 different"),
        (json!({"binding-keys": "a,"}), "is empty"),
        (json!({"partitions": 1, "arguments": {"a": "a".repeat(5000)}}), "4096 bytes"),
        (json!({"partitions": 1, "arguments": {"max-age": "soon"}}), "max-age"),
        (json!({"partitions": 1, "arguments": {"x-queue-type": "quorum"}}), "partitions are streams"),
        (json!({"binding-keys": "k".repeat(254)}), "a partition's name"),
    ] {
        let (status, answer) = call(&server, &format!("PUT {SUPER}"), &body).await;
        assert!(status == 400 && answer["reason"].as_str().unwrap().contains(reason), "{reason}: {answer}");
        assert_eq!(call(&server, "GET /api/exchanges/%2F/p", &Value::Null).await.0, 404, "{reason}");
    }
}

#[tokio::test]
async fn an_ordinary_exchange_is_not_deleted_as_a_super_stream() {
    let (_broker, server) = start().await;
    fill(&server, 0).await;
    assert_eq!(status(&server, "PUT", "/api/exchanges/%2F/p", json!({"type": "fanout"})).await, 201);
    assert_eq!(status(&server, "POST", "/api/bindings/%2F/e/p/q/s", json!({})).await, 201);
    assert_eq!(status(&server, "DELETE", SUPER, Value::Null).await, 404);
    get(&server, "/api/queues/%2F/s").await;
}

#[tokio::test]
async fn a_stream_that_copies_from_a_super_stream_is_not_deleted_with_it() {
    let (_broker, server) = start().await;
    fill(&server, 0).await;
    assert_eq!(status(&server, "PUT", SUPER, json!({"partitions": 1})).await, 204);
    assert_eq!(status(&server, "POST", "/api/bindings/%2F/e/p/q/s", json!({"routing_key": "0"})).await, 201);
    assert_eq!(status(&server, "DELETE", SUPER, Value::Null).await, 204);
    assert_eq!(status(&server, "GET", "/api/queues/%2F/p-0", Value::Null).await, 404);
    get(&server, "/api/queues/%2F/s").await;
}

#[tokio::test]
async fn changes_need_permissions_on_each_stream() {
    let (fake, server) = site().await;
    put_user(&fake, "u", &["management"]);
    let (create, delete) = (format!("PUT {SUPER}"), format!("DELETE {SUPER}"));
    let offset = "/api/quorate/streams/%2F/p-0/offsets/app";
    let (store, forget) = (format!("PUT {offset}"), format!("DELETE {offset}"));
    for (route, rights, expected) in [
        (&create, ["^p(-0)?$", ".*", ".*"], 401),
        (&create, ["^p-", ".*", ".*"], 401),
        (&create, [".*", "^p-0$", ".*"], 401),
        (&create, [".*", ".*", "^p-"], 401),
        (&create, ["^p", "^p-", "^p$"], 204),
        (&store, ["^p-1$", ".*", ".*"], 401),
        (&store, ["^p-0$", "", ""], 204),
        (&forget, ["^p-1$", ".*", ".*"], 401),
        (&forget, ["^p-0$", "", ""], 204),
        (&delete, ["^p(-0)?$", ".*", ".*"], 401),
        (&delete, ["^p-", ".*", ".*"], 401),
        (&delete, ["^p", "", ""], 204),
    ] {
        permit(&fake, "u", "/", rights);
        let (status, answer) = ask(&server, Some(("u", "pw")), route, r#"{"partitions": 2, "offset": 1}"#).await;
        assert_eq!(status, expected, "{route} with {rights:?}: {answer}");
    }
}

#[tokio::test]
async fn stored_offsets_are_listed_by_pages_with_their_lag_and_deleted() {
    let (_broker, server) = start().await;
    fill(&server, 5).await;
    for (name, offset) in [("a%2Fb", 1), ("c", 4)] {
        assert_eq!(status(&server, "PUT", &format!("{OFFSETS}/{name}"), json!({"offset": offset})).await, 204);
    }
    let first = get(&server, &format!("{OFFSETS}?limit=1")).await;
    assert_eq!(first["items"], json!([{"name": "a/b", "offset": 1, "offset_lag": 3}]));
    let rest = get(&server, &format!("{OFFSETS}?after={}", first["next"].as_str().unwrap())).await;
    assert_eq!(rest, json!({"items": [{"name": "c", "offset": 4, "offset_lag": 0}], "next": null}));
    assert_eq!(get(&server, "/api/stream/%2F/s/tracking").await, json!({"offsets": {"a/b": 1, "c": 4}, "writers": {}}));

    for (method, path, expected) in [
        ("DELETE", "/api/quorate/streams/%2F/s/publishing-ids/c".to_owned(), 404),
        ("DELETE", format!("{OFFSETS}/c"), 204),
        ("DELETE", format!("{OFFSETS}/c"), 404),
        ("DELETE", format!("{OFFSETS}/c?hash=true"), 400),
        ("DELETE", format!("{OFFSETS}/{}", "n".repeat(257)), 400),
        ("GET", format!("{OFFSETS}?after=x"), 400),
    ] {
        assert_eq!(status(&server, method, &path, Value::Null).await, expected, "{method} {path}");
    }
    assert_eq!(get(&server, "/api/stream/%2F/s/tracking?type=offset").await, json!({"offsets": {"a/b": 1}}));
}

#[tokio::test]
async fn a_queue_is_not_found_as_a_stream() {
    let (_broker, server) = start().await;
    assert_eq!(status(&server, "PUT", "/api/queues/%2F/s", json!({"durable": true})).await, 201);
    for path in [OFFSETS, "/api/stream/%2F/s/tracking", "/api/stream/publishers/%2F/s", "/api/stream/consumers/%2F/s"] {
        assert_eq!(status(&server, "GET", path, Value::Null).await, 404, "{path}");
    }
}

#[tokio::test]
async fn a_stream_has_offsets_and_no_backlog_and_its_consumer_has_a_lag() {
    let (broker, server) = start().await;
    fill(&server, 5).await;
    let mut client = Client::connect(&broker).await;
    client.qos(2, false).await;
    let arguments = FieldTable(vec![(short("x-stream-offset"), FieldValue::LongStr("first".into()))]);
    client.send(1, basic::Consume { arguments, ..consume("s", "a\"b") });
    client.expect::<basic::ConsumeOk>().await;
    client.expect_delivery().await;
    client.expect_delivery().await;

    let stream = get(&server, "/api/queues/%2F/s").await;
    assert_eq!([&stream["first_offset"], &stream["committed_offset"], &stream["next_offset"]], [0, 4, 5]);
    assert_eq!([&stream["messages_ready"], &stream["backlog"]["messages_ready"]], [5, 0]);
    let consumers = get(&server, "/api/consumers?columns=offset,offset_lag").await;
    assert_eq!(consumers, json!([{"offset": 1, "offset_lag": 3}]));

    let query = "family=stream_consumer_metrics&family=stream_consumer_lag";
    let (_, page) = ask(&server, Some(("guest", "guest")), &format!("GET /metrics/detailed?{query}"), "").await;
    assert!(page.contains(r#"rabbitmq_detailed_stream_consumer_max_offset_lag{vhost="/",queue="s"} 3"#), "{page}");
    assert!(page.contains(r#"channel="1",consumer="a\"b",name=""} 3"#), "{page}");
}
