//! RabbitMQ's health checks: their codes and fields, with a login and without one.

use management::CriticalGroup;
use serde_json::{Value, json};

use super::*;
use crate::rights::fake::Fake as Metadata;

fn node(id: u64, live: bool) -> NodeView {
    let (name, address) = (format!("node{id}"), format!("127.0.0.{id}:25672"));
    NodeView { id, name, address, live, state: "up", replicas: 1, leads: Vec::new() }
}

fn critical(group: GroupId, is_temporary: bool) -> CriticalGroup {
    CriticalGroup { group, is_temporary }
}

/// A node of three with a queue `q`, and what its health checks answer to an administrator.
struct Asked {
    server: Server,
    broker: Arc<Broker>,
    _metadata: Arc<Metadata>,
}

impl Asked {
    async fn new(view: Fake) -> Self {
        let (metadata, broker) = Metadata::start();
        let asked = Asked { server: serve(view, Arc::clone(&broker)).await, broker, _metadata: metadata };
        assert_eq!(asked.send("PUT", "queues/%2F/q").await.0, 201);
        asked
    }

    async fn send(&self, method: &str, path: &str) -> (u16, Value) {
        let head = "HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer secret\r\ncontent-length: 0\r\n\r\n";
        let (status, _, body) = send(&self.server, &format!("{method} /api/{path} {head}")).await;
        (status, serde_json::from_str(&body).unwrap_or_default())
    }

    async fn check(&self, check: &str) -> (u16, Value) {
        self.send("GET", &format!("health/checks/{check}")).await
    }
}

#[tokio::test]
async fn a_healthy_node_passes_every_check() {
    let listeners = vec![("amqp", "0.0.0.0:5672".parse().unwrap()), ("http", "[::]:15672".parse().unwrap())];
    let others = vec![node(2, true), node(3, true)];
    let asked = Asked::new(Fake { listeners, others, ..Fake::default() }).await;
    for (check, more) in [
        ("alarms", json!({})),
        ("local-alarms", json!({})),
        ("is-in-service", json!({})),
        ("ready-to-serve-clients", json!({})),
        ("below-node-connection-limit", json!({"connections": 0, "limit": "infinity"})),
        ("reached-target-cluster-size", json!({"online": 3, "target": 3})),
        ("metadata-store/initialized", json!({})),
        ("metadata-store/initialized/with-data", json!({})),
        ("port-listener/5672", json!({"port": 5672})),
        ("protocol-listener/amqp091,management", json!({"protocols": ["amqp", "http"]})),
        ("virtual-hosts", json!({})),
        ("node-is-quorum-critical", json!({})),
        ("node-is-mirror-sync-critical", json!({})),
        ("quorum-queues-without-elected-leaders/all-vhosts/", json!({})),
        ("quorum-queues-without-elected-leaders/all-vhosts/pattern/%5Eq", json!({})),
        ("quorum-queues-without-elected-leaders/vhost/%2F/", json!({})),
        ("quorum-queues-without-elected-leaders/vhost/%2F/pattern/.*", json!({})),
    ] {
        let (status, answer) = asked.check(check).await;
        let mut expected = json!({"status": "ok"});
        expected.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        assert_eq!((status, answer), (200, expected), "{check}");
    }
    for path in ["healthchecks/node", "healthchecks/node/node3", "aliveness-test/%2F"] {
        assert_eq!(asked.send("GET", path).await, (200, json!({"status": "ok"})), "{path}");
    }
    for path in ["healthchecks/node/node4", "aliveness-test/none"] {
        assert_eq!(asked.send("GET", path).await.0, 404, "{path}");
    }
}

#[tokio::test]
async fn amqp_1_0_is_reported_only_while_an_amqp_listener_serves_it() {
    for (listener, others, expected) in [
        ("amqp", &["amqp10", "websocket"][..], [200, 200]),
        ("amqp/ssl", &["amqp10"], [200, 503]),
        ("amqp", &[], [503, 503]),
        ("http", &["amqp10", "websocket"], [503, 503]),
    ] {
        let listeners = vec![(listener, "127.0.0.1:1".parse().unwrap())];
        let asked = Asked::new(Fake { listeners, other_amqp_protocols: others.to_vec(), ..Fake::default() }).await;
        for (protocol, status) in ["amqp1.0", "websocket"].into_iter().zip(expected) {
            let answer = asked.check(&format!("protocol-listener/{protocol}")).await;
            assert_eq!(answer.0, status, "{protocol} with {listener} and {others:?}");
        }
    }
}

#[tokio::test]
async fn a_failed_check_says_what_it_concerns() {
    let alarm = |node: &str, resource| AlarmView { node: node.to_owned(), resource };
    let view = Fake {
        reasons: vec!["this node is drained".to_owned()],
        alarms: vec![alarm("node1", "memory"), alarm("node2", "disk")],
        others: vec![node(2, true), node(3, false)],
        listeners: vec![("http", "127.0.0.1:15672".parse().unwrap())],
        ..Fake::default()
    };
    let asked = Asked::new(view).await;
    let (own, other) = (json!({"node": "node1", "resource": "memory"}), json!({"node": "node2", "resource": "disk"}));
    let out = "this node is not currently available to serve: this node is drained";
    for (check, reason, more) in [
        ("alarms", "There are alarms in effect in the cluster", json!({"alarms": [own, other]})),
        ("local-alarms", "There are alarms in effect on the node", json!({"alarms": [own]})),
        ("is-in-service", out, json!({})),
        ("ready-to-serve-clients", out, json!({})),
        (
            "reached-target-cluster-size",
            "target cluster size not reached: 2 of 3 nodes are online",
            json!({"online": 2, "target": 3}),
        ),
        ("port-listener/5672", "No active listener", json!({"missing": 5672, "ports": [15672]})),
        ("protocol-listener/http,amqps", "No active listener", json!({"missing": ["amqp/ssl"], "protocols": ["http"]})),
    ] {
        let (status, answer) = asked.check(check).await;
        let mut expected = json!({"status": "failed", "reason": reason});
        expected.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        assert_eq!((status, answer), (503, expected), "{check}");
    }
    let (status, answer) = asked.check("port-listener/amqp").await;
    assert_eq!((status, answer), (400, json!({"error": "bad_request", "reason": "Invalid port"})));
}

#[tokio::test]
async fn stuck_replicas_are_alarms_of_their_nodes() {
    let stuck = |node: &str| replication::StuckReplicas { node: node.to_owned(), groups: vec![GroupId(2)] };
    let alarm = |node| json!({"node": node, "resource": "replication", "groups": [2]});
    let asked = Asked::new(Fake { stuck: vec![stuck("node1"), stuck("node2")], ..Fake::default() }).await;
    for (check, alarms) in
        [("alarms", json!([alarm("node1"), alarm("node2")])), ("local-alarms", json!([alarm("node1")]))]
    {
        let (status, answer) = asked.check(check).await;
        assert_eq!((status, &answer["alarms"]), (503, &alarms), "{check}");
    }
}

#[tokio::test]
async fn queues_that_need_the_node_or_have_no_leader_are_named() {
    let group = |id, leader: Option<&str>| GroupView {
        id,
        leader: leader.map(str::to_owned),
        members: Vec::new(),
        wanted: Vec::new(),
    };
    // Each of these clusters places its first queue alike.
    let group_of_q = Asked::new(Fake::default()).await.broker.read_metadata().queue(b"/", b"q").unwrap().group;
    let view = Fake {
        others: vec![node(2, true), node(3, false)],
        shards: vec![group(group_of_q.0, None)],
        critical: vec![critical(GroupId(0), false), critical(group_of_q, true)],
        ..Fake::default()
    };
    let asked = Asked::new(view).await;
    let q = json!({"name": "q", "virtual_host": "/", "readable_name": "queue 'q' in vhost '/'", "type": "classic"});
    let meta = json!({"name": "metadata", "virtual_host": "(n/a)", "readable_name": "metadata", "type": "process"});
    let (status, answer) = asked.check("node-is-quorum-critical").await;
    assert_eq!((status, &answer["queues"], &answer["groups"]), (503, &json!([meta, q]), &json!([0, group_of_q.0])));
    assert_eq!(answer["temporary"], true);

    let leaders = "quorum-queues-without-elected-leaders";
    for (check, expected) in [
        ("all-vhosts", 503),
        ("all-vhosts/pattern/%5Eq$", 503),
        ("all-vhosts/pattern/%5Ex", 200),
        ("all-vhosts/pattern/(", 400),
        ("vhost/%2F", 503),
        ("vhost/%2F/pattern/x", 200),
        ("vhost/none", 404),
    ] {
        let (status, answer) = asked.check(&format!("{leaders}/{check}")).await;
        assert_eq!(status, expected, "{check}: {answer}");
        assert!(status != 503 || answer["queues"] == json!([q]), "{check}: {answer}");
    }
}

#[tokio::test]
async fn a_single_node_is_never_critical() {
    let asked = Asked::new(Fake { critical: vec![critical(GroupId(0), false)], ..Fake::default() }).await;
    let expected = json!({"status": "ok", "reason": "single node cluster"});
    assert_eq!(asked.check("node-is-quorum-critical").await, (200, expected));
}

#[tokio::test]
async fn a_lost_majority_is_an_alarm_of_the_cluster_and_not_of_the_node() {
    let lost = LostMajorityView { groups: vec![0], missing: vec!["node2".to_owned()], refused: "all".to_owned() };
    let asked = Asked::new(Fake { lost_majority: Some(lost), ..Fake::default() }).await;
    let (status, answer) = asked.check("alarms").await;
    assert_eq!((status, &answer["alarms"]), (503, &json!([{"node": "node2", "resource": "majority"}])));
    assert_eq!(asked.check("local-alarms").await.0, 200);
}

#[tokio::test]
async fn the_checks_of_older_tools_and_the_status_of_a_vhost_need_a_majority() {
    let group_of_q = Asked::new(Fake::default()).await.broker.read_metadata().queue(b"/", b"q").unwrap().group.0;
    for (group, expected, metric) in [(0, 503, 0), (group_of_q, 503, 0), (group_of_q + 1, 200, 1)] {
        let lost = LostMajorityView { groups: vec![group], missing: vec!["node2".to_owned()], refused: String::new() };
        let asked = Asked::new(Fake { lost_majority: Some(lost), ..Fake::default() }).await;
        assert_eq!(asked.send("GET", "aliveness-test/%2F").await.0, expected, "group {group}");
        for path in ["healthchecks/node", "healthchecks/node/node1"] {
            let (status, answer) = asked.send("GET", path).await;
            assert_eq!((status, &answer["groups"]), (503, &json!([group])), "{path}");
        }
        let request = "GET /metrics/detailed?family=vhost_status HTTP/1.1\r\nhost: localhost\r\n\
                       authorization: Bearer secret\r\n\r\n";
        let (_, _, page) = send(&asked.server, request).await;
        assert!(page.contains(&format!("rabbitmq_cluster_vhost_status{{vhost=\"/\"}} {metric}")), "{page}");
    }
    let asked = Asked::new(Fake { others: vec![node(2, false)], ..Fake::default() }).await;
    assert_eq!(asked.send("GET", "healthchecks/node/node2").await.0, 503);
}

#[tokio::test]
async fn a_slash_at_the_end_makes_a_difference_only_to_changes() {
    let asked = Asked::new(Fake::default()).await;
    assert_eq!(asked.send("GET", "queues/%2F/q/").await.0, 200);
    assert_eq!(asked.send("DELETE", "queues/%2F/q/").await.0, 404);
    assert_eq!(asked.send("GET", "queues/%2F/q").await.0, 200);
}
