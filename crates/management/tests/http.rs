//! The HTTP API as a client sees it: raw requests over loopback.

#![expect(clippy::unwrap_used, reason = "helpers of tests; the lint exempts only the test functions themselves")]

#[path = "http/audit.rs"]
mod audit;
#[path = "http/bindings.rs"]
mod bindings;
#[path = "http/clients.rs"]
mod clients;
#[path = "http/disks.rs"]
mod disks;
#[path = "http/health.rs"]
mod health;
#[path = "http/limits.rs"]
mod limits;
#[path = "http/messages.rs"]
mod messages;
#[path = "http/moves.rs"]
mod moves;
#[path = "http/names.rs"]
mod names;
#[path = "http/node.rs"]
mod node;
#[path = "http/page.rs"]
mod page;
#[path = "http/metrics.rs"]
mod pages;
#[path = "http/queues.rs"]
mod queues;
#[path = "http/rights.rs"]
mod rights;
#[path = "http/scaling.rs"]
mod scaling;
#[path = "http/streams.rs"]
mod streams;
#[path = "http/stuck.rs"]
mod stuck;

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use broker_core::Broker;
use management::{AlarmView, GroupView, LostMajorityView, NodeView};
use metrics_exporter_prometheus::PrometheusBuilder;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::oneshot,
};
use tokio_util::sync::CancellationToken;
use types::{GroupId, NodeId};

use self::node::Fake;

struct Server {
    address: SocketAddr,
    shutdown: CancellationToken,
    ended: oneshot::Receiver<bool>,
}

/// Not attached to anything: who is not authenticated never gets there.
fn broker() -> Arc<Broker> {
    Broker::new(broker_core::Config::new(NodeId(1), 1, 1))
}

async fn start(reasons: &[&str]) -> Server {
    start_with(Fake { reasons: reasons.iter().map(ToString::to_string).collect(), ..Fake::default() }).await
}

async fn start_with(view: Fake) -> Server {
    serve(view, broker()).await
}

/// A node that is ready, with this broker.
async fn start_broker(broker: Arc<Broker>) -> Server {
    serve(Fake::default(), broker).await
}

async fn serve(view: Fake, broker: Arc<Broker>) -> Server {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let view = Arc::new(view);
    let prometheus = PrometheusBuilder::new().build_recorder().handle();
    let shutdown = CancellationToken::new();
    let (end, ended) = oneshot::channel();
    let token = shutdown.clone();
    telemetry::spawn(telemetry::TaskKind::Background, "http", async move {
        let server = management::Server::new(prometheus, management::Server::CONNECTIONS_MAX);
        server.open(view, broker, "secret".to_owned());
        let served = server.run(listener, token).await;
        end.send(served.is_ok()).unwrap();
    });
    Server { address, shutdown, ended }
}

async fn send(server: &Server, request: &str) -> (u16, String, String) {
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    (status, head.to_ascii_lowercase(), body.to_owned())
}

async fn get(server: &Server, path: &str) -> (u16, Value) {
    get_with(server, path, "").await
}

async fn get_with_token(server: &Server, path: &str) -> (u16, Value) {
    get_with(server, path, "authorization: Bearer secret\r\n").await
}

async fn get_with(server: &Server, path: &str, headers: &str) -> (u16, Value) {
    let (status, head, body) = send(server, &format!("GET {path} HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n")).await;
    assert!(head.contains("content-type: application/json"), "{head}");
    (status, serde_json::from_str(&body).unwrap())
}

#[tokio::test]
async fn a_running_process_is_live_also_when_it_is_not_ready() {
    let server = start(&["no leader of the metadata group"]).await;
    assert_eq!(get(&server, "/health/live").await, (200, json!({ "status": "ok" })));
}

#[tokio::test]
async fn readiness_is_the_views_and_names_every_reason() {
    let ready = start(&[]).await;
    assert_eq!(get(&ready, "/health/ready").await, (200, json!({ "status": "ok" })));

    let waiting = start(&["log disk is stalled", "no leader of group 3"]).await;
    let reasons = json!(["log disk is stalled", "no leader of group 3"]);
    assert_eq!(get(&waiting, "/health/ready").await, (503, json!({ "status": "unavailable", "reasons": reasons })));
}

#[tokio::test]
async fn a_queue_is_found_by_its_percent_encoded_vhost_and_name() {
    let server = start(&[]).await;
    let (status, queue) = get_with_token(&server, "/quorate/v1/queues/%2F/a%2Fb%20c").await;
    assert_eq!(status, 200);
    let members = json!(["node1", "node2", "node3"]);
    let expected = json!({ "name": "a/b c", "vhost": "/", "group": 4, "leader": "node2", "members": members });
    assert_eq!(queue, expected);
}

#[tokio::test]
async fn an_unknown_queue_is_404_and_a_name_that_is_not_utf_8_is_400() {
    let server = start(&[]).await;
    let expected = json!({ "error": "no queue 'x' in vhost '/'" });
    assert_eq!(get_with_token(&server, "/quorate/v1/queues/%2F/x").await, (404, expected));
    assert_eq!(get_with_token(&server, "/quorate/v1/queues/%2F/%ff").await.0, 400);
}

#[tokio::test]
async fn the_cluster_lists_nodes_and_groups() {
    let server = start(&[]).await;
    let (status, cluster) = get_with_token(&server, "/quorate/v1/cluster").await;
    assert_eq!(status, 200);
    let nodes = json!([{
        "id": 1, "name": "node1", "address": "127.0.0.1:25672", "live": true, "state": "up", "replicas": 1, "leads": [0],
    }]);
    let groups = json!([{ "id": 0, "leader": null, "members": ["node1"], "wanted": ["node1"] }]);
    assert_eq!(cluster, json!({ "node": "node1", "nodes": nodes, "groups": groups, "waiting": "node2 joins" }));
}

#[tokio::test]
async fn nodes_are_shown_with_the_zones_that_are_known() {
    let (id, name, address) = (2, "node2".to_owned(), "h:1".to_owned());
    let others = vec![NodeView { id, name, address, live: true, state: "up", replicas: 0, leads: Vec::new() }];
    let zones = BTreeMap::from([(2, "west-1".to_owned())]);
    let server = start_with(Fake { others, zones, ..Fake::default() }).await;
    let (_, cluster) = get_with_token(&server, "/quorate/v1/cluster").await;
    assert_eq!([&cluster["nodes"][0]["zone"], &cluster["nodes"][1]["zone"]], [&Value::Null, &json!("west-1")]);
}

#[tokio::test]
async fn the_cluster_says_that_a_majority_is_lost_who_is_missing_and_what_is_refused() {
    let (groups, missing, refused) = (vec![0, 3], vec!["node2".to_owned()], "all".to_owned());
    let lost_majority = Some(LostMajorityView { groups, missing, refused });
    let server = start_with(Fake { lost_majority, ..Fake::default() }).await;
    let (_, cluster) = get_with_token(&server, "/quorate/v1/cluster").await;
    assert_eq!(cluster["lost_majority"], json!({"groups": [0, 3], "missing": ["node2"], "refused": "all"}));
}

#[tokio::test]
async fn orders_to_the_cluster_are_answered_with_what_was_done_or_why_not() {
    let server = start(&[]).await;
    for (method, path, body, status, expected) in [
        ("POST", "nodes/node1/drain", "", 200, json!({"answer": "drained"})),
        ("POST", "nodes/node1/drain", r#"{"until_restart":true}"#, 200, json!({"answer": "drained"})),
        (
            "POST",
            "nodes/node2/drain",
            r#"{"until_restart":true}"#,
            400,
            json!({"error": "bad_request", "reason": "until_restart: send the request to the node that is to be drained"}),
        ),
        ("POST", "nodes/node1/decommission", r#"{"force":true}"#, 200, json!({"answer": "it leaves"})),
        ("POST", "nodes/node1/decommission", "", 400, json!({"error": "bad_request", "reason": "too few"})),
        ("POST", "nodes/nobody/drain", "", 404, json!({"error": "Object Not Found", "reason": "Not Found"})),
        ("POST", "nodes/node1/explode", "", 404, json!({"error": "Object Not Found", "reason": "Not Found"})),
        ("POST", "rebalance", "", 503, json!({"error": "service_unavailable", "reason": "no majority"})),
        ("PUT", "groups/3/leader", r#"{"node":"node1"}"#, 200, json!({"answer": "it leads"})),
    ] {
        let kind = if body.is_empty() { "" } else { "Content-Type: application/json\r\n" };
        let request = format!(
            "{method} /api/cluster/{path} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer secret\r\n{kind}Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let (answered, _, text) = send(&server, &request).await;
        assert_eq!((answered, serde_json::from_str::<Value>(&text).unwrap()), (status, expected), "{method} {path}");
    }
    let refused = send(&server, "POST /api/cluster/rebalance HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n").await;
    assert_eq!(refused.0, 401);
}

#[tokio::test]
async fn replicas_are_shown_to_administrators_alone() {
    let server = start(&[]).await;
    assert_eq!(get(&server, "/api/quorate/replicas").await.0, 401);
    let request = "GET /api/quorate/replicas HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer secret\r\n\r\n";
    let (status, _, body) = send(&server, request).await;
    let replicas = json!([{ "group": 4, "applied": 17, "digest": "00000000000000ab" }]);
    assert_eq!((status, serde_json::from_str::<Value>(&body).unwrap()), (200, replicas));
}

#[tokio::test]
async fn unknown_paths_and_methods_answer_json() {
    let server = start(&[]).await;
    assert_eq!(get(&server, "/nothing").await, (404, json!({ "error": "no such path" })));
    let (status, _, body) = send(&server, "DELETE /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert_eq!(status, 405);
    assert_eq!(serde_json::from_str::<Value>(&body).unwrap(), json!({ "error": "this method is not supported here" }));
}

#[tokio::test]
async fn a_large_body_is_refused_before_it_is_sent() {
    let server = start(&[]).await;
    let request = "GET /health/live HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1000000000\r\n\r\n";
    assert_eq!(send(&server, request).await.0, 413);
}

#[tokio::test]
async fn a_cancelled_token_ends_the_server_in_good_order() {
    let server = start(&[]).await;
    assert_eq!(get(&server, "/health/live").await.0, 200);
    server.shutdown.cancel();
    assert!(server.ended.await.unwrap());
    assert!(TcpStream::connect(server.address).await.is_err());
}

#[tokio::test]
async fn a_server_tells_what_its_node_waits_for_until_it_is_opened() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, shutdown) = (listener.local_addr().unwrap(), CancellationToken::new());
    let starting = management::Server::new(PrometheusBuilder::new().build_recorder().handle(), 1);
    let (end, ended) = oneshot::channel();
    let serving = starting.clone().run(listener, shutdown.clone());
    telemetry::spawn(telemetry::TaskKind::Background, "http", async move {
        end.send(serving.await.is_ok()).unwrap();
    });
    let server = Server { address, shutdown, ended };

    starting.waits_for("waiting for b");
    assert_eq!(get(&server, "/health/live").await, (200, json!({ "status": "ok" })));
    let reasons = json!({ "status": "unavailable", "reasons": ["waiting for b"] });
    assert_eq!(get(&server, "/health/ready").await, (503, reasons.clone()));
    assert_eq!(get(&server, "/healthz/live").await.0, 200);
    assert_eq!(get(&server, "/healthz/ready").await, (503, reasons.clone()));
    assert_eq!(get(&server, "/healthz/startup").await, (503, reasons));
    let fails = json!({ "status": "failed", "reason": "this node is still starting: waiting for b" });
    assert_eq!(get(&server, "/api/health/checks/virtual-hosts").await, (503, fails));
    let not_yet = json!({ "error": "service_unavailable", "reason": "this node is still starting: waiting for b" });
    assert_eq!(get(&server, "/api/cluster").await, (503, not_yet.clone()));
    assert_eq!(get_with_token(&server, "/quorate/v1/cluster").await, (503, not_yet));
    assert_eq!(send(&server, "GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n").await.0, 200);
    let large = "POST /api/definitions HTTP/1.1\r\nhost: localhost\r\ncontent-length: 1000000000\r\n\r\n";
    assert_eq!(send(&server, large).await.0, 413);

    starting.open(Arc::new(Fake::default()), broker(), "secret".to_owned());
    assert_eq!(get(&server, "/health/ready").await.0, 200);
    assert_eq!(get(&server, "/healthz/startup").await.0, 200);
    assert_eq!(get(&server, "/api/cluster").await.0, 401);
    assert_eq!(get_with_token(&server, "/quorate/v1/cluster").await.0, 200);
    server.shutdown.cancel();
    assert!(server.ended.await.unwrap());
}

/// The only test that installs a recorder: there is one per process.
#[tokio::test]
async fn a_scrape_shows_refreshed_gauges_and_the_count_of_requests() {
    let prometheus = management::install_recorder().unwrap();
    telemetry::metrics::describe_all(management::metrics::METRICS);
    assert!(management::install_recorder().is_err());

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let shutdown = CancellationToken::new();
    let (end, ended) = oneshot::channel();
    let server = management::Server::new(prometheus, management::Server::CONNECTIONS_MAX);
    server.open(Arc::new(Fake::default()), broker(), "secret".to_owned());
    let token = shutdown.clone();
    telemetry::spawn(telemetry::TaskKind::Background, "http", async move {
        end.send(server.run(listener, token).await.is_ok()).unwrap();
    });
    let server = Server { address, shutdown, ended };

    let first = send(&server, "GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert_eq!(first.0, 200);
    assert!(first.1.contains("content-type: text/plain; version=0.0.4"), "{}", first.1);
    assert!(first.2.contains("refreshed 1"), "{}", first.2);

    let second = send(&server, "GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert!(second.2.contains("quorate_http_requests_total{route=\"/metrics\",status=\"200\"} "), "{}", second.2);

    // A client cannot grow the metrics with names that it makes up.
    for path in ["/made-up/1", "/made-up/2", "/api/made-up"] {
        assert_eq!(get(&server, path).await.0, 404);
    }
    let third = send(&server, "GET /metrics HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert!(third.2.contains("quorate_http_requests_total{route=\"none\",status=\"404\"} "), "{}", third.2);
    assert!(!third.2.contains("made-up"), "{}", third.2);
    server.shutdown.cancel();
    assert!(server.ended.await.unwrap());
}

/// Sends requests one after another over one connection, and returns the heads of the answers.
async fn send_in_turn(server: &Server, requests: &[&str]) -> Vec<String> {
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    let mut heads = Vec::new();
    for request in requests {
        stream.write_all(request.as_bytes()).await.unwrap();
        let (mut answer, mut buf) = (Vec::new(), [0; 4096]);
        loop {
            let read = stream.read(&mut buf).await.unwrap();
            answer.extend_from_slice(&buf[..read]);
            let text = String::from_utf8_lossy(&answer).to_ascii_lowercase();
            let Some((head, body)) = text.split_once("\r\n\r\n") else { continue };
            let length =
                head.lines().find_map(|line| line.strip_prefix("content-length: ")).map_or(0, |n| n.parse().unwrap());
            if read == 0 || body.len() >= length {
                heads.push(head.to_owned());
                break;
            }
        }
    }
    heads
}

#[tokio::test]
async fn a_client_that_says_who_it_is_keeps_its_connection() {
    let server = start(&[]).await;
    let request = "GET /health/live HTTP/1.1\r\nhost: localhost\r\nuser-agent: test\r\n\r\n";
    let heads = send_in_turn(&server, &[request, request, request]).await;
    assert!(
        heads.iter().all(|head| head.starts_with("http/1.1 200") && !head.contains("connection: close")),
        "{heads:?}"
    );
    let (status, head, _) = send(&server, "GET /health/live HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert!(status == 200 && head.contains("connection: close"), "{head}");
}

#[tokio::test]
async fn options_names_the_methods_of_a_path_without_a_login() {
    let server = start(&[]).await;
    let (status, head, _) = send(&server, "OPTIONS /api/vhosts/x HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    let allow = head.lines().find_map(|line| line.strip_prefix("allow: ")).unwrap_or_default().to_ascii_uppercase();
    let mut methods: Vec<&str> = allow.split(',').map(str::trim).collect();
    methods.sort_unstable();
    assert_eq!((status, methods), (200, vec!["DELETE", "GET", "HEAD", "OPTIONS", "PUT"]), "{head}");
}

#[tokio::test]
async fn errors_under_api_have_one_form() {
    let server = start(&[]).await;
    let login = "authorization: Bearer secret";
    for (request, status, error) in [
        ("GET /api/nothing", 404, "Object Not Found"),
        ("POST /api/whoami", 405, "Method Not Allowed"),
        ("GET /api/vhosts/%ff", 400, "bad_request"),
        ("GET /api/nodes?page=x", 400, "bad_request"),
    ] {
        let (answered, head, body) =
            send(&server, &format!("{request} HTTP/1.1\r\nhost: localhost\r\n{login}\r\n\r\n")).await;
        let body: Value = serde_json::from_str(&body).unwrap_or_else(|_| panic!("{request}: {head} {body}"));
        assert_eq!((answered, body["error"].as_str()), (status, Some(error)), "{request}");
        assert!(body["reason"].is_string() && head.contains("cache-control: no-cache"), "{request} {head}");
    }
}

#[tokio::test]
async fn only_who_shows_no_password_is_asked_for_one() {
    let server = start(&[]).await;
    let (status, head, _) = send(&server, "GET /api/whoami HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert!(status == 401 && head.contains("www-authenticate: basic"), "{head}");
    let wrong = "GET /api/whoami HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer wrong\r\n\r\n";
    let (status, head, _) = send(&server, wrong).await;
    assert!(status == 401 && !head.contains("www-authenticate"), "{head}");
}
