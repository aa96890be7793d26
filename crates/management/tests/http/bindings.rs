//! Bindings: made, found by their keys, and removed.

use serde_json::{Value, json};

use crate::{
    queues::{call, start},
    rights::ask,
    send,
};

#[tokio::test]
async fn a_binding_is_found_where_the_answer_says() {
    let (_broker, server) = start().await;
    call(&server, "PUT /api/queues/%2F/a%20q%2F", &json!({"durable": true})).await;
    call(&server, "PUT /api/exchanges/%2F/x", &json!({"type": "topic"})).await;
    call(&server, "PUT /api/exchanges/%2F/a%20q%2F", &json!({})).await;
    let long = "\u{fc}".repeat(127);
    for kind in ["q", "e"] {
        let ends = format!("/api/bindings/%2F/e/x/{kind}/a%20q%2F");
        for (key, arguments) in [
            ("", json!({})),
            ("", json!({"a": 1})),
            ("~", json!({})),
            ("%7E", json!({})),
            ("paid.#", json!({})),
            ("a b+c/d", json!({"a": {"b": [true, "x"]}})),
            (&long, json!({})),
        ] {
            let body = json!({"routing_key": key, "arguments": arguments}).to_string();
            let request = format!(
                "POST {ends} HTTP/1.1\r\nhost: localhost\r\nauthorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            let (status, _, text) = send(&server, &request).await;
            assert_eq!(status, 201, "{key}: {text}");
            let (_, between) = call(&server, &format!("GET {ends}"), &Value::Null).await;
            let [binding] = between.as_array().unwrap().as_slice() else { panic!("{key}: {between}") };
            assert_eq!((&binding["routing_key"], &binding["arguments"]), (&json!(key), &arguments));
            // As clients do: they encode what they got once more.
            let encoded: String =
                binding["properties_key"].as_str().unwrap().bytes().map(|byte| format!("%{byte:02X}")).collect();
            let (status, alone) = call(&server, &format!("GET {ends}/{encoded}"), &Value::Null).await;
            assert_eq!((status, &alone), (200, binding), "{key}");
            assert_eq!(call(&server, &format!("DELETE {ends}/{encoded}"), &Value::Null).await.0, 204, "{key}");
            assert_eq!(call(&server, &format!("DELETE {ends}/{encoded}"), &Value::Null).await.0, 404, "{key}");
        }
    }
}

#[tokio::test]
async fn the_location_leads_to_the_binding() {
    let (_broker, server) = start().await;
    call(&server, "PUT /api/queues/%2F/q", &json!({"durable": true})).await;
    let body = r#"{"routing_key": "a b.#"}"#;
    let request = format!(
        "POST /api/bindings/%2F/e/amq.topic/q/q HTTP/1.1\r\nhost: localhost\r\nauthorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    let (_, head, _) = send(&server, &request).await;
    let location = head.lines().find_map(|line| line.strip_prefix("location: ")).expect(&head);
    assert_eq!(location, "q/a%2bb.%2523", "relative to the request's path; the test reads heads in lower case");
    let (status, binding) =
        call(&server, &format!("GET /api/bindings/%2F/e/amq.topic/q/{location}"), &Value::Null).await;
    assert_eq!((status, &binding["routing_key"]), (200, &json!("a b.#")));
}

#[tokio::test]
async fn missing_ends_and_the_default_exchange_are_refused_as_in_rabbitmq() {
    let (_broker, server) = start().await;
    call(&server, "PUT /api/queues/%2F/q", &json!({"durable": true})).await;
    for (route, status, reason) in [
        ("POST /api/bindings/%2F/e/none/q/q", 404, "no exchange 'none' in vhost '/'"),
        ("POST /api/bindings/%2F/e/amq.topic/q/none", 404, "no queue 'none' in vhost '/'"),
        ("POST /api/bindings/%2F/e/amq.topic/e/none", 404, "no exchange 'none' in vhost '/'"),
        ("POST /api/bindings/none/e/amq.topic/q/q", 404, "Not Found"),
        ("POST /api/bindings/%2F/e/amq.default/q/q", 401, "Access refused."),
        ("GET /api/bindings/%2F/e/amq.topic/q/q/~", 404, "Not Found"),
    ] {
        let (answered, text) = call(&server, route, &Value::Null).await;
        assert_eq!((answered, &text["reason"]), (status, &json!(reason)), "{route}: {text}");
    }
}

#[tokio::test]
async fn an_exchange_and_a_queue_have_lists_of_their_bindings() {
    let (_broker, server) = start().await;
    call(&server, "PUT /api/queues/%2F/q", &json!({"durable": true})).await;
    for destination in ["q/q", "e/amq.fanout"] {
        call(&server, &format!("POST /api/bindings/%2F/e/amq.topic/{destination}"), &json!({"routing_key": "k"})).await;
    }
    for (list, expected) in [
        ("exchanges/%2F/amq.topic/bindings/source", json!([["amq.topic", "amq.fanout"], ["amq.topic", "q"]])),
        ("exchanges/%2F/amq.fanout/bindings/destination", json!([["amq.topic", "amq.fanout"]])),
        ("exchanges/%2F/amq.default/bindings/source", json!([["", "q"]])),
        ("queues/%2F/q/bindings", json!([["", "q"], ["amq.topic", "q"]])),
        ("bindings/%2F/e/amq.default/q/q", json!([["", "q"]])),
        ("bindings", json!([["", "q"], ["amq.topic", "amq.fanout"], ["amq.topic", "q"]])),
    ] {
        let (status, list_of) = call(&server, &format!("GET /api/{list}"), &Value::Null).await;
        let mut ends: Vec<Value> =
            list_of.as_array().unwrap().iter().map(|one| json!([one["source"], one["destination"]])).collect();
        ends.sort_by_key(ToString::to_string);
        assert_eq!((status, json!(ends)), (200, expected), "{list}");
    }
    let nobody = ask(&server, None, "GET /api/bindings", "").await;
    assert_eq!(nobody.0, 401);
}

#[tokio::test]
async fn a_missing_queue_or_virtual_host_has_no_bindings() {
    let (_broker, server) = start().await;
    for path in ["queues/%2F/gone/bindings", "queues/gone/q/bindings", "exchanges/gone/x/bindings/source"] {
        assert_eq!(call(&server, &format!("GET /api/{path}"), &Value::Null).await, (200, json!([])), "{path}");
    }
}
