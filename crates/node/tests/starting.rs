//! Starts that cannot go on at once, and starts with little: the real binary, asked over HTTP and with its own command line.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{
    io::{Read, Write},
    net::TcpStream,
    path::Path,
    process::Command,
    time::Duration,
};

use anyhow::ensure;
use harness::{Node, Process};
use tempfile::TempDir;

const BINARY: &str = env!("CARGO_BIN_EXE_quorate");
/// Longest start of a node, on a machine that is busy with other tests.
const DEADLINE: Duration = Duration::from_secs(120);

/// The nodes of a cluster, none of them started.
struct Cluster {
    folder: TempDir,
    nodes: Vec<Node>,
}

impl Cluster {
    fn new(count: usize) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let nodes = (0..count).map(|node| Node::new(folder.path(), &format!("node{node}"))).collect();
        Cluster { folder, nodes }
    }

    fn start(&self, node: usize) -> Process {
        self.run(node, &mut self.server(node))
    }

    fn server(&self, node: usize) -> Command {
        self.nodes[node].command(BINARY, "server")
    }

    /// Each run has a log of its own.
    fn run(&self, node: usize, command: &mut Command) -> Process {
        self.nodes[node].configure(&(Node::founders(&self.nodes) + "[storage]\nmemory_mb = 64\n")).unwrap();
        let log =
            (0..).map(|run| self.folder.path().join(format!("log{node}.{run}"))).find(|log| !log.exists()).unwrap();
        Process::spawn(command, &log).unwrap()
    }

    /// Status and body; `None` when nobody listens.
    fn get(&self, node: usize, path: &str) -> Option<(u16, String)> {
        harness::http::get(&self.nodes[node].http, path).ok()
    }

    fn wait_until_ready(&self, node: usize) {
        wait(|| self.get(node, "/health/ready"), |answer| answer.as_ref().is_some_and(|(status, _)| *status == 200));
    }

    /// Sends a request as `guest`, which must succeed, and returns the body of its answer.
    fn api(&self, node: usize, request: &str) -> String {
        let mut stream = TcpStream::connect(&self.nodes[node].http).unwrap();
        write!(stream, "{request} HTTP/1.0\r\nauthorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        assert!(answer.starts_with("HTTP/1.0 20"), "{request}: {answer}");
        answer.split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    /// Whether it was done, and what was said.
    fn ctl(&self, node: usize, words: &[&str]) -> (bool, String) {
        let output = self.nodes[node].ctl(BINARY).args(words).output().unwrap();
        (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }
}

/// Looks until it is as wanted.
fn wait<T: std::fmt::Debug>(look: impl Fn() -> T, is_wanted: impl Fn(&T) -> bool) -> T {
    let attempt = || {
        let seen = look();
        ensure!(is_wanted(&seen), "still {seen:?}");
        Ok(seen)
    };
    harness::until(DEADLINE, attempt).unwrap()
}

#[test]
fn a_node_that_waits_for_others_lives_and_says_whom_it_waits_for() {
    let cluster = Cluster::new(3);
    let names_others = |answer: &Option<(u16, String)>| {
        answer.as_ref().is_some_and(|(status, body)| *status == 503 && body.contains("node1") && body.contains("node2"))
    };
    // First to found the cluster, then, with a disk that knows it, for a majority.
    for _ in 0..2 {
        let first = cluster.start(0);
        wait(|| cluster.get(0, "/health/ready"), names_others);
        assert_eq!(cluster.get(0, "/health/live").unwrap().0, 200);
        let (_, said) = cluster.ctl(0, &["cluster", "status"]);
        assert!(["waiting for", "node1", "node2"].iter().all(|word| said.contains(word)), "{said}");
        let others = [cluster.start(1), cluster.start(2)];
        (0..3).for_each(|node| cluster.wait_until_ready(node));
        assert!(cluster.ctl(0, &["cluster", "status"]).0);
        drop(others);
        drop(first);
    }
}

#[test]
fn everything_but_health_and_metrics_is_refused_while_a_node_starts() {
    let cluster = Cluster::new(2);
    let _waiting = cluster.start(0);
    wait(|| cluster.get(0, "/health/ready"), |answer| answer.as_ref().is_some_and(|(_, body)| body.contains("node1")));
    assert_eq!(cluster.get(0, "/metrics").unwrap().0, 200);
    for path in ["/api/overview", "/api/queues/%2F", "/quorate/v1/cluster", "/nothing"] {
        let (status, body) = cluster.get(0, path).unwrap();
        assert!(status == 503 && body.contains("still starting") && body.contains("node1"), "{path}: {status} {body}");
    }
}

#[test]
fn a_node_waits_until_its_predecessor_has_ended() {
    let cluster = Cluster::new(1);
    let predecessor = cluster.start(0);
    cluster.wait_until_ready(0);
    let successor = cluster.start(0);
    wait(|| successor.log(), |log| log.contains("in use by another process"));
    drop(predecessor);
    wait(|| successor.log(), |log| log.contains("node started"));
    cluster.wait_until_ready(0);
}

#[test]
fn a_data_directory_is_waited_for_like_an_address() {
    let mut cluster = Cluster::new(1);
    let predecessor = cluster.start(0);
    cluster.wait_until_ready(0);
    cluster.nodes[0] = Node::new(cluster.folder.path(), "node0");
    let successor = cluster.start(0);
    let waiting = wait(
        || cluster.get(0, "/health/ready"),
        |answer| answer.as_ref().is_some_and(|(_, body)| body.contains("in use")),
    );
    assert!(waiting.unwrap().1.contains("data directory"));
    drop(predecessor);
    // It was founded with other addresses, which is fine for a node alone.
    wait(|| successor.log(), |log| log.contains("node started"));
}

#[test]
fn a_node_that_may_open_few_files_turns_clients_away_and_goes_on() {
    let cluster = Cluster::new(1);
    let mut limited = Command::new("sh");
    limited.args(["-c", "ulimit -n 256 && exec \"$@\"", "sh", BINARY]);
    let node = cluster.run(0, &mut cluster.nodes[0].wrapped(limited, "server"));
    cluster.wait_until_ready(0);
    assert!(node.log().contains("fewer clients than listen.connections_max"), "{}", node.log());
    // The system completes a connection before the node accepts it, so the log may lag behind any number of them.
    let _clients = Vec::from_iter((0..300).map(|_| TcpStream::connect(&cluster.nodes[0].amqp).unwrap()));
    wait(|| node.log(), |log| log.contains("new clients are rejected"));
    for number in 0..20 {
        let (done, said) = cluster.ctl(0, &["queues", "declare", &format!("q{number}")]);
        assert!(done, "{said}");
    }
    cluster.wait_until_ready(0);
}

#[test]
fn the_command_line_the_log_the_api_and_the_metrics_name_the_build_whatever_the_product_is_called() {
    let version = env!("CARGO_PKG_VERSION");
    let Some(commit) = option_env!("BUILT_FROM_COMMIT") else {
        assert!(!Path::new("../../.git").exists(), "the build has not found the checkout's commit");
        return;
    };
    let printed = Command::new(BINARY).arg("--version").output().unwrap().stdout;
    assert_eq!(String::from_utf8(printed).unwrap(), format!("quorate {version} ({commit})\n"));

    let cluster = Cluster::new(1);
    let node = cluster.run(0, cluster.server(0).args(["--product-version", "7.0"]));
    cluster.wait_until_ready(0);
    let log = node.log();
    assert!(log.lines().next().unwrap().ends_with(&format!("version=\"{version}\" commit=\"{commit}\"")), "{log}");
    for request in ["GET /api/overview", "GET /api/nodes/node0"] {
        let document: serde_json::Value = serde_json::from_str(&cluster.api(0, request)).unwrap();
        let fields = ["product_version", "quorate_version", "quorate_commit"].map(|name| document[name].clone());
        assert_eq!(fields, ["7.0", version, commit], "{request}");
    }
    let (_, status) = cluster.ctl(0, &["--format", "table", "status"]);
    assert!(status.contains(&format!("{version} ({commit})")), "{status}");
    let metric = format!("\nquorate_build_info{{version=\"{version}\",commit=\"{commit}\"}} 1\n");
    assert!(cluster.api(0, "GET /metrics").contains(&metric));
}

#[test]
fn a_leftover_hold_of_the_settings_stops_the_node_with_the_cure() {
    let cluster = Cluster::new(1);
    let node = cluster.run(0, cluster.server(0).env("QUORATE_CLUSTER_HOLD_UPGRADE", "true"));
    assert!(!node.wait_ended(DEADLINE).unwrap().success());
    assert!(
        node.log().contains("`quorate ctl upgrade hold`") && !cluster.nodes[0].data_dir().exists(),
        "{}",
        node.log()
    );
}

#[test]
fn a_cluster_that_records_no_senders_has_the_latest_format() {
    let cluster = Cluster::new(1);
    let _node = cluster.run(0, cluster.server(0).args(["--senders-record=false"]));
    cluster.wait_until_ready(0);
    assert!(cluster.api(0, "GET /metrics").contains("\nquorate_storage_data_format 6\n"));
    assert!(!cluster.api(0, "GET /.well-known/jwks.json").contains("kid"));
}

#[test]
fn a_hold_outlasts_a_restart() {
    let cluster = Cluster::new(2);
    let nodes = [cluster.start(0), cluster.start(1)];
    (0..2).for_each(|node| cluster.wait_until_ready(node));
    let upgrade = |command: &str| cluster.ctl(1, &["--format", "table", "upgrade", command]);
    let (_, shown) = cluster.ctl(1, &["--format", "table", "status"]);
    let version = env!("CARGO_PKG_VERSION");
    assert!(shown.contains(&format!("node0: {version}, node1: {version}\n")), "{shown}");
    assert!(upgrade("hold").0);

    drop(nodes);
    let _nodes = [cluster.start(0), cluster.start(1)];
    (0..2).for_each(|node| cluster.wait_until_ready(node));
    let (_, said) = upgrade("status");
    assert!(said.ends_with("data format 6, upgrade held by `quorate ctl upgrade hold`\n"), "{said}");
    let (_, said) = upgrade("finish");
    assert!(said.ends_with("data format 6, upgrade finished\n"), "{said}");
    let (_, rows) = cluster.ctl(1, &["--format", "csv", "upgrade", "status"]);
    assert!(rows.trim_end().ends_with(",6,finished"), "{rows}");
}
