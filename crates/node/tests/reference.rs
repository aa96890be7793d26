//! The reference against a running node: who may use a route, and what is scraped.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{
    collections::BTreeMap,
    io::{Read, Write},
    net::TcpStream,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use tempfile::TempDir;

const BINARY: &str = env!("CARGO_BIN_EXE_quorate");
const HTTP_API: &str = include_str!("../../../docs/reference/appendix-routes.md");
const METRICS: &str = include_str!("../../../docs/reference/metrics.md");
const ALERTS: &str = include_str!("../../../docs/monitoring/alerts.yaml");
/// Something for every route: what one does not know, it passes over.
const BODY: &str = r#"{"users": [], "value": 1, "name": "x", "node": "x", "type": "direct", "exchange": "x", "configure": "", "write": "",
    "read": "", "pattern": "x", "definition": {}, "tags": "", "memory_high_watermark": 0.4, "vhost": "/", "kind": "queue",
    "ackmode": "ack_requeue_true", "count": 1, "encoding": "auto", "routing_key": "x", "properties": {}, "payload": "x",
    "payload_encoding": "string", "to": "x", "action": "sync"}"#;
/// Users by name, with their tags, and whether they have permissions in the virtual host.
const USERS: [(&str, &str, bool); 8] = [
    ("without-tag", "", true),
    ("managing", "management", false),
    ("managing-vhost", "management", true),
    ("policymaking", "policymaker", true),
    ("monitoring", "monitoring", false),
    ("seeing-all", "monitoring,policymaker", true),
    ("backing-up", "quorate-backup", false),
    ("administrating", "administrator", false),
];
/// By the word of the reference: who is let in, and who is not. Administrators are asked for what changes nothing only.
const ACCESS: [(&str, &[&str], &[&str]); 9] = [
    ("everybody", &[""], &[]),
    ("user", &["managing"], &["", "without-tag", "backing-up"]),
    ("user of the vhost", &["managing-vhost"], &["managing", "monitoring"]),
    ("user of the vhost, monitoring", &["managing-vhost", "monitoring"], &["managing"]),
    ("permitted user", &["managing-vhost"], &["managing", "monitoring"]),
    ("policymaker", &["policymaking"], &["managing-vhost", "monitoring"]),
    ("monitoring", &["monitoring"], &["policymaking"]),
    ("backup", &["backing-up"], &["seeing-all"]),
    ("administrator", &[], &["seeing-all", "backing-up"]),
];

/// A node alone, with [`USERS`].
struct Node {
    place: harness::Node,
    _process: harness::Process,
    _folder: TempDir,
}

impl Node {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let place = harness::Node::new(folder.path(), "node");
        place.configure("[storage]\nmemory_mb = 64\n").unwrap();
        let process = place.spawn(BINARY).unwrap();
        place.wait_ready(&process).unwrap();
        let node = Node { place, _process: process, _folder: folder };
        for (name, tags, has_permissions) in USERS {
            node.ctl(&["users", "add", name, "secret", "--tags", tags]);
            if has_permissions {
                node.ctl(&["permissions", "set", name, ".*", ".*", ".*"]);
            }
        }
        node
    }

    fn ctl(&self, words: &[&str]) {
        let output = self.place.ctl(BINARY).args(words).output().unwrap();
        assert!(output.status.success(), "{words:?}: {output:?}");
    }

    /// Status and body as that user gets them, or without a login; `None` when nobody listens.
    fn ask(&self, method: &str, path: &str, user: &str) -> Option<(u16, String)> {
        let mut stream = TcpStream::connect(&self.place.http).ok()?;
        let login = match user {
            "" => String::new(),
            name => format!("authorization: Basic {}\r\n", STANDARD.encode(format!("{name}:secret"))),
        };
        let length = BODY.len();
        let head = format!("{method} {path} HTTP/1.1\r\nhost: localhost\r\n{login}content-type: application/json\r\n");
        stream.write_all(format!("{head}content-length: {length}\r\n\r\n{BODY}").as_bytes()).ok()?;
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).ok()?;
        let answer = String::from_utf8_lossy(&answer);
        let (head, body) = answer.split_once("\r\n\r\n")?;
        Some((head.split(' ').nth(1)?.parse().ok()?, body.to_owned()))
    }
}

/// The cells of the rows that begin so.
fn rows<'a>(page: &'a str, begin: &'a str) -> impl Iterator<Item = Vec<&'a str>> {
    page.lines().filter(move |line| line.starts_with(begin)).map(|line| line.split('|').map(str::trim).collect())
}

/// A part of a path with something for what it leaves open.
fn example(part: &str) -> &str {
    match part {
        "{vhost}" => "%2F",
        "{order}" => "drain",
        "{group}" => "1",
        // One that it listens for: the check fails for others.
        "{protocols}" => "http",
        open if open.starts_with('{') => "x",
        fixed => fixed,
    }
}

#[test]
fn routes_let_in_whom_the_reference_names() {
    let node = Node::start();
    let routes = ["| GET", "| PUT", "| POST", "| DELETE"].into_iter().flat_map(|begin| rows(HTTP_API, begin));
    let mut count = 0;
    for route in routes {
        let [_, method, path, _, access, _] = route[..] else { panic!("{route:?}") };
        let (_, let_in, kept_out) = ACCESS.iter().find(|(word, ..)| *word == access).unwrap();
        let path = path.trim_matches('`').split('/').map(example).collect::<Vec<_>>().join("/");
        for user in *let_in {
            let (status, body) = node.ask(method, &path, user).unwrap();
            assert!(status != 401 && status != 405 && status < 500, "{method} {path} as '{user}': {status} {body}");
        }
        for user in *kept_out {
            let (status, body) = node.ask(method, &path, user).unwrap();
            assert_eq!(status, 401, "{method} {path} as '{user}': {body}");
        }
        count += 1;
    }
    assert!(count > 80, "the page has {count} routes only");
}

#[test]
fn what_is_scraped_has_the_types_and_labels_of_the_reference() {
    let node = Node::start();
    let listed: BTreeMap<&str, (&str, &str)> =
        rows(METRICS, "| `quorate_").map(|cells| (cells[1].trim_matches('`'), (cells[2], cells[3]))).collect();
    let (_, text) = node.ask("GET", "/metrics", "").unwrap();
    let mut count = 0;
    // Those under RabbitMQ's names stand in tables of their own.
    let own = text.lines().filter_map(|line| line.strip_prefix("# TYPE ")).filter(|line| line.starts_with("quorate_"));
    for line in own {
        let (name, kind) = line.split_once(' ').unwrap();
        let (listed_kind, listed_labels) = listed.get(name).unwrap_or_else(|| panic!("{name} is not listed"));
        assert_eq!(kind, *listed_kind, "{name}");
        let sample = text.lines().find(|line| line.starts_with(name) && !line.starts_with("# ")).unwrap();
        let labels = sample.split(['{', '}', ',']).filter_map(|part| part.split_once("=\"")).map(|(label, _)| label);
        let labels: Vec<String> = labels.filter(|label| *label != "le").map(|label| format!("`{label}`")).collect();
        assert_eq!(labels.join(", "), *listed_labels, "{name}");
        count += 1;
    }
    assert!(count > 35, "{count} metrics only are scraped from the start");
}

#[test]
fn alerts_name_metrics_that_exist() {
    let listed: Vec<&str> = rows(METRICS, "| `quorate_").map(|cells| cells[1].trim_matches('`')).collect();
    let expressions: Vec<&str> = ALERTS.lines().filter_map(|line| line.trim().strip_prefix("expr: ")).collect();
    assert!(expressions.len() >= 5, "{expressions:?}");
    let words = expressions.iter().flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
    for name in words.filter(|word| word.starts_with("quorate_")) {
        assert!(listed.contains(&name.trim_end_matches("_bucket")), "no metric {name}");
    }
}
