//! Shard groups and moves: what is shown, and which orders are refused.

use std::collections::BTreeSet;

use management::GroupView;
use serde_json::{Value, json};

use crate::{
    queues::{call, start},
    rights::fake::Fake,
    serve,
};

#[tokio::test]
async fn malformed_orders_are_refused_with_the_reason() {
    let (_broker, server) = start().await;
    call(&server, "PUT /api/queues/%2F/q", &json!({"durable": true})).await;
    for (route, body, status, reason) in [
        ("POST /api/queues/%2F/q/move", json!({}), 400, "either"),
        ("POST /api/queues/%2F/q/move", json!({"group": 1, "replicas": 3}), 400, "either"),
        ("POST /api/queues/%2F/q/move", json!({"replicas": 0}), 400, "use 1, 3, 5 or 7"),
        ("POST /api/queues/%2F/none/move", json!({"group": 1}), 404, "Not Found"),
        ("DELETE /api/queues/%2F/none/move", Value::Null, 404, "Not Found"),
        ("PUT /api/cluster/shards", json!({"count": 4, "replicas": 8}), 400, "use 1, 3, 5 or 7"),
        ("PUT /api/cluster/shards", json!({"count": 4, "replica": 5}), 400, "unknown field"),
    ] {
        let (answered, answer) = call(&server, route, &body).await;
        assert!(answered == status && answer["reason"].as_str().unwrap().contains(reason), "{route} {body}: {answer}");
    }
    assert_eq!(call(&server, "DELETE /api/queues/%2F/q/move", &Value::Null).await.0, 204);
    assert_eq!(call(&server, "GET /api/cluster/moves", &Value::Null).await, (200, json!([])));
}

#[tokio::test]
async fn imported_queues_are_spread_and_counted_in_their_groups() {
    let members = vec!["node1".to_owned()];
    let group =
        |id| GroupView { id, leader: members.first().cloned(), members: members.clone(), wanted: members.clone() };
    let (_fake, broker) = Fake::start();
    let server = serve(crate::Fake { shards: (1..=8).map(group).collect(), ..crate::Fake::default() }, broker).await;
    let queue =
        |at| json!({"vhost": "/", "name": format!("q{at}"), "durable": true, "auto_delete": false, "arguments": {}});
    call(&server, "POST /api/definitions", &json!({"queues": (0..40).map(queue).collect::<Value>()})).await;

    let (_, queues) = call(&server, "GET /api/queues?page=1", &Value::Null).await;
    let groups: Vec<u64> =
        queues["items"].as_array().unwrap().iter().map(|one| one["group"].as_u64().unwrap()).collect();
    assert!(groups.iter().collect::<BTreeSet<_>>().len() > 1, "{groups:?}");
    let count = groups.iter().filter(|group| **group == 1).count();
    let first = json!({"id": 1, "replicas": 3, "leader": "node1", "members": members, "queues": count, "message_rate": 0, "bytes": 0});
    assert_eq!(call(&server, "GET /api/cluster/shards", &Value::Null).await.1[0], first);
    let (_, proposal) = call(&server, "GET /api/cluster/rebalance", &Value::Null).await;
    assert_eq!([&proposal["nodes"][0]["before"]["queues"], &proposal["nodes"][0]["after"]["queues"]], [40, 40]);
}
