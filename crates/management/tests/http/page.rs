//! What the management page asks beyond RabbitMQ's API.

use serde_json::{Value, json};

use super::{
    rights::{ask, site},
    send,
};

async fn post(server: &crate::Server, user: &str, path: &str, body: &Value) -> (u16, Value) {
    let route = format!("POST /api/quorate/{path}");
    let (status, text) = ask(server, Some((user, "pw")), &route, &body.to_string()).await;
    (status, serde_json::from_str(&text).unwrap_or(Value::String(text)))
}

#[tokio::test]
async fn the_page_is_served_without_a_login_and_may_ask_nobody_else() {
    let (_fake, server) = site().await;
    for path in ["/", "/index.html", "/api/", "/api/index.html", "/cli/"] {
        let (status, head, body) = send(&server, &format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n\r\n")).await;
        assert!(status == 200 && body.contains("<!doctype html>"), "{path}: {status} {body}");
        assert!(head.contains("content-security-policy: default-src 'none'; "), "{path}: {head}");
        assert!(head.contains("x-content-type-options: nosniff"), "{path}: {head}");
    }
    let (status, _, body) = send(&server, "GET /cli/rabbitmqadmin HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert!(status == 404 && body.contains("https://"), "{status} {body}");
}

#[tokio::test]
async fn a_tilde_stands_for_a_percent_sign_if_the_query_says_so() {
    let (_fake, server) = site().await;
    let admin = Some(("administrator /", "pw"));
    assert_eq!(ask(&server, admin, "PUT /api/queues/~2F/a~2F..~2Fb~7E?escape=tilde", "{}").await.0, 201);
    for (route, status) in [
        ("GET /api/queues/%2F/a%2F..%2Fb~", 200),
        ("GET /api/queues/~2F/a~2F..~2Fb~7E?columns=name&escape=tilde", 200),
        ("GET /api/queues/%2F/a~2F..~2Fb~7E", 404),
    ] {
        assert_eq!(ask(&server, admin, route, "").await.0, status, "{route}");
    }
    let stranger = Some(("management other", "pw"));
    assert_eq!(ask(&server, stranger, "GET /api/queues/~2F?escape=tilde", "").await.0, 401);
}

#[tokio::test]
async fn a_message_that_nobody_publishes_is_followed() {
    let (_fake, server) = site().await;
    let admin = "administrator /";
    let limits = r#"{"arguments": {"x-max-length": 0, "x-overflow": "reject-publish"}}"#;
    assert_eq!(ask(&server, Some((admin, "pw")), "PUT /api/queues/%2F/q", limits).await.0, 201);
    let (status, found) = post(&server, "management /", "trace", &json!({"vhost": "/", "routing_key": "q"})).await;
    assert_eq!((status, &found["queues"], &found["queue_count"]), (200, &json!(["q"]), &json!(1)), "{found}");
    assert_eq!((&found["edges"][0]["kind"], &found["edges"][0]["properties_key"]), (&json!("default"), &Value::Null));
    let lost = json!({"vhost": "/", "exchange": "amq.topic", "routing_key": "q"});
    let (_, found) = post(&server, "management /", "trace", &lost).await;
    assert_eq!((&found["outcome"], &found["reply_code"]), (&json!("unroutable"), &json!(312)), "{found}");
    let refused = json!({"vhost": "/", "exchange": "amq.topic", "user": "management other"});
    assert_eq!(post(&server, "management /", "trace", &refused).await.0, 401);
    let (_, found) = post(&server, admin, "trace", &refused).await;
    assert_eq!((&found["outcome"], &found["reply_code"]), (&json!("refused"), &json!(530)), "{found}");
    for (body, status) in [
        (json!({}), 400),
        (json!({"vhost": "none"}), 404),
        (json!({"vhost": "/", "headers": 3}), 400),
        (json!({"vhost": "/", "routing_key": "k".repeat(256)}), 400),
        (json!({"vhost": "/", "properties": {"timestamp": "now"}}), 400),
    ] {
        assert_eq!(post(&server, admin, "trace", &body).await.0, status, "{body}");
    }
}

#[tokio::test]
async fn users_learn_what_they_may_do_and_administrators_what_others_may() {
    let (_fake, server) = site().await;
    let asked = |user: &str| json!({"user": user, "vhost": "/", "kind": "queue", "name": "q"});
    let (status, own) = post(&server, "management /", "may", &asked("management /")).await;
    assert_eq!(
        (status, &own["write"]["allowed"], &own["write"]["pattern"]),
        (200, &json!(true), &json!(".*")),
        "{own}"
    );
    assert_eq!(post(&server, "management /", "may", &asked("management other")).await.0, 401);
    let (_, others) = post(&server, "administrator /", "may", &asked("management other")).await;
    assert_eq!((&others["read"]["allowed"], &others["read"]["pattern"]), (&json!(false), &Value::Null), "{others}");
    assert_eq!(post(&server, "administrator /", "may", &asked("nobody")).await.0, 404);
    let key = json!({"vhost": "/", "kind": "topic", "name": "amq.topic", "routing_key": "a.b"});
    let (_, topic) = post(&server, "management /", "may", &key).await;
    assert_eq!((&topic["configure"], &topic["write"]["allowed"]), (&Value::Null, &json!(true)), "{topic}");
}

#[tokio::test]
async fn a_policy_is_tried_before_it_is_put() {
    let (_fake, server) = site().await;
    let maker = "policymaker /";
    for name in ["a1", "a2", "b"] {
        let route = format!("PUT /api/queues/%2F/{name}");
        assert_eq!(ask(&server, Some((maker, "pw")), &route, "{}").await.0, 201);
    }
    let policy =
        json!({"vhost": "/", "pattern": "^a", "apply-to": "queues", "priority": "1", "definition": {"max-length": 1}});
    let (status, preview) = post(&server, maker, "policies/preview", &policy).await;
    let changes = json!([{"name": "a1", "from": null, "to": ""}, {"name": "a2", "from": null, "to": ""}]);
    assert_eq!((status, &preview["valid"], &preview["queues"]["matches"]), (200, &json!(true), &json!(2)), "{preview}");
    assert_eq!((&preview["queues"]["changed"], &preview["exchanges"]["matches"]), (&changes, &json!(0)), "{preview}");
    let wrong = json!({"vhost": "/", "pattern": "(", "definition": {"max-length": -1}});
    let (status, preview) = post(&server, maker, "policies/preview", &wrong).await;
    assert_eq!((status, &preview["valid"]), (200, &json!(false)));
    assert_eq!(preview["errors"].as_array().map(Vec::len), Some(2), "{preview}");
    let operator = json!({"vhost": "/", "pattern": "", "operator": true});
    assert_eq!(post(&server, maker, "policies/preview", &operator).await.0, 401);
}

#[tokio::test]
async fn events_are_listed_with_where_to_go_on() {
    let (_fake, server) = site().await;
    let monitor = Some(("monitoring nowhere", "pw"));
    let (status, text) = ask(&server, monitor, "GET /api/quorate/events?limit=5", "").await;
    let events: Value = serde_json::from_str(&text).unwrap();
    assert!(status == 200 && events["events"].is_array() && events["next"].is_string(), "{status} {text}");
    assert_eq!(ask(&server, monitor, "GET /api/quorate/events?since=x", "").await.0, 400);
}
