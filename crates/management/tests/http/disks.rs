//! Scrubs and lost messages: which requests are refused.

use serde_json::{Value, json};

use crate::queues::{call, start};

#[tokio::test]
async fn malformed_requests_and_unknown_names_are_refused_with_the_reason() {
    let (_broker, server) = start().await;
    call(&server, "PUT /api/queues/%2F/a%2Fb%0A", &json!({"durable": true})).await;
    for (route, body, status, reason) in [
        ("POST /api/cluster/disks/scrub", json!({"node": "nobody"}), 404, "Not Found"),
        ("POST /api/cluster/disks/scrub", json!({"mb_per_second": 0}), 400, "at least 1"),
        ("POST /api/cluster/disks/scrub", json!({"mb_per_second": -1}), 400, "invalid value"),
        ("POST /api/cluster/disks/scrub", json!({"rate": 5}), 400, "unknown field"),
        ("DELETE /api/queues/%2F/none/lost", Value::Null, 404, "Not Found"),
        ("DELETE /api/queues/none/q/lost?force=true", Value::Null, 404, "Not Found"),
        // These are valid, and fail only because the server of the test has no replication.
        ("POST /api/cluster/disks/scrub", json!({"node": "node1", "mb_per_second": 50}), 400, "no store"),
        ("DELETE /api/queues/%2F/a%2Fb%0A/lost?force=true", Value::Null, 400, "no store"),
    ] {
        let (answered, answer) = call(&server, route, &body).await;
        assert!(answered == status && answer["reason"].as_str().unwrap().contains(reason), "{route} {body}: {answer}");
    }
    let nothing = json!({"nodes": [], "silent": [], "lost": [], "lost_messages": 0});
    assert_eq!(call(&server, "GET /api/cluster/disks", &Value::Null).await, (200, nothing));
}
