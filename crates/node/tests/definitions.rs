//! Nodes that import a file of definitions when they start: the real binary, asked with its own command line.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::Output,
    time::Duration,
};

use anyhow::ensure;
use harness::{Node, Process};
use tempfile::TempDir;

const BINARY: &str = env!("CARGO_BIN_EXE_quorate");
/// Longest start of a node, on a machine that is busy with other tests.
const DEADLINE: Duration = Duration::from_secs(120);

/// Nodes of one cluster, which all have the same file.
struct Nodes {
    running: Vec<Process>,
    folder: TempDir,
    places: Vec<Node>,
    /// The address of each for MQTT.
    mqtt: Vec<String>,
    strict: bool,
}

impl Nodes {
    fn new(count: usize) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let place = |at| (Node::new(folder.path(), &format!("node{at}")), harness::free_address());
        let (places, mqtt) = (0..count).map(place).unzip();
        Nodes { running: Vec::new(), folder, places, mqtt, strict: false }
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join("definitions.json")
    }

    fn write(&self, content: &str) {
        fs::write(self.file(), content).unwrap();
    }

    /// Starts a node with an empty log.
    fn spawn(&self, at: usize) -> Process {
        let (place, founders) = (&self.places[at], Node::founders(&self.places));
        let definitions = format!("[definitions]\nfile = {:?}\nstrict = {}\n", self.file(), self.strict);
        place
            .configure(&format!("mqtt = {:?}\n{founders}{definitions}[storage]\nmemory_mb = 64\n", self.mqtt[at]))
            .unwrap();
        fs::write(place.log_file(), "").unwrap();
        place.spawn(BINARY).unwrap()
    }

    /// Starts all, and waits until each takes clients.
    fn start(&mut self) {
        self.running = (0..self.places.len()).map(|at| self.spawn(at)).collect();
        for node in &self.running {
            let has_started = || {
                ensure!(node.log().contains("node started"), "it has not started");
                Ok(())
            };
            node.until(DEADLINE, has_started).unwrap();
        }
    }

    fn stop(&mut self) {
        self.running.clear();
    }

    fn logged(&self, at: usize) -> String {
        fs::read_to_string(self.places[at].log_file()).unwrap()
    }

    fn ctl(&self, at: usize, words: &[&str]) -> String {
        let mut command = self.places[at].ctl(BINARY);
        let Output { status, stdout, stderr } = command.args(["--format", "tabs"]).args(words).output().unwrap();
        assert!(status.success(), "{words:?}: {}", String::from_utf8_lossy(&stderr));
        String::from_utf8(stdout).unwrap()
    }

    fn has_queue(&self, at: usize, name: &str) -> bool {
        self.ctl(at, &["queues", "list"]).lines().any(|line| line.split('\t').any(|field| field == name))
    }
}

fn queues(names: &[&str], max_length: u32) -> String {
    let queue = |name: &&str| {
        format!(r#"{{"name": "{name}", "vhost": "/", "durable": true, "arguments": {{"x-max-length": {max_length}}}}}"#)
    };
    format!(r#"{{"queues": [{}]}}"#, names.iter().map(queue).collect::<Vec<_>>().join(", "))
}

/// How the start of a single node ends that cannot be.
fn failed_start(nodes: &Nodes) -> String {
    let node = nodes.spawn(0);
    assert_eq!(node.wait_ended(DEADLINE).unwrap().code(), Some(1));
    node.log().lines().last().unwrap_or_default().to_owned()
}

fn path(path: &Path) -> String {
    path.display().to_string()
}

#[test]
fn a_file_is_imported_once_for_each_content() {
    let mut nodes = Nodes::new(1);
    nodes.write(&queues(&["one"], 10));
    nodes.start();
    assert!(nodes.has_queue(0, "one"));
    nodes.ctl(0, &["queues", "delete", "one"]);
    nodes.stop();
    nodes.start();
    assert!(!nodes.has_queue(0, "one"), "what operators change stays changed");
    assert!(nodes.logged(0).contains("has not changed since its last import"), "{}", nodes.logged(0));
    nodes.stop();
    nodes.write(&queues(&["one", "two"], 10));
    nodes.start();
    assert!(nodes.has_queue(0, "one") && nodes.has_queue(0, "two"));
    assert!(!nodes.ctl(0, &["definitions", "export"]).contains("imported_definition_hash_value"));
}

#[test]
fn the_files_of_a_directory_are_imported_in_order_and_overlooked_changes_are_logged() {
    let mut nodes = Nodes::new(1);
    let folder = nodes.file();
    fs::create_dir(&folder).unwrap();
    let write = |name: &str, content: &str| fs::write(folder.join(name), content).unwrap();
    write("1.json", r#"{"vhosts": [{"name": "v"}], "users": [{"name": "guest"}]}"#);
    write("2.json", r#"{"queues": [{"name": "jobs", "vhost": "v"}]}"#);
    nodes.start();
    assert!(nodes.has_queue(0, "jobs"));
    assert!(!nodes.logged(0).contains("warning about a definition"), "{}", nodes.logged(0));
    nodes.ctl(0, &["users", "delete", "guest"]);
    nodes.stop();
    write("3.json", r#"{"global_parameters": [{"name": "cluster_name", "value": "old"}]}"#);
    nodes.start();
    let log = nodes.logged(0);
    assert!(log.contains("users delete guest") && log.contains("clear-global cluster_name"), "{log}");
}

#[test]
fn of_three_nodes_with_the_same_file_one_imports_it() {
    let mut nodes = Nodes::new(3);
    nodes.write(&queues(&["one", "two", "three"], 10));
    nodes.start();
    for at in 0..3 {
        assert!(["one", "two", "three"].iter().all(|name| nodes.has_queue(at, name)), "node {at}");
    }
    let imports = |text: &str| (0..3).filter(|at| nodes.logged(*at).contains(text)).count();
    assert_eq!((imports("definitions imported"), imports("has not changed since its last import")), (1, 2));
}

/// A queue that nobody has a name for, one of a type that is not here, and a good one.
const PARTLY_GOOD: &str = r#"{"queues": [
    {"vhost": "/"}, {"name": "events", "vhost": "/", "arguments": {"x-queue-type": "mqtt"}}, {"name": "jobs", "vhost": "/"}
]}"#;

#[test]
fn an_item_that_is_refused_is_logged_and_leaves_the_rest_and_the_start() {
    let mut nodes = Nodes::new(1);
    nodes.write(&format!("\u{feff}{PARTLY_GOOD}"));
    nodes.start();
    assert!(nodes.has_queue(0, "jobs") && !nodes.has_queue(0, "events"));
    let log = nodes.logged(0);
    assert!(log.contains("queues[0]") && log.contains("'name' is missing"), "{log}");
    assert!(log.contains("queue 'events' in vhost '/'") && log.contains("unsupported queue type"), "{log}");
    nodes.stop();
    nodes.write(&queues(&["jobs", "more"], 20));
    nodes.start();
    assert!(nodes.has_queue(0, "more"), "a queue that is there with other arguments stays as it is");
    assert!(nodes.logged(0).contains("inequivalent arg 'x-max-length'"), "{}", nodes.logged(0));
}

#[test]
fn a_strict_node_does_not_start_when_an_item_is_refused() {
    let mut nodes = Nodes::new(1);
    nodes.strict = true;
    nodes.write(PARTLY_GOOD);
    let said = failed_start(&nodes);
    assert!(said.contains(&path(&nodes.file())) && said.contains("queues[0]: 'name' is missing"), "{said}");
    assert!(!nodes.places[0].data_dir().exists(), "the node has not begun to be");
    nodes.write(&PARTLY_GOOD.replace(r#"{"vhost": "/"},"#, ""));
    let said = failed_start(&nodes);
    assert!(said.contains(&path(&nodes.file())) && said.contains("queue 'events' in vhost '/'"), "{said}");
}

#[test]
fn a_file_that_is_no_json_ends_every_start() {
    let nodes = Nodes::new(1);
    nodes.write("{\"queues\": [");
    let said = failed_start(&nodes);
    assert!(said.contains(&path(&nodes.file())) && said.contains("it is not JSON"), "{said}");
}

#[test]
fn the_state_queue_of_mqtt_is_not_exported() {
    let mut nodes = Nodes::new(1);
    nodes.write(&queues(&["jobs"], 1));
    nodes.start();
    let (mut client, mut connack) = (TcpStream::connect(&nodes.mqtt[0]).unwrap(), [0; 4]);
    client.set_read_timeout(Some(DEADLINE)).unwrap();
    client.write_all(b"\x10\x1B\0\x04MQTT\x04\xC2\0\0\0\x01c\0\x05guest\0\x05guest").unwrap();
    client.read_exact(&mut connack).unwrap();
    assert_eq!(connack, [0x20, 2, 0, 0]);
    assert!(nodes.has_queue(0, "amq.state"));
    let exported = nodes.ctl(0, &["definitions", "export"]);
    assert!(exported.contains("jobs") && !exported.contains("amq.state"), "{exported}");
}

#[test]
fn guest_is_left_out_beside_the_administrator_of_a_file() {
    for (tags, has_guest) in [("administrator", false), ("monitoring", true)] {
        let mut nodes = Nodes::new(1);
        nodes.write(&format!(r#"{{"users": [{{"name": "own", "password": "s3cret", "tags": "{tags}"}}]}}"#));
        nodes.start();
        assert_eq!(nodes.ctl(0, &["users", "list"]).contains("guest"), has_guest, "{tags}");
    }
}

#[test]
fn topic_permissions_narrow_the_permissions_in_a_later_file() {
    let mut nodes = Nodes::new(1);
    fs::create_dir(nodes.file()).unwrap();
    let topics = r#"{"topic_permissions": [{"user": "u", "vhost": "/", "exchange": "amq.topic", "write": "^own", "read": "^own"}]}"#;
    let users = r#"{"users": [{"name": "u", "password": "s3cret"}],
        "permissions": [{"user": "u", "vhost": "/", "configure": "^all", "write": ".*", "read": ".*"}]}"#;
    fs::write(nodes.file().join("1.json"), topics).unwrap();
    fs::write(nodes.file().join("2.json"), users).unwrap();
    nodes.start();
    let exported = nodes.ctl(0, &["definitions", "export"]);
    assert!(exported.contains("^own") && exported.contains("^all"), "{exported}");
}
