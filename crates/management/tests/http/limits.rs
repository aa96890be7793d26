//! Quotas: how they are set, exported and counted, and who sees their usage.

use metadata::Quota;
use serde_json::{Value, json};

use crate::{
    Server,
    queues::call,
    rights::{ask, site},
};

const PARAMETER: &str = "PUT /api/parameters/vhost-limits/x/limits";

async fn ok(server: &Server, route: &str, body: Value) -> Value {
    let (status, answer) = call(server, route, &body).await;
    assert!(status < 300, "{route}: {status} {answer}");
    answer
}

#[tokio::test]
async fn every_quota_survives_an_export_and_an_import() {
    let ((_, old), (_, new)) = (site().await, site().await);
    let all: Value = Quota::all().map(Quota::as_str).zip(1..).collect();
    ok(&old, PARAMETER, json!({"value": all})).await;
    ok(&old, "PUT /api/users/u", json!({"tags": "", "password": "p", "limits": all})).await;
    ok(&new, "POST /api/definitions", ok(&old, "GET /api/definitions", Value::Null).await).await;
    assert_eq!(ok(&new, "GET /api/vhost-limits", Value::Null).await, json!([{"vhost": "x", "value": all}]));
    assert_eq!(ok(&new, "GET /api/user-limits", Value::Null).await, json!([{"user": "u", "value": all}]));

    ok(&new, PARAMETER, json!({"value": {"max-bindings": 9}})).await;
    assert_eq!(ok(&new, "GET /api/vhost-limits/x", Value::Null).await[0]["value"], json!({"max-bindings": 9}));
}

#[tokio::test]
async fn declarations_count_against_the_calling_user() {
    for (quota, route) in [
        ("max-exchanges", "PUT /api/exchanges/%2F/e"),
        ("max-bindings", "POST /api/bindings/%2F/e/amq.direct/e/amq."),
        ("max-exchanges", "PUT /api/stream/super-streams/%2F/s"),
        ("max-bindings", "PUT /api/stream/super-streams/%2F/s"),
    ] {
        let ((_fake, server), body) = (site().await, json!({"partitions": 1}));
        ok(&server, &format!("PUT /api/user-limits/guest/{quota}"), json!({"value": 1})).await;
        ok(&server, &format!("{route}topic"), body.clone()).await;
        let second = format!("{route}fanout");
        let (status, why) = call(&server, &second, &body).await;
        assert!(status == 400 && why.to_string().contains(quota), "{route}: {status} {why}");
        let (status, why) = ask(&server, Some(("management /", "pw")), &second, &body.to_string()).await;
        assert!(status < 300, "{route}: {status} {why}");
    }
}

#[tokio::test]
async fn usage_is_shown_to_the_tenant_and_to_monitoring() {
    let (_fake, server) = site().await;
    ok(&server, "PUT /api/vhost-limits/%2F/max-exchanges", json!({"value": 5})).await;
    ok(&server, "PUT /api/vhost-limits/%2F/max-bindings", json!({"value": -1})).await;
    ok(&server, "PUT /api/user-limits/management%20%2F/max-channels", json!({"value": 7})).await;
    ok(&server, "PUT /api/exchanges/%2F/e", json!({})).await;
    let vhost = json!({"vhost": "/", "name": "max-exchanges", "value": 5, "usage": 1});
    let user = json!({"user": "management /", "name": "max-channels", "value": 7, "usage": 0});
    for (caller, expected, status) in [
        ("monitoring nowhere", json!([vhost, user]), 200),
        ("management /", json!([vhost, user]), 200),
        ("policymaker /", json!([vhost]), 401),
        ("management other", json!([]), 401),
    ] {
        let get = async |route| ask(&server, Some((caller, "pw")), route, "").await;
        assert_eq!(get("GET /api/quorate/limits").await.1.parse::<Value>().unwrap(), expected, "{caller}");
        assert_eq!(get("GET /api/quorate/user-limits/management%20%2F").await.0, status, "{caller}");
    }
    let all = ok(&server, "GET /api/quorate/vhost-limits/%2F", Value::Null).await;
    assert_eq!(all[0], json!({"vhost": "/", "name": "max-connections", "value": null, "usage": null}));
    let (_, page) = ask(&server, Some(("guest", "guest")), "GET /metrics", "").await;
    assert!(page.contains(r#"quorate_limit_usage{vhost="/",limit="max-exchanges"} 1"#), "{page}");
    assert!(page.contains(r#"quorate_limit_value{user="management /",limit="max-channels"} 7"#), "{page}");
}
