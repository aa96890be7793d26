//! Nodes that import a file of definitions when they start: the real binary, asked with its own command line.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

#[path = "support/ports.rs"]
mod ports;

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    thread,
    time::{Duration, Instant},
};

use tempfile::TempDir;

use self::ports::reserve_port;

const BINARY: &str = env!("CARGO_BIN_EXE_quorate");
/// Longest start of a node, on a machine that is busy with other tests.
const DEADLINE: Duration = Duration::from_secs(60);
/// How often to look.
const LOOK: Duration = Duration::from_millis(50);

/// Where one node listens and lives.
struct Place {
    name: String,
    ports: [u16; 4],
    data: PathBuf,
}

/// Nodes of one cluster, which all have the same file.
struct Nodes {
    folder: TempDir,
    places: Vec<Place>,
    running: Vec<Child>,
    strict: bool,
}

impl Nodes {
    fn new(count: usize) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let place = |at| Place {
            name: format!("node{at}"),
            ports: [(); 4].map(|()| reserve_port()),
            data: folder.path().join(format!("data{at}")),
        };
        let places = (0..count).map(place).collect();
        Nodes { folder, places, running: Vec::new(), strict: false }
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join("definitions.json")
    }

    fn write(&self, content: &str) {
        fs::write(self.file(), content).unwrap();
    }

    fn command(&self, at: usize) -> Command {
        let here = |port: u16| format!("127.0.0.1:{port}");
        let place = &self.places[at];
        let [amqp, http, peer, mqtt] = place.ports;
        let nodes: Vec<String> =
            self.places.iter().map(|place| format!("{}={}", place.name, here(place.ports[2]))).collect();
        let mut command = Command::new(BINARY);
        command.arg("server").arg("--definitions-file").arg(self.file()).arg("--data-dir").arg(&place.data);
        command.env("XDG_STATE_HOME", self.folder.path());
        command.args(["--name", &place.name, "--cluster-nodes", &nodes.join(",")]);
        command.args([
            "--amqp",
            &here(amqp),
            "--http",
            &here(http),
            "--peer",
            &here(peer),
            "--listen-mqtt",
            &here(mqtt),
        ]);
        command.env("QUORATE_STORAGE_MEMORY_MB", "64").env("QUORATE_DEFINITIONS_STRICT", self.strict.to_string());
        command
    }

    fn log(&self, at: usize) -> PathBuf {
        self.folder.path().join(format!("log{at}"))
    }

    /// Starts all, and waits until each takes clients.
    fn start(&mut self) {
        for at in 0..self.places.len() {
            let log = fs::File::create(self.log(at)).unwrap();
            self.running.push(self.command(at).stdout(Stdio::null()).stderr(log).spawn().unwrap());
        }
        for at in 0..self.places.len() {
            let since = Instant::now();
            while !self.logged(at).contains("node started") {
                assert!(since.elapsed() < DEADLINE, "node {at} has not started: {}", self.logged(at));
                thread::sleep(LOOK);
            }
        }
    }

    fn stop(&mut self) {
        for mut node in self.running.drain(..) {
            node.kill().unwrap();
            node.wait().unwrap();
        }
    }

    fn logged(&self, at: usize) -> String {
        fs::read_to_string(self.log(at)).unwrap()
    }

    fn ctl(&self, at: usize, words: &[&str]) -> String {
        let Place { ports: [_, http, ..], data, .. } = &self.places[at];
        let node = format!("http://127.0.0.1:{http}");
        let mut command = Command::new(BINARY);
        command.args(["ctl", "--node", &node, "--format", "tabs", "--data-dir"]).arg(data).args(words);
        let Output { status, stdout, stderr } = command.output().unwrap();
        assert!(status.success(), "{words:?}: {}", String::from_utf8_lossy(&stderr));
        String::from_utf8(stdout).unwrap()
    }

    fn has_queue(&self, at: usize, name: &str) -> bool {
        self.ctl(at, &["queues", "list"]).lines().any(|line| line.split('\t').any(|field| field == name))
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        self.stop();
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
    let mut child = nodes.command(0).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let since = Instant::now();
    while child.try_wait().unwrap().is_none() {
        if since.elapsed() > DEADLINE {
            child.kill().unwrap();
        }
        thread::sleep(LOOK);
    }
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(1));
    let said = String::from_utf8(output.stderr).unwrap();
    said.lines().last().unwrap_or_default().to_owned()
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
    assert!(!nodes.places[0].data.exists(), "the node has not begun to be");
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
    let (mut client, mut connack) = (TcpStream::connect(("127.0.0.1", nodes.places[0].ports[3])).unwrap(), [0; 4]);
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
