//! What a request costs grows no faster than its job, and what is beyond a limit is refused cheaply.
//!
//! The server and its client run on the test's thread, whose allocations are counted.

use std::sync::Arc;

use broker_core::Broker;
use management::{Definitions, DefinitionsFile};
use metadata::{Command, PutGlobalParameter, PutVhost};
use serde_json::{Value, json};
use test_support::{Cost, short};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    runtime::{Builder, Runtime},
};

use crate::{Server, rights::fake::Fake, start_broker};

const KIB: u64 = 1024;
const MIB: u64 = 1024 * KIB;

/// The part of an answer that a client keeps. Unit: bytes.
const KEPT_BYTES: usize = 256 * 1024;

struct Node {
    fake: Arc<Fake>,
    broker: Arc<Broker>,
    server: Server,
    runtime: Runtime,
}

struct Answer {
    status: u16,
    /// The start of the body.
    body: String,
    bytes: usize,
    cost: Cost,
}

impl Node {
    fn start() -> Self {
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let (fake, broker) = runtime.block_on(async { Fake::start() });
        let server = runtime.block_on(start_broker(Arc::clone(&broker)));
        let node = Node { fake, broker, server, runtime };
        // The first request pays for what is set up once.
        assert_eq!(node.ask("GET /api/whoami", "").status, 200);
        node
    }

    /// Sends a request as an administrator, in HTTP/1.0 so that the answer is not chunked.
    fn ask(&self, route: &str, body: &str) -> Answer {
        let headers = format!("content-type: application/json\r\ncontent-length: {}", body.len());
        self.send(&format!("{route} HTTP/1.0\r\nauthorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n{headers}\r\n\r\n{body}"))
    }

    fn send(&self, request: &str) -> Answer {
        let (mut kept, mut buffer, mut bytes) = (Vec::with_capacity(KEPT_BYTES), vec![0; 64 * 1024], 0);
        let exchange = async {
            let mut stream = TcpStream::connect(self.server.address).await.unwrap();
            stream.write_all(request.as_bytes()).await.unwrap();
            while let read @ 1.. = stream.read(&mut buffer).await.unwrap() {
                kept.extend(&buffer[..read.min(KEPT_BYTES - kept.len())]);
                bytes += read;
            }
        };
        let ((), cost) = Cost::of(|| self.runtime.block_on(exchange));
        let text = String::from_utf8_lossy(&kept);
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        Answer { status: head.split(' ').nth(1).unwrap().parse().unwrap(), body: body.to_owned(), bytes, cost }
    }
}

impl Answer {
    fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }
}

fn joined(count: usize, separator: &str, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(separator)
}

fn list(count: usize, item: &str) -> String {
    format!("[{}]", vec![item; count].join(","))
}

fn length(text: &str) -> u64 {
    text.len().try_into().unwrap()
}

#[test]
fn the_items_of_an_import_cost_in_proportion_to_their_number() {
    Cost::assert_linear(200, |count| {
        let vhosts = joined(count, ",", |n| format!(r#"{{"name":"v{n}"}}"#));
        let exchanges = joined(count, ",", |n| format!(r#"{{"name":"x{n}","vhost":"/"}}"#));
        let bindings = joined(count, ",", |n| {
            format!(r#"{{"source":"x0","destination":"x{n}","destination_type":"exchange","vhost":"/"}}"#)
        });
        let document = format!(r#"{{"vhosts":[{vhosts}],"exchanges":[{exchanges}],"bindings":[{bindings}]}}"#);
        let node = Node::start();
        let answer = node.ask("POST /api/definitions", &document);
        assert_eq!((answer.status, node.broker.read_metadata().bindings(b"/").count()), (204, count));
        answer.cost
    });
}

/// Documents of about `bytes` bytes whose trees are many times larger, and which add next to nothing to the metadata.
fn costly_documents(bytes: usize) -> Vec<String> {
    let filled = |item: &str| list(bytes / (item.len() + 1), item);
    vec![
        format!(r#"{{"unknown":{}}}"#, filled(r#"{"":0}"#)),
        format!(r#"{{"queues":{}}}"#, filled(r#"{"a":{"b":0}}"#)),
        format!(r#"{{"queues":[{{"name":"q","arguments":{{"a":{}}}}}]}}"#, filled(r#"{"":0}"#)),
        format!(r#"{{"original_vhost_name":"v","metadata":{}}}"#, filled(r#"{"":0}"#)),
        format!(r#"{{"exchanges":{}}}"#, filled(r#"{"name":"x","vhost":"/","arguments":{"a":{"b":{"c":0}}}}"#)),
        format!("{{{}}}", joined(bytes / 10, ",", |n| format!(r#""{n}":0"#))),
    ]
}

#[test]
fn an_import_takes_little_more_memory_than_its_text() {
    for document in costly_documents(512 * 1024) {
        let answer = Node::start().ask("POST /api/definitions", &document);
        assert!([204, 400].contains(&answer.status), "{}", answer.body);
        assert!(answer.cost.peak_bytes < 2 * length(&document) + 2 * MIB, "{:.60}: {:?}", document, answer.cost);
    }
}

#[test]
fn a_definitions_file_takes_little_more_memory_than_its_text() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("definitions.json");
    for document in costly_documents(256 * 1024) {
        std::fs::write(&path, &document).unwrap();
        for strict in [false, true] {
            let file = DefinitionsFile { path: path.clone(), skip_if_unchanged: true, strict };
            let (read, cost) = Cost::of(|| Definitions::read(file));
            assert!(strict || read.is_ok());
            assert!(cost.peak_bytes < length(&document) + 64 * KIB, "{document:.60}: {cost:?}");
        }
    }
}

#[test]
fn all_refused_items_are_counted_and_the_first_are_listed() {
    let answer = Node::start().ask("POST /api/definitions", &format!(r#"{{"queues":{}}}"#, list(5000, "7"))).json();
    assert!(answer["reason"].as_str().unwrap().ends_with("; and 4980 more"), "{}", answer["reason"]);
    assert_eq!(answer["refused"].as_array().unwrap().len(), 1000);
    assert_eq!(answer["refused_count"], 5000);
}

#[test]
fn an_item_beyond_a_limit_is_refused_and_leaves_the_others() {
    let user = |tags: String| json!({"users": [{"name": "u", "tags": tags}]});
    let pattern = "a".repeat(40_000);
    for (mut document, reason) in [
        (user("t".repeat(1 << 20)), "larger than 1048576 bytes"),
        (user("t,".repeat(2000)), "more than 1024 tags"),
        (json!({"queues": [{"name": "q", "more": vec![0; 70_000]}]}), "more than 65536 values"),
        (json!({"permissions": [{"user": "guest", "configure": pattern}]}), "longer than 32768 bytes"),
    ] {
        document["exchanges"] = json!([{"name": "x"}]);
        let answer = Node::start().ask("POST /api/definitions", &document.to_string()).json();
        assert!(answer["reason"].as_str().unwrap().contains(reason), "{answer}");
        assert_eq!(answer["imported"], 1);
    }
}

#[test]
fn the_parts_of_a_query_cost_in_proportion_to_their_number() {
    let node = Node::start();
    type Target = fn(usize) -> String;
    let queries: [(usize, Target); 6] = [
        (100, |count| format!("/api/exchanges?columns={}", joined(count, ",", |n| format!("c{n}")))),
        (3, |count| format!("/api/overview?columns={}", "a.".repeat(count))),
        (3, |count| format!("/api/exchanges?sort={}", "a.".repeat(count))),
        (500, |count| format!("/api/exchanges?{}", joined(count, "&", |n| format!("p{n}=1")))),
        (300, |count| format!("/metrics/detailed?{}", joined(count, "&", |n| format!("vhost={n}")))),
        (50, |count| format!("/api/overview?lengths_age={count}&lengths_incr=1")),
    ];
    for (count, query) in queries {
        Cost::assert_linear(count, |count| {
            let answer = node.ask(&format!("GET {}", query(count)), "");
            assert_eq!(answer.status, 200, "{}", answer.body);
            answer.cost
        });
    }
}

#[test]
fn a_query_beyond_a_limit_is_refused_cheaply() {
    let node = Node::start();
    let leaderless = "/api/health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern";
    for (target, reason) in [
        (format!("/api/queues?columns={}", "a.".repeat(16_000)), "more than 1024 names"),
        (format!("/api/version?columns={}", "a.".repeat(16_000)), "more than 1024 names"),
        (format!("/api/queues?columns={}", "a,".repeat(1025)), "more than 1024 names"),
        (format!("/api/whoami?columns={}", "a.".repeat(33)), "more than 32 parts"),
        (format!("/api/queues?sort={}", "a.".repeat(16_000)), "more than 32 parts"),
        (format!("{leaderless}/{}", "a".repeat(32_000)), "more than 1024 bytes"),
    ] {
        let answer = node.ask(&format!("GET {target}"), "");
        assert!(answer.status == 400 && answer.body.contains(reason), "{target:.60}: {}", answer.body);
        assert!(answer.cost.peak_bytes < 512 * KIB, "{target:.60}: {:?}", answer.cost);
    }
}

#[test]
fn a_body_with_too_large_a_tree_is_refused_before_that_is_built() {
    let node = Node::start();
    for (route, count) in [
        ("POST /api/exchanges/%2F/amq.default/publish", 200_000),
        ("PUT /api/queues/%2F/q", 30_000),
        ("PUT /api/resource-limits", 30_000),
    ] {
        let body = format!(r#"{{"more":{}}}"#, list(count, r#"{"":0}"#));
        let answer = node.ask(route, &body);
        assert!(answer.status == 400 && answer.body.contains("8192 objects"), "{route}: {}", answer.body);
        assert!(answer.cost.peak_bytes < length(&body) + 2 * MIB, "{route}: {:?}", answer.cost);
    }
}

#[test]
fn a_413_names_the_limit_however_the_body_is_sent() {
    let node = Node::start();
    let check = |route: &str, rest: &str, limit: usize| {
        let answer =
            node.send(&format!("{route} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer secret\r\n{rest}"));
        let reason = format!("Exceeded HTTP request body size limit of {limit} bytes");
        assert_eq!((answer.status, answer.json()), (413, json!({"error": "bad_request", "reason": reason})), "{route}");
    };
    let (ordinary, publish, definitions): (usize, usize, usize) = (256 << 10, 24 << 20, 32 << 20);
    for (route, limit) in [
        ("GET /health/live", ordinary),
        ("PUT /api/queues/%2F/q", ordinary),
        ("POST /api/exchanges/%2F/amq.default/publish", publish),
        ("POST /api/definitions", definitions),
    ] {
        check(route, &format!("content-length: {}\r\n\r\n", limit + 1), limit);
    }
    let part = "--b\r\ncontent-disposition: form-data; name=\"file\"\r\n\r\n";
    for (route, kind, limit) in [
        ("PUT /api/queues/%2F/q", "application/json", ordinary),
        ("POST /api/login", "application/x-www-form-urlencoded", ordinary),
        ("POST /api/definitions", "multipart/form-data; boundary=b", definitions),
    ] {
        // The request stops at the first byte over the limit: closing a socket with unread data would reset it.
        let body = format!("{part}{}", " ".repeat(limit + 1 - part.len()));
        let headers = format!("content-type: {kind}\r\ntransfer-encoding: chunked");
        check(route, &format!("{headers}\r\n\r\n{:x}\r\n{body}", body.len()), limit);
    }
}

#[test]
fn json_that_is_nested_too_deeply_is_refused_with_the_limit() {
    let node = Node::start();
    let body = format!(r#"{{"more":{}{}}}"#, "[".repeat(127), "]".repeat(127));
    for (route, prefix) in
        [("PUT /api/queues/%2F/q", ""), ("PUT /api/resource-limits", ""), ("POST /api/definitions", "definitions: ")]
    {
        let answer = node.ask(route, &body);
        let reason = format!("{prefix}the JSON is nested more than 127 levels deep");
        assert_eq!((answer.status, answer.json()), (400, json!({"error": "bad_request", "reason": reason})), "{route}");
    }
}

#[test]
fn a_body_in_tiny_chunks_takes_no_more_memory_than_in_one() {
    let head = "POST /api/definitions HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer secret\r\n\
                content-type: application/json\r\ntransfer-encoding: chunked\r\n\r\n";
    let answer =
        Node::start().send(&format!("{head}{}c\r\n{{\"users\":[]}}\r\n0\r\n\r\n", "1\r\n \r\n".repeat(60_000)));
    assert_eq!(answer.status, 204);
    assert!(answer.cost.peak_bytes < 1536 * KIB, "{:?}", answer.cost);
}

#[test]
fn a_list_holds_only_one_of_its_large_items_as_a_tree() {
    let node = Node::start();
    for number in 0..40 {
        let put = PutGlobalParameter { name: short(&format!("p{number}")), value: list(1000, r#"{"":0}"#) };
        node.fake.change(Command::PutGlobalParameter(put));
    }
    for route in ["GET /api/global-parameters", "GET /api/global-parameters/p1", "GET /api/definitions"] {
        let answer = node.ask(route, "");
        assert!(answer.status == 200 && answer.bytes > 7000, "{route}");
        // The trees of all of them take 26 MB.
        assert!(answer.cost.peak_bytes < 4 * MIB, "{route}: {:?}", answer.cost);
    }
}

#[test]
fn a_long_list_and_a_large_page_are_whole_documents() {
    let node = Node::start();
    for number in 0..1200 {
        node.fake.change(Command::PutVhost(PutVhost { vhost: short(&format!("v{number:04}")), ..PutVhost::default() }));
    }
    let all = node.ask("GET /api/vhosts?columns=name&sort_reverse=true", "").json();
    assert_eq!(
        (all.as_array().unwrap().len(), &all[0], &all[1200]),
        (1201, &json!({"name": "v1199"}), &json!({"name": "/"}))
    );
    // With so many samples a part has fewer items than the page.
    let mut page = node.ask("GET /api/vhosts?columns=name&page=2&lengths_age=500&lengths_incr=1", "").json();
    assert_eq!(page["items"].take()[99], json!({"name": "v0198"}));
    let counts = json!({
        "items": null, "item_count": 100, "page": 2, "page_size": 100, "page_count": 13, "total_count": 1201,
        "filtered_count": 1201,
    });
    assert_eq!(page, counts);
}

#[test]
fn a_bulk_delete_proposes_each_name_once() {
    let node = Node::start();
    let before = node.fake.proposed();
    let answer = node.ask("POST /api/users/bulk-delete", &format!(r#"{{"users":{}}}"#, list(1000, r#""guest""#)));
    assert_eq!((answer.status, node.fake.proposed() - before), (204, 1));
}

#[test]
fn the_problems_of_a_parameter_are_not_all_reported() {
    let route = format!("PUT /api/parameters/federation-upstream-set/%2F/{}", "n".repeat(200));
    let answer = Node::start().ask(&route, &format!(r#"{{"value":{}}}"#, list(10_000, "0")));
    assert!(answer.status == 400 && answer.bytes < 10_000, "{} {}", answer.status, answer.bytes);
}
